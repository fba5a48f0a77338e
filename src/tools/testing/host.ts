/**
 * One process of a simulated fleet: a real node, and the part of the service that runs beside it. They pause and die together.
 */
import type { Node } from '../../api/node/node.ts'
import { prepareStandIn } from '../../api/node/open-node.ts'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { CoreOptions } from '../../core/model/options/options.ts'
import type { Machine, VirtualWorld } from '../virtual/world.ts'
import { bound, inBackground } from '../../runtime/async-context.ts'
import { rejectionOf } from '../../runtime/membership/layout-query.ts'

/**
 * A node in a simulated test. It and its maps and keyspaces stay usable after a restart. While it is killed, and when it is killed
 * during a call, calls reject with `QUORATE_UNAVAILABLE`.
 */
export interface SimulatedNode extends Node {
  /**
   * Runs code of the service in the process of this node: its timers stop while that is paused, and it ends when that is killed.
   * The promise then rejects with `QUORATE_UNAVAILABLE`. Functions that are passed to the node, as to `withLock`, run there too.
   */
  run<Result>(work: () => Result | PromiseLike<Result>): Promise<Result>
  /** Runs code in the process of this node now, and after every restart: for jobs, campaigns, watchers and servers. */
  onStart(start: () => unknown): Promise<void>
}

const FIRST_PORT = 7_001
const DATA_DIR = 'data'

type Members = Readonly<Record<string, { readonly url: string; readonly zone?: string }>>

export function membersOf(ids: readonly string[], zones: readonly string[] | undefined): Members {
  const memberAt = (index: number): Members[string] => ({
    url: `ws://127.0.0.1:${FIRST_PORT + index}`,
    ...(zones && { zone: zones[index] as string }),
  })
  return Object.fromEntries(ids.map((id, index) => [id, memberAt(index)]))
}

interface HostConfig {
  readonly id: string
  readonly members: Members
  readonly options: CoreOptions
  readonly world: VirtualWorld
  /** Receives errors that belong to no call of the test. */
  readonly fail: (error: unknown) => void
}

/** @internal */
export class Host {
  readonly id: string
  readonly machines: { readonly node: Machine; readonly service: Machine }
  /** The latest node, also while it is killed. */
  node!: Node
  state: 'running' | 'paused' | 'killed' = 'killed'
  /** Whether the node has learnt of its removal from the cluster. Only the test removes members, so that is no failure. */
  isRemoved = false
  /** Called once, when the process is killed. */
  readonly killListeners: Set<() => void> = new Set()
  /** The locks and seats with which the service here believes that it leads. */
  readonly leases: Set<object> = new Set()
  readonly #config: HostConfig
  readonly #starts: (() => unknown)[] = []

  constructor(config: HostConfig) {
    const node = config.world.machine(config.id)
    this.id = config.id
    this.machines = { node, service: config.world.beside(node) }
    this.#config = config
    config.world.ports.hosts.add(config.id)
  }

  get holdsLease(): boolean {
    return this.leases.size > 0
  }

  /** Opens the node over its disk. It listens, and dials with `join`. A removed member can be refused, and then stays killed. */
  async open(): Promise<void> {
    const { id, members, fail } = this.#config
    const { [id]: own, ...peers } = members
    const { url, ...zone } = own as Members[string]
    const options = {
      ...this.#config.options,
      ...zone,
      id,
      peers,
      listen: { port: Number(new URL(url).port) },
      dataDir: DATA_DIR,
      onFatal: (error: unknown) => {
        if (rejectionOf(error) === 'removed') this.isRemoved = true
        else fail(error)
      },
    }
    this.isRemoved = false
    try {
      this.node = await this.machines.node.run(() => inBackground(() => prepareStandIn(options)))
      this.state = 'running'
    } catch (error) {
      if (rejectionOf(error) !== 'removed') throw error
      this.isRemoved = true
    }
  }

  /** Dials the other nodes, and starts the service. */
  join(): void {
    this.machines.node.run(() => this.node.dialPeers({}))
    for (const start of this.#starts) this.machines.service.run(async () => start()).catch(this.#config.fail)
  }

  /** Calls into the node, as soon as it is not paused. */
  notify(work: (node: Node) => void): void {
    if (this.state !== 'killed') this.machines.node.process.dispatch('io', () => work(this.node))
  }

  pause(): void {
    this.state = 'paused'
    for (const machine of Object.values(this.machines)) machine.pause()
  }

  resume(): void {
    this.state = 'running'
    for (const machine of Object.values(this.machines)) machine.resume()
  }

  kill(): void {
    this.state = 'killed'
    for (const onKill of this.killListeners) onKill()
    this.killListeners.clear()
    this.leases.clear()
    for (const machine of Object.values(this.machines)) machine.crash()
  }

  eraseDisk(): void {
    this.machines.node.disk.remove(DATA_DIR)
    this.#config.world.network.dropFrom(this.id)
  }

  /** Runs `work` in the service's process, as soon as that is not paused. Never ends if it is killed. */
  run<Result>(work: () => Result | PromiseLike<Result>): Promise<Result> {
    if (typeof work !== 'function') throw invalid(`the code to run on ${this.id} is ${shown(work)}: give a function`)
    const run = bound(async () => work())
    return new Promise((resolve) => {
      if (this.state !== 'killed') this.machines.service.process.dispatch('io', () => resolve(run()))
    })
  }

  async onStart(start: () => unknown): Promise<void> {
    const started = this.run(start)
    this.#starts.push(bound(start))
    // If the process is killed first, the restart runs it.
    if (this.state !== 'killed')
      await Promise.race([started, new Promise<void>((resolve) => this.killListeners.add(resolve))])
  }

  /** The error that a caller in another process gets from a killed one. */
  down(outcome: 'none' | 'unknown'): QuorateError {
    const message =
      outcome === 'none' ? `${this.id} is killed; nothing was sent` : `${this.id} was killed during the call`
    return new QuorateError('QUORATE_UNAVAILABLE', `node ${message}`, {
      outcome,
      retry: outcome === 'none' ? 'safe' : 'no',
    })
  }
}
