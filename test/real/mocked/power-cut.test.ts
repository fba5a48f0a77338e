/**
 * Power cuts at every step of the storage: before and after each write, flush, deletion and batch.
 *
 * At each of them the data directory is copied as the disk has it: without the bytes that were not flushed, and once more
 * with a part of them; without a file whose name was not flushed. Every copy has to open with all that was acknowledged,
 * and with whole turns.
 */
import { constants, cpSync, fstatSync, readdirSync, rmSync, statSync, truncateSync } from 'node:fs'
import path from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { Random } from '../../../src/core/base/random.ts'
import type { LwwRecord } from '../../../src/core/model/records/record.ts'
import type { Storage } from '../../../src/runtime/storage/storage.ts'
import { committed, KEYSPACE, lww } from '../../support/contract/storage-model.ts'
import { newDirectory, openIn } from '../runtime/storage/level-directories.ts'

const KEYS = 6
const TURNS = 16

/** What the disk has of a commit log. */
interface OnDisk {
  flushedBytes: number
  isNamed: boolean
  /** Whether each write to it is flushed before it returns. */
  isFlushing: boolean
}

/** The directory that is watched, its files as the disk has them, and what happens at each step. */
const disk = vi.hoisted(() => ({
  directory: '/',
  logs: new Map<string, OnDisk>(),
  paths: new Map<number, string>(),
  /** Changes are flushed to a log once this resolves. */
  mayFlush: Promise.resolve(),
  step: (): void => {},
}))

// The calls run on the real flush threads. Mocks do not reach those, so each call is watched where it is handed over.
vi.mock('../../../src/runtime/storage/disk/flush-threads.ts', async (original) => {
  const { FlushThreads } = await original<typeof import('../../../src/runtime/storage/disk/flush-threads.ts')>()
  const acquire = async (): Promise<object> => {
    const threads = await FlushThreads.acquire()
    if (threads === undefined) throw new Error('this runtime has no flush threads')
    const run = async (call: Parameters<typeof threads.run>[0]): Promise<number> => {
      const log = call[0] === 'open' ? undefined : disk.logs.get(disk.paths.get(call[1]) ?? '')
      if (call[0] === 'close') disk.paths.delete(call[1])
      if (call[0] === 'write' && log?.isNamed === true) await disk.mayFlush
      const result = await threads.run(call)
      if (call[0] === 'open') opened(call[1], call[2], result)
      else if (call[0] !== 'close') wrote(call[0], call[1], log)
      return result
    }
    return { run, release: () => threads.release() }
  }
  return { FlushThreads: { acquire } }
})

function opened(file: string, flags: number, descriptor: number): void {
  if (file === disk.directory) disk.paths.set(descriptor, '.')
  if (path.dirname(file) !== disk.directory) return
  disk.paths.set(descriptor, path.basename(file))
  disk.logs.set(path.basename(file), { flushedBytes: 0, isNamed: false, isFlushing: (flags & constants.O_DSYNC) !== 0 })
  disk.step()
}

function wrote(call: string, descriptor: number, log: OnDisk | undefined): void {
  if (disk.paths.get(descriptor) === '.') {
    for (const named of disk.logs.values()) named.isNamed = true
    return disk.step()
  }
  if (log === undefined) return
  if (call === 'write') disk.step()
  if (call === 'write' && !log.isFlushing) return
  log.flushedBytes = fstatSync(descriptor).size
  disk.step()
}

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>()
  const rm: typeof fs.rm = async (file, options) => {
    // At once, so that no file goes while the directory is copied.
    rmSync(file, options)
    if (path.dirname(String(file)) !== disk.directory) return
    disk.logs.delete(path.basename(String(file)))
    disk.step()
  }
  return { ...fs, rm }
})

vi.mock('../../../src/runtime/system/sync-folder.ts', () => ({
  syncFolderAsync: async (folder: string) => {
    await nextTurn()
    if (folder !== disk.directory) return
    for (const log of disk.logs.values()) log.isNamed = true
    disk.step()
  },
}))

vi.mock('classic-level', async (original) => {
  const { ClassicLevel } = await original<typeof import('classic-level')>()
  class Watched extends ClassicLevel<Buffer, Buffer> {
    override batch(...given: unknown[]): never {
      const result = (super.batch as (...all: unknown[]) => unknown)(...given)
      const stepped = async (done: unknown): Promise<void> => {
        await done
        if (this.location === disk.directory) disk.step()
      }
      if (given.length > 0) return stepped(result) as never
      const chained = result as { _write: (options: object) => Promise<void> }
      const write = chained['_write'].bind(chained)
      chained['_write'] = (options) => stepped(write(options))
      return chained as never
    }
  }
  return { ClassicLevel: Watched }
})

/** How far the writer was. A turn writes its number under two keys, or erases both. */
interface Progress {
  acknowledged: number
  staged: number
}

interface Cut extends Progress {
  readonly directory: string
}

/** The number that each key has after so many turns: 0 if it has none. */
type State = ReadonlyMap<string, number>

/** The halves are paired anew in each round. */
function keyOf(turn: number, half: 'a' | 'b'): string {
  return `${half}${(half === 'a' ? turn : 5 * turn + Math.floor(turn / KEYS)) % KEYS}`
}

function isErasure(turn: number): boolean {
  return turn % 5 === 0
}

function statesAfter(turns: number): readonly State[] {
  const states: State[] = [new Map()]
  for (let turn = 1; turn <= turns; turn++) {
    const next = new Map(states.at(-1))
    for (const half of ['a', 'b'] as const) next.set(keyOf(turn, half), isErasure(turn) ? 0 : turn)
    states.push(next)
  }
  return states
}

function stateOf(storage: Storage): State {
  const state = new Map<string, number>()
  for (const half of ['a', 'b']) {
    for (let i = 0; i < KEYS; i++) {
      const record = storage.read(KEYSPACE, `${half}${i}`)
      state.set(`${half}${i}`, record?.kind === 'lww' ? record.at : 0)
    }
  }
  return state
}

function isSame(a: State, b: State): boolean {
  return [...new Set([...a.keys(), ...b.keys()])].every((key) => (a.get(key) ?? 0) === (b.get(key) ?? 0))
}

/** Copies the directory as the disk has it, with this part of the bytes that are not flushed. */
function copyTo(to: string, unflushedPart: number): void {
  cpSync(disk.directory, to, { recursive: true })
  for (const name of logsIn(to)) {
    const file = path.join(to, name)
    const { flushedBytes, isNamed } = disk.logs.get(name) ?? { flushedBytes: 0, isNamed: false }
    if (isNamed) truncateSync(file, flushedBytes + Math.floor(unflushedPart * (statSync(file).size - flushedBytes)))
    else rmSync(file)
  }
}

function logsIn(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => name.startsWith('commits-'))
}

/** Does some work on a directory, and gives a copy of it for each step. */
async function cutDuring(
  directory: string,
  random: Random,
  work: (progress: Progress) => Promise<void>,
): Promise<readonly Cut[]> {
  const copies = await newDirectory()
  const cuts: Cut[] = []
  const progress: Progress = { acknowledged: 0, staged: 0 }
  disk.directory = directory
  disk.logs.clear()
  for (const name of logsIn(directory)) {
    const flushedBytes = statSync(path.join(directory, name)).size
    disk.logs.set(name, { flushedBytes, isNamed: true, isFlushing: false })
  }
  disk.step = () => {
    const copy = path.join(copies, String(cuts.length))
    copyTo(copy, random.pick([0, 1, random.fraction()]))
    cuts.push({ ...progress, directory: copy })
  }
  try {
    await work(progress)
  } finally {
    disk.directory = '/'
    disk.step = () => {}
  }
  return cuts
}

/** Opens a copy, and expects everything up to some turn that was staged, and at least all that was acknowledged. */
async function expectWhole({ directory, acknowledged, staged }: Cut, states: readonly State[]): Promise<void> {
  const storage = await openIn(directory)
  const found = stateOf(storage)
  await storage.close()
  const turn = states.findIndex((state, at) => at >= acknowledged && isSame(state, found))
  expect([...found, turn >= acknowledged && turn <= staged]).toEqual([...found, true])
}

test('a power cut at any step, and another one during the start after it: whole turns, and all acknowledged ones', async () => {
  const random = new Random(11)
  const states = statesAfter(TURNS)
  const directory = await newDirectory()
  const cuts = await cutDuring(directory, random, async (progress) => {
    for (let turn = 1; turn <= TURNS;) {
      // Each group of changes fills a log.
      const storage = await openIn(directory, { cacheBytesMax: 1 })
      for (const last = turn + TURNS / 2; turn < last; turn++) {
        const at = turn
        for (const half of ['a', 'b'] as const) {
          const record = isErasure(at) ? undefined : lww(at, half)
          storage.stage({ keyspace: KEYSPACE, key: keyOf(at, half), record })
        }
        progress.staged = at
        const done = committed(storage)
        void done.then(() => {
          progress.acknowledged = at
          return disk.step()
        })
        if (random.chance(0.5)) await done
        else await nextTurn()
      }
      await storage.close()
    }
  })
  expect(cuts.length).toBeGreaterThan(2 * TURNS)
  for (const [i, cut] of cuts.entries()) {
    if (i % 16 === 0) {
      const again = await cutDuring(cut.directory, random, async () => (await openIn(cut.directory)).close())
      for (const { directory: copy } of again) await expectWhole({ ...cut, directory: copy }, states)
    }
    await expectWhole(cut, states)
  }
})

test('a key that changes while a checkpoint runs, and a slow disk: the older log stays until the newer change is flushed', async () => {
  const directory = await newDirectory()
  let flushes = (): void => {}
  const cuts = await cutDuring(directory, new Random(3), async () => {
    const storage = await openIn(directory, { cacheBytesMax: 1 })
    const put = (at: number): Promise<void> => {
      storage.stage({ keyspace: KEYSPACE, key: 'a', record: lww(at, 'a') })
      return committed(storage)
    }
    await put(1)
    disk.mayFlush = new Promise((resolve) => (flushes = resolve))
    const second = put(2)
    // The checkpoint has this time to go too far.
    await new Promise((resolve) => setTimeout(resolve, 200))
    disk.step()
    flushes()
    await second
    await storage.close()
  })
  disk.mayFlush = Promise.resolve()
  const found: (number | undefined)[] = []
  for (const cut of cuts) {
    const copy = await openIn(cut.directory)
    found.push((copy.read(KEYSPACE, 'a') as LwwRecord | undefined)?.at)
    await copy.close()
  }
  expect(found.slice(found.indexOf(1))).not.toContain(undefined)
  expect(found).toContain(1)
})
