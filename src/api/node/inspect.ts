/** Fetches and decodes the copy that each replica has of a key, for `quorate inspect` and the explorer. */
import type { ComparedCopy, InspectResult } from '../../core/coordinator/inspection.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { wallOf } from '../../core/model/records/hybrid-time.ts'
import { versionsOf } from '../../core/model/records/merge.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'
import { wallClockMs } from '../../runtime/system/wall-clock.ts'
import { checkKey } from '../calls/key-text.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { typedValue } from '../values/typed-value.ts'
import { decodeValue } from '../values/value-codec.ts'
import type { Wiring } from './wiring.ts'

/** One stored version. Only a live one has a value. */
export interface HeldVersion {
  readonly state: 'live' | 'deleted' | 'expired'
  readonly value?: unknown
  readonly expiresAt?: string
}

export interface InspectedCopy extends Omit<ComparedCopy, 'record'> {
  /** All siblings, or the one value of a register or a typed key. Empty if the replica has no record. */
  readonly versions: readonly HeldVersion[]
  readonly vector?: string
  /** These order the copies of an `lww` map. */
  readonly timestamp?: number
  readonly writtenAt?: string
  /** Only for a register. */
  readonly revision?: number
}

/** @param definition as the cluster has registered it */
export async function inspectKey(
  { coordinator, gate, limits }: Wiring,
  definition: KeyspaceDefinition,
  key: string,
): Promise<readonly InspectedCopy[]> {
  checkKey(key, limits)
  const keyspace = coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined })
  const call = { kind: 'inspect', tag: new PassThrough<InspectResult>(), keyspace, key } as const
  const { copies } = await start(gate, call, undefined)
  const decoded = ({ record, ...compared }: ComparedCopy): InspectedCopy => {
    const vector = coordinator.peers.vectorOf(record)
    return {
      ...compared,
      versions: record === undefined ? [] : heldIn(record, definition),
      ...(vector !== undefined && { vector }),
      ...(record?.kind === 'lww' && { timestamp: record.at, writtenAt: new Date(wallOf(record.at)).toISOString() }),
      ...(record?.kind === 'register' && { revision: record.state.revision }),
    }
  }
  return copies.map(decoded)
}

function heldIn(record: StoredRecord, { type }: KeyspaceDefinition): readonly HeldVersion[] {
  if (type !== undefined) {
    const value = typedValue(type, versionsOf(record))
    return [value === undefined ? { state: 'deleted' } : { state: 'live', value }]
  }
  return (record.kind === 'register' ? [record.state] : versionsOf(record)).map(({ value, expires }) => {
    if (value === null) return { state: 'deleted' }
    if (expires === undefined) return { state: 'live', value: decodeValue(value) }
    const expiresAt = new Date(expires).toISOString()
    return expires <= wallClockMs()
      ? { state: 'expired', expiresAt }
      : { state: 'live', value: decodeValue(value), expiresAt }
  })
}
