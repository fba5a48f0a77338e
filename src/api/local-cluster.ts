/**
 * A cluster inside this process, for development and tests: real replicas over loopback WebSockets, with injected network and
 * machine faults.
 */
import { join } from 'node:path'
import { invalid, QuorateError } from '../core/base/errors.ts'
import { checkObject, checkTexts, shown } from '../core/base/shape.ts'
import { checkFields, CORE_FIELDS, type CoreOptions } from '../core/model/options/options.ts'
import { checkDataDir } from '../runtime/storage/disk/level-directory.ts'
import { until } from '../runtime/system/until.ts'
import { LinkFaults } from '../runtime/transport/faults.ts'
import { isTaken, reserveRandomPort, type ReservedPort } from '../runtime/transport/reserved-port.ts'
import { checked } from './calls/call-options.ts'
import { Client, connect } from './node/client.ts'
import type { NodeOptions } from './node/node-options.ts'
import type { Node } from './node/node.ts'
import { prepareNode } from './node/open-node.ts'
import { opening } from './node/opening.ts'
import { inBackground } from '../runtime/async-context.ts'

export interface LocalClusterOptions extends CoreOptions {
  /** The number of replicas, named `a`, `b`, `c` and so on. 3 by default, 26 at most. */
  readonly replicas?: number | undefined
  /** The zone of each replica, in order. None by default. */
  readonly zones?: readonly string[] | undefined
  /** The directory for records, with a folder for each replica. In memory by default. */
  readonly dataDir?: string | undefined
  /** The `secret` of the cluster. None by default. */
  readonly secret?: string | undefined
}

/** A direction between two replicas, by id. */
export interface CutOptions {
  readonly from: string
  readonly to: string
}

const READY_MS = 10_000
/** The id of the client. */
const STORE = 'store'

/** A cluster inside this process, with methods that inject faults. `startLocalCluster` returns it. */
export class LocalCluster {
  /**
   * A client of all replicas. During a partition it still reaches every replica, unless you put `'store'` in one of the
   * groups.
   */
  readonly store: Client
  readonly #faults: LinkFaults
  readonly #nodes: Map<string, Node>
  readonly #optionsOf: (id: string) => NodeOptions
  readonly #urls: Readonly<Record<string, string>>
  readonly #ports: ReservedPort[]
  /** The replicas that partitions hide from each process, by the id of the replica or client. */
  readonly #apart = new Map<string, readonly string[]>()
  #isClosed = false

  constructor(parts: {
    readonly store: Client
    readonly nodes: Map<string, Node>
    readonly faults: LinkFaults
    readonly urls: Readonly<Record<string, string>>
    readonly ports: ReservedPort[]
    readonly optionsOf: (id: string) => NodeOptions
  }) {
    this.store = parts.store
    this.#nodes = parts.nodes
    this.#faults = parts.faults
    this.#urls = parts.urls
    this.#ports = parts.ports
    this.#optionsOf = parts.optionsOf
  }

  /** The ids of the replicas. */
  get ids(): readonly string[] {
    return Object.keys(this.#urls)
  }

  /** The WebSocket addresses of the replicas by id. */
  get urls(): Readonly<Record<string, string>> {
    return this.#urls
  }

  /** The node of a running replica. Throws `QUORATE_INVALID_OPTION` for an unknown or killed one. */
  node(id: string): Node {
    this.#check(id)
    const node = this.#nodes.get(id)
    if (node === undefined) throw invalid(`replica ${id} is not running: restart it first`)
    return node
  }

  /**
   * Cuts all links between the groups, in both directions. Replicas that are not named form one more group.
   *
   * All processes notice at once, so a call that needs the other side fails at once, with `QUORATE_UNAVAILABLE`. `store` reaches
   * every replica, unless a group names it: `partition(['a', 'store'])`.
   */
  partition(...groups: readonly (readonly string[])[]): void {
    const listed = checked(() => groups.flat())
    for (const id of listed) if (id !== STORE) this.#check(id)
    const rest = this.ids.filter((id) => !listed.includes(id))
    for (const group of [...groups, rest]) {
      const others = this.ids.filter((id) => !group.includes(id))
      for (const from of group) {
        for (const to of others) this.#faults.cut({ from, to })
        this.#apart.set(from, [...(this.#apart.get(from) ?? []), ...others])
      }
    }
    this.#applyPartitions()
  }

  #applyPartitions(): void {
    for (const one of [this.store, ...this.#nodes.values()]) one.cutOff(this.#apart.get(one.id) ?? [])
  }

  /**
   * Drops messages in one direction: `cut({ from: 'a', to: 'b' })`. The other direction still works. Detection takes two
   * heartbeats.
   */
  cut(link: CutOptions): void {
    this.#faults.cut(this.#direction(link))
  }

  /** Delays messages in one direction: `slow({ from: 'a', to: 'b', delayMs: 50 })`. */
  slow(link: CutOptions & { readonly delayMs: number }): void {
    const direction = this.#direction(link)
    const delayMs: unknown = checked(() => link.delayMs)
    if (typeof delayMs !== 'number' || !(delayMs >= 0)) {
      throw invalid(`delayMs is ${shown(delayMs)}: use 0 or more milliseconds`)
    }
    this.#faults.delay({ ...direction, ms: delayMs })
  }

  /** Ends all cuts and delays. */
  heal(): void {
    this.#faults.clear()
    this.#apart.clear()
    this.#applyPartitions()
    this.#retryLinks()
  }

  #retryLinks(): void {
    for (const one of [this.store, ...this.#nodes.values()]) one.retryLinks()
  }

  /** Stops a replica without a shutdown. Records in memory are lost. */
  async kill(id: string): Promise<void> {
    const node = this.node(id)
    this.#nodes.delete(id)
    await node.crash()
  }

  /**
   * Starts a killed replica at the same address and, with `dataDir`, with the same records. Rejects with `QUORATE_CLOSED` once
   * the cluster is closed.
   */
  restart(id: string): Promise<void> {
    return inBackground(() => this.#restart(id))
  }

  async #restart(id: string): Promise<void> {
    this.#check(id)
    if (this.#isClosed) throw closed()
    if (this.#nodes.has(id)) throw invalid(`replica ${id} is running: kill it first`)
    const port = Number(new URL(this.#urls[id] as string).port)
    const node = await prepareNode({ ...this.#optionsOf(id), listen: { port } }, this.#faults)
    // `close` may have been called meanwhile, and does not know this node.
    if (this.#isClosed) {
      await node.close()
      throw closed()
    }
    node.dialPeers(this.#urls)
    this.#retryLinks()
    this.#nodes.set(id, node)
    this.#applyPartitions()
  }

  /** Closes the client and all replicas. Can be called twice. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.store.close()
    await closeAll(this.#nodes, this.#ports)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #direction(link: CutOptions): CutOptions {
    const { from, to } = checked(() => {
      checkObject(link, 'the argument with the direction')
      return { from: link.from, to: link.to }
    })
    this.#check(from)
    this.#check(to)
    return { from, to }
  }

  #check(id: unknown): void {
    if (typeof id === 'string' && Object.hasOwn(this.#urls, id)) return
    throw invalid(`there is no replica ${shown(id)}: use ${this.ids.join(', ')}`)
  }
}

function closed(): QuorateError {
  return new QuorateError('QUORATE_CLOSED', 'this cluster is closed: start another one')
}

const FIELDS: readonly string[] = ['replicas', 'zones', 'dataDir', 'secret', ...CORE_FIELDS]

/**
 * Starts a cluster of real replicas inside this process, for development and tests. The replicas talk to each other over
 * WebSockets on the loopback interface. The call resolves once every replica can reach all the others.
 *
 * Each replica occupies two random ports between 10,000 and 20,000 until the cluster is closed, so tests can run in parallel.
 */
export function startLocalCluster(options: LocalClusterOptions = {}): Promise<LocalCluster> {
  return opening(options, start)
}

async function start(options: LocalClusterOptions): Promise<LocalCluster> {
  checkFields(options, FIELDS, 'a local cluster')
  const { replicas = 3, zones, dataDir, secret, ...core } = options
  if (!Number.isInteger(replicas) || replicas < 1 || replicas > 26) {
    throw invalid(`replicas is ${shown(replicas)}: use 1 to 26`)
  }
  if (zones !== undefined) checkTexts(zones, 'zones')
  if (zones !== undefined && zones.length !== replicas)
    throw invalid(`zones names ${zones.length} of ${replicas} replicas`)
  checkDataDir(dataDir)
  const ids = Array.from({ length: replicas }, (_, index) => String.fromCharCode(97 + index))
  const zoneOf = (id: string): string => zones?.[ids.indexOf(id)] ?? ''
  const optionsOf = (id: string): NodeOptions => ({
    ...core,
    id,
    peers: Object.fromEntries(ids.filter((peer) => peer !== id).map((peer) => [peer, { url: '', zone: zoneOf(peer) }])),
    zone: zoneOf(id),
    ...(dataDir !== undefined && { dataDir: join(dataDir, id) }),
    ...(secret !== undefined && { secret }),
  })
  const faults = new LinkFaults()
  const nodes = new Map<string, Node>()
  const ports: ReservedPort[] = []
  try {
    for (const id of ids) {
      const { node, reserved } = await openSomewhere(optionsOf(id), faults)
      nodes.set(id, node)
      ports.push(reserved)
    }
    const urls = Object.fromEntries([...nodes].map(([id, node]) => [id, node.url]))
    for (const node of nodes.values()) node.dialPeers(urls)
    const members = Object.fromEntries(ids.map((id) => [id, { url: urls[id] as string, zone: zoneOf(id) }]))
    const store = await connect({ ...core, id: STORE, replicas: members, ...(secret !== undefined && { secret }) })
    const cluster = new LocalCluster({ store, nodes, faults, urls, ports, optionsOf })
    await untilConnected([...nodes.values()])
    return cluster
  } catch (error) {
    await closeAll(nodes, ports)
    throw error
  }
}

/** The number of random ports to try for a replica. */
const PORT_TRIES = 100

async function openSomewhere(
  options: NodeOptions,
  faults: LinkFaults,
): Promise<{ readonly node: Node; readonly reserved: ReservedPort }> {
  for (let tries = 0; tries < PORT_TRIES; tries++) {
    const reserved = await reserveRandomPort()
    if (reserved === undefined) continue
    try {
      return { node: await prepareNode({ ...options, listen: { port: reserved.port } }, faults), reserved }
    } catch (error) {
      reserved.release()
      if (!(error instanceof QuorateError) || error.code !== 'QUORATE_INVALID_OPTION' || !isTaken(error.cause))
        throw error
    }
  }
  throw invalid(`replica ${options.id} has found no free port in ${PORT_TRIES} tries: close other local clusters`)
}

async function closeAll(nodes: ReadonlyMap<string, Node>, ports: ReservedPort[]): Promise<void> {
  try {
    await Promise.all([...nodes.values()].map((node) => node.close()))
  } finally {
    for (const port of ports.splice(0)) port.release()
  }
}

async function untilConnected(nodes: readonly Node[]): Promise<void> {
  const isConnected = (node: Node): boolean => {
    const { replicas, standing } = node.status()
    return standing === 'serving' && Object.values(replicas).every(({ state }) => state === 'reachable')
  }
  await until(() => nodes.every(isConnected), { withinMs: READY_MS, everyMs: 2 })
}
