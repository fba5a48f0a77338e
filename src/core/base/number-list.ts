/**
 * Number arrays allocated at their exact size.
 *
 * A growing array reserves 17 elements at the first push, while a context has two to six. V8 also stores numbers
 * unboxed only in arrays that held a fraction from the start, so the placeholder is -0.5.
 */

/** Long enough for the operation list of a register. Longer arrays are rare. */
const BLANK: readonly number[] = Array.from({ length: 384 }, () => -0.5)

/** An array of negative placeholders, to be filled in. */
export function blankNumbers(length: number): number[] {
  return length <= BLANK.length ? BLANK.slice(0, length) : Array.from({ length }, () => -0.5)
}
