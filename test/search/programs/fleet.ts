/** Nodes and a client, each on a machine of its own in a virtual world. Three nodes begin by default, and five can be members. */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, openNode, QuorateError, type CoreOptions, type Node, type Store } from '../../../src/index.ts'
import type { VirtualWorld } from '../../../src/tools/virtual/world.ts'

export const REPLICAS = ['a', 'b', 'c'] as const
export const NEWCOMERS = ['d', 'e'] as const
export const MACHINES = [...REPLICAS, 'client'] as const
export type ReplicaId = (typeof REPLICAS | typeof NEWCOMERS)[number]
export type MachineName = ReplicaId | 'client'

export const URLS = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002', c: 'ws://127.0.0.1:7003' } as const
const ALL_URLS = { ...URLS, d: 'ws://127.0.0.1:7004', e: 'ws://127.0.0.1:7005' } as const

export interface FleetOptions {
  readonly founders?: readonly ReplicaId[]
  readonly isInMemory?: boolean
  /** For every process. */
  readonly options?: CoreOptions
  /** Called as soon as a process is open. */
  readonly onOpened?: (name: MachineName, store: Store) => void
}

export class Fleet {
  readonly world: VirtualWorld
  /** Called when a node stops because it was removed. */
  onRemoved: (id: ReplicaId) => void = () => {}
  readonly #stores = new Map<MachineName, Store>()
  /** Those that are started with `join`. */
  readonly #joining = new Set<ReplicaId>([...REPLICAS, ...NEWCOMERS])
  readonly #founders: Readonly<Record<string, string>>
  readonly #given: FleetOptions

  private constructor(world: VirtualWorld, founders: readonly ReplicaId[], given: FleetOptions) {
    this.world = world
    this.#given = given
    this.#founders = Object.fromEntries(founders.map((id) => [id, ALL_URLS[id]]))
    for (const id of founders) this.#joining.delete(id)
  }

  /** Resolves once every process reaches every replica, and all of them serve. */
  static async start(world: VirtualWorld, given: FleetOptions = {}): Promise<Fleet> {
    const { founders = REPLICAS, options } = given
    const fleet = new Fleet(world, founders, given)
    for (const id of fleet.#joining) world.machine(id)
    await Promise.all(founders.map((id) => fleet.open(id)))
    fleet.#opened('client', await world.machine('client').run(() => connect({ replicas: fleet.#founders, ...options })))
    await fleet.whole()
    return fleet
  }

  store(name: MachineName): Store {
    return this.#stores.get(name) as Store
  }

  node(id: ReplicaId): Node {
    return this.store(id) as Node
  }

  /** The nodes that were started. */
  get ids(): readonly ReplicaId[] {
    return [...REPLICAS, ...NEWCOMERS].filter((id) => this.#stores.has(id))
  }

  /** Starts the node of a replica over its data; one that was removed joins again without. A supervisor repeats a failed join. */
  async open(id: ReplicaId): Promise<void> {
    const machine = this.world.machine(id)
    const others = (urls: Readonly<Record<string, string>>): [string, string][] =>
      Object.entries(urls).filter(([other]) => other !== id)
    const members = this.#joining.has(id)
      ? { join: others(ALL_URLS).map(([, url]) => url) }
      : { peers: Object.fromEntries(others(this.#founders)) }
    const onFatal = (error: QuorateError): void => {
      if (!isRemoval(error)) throw error
      this.onRemoved(id)
    }
    const listen = { port: Number(new URL(ALL_URLS[id]).port) }
    const options = { ...this.#given.options, ...(this.#given.isInMemory !== true && { dataDir: 'data' }) }
    try {
      this.#opened(id, await machine.run(() => openNode({ id, ...members, listen, ...options, onFatal })))
    } catch (error) {
      const isUnavailable = error instanceof QuorateError && error.code === 'QUORATE_UNAVAILABLE'
      if (isRemoval(error)) this.forget(id)
      else if (!isUnavailable || !this.#joining.has(id)) throw error
      await this.open(id)
    }
  }

  #opened(name: MachineName, store: Store): void {
    this.#stores.set(name, store)
    this.#given.onOpened?.(name, store)
  }

  /** What the manual tells for a member that was removed. */
  forget(id: ReplicaId): void {
    this.world.machine(id).disk.remove('data')
    this.#joining.add(id)
  }

  /** Resolves once these processes reach all members. */
  async linked(names: () => readonly MachineName[]): Promise<void> {
    await waitUntil(() => names().every((name) => this.#reachesAll(name)), 'the members do not reach each other')
  }

  async whole(): Promise<void> {
    const serves = (id: ReplicaId): boolean => this.node(id).status().refuses.length === 0
    const isWhole = (): boolean =>
      [...this.#stores.keys()].every((name) => this.#reachesAll(name)) && this.ids.every(serves)
    await waitUntil(isWhole, 'the cluster does not become whole')
  }

  #reachesAll(name: MachineName): boolean {
    return this.store(name)
      .members()
      .every(({ state }) => state === 'reachable')
  }
}

async function waitUntil(holds: () => boolean, otherwise: string): Promise<void> {
  for (let waitedMs = 0; !holds(); waitedMs += 50) {
    if (waitedMs > 120_000) throw new Error(otherwise)
    await sleep(50)
  }
}

function isRemoval(error: unknown): boolean {
  return error instanceof QuorateError && error.message.includes('was removed from the cluster')
}
