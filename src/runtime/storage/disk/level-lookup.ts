/**
 * Anti-entropy lookups on disk: finds keys by hash position, and then reads their records.
 *
 * Keys that the index does not cover (position-index.ts) are found by a walk over all keys. It reads no values, runs
 * page by page in the background, and yields in between.
 */
import { indexOver, lookUpIn, NameCollector, takeNamed } from '../../../core/model/hash-tree/record-lookup.ts'
import type { Found, Lookup, NamedLookup } from '../../../core/model/hash-tree/record-lookup.ts'
import { hashPositionOf, type KeyName } from '../../../core/model/hash-tree/hash-tree.ts'
import { recordSizeBytes } from '../../../core/model/hash-tree/session-message.ts'
import type { RecordWrite, StoredRecord } from '../../../core/model/records/record.ts'
import type { PositionIndex } from './position-index.ts'
import { keyOf, upperBound, type Database } from './level-format.ts'
import type { LookupRange, LookupRequest } from '../storage.ts'
import { nextTurn, performance } from '../../system/timers.ts'

export interface LookupSources {
  readonly database: Database
  readonly places: PositionIndex
  /** A keyspace's key prefix, and its keys that LevelDB may not have. */
  readonly keysOf: (keyspace: number) => { readonly prefix: Buffer; readonly dirty: Iterable<string> }
  /** The records of these keys, in order; `undefined` for missing or corrupt ones. `forDigests` as in `ScanRange`. */
  readonly load: (names: readonly KeyName[], forDigests: boolean) => Promise<readonly (StoredRecord | undefined)[]>
}

const PAGE_KEYS = 512
/** A walk takes more keys in a turn than a checkpoint does, so it does not chase them from one commit log to the next. */
const TURN_KEYS = 2_048
const TURN_MS = 2
const STEP_KEYS = 64
/** Records that are held at once beside those that the answer takes. */
const LOAD_RECORDS = 64

/** How many records to read next: about as many as still fit, going by those so far. Large ones would be read again in each round. */
function nextCount(
  { sizeBytesMax }: { readonly sizeBytesMax: number },
  read: Readonly<Record<'count' | 'sizeBytes', number>>,
): number {
  if (read.count === 0) return 2
  const fitting = ((sizeBytesMax - read.sizeBytes) * read.count) / Math.max(1, read.sizeBytes)
  return Math.min(LOAD_RECORDS, Math.max(0, Math.floor(fitting)) + 1)
}

export async function lookUpInLevel({ lookup, keyspaces }: LookupRequest, sources: LookupSources): Promise<Found> {
  if (lookup.kind === 'named') return lookUpNames(lookup, sources)
  const range = { lookup, keyspaces }
  const collector = (await sources.places.collect(range)) ?? (await walk(range, sources))
  return collector.bound(lookUpIn(indexOver(await loadAll(lookup, collector.names(), sources)), lookup))
}

async function lookUpNames(lookup: NamedLookup, { load }: LookupSources): Promise<Found> {
  const records: (StoredRecord | undefined)[] = []
  let sizeBytes = 0
  while (records.length < lookup.names.length && sizeBytes <= lookup.sizeBytesMax) {
    const some = lookup.names.slice(
      records.length,
      records.length + nextCount(lookup, { count: records.length, sizeBytes }),
    )
    for (const [i, record] of (await load(some, false)).entries()) {
      records.push(record)
      if (record !== undefined) sizeBytes += recordSizeBytes({ ...(some[i] as KeyName), record })
    }
  }
  return takeNamed(lookup, records)
}

async function walk(range: LookupRange, { database, places, keysOf }: LookupSources): Promise<NameCollector> {
  const collector = new NameCollector(range.lookup)
  await places.fill(range, async (keep) => {
    const offerAll = async (keyspace: number, keys: Iterable<string>): Promise<void> => {
      let [count, endsAtMs] = [0, 0]
      for (const key of keys) {
        if (count % TURN_KEYS === 0 || (count % STEP_KEYS === 0 && performance.now() >= endsAtMs)) {
          await nextTurn()
          endsAtMs = performance.now() + TURN_MS
        }
        count++
        collector.offer({ keyspace, key }, hashPositionOf({ keyspace, key }))
        keep(keyspace, key)
      }
    }
    for (const keyspace of range.keyspaces) {
      const { prefix, dirty } = keysOf(keyspace)
      await offerAll(keyspace, dirty)
      // Only now, so that it sees what checkpoints have saved meanwhile.
      const keys = database.keys({ gte: prefix, lt: upperBound(prefix, '') })
      try {
        for (let page = await keys.nextv(PAGE_KEYS); page.length > 0; page = await keys.nextv(PAGE_KEYS))
          await offerAll(keyspace, page.map(keyOf))
      } finally {
        await keys.close()
      }
    }
  })
  return collector
}

/** A lookup for digests keeps no values, and one for records loads no more than fit. */
async function loadAll(
  lookup: Lookup,
  names: readonly KeyName[],
  { load }: LookupSources,
): Promise<readonly RecordWrite[]> {
  const records: RecordWrite[] = []
  let skip = lookup.kind === 'records' ? lookup.skip : 0
  let sizeBytes = 0
  for (let at = 0; at < names.length;) {
    const some = names.slice(
      at,
      at + (lookup.kind === 'records' ? nextCount(lookup, { count: at, sizeBytes }) : LOAD_RECORDS),
    )
    at += some.length
    const loaded = await load(some, lookup.kind === 'digests')
    for (const [i, record] of loaded.entries()) {
      if (record === undefined) continue
      const { keyspace, key } = some[i] as KeyName
      records.push({ keyspace, key, record: lookup.kind === 'digests' ? withoutValues(record) : record })
      if (skip-- <= 0 && lookup.kind === 'records') sizeBytes += recordSizeBytes({ keyspace, key, record })
    }
    // The first record is always sent, so only a second one shows where the answer ends.
    if (lookup.kind === 'records' && sizeBytes > lookup.sizeBytesMax && records.length > lookup.skip + 1) break
  }
  return records
}

/** Digests do not depend on values. */
function withoutValues(record: StoredRecord): StoredRecord {
  if (record.kind === 'lww') return { ...record, value: null }
  if (record.kind === 'register') return { ...record, state: { ...record.state, value: null } }
  return { ...record, siblings: record.siblings.map((sibling) => ({ ...sibling, value: null })) }
}
