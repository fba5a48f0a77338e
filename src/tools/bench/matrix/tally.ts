/**
 * The totals of one cell's runs, and the guarantees that broke in them, each with the first seed that shows it.
 */
import type { FollowUps } from './follow-ups.ts'
import { hasPercentile, shareInterval, type Interval } from '../../../core/base/share-interval.ts'
import { meanInterval, medianShares } from '../harness/intervals.ts'
import { LatencyRecorder } from '../harness/latency-recorder.ts'
import type { CallerKind } from '../report/section.ts'
import { measure, type Linearizability, type Seen } from './measure.ts'
import type { Pace } from './pace.ts'
import type { Cell, Observed, Quorums } from './run.ts'
import { callOf, FRESH, GUARANTEES, optionsOf, type Guarantee } from './settings.ts'
import { takes } from './workloads.ts'

export interface LatencySummary {
  readonly samples: number
  readonly p50Us: number
  readonly p50IntervalUs: Interval | undefined
  readonly p99Us: number
  readonly p999Us: number
}

/** One stretch of time, counted from when clients began. */
export interface TimeSlice {
  readonly atMs: number
  readonly ok: number
  readonly failed: number
  readonly reads: number
  readonly stale: number
  readonly p99Us: number
}

export interface AgeSlice {
  /** At most so long after the latest acknowledged write of the key. */
  readonly ageMs: number
  readonly reads: number
  readonly stale: number
}

export interface Breach {
  readonly guarantee: Guarantee
  /** The first run that shows it. */
  readonly seed: number
  readonly runs: number
  /** Whether the store had promised it. */
  readonly promised: boolean
}

/** The calls of one kind that failed with one code. */
export interface FailedCalls {
  readonly kind: 'read' | 'write'
  readonly code: string
  readonly count: number
}

/** How reads have erred. */
interface Freshness extends FollowUps {
  readonly readsChecked: number
  readonly staleReads: number
  readonly staleShare: number
  readonly staleInterval: Interval
  /** Versions that stale reads were behind. */
  readonly versionsBehindMean: number
  readonly versionsBehindMax: number
  readonly behindP50Ms: number
  readonly behindMaxMs: number
  readonly nonMonotonicShare: number
  readonly ownMissedShare: number
  /** The reads that the two shares above are of. */
  readonly sessionReads: number
}

/** Each interval has a confidence of 95 %, and that of a time is missing with too few samples. A figure without samples is 0, and its count shows that. */
export interface CellResult extends Omit<Quorums, 'isStrict'>, Freshness {
  readonly setting: string
  /** The call that opened the handles, and its options. */
  readonly call: string
  readonly options: Readonly<Record<string, unknown>>
  /** Whether no read can be stale, whatever these runs have shown. */
  readonly alwaysFresh: boolean
  /** What the store promises for this setting and workload. */
  readonly promises: readonly Guarantee[]
  readonly caller: CallerKind
  /** The number of nodes or clients that made calls. */
  readonly callers: number
  /** The replicas that the fault has hit, and of how many such groups they were the worst. */
  readonly victims: readonly string[]
  readonly victimsTried: number
  readonly pace: Pace
  readonly keys: number
  readonly profile: string
  readonly situation: string
  readonly workload: string
  readonly runs: number
  readonly firstSeed: number
  readonly calls: number
  /** Only calls that succeeded count. */
  readonly callsPerSecond: number
  readonly failedCalls: number
  readonly failedByReason: readonly FailedCalls[]
  readonly conflicts: number
  readonly unavailableShare: number
  readonly unavailableInterval: Interval
  readonly all: LatencySummary
  readonly read: LatencySummary
  readonly write: LatencySummary
  readonly readMeanUs: number
  readonly meanUs: number
  readonly meanIntervalUs: Interval | undefined
  readonly readRepairs: number
  /** Keys whose final read failed. */
  readonly keysUnread: number
  readonly acknowledged: number
  readonly lostShare: number
  readonly overwrittenShare: number
  readonly siblingReadShare: number
  readonly siblingsMax: number
  readonly linearizable: Linearizability
  /** From healing until the last call failed or the last read missed what was acknowledged before; the median run. */
  readonly recoveryMs: number | undefined
  readonly breaches: readonly Breach[]
  /** Latencies of all calls by rising share. */
  readonly distribution: readonly { readonly share: number; readonly us: number }[]
  readonly byAge: readonly AgeSlice[]
  readonly byTime: readonly TimeSlice[]
}

const SLICE_MS = 250
const AGES_MS = Array.from({ length: 26 }, (_, step) => 0.1 * 10 ** (step / 5))
const SHARES = Array.from({ length: 49 }, (_, step) => 1 - 10 ** (-step / 14))
/** Runs whose histories are searched for an order; until one has none. */
const SEARCHED = 8

export class CellTotals {
  readonly #cell: Cell
  readonly #firstSeed: number
  readonly #victims: readonly string[]
  #runs = 0
  #conditions: Pick<Observed, 'quorums' | 'pace' | 'callers'> | undefined
  readonly #failed = new Map<string, FailedCalls>()
  readonly #latencies = { read: new LatencyRecorder(), write: new LatencyRecorder() }
  readonly #behind = new LatencyRecorder()
  readonly #sums = {
    calls: 0,
    failed: 0,
    conflicts: 0,
    reads: 0,
    readUs: 0,
    allUs: 0,
    seconds: 0,
    readRepairs: 0,
    keysUnread: 0,
    stale: 0,
    versions: 0,
    backwards: 0,
    ownMissed: 0,
    sessionReads: 0,
    acknowledged: 0,
    lost: 0,
    overwritten: 0,
    siblingReads: 0,
    followUps: 0,
    staleFollowUps: 0,
  }
  #versionsMax = 0
  #siblingsMax = 0
  #linearizable: Linearizability = 'undecided'
  #searched = 0
  readonly #recoveriesMs: number[] = []
  readonly #breaches = new Map<Guarantee, { readonly seed: number; runs: number }>()
  readonly #ages = AGES_MS.map((ageMs) => ({ ageMs, reads: 0, stale: 0 }))
  readonly #times = new Map<number, { ok: number; failed: number; reads: number; stale: number; tookUs: number[] }>()

  constructor(
    cell: Cell,
    { firstSeed, victims = [] }: { readonly firstSeed: number; readonly victims?: readonly string[] },
  ) {
    this.#cell = cell
    this.#victims = victims
    this.#firstSeed = firstSeed
  }

  add(seed: number, observed: Observed): void {
    const { quorums, pace, callers, counts, startNs, endNs } = observed
    this.#conditions = { quorums, pace, callers }
    const informed = takes(this.#cell.workload, 'modify')
    const linearizability = this.#searched < SEARCHED && this.#linearizable !== 'no'
    const seen = measure(observed, { informed, linearizability })
    this.#runs++
    this.#addCalls(observed)
    this.#addReads(seen, observed)
    const sums = this.#sums
    for (const field of ['backwards', 'ownMissed', 'sessionReads', 'acknowledged', 'lost', 'overwritten'] as const) {
      sums[field] += seen[field]
    }
    for (const field of [
      'conflicts',
      'siblingReads',
      'readRepairs',
      'keysUnread',
      'followUps',
      'staleFollowUps',
    ] as const)
      sums[field] += counts[field]
    sums.seconds += (endNs - startNs) / 1e9
    this.#siblingsMax = Math.max(this.#siblingsMax, counts.siblingsMax)
    if (seen.linearizable !== undefined) {
      this.#searched++
      if (this.#searched === 1 || seen.linearizable !== 'yes') this.#linearizable = seen.linearizable
    }
    if (observed.healedNs !== undefined) this.#recoveriesMs.push(recoveryMs(seen, observed, observed.healedNs))
    for (const guarantee of brokenIn(seen, observed)) this.#break(guarantee, seed)
  }

  result(): CellResult {
    const { setting, profile, situation, workload, caller } = this.#cell
    const { read, write } = this.#latencies
    const sums = this.#sums
    const all = new LatencyRecorder()
    all.add(read)
    all.add(write)
    return {
      setting: setting.name,
      profile: profile.name,
      situation: situation.name,
      workload: workload.name,
      keys: workload.keys,
      ...this.#described(),
      promises: GUARANTEES.filter((guarantee) => this.#isPromised(guarantee)),
      caller,
      victims: this.#victims,
      victimsTried: 1,
      runs: this.#runs,
      firstSeed: this.#firstSeed,
      calls: sums.calls,
      callsPerSecond: share(all.samples, sums.seconds),
      failedCalls: sums.failed,
      failedByReason: [...this.#failed.values()].toSorted((a, b) => b.count - a.count),
      conflicts: sums.conflicts,
      unavailableShare: share(sums.failed, sums.calls),
      unavailableInterval: shareInterval(sums.failed, sums.calls),
      all: summaryOf(all),
      read: summaryOf(read),
      write: summaryOf(write),
      readMeanUs: share(sums.readUs, read.samples),
      meanUs: share(sums.allUs, all.samples),
      meanIntervalUs: meanInterval([...this.#times.values()].map(({ tookUs }) => tookUs)),
      readRepairs: sums.readRepairs,
      keysUnread: sums.keysUnread,
      ...this.#freshness(),
      acknowledged: sums.acknowledged,
      lostShare: share(sums.lost, sums.acknowledged),
      overwrittenShare: share(sums.overwritten, sums.acknowledged),
      siblingReadShare: share(sums.siblingReads, sums.reads),
      siblingsMax: this.#siblingsMax,
      linearizable: this.#linearizable,
      recoveryMs: medianOf(this.#recoveriesMs),
      breaches: [...this.#breaches].map(([guarantee, found]) => {
        return { guarantee, ...found, promised: this.#isPromised(guarantee) }
      }),
      distribution: SHARES.filter((at) => hasPercentile(all.samples, at)).map((at) => ({
        share: at,
        us: all.quantileUs(at),
      })),
      byAge: this.#ages.filter(({ reads }) => reads > 0),
      byTime: this.#byTime(),
    }
  }

  #freshness(): Freshness {
    const sums = this.#sums
    return {
      readsChecked: sums.reads,
      staleReads: sums.stale,
      followUps: sums.followUps,
      staleFollowUps: sums.staleFollowUps,
      staleShare: share(sums.stale, sums.reads),
      staleInterval: shareInterval(sums.stale, sums.reads),
      versionsBehindMean: share(sums.versions, sums.stale),
      versionsBehindMax: this.#versionsMax,
      behindP50Ms: this.#behind.samples === 0 ? 0 : this.#behind.quantileUs(0.5) / 1000,
      behindMaxMs: this.#behind.summary().maxUs / 1000,
      nonMonotonicShare: share(sums.backwards, sums.sessionReads),
      ownMissedShare: share(sums.ownMissed, sums.sessionReads),
      sessionReads: sums.sessionReads,
    }
  }

  #byTime(): TimeSlice[] {
    return [...this.#times]
      .toSorted(([a], [b]) => a - b)
      .map(([slice, { tookUs, ...counts }]) => {
        const p99Us = tookUs.toSorted((a, b) => a - b)[Math.ceil(0.99 * tookUs.length) - 1] ?? 0
        return { atMs: slice * SLICE_MS, ...counts, p99Us }
      })
  }

  #described(): Pick<CellResult, 'call' | 'options' | 'alwaysFresh' | 'pace' | 'callers'> & Omit<Quorums, 'isStrict'> {
    if (this.#conditions === undefined) throw new Error('a cell has no result before its first run')
    const { setting } = this.#cell
    const { isStrict, ...quorums } = this.#conditions.quorums
    const options = optionsOf(setting)
    const alwaysFresh = isStrict && !['sloppy', 'maxStaleMs', 'level'].some((option) => option in options)
    const { pace, callers } = this.#conditions
    return { call: callOf(setting), options, alwaysFresh, pace, callers, ...quorums }
  }

  #addCalls({ calls, startNs }: Observed): void {
    for (const { isRead, startNs: atNs, tookNs, end, reason: code = '' } of calls) {
      this.#sums.calls++
      const kind = isRead ? 'read' : 'write'
      const slice = this.#sliceAt((atNs - startNs) / 1e6)
      if (end === 'failed') {
        this.#sums.failed++
        slice.failed++
        this.#failed.set(kind + code, { kind, code, count: 1 + (this.#failed.get(kind + code)?.count ?? 0) })
        continue
      }
      slice.ok++
      this.#latencies[kind].record(tookNs / 1000)
      if (isRead) this.#sums.readUs += tookNs / 1000
      this.#sums.allUs += tookNs / 1000
      slice.tookUs.push(tookNs / 1000)
    }
  }

  #addReads({ reads }: Seen, { startNs }: Observed): void {
    for (const { startNs: atNs, versionsBehind, behindNs, ageNs } of reads) {
      const isStale = versionsBehind > 0
      const slice = this.#sliceAt((atNs - startNs) / 1e6)
      const age = this.#ages.find(({ ageMs }) => ageNs / 1e6 <= ageMs) ?? this.#ages.at(-1)
      this.#sums.reads++
      slice.reads++
      if (age !== undefined) age.reads++
      if (!isStale) continue
      this.#sums.stale++
      slice.stale++
      if (age !== undefined) age.stale++
      this.#sums.versions += versionsBehind
      this.#versionsMax = Math.max(this.#versionsMax, versionsBehind)
      this.#behind.record(behindNs / 1000)
    }
  }

  #sliceAt(ms: number): { ok: number; failed: number; reads: number; stale: number; tookUs: number[] } {
    const at = Math.max(0, Math.floor(ms / SLICE_MS))
    let slice = this.#times.get(at)
    if (slice === undefined) {
      slice = { ok: 0, failed: 0, reads: 0, stale: 0, tookUs: [] }
      this.#times.set(at, slice)
    }
    return slice
  }

  #break(guarantee: Guarantee, seed: number): void {
    const known = this.#breaches.get(guarantee)
    if (known === undefined) this.#breaches.set(guarantee, { seed, runs: 1 })
    else known.runs++
  }

  #isPromised(guarantee: Guarantee): boolean {
    const { setting, workload } = this.#cell
    const { alwaysFresh, copiesMin } = this.#described()
    if (alwaysFresh && (FRESH.includes(guarantee) || (guarantee === 'acknowledged writes kept' && copiesMin > 1)))
      return true
    // Two scans are not monotonic, whatever the level: what the one repaired the other did not.
    const isScanned = takes(workload, 'scan')
    return setting.promises.includes(guarantee) && !(isScanned && guarantee === 'monotonic reads')
  }
}

/** The guarantees that a run broke. */
function brokenIn(seen: Seen, { calls, counts }: Observed): Guarantee[] {
  const broken: [Guarantee, boolean][] = [
    ['fresh reads', counts.staleFollowUps > 0 || seen.reads.some(({ versionsBehind }) => versionsBehind > 0)],
    ['monotonic reads', seen.backwards > 0],
    ['own writes seen', seen.ownMissed > 0],
    ['acknowledged writes kept', seen.lost > 0],
    ['concurrent writes kept', seen.overwritten > 0],
    ['linearizable', seen.linearizable === 'no' || seen.linearizable === 'siblings'],
    ['every call answered', calls.some(({ end }) => end === 'failed')],
  ]
  return broken.flatMap(([guarantee, isBroken]) => (isBroken ? [guarantee] : []))
}

/** A stale read counts as an effect of the partition only if the missed write was acknowledged before healing. */
function recoveryMs({ reads }: Seen, { calls }: Observed, healedNs: number): number {
  let lastNs = healedNs
  for (const { startNs, tookNs, end } of calls) {
    if (end === 'failed' && startNs + tookNs > healedNs) lastNs = Math.max(lastNs, startNs + tookNs)
  }
  for (const { startNs, versionsBehind, missedAckNs } of reads) {
    if (versionsBehind > 0 && startNs > healedNs && missedAckNs < healedNs) lastNs = Math.max(lastNs, startNs)
  }
  return (lastNs - healedNs) / 1e6
}

function share(some: number, all: number): number {
  return all === 0 ? 0 : some / all
}

function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[values.length >> 1]
}

function summaryOf(recorder: LatencyRecorder): LatencySummary {
  const at = (wanted: number): number => (recorder.samples === 0 ? 0 : recorder.quantileUs(wanted))
  const [low, high] = medianShares(recorder.samples)
  return {
    samples: recorder.samples,
    p50Us: at(0.5),
    p50IntervalUs: hasPercentile(recorder.samples, 0.5) ? [at(low), at(high)] : undefined,
    p99Us: at(0.99),
    p999Us: at(0.999),
  }
}
