/**
 * Verifies the checksums of a database's files before LevelDB opens it.
 *
 * LevelDB, as it is built here, skips log records that fail their checksum, and does not verify table blocks at all. A
 * flipped bit can then silently drop a durable record, or end the process with an assertion. A replica that forgot a
 * record would answer "absent", and assign a dot a second time. So the checksums are verified here, before anything in
 * the directory changes.
 *
 * No checksum shows a truncated log, which looks like the tail that a power cut leaves (level-log.ts). A disk that
 * loses the tail of a synced file breaks its contract, and only the other replicas can detect that.
 */
import { open, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { QuorateError } from '../../../core/base/errors.ts'
import { Malformed } from '../../codec/bytes.ts'
import { crc32c, unmask } from './crc32c.ts'
import { fragmentsOf, readManifest, type LiveFiles } from './level-log.ts'
import { endangeredIn, numbered } from './own-files.ts'
import { VarintReader } from './varint.ts'

/** LevelDB ignores other files with this ending, such as the `._000006.log` of macOS. */
const LOG_NAME = /^\d+\.log$/
/** A table ends with the block handles of its two indexes, padding, and a magic number. */
const FOOTER_BYTES = 48
const MAGIC = 0xdb4775248b80fb57n
/** After each block of a table: how it is compressed, and its checksum. */
const TRAILER_BYTES = 5

/**
 * Throws `Malformed`, naming the file, at the first corruption, and `QUORATE_STORAGE` for a user's file that LevelDB would delete. Takes
 * about two seconds per gigabyte.
 */
export async function checkFiles(directory: string): Promise<void> {
  const current = (await readFile(join(directory, 'CURRENT'), 'latin1')).trim()
  if (!/^MANIFEST-\d+$/.test(current)) throw new Malformed('CURRENT names no manifest')
  const live = await checkFile(directory, current, readManifest)
  if (live === undefined) throw new Malformed(`${current} is missing`)
  await checkForeign(directory, live)
  const logs = (await readdir(directory)).filter((name) => LOG_NAME.test(name))
  if (live.log > 0 && !logs.includes(`${numbered(live.log)}.log`)) {
    throw new Malformed(`${numbered(live.log)}.log is missing`)
  }
  // A log is begun once the one before it is whole, and the start after a crash begins one as well.
  let isLast = true
  for (const name of logs.toSorted().toReversed()) {
    const records = await checkFile(directory, name, (bytes) => checkLog(bytes, isLast))
    isLast &&= (records ?? 0) === 0
  }
  const read = readerIntoOneBuffer()
  for (const table of live.tables) await checkFile(directory, `${numbered(table)}.ldb`, checkTable, read)
}

async function checkForeign(directory: string, { log, tables }: LiveFiles): Promise<void> {
  const names = await endangeredIn(
    directory,
    [...tables].reduce((a, b) => Math.max(a, b), log),
  )
  if (names.length === 0) return
  throw new QuorateError(
    'QUORATE_STORAGE',
    `The data directory ${directory} contains ${names.slice(0, 3).join(', ')}, which the replica has not made. Its database ` +
      'would delete files with such names. Move them to another directory, and start again.',
  )
}

type FileReader = (path: string) => Promise<Buffer>

/** The bytes of a file are valid until the next is read. New memory for each would have to be mapped and collected. */
function readerIntoOneBuffer(): FileReader {
  let buffer = Buffer.alloc(0)
  return async (path) => {
    const file = await open(path)
    try {
      const { size } = await file.stat()
      if (size > buffer.length) buffer = Buffer.allocUnsafeSlow(2 * size)
      for (let end = 0; ;) {
        const { bytesRead } = await file.read(buffer, end, size - end, end)
        end += bytesRead
        if (bytesRead === 0 || end === size) return buffer.subarray(0, end)
      }
    } finally {
      await file.close()
    }
  }
}

/**
 * Reads and checks a file. A missing one is skipped: a process that still holds the lock may just have removed it, and
 * LevelDB finds out what it needs once it has the lock.
 */
async function checkFile<Found>(
  directory: string,
  name: string,
  check: (bytes: Buffer) => Found,
  read: FileReader = readFile,
): Promise<Found | undefined> {
  try {
    return check(await read(join(directory, name)))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    if (error instanceof Malformed) throw new Malformed(`${name}: ${error.message}`)
    throw error
  }
}

/** Returns the number of fragments. */
function checkLog(bytes: Buffer, isLast: boolean): number {
  let count = 0
  for (const fragments = fragmentsOf(bytes, isLast); fragments.next().done !== true;) count++
  return count
}

interface BlockHandle {
  readonly offset: number
  readonly size: number
}

function checkTable(bytes: Buffer): void {
  const footerAt = bytes.length - FOOTER_BYTES
  if (footerAt < 0 || bytes.readBigUInt64LE(bytes.length - 8) !== MAGIC) throw new Malformed('it has no end')
  const reader = new VarintReader(bytes, { start: footerAt })
  for (const index of [readHandle(reader), readHandle(reader)]) {
    checkBlock(bytes, index)
    for (const handle of handlesIn(bytes, index)) checkBlock(bytes, handle)
  }
}

function readHandle(reader: VarintReader): BlockHandle {
  return { offset: reader.number(), size: reader.number() }
}

function checkBlock(bytes: Buffer, { offset, size }: BlockHandle): void {
  const end = offset + size
  if (end + TRAILER_BYTES > bytes.length) throw new Malformed(`the block at byte ${offset} ends outside the file`)
  if (crc32c(bytes, { start: offset, end: end + 1 }) !== unmask(bytes.readUInt32LE(end + 1))) {
    throw new Malformed(`the block at byte ${offset} fails its checksum`)
  }
}

/** The values of an index, which are the handles of other blocks. */
function handlesIn(bytes: Buffer, { offset, size }: BlockHandle): readonly BlockHandle[] {
  const end = offset + size
  if (bytes[end] !== 0) throw new Malformed('its index is compressed, which quorate never does')
  const restarts = bytes.readUInt32LE(end - 4)
  const reader = new VarintReader(bytes, { start: offset, end: end - 4 * (1 + restarts) })
  const handles: BlockHandle[] = []
  while (!reader.done) {
    reader.number()
    const keyBytes = reader.number()
    const valueBytes = reader.number()
    reader.bytes(keyBytes)
    handles.push(readHandle(new VarintReader(reader.bytes(valueBytes))))
  }
  return handles
}
