/** Decodes one replica's own copy of a key, for inspecting divergence. */
import { versionsOf } from '../../core/model/records/merge.ts'
import type { CausalContext } from '../../core/model/records/causal-context.ts'
import type { Dot } from '../../core/model/records/dotted-record.ts'
import { isGone } from '../../core/model/records/tombstone.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { wallClockMs } from '../../runtime/system/wall-clock.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import { typedValue } from '../values/typed-value.ts'
import { decodeValue } from '../values/value-codec.ts'

export interface Copy {
  readonly mode: KeyspaceDefinition['mode']
  /** All siblings in an AP keyspace, or the one value of a register or typed key. Empty if there is none. */
  readonly values: readonly unknown[]
  /** Only for a register. */
  readonly revision: number | undefined
  /** @internal In a keyspace with siblings: the writes that the copy includes, and the one that made each value. */
  readonly causality?: { readonly context: CausalContext; readonly dots: readonly Dot[] }
}

export function copyOf(storage: Storage, definition: KeyspaceDefinition, key: string): Copy {
  const { mode } = definition
  const record = storage.read(definitionFingerprint(definition), key)
  if (record?.kind === 'register') {
    const { value, revision } = record.state
    return { mode, values: value === null ? [] : [decodeValue(value)], revision: value === null ? 0 : revision }
  }
  if (definition.type !== undefined) {
    const value = typedValue(definition.type, versionsOf(record))
    return { mode, values: value === undefined ? [] : [value], revision: undefined }
  }
  const now = wallClockMs()
  const live = versionsOf(record).filter((version) => !isGone(version, now))
  const values = live.map(({ value }) => decodeValue(value as Uint8Array))
  if (record?.kind !== 'dotted') return { mode, values, revision: mode === 'cp' ? 0 : undefined }
  const dots = record.siblings.filter((one) => live.includes(one)).map(({ actor, counter }) => ({ actor, counter }))
  return { mode, values, revision: undefined, causality: { context: record.context, dots } }
}
