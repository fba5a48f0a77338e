/** Makes advice of the samples of a keyspace: a row for each setting, the best of them, and what the figures do not cover. */
import { shareInterval, type Interval } from '../base/share-interval.ts'
import { inEffect, wantedCopies } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Level } from '../model/quorum/level.ts'
import type { SampledRead } from '../protocol/sample-message.ts'
import type { LevelQuorum } from '../requests/keyspace.ts'
import { candidatesFor, type CandidateSetting, type Subject } from './candidates.ts'
import { estimate, type Estimate } from './estimate.ts'
import { givenUp, isAsSturdy, keepsZones, survivedByAllCalls, distinctZonesOf, type Survival } from './survival.ts'
import { SampledTraffic, type ProcessSample } from './traffic.ts'

/**
 * The share of reads that return a value which an acknowledged write had replaced, from 0 to 1. `never` follows from a proof that the
 * quorums meet. Anything else is a range for the watched period.
 */
export type StaleShare = 'never' | { readonly low: number; readonly high: number }

/** What one pair of quorums would have done to the watched calls. */
export interface AdvisedSetting {
  /** The read quorum, as `alterKeyspace` takes it. */
  readonly read: Level
  /** The write quorum, as `alterKeyspace` takes it. */
  readonly write: Level
  /** Whether the map has this setting now. */
  readonly isCurrent: boolean
  /** The time of a read. A percentile is `undefined` if there were too few calls for it, or if such a call would have failed. */
  readonly readMs: { readonly p50: number | undefined; readonly p99: number | undefined }
  /** The same for a write. */
  readonly writeMs: { readonly p50: number | undefined; readonly p99: number | undefined }
  readonly stale: StaleShare
  /** The share of the calls that would have failed, since replicas were away or too slow for the calls' timeouts. */
  readonly failedShare: number
  /** How many of a key's replicas can fail, whichever they are, while its reads and its writes go on. An `update` needs both. */
  readonly survives: { readonly reads: number; readonly writes: number }
  /** The zones of which any one can be lost while the reads and the writes of the others go on. Omitted if there is only one. */
  readonly survivesZones?: { readonly reads: readonly string[]; readonly writes: readonly string[] }
}

/** Something that the figures of `Advice` do not cover. */
export interface AdviceNote {
  readonly code:
    | 'cp'
    | 'no-calls'
    | 'few-calls'
    | 'failed-calls'
    | 'unknown-members'
    | 'unwatched-clients'
    | 'members-changed'
    | 'setting-changed'
    | 'bounded-reads'
    | 'few-copies'
    | 'own-levels'
    | 'copies-differ'
    | 'sloppy'
    | 'period'
  /** Whole sentences for a person. */
  readonly message: string
}

/** The result of `advise`. It has no key and no value. */
export interface Advice {
  readonly keyspace: string
  /** A CP map is not watched, and has no `settings`. */
  readonly mode: 'ap' | 'cp'
  /** The copies that each key has now. */
  readonly n: number
  readonly durationMs: number
  /** The reads that were counted. */
  readonly reads: number
  /** The writes that were counted. */
  readonly writes: number
  /** How many of those calls have failed. */
  readonly failed: number
  /** The processes that made those calls. */
  readonly processes: readonly string[]
  /** The zones of the members that hold keys. */
  readonly zones?: readonly string[]
  /** The current setting, followed by the others. */
  readonly settings: readonly AdvisedSetting[]
  /**
   * The reads as they were, each at the level that it named. `behindMs` says how long before a stale read the write was acknowledged
   * that the read missed, and is `undefined` if no stale read was found. The range is 0 to 1 if the setting has changed meanwhile, if
   * some reads had a `maxStaleMs`, or if clients wrote whose calls were not watched.
   */
  readonly today: {
    readonly stale: StaleShare
    readonly behindMs: { readonly p50: number; readonly max: number } | undefined
  }
  /**
   * The fastest of `settings` that is never stale, and survives a failure and the loss of each zone that the current one survives. A
   * setting that gives up nothing comes first, and the current one is preferred unless another is clearly faster. `undefined` if there
   * is none, if calls would have failed with it, or if the calls were too few to tell.
   */
  readonly recommended: AdvisedSetting | undefined
  /** What `recommended` gives up, each as a phrase: failures that the map survives today, and calls that stay in their zone. Omitted if nothing. */
  readonly givesUp?: readonly string[]
  /** The members whose calls are missing for some or all of the period, each with the reason. */
  readonly unknown: Readonly<Record<string, string>>
  readonly notes: readonly AdviceNote[]
}

/** @internal */
export interface WatchedTraffic extends Omit<Subject, 'zones'>, Pick<Advice, 'durationMs' | 'unknown'> {
  /** For each part of the period, the samples that were taken together. */
  readonly periods: readonly (readonly ProcessSample[])[]
  /** Whether the options of the keyspace were changed during the period. */
  readonly isAltered: boolean
  /** Whether a client other than the one that asks has written to the keyspace. */
  readonly hasUnwatchedWrites: boolean
}

/** With fewer reads or writes than this, the advice says so. */
const CALLS_MIN = 100
/** Another setting is recommended in place of a safe one only if it saves this share of the time, and this much. */
const GAIN_SHARE_MIN = 0.15
const GAIN_MS_MIN = 0.2
/** A setting is not recommended if a larger share of the calls would have failed. */
const FAILED_SHARE_MAX = 0.01

/** @internal */
export function adviceForCp({ name, n, leader }: KeyspaceDefinition): Advice {
  const faster = leader === true ? '' : ' A map with leader: true reads under a lease, without a quorum.'
  const message =
    `${name} is a CP map: its calls are linearizable, so a read is never stale, and R and W do not apply. ` +
    `A read that may be stale can pass { maxStaleMs } or { level: 'stale' }.${faster}`
  const nothing = { durationMs: 0, reads: 0, writes: 0, failed: 0, processes: [], settings: [], recommended: undefined }
  const today = { stale: 'never', behindMs: undefined } as const
  return { keyspace: name, mode: 'cp', n, ...nothing, today, unknown: {}, notes: [{ code: 'cp', message }] }
}

/** @internal Pauses often, so that the caller can let other work run. */
export function* adviceFor(watched: WatchedTraffic): Generator<undefined, Advice> {
  const { definition, membership, durationMs, unknown } = watched
  const { layout } = membership
  const all = watched.periods.flat().filter(({ sample }) => sample.readCount + sample.writeCount > 0)
  const zones = new Set([...all.map(({ zone }) => zone), ...distinctZonesOf(membership)])
  const candidates = candidatesFor({ ...watched, zones: [...zones] })
  const [{ keyspaceIn: present }] = candidates
  const periods: SampledTraffic[] = []
  for (const samples of watched.periods) {
    if (samples.some(({ sample }) => sample.layout !== layout.number)) continue
    periods.push(new SampledTraffic(samples, present('').lists()))
    yield
  }
  const differing = watched.hasUnwatchedWrites ? 1 : differingIn(periods)
  const rows: Row[] = []
  for (const candidate of candidates) {
    const found = yield* estimate(periods, { ...candidate, present, tried: candidate.keyspaceIn })
    rows.push({ found, survival: candidate.survival, setting: settingOf(candidate, found, differing) })
  }
  const [current] = rows as [Row]
  const hasOwnLevels = all.some(({ sample }) => sample.levels.length > 0)
  const hasBoundedReads = all.some(({ sample }) => sample.hasBoundedReads)
  const isUnknown = watched.isAltered || watched.hasUnwatchedWrites || hasBoundedReads
  const today = isUnknown ? UNKNOWN_TODAY : yield* todayOf(candidates[0], { all, periods, differing })
  const { n } = inEffect(definition, layout)
  const wanted = wantedCopies(definition, layout.now)
  const counts = {
    reads: all.reduce((sum, { sample }) => sum + sample.readCount, 0),
    writes: all.reduce((sum, { sample }) => sum + sample.writeCount, 0),
    failed: all.reduce((sum, { sample }) => sum + sample.failedCount, 0),
  }
  const hasLeftOut = periods.length < watched.periods.length
  const best = n < wanted || counts.reads + counts.writes < CALLS_MIN ? undefined : recommendedOf(rows)
  const givesUp = best === undefined ? [] : givenUp(current.survival, best.survival)
  return {
    keyspace: definition.name,
    mode: 'ap',
    n,
    durationMs,
    ...counts,
    processes: [...new Set(all.map(({ name }) => name))].toSorted(),
    zones: distinctZonesOf(membership),
    settings: rows.map(({ setting }) => setting),
    today,
    recommended: best?.setting,
    ...(givesUp.length > 0 && { givesUp }),
    unknown,
    notes: notesFor(watched, {
      ...counts,
      judgedReads: current.found.judgedReads,
      hasLeftOut,
      hasOwnLevels,
      hasBoundedReads,
      differing,
      n,
      wanted,
    }),
  }
}

const UNKNOWN_TODAY = { stale: { low: 0, high: 1 }, behindMs: undefined } as const

/** The reads as they were, each at its own level. */
function* todayOf(
  { keyspaceIn: present, isAlwaysFresh }: CandidateSetting,
  seen: {
    readonly all: readonly ProcessSample[]
    readonly periods: readonly SampledTraffic[]
    readonly differing: number
  },
): Generator<undefined, Advice['today']> {
  if (isAlwaysFresh && seen.all.every((source) => hasOnlyStrictLevels(source, present)))
    return { stale: 'never', behindMs: undefined }
  const { stale, behindMs } = yield* estimate(seen.periods, { present, tried: undefined, isAlwaysFresh: false })
  return { stale: rangeOf(stale, seen.differing), behindMs }
}

interface Row {
  readonly found: Estimate
  readonly survival: Survival
  readonly setting: AdvisedSetting
}

/** The highest likely share of reads whose key has different copies that the sampled writes do not explain; 0 if none was found. */
function differingIn(periods: readonly SampledTraffic[]): number {
  const counts = periods.map((traffic) => traffic.unexplained())
  const sum = (field: 'probes' | 'differing'): number => counts.reduce((total, one) => total + one[field], 0)
  return sum('differing') === 0 ? 0 : shareInterval(sum('differing'), sum('probes'))[1]
}

/** Any read of a key with different copies can be stale, which the replay cannot see. With a share of 1, nothing is known. */
function rangeOf([low, high]: Interval, differing: number): StaleShare {
  return differing === 1 ? UNKNOWN_TODAY.stale : { low, high: Math.min(1, high + differing) }
}

function settingOf(candidate: CandidateSetting, found: Estimate, differing: number): AdvisedSetting {
  const { read, write, isCurrent, isAlwaysFresh, survival } = candidate
  const { readMs, writeMs, failedShare } = found
  const { replicas: survives, zones } = survival
  const stale = isAlwaysFresh ? 'never' : rangeOf(found.stale, differing)
  return {
    read,
    write,
    isCurrent,
    readMs,
    writeMs,
    stale,
    failedShare,
    survives,
    ...(zones && { survivesZones: zones }),
  }
}

/** Whether its reads are all strict, and its writes wait for the keyspace's own quorum or for all replicas. */
function hasOnlyStrictLevels({ zone, sample }: ProcessSample, present: CandidateSetting['keyspaceIn']): boolean {
  const keyspace = present(zone)
  const levelsOf = (calls: readonly SampledRead[]): (string | undefined)[] => [
    ...new Set(calls.map(({ level }) => sample.levels[level - 1])),
  ]
  const [reads, writes] = [levelsOf(sample.reads), levelsOf(sample.writes)]
  return keyspace.coveringLists().every((list) => {
    const isFull = ({ level, quorum }: LevelQuorum): boolean =>
      level === keyspace.writeChoice(list, undefined).level || quorum.required === list.replicas.length
    return (
      reads.every((level) => keyspace.readChoice(list, level).strict) &&
      writes.every((level) => isFull(keyspace.writeChoice(list, level)))
    )
  })
}

/** A setting that gives up nothing comes first. But today's may be stale, or survive no failure, and then every remedy has a price. */
function recommendedOf(rows: readonly Row[]): Row | undefined {
  const [present] = rows as [Row]
  // A map whose writes fail has no use for reads that would survive still more, and the other way round.
  const today = present.found.failedShare > FAILED_SHARE_MAX ? survivedByAllCalls(present.survival) : present.survival
  const safe = rows.filter(({ found, setting: { stale, survives } }) => {
    const hasFigures = found.readMs.p50 !== undefined || found.writeMs.p50 !== undefined
    const isSafe = stale === 'never' && survives.reads > 0 && survives.writes > 0
    return isSafe && hasFigures && found.failedShare <= FAILED_SHARE_MAX
  })
  return (
    fastestOf(safe.filter(({ survival }) => isAsSturdy(today, survival))) ??
    fastestOf(safe.filter(({ survival }) => keepsZones(present.survival, survival)))
  )
}

function fastestOf(safe: readonly Row[]): Row | undefined {
  const [fastest] = safe.toSorted((a, b) => a.found.meanMs - b.found.meanMs)
  if (fastest === undefined) return undefined
  const { meanMs } = fastest.found
  const current = safe.find(({ setting }) => setting.isCurrent)
  const gainMs = (current?.found.meanMs ?? Infinity) - meanMs
  return gainMs > Math.max(GAIN_MS_MIN, GAIN_SHARE_MIN * meanMs) ? fastest : current
}

interface TrafficTotals extends Pick<Advice, 'reads' | 'writes' | 'failed' | 'n'> {
  readonly hasBoundedReads: boolean
  readonly judgedReads: number
  readonly hasLeftOut: boolean
  readonly hasOwnLevels: boolean
  readonly differing: number
  readonly wanted: number
}

function notesFor(
  { definition, unknown, isAltered, hasUnwatchedWrites }: WatchedTraffic,
  findings: TrafficTotals,
): AdviceNote[] {
  const { reads, writes, failed, hasBoundedReads, judgedReads, hasLeftOut, hasOwnLevels, differing, n, wanted } =
    findings
  const missing = Object.entries(unknown).map(([name, why]) => `${name} ${why}`)
  const hasCalls = reads + writes > 0
  const notes: Readonly<Record<Exclude<AdviceNote['code'], 'cp'>, string | false>> = {
    'no-calls':
      !hasCalls &&
      'No call was seen. The calls of a client are seen only if that client calls store.advise() itself, and scans are not watched.',
    'few-calls':
      hasCalls &&
      Math.min(judgedReads, writes) < CALLS_MIN &&
      `Too few calls for a firm answer (reads that could be judged: ${judgedReads}, writes: ${writes}). Watch for longer, or at a busier time.`,
    'failed-calls':
      failed > 0 &&
      `${failed} of the ${reads + writes} calls failed. For a write that sent nothing, the times in the table are rough estimates.`,
    'unknown-members':
      missing.length > 0 &&
      `The calls of some members are missing, so more reads may be stale than shown: ${missing.join('; ')}.`,
    'unwatched-clients':
      hasUnwatchedWrites &&
      'Clients wrote to the map whose calls cannot be watched from here, so it is unknown how many reads would be stale. quorate bench measures that for a load that you describe.',
    'members-changed':
      hasLeftOut && 'The members changed during the period. The figures come only from calls after the change.',
    'setting-changed':
      isAltered &&
      'The options of the map were changed during the period, and the copying for that counts as calls. Ask again for firm figures.',
    'bounded-reads':
      hasBoundedReads &&
      'Some reads have a maxStaleMs, so they can be stale by that much at any setting. Only the strict reads behind them are counted.',
    'few-copies':
      n < wanted &&
      `Each key has ${n} of its ${wanted} copies, and the table holds only until it has more. Ask again then, before you change the quorums.`,
    'own-levels':
      hasOwnLevels &&
      !isAltered &&
      'Some calls name a level of their own, which they would keep after a change. The table shows them as if they named none.',
    'copies-differ':
      differing > 0 &&
      !hasUnwatchedWrites &&
      'Some copies differed although no watched write was under way: a replica is behind, or a process writes that was not watched. The ranges allow for that.',
    sloppy:
      definition.sloppy === true &&
      'The map is sloppy, so no setting is always fresh. The table does not count what fallback replicas add while a replica is away.',
    period:
      hasCalls &&
      'These figures describe this period. In a partition, reads at a setting that is not marked "never" can be arbitrarily stale.',
  }
  return Object.entries(notes).flatMap(([code, message]) => (message ? [{ code, message } as AdviceNote] : []))
}
