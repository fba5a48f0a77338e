/** Writes changes to LevelDB in bulk, yielding to other work. */
import type { ChainedBatch } from 'classic-level'
import type { StoredRecord } from '../../../core/model/records/record.ts'
import { diskKey, META_KEY, metaValue, RecordWriter, sizeOnDisk } from './level-format.ts'
import type { Database, KeptRecord, Meta } from './level-format.ts'
import { nextTurn, performance } from '../../system/timers.ts'

export interface DiskChange {
  /** The key prefix of its keyspace. */
  readonly prefix: Buffer
  readonly key: string
  /** `undefined` where the key is erased. */
  readonly record: StoredRecord | KeptRecord | undefined
}

/**
 * `write` closes a batch, but its native memory stays until a full garbage collection: 40 MB during a fill. The method
 * behind it, from abstract-level's API for implementations, leaves it open. Batches as lists are much slower.
 */
interface ReusableBatch extends ChainedBatch<Database, Buffer, Buffer> {
  _write(options: { readonly sync: boolean }): Promise<void>
}

/** Empty, and closed with their database. A batch that has failed does not return here. */
const idleBatches = new WeakMap<Database, ReusableBatch>()

/**
 * Every batch erases this key, which is never written, so that all new tables overlap. LevelDB then cuts them into small ones.
 * With keys that are written in order it would keep them whole, and its open tables would take several times the memory.
 */
const COMMON_KEY = Buffer.concat([META_KEY, Buffer.of(0)])

const BATCH_BYTES = 1024 * 1024
/** A turn encodes so many records, or stops after this time, since code that is not compiled yet takes ten times as long. */
const TURN_RECORDS = 512
const TURN_MS = 2
const STEP_RECORDS = 16

/**
 * Writes changes in batches, with the identity record, if given, in the last one. Everything is durable when this
 * resolves.
 */
export async function saveChanges(database: Database, changes: Iterable<DiskChange>, meta?: Meta): Promise<void> {
  const writer = new RecordWriter()
  const batch = idleBatches.get(database) ?? (database.batch() as ReusableBatch)
  idleBatches.delete(database)
  let sizeBytes = 0
  let count = 0
  let endsAtMs = performance.now() + TURN_MS
  for (const { prefix, key, record } of changes) {
    if (record === undefined) {
      batch.del(diskKey(prefix, key))
      sizeBytes += key.length
    } else {
      writer.write(prefix, key, record)
      batch.put(writer.key, writer.value)
      sizeBytes += sizeOnDisk(writer.key, writer.value)
    }
    if (sizeBytes >= BATCH_BYTES) {
      await flush(batch)
      sizeBytes = 0
    } else if (++count === TURN_RECORDS || (count % STEP_RECORDS === 0 && performance.now() >= endsAtMs)) {
      await nextTurn()
    } else continue
    count = 0
    endsAtMs = performance.now() + TURN_MS
  }
  if (meta !== undefined) batch.put(META_KEY, metaValue(meta))
  await flush(batch)
  idleBatches.set(database, batch)
}

async function flush(batch: ReusableBatch): Promise<void> {
  batch.del(COMMON_KEY)
  await batch['_write']({ sync: true })
  batch.clear()
}
