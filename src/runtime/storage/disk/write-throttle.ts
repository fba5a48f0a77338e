/**
 * Slows writers while LevelDB's compaction is behind.
 *
 * LevelDB takes writes at nearly full speed until level 0 has twelve tables. It then takes none until it has compacted them, which
 * can outlast the timeout of a call. The throttle spreads that wait over the writes before it, as the delayed write rate of RocksDB
 * does: each further table halves the rate.
 */

/** LevelDB begins to compact at four tables. */
const TABLES_MIN = 6
/** The rate with so many tables. With eleven, it is 1 MiB a second. */
const BYTES_PER_MS = 32 * 1024
/** The tables are counted once for so many bytes, since that takes LevelDB's lock. */
const STEP_BYTES = 128 * 1024
/** Votes share the log with values, and a flush of two seconds counts as a stalled disk. */
const PAUSE_MS_MAX = 500

export class WriteThrottle {
  readonly #tablesInLevel0: () => number
  #sizeBytes = 0

  constructor(tablesInLevel0: () => number) {
    this.#tablesInLevel0 = tablesInLevel0
  }

  wrote(sizeBytes: number): void {
    this.#sizeBytes += sizeBytes
  }

  /** Returns how long the next write has to wait for the bytes before it. */
  takePauseMs(): number {
    const sizeBytes = this.#sizeBytes
    if (sizeBytes < STEP_BYTES) return 0
    this.#sizeBytes = 0
    const excess = this.#tablesInLevel0() - TABLES_MIN
    return excess < 0 ? 0 : Math.min(PAUSE_MS_MAX, (sizeBytes / BYTES_PER_MS) * 2 ** excess)
  }
}
