/** The result of an update's function that deletes the key. */

/** The type of `REMOVE`. TypeScript would widen a plain symbol that a function returns. */
export type Removal = symbol & { readonly removes: true }

/** Return this from the function of a map's `update` to delete the key. */
export const REMOVE: Removal = Symbol.for('quorate.REMOVE') as Removal

/** Whether the function of an update has found no value, and wants none. */
export function leavesAbsent(given: unknown, made: unknown): boolean {
  return given === undefined && (made === undefined || made === REMOVE)
}
