/** A file of tokens on a disk that fails: nothing passes that is not whole on it, and what passed before stays. */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeEach, expect, test, vi } from 'vitest'
import { FenceGate, fileFences } from '../../../src/index.ts'

/** What the disk does with the next calls, and what it has done. */
const disk = vi.hoisted(() => ({ room: Infinity, atOnce: Infinity, flushes: Infinity, log: [] as string[] }))

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>()
  const names = new Map<number, string>()
  const openSync = (...args: Parameters<typeof fs.openSync>): number => {
    const descriptor = fs.openSync(...args)
    names.set(descriptor, String(args[0]))
    return descriptor
  }
  const renameSync = (from: string, to: string): void => {
    fs.renameSync(from, to)
    disk.log.push(`rename ${from}`)
  }
  const writeSync = (descriptor: number, bytes: Buffer, offset: number, length: number, position: number): number => {
    if (disk.room === 0) throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' })
    const taken = fs.writeSync(descriptor, bytes, offset, Math.min(length, disk.room, disk.atOnce), position)
    disk.room -= taken
    disk.log.push(`write ${names.get(descriptor)}`)
    return taken
  }
  const fsyncSync = (descriptor: number): void => {
    if (disk.flushes-- <= 0) throw Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })
    fs.fsyncSync(descriptor)
    disk.log.push(`flush ${names.get(descriptor)}`)
  }
  return { ...fs, openSync, renameSync, writeSync, fsyncSync }
})

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-fence-file-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
beforeEach(() => {
  disk.room = Infinity
  disk.atOnce = Infinity
  disk.flushes = Infinity
  disk.log.length = 0
})

const FIRST = '["report",7]\n'
const STORAGE = expect.objectContaining({ code: 'QUORATE_STORAGE' }) as Error
let files = 0

function newFile(content = ''): string {
  const file = path.join(folder, `tokens-${++files}`)
  writeFileSync(file, content)
  return file
}

test.for([0, 1, 5, 12])('a disk with room for %i bytes: refuses the token, and takes it once there is room', (room) => {
  const file = newFile(FIRST)
  const gate = new FenceGate(fileFences(file))
  disk.room = room
  expect(() => gate.check('report', 8)).toThrow(STORAGE)
  expect(readFileSync(file, 'utf8')).toBe(FIRST)
  expect(gate.highest('report')).toBe(7)
  disk.room = Infinity
  gate.check('report', 8)
  expect(new FenceGate(fileFences(file)).highest('report')).toBe(8)
})

test('a disk that takes a few bytes at a time: the line is whole', () => {
  const file = newFile(FIRST)
  const gate = new FenceGate(fileFences(file))
  disk.atOnce = 4
  gate.check('report', 8)
  expect(readFileSync(file, 'utf8')).toBe(`${FIRST}["report",8]\n`)
})

test('a flush that fails: the token is refused, and the gate stays shut until the file is opened again', () => {
  const file = newFile(FIRST)
  const gate = new FenceGate(fileFences(file))
  disk.flushes = 0
  expect(() => gate.check('report', 8)).toThrow(STORAGE)
  disk.flushes = Infinity
  expect(() => gate.check('report', 8)).toThrow(STORAGE)
  expect(new FenceGate(fileFences(file)).highest('report')).toBe(7)
})

test('a disk that is full while the file is written anew: the old one goes on', () => {
  const lines = Array.from({ length: 1_024 }, (_, i) => `["report",${i + 1}]\n`).join('')
  const file = newFile(lines)
  const gate = new FenceGate(fileFences(file))
  disk.room = '["report",1025]\n'.length + 3
  gate.check('report', 1_025)
  disk.room = Infinity
  gate.check('report', 1_026)
  expect(new FenceGate(fileFences(file)).highest('report')).toBe(1_026)
})

test('a new file, and one that is written anew: are flushed before anything rests on them, and their names as well', () => {
  const file = newFile(Array.from({ length: 1_024 }, (_, i) => `["report",${i + 1}]\n`).join(''))
  const gate = new FenceGate(fileFences(file))
  expect(disk.log).toEqual([`flush ${file}`, `flush ${folder}`])
  disk.log.length = 0
  gate.check('report', 1_025)
  expect(disk.log).toEqual([
    `write ${file}`,
    `flush ${file}`,
    `write ${file}.new`,
    `flush ${file}.new`,
    `rename ${file}.new`,
    `flush ${folder}`,
  ])
})

test.for([
  ['cut off in the middle of a line', `${FIRST}["repo`],
  ['cut off before the end of the line', `${FIRST}["report",9]`],
  ['zeros for the last line', `${FIRST}\0\0\0\0\0\0\0`],
  ['zeros for the first part of the last line', `${FIRST}\0\0\0\0ort",9]\n`],
  ['cut off within a character', Buffer.concat([Buffer.from(`${FIRST}["caf`), Buffer.from([0xc3])])],
] as const)('after a crash, %s: the rest counts, and the next token is on a line of its own', ([, content]) => {
  const file = newFile()
  writeFileSync(file, content)
  const gate = new FenceGate(fileFences(file))
  expect(gate.highest('report')).toBe(7)
  gate.check('report', 8)
  expect(readFileSync(file, 'utf8')).toBe(`${FIRST}["report",8]\n`)
})

test.for([`${FIRST}\0\0\n${FIRST}`, 'notes of somebody', `${FIRST}notes`, '{}\n'])(
  'a file that no crash leaves behind: is refused, and stays as it is',
  (content) => {
    const file = newFile(content)
    expect(() => fileFences(file)).toThrow(STORAGE)
    expect(readFileSync(file, 'utf8')).toBe(content)
  },
)

test('two gates on one file: each knows what the other has let pass', () => {
  const file = newFile()
  const [first, second] = [new FenceGate(fileFences(file)), new FenceGate(fileFences(file))]
  first.check('report', 5)
  expect(() => second.check('report', 4)).toThrow(expect.objectContaining({ code: 'QUORATE_FENCED' }) as Error)
  for (let token = 6; token < 1_200; token++) second.check('report', token)
  expect(first.highest('report')).toBe(1_199)
  expect(() => first.check('report', 1_198)).toThrow(expect.objectContaining({ code: 'QUORATE_FENCED' }) as Error)
})

test('a token that another gate has written and not flushed: is flushed before it passes', () => {
  const file = newFile(FIRST)
  const gate = new FenceGate(fileFences(file))
  appendFileSync(file, '["report",9]\n')
  disk.flushes = 0
  expect(() => gate.check('report', 9)).toThrow(STORAGE)
})

test.for([undefined, null, ''])('%j as the name of the file: is told as such', (file) => {
  const message = `file is ${JSON.stringify(file)}: give the path of a file`
  expect(() => fileFences(file as string)).toThrow(
    expect.objectContaining({ code: 'QUORATE_INVALID_OPTION', message }) as Error,
  )
})
