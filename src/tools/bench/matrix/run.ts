/**
 * One run of a cell through the public API: loading, calls, faults, healing, and final reads. It is the same in virtual time, on
 * replica processes and on a running cluster.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Random } from '../../../core/base/random.ts'
import type { Client } from '../../../index.ts'
import type { HistoryLine } from '../../check/history/history.ts'
import { CALLS_MAX, USUAL_PACE } from '../report/options.ts'
import type { CallerKind } from '../report/section.ts'
import { Log, namesOf, nowNs, numberOf, type CallSeen, type Handles } from '../harness/caller.ts'
import { followUpsOf, type FollowUps } from './follow-ups.ts'
import { drive, type Pace } from './pace.ts'
import type { Profile } from './profiles.ts'
import { opensKeyspace, optionsOf, type Setting } from './settings.ts'
import type { Situation } from './situations.ts'
import { handlesOf, UNMEASURED, type OpenStation, type Opening, type Station } from '../harness/station.ts'
import { Steps, takes, type Workload } from './workloads.ts'

/** One combination of the matrix. */
export interface Cell {
  readonly setting: Setting
  readonly profile: Profile
  readonly situation: Situation
  readonly workload: Workload
  readonly caller: CallerKind
}

/** A cluster to measure. */
export interface Target {
  /** It loads the keys, and reads them at the end. No fault hits it. */
  readonly loader: Client
  readonly stations: readonly Station[]
  /** The stations that the fault will kill. They open the keyspace, and make no measured call. */
  readonly doomed?: ReadonlySet<Station>
  /** The name of a keyspace that does not exist yet. */
  readonly keyspace: string
  /** It applies where the workload names none. */
  readonly usualPace: Pace
  /** The time between the last call and the final reads. */
  readonly settleMs: number
  readonly sleep: (ms: number) => Promise<void>
  /** Omitted for a cluster that takes no faults. `heal` ends a partition. */
  readonly faults?: Readonly<Record<'slow' | 'dead' | 'partition' | 'heal', () => Promise<void> | void>>
  /** Ends the run, whose record then has the calls so far and no final reads. Before the first call or the fault, it rejects. */
  readonly signal?: AbortSignal | undefined
}

/** What the store itself says about the quorums of a setting, before any fault. */
export interface Quorums {
  readonly n: number
  /** The number of zones that the replicas are in. */
  readonly zones: number
  /** Whether each read overlaps each write. */
  readonly isStrict: boolean
  /** The fewest replicas that had a write when it was acknowledged. */
  readonly copiesMin: number
  /** The number of replicas that may fail, whichever they are. */
  readonly survives: { readonly read: number; readonly write: number }
  /** Whether any one zone may be lost. Omitted with a single zone. */
  readonly survivesZone?: { readonly read: boolean; readonly write: boolean }
}

/** The record of one run. Times are nanoseconds of the history's clock. */
export interface Observed {
  readonly history: readonly HistoryLine[]
  readonly calls: readonly CallSeen[]
  readonly isCp: boolean
  /** How the history is judged. A map returns one value, as `lww` does. */
  readonly conflicts: 'siblings' | 'lww'
  /** With `lww`, writes that are closer than this may be stamped in either order. */
  readonly skewMs: number
  readonly counts: Readonly<
    Record<'conflicts' | 'siblingReads' | 'siblingsMax' | 'readRepairs' | 'keysUnread', number>
  > &
    FollowUps
  readonly quorums: Quorums
  readonly pace: Pace
  /** The number of nodes or clients that made calls. */
  readonly callers: number
  /** The time at which clients began to work. */
  readonly startNs: number
  /** The time of healing, if clients still worked then. */
  readonly healedNs: number | undefined
  /** The time at which their last calls had ended. */
  readonly endNs: number
}

export const CLIENT_IDS = ['client1', 'client2', 'client3'] as const
export const LOADER_ID = 'loader'
const BATCH = { keys: 100, bytes: 2 ** 20 } as const
/** The name of each key's first value. */
export const LOADED = 'load'
const LOADED_PAUSE_MS = 200

/** About how many calls a run makes in virtual time. Without a rate, a call is taken to last a millisecond. */
export function callsOf({ workload, situation }: Cell): number {
  const { inFlight, durationMs = situation.durationMs } = workload
  const { rate = inFlight === undefined ? USUAL_PACE.rate : 1000 * inFlight } = workload
  return durationMs === undefined ? USUAL_PACE.calls : Math.min(CALLS_MAX, (rate * durationMs) / 1000)
}

/** Timers have whole milliseconds. This one rather ends early, since its lateness would count as the store's. */
export async function realSleep(ms: number, signal?: AbortSignal): Promise<void> {
  if (ms > 1) await pause(Math.max(1, ms - 1), undefined, { signal }).catch(() => {})
}

export function play(cell: Cell, target: Target, seed: number): Promise<Observed> {
  return new Run(cell, target).play(new Random(seed))
}

class Run {
  readonly #cell: Cell
  readonly #target: Target
  readonly #opening: Opening
  readonly #loader: Handles
  readonly #isCp: boolean
  readonly #log = new Log()

  constructor(cell: Cell, target: Target) {
    const { setting, workload } = cell
    this.#cell = cell
    this.#target = target
    this.#isCp = setting.keyspace.mode === 'cp'
    this.#opening = {
      keyspace: target.keyspace,
      options: optionsOf(setting),
      isKeyspace: opensKeyspace(setting),
      valueBytes: workload.valueBytes,
    }
    this.#loader = handlesOf(target.loader, this.#opening)
  }

  async play(random: Random): Promise<Observed> {
    const { workload, situation, setting } = this.#cell
    const { sleep, signal, faults, settleMs } = this.#target
    const [log, isCp] = [this.#log, this.#isCp]
    const steps = new Steps(workload, random.fork())
    const stations = await this.#open()
    const copiesMin = await this.#load(steps.keys)
    const loadedNs = nowNs()
    await sleep(LOADED_PAUSE_MS)
    const quorums = { isStrict: stations.every(({ isStrict }) => isStrict), copiesMin, ...this.#margins() }
    const clients = stations.map(({ newCaller }) => newCaller)
    const pace = this.#pace()
    const startNs = nowNs()
    const [healedNs, endNs] = await Promise.all([
      this.#trouble(),
      drive(pace, { clients, steps, random, sleep, signal }).then(nowNs),
    ])
    for (const station of stations) await station.finish()
    if (log.calls.length === 0 || endNs - startNs < 1e6 * situation.fromMs) signal?.throwIfAborted()
    const shortened = signal?.aborted === true && { durationMs: Math.round((endNs - startNs) / 1e6), calls: undefined }
    if (situation.trouble === 'partition') await faults?.heal()
    await sleep(settleMs)
    const { finals, keysUnread } = await this.#finals()
    const visited = situation.trouble === 'none' ? stations : []
    const followUps = await followUpsOf({ stations: visited, random, sleep, signal })
    const timeOf = (line: HistoryLine): number => ('time' in line ? line.time : 0)
    return {
      history: [...this.#loads(loadedNs), ...log.history.toSorted((a, b) => timeOf(a) - timeOf(b)), ...finals],
      calls: log.calls,
      isCp,
      conflicts: opensKeyspace(setting) ? 'siblings' : 'lww',
      skewMs: optionsOf(setting)['conflicts'] === 'lww' ? 1 : 0,
      counts: { ...log.counts, keysUnread, ...followUps },
      quorums,
      pace: { ...pace, ...shortened },
      callers: stations.length,
      startNs,
      healedNs,
      endNs,
    }
  }

  #pace(): Pace {
    const { usualPace } = this.#target
    const { workload, situation } = this.#cell
    const { inFlight, rate = inFlight === undefined ? usualPace.rate : undefined } = workload
    const durationMs = workload.durationMs ?? situation.durationMs ?? usualPace.durationMs
    return { rate, inFlight, durationMs, calls: durationMs === undefined ? usualPace.calls : undefined }
  }

  /** Returns the stations that make calls. */
  async #open(): Promise<OpenStation[]> {
    const { stations, doomed } = this.#target
    const calling: OpenStation[] = []
    for (const station of stations) {
      const opened = await station(this.#opening, this.#log)
      if (doomed?.has(station) !== true) calling.push(opened)
    }
    return calling
  }

  #margins(): Pick<Quorums, 'n' | 'zones' | 'survives' | 'survivesZone'> {
    const { setting, workload } = this.#cell
    const { definition, margins: { read = -1, write = -1 } = {} } = this.#health()
    const both = Math.min(read, write)
    const cpRead = setting.stale === true ? definition.n - 1 : both
    const survives = { read: this.#isCp ? cpRead : read, write: this.#isCp || takes(workload, 'modify') ? both : write }
    const zones = new Set(this.#target.loader.members().map(({ zone }) => zone)).size
    const survived = this.#target.loader.survival(definition)?.zones
    if (survived === undefined) return { n: definition.n, zones, survives }
    const [reads, writes] = [survived.reads.length === zones, survived.writes.length === zones]
    const survivesZone = { read: reads, write: writes && (reads || !takes(workload, 'modify')) }
    return { n: definition.n, zones, survives, survivesZone }
  }

  /** Writes each key once, and returns the fewest copies that a write waited for. */
  async #load(all: readonly string[]): Promise<number> {
    const value = LOADED.padEnd(this.#cell.workload.valueBytes)
    let copiesMin = Infinity
    for (const keys of this.#batches(all)) {
      const receipts = await this.#loader.map.setMany(
        keys.map((key) => [key, value] as const),
        UNMEASURED,
      )
      for (const { reached } of receipts.results.values()) copiesMin = Math.min(copiesMin, reached)
    }
    return copiesMin
  }

  #health(): ReturnType<Client['health']>['keyspaces'][number] {
    const { loader, keyspace } = this.#target
    const health = loader.health().keyspaces.find(({ definition }) => definition.name === keyspace)
    if (health === undefined) throw new Error(`the keyspace ${keyspace} was dropped during the run`)
    return health
  }

  /** Injects the fault of the situation. Returns the time of healing, if it heals. */
  async #trouble(): Promise<number | undefined> {
    const { trouble, fromMs, forMs } = this.#cell.situation
    const { faults, sleep, signal } = this.#target
    if (trouble === 'none') return undefined
    if (faults === undefined) throw new Error('this cluster takes no faults')
    await sleep(fromMs)
    if (signal?.aborted === true) return undefined
    await faults[trouble]()
    if (forMs === Infinity) return undefined
    await sleep(forMs)
    await faults.heal()
    return nowNs()
  }

  *#batches(keys: readonly string[]): Generator<readonly string[]> {
    const size = Math.min(BATCH.keys, Math.ceil(BATCH.bytes / this.#cell.workload.valueBytes))
    for (let from = 0; from < keys.length && this.#target.signal?.aborted !== true; from += size)
      yield keys.slice(from, from + size)
  }

  #usedKeys(): string[] {
    return [...new Set(this.#log.history.flatMap((line) => ('key' in line ? [line.key] : [])))]
  }

  /** The history needs the first value only of the keys that the calls have used. */
  #loads(time: number): HistoryLine[] {
    const [f, process] = [this.#isCp ? 'write' : 'put', this.#log.nextProcess()]
    return this.#usedKeys()
      .filter((key) => numberOf(key) < this.#cell.workload.keys)
      .flatMap((key) => ['invoke', 'ok'].map((type) => ({ type, f, process, key, time, value: LOADED }) as HistoryLine))
  }

  /** Reads each key that the calls have used from all replicas that are left. */
  async #finals(): Promise<{ readonly finals: HistoryLine[]; readonly keysUnread: number }> {
    const { map, keyspace } = this.#loader
    const level = this.#isCp ? 'linearizable' : Math.max(1, 1 + (this.#health().margins?.one ?? 0))
    const used = this.#usedKeys()
    const finals: HistoryLine[] = []
    const options = { ...UNMEASURED, level }
    for (const keys of this.#batches(used)) {
      const values = keyspace === undefined ? await map.getMany(keys, options) : undefined
      const read = async (key: string): Promise<void> => {
        const found = keyspace === undefined ? [values?.get(key)] : (await keyspace.get(key, options)).siblings
        finals.push({ type: 'final', replica: 'all', key, value: namesOf(found) })
      }
      await Promise.allSettled(keys.map(read))
    }
    return { finals, keysUnread: used.length - finals.length }
  }
}
