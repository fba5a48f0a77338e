/** Runs a program on real nodes in a virtual world, and records what its callers see. */
import { setTimeout as sleep } from 'node:timers/promises'
import { once } from '../../src/adapters/schedule.ts'
import { QuorateError, type ReplicatedMap } from '../../src/index.ts'
import { runVirtual } from '../../src/tools/virtual/world.ts'
import { Fleet, MACHINES, NEWCOMERS, type MachineName, type ReplicaId } from './fleet.ts'
import { accountsIn, BRIEF_MS, carryOut, KEY, mapIn, mergedIn } from './calls.ts'
import { MAPS, type Call, type Fault, type MapName, type Program } from './programs.ts'

/** Far beyond the time limit of any call. */
const HANG_MS = 60_000
/** A leader may have to be elected first. */
const PATIENTLY = { timeoutMs: 30_000 }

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
  /** After all faults have healed: the entries of each map that was used, through two processes and as watchers know them. */
  readonly maps: ReadonlyMap<MapName, Readonly<Record<string, Record<string, string>>>>
  readonly count: number
  readonly tags: ReadonlySet<string>
  readonly accounts: readonly (number | undefined)[]
  readonly merged: readonly string[]
  readonly notes: readonly string[]
  readonly hasLostDisk: boolean
  /** The due times for which the scheduled job began. */
  readonly dues: readonly number[]
}

/** Keeps a copy of a map from its changes, as a cache would. */
class Mirror {
  readonly entries = new Map<string, string>()
  #cursor: string | undefined

  /** Goes on from where it stopped. A watcher needs a quorum to begin, and only then outlasts faults. */
  async follow(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    try {
      await this.#follow(map, signal)
    } catch (error) {
      const isUnavailable = error instanceof QuorateError && error.code === 'QUORATE_UNAVAILABLE'
      if (!isUnavailable || this.#cursor !== undefined) throw error
      await this.follow(map, signal)
    }
  }

  async #follow(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    for await (const change of map.changes({ signal, ...(this.#cursor !== undefined && { since: this.#cursor }) })) {
      if (change.kind === 'gap') this.entries.clear()
      else if (change.kind === 'set') this.entries.set(change.key, change.value)
      else if (change.kind === 'delete') this.entries.delete(change.key)
      this.#cursor = change.cursor
    }
  }
}

type Absence = 'crash' | 'drain' | 'wipe' | 'removed' | 'new'

class Run {
  readonly #fleet: Fleet
  readonly #calls: Recorded[] = []
  readonly #dues: number[] = []
  /** Replicas that are being restarted. */
  readonly #away = new Map<ReplicaId, Promise<void>>()

  readonly #jobs = new Map<MachineName, ReturnType<typeof once>>()
  readonly #pendingRequests: Promise<void>[] = []
  /** Whether anything but a change of the members has happened. */
  #hasFaults = false
  #hasLostDisk = false
  /** Whether a member that makes calls was left out of a target. It may take along what only it has, as a lost disk does. */
  #hasLostMember = false
  /** The last target. */
  #members: readonly ReplicaId[] | undefined

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    fleet.onRemoved = (id) => this.#keepAway(id, 'removed')
  }

  async play({ steps }: Program): Promise<Observed> {
    const client = this.#fleet.store('client')
    const names = [...new Set(steps.flatMap((step) => ('call' in step && 'map' in step.call ? [step.call.map] : [])))]
    await Promise.all([...names, 'plain' as const].map((name) => mapIn(client, name).get(KEY)))
    const [interrupt, end] = [new AbortController(), new AbortController()]
    const mirrors = names.map((name) => ({ name, map: mapIn(client, name), live: new Mirror(), resumed: new Mirror() }))
    const following = mirrors.flatMap(({ map, live, resumed }) => [
      live.follow(map, end.signal),
      resumed.follow(map, interrupt.signal),
    ])
    for (const [index, step] of steps.entries()) {
      if (step.afterMs > 0) await sleep(step.afterMs)
      if ('fault' in step) this.#strike(step.fault)
      else this.#begin(step.by, step.call, `v${index}`)
    }
    await sleep(300)
    interrupt.abort()
    await this.#settle(names)
    const [read, observed] = [await Promise.all(names.map((name) => this.#entries(name))), await this.#observe()]
    following.push(...mirrors.map(({ map, resumed }) => resumed.follow(map, end.signal)))
    await sleep(2_000)
    end.abort()
    await Promise.all(following)
    const maps = mirrors.map(({ name, live, resumed }, at) => {
      const watched = { live: Object.fromEntries(live.entries), resumed: Object.fromEntries(resumed.entries) }
      return [name, { ...read[at], ...watched }] as const
    })
    return { ...observed, maps: new Map(maps) }
  }

  /** Heals all faults, and waits until calls have ended, hints are delivered and brief values have expired. */
  async #settle(names: readonly MapName[]): Promise<void> {
    const { world } = this.#fleet
    for (const job of this.#jobs.values()) void job.close()
    this.#heal()
    await this.#reachMembers()
    const isOpen = ({ outcome, isKilled }: Recorded): boolean => outcome === 'open' && isKilled !== true
    const hasHints = (id: ReplicaId): boolean =>
      Object.values(this.#fleet.node(id).health().hintBytes).some((bytes) => bytes > 0)
    const isBusy = (): boolean => this.#calls.some(isOpen) || this.#fleet.ids.some(hasHints)
    for (const endMs = world.elapsedMs + HANG_MS; isBusy() && world.elapsedMs < endMs;) await sleep(50)
    await this.#fleet.whole()
    await sleep(this.#has('set-brief') ? BRIEF_MS + 500 : 500)
    // Writes that failed below their level are settled by a read of all replicas.
    for (const name of names.filter((one) => !('mode' in MAPS[one]))) {
      await mapIn(this.#fleet.store('client'), name).get(KEY, { level: 'all' })
    }
  }

  /** Earlier wishes have ended by then, so this one is the last. */
  async #reachMembers(): Promise<void> {
    const members = this.#members
    if (members !== undefined) {
      await Promise.all(this.#pendingRequests)
      const reach = (): Promise<void> => this.#fleet.store('client').setMembers(members, { timeoutMs: HANG_MS })
      await reach().catch(async (error: unknown) => {
        // The manual refuses to remove members that may have the only copies and cannot be reached. Links take time to come back.
        if (!this.#hasFaults || !String(error).includes('may be on none of the members that are left')) throw error
        await this.#fleet.linked(() => this.#fleet.ids.filter((id) => !this.#away.has(id)))
        await reach()
      })
      // Those that were removed hear of it.
      await sleep(3_000)
    }
    while (this.#away.size > 0) await Promise.all(this.#away.values())
  }

  #setMembers(ids: readonly ReplicaId[]): void {
    const client = this.#fleet.store('client')
    this.#members = ids
    this.#hasLostMember ||= MACHINES.some((name) => name !== 'client' && !ids.includes(name))
    for (const id of ids.filter((one) => !this.#fleet.ids.includes(one))) this.#keepAway(id, 'new')
    const wish = this.#fleet.world.machine('client').run(() => client.setMembers(ids, { timeoutMs: 2_000 }))
    this.#pendingRequests.push(
      wish.catch((error: unknown) => {
        if (!(error instanceof QuorateError)) throw error
      }),
    )
  }

  #keepAway(id: ReplicaId, how: Absence): void {
    if (this.#away.has(id)) return
    // The client's machine never crashes.
    const back = this.#fleet.world
      .machine('client')
      .run(() => (how === 'new' ? this.#fleet.open(id) : this.#restart(id, how)))
    this.#away.set(
      id,
      back.finally(() => this.#away.delete(id)),
    )
  }

  #has(...kinds: readonly Call['kind'][]): boolean {
    return this.#calls.some(({ call }) => kinds.includes(call.kind))
  }

  #schedule(name: MachineName): void {
    const job = ({ due }: { readonly due: Date }): number => this.#dues.push(due.getTime())
    if (!this.#jobs.has(name))
      this.#jobs.set(name, once(this.#fleet.store(name), 'job', { every: 700, onError: () => {} }, job))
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
    const made = (): void => {
      if (call.kind === 'job') this.#schedule(by)
      void carryOut(this.#fleet.store(by), call, name).then((result) => ended({ result, outcome: 'ok' }), failed)
    }
    world.machine(by).run(() => setImmediate(made))
  }

  #strike(fault: Fault): void {
    const { world } = this.#fleet
    this.#hasFaults ||= fault.kind !== 'members'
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
          [...MACHINES, ...NEWCOMERS].filter((name) => name !== fault.replica),
        )
      case 'pause':
        return world.machine(fault.replica).pause()
      case 'heal':
        return this.#heal()
      case 'members':
        return this.#setMembers(fault.ids)
      default:
        return this.#keepAway(fault.replica, fault.kind)
    }
  }

  async #restart(id: ReplicaId, how: Absence): Promise<void> {
    const machine = this.#fleet.world.machine(id)
    if (how === 'drain') await machine.run(() => this.#fleet.node(id).drain())
    // A call that the drain has ended may still be on its way to the caller.
    await sleep(how === 'drain' || how === 'removed' ? 50 : 0)
    machine.crash()
    this.#jobs.delete(id)
    // A write at `quorum` survives the loss of one disk.
    if (how === 'wipe' && !this.#hasLostDisk) machine.disk.remove('data')
    if (how === 'removed') this.#fleet.forget(id)
    this.#hasLostDisk ||= how === 'wipe'
    for (const call of this.#calls) if (call.by === id && call.outcome === 'open') call.isKilled = true
    await sleep(200)
    await this.#fleet.open(id)
  }

  #heal(): void {
    this.#fleet.world.network.heal()
    for (const id of this.#fleet.ids) this.#fleet.world.machine(id).resume()
  }

  async #entries(name: MapName): Promise<Record<string, Record<string, string>>> {
    const through = async (by: MachineName): Promise<Record<string, string>> =>
      Object.fromEntries(await listOf(mapIn(this.#fleet.store(by), name).entries(PATIENTLY)))
    return { client: await through('client'), node: await through('b') }
  }

  async #observe(): Promise<Omit<Observed, 'maps'>> {
    const client = this.#fleet.store('client')
    const all = { level: 'all' }
    const has = this.#has.bind(this)
    // A handle that was made before its process has heard of a drop fails.
    const notes = (): Promise<string[]> => listOf(client.map('notes').keys(all))
    return {
      calls: this.#calls,
      accounts: has('transfer') ? await accountsIn(client).transact(['from', 'to'], () => {}, PATIENTLY) : [],
      count: has('count') ? await client.map('counts', { type: 'counter' }).get(KEY, all) : 0,
      tags: has('tag', 'tag-many') ? await client.map<string>('tags', { type: 'set' }).get(KEY, all) : new Set(),
      merged: has('merge') ? ((await mergedIn(client).get(KEY, all)) ?? []) : [],
      notes: has('note')
        ? await notes().catch((error: Error) => (isDropped(error) ? notes() : Promise.reject(error)))
        : [],
      hasLostDisk: this.#hasLostDisk || this.#hasLostMember,
      dues: this.#dues,
    }
  }
}

export function isDropped(error: unknown): boolean {
  return error instanceof QuorateError && error.code === 'QUORATE_KEYSPACE_DROPPED'
}

async function listOf<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = []
  for await (const item of items) list.push(item)
  return list
}

export function run(program: Program): Promise<Observed> {
  return runVirtual({ seed: program.seed }, async (world) => {
    world.network.setLatency({ minMs: 0.2, maxMs: 9 })
    return new Run(await Fleet.start(world)).play(program)
  })
}
