/** What is called durable has been flushed: LevelDB keeps an unflushed write through a crash of the process only. */
import { existsSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { logName, removeLogs } from '../../../src/runtime/storage/disk/commit-log-file.ts'
import { committed, lww, range } from '../../support/contract/storage-model.ts'
import { newDirectory, openIn } from '../runtime/storage/level-directories.ts'

/** Every write that reached a database, in order, and whether it was to be flushed. */
const writes = vi.hoisted((): string[] => [])

// Mocks do not reach other threads. flush-threads.test.ts shows that those get the same calls.
vi.mock('../../../src/runtime/storage/disk/flush-threads.ts', () => ({ FlushThreads: { acquire: async () => {} } }))

vi.mock('classic-level', async (original) => {
  const { ClassicLevel } = await original<typeof import('classic-level')>()
  const construct = (Level: typeof ClassicLevel, options: unknown[]): object => {
    const database = Reflect.construct(Level, options) as object
    watch(database, 'put', 2)
    watch(database, 'del', 1)
    watch(database, 'batch', 1)
    return database
  }
  return { ClassicLevel: new Proxy(ClassicLevel, { construct }) }
})

const folders = vi.hoisted((): string[] => [])

const disk = vi.hoisted(() => ({ isFull: false }))

vi.mock('../../../src/runtime/system/sync-folder.ts', async (original) => {
  const { syncFolderAsync } = await original<typeof import('../../../src/runtime/system/sync-folder.ts')>()
  return { syncFolderAsync: (folder: string) => (folders.push(folder), syncFolderAsync(folder)) }
})

/** Notes with which options a method is called. A batch without operations is filled first, and then written. */
function watch(target: object, name: string, optionsAt: number): void {
  const methods = target as Record<string, (...given: unknown[]) => unknown>
  const method = methods[name]?.bind(target)
  methods[name] = (...given) => {
    const result = method?.(...given)
    if (name === 'batch' && given.length === 0) {
      watch(result as object, '_write', 0)
      return result
    }
    if (disk.isFull && name === '_write') return Promise.reject(new Error('no space left on the device'))
    const { sync } = (given[optionsAt] ?? {}) as { sync?: boolean }
    writes.push(`${name}, ${sync === true ? 'flushed' : 'not flushed'}`)
    return result
  }
}

test('a new directory, writes and erasures: every write to the database is flushed', async () => {
  const storage = await openIn(await newDirectory())
  const { keyspace } = range()
  storage.stage({ keyspace, key: 'a', record: lww(1, 'one') })
  await committed(storage)
  storage.stage({ keyspace, key: 'a', record: undefined })
  await committed(storage)
  await storage.close()
  expect(writes).toEqual(['batch, flushed', '_write, flushed', '_write, flushed'])
})

test('a new directory in a new one: their names are flushed before anything is stored', async () => {
  const above = await newDirectory()
  const directory = path.join(above, 'data', 'a')
  folders.length = 0
  const storage = await openIn(directory)
  expect(folders).toEqual([above, path.join(above, 'data'), directory])
  await storage.close()
  await (await openIn(directory)).close()
  expect(folders).toHaveLength(4)
})

test('a log that is removed on macOS: its folder is flushed, which empties the cache of the drive', async () => {
  const directory = await newDirectory()
  const log = path.join(directory, logName(1))
  writeFileSync(log, '')
  folders.length = 0
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin')
  onTestFinished(() => platform.mockRestore())
  await removeLogs(directory, [1])
  expect([folders, existsSync(log)]).toEqual([[directory], false])
})

test('LevelDB refuses what a log has: no further write is accepted, and the next start has all that was acknowledged', async () => {
  const directory = await newDirectory()
  const storage = await openIn(directory, { cacheBytesMax: 1 })
  const { keyspace } = range()
  let acknowledged = 0
  const put = async (at: number): Promise<void> => {
    storage.stage({ keyspace, key: 'a', record: lww(at, 'a') })
    await committed(storage)
    acknowledged = at
  }
  await put(1)
  disk.isFull = true
  const writing = async (): Promise<void> => {
    for (let at = 2; at < 100; at++) await put(at)
  }
  await expect(writing()).rejects.toMatchObject({ code: 'QUORATE_STORAGE', outcome: 'unknown' })
  await storage.close()
  disk.isFull = false
  const record = (await openIn(directory)).read(keyspace, 'a')
  expect(record?.kind === 'lww' && record.at >= acknowledged).toBe(true)
})
