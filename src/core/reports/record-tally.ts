/** Counts the keys, tombstones and bytes of a keyspace page by page, and estimates those of the cluster from the counts of its replicas. */
import type { ClusterLayout } from '../model/membership/layout.ts'
import { isIn } from '../model/membership/member-set.ts'
import { partitionOf, PARTITIONS, placementOf } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { isJournalKey } from '../model/records/journal-key.ts'
import { versionsOf } from '../model/records/merge.ts'
import { highestOf } from '../model/records/rank.ts'
import { countedVersionsOf } from '../model/records/counted-versions.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import { diesAt, isGone } from '../model/records/tombstone.ts'
import { TOP_KEYS, type KeyspaceSize, type LargeKey, type StoredSize } from '../protocol/report-message.ts'

type Counts = { -readonly [Name in keyof KeyspaceSize]: KeyspaceSize[Name] }

export class RecordTally {
  /** The largest keys that have a value, largest first. */
  large: readonly LargeKey[] = []
  readonly #definition: KeyspaceDefinition
  readonly #stored: Counts
  readonly #held: Counts
  /** By partition. */
  readonly #isHeld: readonly boolean[]

  /** @param member the index of the replica whose records are counted */
  constructor(definition: KeyspaceDefinition, layout: ClusterLayout, member: number) {
    const placement = placementOf(definition, { layout })
    this.#definition = definition
    this.#stored = { keyspace: definition.name, keys: 0, tombstones: 0, bytes: 0 }
    this.#held = { ...this.#stored }
    this.#isHeld = Array.from({ length: PARTITIONS }, (_, at) => isIn(placement.moveOf(at)[0], member))
  }

  get size(): StoredSize {
    return { stored: this.#stored, held: this.#held, partitions: this.#isHeld.filter(Boolean).length }
  }

  add(entries: readonly RecordWrite[], wallMs: number): void {
    const { name: keyspace, leader } = this.#definition
    for (const { key, record } of entries) {
      if (leader === true && isJournalKey(key)) continue
      const hasValue = isShown(record, this.#definition, wallMs)
      const bytes = utf8Length(key) + valueBytesOf(record)
      addTo(this.#stored, hasValue, bytes)
      if (this.#isHeld[partitionOf(key)] === true) addTo(this.#held, hasValue, bytes)
      if (hasValue && bytes > (this.large[TOP_KEYS - 1]?.bytes ?? 0)) this.#rank({ keyspace, key, bytes })
    }
  }

  #rank(entry: LargeKey): void {
    const at = this.large.findIndex(({ bytes }) => bytes < entry.bytes)
    this.large = this.large.toSpliced(at < 0 ? TOP_KEYS : at, 0, entry).slice(0, TOP_KEYS)
  }
}

/** Whether a map without `resolve` has the key. */
function isShown(record: StoredRecord, { type }: KeyspaceDefinition, wallMs: number): boolean {
  if (record.kind === 'register') return record.state.value !== null && diesAt(record) > wallMs
  if (record.kind === 'lww' || type !== undefined) return diesAt(record) > wallMs
  const newest = highestOf(countedVersionsOf(record))
  return newest !== undefined && !isGone(newest, wallMs)
}

function addTo(counts: Counts, hasValue: boolean, bytes: number): void {
  if (hasValue) counts.keys++
  else counts.tombstones++
  counts.bytes += bytes
}

function valueBytesOf(record: StoredRecord): number {
  if (record.kind === 'register') return record.state.value?.length ?? 0
  return versionsOf(record).reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
}

function utf8Length(text: string): number {
  let bytes = text.length
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    // The two halves of a surrogate pair take two bytes each.
    if (unit >= 0x80) bytes += unit < 0x800 || (unit >= 0xd800 && unit < 0xe000) ? 1 : 2
  }
  return bytes
}

/**
 * The size of a keyspace with each key counted once: the mean of the partitions that were counted, times the number of all. It is
 * exact if all replicas have counted and have the same records. `undefined` if no partition was counted.
 */
export function sizeOfCluster(sizes: readonly StoredSize[]): KeyspaceSize | undefined {
  const partitions = sizes.reduce((sum, size) => sum + size.partitions, 0)
  if (sizes[0] === undefined || partitions === 0) return undefined
  const scaled = (name: 'keys' | 'tombstones' | 'bytes'): number =>
    Math.round((sizes.reduce((sum, { held }) => sum + held[name], 0) * PARTITIONS) / partitions)
  const { keyspace } = sizes[0].held
  return { keyspace, keys: scaled('keys'), tombstones: scaled('tombstones'), bytes: scaled('bytes') }
}

/** The first keys by weight. Of a key that is listed several times, the heaviest entry counts. */
export function topKeys<Entry extends { readonly keyspace: string; readonly key: string }>(
  entries: readonly Entry[],
  weightOf: (entry: Entry) => number,
): readonly Entry[] {
  const top: Entry[] = []
  for (const entry of entries.toSorted((a, b) => weightOf(b) - weightOf(a))) {
    if (top.length === TOP_KEYS) break
    if (!top.some(({ keyspace, key }) => keyspace === entry.keyspace && key === entry.key)) top.push(entry)
  }
  return top
}
