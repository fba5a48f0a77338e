/**
 * Lists of numbers in exactly the memory that they need.
 *
 * A list that grows has room for 17 numbers from the first one on, and a context has two to six. V8 also keeps numbers in
 * place only in lists that had a fraction in them from the beginning.
 */

/** As long as the operations of a register. Longer lists are rare. */
const BLANK: readonly number[] = Array.from({ length: 384 }, () => -0.5)

/** So many numbers below zero, to be filled in. */
export function blankNumbers(length: number): number[] {
  return length <= BLANK.length ? BLANK.slice(0, length) : Array.from({ length }, () => -0.5)
}
