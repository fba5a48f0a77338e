/** One file of the commit log: frames are appended, and each is on the disk when its promise resolves. */
import { randomBytes } from 'node:crypto'
import { constants } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Frame, HEADER_BYTES, MARK_BYTES } from './commit-log-format.ts'
import { keepName } from '../../system/sync-name.ts'
import { acquireLogCalls, type LogCalls } from './log-calls.ts'

/**
 * A write with `O_DSYNC` saves a system call and a trip to another thread. On macOS it leaves the bytes in the
 * drive's cache, which only `F_FULLFSYNC` empties; libuv's `fsync` and `fdatasync` request that.
 */
const WRITES_FLUSH = process.platform === 'linux'
const { O_WRONLY, O_CREAT, O_EXCL, O_DSYNC } = constants
const FLAGS = O_WRONLY | O_CREAT | O_EXCL | (WRITES_FLUSH ? O_DSYNC : 0)

/**
 * The file is preallocated this far ahead. Flushing within the file's size takes about two thirds of the time, because
 * the file system has no new size to record.
 */
const ZEROS = Buffer.alloc(256 * 1024)

/** LevelDB ignores files with this name. */
const NAME = /^commits-(\d+)$/

export function logName(number: number): string {
  return `commits-${number}`
}

/** The numbers of the logs in a directory, in order. */
export async function logsIn(directory: string): Promise<readonly number[]> {
  const numbers = (await readdir(directory)).flatMap((name) => NAME.exec(name)?.slice(1).map(Number) ?? [])
  return numbers.toSorted((a, b) => a - b)
}

/** A leftover log is harmless: the directory's identity record says which ones count. */
export async function removeLogs(directory: string, numbers: readonly number[]): Promise<void> {
  const remove = async (file: string): Promise<void> => {
    // LevelDB's own flush has left its copy in the drive's cache.
    if (process.platform === 'darwin') await keepName(file)
    await rm(file)
  }
  await Promise.allSettled(numbers.map((number) => remove(join(directory, logName(number)))))
}

export class CommitLogFile {
  readonly number: number
  readonly #descriptor: number
  readonly #calls: LogCalls
  readonly #mark = randomBytes(MARK_BYTES)
  /** The offset of the next frame. */
  #end = 0
  /** The end of the preallocated zeros. There are none while only the first frame exists. */
  #filledTo = HEADER_BYTES

  private constructor(number: number, descriptor: number, calls: LogCalls) {
    this.number = number
    this.#descriptor = descriptor
    this.#calls = calls
  }

  /** Creates a log whose content and name survive a power cut. */
  static async create(directory: string, number: number): Promise<CommitLogFile> {
    const path = join(directory, logName(number))
    const calls = await acquireLogCalls()
    const descriptor = await calls.open(path, FLAGS).catch(async (error: unknown) => {
      await calls.release()
      throw error
    })
    const file = new CommitLogFile(number, descriptor, calls)
    try {
      await file.append(new Frame())
      await keepName(path, calls.syncFolder)
      return file
    } catch (error) {
      await file.close()
      throw error
    }
  }

  /** Resolves to the size of the frame once it is durable. Only one call at a time. */
  async append(frame: Frame): Promise<number> {
    const bytes = frame.seal(this.#mark)
    let position = this.#end
    this.#end += bytes.length
    const isFilled = this.#end <= this.#filledTo
    if (!isFilled) this.#filledTo = this.#end + ZEROS.length
    let buffers = isFilled ? [bytes] : [bytes, ZEROS]
    while (buffers.length > 0) {
      const written = await this.#calls.write(this.#descriptor, buffers, position)
      position += written
      buffers = restOf(buffers, written)
    }
    if (!WRITES_FLUSH) await this.#calls.flush(this.#descriptor)
    return bytes.length
  }

  async close(): Promise<void> {
    try {
      await this.#calls.close(this.#descriptor)
    } finally {
      await this.#calls.release()
    }
  }
}

function restOf(buffers: readonly Buffer[], written: number): Buffer[] {
  const rest: Buffer[] = []
  let skipped = written
  for (const buffer of buffers) {
    if (skipped < buffer.length) rest.push(buffer.subarray(skipped))
    skipped = Math.max(0, skipped - buffer.length)
  }
  return rest
}
