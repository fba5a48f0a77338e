/** One file of the commit log: frames are appended, and each is on the disk when its promise resolves. */
import { randomBytes } from 'node:crypto'
import { close, constants, fdatasync, open, writev } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Frame, HEADER_BYTES, MARK_BYTES } from './commit-log-format.ts'
import { keepName } from '../../system/sync-name.ts'

const closeFile = promisify(close)
const openFile = promisify(open)

/**
 * A write with `O_DSYNC` saves a system call and a trip through the thread pool. On macOS it leaves the bytes in the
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
  readonly #mark = randomBytes(MARK_BYTES)
  /** The offset of the next frame. */
  #end = 0
  /** The end of the preallocated zeros. There are none while only the first frame exists. */
  #filledTo = HEADER_BYTES

  private constructor(number: number, descriptor: number) {
    this.number = number
    this.#descriptor = descriptor
  }

  /** Creates a log whose content and name survive a power cut. */
  static async create(directory: string, number: number): Promise<CommitLogFile> {
    const path = join(directory, logName(number))
    const file = new CommitLogFile(number, await openFile(path, FLAGS))
    try {
      await file.append(new Frame())
      await keepName(path)
      return file
    } catch (error) {
      await file.close()
      throw error
    }
  }

  /** Resolves to the size of the frame once it is durable. Only one call at a time. */
  append(frame: Frame): Promise<number> {
    const bytes = frame.seal(this.#mark)
    const start = this.#end
    this.#end += bytes.length
    const isFilled = this.#end <= this.#filledTo
    if (!isFilled) this.#filledTo = this.#end + ZEROS.length
    return new Promise((resolve, reject) => {
      const done = (error: Error | null): void => (error === null ? resolve(bytes.length) : reject(error))
      this.#write(isFilled ? [bytes] : [bytes, ZEROS], start, done)
    })
  }

  #write(buffers: readonly Buffer[], position: number, done: (error: Error | null) => void): void {
    writev(this.#descriptor, buffers, position, (error, written) => {
      const left = error === null && written < sizeOf(buffers) ? Buffer.concat(buffers).subarray(written) : undefined
      if (left !== undefined) this.#write([left], position + written, done)
      else if (error !== null || WRITES_FLUSH) done(error)
      else fdatasync(this.#descriptor, done)
    })
  }

  async close(): Promise<void> {
    await closeFile(this.#descriptor)
  }
}

function sizeOf(buffers: readonly Buffer[]): number {
  return buffers.reduce((size, { length }) => size + length, 0)
}
