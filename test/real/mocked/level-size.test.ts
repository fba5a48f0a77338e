/** More data than LevelDB keeps open, and more writes than it can compact. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { diskKey, keyspacePrefix } from '../../../src/runtime/storage/disk/level-format.ts'
import { saveChanges } from '../../../src/runtime/storage/disk/level-save.ts'
import { sleep } from '../../../src/runtime/system/timers.ts'
import { committed, KEYSPACE, lww, range } from '../../support/contract/storage-model.ts'
import { newDirectory, openIn, withDatabase } from '../runtime/storage/level-directories.ts'

vi.mock('../../../src/runtime/system/timers.ts', async (original) => ({
  ...(await original<typeof import('../../../src/runtime/system/timers.ts')>()),
  sleep: vi.fn<() => Promise<void>>(async () => {}),
}))

test.runIf(process.platform === 'linux')('a scan of 80 tables: leaves at most 64 mapped', async () => {
  const directory = await newDirectory()
  await (await openIn(directory)).close()
  await withDatabase(directory, async (database) => {
    for (let table = 100; table < 180; table++) {
      await database.put(diskKey(keyspacePrefix(KEYSPACE), String(table)), Buffer.alloc(8))
      // Compacting an empty range writes the buffer to a table.
      await database.compactRange(Buffer.of(9), Buffer.of(9))
    }
  })
  const { damaged } = await (await openIn(directory)).scan({ ...range(), limit: 100, skipsDamaged: true })
  const mapped = readFileSync('/proc/self/maps', 'utf8').split(directory).length - 1
  expect(damaged).toHaveLength(80)
  expect(mapped).toBeGreaterThan(32)
  expect(mapped).toBeLessThanOrEqual(64)
})

test('keys in ascending order: their tables overlap, so that they stay in level 0 for a compaction', async () => {
  await withDatabase(await newDirectory(), async (database) => {
    for (const key of ['a', 'b', 'c']) {
      await saveChanges(database, [{ prefix: keyspacePrefix(KEYSPACE), key, record: lww(1, key) }])
      await database.compactRange(Buffer.of(9), Buffer.of(9))
    }
    expect(database.getProperty('leveldb.num-files-at-level0')).toBe('1')
  })
})

test('level 0 fills: each table from the sixth doubles the pause of a write, up to half a second', async () => {
  const storage = await openIn(await newDirectory())
  const property = vi.spyOn(ClassicLevel.prototype, 'getProperty')
  onTestFinished(() => property.mockRestore())
  for (const tables of [0, 5, 6, 7, 8, 12, 4]) {
    property.mockReturnValue(String(tables))
    storage.stage({ keyspace: KEYSPACE, key: 'a', record: lww(1, 'x'.repeat(256 * 1024)) })
    await committed(storage)
  }
  expect(vi.mocked(sleep).mock.calls.map(([ms]) => Math.round(Number(ms)))).toEqual([8, 16, 32, 500])
})

test('a scan that ends with a large value: has LevelDB run an aborted read, which frees its copy', async () => {
  const directory = await newDirectory()
  const first = await openIn(directory)
  first.stage({ keyspace: KEYSPACE, key: 'a', record: lww(1, 'x'.repeat(100_000)) })
  await first.close()
  const storage = await openIn(directory)
  const binding = createRequire(import.meta.url)('classic-level/binding.js') as { iterator_nextv(): Promise<unknown> }
  const reads = vi.spyOn(binding, 'iterator_nextv')
  onTestFinished(() => reads.mockRestore())
  expect((await storage.scan(range())).entries).toHaveLength(1)
  expect(reads.mock.settledResults.at(-1)).toMatchObject({ value: { code: 'LEVEL_ABORTED' } })
})
