/** New keys are known to be absent without a read of LevelDB, and no stored key is ever taken for one. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Storage } from '../../../../src/runtime/storage/storage.ts'
import { committed, KEYSPACE, lww } from '../../../support/contract/storage-model.ts'
import { newDirectory, openIn } from './level-directories.ts'

const SMALL_CACHE = { cacheBytesMax: 50_000 }
/** The highest fingerprint, and one of the replica's own. */
const KEYSPACES = [KEYSPACE, Number.MAX_SAFE_INTEGER, 1]

const nameOf = (at: number) => ({ keyspace: KEYSPACES[at % 3] as number, key: `${at % 2 ? 'größe 🙂' : 'k'}${at}` })

/** As a replica does, it reads each key before the first write. */
async function add(storage: Storage, from: number, count: number): Promise<void> {
  for (let at = from; at < from + count; at++) {
    const { keyspace, key } = nameOf(at)
    expect(storage.read(keyspace, key)).toBeUndefined()
    storage.stage({ keyspace, key, record: lww(at + 1, key) })
  }
  await committed(storage)
}

function missingBelow(storage: Storage, end: number): number[] {
  return Array.from({ length: end }, (_, at) => at).filter((at) => {
    const { keyspace, key } = nameOf(at)
    return storage.read(keyspace, key) === undefined
  })
}

function knownAbsent({ diskReads }: Storage): number {
  return Array.from({ length: 1_000 }, (_, at) => `never ${at}`).filter((key) => diskReads?.isCached(KEYSPACE, key))
    .length
}

test('keys of an earlier run, and those written before, during and after the walk: all are found', async () => {
  const directory = await newDirectory()
  const earlier = await openIn(directory, SMALL_CACHE)
  await add(earlier, 0, 3_000)
  await earlier.close()
  const storage = await openIn(directory, SMALL_CACHE)
  expect(knownAbsent(storage)).toBe(0)
  let end = 3_000
  for (; knownAbsent(storage) < 990 && end < 100_000; end += 100) await add(storage, end, 100)
  expect(end).toBeLessThan(100_000)
  for (const last = end + 2_000; end < last; end += 100) await add(storage, end, 100)
  expect(missingBelow(storage, end)).toEqual([])
})

test('a storage that closes during the walk: closes, and has its keys afterwards', async () => {
  const directory = await newDirectory()
  const storage = await openIn(directory, SMALL_CACHE)
  await add(storage, 0, 4_000)
  for (let at = 0; at < 200; at++) storage.read(KEYSPACE, `never ${at}`)
  await storage.close()
  await nextTurn()
  expect(missingBelow(await openIn(directory), 4_000)).toEqual([])
})
