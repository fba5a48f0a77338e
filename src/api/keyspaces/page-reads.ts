/** Reads single keys of a scan's page again, where the page alone would promise less than a `get`. */
import type { GetResult } from '../../core/ap/get.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { compareKeys } from '../../core/base/key-order.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'

export interface PageReads {
  readonly keys: readonly string[]
  readonly atOnce: number
  /** Gets the page's record of the key. Resolves to `undefined` if that record will do. */
  readonly read: (key: string, record: StoredRecord | undefined) => Promise<GetResult | undefined>
}

/** The page with the results of the reads. It can be longer than was asked for, and can have deleted keys. */
export async function withReads({ entries, next }: ScanResult, { keys, atOnce, read }: PageReads): Promise<ScanResult> {
  const records = new Map(entries.map(({ key, record }) => [key, record]))
  const renew = async (key: string): Promise<void> => {
    const later = await read(key, records.get(key))
    if (later?.record !== undefined) records.set(key, later.record)
    else if (later !== undefined) records.delete(key)
  }
  for (let at = 0; at < keys.length; at += atOnce) await Promise.all(keys.slice(at, at + atOnce).map(renew))
  const sorted = [...records].toSorted(([one], [other]) => compareKeys(one, other))
  return { kind: 'scan', entries: sorted.map(([key, record]) => ({ key, record })), next }
}
