/** Runs a program on real nodes in a virtual world, and records what its callers see. */
import { setTimeout as sleep } from 'node:timers/promises'
import { once } from '../../src/adapters/schedule.ts'
import { QuorateError, type ReplicatedMap, type Store } from '../../src/index.ts'
import { runVirtual } from '../../src/tools/virtual/world.ts'
import { Fleet, MACHINES, REPLICAS, type MachineName, type ReplicaId } from './fleet.ts'
import { MAPS, type Call, type Fault, type MapName, type Program } from './programs.ts'

export const KEY = 'key'
export const MAP_NAMES = Object.keys(MAPS) as MapName[]
const BRIEF_MS = 2_000
/** Far beyond the time limit of any call. */
const HANG_MS = 60_000

export interface Recorded {
  readonly by: MachineName
  readonly call: Call
  /** Unique. A `set` writes it, and an update appends it. */
  readonly name: string
  readonly beganAtMs: number
  endedAtMs: number
  /** `open` until it ends, and for good if its process was killed. */
  outcome: 'ok' | 'none' | 'unknown' | 'open'
  result?: unknown
  error?: unknown
  isKilled?: boolean
}

export interface Observed {
  readonly calls: readonly Recorded[]
  /** After all faults have healed: the entries of each map through each process, and as watchers know them. */
  readonly entries: Readonly<Record<MapName, readonly Record<string, string>[]>>
  readonly watched: Readonly<Record<MapName, { readonly live: object; readonly resumed: object }>>
  readonly count: number
  readonly tags: ReadonlySet<string>
  readonly accounts: readonly (number | undefined)[]
  /** The due times for which the scheduled job began. */
  readonly dues: readonly number[]
}

const mapIn = (store: Store, name: MapName): ReplicatedMap<string> => store.map<string>(name, MAPS[name])
const accountsIn = (store: Store): ReplicatedMap<number> => store.map<number>('accounts', MAPS.led)

function carryOut(store: Store, { call, name }: Recorded): Promise<unknown> {
  const append = (value = 'none'): string => `${value}+${name}`
  switch (call.kind) {
    case 'get':
      return mapIn(store, call.map).get(KEY)
    case 'set':
      return mapIn(store, call.map).set(KEY, name)
    case 'set-brief':
      return mapIn(store, call.map).set(name, name, { ttlMs: BRIEF_MS })
    case 'delete':
      return mapIn(store, call.map).delete(KEY)
    case 'update':
      return mapIn(store, call.map).update(KEY, append)
    case 'slow-update':
      return mapIn(store, call.map).update(KEY, (value) => sleep(15, append(value)))
    case 'count':
      return store.map('counts', { type: 'counter' }).add(KEY, 1)
    case 'tag':
      return store.map<string>('tags', { type: 'set' }).add(KEY, name)
    case 'transfer':
      return accountsIn(store).transact(['from', 'to'], ([from = 0, to = 0]) => [from - 1, to + 1])
    case 'lock':
      return store.withLock('lock', ({ token }) => sleep(5, token), { timeoutMs: 20_000 })
    case 'alter':
      return store.alterKeyspace('plain', { r: 1, w: 3 }).then(() => store.alterKeyspace('plain', { r: 2, w: 2 }))
  }
}

/** Keeps a copy of a map from its changes, as a cache would. */
class Mirror {
  readonly entries = new Map<string, string>()
  #cursor: string | undefined

  /** Goes on from where it stopped. */
  async follow(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    for await (const change of map.changes({ signal, ...(this.#cursor !== undefined && { since: this.#cursor }) })) {
      if (change.kind === 'gap') this.entries.clear()
      else if (change.kind === 'set') this.entries.set(change.key, change.value)
      else if (change.kind === 'delete') this.entries.delete(change.key)
      this.#cursor = change.cursor
    }
  }
}

class Run {
  readonly #fleet: Fleet
  readonly #calls: Recorded[] = []
  readonly #dues: number[] = []
  /** Replicas that are being restarted. */
  readonly #away = new Map<ReplicaId, Promise<void>>()

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  async play({ steps }: Program): Promise<Observed> {
    const { world } = this.#fleet
    const client = this.#fleet.store('client')
    await Promise.all(MAP_NAMES.map((name) => mapIn(client, name).get(KEY)))
    const [interrupt, end] = [new AbortController(), new AbortController()]
    const mirrors = MAP_NAMES.map((name) => ({
      name,
      map: mapIn(client, name),
      live: new Mirror(),
      resumed: new Mirror(),
    }))
    const following = mirrors.flatMap(({ map, live, resumed }) => [
      live.follow(map, end.signal),
      resumed.follow(map, interrupt.signal),
    ])
    const jobs = (['a', 'client'] as const).map((name) => this.#schedule(name))
    for (const [index, step] of steps.entries()) {
      if (step.afterMs > 0) await sleep(step.afterMs)
      if ('fault' in step) this.#strike(step.fault)
      else this.#begin(step.by, step.call, `v${index}`)
    }
    await sleep(300)
    interrupt.abort()
    for (const job of jobs) void job.close()
    this.#heal()
    await Promise.all(this.#away.values())
    const isOpen = ({ outcome, isKilled }: Recorded): boolean => outcome === 'open' && isKilled !== true
    for (const endMs = world.elapsedMs + HANG_MS; this.#calls.some(isOpen) && world.elapsedMs < endMs;) await sleep(50)
    await this.#fleet.whole()
    await sleep(BRIEF_MS + 500)
    // Writes that failed below their level are settled by a read of all replicas.
    await mapIn(client, 'plain').get(KEY, { level: 'all' })
    const observed = await this.#observe()
    following.push(...mirrors.map(({ map, resumed }) => resumed.follow(map, end.signal)))
    await sleep(2_000)
    end.abort()
    await Promise.all(following)
    const watched = mirrors.map(({ name, live, resumed }) => {
      return [name, { live: Object.fromEntries(live.entries), resumed: Object.fromEntries(resumed.entries) }]
    })
    return { ...observed, watched: Object.fromEntries(watched) as Observed['watched'] }
  }

  #schedule(name: MachineName): ReturnType<typeof once> {
    const job = ({ due }: { readonly due: Date }): number => this.#dues.push(due.getTime())
    return this.#fleet.world
      .machine(name)
      .run(() => once(this.#fleet.store(name), 'job', { every: 700, onError: () => {} }, job))
  }

  #begin(by: MachineName, call: Call, name: string): void {
    const { world } = this.#fleet
    if (by !== 'client' && this.#away.has(by)) return
    const recorded: Recorded = { by, call, name, beganAtMs: world.elapsedMs, endedAtMs: Infinity, outcome: 'open' }
    this.#calls.push(recorded)
    const ended = (how: Partial<Recorded>): void => {
      if (recorded.isKilled !== true) Object.assign(recorded, how, { endedAtMs: world.elapsedMs })
    }
    const failed = (error: unknown): void => {
      ended({ error, outcome: error instanceof QuorateError && error.outcome === 'none' ? 'none' : 'unknown' })
    }
    // From a timer of that machine, so that a process which is paused makes no call.
    const made = (): void =>
      void carryOut(this.#fleet.store(by), recorded).then((result) => ended({ result, outcome: 'ok' }), failed)
    world.machine(by).run(() => setImmediate(made))
  }

  #strike(fault: Fault): void {
    const { world } = this.#fleet
    switch (fault.kind) {
      case 'slow':
        return world.network.slow(fault)
      case 'skew':
        return world.machine(fault.machine).clock.setOffset(fault.aheadMs)
      case 'cut':
        return world.network.cut(fault)
      case 'isolate':
        return world.network.partition(
          [fault.replica],
          MACHINES.filter((name) => name !== fault.replica),
        )
      case 'pause':
        return world.machine(fault.replica).pause()
      case 'heal':
        return this.#heal()
      default:
        if (this.#away.has(fault.replica)) return
        this.#away.set(
          fault.replica,
          this.#restart(fault.replica, fault.kind).finally(() => this.#away.delete(fault.replica)),
        )
    }
  }

  async #restart(id: ReplicaId, how: 'crash' | 'drain'): Promise<void> {
    const machine = this.#fleet.world.machine(id)
    if (how === 'drain') await machine.run(() => this.#fleet.node(id).drain())
    // A call that the drain has ended may still be on its way to the caller.
    await sleep(how === 'drain' ? 50 : 0)
    machine.crash()
    for (const call of this.#calls) if (call.by === id && call.outcome === 'open') call.isKilled = true
    await sleep(200)
    await this.#fleet.open(id)
  }

  #heal(): void {
    this.#fleet.world.network.heal()
    for (const id of REPLICAS) this.#fleet.world.machine(id).resume()
  }

  async #observe(): Promise<Omit<Observed, 'watched'>> {
    const client = this.#fleet.store('client')
    // A leader may have to be elected first.
    const patiently = { timeoutMs: 30_000 }
    const entries = { plain: [], registers: [], led: [] } as Record<MapName, Record<string, string>[]>
    for (const name of MAP_NAMES) {
      for (const by of ['client', 'b'] as const) {
        const found: Record<string, string> = {}
        for await (const [key, value] of mapIn(this.#fleet.store(by), name).entries(patiently)) found[key] = value
        entries[name].push(found)
      }
    }
    const accounts = await accountsIn(client).transact(['from', 'to'], () => {}, patiently)
    const count = await client.map('counts', { type: 'counter' }).get(KEY, { level: 'all' })
    const tags = await client.map<string>('tags', { type: 'set' }).get(KEY, { level: 'all' })
    return { calls: this.#calls, entries, count, tags, accounts, dues: this.#dues }
  }
}

export function run(program: Program): Promise<Observed> {
  return runVirtual({ seed: program.seed }, async (world) => {
    world.network.setLatency({ minMs: 0.2, maxMs: 9 })
    return new Run(await Fleet.start(world)).play(program)
  })
}
