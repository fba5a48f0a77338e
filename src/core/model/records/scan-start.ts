/** Computes where a page of a scan begins. */
import { compareKeys, type ScanStart } from '../../base/key-order.ts'

export interface PageStart extends ScanStart {
  /** The page begins just below this key: a forward page can have it, and a reverse page has only lower ones. */
  readonly from?: string | undefined
}

/** The next key that there can be. */
export function keyAfter(key: string): string {
  return `${key}\u0000`
}

/** No key of a forward page stands before this one, which may be in it. */
export function startOf({ prefix, after, from = '' }: PageStart): string {
  const next = after === '' ? '' : keyAfter(after)
  const start = compareKeys(next, prefix) < 0 ? prefix : next
  return compareKeys(from, start) > 0 ? from : start
}

/** All keys of a reverse page stand before this one. `undefined` if the page begins at the end of its prefix. */
export function reverseStartOf({ prefix, after, from }: PageStart): string | undefined {
  const start = after === '' || (from !== undefined && compareKeys(from, after) < 0) ? from : after
  return start === undefined || isAbove(start, prefix) ? undefined : start
}

/** Tells the keys below the place where a page begins. A forward page goes away from them, and a reverse page into them. */
export function belowStartOf(range: PageStart): (key: string) => boolean {
  const start = range.isReverse === true ? reverseStartOf(range) : startOf(range)
  return start === undefined ? (key) => !isAbove(key, range.prefix) : (key) => compareKeys(key, start) < 0
}

/** Whether the key follows all that have the prefix. */
function isAbove(key: string, prefix: string): boolean {
  return compareKeys(key, prefix) > 0 && !key.startsWith(prefix)
}
