/** What only processes can show: a lock, a crash, and a disk that refuses. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { readFile, symlink } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterEach, describe, expect, it } from 'vitest'
import { plain } from '../../../support/contract/storage-model.ts'
import { CHILD_KEYSPACE, CHILD_PATH, childKey, childRecord } from './level-child.ts'
import { newDirectory, openIn } from './level-directories.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { needs } from '../../../support/machine.ts'

const random = new Random(1)

const children = new Set<ChildProcess>()

async function refused(opening: Promise<unknown>): Promise<void> {
  await expect(opening).rejects.toMatchObject({ code: 'QUORATE_STORAGE' })
}

afterEach(() => {
  for (const child of children) child.kill('SIGKILL')
  children.clear()
})

interface Child {
  readonly process: ChildProcess
  readonly lines: readonly string[]
  /** Resolves once it has said this many lines; rejects if it ends before. */
  readonly said: (count: number) => Promise<void>
  readonly ended: Promise<unknown>
}

const NODE = ['--import', 'tsx', CHILD_PATH] as const

function start(command: string, parameters: readonly string[]): Child {
  const child = spawn(command, parameters, { stdio: ['ignore', 'pipe', 'inherit'] })
  children.add(child)
  const lines: string[] = []
  const reader = createInterface(child.stdout)
  reader.on('line', (line) => lines.push(line))
  const ended = Promise.all([once(child, 'exit'), once(reader, 'close')])
  const said = async (count: number): Promise<void> => {
    while (lines.length < count) {
      await Promise.race([once(reader, 'line'), ended])
      if (child.exitCode !== null || child.signalCode !== null) break
    }
    expect(lines.length).toBeGreaterThanOrEqual(count)
  }
  return { process: child, lines, said, ended }
}

/** The last write that was acknowledged under each key. */
function acknowledged(lines: readonly string[]): ReadonlyMap<string, number> {
  const last = new Map<string, number>()
  for (const line of lines) {
    if (!/^\d+$/.test(line)) continue
    const count = Number(line)
    last.set(childKey(count), Math.max(count, last.get(childKey(count)) ?? 0))
  }
  return last
}

/** Every acknowledged write is there, or a later one under its key; whatever is there is whole. */
async function expectAll(directory: string, last: ReadonlyMap<string, number>): Promise<void> {
  const storage = await openIn(directory)
  for (const [key, count] of last) {
    const record = storage.read(CHILD_KEYSPACE, key)
    const found = record?.kind === 'lww' ? record.at : -1
    expect(found).toBeGreaterThanOrEqual(count)
    expect(plain(record)).toEqual(plain(childRecord(found)))
  }
  await storage.close()
}

describe('level storage in processes', () => {
  it('a directory that another process has open: is refused, and free once that process is gone', async () => {
    const directory = await newDirectory()
    const child = start(process.execPath, [...NODE, 'hold', directory])
    await child.said(1)
    await expect(openIn(directory)).rejects.toMatchObject({
      code: 'QUORATE_STORAGE',
      message: expect.stringContaining(`${directory} is in use by another process`) as string,
    })
    child.process.kill('SIGKILL')
    await child.ended
    expect((await openIn(directory)).identity.incarnation).toBe(99)
  })

  /** What this process does with a directory that it has open, and that would make the kernel drop LevelDB's lock. */
  const uses: Readonly<Record<string, (directory: string) => Promise<unknown>>> = {
    'opened again': (directory) => refused(openIn(directory)),
    'opened again under another spelling': (directory) =>
      refused(openIn(join(directory, '..', basename(directory), '.'))),
    'opened again through a symbolic link': async (directory) => {
      const link = join(await newDirectory(), 'link')
      await symlink(directory, link)
      await refused(openIn(link))
    },
    copied: async (directory) => cpSync(directory, join(await newDirectory(), 'copy'), { recursive: true }),
    'read, its file LOCK too': (directory) => readFile(join(directory, 'LOCK')),
  }

  it.for(Object.keys(uses))(
    'a directory that is %s by the process that uses it: stays closed to others',
    async (use) => {
      const directory = await newDirectory()
      const storage = await openIn(directory)
      await uses[use]?.(directory)
      const other = start(process.execPath, [...NODE, 'try', directory])
      await other.ended
      expect(other.lines).toEqual(['QUORATE_STORAGE'])
      await storage.close()
      const later = start(process.execPath, [...NODE, 'try', directory])
      await later.ended
      expect(later.lines).toEqual(['opened'])
    },
  )

  it('a process killed at any moment, five times over: every acknowledged write is there', async () => {
    const directory = await newDirectory()
    const all: string[] = []
    for (let round = 0; round < 5; round++) {
      const child = start(process.execPath, [...NODE, 'write', directory, String(round * 1_000_000)])
      await child.said(2 + random.below(2000))
      child.process.kill('SIGKILL')
      await child.ended
      all.push(...child.lines)
      expect(child.lines.length).toBeGreaterThan(1)
      await expectAll(directory, acknowledged(all))
    }
  })

  it(
    'a disk that refuses to grow: the failed batch is final, and every acknowledged write is there',
    needs('a POSIX system'),
    async () => {
      const directory = await newDirectory()
      const limited = ['-c', 'ulimit -f 1000 && exec "$0" "$@"', process.execPath]
      const child = start('sh', [...limited, ...NODE, 'write', directory])
      await child.ended
      const { lines } = child
      expect(lines[0]).toBe('open')
      expect(lines.at(-4)).toMatch(
        /^commit QUORATE_STORAGE a write to the disk failed, so no further writes are accepted: /,
      )
      expect(lines.slice(-3)).toEqual(['stage QUORATE_STORAGE', 'commit QUORATE_STORAGE', 'closed'])
      expect(child.process.exitCode).toBe(0)
      const last = acknowledged(lines)
      expect(last.size).toBeGreaterThan(100)
      await expectAll(directory, last)
    },
  )
})
