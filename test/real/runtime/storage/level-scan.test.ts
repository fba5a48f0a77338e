/** How many of LevelDB's rows the pages of scans read. */
import { expect, test, vi } from 'vitest'
import { ByteWriter } from '../../../../src/runtime/codec/bytes.ts'
import { writeKept } from '../../../../src/runtime/codec/record-codec.ts'
import { diskKey, keyspacePrefix } from '../../../../src/runtime/storage/disk/level-format.ts'
import { PageTurns, scanLevel } from '../../../../src/runtime/storage/disk/level-scan.ts'
import { lww, range } from '../../../support/contract/storage-model.ts'
import { newDirectory, withDatabase } from './level-directories.ts'

test('a page of 1,024 keys: reads one row more than it has', async () => {
  await withDatabase(await newDirectory(), async (database) => {
    const page = { ...range(), limit: 1_024, sizeBytesMax: 2 ** 20 }
    const prefix = keyspacePrefix(page.keyspace)
    const keys = Array.from({ length: 2_000 }, (_, at) => diskKey(prefix, `k${at}`))
    await database.batch(keys.map((key) => ({ type: 'put', key, value: Buffer.alloc(16) })))
    const iterators = vi.spyOn(database, 'iterator')
    const { entries, done } = await scanLevel(page, {
      database,
      turns: new PageTurns(),
      prefix,
      dirty: [],
      decode: () => lww(1, 'one'),
    })
    expect([entries.length, done]).toEqual([1_024, false])
    expect(iterators.mock.results.map(({ value }) => (value as { count: number }).count)).toEqual([1_025])
  })
})

test.for([2, 3, 10])(
  'one of %d keys is not in LevelDB yet: a page of 1,024 reads at most 100 rows that it leaves',
  async (every) => {
    await withDatabase(await newDirectory(), async (database) => {
      const page = { ...range(), limit: 1_024, sizeBytesMax: 2 ** 20 }
      const prefix = keyspacePrefix(page.keyspace)
      const keys = Array.from({ length: 3_000 }, (_, at) => `k${1_000 + at}`)
      const record = lww(1, 'one')
      const encoded = new ByteWriter()
      writeKept(encoded, record)
      const dirty = keys
        .filter((_, at) => at % every === 0)
        .map((key) => ({ key, record: encoded.view(), sizeBytes: 16 }))
      const saved = keys.filter((_, at) => at % every !== 0)
      await database.batch(saved.map((key) => ({ type: 'put', key: diskKey(prefix, key), value: Buffer.alloc(16) })))
      const iterators = vi.spyOn(database, 'iterator')
      const decode = vi.fn<() => typeof record>(() => record)
      const { entries } = await scanLevel(page, { database, turns: new PageTurns(), prefix, dirty, decode })
      expect(entries.map(({ key }) => key)).toEqual(keys.slice(0, 1_024))
      const [read] = iterators.mock.results.map(({ value }) => (value as { count: number }).count)
      expect(read).toBeLessThanOrEqual(decode.mock.calls.length + 100)
    })
  },
)

test('64 pages of large values: four hold rows at a time, each reads one row more than it has, and none sees a later write', async () => {
  await withDatabase(await newDirectory(), async (database) => {
    const page = { ...range(), limit: 20, sizeBytesMax: 100_000 }
    const prefix = keyspacePrefix(page.keyspace)
    const keys = ['b', 'c', 'd', 'e', 'f'].map((key) => diskKey(prefix, key))
    await database.batch(keys.map((key) => ({ type: 'put', key, value: Buffer.alloc(90_000) })))
    const iterators = vi.spyOn(database, 'iterator')
    const counts = (): number[] => iterators.mock.results.map(({ value }) => (value as { count: number }).count)
    let ended = 0
    let holdingMax = 0
    const decode = (): ReturnType<typeof lww> => {
      holdingMax = Math.max(holdingMax, counts().filter((count) => count > 0).length - ended)
      return lww(1, 'one')
    }
    const sources = { database, turns: new PageTurns(), prefix, dirty: [], decode }
    const pages = Array.from({ length: 64 }, async () => {
      const { entries } = await scanLevel(page, sources)
      ended++
      return entries.map(({ key }) => key).join()
    })
    await database.put(diskKey(prefix, 'a'), Buffer.alloc(1))
    expect(new Set(await Promise.all(pages))).toEqual(new Set(['b,c']))
    expect(holdingMax).toBeLessThanOrEqual(4)
    expect(new Set(counts())).toEqual(new Set([3]))
  })
})

test('pages that fail pass their turns on', async () => {
  await withDatabase(await newDirectory(), async (database) => {
    const page = range()
    const prefix = keyspacePrefix(page.keyspace)
    await database.put(diskKey(prefix, 'a'), Buffer.alloc(1))
    const decode = vi.fn<() => never>(() => {
      throw new Error('damaged')
    })
    const sources = { database, turns: new PageTurns(), prefix, dirty: [], decode }
    const ends = await Promise.allSettled(Array.from({ length: 9 }, () => scanLevel(page, sources)))
    expect(ends.filter(({ status }) => status === 'rejected')).toHaveLength(9)
    expect(decode).toHaveBeenCalledTimes(9)
  })
})
