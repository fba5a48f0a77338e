/** Three nodes and a client, each on a machine of its own in a virtual world. */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, openNode, type Node, type Store } from '../../src/index.ts'
import type { VirtualWorld } from '../../src/tools/virtual/world.ts'

export const REPLICAS = ['a', 'b', 'c'] as const
export const MACHINES = [...REPLICAS, 'client'] as const
export type ReplicaId = (typeof REPLICAS)[number]
export type MachineName = (typeof MACHINES)[number]

export const URLS = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002', c: 'ws://127.0.0.1:7003' } as const

export class Fleet {
  readonly world: VirtualWorld
  readonly #stores = new Map<MachineName, Store>()

  private constructor(world: VirtualWorld) {
    this.world = world
  }

  /** Resolves once every process reaches every replica, and all of them serve. */
  static async start(world: VirtualWorld): Promise<Fleet> {
    const fleet = new Fleet(world)
    await Promise.all(REPLICAS.map((id) => fleet.open(id)))
    fleet.#stores.set('client', await world.machine('client').run(() => connect({ replicas: URLS })))
    await fleet.whole()
    return fleet
  }

  store(name: MachineName): Store {
    return this.#stores.get(name) as Store
  }

  node(id: ReplicaId): Node {
    return this.store(id) as Node
  }

  /** Starts the node of a replica over its data. */
  async open(id: ReplicaId): Promise<void> {
    const { [id]: url, ...peers } = URLS
    const listen = { port: Number(new URL(url).port) }
    this.#stores.set(id, await this.world.machine(id).run(() => openNode({ id, peers, listen, dataDir: 'data' })))
  }

  async whole(): Promise<void> {
    const reachesAll = (store: Store): boolean => store.members().every(({ state }) => state === 'reachable')
    const serves = (id: ReplicaId): boolean => this.node(id).status().refuses.length === 0
    for (let waitedMs = 0; !([...this.#stores.values()].every(reachesAll) && REPLICAS.every(serves)); waitedMs += 50) {
      if (waitedMs > 120_000) throw new Error('the cluster does not become whole')
      await sleep(50)
    }
  }
}
