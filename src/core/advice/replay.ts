/**
 * Plays the sampled calls of one key again with other quorums, and notes how long each takes and which reads are stale.
 *
 * This is the WARS model (Bailis and others, "Probabilistically Bounded Staleness", VLDB 2012), with the real calls and the real
 * answers of the replicas in place of distributions. It adds what this store does besides: the nearest replicas answer a read, reads
 * repair (ap/get.ts), a set reads first or writes twice (ap/overwrite.ts), and a process sends one set of a key at a time.
 *
 * A read keeps its start, and a write keeps its end. So a read that the application made after a write still follows it as closely.
 * Staleness is that of the benchmark's judge: a read is stale if it returns a value that an acknowledged write had replaced before
 * the read began.
 */
import type { Random } from '../base/random.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { Quorum } from '../model/quorum/quorum.ts'
import { choose } from '../model/quorum/tally.ts'
import type { LevelQuorum, Keyspace } from '../requests/keyspace.ts'
import {
  legMs,
  type SampledCaller,
  type KeyTraffic,
  type ObservedRead,
  type SampledTraffic,
  type ObservedWrite,
} from './traffic.ts'

/** What a sample leaves open. Each replay makes one assumption about both. */
export interface Assumption {
  /** The share of its possible error by which the clock of every second process is off. The others are off the other way. */
  readonly clockError: number
  /** The share of an unusual delay that a write has spent on its way. It has spent the rest where reads wait for it. */
  readonly delayOnTheWay: number
}

export interface ReplayPlan {
  readonly traffic: SampledTraffic
  readonly assumption: Assumption
  readonly random: Random
  /** The keyspace in a zone: as it is, and with the quorums to try. Without the latter, each call keeps the level that it had. */
  readonly present: (zone: string) => Keyspace
  readonly tried: ((zone: string) => Keyspace) | undefined
  /** A call has ended. One that finds no quorum takes `Infinity`. */
  readonly took: (call: ObservedRead | ObservedWrite, ms: number) => void
  /** A read has returned that can be judged. */
  readonly judged: (call: ObservedRead, missed: Missed | undefined) => void
}

/** The oldest acknowledged write that a stale read has missed. Reads that miss the same write get the same object. */
export interface Missed {
  readonly write: object
  readonly behindMs: number
}

interface ReplayedVersion {
  readonly caller: SampledCaller | undefined
  /** Whether it replaces only what its caller has seen, so that a read needs this very write. */
  readonly isSibling: boolean
  readonly calledAtMs: number
  /** When it left for the replicas that do not coordinate it. */
  readonly sentAtMs: number
  /** By position. A repair can make it earlier. */
  readonly arrivesAtMs: number[]
  /** Readers see the version with the highest rank (records/rank.ts). */
  rank: number
  acknowledgedAtMs: number
}

/** A call at its time in this replay. */
interface Timed<Call = ObservedRead | ObservedWrite> {
  readonly call: Call
  readonly atMs: number
}

/** A request of a read: the time until it is at this position, and until its answer is back. */
interface ReplayedRequest {
  readonly position: number
  readonly wayMs: number
  readonly roundTripMs: number
}

interface Reading {
  readonly choice: LevelQuorum
  /** The nearest replica comes first. */
  readonly asked: readonly ReplayedRequest[]
}

/** One round of a write: when it has its dot and each position has stored it, counted from its start. */
interface ReplayedRound {
  readonly dotMs: number
  readonly storedMs: readonly number[]
  readonly quorumMs: number
}

/** Ranks are in milliseconds, and this is less than any two clocks differ. */
const RANK_STEP = 0.001
/** Older versions of a key count as being on all replicas. */
const VERSIONS_MAX = 64
/** The replay pauses after so many calls, so that its caller can let other work run. */
const CALLS_PER_STEP = 64

const BEFORE_SAMPLE: ReplayedVersion = {
  caller: undefined,
  isSibling: false,
  calledAtMs: -Infinity,
  sentAtMs: -Infinity,
  arrivesAtMs: [],
  rank: -Infinity,
  acknowledgedAtMs: -Infinity,
}

export class KeyReplay {
  readonly #plan: ReplayPlan
  readonly #list: PreferenceList
  readonly #calls: KeyTraffic['calls']
  /** What happens later, with the earliest last. */
  readonly #agenda: { readonly atMs: number; readonly run: () => void }[] = []
  /** The versions that may not be everywhere yet, in the order of their start. */
  readonly #versions: ReplayedVersion[] = []
  /** The highest version that is everywhere, and the first later write that has lost to it by a clock. */
  #base = BEFORE_SAMPLE
  #lost: ReplayedVersion | undefined
  /** For each process with a write under way: the sets and updates that wait for it. */
  readonly #held = new Map<SampledCaller, Timed<ObservedWrite>[]>()

  constructor({ list, calls }: KeyTraffic, plan: ReplayPlan) {
    this.#plan = plan
    this.#list = list
    this.#calls = calls
  }

  *play(): Generator<undefined> {
    const calls = this.#calls.map((call) => ({ call, atMs: this.#startOf(call) })).toSorted((a, b) => a.atMs - b.atMs)
    for (const [index, { call, atMs }] of calls.entries()) {
      this.#runUntil(atMs)
      this.#forgetOld(atMs)
      if (call.kind === 'read') this.#read({ call, atMs })
      else if (call.kind === 'put' || !this.#held.has(call.caller)) this.#write([{ call, atMs }], atMs)
      else this.#held.get(call.caller)?.push({ call, atMs })
      if (index % CALLS_PER_STEP === 0) yield
    }
    this.#runUntil(Infinity)
  }

  #startOf(call: ObservedRead | ObservedWrite): number {
    const { present, tried, assumption } = this.#plan
    const { index, source } = call.caller
    const atMs = call.atMs + (index % 2 === 0 ? 1 : -1) * assumption.clockError * source.errorMs
    if (call.kind === 'read' || tried === undefined) return atMs
    const tookMs = (keyspace: Keyspace, level: string | undefined): number => {
      const write = keyspace.writeChoice(this.#list, level)
      const readMs = slowestOf(this.#readingBefore(call, keyspace, write, 0)?.asked ?? [])
      return readMs + this.#roundOf(call, write).quorumMs
    }
    const earlierMs = tookMs(tried(source.zone), undefined) - tookMs(present(source.zone), call.level)
    return Number.isFinite(earlierMs) ? atMs - earlierMs : atMs
  }

  #keyspaceOf({ caller }: ObservedRead | ObservedWrite): Keyspace {
    return (this.#plan.tried ?? this.#plan.present)(caller.source.zone)
  }

  #levelOf({ level }: ObservedRead | ObservedWrite): string | undefined {
    return this.#plan.tried === undefined ? level : undefined
  }

  #later(atMs: number, run: () => void): void {
    this.#agenda.splice(this.#agenda.findLastIndex((other) => other.atMs > atMs) + 1, 0, { atMs, run })
  }

  #runUntil(untilMs: number): void {
    while ((this.#agenda.at(-1)?.atMs ?? NaN) <= untilMs) this.#agenda.pop()?.run()
  }

  #forgetOld(nowMs: number): void {
    const oldMs = nowMs - 4 * this.#plan.traffic.lagMs
    for (let [oldest] = this.#versions; oldest !== undefined; [oldest] = this.#versions) {
      const isEverywhere = oldest.acknowledgedAtMs < oldMs && oldest.arrivesAtMs.every((atMs) => atMs < oldMs)
      if (!isEverywhere && this.#versions.length <= VERSIONS_MAX) return
      this.#versions.shift()
      if (oldest.rank >= this.#base.rank) [this.#base, this.#lost] = [oldest, undefined]
      else if (oldest.calledAtMs > this.#base.acknowledgedAtMs) this.#lost ??= oldest
    }
  }

  /** Whether a request finds the version at this position. It cannot overtake what its own process has sent before. */
  #finds(version: ReplayedVersion, position: number, request: Timed, arrivesAtMs: number): boolean {
    const thereAtMs = version.arrivesAtMs[position] as number
    if (thereAtMs <= arrivesAtMs) return true
    return thereAtMs < Infinity && version.caller === request.call.caller && version.sentAtMs <= request.atMs
  }

  #highestAt(position: number, request: Timed, arrivesAtMs: number): ReplayedVersion {
    let highest = this.#base
    for (const version of this.#versions)
      if (version.rank >= highest.rank && this.#finds(version, position, request, arrivesAtMs)) highest = version
    return highest
  }

  /** The requests to the nearest quorum. */
  #ask(caller: SampledCaller, quorum: Quorum, draw: number, including?: number): ReplayedRequest[] | undefined {
    const nearest = caller.orderIn(this.#list)
    const order = including === undefined ? nearest : [including, ...nearest.filter((at) => at !== including)]
    const asked = choose(quorum, order)
    if (asked === undefined) return undefined
    return order
      .filter((position) => asked & (1 << position))
      .map((position) => {
        const member = this.#memberAt(position)
        return { position, wayMs: caller.wayMs(member, draw), roundTripMs: caller.roundTripMs(member, draw) }
      })
  }

  #memberAt(position: number): number {
    return this.#list.replicas[position] as number
  }

  #read(read: Timed<ObservedRead>): void {
    const { call, atMs } = read
    const { traffic, took, judged, random } = this.#plan
    const choice = this.#keyspaceOf(call).readChoice(this.#list, this.#levelOf(call))
    const asked = this.#ask(call.caller, choice.quorum, random.fraction())
    if (asked === undefined) return took(call, Infinity)
    this.#gather(read, { asked, choice }, (result, endMs) => {
      took(call, endMs - atMs)
      if (call.atMs < traffic.judgedFromMs || call.atMs > traffic.judgedUntilMs) return
      const missed = this.#missedBy(read, result, asked)
      judged(call, missed && { write: missed, behindMs: atMs - missed.acknowledgedAtMs })
    })
  }

  /** Near replicas send only a digest at first, and are asked again if it differs. Samples have no sizes, so values count as small. */
  #gather(request: Timed, by: Reading, done: (result: ReplayedVersion, endMs: number) => void): void {
    const { asked } = by
    const answeredAtMs = request.atMs + slowestOf(asked)
    this.#later(answeredAtMs, () => {
      const found = new Map<ReplayedRequest, ReplayedVersion>()
      for (const one of asked) found.set(one, this.#highestAt(one.position, request, request.atMs + one.wayMs))
      const [nearest] = found.values()
      const differing = asked.filter((one) => found.get(one) !== nearest)
      if (differing.length === 0) return done(nearest as ReplayedVersion, answeredAtMs)
      const fetched = differing.filter(({ position }) => !request.call.caller.isFar(this.#memberAt(position)))
      const fetchedAtMs = answeredAtMs + slowestOf(fetched)
      this.#later(fetchedAtMs, () => {
        for (const one of fetched) found.set(one, this.#highestAt(one.position, request, answeredAtMs + one.wayMs))
        const result = [...found.values()].reduce((one, other) => (other.rank > one.rank ? other : one))
        const behind = asked.filter((one) => found.get(one) !== result)
        done(result, fetchedAtMs + this.#repair({ call: request.call, atMs: fetchedAtMs }, by, result, behind))
      })
    })
  }

  /** Sends the result to the replicas that were behind. Returns how long the read waits for that. */
  #repair(
    { call, atMs }: Timed,
    { asked, choice }: Reading,
    result: ReplayedVersion,
    behind: readonly ReplayedRequest[],
  ): number {
    const keyspace = this.#keyspaceOf(call)
    const heldMs = this.#list.replicas.map(() => Infinity)
    for (const { position } of asked) heldMs[position] = 0
    for (const { position, wayMs } of result === this.#base ? [] : behind) {
      heldMs[position] = call.caller.storeMs(this.#memberAt(position))
      result.arrivesAtMs[position] = Math.min(result.arrivesAtMs[position] ?? 0, atMs + wayMs)
    }
    if (keyspace.repairFor(choice) !== 'blocking') return 0
    return quorumMs(keyspace.writeChoice(this.#list, undefined).quorum, heldMs)
  }

  #missedBy(
    read: Timed<ObservedRead>,
    result: ReplayedVersion,
    asked: readonly ReplayedRequest[],
  ): ReplayedVersion | undefined {
    const isMissed = (version: ReplayedVersion): boolean => {
      if (version.acknowledgedAtMs >= read.atMs) return false
      if (!version.isSibling) return version.calledAtMs > result.acknowledgedAtMs
      const isFound = asked.some(({ position, wayMs }) => this.#finds(version, position, read, read.atMs + wayMs))
      return !isFound && result.calledAtMs < version.acknowledgedAtMs
    }
    return (result === this.#base ? this.#lost : undefined) ?? this.#versions.find(isMissed)
  }

  /** The read before a write, if it has one and the replicas for it can be reached. */
  #readingBefore(
    { kind, caller, timing }: ObservedWrite,
    keyspace: Keyspace,
    write: LevelQuorum,
    draw: number,
  ): Reading | undefined {
    if (kind === 'put' || (kind === 'set' && (!write.strict || write.seesEarlierWrites))) return undefined
    const choice = keyspace.readChoice(this.#list, undefined)
    const asked = this.#ask(caller, choice.quorum, draw, kind === 'update' ? timing.first : undefined)
    return asked && { asked, choice }
  }

  /** The replica in the caller's process reports the dot before its flush. Only updates and writes at W = 1 wait for that flush. */
  #roundOf({ caller, timing, kind }: ObservedWrite, { quorum }: LevelQuorum): ReplayedRound {
    const { first } = timing
    const firstMs = first === undefined ? 0 : legMs(timing, first)
    const isLocal = first !== undefined && this.#memberAt(first) === caller.source.local
    const dotMs = !isLocal ? firstMs : timing.dotMs < firstMs ? timing.dotMs : 0
    const storedMs = this.#list.replicas.map((_, at) => (at === first ? firstMs : dotMs + legMs(timing, at)))
    const needsFlush = kind === 'update' || (first !== undefined && quorum.met(1 << first))
    return { dotMs, storedMs, quorumMs: Math.max(needsFlush ? firstMs : dotMs, quorumMs(quorum, storedMs)) }
  }

  /** Sends the last of these writes, with which all of them end. */
  #write(writes: readonly Timed<ObservedWrite>[], nowMs: number): void {
    const last = writes.at(-1) as Timed<ObservedWrite>
    const { call } = last
    const keyspace = this.#keyspaceOf(call)
    const choice = keyspace.writeChoice(this.#list, this.#levelOf(call))
    const reading = this.#readingBefore(call, keyspace, choice, this.#plan.random.fraction())
    const round = this.#roundOf(call, choice)
    // A set goes on without a read quorum.
    if (round.quorumMs === Infinity || (call.kind === 'update' && reading === undefined))
      return this.#ended(writes, nowMs, Infinity)
    if (call.kind !== 'put') this.#held.set(call.caller, [])
    const mayWriteTwice = call.kind === 'set' && choice.strict && choice.seesEarlierWrites
    const send = (atMs: number, earlier: readonly ReplayedVersion[]): void => {
      const version = this.#send(last, round, { atMs, isStrict: choice.strict })
      const endMs = atMs + round.quorumMs
      this.#later(endMs, () => {
        const copies = [...earlier, version]
        if (mayWriteTwice && earlier.length === 0 && this.#hasRival(version, call, round, atMs))
          return send(endMs, copies)
        for (const copy of copies) copy.acknowledgedAtMs = endMs
        this.#ended(writes, endMs, endMs)
      })
    }
    if (reading === undefined) return send(nowMs, [])
    this.#gather({ call, atMs: nowMs }, reading, (_, endMs) => this.#later(endMs, () => send(endMs, [])))
  }

  #ended(writes: readonly Timed<ObservedWrite>[], nowMs: number, acknowledgedAtMs: number): void {
    const { caller, kind } = (writes.at(-1) as Timed<ObservedWrite>).call
    for (const { call, atMs } of writes) this.#plan.took(call, acknowledgedAtMs - atMs)
    if (kind === 'put') return
    const held = this.#held.get(caller) ?? []
    this.#held.delete(caller)
    if (held.length > 0) this.#write(held, nowMs)
  }

  #send(
    write: Timed<ObservedWrite>,
    round: ReplayedRound,
    at: { readonly atMs: number; readonly isStrict: boolean },
  ): ReplayedVersion {
    const { caller, timing, kind, clockMs } = write.call
    const { atMs } = at
    const draw = this.#plan.random.fraction()
    const arrivesAtMs = this.#list.replicas.map((member, position) => {
      const tookMs = legMs(timing, position)
      if (tookMs === Infinity) return Infinity
      const unusualMs = member === caller.source.local ? 0 : Math.max(0, tookMs - caller.storeMs(member))
      const wayMs = caller.wayMs(member, draw) + this.#plan.assumption.delayOnTheWay * unusualMs
      return atMs + (position === timing.first ? 0 : round.dotMs) + Math.min(wayMs, tookMs)
    })
    // The error of the clocks moves a call and its timestamp alike. So it changes who meets whom, and adds no skew.
    let rank = clockMs + atMs - write.call.atMs
    const isSibling = kind === 'put' && timing.first !== undefined
    if (isSibling || (at.isStrict && kind !== 'put')) {
      for (const earlier of [this.#base, ...this.#versions])
        if (isSibling || earlier.acknowledgedAtMs < atMs) rank = Math.max(rank, earlier.rank + RANK_STEP)
    }
    if (timing.first !== undefined) {
      const held = this.#highestAt(timing.first, { call: write.call, atMs }, arrivesAtMs[timing.first] as number)
      rank = Math.max(rank, held.rank + RANK_STEP)
    }
    const times = { calledAtMs: write.atMs, sentAtMs: atMs + round.dotMs, acknowledgedAtMs: Infinity }
    const version = { caller, isSibling, arrivesAtMs, rank, ...times }
    this.#versions.push(version)
    return version
  }

  /** Whether a replica that has answered in time held a version that this one has not replaced. */
  #hasRival(
    version: ReplayedVersion,
    { timing: { first } }: ObservedWrite,
    round: ReplayedRound,
    sentAtMs: number,
  ): boolean {
    const cameFirst = (other: ReplayedVersion, position: number): boolean =>
      (other.arrivesAtMs[position] as number) < (version.arrivesAtMs[position] as number)
    const isRival = (other: ReplayedVersion): boolean => {
      if (other.caller === version.caller && other.sentAtMs <= sentAtMs) return false
      if (first === undefined ? other.rank <= version.rank : cameFirst(other, first)) return false
      return round.storedMs.some((ms, position) => ms <= round.quorumMs && cameFirst(other, position))
    }
    return (first === undefined && this.#base.rank > version.rank) || this.#versions.some(isRival)
  }
}

function slowestOf(requests: readonly ReplayedRequest[]): number {
  return Math.max(0, ...requests.map(({ roundTripMs }) => roundTripMs))
}

/** When the positions that have answered are a quorum; `Infinity` if they never are. */
function quorumMs(quorum: Quorum, answersMs: readonly number[]): number {
  let answered = 0
  for (const position of [...answersMs.keys()].toSorted((a, b) => compare(answersMs[a], answersMs[b]))) {
    answered |= 1 << position
    if (quorum.met(answered)) return answersMs[position] as number
  }
  return Infinity
}

function compare(one = Infinity, other = Infinity): number {
  return one === other ? 0 : one - other
}
