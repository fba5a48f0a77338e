/** The commit log on its own threads: it needs no thread of the pool, and makes the calls that keep it durable. */
import { execFileSync } from 'node:child_process'
import { closeSync, constants, cpSync, openSync, readdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import path from 'node:path'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openNode } from '../../../../src/index.ts'
import { isPoolBusy } from '../../../../src/runtime/system/thread-pool.ts'
import { CommitLogFile } from '../../../../src/runtime/storage/disk/commit-log-file.ts'
import { acquireLogCalls } from '../../../../src/runtime/storage/disk/log-calls.ts'
import { committed, KEYSPACE, lww } from '../../../support/contract/storage-model.ts'
import { newDirectory, openIn } from './level-directories.ts'
import { PATIENTLY } from '../../../support/patience.ts'

const isLinux = process.platform === 'linux'

/** A thread that opens this pipe for reading waits until the test opens it too. */
async function newPipe(): Promise<string> {
  const pipe = path.join(await newDirectory(), 'pipe')
  execFileSync('mkfifo', [pipe])
  return pipe
}

test.runIf(isLinux)('a blocked thread pool: writes are flushed, and the next log begins', async () => {
  const [directory, pipe] = [await newDirectory(), await newPipe()]
  const storage = await openIn(directory, { cacheBytesMax: 1 })
  const blocked = Array.from({ length: 64 }, () => open(pipe, 'r'))
  try {
    for (const key of ['a', 'b']) {
      storage.stage({ keyspace: KEYSPACE, key, record: lww(1, key) })
      const done = vi.fn<() => void>()
      storage.commit(done)
      await vi.waitFor(() => expect(done).toHaveBeenCalledWith(), PATIENTLY)
    }
    expect(readdirSync(directory)).toContain('commits-2')
  } finally {
    const writer = openSync(pipe, 'r+')
    for (const file of blocked) await (await file).close()
    closeSync(writer)
  }
})

test.runIf(isLinux)('a blocked thread pool: a write that waits for it logs the remedy once, and is kept', async () => {
  const [dataDir, pipe] = [await newDirectory(), await newPipe()]
  const lines: string[] = []
  const logger = { info: () => {}, error: () => {}, warn: (line: string) => void lines.push(line) }
  const warnings = (): readonly string[] => lines.filter((line) => line.includes('UV_THREADPOOL_SIZE'))
  const node = await openNode({ id: 'a', listen: { port: 0 }, dataDir, cacheBytesMax: 1_048_576, logger })
  onTestFinished(() => node.close())
  const map = node.map<string>('m')
  const fill = async (): Promise<void> => {
    for (let n = 0; n < 20; n++) await map.set(`k${n}`, 'x'.repeat(100_000))
  }
  await map.set('first', 'first')
  const blocked = Array.from({ length: 64 }, () => open(pipe, 'r'))
  const filled = fill()
  try {
    await vi.waitFor(() => expect(warnings()).toHaveLength(1), PATIENTLY)
  } finally {
    const writer = openSync(pipe, 'r+')
    for (const file of blocked) await (await file).close()
    closeSync(writer)
  }
  await filled
  expect([warnings().length, await map.get('k19')]).toEqual([1, 'x'.repeat(100_000)])
})

test('a free thread pool: does not count as busy after a long turn of the event loop', async () => {
  const isBusy = isPoolBusy()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500)
  expect(await isBusy).toBe(false)
})

test.runIf(isLinux)('a call that hangs: another storage of the process still flushes', async () => {
  const [calls, pipe] = [await acquireLogCalls(), await newPipe()]
  const hanging = calls.open(pipe, constants.O_RDONLY)
  onTestFinished(calls.release)
  const storage = await openIn(await newDirectory())
  storage.stage({ keyspace: KEYSPACE, key: 'a', record: lww(1, 'a') })
  await expect(committed(storage)).resolves.toBeUndefined()
  closeSync(openSync(pipe, 'w'))
  await calls.close(await hanging)
})

test.runIf(isLinux)('a new log: flushes each write and its name, and an error keeps its code', async () => {
  const directory = await newDirectory()
  const posted = vi.spyOn(Worker.prototype, 'postMessage')
  onTestFinished(() => posted.mockRestore())
  await (await CommitLogFile.create(directory, 1)).close()
  const calls = posted.mock.calls.map(([call]) => call as [string, unknown, number])
  expect(calls.map(([name]) => name)).toEqual(['open', 'write', 'open', 'fsync', 'close', 'close'])
  expect([Number(calls[0]?.[2]) & constants.O_DSYNC, calls[2]?.[1]]).toEqual([constants.O_DSYNC, directory])
  await expect(CommitLogFile.create(directory, 1)).rejects.toMatchObject({ code: 'EEXIST' })
})

test('a commit that is larger than the memory of a thread: is whole after a crash', async () => {
  const [directory, copy] = [await newDirectory(), await newDirectory()]
  const storage = await openIn(directory)
  const keys = ['a', 'b', 'c', 'd', 'e']
  for (const key of keys) storage.stage({ keyspace: KEYSPACE, key, record: lww(1, key.repeat(1_000_000)) })
  await committed(storage)
  cpSync(directory, copy, { recursive: true })
  const again = await openIn(copy)
  expect(keys.filter((key) => again.read(KEYSPACE, key) !== undefined)).toEqual(keys)
})

test('a descriptor: is closed by the thread that has opened it, also if that is busy and another is idle', async () => {
  const [calls, directory] = [await acquireLogCalls(), await newDirectory()]
  const posted = vi.spyOn(Worker.prototype, 'postMessage')
  onTestFinished(() => posted.mockRestore())
  const create = (name: string): Promise<number> => calls.open(path.join(directory, name), constants.O_CREAT)
  while (new Set(posted.mock.contexts).size < 2)
    for (const descriptor of await Promise.all([create('a'), create('b')])) await calls.close(descriptor)
  posted.mockClear()
  await Promise.all([await create('a'), await create('b')].map(calls.close))
  expect(new Set(posted.mock.contexts).size).toBe(1)
  await calls.release()
})
