/** Replays all sampled calls with one setting, and sums up the times and the stale reads. */
import { Random } from '../base/random.ts'
import { hasPercentile, shareInterval, type Interval } from '../base/share-interval.ts'
import { KeyReplay, type Assumption, type ReplayPlan } from './replay.ts'
import type { SampledTraffic } from './traffic.ts'

/** As in `AdvisedSetting`. */
interface Percentiles {
  readonly p50: number | undefined
  readonly p99: number | undefined
}

export interface Estimate {
  readonly readMs: Percentiles
  readonly writeMs: Percentiles
  /** The mean time of the calls that succeed. */
  readonly meanMs: number
  readonly failedShare: number
  readonly stale: Interval
  readonly judgedReads: number
  /** How long before the stale reads the writes were acknowledged that they have missed. */
  readonly behindMs: { readonly p50: number; readonly max: number } | undefined
}

/** The first one is the best guess, and gives the times. The range of stale reads covers all of them. */
const ASSUMPTIONS: readonly Assumption[] = [
  { clockError: 0, delayOnTheWay: 0.25 },
  { clockError: 1, delayOnTheWay: 0 },
  { clockError: -1, delayOnTheWay: 0.5 },
]

/** Fewer missed writes than this do not rule out a share of 0, since Wilson's lower end is too high for so few. */
const MISSED_WRITES_MIN = 3

/** Values that each stand for several. */
class Weighted {
  #entries: (readonly [value: number, weight: number])[] = []
  total = 0

  get count(): number {
    return this.#entries.length
  }

  add(value: number, weight: number): void {
    this.#entries.push([value, weight])
    this.total += weight
  }

  at(share: number): number {
    this.#entries = this.#entries.toSorted(([a], [b]) => (a === b ? 0 : a - b))
    let left = share * this.total
    return (this.#entries.find(([, weight]) => (left -= weight) <= 0) ?? this.#entries.at(-1))?.[0] ?? 0
  }

  /** @param samples the number of measurements from which the values were drawn */
  percentiles(samples: number): Percentiles {
    const at = (share: number): number | undefined => {
      const ms = hasPercentile(Math.min(samples, this.count), share) ? this.at(share) : Infinity
      return ms < Infinity ? Math.round(1_000 * ms) / 1_000 : undefined
    }
    return { p50: at(0.5), p99: at(0.99) }
  }
}

/** The reads of one replay that could be judged. */
class Judged {
  count = 0
  readonly behindMs = new Weighted()
  #weight = 0
  readonly #byWrite = new Map<object, number>()

  readonly add: ReplayPlan['judged'] = ({ caller }, missed) => {
    this.count++
    this.#weight += caller.readWeight
    if (missed === undefined) return
    this.behindMs.add(missed.behindMs, caller.readWeight)
    this.#byWrite.set(missed.write, (this.#byWrite.get(missed.write) ?? 0) + 1)
  }

  /** Reads that miss the same write are not independent, so together they count as fewer (Kish's design effect). */
  get interval(): Interval {
    const squares = [...this.#byWrite.values()].reduce((sum, reads) => sum + reads ** 2, 0)
    const samples = squares === 0 ? this.count : (this.count * this.behindMs.count) / squares
    const [low, high] = shareInterval(
      squares === 0 ? 0 : Math.min(1, this.behindMs.total / this.#weight) * samples,
      samples,
    )
    return [this.#byWrite.size < MISSED_WRITES_MIN ? 0 : low, high]
  }
}

/** Pauses often, so that the caller can let other work run. A setting that is always fresh needs one replay only. */
export function* estimate(
  periods: readonly SampledTraffic[],
  { present, tried, isAlwaysFresh }: Pick<ReplayPlan, 'present' | 'tried'> & { readonly isAlwaysFresh: boolean },
): Generator<undefined, Estimate> {
  const [reads, writes] = [new Weighted(), new Weighted()]
  let [failed, totalMs] = [0, 0]
  const note: ReplayPlan['took'] = ({ kind, caller, timeoutMs }, tookMs) => {
    const ms = tookMs > timeoutMs ? Infinity : tookMs
    const [times, weight] = kind === 'read' ? [reads, caller.readWeight] : [writes, caller.writeWeight]
    times.add(ms, weight)
    if (ms === Infinity) failed += weight
    else totalMs += weight * ms
  }
  const replays: Judged[] = []
  for (const [seed, assumption] of ASSUMPTIONS.slice(0, isAlwaysFresh ? 1 : undefined).entries()) {
    const [judged, random] = [new Judged(), new Random(seed)]
    const took = seed === 0 ? note : (): void => {}
    replays.push(judged)
    for (const traffic of periods) {
      const plan = { traffic, assumption, random, present, tried, took, judged: judged.add }
      for (const key of traffic.keys.values()) yield* new KeyReplay(key, plan).play()
    }
  }
  const { behindMs, count } = replays[0] as Judged
  const probes = periods
    .flatMap(({ callers }) => callers)
    .reduce((sum, one) => sum + one.source.sample.probes.length, 0)
  const calls = reads.total + writes.total
  return {
    readMs: reads.percentiles(probes),
    writeMs: writes.percentiles(Infinity),
    meanMs: calls > failed ? totalMs / (calls - failed) : 0,
    failedShare: failed === 0 ? 0 : Math.min(1, failed / calls),
    stale: [
      Math.min(...replays.map(({ interval }) => interval[0])),
      Math.max(...replays.map(({ interval }) => interval[1])),
    ],
    judgedReads: count,
    behindMs: behindMs.count === 0 ? undefined : { p50: behindMs.at(0.5), max: behindMs.at(1) },
  }
}
