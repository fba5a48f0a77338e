/**
 * Detects a nearly full disk and a deleted data directory. It is queried often, and checks at most once a second.
 *
 * A store that hits a full disk in the middle of a write can only stop. Refusing new writes while there is still a
 * reserve lets accepted writes finish, keeps reads going, and needs no restart once there is space again.
 *
 * Files in a deleted directory can still be written and flushed, but their content is lost when the process ends.
 */
import { statfsSync, statSync } from 'node:fs'
import { performance } from '../../system/timers.ts'

export interface FreeSpaceOptions {
  readonly directory: string
  /** Less free space than this is "nearly full". */
  readonly reserveBytes: number
  /** Free bytes for this process. Asks the file system by default. */
  readonly freeBytes?: (directory: string) => number
  /** Monotonic milliseconds. */
  readonly nowMs?: () => number
}

interface Space {
  readonly freeBytes: number
  readonly sizeBytes: number
}

const POLL_MS = 1000

export class FreeSpace {
  readonly #options: FreeSpaceOptions
  #polledAtMs = -Infinity
  #low = false
  #measured: Space | undefined
  readonly #directoryId: string | undefined
  /** Whether the directory was deleted or replaced. */
  isGone = false

  constructor(options: FreeSpaceOptions) {
    this.#options = options
    this.#directoryId = directoryIdOf(options.directory)
  }

  get low(): boolean {
    this.#poll()
    return this.#low
  }

  /** `undefined` if the file system gives no answer. */
  get measured(): Space | undefined {
    this.#poll()
    return this.#measured
  }

  #poll(): void {
    const nowMs = (this.#options.nowMs ?? performance.now.bind(performance))()
    if (nowMs - this.#polledAtMs < POLL_MS) return
    this.#polledAtMs = nowMs
    this.#low = this.#isLow()
    this.isGone ||= this.#directoryId !== undefined && directoryIdOf(this.#options.directory) !== this.#directoryId
  }

  /** If the file system gives no answer, the disk counts as not full. A full one then shows as a failed batch. */
  #isLow(): boolean {
    const { directory, reserveBytes, freeBytes } = this.#options
    this.#measured = undefined
    try {
      if (freeBytes !== undefined) return freeBytes(directory) < reserveBytes
      this.#measured = spaceOf(directory)
      return this.#measured.freeBytes < reserveBytes
    } catch {
      return false
    }
  }
}

/** Identifies a directory; `gone` if there is none, and `undefined` if the file system gives no answer. */
function directoryIdOf(directory: string): string | undefined {
  try {
    const { dev, ino } = statSync(directory)
    return `${dev} ${ino}`
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'gone' : undefined
  }
}

/**
 * Blocks are counted in `frsize` (statfs(2)). `bsize` is the best size of a transfer, which is far larger on a mount of Docker Desktop.
 * Older releases of Node.js report only that.
 */
function spaceOf(directory: string): Space {
  const { bavail, blocks, bsize, frsize } = statfsSync(directory)
  const blockBytes = frsize > 0 ? frsize : bsize
  return { freeBytes: bavail * blockBytes, sizeBytes: blocks * blockBytes }
}
