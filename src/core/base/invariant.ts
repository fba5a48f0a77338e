/**
 * Checks of invariants (docs/internals/invariants.md). A failure is a bug in quorate, never the result of invalid input.
 */

/** Stops the process's replica and coordinator. Code that catches exceptions has to pass this one on. */
export class Violation extends Error {
  override readonly name = 'Violation'
}

/** Throws a `Violation` if `condition` is false. Not for checking input. */
export function invariant(condition: boolean, promise: string): asserts condition {
  if (!condition) throw new Violation(`quorate violated an invariant: ${promise}. Please report this.`)
}
