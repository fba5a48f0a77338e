/** How many of LevelDB's rows a page of a scan reads. */
import { expect, test, vi } from 'vitest'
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
