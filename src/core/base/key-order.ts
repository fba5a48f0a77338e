/**
 * The order of keys: by code point, like their UTF-8 bytes on disk.
 *
 * JavaScript's `<` compares UTF-16 code units, which puts U+E000..U+FFFF after the supplementary planes.
 */

/** Ranks surrogates above the rest of the basic plane, so that code units compare like code points. */
function rank(unit: number): number {
  if (unit < 0xd800) return unit
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800
}

/** Negative if `a` sorts before `b`, 0 if they are equal, positive if it sorts after. */
export function compareKeys(a: string, b: string): number {
  const shared = Math.min(a.length, b.length)
  for (let i = 0; i < shared; i++) {
    const left = a.charCodeAt(i)
    const right = b.charCodeAt(i)
    if (left !== right) return rank(left) - rank(right)
  }
  return a.length - b.length
}

/** Where a page of a scan begins, and in which direction it goes. */
export interface ScanStart {
  readonly prefix: string
  /** Only keys that follow this one in the order of the scan; the empty string for the first page. */
  readonly after: string
  /** Whether the scan goes from higher keys to lower ones. */
  readonly isReverse?: boolean | undefined
}

export type KeyOrder = (a: string, b: string) => number

const descending: KeyOrder = (a, b) => compareKeys(b, a)

export function orderOf({ isReverse }: Pick<ScanStart, 'isReverse'>): KeyOrder {
  return isReverse === true ? descending : compareKeys
}

/** Whether a page that begins there can have the key. */
export function isAhead(key: string, start: ScanStart): boolean {
  return key.startsWith(start.prefix) && (start.after === '' || orderOf(start)(key, start.after) > 0)
}

/** Whether a page that ends at `last` has reached the key. Without one it has reached the end of its range. */
export function isReached(key: string, last: string | undefined, order: KeyOrder): boolean {
  return last === undefined || order(key, last) <= 0
}

/** The end of the shortest page, up to which all of them cover the keys. */
export function firstEnd(ends: readonly (string | undefined)[], order: KeyOrder): string | undefined {
  return ends.reduce((first, end) => (end !== undefined && isReached(end, first, order) ? end : first), undefined)
}
