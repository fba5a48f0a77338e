/**
 * The replica's read access to its storage.
 */
import type { Stamp } from './lww-record.ts'
import type { StoredRecord } from './record.ts'
import { QuorateError } from '../../base/errors.ts'

/** Includes writes that are not on disk yet. */
export interface Records {
  /** @param hash the key's `positionHash` in this keyspace, if the caller has computed it already */
  read(keyspace: number, key: string, hash?: number): StoredRecord | undefined
  /**
   * The timestamp of an `lww` record, or `undefined` if there is none. For storages that can return it without reading
   * the value.
   */
  readStamp?(keyspace: number, key: string): Stamp | undefined
  /** Once reads have blocked the host for long enough, work on many keys leaves the rest to a later step. */
  readonly diskReads?: { readonly isSpent: boolean; readonly isCached: (keyspace: number, key: string) => boolean }
  /** Whether writes wait for a disk. False if omitted. */
  readonly durable?: boolean
  /** Whether the last result of `read` is not on disk yet. */
  readonly touchedStaged?: boolean
  /** Whether the disk is too full for further writes. */
  readonly full?: boolean
}

/** For background work, in which a damaged record counts as missing, so that it does not block the others. */
export function readIntact(records: Pick<Records, 'read'>, keyspace: number, key: string): StoredRecord | undefined {
  try {
    return records.read(keyspace, key)
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
    return undefined
  }
}
