/**
 * Remembers long runs of deleted keys, so that scans for live keys read each run once and then skip it.
 *
 * A scan learns a run, which is only a hint and can be forgotten at any time. The caller must call `wrote` for each
 * write that can give a value to a key without one, before the write is acknowledged.
 */
import { compareKeys } from '../../core/base/key-order.ts'
import { keyAfter } from '../../core/model/records/scan-start.ts'
import { ownText } from '../../core/base/own-text.ts'

/** No key from `from` on and before `to` has a value that lasts longer than `diedAtMs`. */
export interface DeadRun {
  readonly from: string
  readonly to: string
  /** In Unix milliseconds; `-Infinity` if all were deleted, and none has expired. */
  readonly diedAtMs: number
}

interface Written {
  readonly key: string
  readonly diesAtMs: number
}

/** The most runs that are kept for a keyspace. */
const RUNS_MAX = 1_024
/** A scan learns nothing after this many concurrent writes. */
const WRITTEN_MAX = 16_384

export class DeadRuns {
  /** The latest time by which a scan has told live values from expired ones. A value that lasts longer is in no run. */
  judgedAtMs: number = -Infinity
  readonly #keyspaces = new Map<number, KeyspaceRuns>()

  /** @param diesAtMs when the last value of the record expires (`diesAt`) */
  wrote(keyspace: number, key: string, diesAtMs: number): void {
    if (this.#keyspaces.size > 0) this.#keyspaces.get(keyspace)?.wrote(key, diesAtMs)
  }

  /** The runs for a scan at this time. */
  in(keyspace: number, nowMs: number): KeyspaceRuns {
    this.judgedAtMs = Math.max(this.judgedAtMs, nowMs)
    let runs = this.#keyspaces.get(keyspace)
    if (runs === undefined) this.#keyspaces.set(keyspace, (runs = new KeyspaceRuns()))
    return runs
  }
}

export class KeyspaceRuns {
  /** In order. They neither overlap nor touch. */
  readonly #runs: DeadRun[] = []
  /** The number of running scans, and the writes since the first of them began. */
  #scans = 0
  #written: Written[] = []

  /** The run that contains a key and is valid at this time, or that ends at the key, so that a scan can extend it. */
  at(key: string, nowMs: number): DeadRun | undefined {
    const run = this.#runs[this.#countUpTo(key) - 1]
    return run !== undefined && compareKeys(key, run.to) <= 0 && run.diedAtMs <= nowMs ? run : undefined
  }

  /** Begins a scan, which must call `end`. It passes the returned number to `learn` with its findings. */
  begin(): number {
    this.#scans++
    return this.#written.length
  }

  end(): void {
    this.#scans--
    if (this.#scans === 0) this.#written = []
  }

  wrote(key: string, diesAtMs: number): void {
    if (diesAtMs === -Infinity) return
    if (this.#scans > 0 && this.#written.length <= WRITTEN_MAX) this.#written.push({ key, diesAtMs })
    if (this.#runs.length > 0) this.#cut(key, diesAtMs)
  }

  learn({ from, to, diedAtMs }: DeadRun, begun: number): void {
    if (this.#written.length > WRITTEN_MAX) return
    let first = this.#countUpTo(from)
    if (first > 0 && compareKeys((this.#runs[first - 1] as DeadRun).to, from) >= 0) first--
    const joined = this.#runs.slice(first, this.#countUpTo(to))
    const all = [...joined, { from: ownText(from), to, diedAtMs }]
    this.#runs.splice(first, joined.length, {
      from: all.map((run) => run.from).reduce((a, b) => (compareKeys(a, b) <= 0 ? a : b)),
      to: all.map((run) => run.to).reduce((a, b) => (compareKeys(a, b) >= 0 ? a : b)),
      diedAtMs: Math.max(...all.map((run) => run.diedAtMs)),
    })
    if (this.#runs.length > RUNS_MAX) this.#runs.pop()
    // The scan may have read these keys before they were written.
    for (const { key, diesAtMs } of this.#written.slice(begun)) this.#cut(key, diesAtMs)
  }

  #cut(key: string, diesAtMs: number): void {
    const index = this.#countUpTo(key) - 1
    const run = this.#runs[index]
    if (run === undefined || compareKeys(key, run.to) >= 0 || diesAtMs <= run.diedAtMs) return
    const { from, to, diedAtMs } = run
    const cut = ownText(key)
    const parts = [
      { from, to: cut, diedAtMs },
      { from: keyAfter(cut), to, diedAtMs },
    ]
    this.#runs.splice(index, 1, ...parts.filter((part) => compareKeys(part.from, part.to) < 0))
    if (this.#runs.length > RUNS_MAX) this.#runs.pop()
  }

  /** How many runs begin at this key or before it. */
  #countUpTo(key: string): number {
    let low = 0
    let high = this.#runs.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareKeys((this.#runs[middle] as DeadRun).from, key) <= 0) low = middle + 1
      else high = middle
    }
    return low
  }
}
