/**
 * Whether a disk is nearly full, and whether the data directory is still there: asked for often and looked up at most once a
 * second.
 *
 * A store that meets a full disk in the middle of a write can only stop. Refusing new writes while there is still a
 * reserve lets everything taken in so far finish, keeps reads going, and needs no restart once there is room again.
 *
 * Files of a directory that was deleted can still be written and flushed. What is written there is lost when the process ends.
 */
import { statfsSync, statSync } from 'node:fs'

export interface FreeSpaceOptions {
  readonly directory: string
  /** Less free space than this is "nearly full". */
  readonly reserveBytes: number
  /** Free bytes for this process. Asks the file system by default. */
  readonly freeBytes?: (directory: string) => number
  /** Monotonic milliseconds. */
  readonly nowMs?: () => number
}

const LOOK_EVERY_MS = 1000

export class FreeSpace {
  readonly #options: FreeSpaceOptions
  #lookedAtMs = -Infinity
  #low = false
  readonly #place: string | undefined
  /** Whether the directory was deleted, or another one is in its place. */
  isGone = false

  constructor(options: FreeSpaceOptions) {
    this.#options = options
    this.#place = placeOf(options.directory)
  }

  get low(): boolean {
    const nowMs = (this.#options.nowMs ?? performance.now.bind(performance))()
    if (nowMs - this.#lookedAtMs < LOOK_EVERY_MS) return this.#low
    this.#lookedAtMs = nowMs
    this.#low = this.#isLow()
    this.isGone ||= this.#place !== undefined && placeOf(this.#options.directory) !== this.#place
    return this.#low
  }

  /** A file system that does not tell counts as roomy: a full disk then shows as a failed batch. */
  #isLow(): boolean {
    const { directory, reserveBytes, freeBytes = freeBytesOf } = this.#options
    try {
      return freeBytes(directory) < reserveBytes
    } catch {
      return false
    }
  }
}

/** Identifies a directory; `gone` if there is none, and nothing if the file system does not tell. */
function placeOf(directory: string): string | undefined {
  try {
    const { dev, ino } = statSync(directory)
    return `${dev} ${ino}`
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'gone' : undefined
  }
}

function freeBytesOf(directory: string): number {
  const { bavail, bsize } = statfsSync(directory)
  return bavail * bsize
}
