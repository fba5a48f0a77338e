/**
 * Calls a second, ours beside another store's, in paired rounds.
 *
 * Each round measures the cells of a row one after the other, in the opposite order of the round before. A ratio is the median
 * of the rounds' ratios, so a stretch in which the machine is slow does not move it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Child } from '../../src/tools/processes/child.ts'
import type { BenchProgress } from '../../src/tools/bench/report/progress.ts'
import { perSecond } from '../harness/units.ts'
import type { Load, Loaded } from './caller-process.ts'
import type { Comparison, Contender } from './comparisons.ts'
import type { Caller } from './counts.ts'
import type { Result } from './result.ts'
import { within } from './server.ts'
import type { RunningStore, Stores } from './stores.ts'

/**
 * Before the first round, a cell runs for `warmMs` at a time until V8 has compiled it. While other cells run, a caller's heap
 * shrinks and some of its compiled code is dropped, so each round runs the call for `againMs` before the `forMs` that count.
 */
const TIMES = {
  full: { warmMs: 400, againMs: 60, forMs: 240 },
  quick: { warmMs: 150, againMs: 20, forMs: 100 },
} as const
/** A cell is warm when it has made enough calls, and a run is less than a tenth faster than the one before. */
const WARM = { calls: 12_000, gain: 1.1, runsMax: 6, inFlightMin: 8 } as const
/** Calls on disk are slower, so their cells are longer. */
const DISK_FACTOR = 1.5
/** Each worker makes at least this many calls, so that the start and the end of a cell are not most of it. */
const TURNS_MIN = 3
/** Third copies, checkpoints and compactions go on after the last call. */
const SETTLE = { pollMs: 10, busyUs: 3_000, pollsMax: 100 } as const
const STUCK_MS = 120_000

export interface RatePlan {
  readonly stores: Stores
  readonly rounds: number
  readonly quick: boolean
  readonly progress: BenchProgress
}

/** One call of one caller with a number in flight. Rows share the cells that they have in common. */
class Cell {
  readonly perSecond: number[] = []
  readonly cpuUs: number[] = []
  readonly #store: RunningStore
  readonly #caller: Child
  readonly #load: Pick<Load, 'call' | 'inFlight'>

  constructor(store: RunningStore, caller: Child, load: Pick<Load, 'call' | 'inFlight'>) {
    this.#store = store
    this.#caller = caller
    this.#load = load
  }

  #run(forMs: number, more: Partial<Load> = {}): Promise<Loaded> {
    const load: Load = { kind: 'load', ...this.#load, forMs, callsMin: 1, ...more }
    return within(STUCK_MS, () => this.#caller.ask(load) as Promise<Loaded>)
  }

  async warmUp(forMs: number): Promise<void> {
    // One call at a time would take many seconds to get hot.
    const inFlight = Math.max(WARM.inFlightMin, this.#load.inFlight)
    let callsLeft: number = WARM.calls
    let before = 0
    for (let run = 0; run < WARM.runsMax; run++) {
      const { calls, tookMs } = await this.#run(forMs, { inFlight })
      callsLeft -= calls
      if (callsLeft <= 0 && calls / tookMs < WARM.gain * before) return
      before = calls / tookMs
    }
  }

  /** Waits for the work that the calls have left behind, so that it counts for this cell and slows no other. */
  async #settled(): Promise<void> {
    for (let polls = 0; polls < SETTLE.pollsMax; polls++) {
      const beforeUs = this.#store.cpuUs()
      await sleep(SETTLE.pollMs)
      if (!(this.#store.cpuUs() - beforeUs > SETTLE.busyUs)) return
    }
  }

  async measure({ againMs, forMs }: { readonly againMs: number; readonly forMs: number }): Promise<void> {
    await this.#run(againMs)
    await this.#settled()
    const beforeUs = this.#store.cpuUs()
    const { calls, tookMs } = await this.#run(forMs, { callsMin: TURNS_MIN * this.#load.inFlight })
    await this.#settled()
    this.perSecond.push((1_000 * calls) / tookMs)
    this.cpuUs.push((this.#store.cpuUs() - beforeUs) / calls)
  }
}

interface Pair {
  readonly comparison: Comparison
  readonly caller: Caller
  readonly ours: Cell
  readonly theirs: Cell
}

/** @param comparisons rows with the storage of `plan.stores` */
export async function measureRates(comparisons: readonly Comparison[], plan: RatePlan): Promise<Result[]> {
  const { stores, rounds, quick, progress } = plan
  const storage = comparisons[0]?.storage
  const usual = TIMES[quick ? 'quick' : 'full']
  const times = storage === 'disk' ? { ...usual, forMs: DISK_FACTOR * usual.forMs } : usual
  progress.log(`${storage}: starting the stores`)
  const pairs = await pairsOf(comparisons, stores)
  const cells = [...new Set(pairs.flatMap(({ ours, theirs }) => [ours, theirs]))]
  progress.log(`${storage}: warming up ${cells.length} cells`)
  // With many in flight a call gets hot soonest, so those cells come first.
  const byLoad = pairs.toSorted((a, b) => b.comparison.inFlight - a.comparison.inFlight)
  for (const cell of new Set(byLoad.flatMap(({ ours, theirs }) => [ours, theirs]))) await cell.warmUp(times.warmMs)
  for (let round = 0; round < rounds; round++) {
    progress.log(`${storage}: round ${round + 1} of ${rounds}`)
    for (const cell of round % 2 === 0 ? cells : cells.toReversed()) await cell.measure(times)
  }
  return pairs.map(resultOf)
}

async function pairsOf(comparisons: readonly Comparison[], stores: Stores): Promise<Pair[]> {
  const cells = new Map<string, Cell>()
  const cellOf = async (
    { store: name, call, isOtherBuild }: Contender,
    caller: Caller,
    inFlight: number,
  ): Promise<Cell> => {
    const store = await stores.get(name, isOtherBuild)
    const child = store.callers[caller] ?? store.callers.client
    const id = [child.pid, call, inFlight].join()
    const cell = cells.get(id) ?? new Cell(store, child, { call, inFlight })
    cells.set(id, cell)
    return cell
  }
  const pairs: Pair[] = []
  for (const comparison of comparisons) {
    const { ours, theirs, callers, inFlight } = comparison
    for (const caller of callers) {
      pairs.push({
        comparison,
        caller,
        ours: await cellOf(ours, caller, inFlight),
        theirs: await cellOf(theirs, caller, inFlight),
      })
    }
  }
  return pairs
}

function resultOf({ comparison, caller, ours, theirs }: Pair): Result {
  return {
    title: comparison.title,
    caller,
    against: comparison.theirs.title,
    of: ours.perSecond,
    to: theirs.perSecond,
    show: perSecond,
    compared: comparison.isByCost === true ? 'cost' : 'rate',
    cpuUs: { of: ours.cpuUs, to: theirs.cpuUs },
  }
}
