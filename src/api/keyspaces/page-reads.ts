/** Reads single keys of a scan's page again, where the page alone would promise less than a `get`. */
import type { GetResult } from '../../core/ap/get-plan.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { QuorateError, restated } from '../../core/base/errors.ts'
import type { KeyOrder } from '../../core/base/key-order.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'
import { sizeOf } from '../../core/model/records/record-size.ts'

/** All scans of a process together repair with about this share of the calls that may be in flight. */
const REPAIRS_SHARE = 1 / 8
/** A page without values says nothing of their size. So it begins with so many repairs, and then goes by the largest record. */
const BLIND_REPAIRS = 64
const BLIND_BYTES = 8 * 2 ** 20
const REMEDY =
  ". The copies of a key differ, and a scan has to repair them as get does. It does not with the level 'one', or with repair: 'background' for the map"

/** By the gate of a process: how many pages are being repaired. */
const repairing = new WeakMap<object, number>()

export interface PageReads {
  readonly keys: readonly string[]
  readonly order: KeyOrder
  /** How many reads begin together next. */
  readonly atOnce: () => number
  /** Gets the page's record of the key. Resolves to `undefined` if that record will do. */
  readonly read: (key: string, record: StoredRecord | undefined) => Promise<GetResult | undefined>
}

/** The page with the results of the reads. It can be longer than was asked for, and can have deleted keys. */
export async function withReads(
  { entries, next }: ScanResult,
  { keys, order, atOnce, read }: PageReads,
): Promise<ScanResult> {
  const records = new Map(entries.map(({ key, record }) => [key, record]))
  const renew = async (key: string): Promise<void> => {
    const later = await read(key, records.get(key))
    if (later?.record !== undefined) records.set(key, later.record)
    else if (later !== undefined) records.delete(key)
  }
  for (let at = 0; at < keys.length;) await Promise.all(keys.slice(at, (at += atOnce())).map(renew))
  const sorted = [...records].toSorted(([one], [other]) => order(one, other))
  return { kind: 'scan', entries: sorted.map(([key, record]) => ({ key, record })), next }
}

export interface PageRepairs {
  readonly gate: object
  readonly order: KeyOrder
  readonly inFlightMax: number
  readonly omitsValues: boolean
  readonly get: (key: string) => Promise<GetResult>
}

/** The page after a `get` of each key whose copies differ, which repairs them. */
export async function withRepairs(
  page: ScanResult,
  { gate, order, inFlightMax, omitsValues, get }: PageRepairs,
): Promise<ScanResult> {
  const pages = (): number => repairing.get(gate) ?? 0
  let largest = 0
  const read = async (key: string): Promise<GetResult> => {
    const found = await get(key)
    largest = Math.max(largest, sizeOf(found.record))
    return found
  }
  const atOnce = (): number => {
    const blindMax = largest === 0 ? BLIND_REPAIRS : Math.max(BLIND_REPAIRS, BLIND_BYTES / largest)
    return Math.ceil(Math.min((REPAIRS_SHARE * inFlightMax) / pages(), omitsValues ? blindMax : Infinity))
  }
  repairing.set(gate, pages() + 1)
  try {
    return await withReads(page, { keys: page.unsettled ?? [], order, atOnce, read })
  } catch (error) {
    const isUnavailable = error instanceof QuorateError && error.code === 'QUORATE_UNAVAILABLE'
    throw isUnavailable ? restated(error, { message: error.message + REMEDY }) : error
  } finally {
    repairing.set(gate, pages() - 1)
  }
}
