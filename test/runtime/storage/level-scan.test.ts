/** How many of LevelDB's rows a page of a scan reads. */
import { expect, test, vi } from 'vitest'
import { ByteWriter } from '../../../src/runtime/codec/bytes.ts'
import { writeKept } from '../../../src/runtime/codec/record-codec.ts'
import { diskKey, keyspacePrefix } from '../../../src/runtime/storage/disk/level-format.ts'
import { scanLevel } from '../../../src/runtime/storage/disk/level-scan.ts'
import { lww, range } from '../../contract/storage-model.ts'
import { newDirectory, withDatabase } from './level-directories.ts'

test('a page of 1,024 keys: reads one row more than it has', async () => {
  await withDatabase(await newDirectory(), async (database) => {
    const page = { ...range(), limit: 1_024, sizeBytesMax: 2 ** 20 }
    const prefix = keyspacePrefix(page.keyspace)
    const keys = Array.from({ length: 2_000 }, (_, at) => diskKey(prefix, `k${at}`))
    await database.batch(keys.map((key) => ({ type: 'put', key, value: Buffer.alloc(16) })))
    const iterators = vi.spyOn(database, 'iterator')
    const { entries, done } = await scanLevel(page, { database, prefix, dirty: [], decode: () => lww(1, 'one') })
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
      const { entries } = await scanLevel(page, { database, prefix, dirty, decode })
      expect(entries.map(({ key }) => key)).toEqual(keys.slice(0, 1_024))
      const [read] = iterators.mock.results.map(({ value }) => (value as { count: number }).count)
      expect(read).toBeLessThanOrEqual(decode.mock.calls.length + 100)
    })
  },
)
