/**
 * Joins the samples that several processes have taken at the same time: their calls by key, on one clock, and their links.
 */
import { partitionIn } from '../model/hash-tree/hash-tree.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { NEAR_MS } from '../peers/peers.ts'
import type { Probe, SampledRead, SampledWrite, TrafficSample, WriteTiming } from '../protocol/sample-message.ts'

/** The sample of one process, as the process that asked for it has received it. */
export interface ProcessSample {
  readonly name: string
  readonly zone: string
  /** The index of the replica in that process, or -1. */
  readonly local: number
  /** How far its monotonic clock is ahead, and by how much that can be wrong: half of the shortest round trip. */
  readonly aheadMs: number
  readonly errorMs: number
  readonly sample: TrafficSample
}

export interface ObservedRead {
  readonly kind: 'read'
  readonly caller: SampledCaller
  readonly atMs: number
  readonly level: string | undefined
  readonly timeoutMs: number
}

export interface ObservedWrite extends Omit<ObservedRead, 'kind'>, Pick<SampledWrite, 'kind' | 'clockMs'> {
  readonly timing: WriteTiming
}

export interface KeyTraffic {
  readonly list: PreferenceList
  readonly calls: (ObservedRead | ObservedWrite)[]
}

/** Copies that differ are explained by a write within so many times the lag, plus this time. */
const EXPLAINED_LAGS = 4
const EXPLAINED_MS = 100

/** A process that has made calls. */
export class SampledCaller {
  readonly source: ProcessSample
  /** Its place among the callers. */
  readonly index: number
  /** For how many calls each one in the sample stands. */
  readonly readWeight: number
  readonly writeWeight: number
  /** By member: the round trips of the probes, in their order. */
  readonly #roundTrips: number[][] = []
  /** The part of each that the request has spent on its way. */
  readonly #ways: number[][] = []
  /** By member: the median time from sending a record until it is stored. */
  readonly #storeMs: number[]
  readonly #leastMs: number[]
  readonly #orders = new Map<readonly number[], readonly number[]>()

  /** @param isQuiet whether no write of its key was under way, for whose flush a probe could have waited */
  constructor(
    source: ProcessSample,
    index: number,
    lists: readonly PreferenceList[],
    isQuiet: (probe: Probe) => boolean,
  ) {
    const { readCount, writeCount, reads, writes, probes } = source.sample
    const stores: number[][] = []
    const note = (all: number[][], key: number, position: number, ms: number): void => {
      const member = listOf(key, lists).replicas[position]
      if (member !== undefined) (all[member] ??= []).push(ms)
    }
    const quietMs = source.sample.links.map((link) => link?.pingMs ?? Infinity)
    for (const probe of probes) {
      const { key, tookMs } = probe
      const wasQuiet = isQuiet(probe)
      listOf(key, lists).replicas.forEach((member, position) => {
        const ms = tookMs[position]
        if (ms === undefined) return
        if (wasQuiet) quietMs[member] = ms
        note(this.#roundTrips, key, position, ms)
        note(this.#ways, key, position, Math.min(ms, quietMs[member] ?? ms) / 2)
      })
    }
    for (const { key, timing } of writes) {
      timing?.storedMs.forEach((ms, at) => void (ms !== undefined && note(stores, key, at, legMs(timing, at))))
    }
    this.source = source
    this.index = index
    this.readWeight = readCount / Math.max(1, reads.length)
    this.writeWeight = writeCount / Math.max(1, writes.length)
    this.#leastMs = this.#roundTrips.map((times) => times.reduce((least, ms) => Math.min(least, ms)))
    this.#storeMs = stores.map((times) => percentile(times, 0.5))
  }

  /** The positions that it reaches, in the order in which its reads choose them. */
  orderIn({ replicas }: PreferenceList): readonly number[] {
    const known = this.#orders.get(replicas)
    if (known !== undefined) return known
    const msTo = (position: number): number =>
      this.source.sample.links[replicas[position] as number]?.latencyMs ?? Infinity
    const order = [...replicas.keys()].filter((at) => msTo(at) < Infinity).toSorted((a, b) => msTo(a) - msTo(b))
    this.#orders.set(replicas, order)
    return order
  }

  /** @param draw from 0 up to 1. The same number gives round trips of about the same moment for all members. */
  roundTripMs(member: number, draw: number): number {
    const times = this.#roundTrips[member]
    return times?.[Math.floor(draw * times.length)] ?? this.source.sample.links[member]?.pingMs ?? 0
  }

  /** Whether the member sends a record that differs at once. As in `Peers.takesHeld`, that follows from the link's shortest round trip. */
  isFar(member: number): boolean {
    return this.source.local >= 0 && (this.#leastMs[member] ?? this.roundTripMs(member, 0)) >= NEAR_MS
  }

  /** The part of that round trip until the request is there. */
  wayMs(member: number, draw: number): number {
    const times = this.#ways[member]
    return times?.[Math.floor(draw * times.length)] ?? this.roundTripMs(member, draw) / 2
  }

  storeMs(member: number): number {
    return this.#storeMs[member] ?? this.roundTripMs(member, 0)
  }
}

export class SampledTraffic {
  readonly callers: readonly SampledCaller[]
  readonly keys: ReadonlyMap<number, KeyTraffic>
  /** The time within which nearly all writes were on all the replicas that have answered. */
  readonly lagMs: number
  /** Only a read in this period can be judged, since the samples have all writes that may be under way then. */
  readonly judgedFromMs: number
  readonly judgedUntilMs: number
  /** By key: when its writes were called. */
  readonly #writtenAtMs = new Map<number, number[]>()

  /** @param lists by partition, in the layout of the samples */
  constructor(samples: readonly ProcessSample[], lists: readonly PreferenceList[]) {
    const calling = samples.filter(({ sample }) => sample.readCount + sample.writeCount > 0)
    const writing = calling.filter(({ sample }) => sample.writeCount > 0)
    const keys = new Map<number, KeyTraffic>()
    const callsOf = (key: number): KeyTraffic['calls'] => {
      if (!keys.has(key)) keys.set(key, { list: listOf(key, lists), calls: [] })
      return (keys.get(key) as KeyTraffic).calls
    }
    const slowest: number[] = []
    for (const { sample, aheadMs } of writing) {
      for (const { key, atMs, timing } of sample.writes) {
        if (!this.#writtenAtMs.has(key)) this.#writtenAtMs.set(key, [])
        this.#writtenAtMs.get(key)?.push(atMs - aheadMs)
        if (timing !== undefined) slowest.push(Math.max(0, ...timing.storedMs.map((ms) => ms ?? 0)))
      }
    }
    const lagMs = (this.lagMs = percentile(slowest, 0.99))
    this.callers = calling.map((source, index) => {
      const isQuiet = ({ key, atMs }: Probe): boolean => !this.#hasWriteNear(key, atMs - source.aheadMs, lagMs)
      return new SampledCaller(source, index, lists, isQuiet)
    })
    for (const caller of this.callers) {
      for (const read of caller.source.sample.reads) callsOf(read.key).push({ kind: 'read', ...callOf(read, caller) })
      for (const [key, write] of writesOf(caller, lists)) callsOf(key).push(write)
    }
    this.keys = keys
    this.judgedFromMs = this.lagMs + Math.max(...writing.map((one) => one.sample.fromMs - one.aheadMs + one.errorMs))
    this.judgedUntilMs = Math.min(...writing.map((one) => one.sample.completeUntilMs - one.aheadMs - one.errorMs))
  }

  /**
   * Counts the probes, and those that found different copies although no sampled write was under way. A replica has missed an
   * earlier write then, or a process writes that took no sample.
   */
  unexplained(): { readonly probes: number; readonly differing: number } {
    const nearMs = EXPLAINED_LAGS * this.lagMs + EXPLAINED_MS
    let [probes, differing] = [0, 0]
    for (const { source } of this.callers) {
      for (const probe of source.sample.probes) {
        const atMs = probe.atMs - source.aheadMs
        if (atMs < this.judgedFromMs + nearMs || atMs > this.judgedUntilMs - nearMs) continue
        probes++
        if (probe.differs && !this.#hasWriteNear(probe.key, atMs, nearMs)) differing++
      }
    }
    return { probes, differing }
  }

  #hasWriteNear(key: number, atMs: number, nearMs: number): boolean {
    return this.#writtenAtMs.get(key)?.some((writtenAtMs) => Math.abs(writtenAtMs - atMs) < nearMs) === true
  }
}

/** The time from the request to a replica until it has stored the write. */
export function legMs({ first, dotMs, storedMs }: WriteTiming, position: number): number {
  return Math.max(0, (storedMs[position] ?? Infinity) - (position === first ? 0 : dotMs))
}

function listOf(key: number, lists: readonly PreferenceList[]): PreferenceList {
  return lists[partitionIn(key)] as PreferenceList
}

function callOf({ atMs, level, timeoutMs }: SampledRead, caller: SampledCaller): Omit<ObservedRead, 'kind'> {
  return { caller, atMs: atMs - caller.source.aheadMs, level: caller.source.sample.levels[level - 1], timeoutMs }
}

/** With their keys. A write that was folded borrows the timing of its key's nearest write that was sent. */
function* writesOf(
  caller: SampledCaller,
  lists: readonly PreferenceList[],
): Generator<readonly [number, ObservedWrite]> {
  const { writes } = caller.source.sample
  const latest = new Map<number, WriteTiming>()
  for (const { key, timing } of writes) if (timing !== undefined && !latest.has(key)) latest.set(key, timing)
  for (const write of writes) {
    const { key, kind, clockMs } = write
    if (write.timing !== undefined) latest.set(key, write.timing)
    const known = latest.get(key)
    if (known === undefined) continue
    const timing = known.storedMs.some((ms) => ms !== undefined)
      ? known
      : usualTiming(known, caller, listOf(key, lists))
    yield [key, { kind, clockMs, timing, ...callOf(write, caller) }]
  }
}

/** A write that found no quorum has sent nothing. With a smaller one, the replicas that it reached would have answered as usual. */
function usualTiming({ usable }: WriteTiming, caller: SampledCaller, { replicas }: PreferenceList): WriteTiming {
  const storedMs = replicas.map((member, position) => (usable & (1 << position) ? caller.storeMs(member) : undefined))
  return { usable, first: undefined, dotMs: 0, storedMs }
}

function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * values.length)] ?? 0
}
