/** Reads the entries of a keyspace for an export, with their siblings and expiry times. */
import { setTimeout as pause } from 'node:timers/promises'
import { QuorateError } from '../../core/base/errors.ts'
import type { ApKeyspace } from '../../api/keyspaces/ap-keyspace.ts'
import type { ScanOptions } from '../../api/calls/call-options.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { VersionInfo } from '../../api/keyspaces/entry.ts'
import { PAUSES_MS } from './batches.ts'

export interface Outgoing {
  readonly key: string
  /** Siblings come oldest first. Throws if a value cannot be decoded. */
  readonly read: () => readonly OutgoingVersion[]
}

export type OutgoingVersion = Pick<VersionInfo<unknown>, 'value' | 'deleted' | 'expiresAt'>

/** The entries of a keyspace, in key order. */
export async function* outgoingOf(
  keyspace: ApKeyspace | CpKeyspace,
  options: Omit<ScanOptions, 'after' | 'limit'>,
): AsyncGenerator<Outgoing> {
  if (keyspace.mode === 'cp') {
    for await (const { key, entry } of resumed((after) => keyspace.scan({ ...options, after }))) {
      yield { key, read: () => [{ value: entry.value, deleted: false, expiresAt: entry.expiresAt }] }
    }
    return
  }
  for await (const { key, entry } of resumed((after) => keyspace.scan({ ...options, after }))) {
    yield { key, read: () => entry.rankedVersions }
  }
}

/** A scan that resumes after the last key when replicas were unavailable for a while. */
export async function* resumed<T extends { readonly key: string }>(
  scan: (after: string) => AsyncIterable<T>,
): AsyncGenerator<T> {
  let after = ''
  let failures = 0
  for (;;) {
    try {
      for await (const found of scan(after)) {
        yield found
        after = found.key
        failures = 0
      }
      return
    } catch (error) {
      await pauseAfter(error, failures++)
    }
  }
}

/** A read that is repeated when replicas were unavailable for a while. */
export async function repeated<T>(read: () => Promise<T>): Promise<T> {
  for (let failures = 0; ; failures++) {
    try {
      return await read()
    } catch (error) {
      await pauseAfter(error, failures)
    }
  }
}

/** Throws the error if no further attempt is to be made. */
async function pauseAfter(error: unknown, earlierFailures: number): Promise<void> {
  const pauseMs = PAUSES_MS[earlierFailures]
  if (!(error instanceof QuorateError) || error.retry === 'no' || pauseMs === undefined) throw error
  await pause(pauseMs)
}

/** The format of an export. */
export interface Form {
  /** Text to write, which may belong to entries before this one. The last of the versions is a value. */
  readonly add: (key: string, versions: readonly OutgoingVersion[]) => string
  readonly end: () => string
  /** A note for the user about what the file omits. */
  readonly remark: string | undefined
}
