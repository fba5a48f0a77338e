/** What a data directory has before and after LevelDB takes the commit log over, and which of it counts. */
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { CommitLog } from '../../../../src/runtime/storage/disk/commit-log.ts'
import { openDirectory } from '../../../../src/runtime/storage/disk/level-directory.ts'
import { RecordTable } from '../../../../src/runtime/storage/disk/record-cache.ts'
import { until } from '../../../support/patience.ts'
import { keyOf, META_KEY, metaValue, openMeta } from '../../../../src/runtime/storage/disk/level-format.ts'
import { openLevelStorage } from '../../../../src/runtime/storage/disk/level-storage.ts'
import type { Storage } from '../../../../src/runtime/storage/storage.ts'
import { committed, KEYSPACE, lww, plain, range } from '../../../support/contract/storage-model.ts'
import { CHILD_OWNER } from './level-child.ts'
import { newDirectory, openIn, withDatabase } from './level-directories.ts'

async function put(storage: Storage, key: string, at: number): Promise<void> {
  storage.stage({ keyspace: KEYSPACE, key, record: lww(at, key) })
  await committed(storage)
}

function logsOf(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => name.startsWith('commits-'))
}

/** The directory as a crash would leave it, now. A copy during which other threads made or removed files is of no one moment. */
async function crashed(directory: string): Promise<string> {
  const copy = path.join(await newDirectory(), 'copy')
  const names = String(readdirSync(directory))
  const isSame = (): boolean => String(readdirSync(directory)) === names
  try {
    cpSync(directory, copy, { recursive: true })
  } catch (error) {
    if (isSame()) throw error
    return crashed(directory)
  }
  return isSame() ? copy : crashed(directory)
}

async function identityIn(directory: string): Promise<Buffer> {
  let value: Buffer = Buffer.alloc(0)
  await withDatabase(directory, async (database) => {
    value = (await database.get(META_KEY)) as Buffer
  })
  return value
}

describe('commit log', () => {
  it('a checkpoint while its keys are listed: each is listed, or is in LevelDB', async () => {
    const directory = await newDirectory()
    const {
      database,
      meta,
      log: file,
      lock,
    } = await openDirectory({ directory, ...CHILD_OWNER, randomIdentity: () => 1 })
    const table = new RecordTable(1)
    const log = new CommitLog({
      directory,
      database,
      meta,
      file,
      table,
      dirtyBytesMax: 1,
      flush: async () => {},
      onBusyPool: () => {},
    })
    const write = async (...keys: readonly string[]): Promise<void> => {
      const batch = log.begin()
      const entries = keys.map((key) => table.stage({ keyspace: KEYSPACE, key, record: lww(1, key) }))
      for (const entry of entries) batch.put(entry)
      await batch.write()
      table.settled(entries)
    }
    await write('a', 'b', 'c')
    const listing = log.keysIn(table.keysOf(KEYSPACE))
    expect(listing.next().value).toBe('a')
    await write('c')
    // The older log leaves the folder a moment before the checkpoint releases its keys.
    await until(() => ![...log.keysIn(table.keysOf(KEYSPACE))].includes('a'))
    expect(logsOf(directory)).toHaveLength(1)
    expect([...listing]).toEqual(['c'])
    expect((await database.keys({ gt: META_KEY }).all()).map(keyOf)).toEqual(['a', 'b'])
    await log.close()
    await database.close()
    await lock.release()
  })

  it('a directory that was closed: has no log', async () => {
    const directory = await newDirectory()
    const storage = await openIn(directory, { randomIdentity: () => 4711 })
    await put(storage, 'a', 1)
    expect(logsOf(directory)).toHaveLength(1)
    await storage.close()
    expect(logsOf(directory)).toEqual([])
    expect(await identityIn(directory)).toEqual(metaValue({ format: 3, ...CHILD_OWNER, incarnation: 4711 }))
  })

  it('a directory that was not closed: names the log that counts', async () => {
    const directory = await newDirectory()
    const storage = await openIn(directory)
    await put(storage, 'a', 1)
    const copy = await crashed(directory)
    const { format, log } = openMeta(await identityIn(copy))
    expect([format, `commits-${log}`]).toEqual([3, ...logsOf(copy)])
    expect(plain((await openIn(copy)).read(KEYSPACE, 'a'))).toEqual(plain(lww(1, 'a')))
  })

  describe.each([
    { format: 1, state: 'closed' },
    { format: 2, state: 'crashed' },
  ])('a $state directory of format $format', ({ format }) => {
    async function earlier(): Promise<string> {
      const used = await newDirectory()
      const storage = await openIn(used)
      await put(storage, 'a', 1)
      const directory = format === 2 ? await crashed(used) : await storage.close().then(() => used)
      const meta = { ...openMeta(await identityIn(directory)), format }
      await withDatabase(directory, (database) => database.put(META_KEY, metaValue(meta)))
      return directory
    }
    const formatOf = async (directory: string): Promise<number> => openMeta(await identityIn(directory)).format

    it('opened by its replica: has the present format before anything is written, and all its records', async () => {
      const directory = await earlier()
      const storage = await openIn(directory)
      const copy = await crashed(directory)
      await storage.close()
      for (const one of [directory, copy]) {
        expect(await formatOf(one)).toBe(3)
        expect((await openIn(one)).read(KEYSPACE, 'a')).toMatchObject({ at: 1 })
      }
    })

    it('only read, as by quorate recover: stays in a format of its release', async () => {
      const directory = await earlier()
      const storage = await openLevelStorage({ directory })
      expect(storage.read(KEYSPACE, 'a')).toMatchObject({ at: 1 })
      const copy = await crashed(directory)
      await storage.close()
      expect([await formatOf(directory), await formatOf(copy)]).toEqual([1, 2])
    })
  })

  it('a log that stayed behind when the directory was closed: brings nothing back, and goes', async () => {
    const directory = await newDirectory()
    const storage = await openIn(directory)
    await put(storage, 'changed', 1)
    await put(storage, 'erased', 1)
    const [log = ''] = logsOf(directory)
    const bytes = readFileSync(path.join(directory, log))
    await put(storage, 'changed', 2)
    storage.stage({ keyspace: KEYSPACE, key: 'erased', record: undefined })
    await storage.close()
    writeFileSync(path.join(directory, log), bytes)
    const again = await openIn(directory)
    expect(again.read(KEYSPACE, 'changed')).toMatchObject({ at: 2 })
    expect(again.read(KEYSPACE, 'erased')).toBeUndefined()
    expect(logsOf(directory)).toHaveLength(1)
    expect(logsOf(directory)).not.toContain(log)
  })

  it.each<[string, (bytes: Buffer) => Buffer | undefined, RegExp]>([
    ['that is missing', () => undefined, /damaged: commits-\d+ is missing\. Leave it in place until/],
    [
      'with a byte that has rotted',
      (bytes) => bytes.fill((bytes[40] as number) ^ 8, 40, 41),
      /damaged: commits-\d+: it differs from what was written, from byte 16 on\. Leave it in place until/,
    ],
  ])('a log %s: is refused, again and again', async (_, change, message) => {
    const directory = await newDirectory()
    const storage = await openIn(directory)
    await put(storage, 'a', 1)
    const copy = await crashed(directory)
    const log = path.join(copy, logsOf(copy)[0] ?? '')
    const changed = change(readFileSync(log))
    await (changed === undefined ? rm(log) : writeFile(log, changed))
    for (let i = 0; i < 2; i++) {
      const text = expect.stringMatching(message) as unknown
      await expect(openIn(copy)).rejects.toMatchObject({ code: 'QUORATE_STORAGE', message: text })
    }
  })

  it('logs that fill up: one follows the other, and what LevelDB has taken over leaves the memory', async () => {
    const directory = await newDirectory()
    const storage = await openIn(directory, { cacheBytesMax: 1 })
    storage.stage({ keyspace: KEYSPACE, key: 'first', record: lww(1, 'first') })
    const inMemory = storage.read(KEYSPACE, 'first')
    const logs = new Set<string>()
    for (let at = 1; at < 1_000 && logs.size < 3; at++) {
      await put(storage, 'other', at)
      for (const log of logsOf(directory)) logs.add(log)
    }
    expect(logs.size).toBeGreaterThanOrEqual(3)
    const fromDisk = storage.read(KEYSPACE, 'first')
    expect(plain(fromDisk)).toEqual(plain(inMemory))
    expect(fromDisk).not.toBe(inMemory)
  })

  it('more changes than a log takes: LevelDB gets them meanwhile, and reads, scans and a crash show the latest', async () => {
    const directory = await newDirectory()
    const storage = await openIn(directory, { cacheBytesMax: 50_000 })
    let logs = 0
    for (let at = 1; at <= 60; at++) {
      for (let i = 0; i < 50; i++) {
        const key = `k${(at * 31 + i) % 400}`
        storage.stage({ keyspace: KEYSPACE, key, record: lww(at, key) })
      }
      await committed(storage)
      logs = Math.max(logs, logsOf(directory).length)
    }
    expect(logs).toBe(2)
    const latest = new Map<string, number>()
    for (let at = 1; at <= 60; at++) for (let i = 0; i < 50; i++) latest.set(`k${(at * 31 + i) % 400}`, at)
    for (const each of [storage, await openIn(await crashed(directory))]) {
      const { entries } = await each.scan(range())
      expect(entries).toHaveLength(latest.size)
      for (const { key, record } of entries) {
        expect(record).toMatchObject({ at: latest.get(key) })
        expect(each.read(KEYSPACE, key)).toMatchObject({ at: latest.get(key) })
      }
    }
  })
})
