/** Replicas in this process, for tests in which members come and go. */
import path from 'node:path'
import { connect, openNode, type Client, type Node, type NodeOptions } from '../../src/index.ts'
import { until } from './patience.ts'
import { freePorts } from './ports.ts'
import { world } from './virtual-world.ts'

const TIMES = { heartbeatMs: 500, timeoutMs: 1_000, leaseMsMax: 2_000, transport: { backoffMsMax: 100 } } as const
/** The default of a client. Voters that were restarted elect no leader for `leaseMsMax`. */
const CALL_MS = 5_000
export const FIRST = ['a', 'b', 'c'] as const
export const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`)

export const open = new Set<Node | Client>()
const DATA = 'growing'

/** For `afterEach`. */
export async function closeAll(): Promise<void> {
  await Promise.all([...open].map((store) => store.close()))
  open.clear()
  world().machine().disk.remove(DATA)
}

/** Three replicas on disk, whose options never change, and room for three more. */
export class Cluster {
  readonly replicas: Readonly<Record<string, string>>
  readonly #ports: readonly number[]
  /** The latest node of each replica. */
  readonly nodes = new Map<string, Node>()

  private constructor(ports: readonly number[]) {
    this.#ports = ports
    this.replicas = Object.fromEntries(FIRST.map((id) => [id, this.urlOf(id)]))
  }

  /** Starts no replica. */
  static async create(): Promise<Cluster> {
    return new Cluster(await freePorts(6))
  }

  static async start(): Promise<Cluster> {
    const cluster = await Cluster.create()
    await cluster.startAll(FIRST)
    return cluster
  }

  urlOf(id: string): string {
    return `ws://127.0.0.1:${this.#ports['abcdef'.indexOf(id)] ?? 0}`
  }

  async startAll(ids: readonly string[]): Promise<readonly Node[]> {
    const nodes = await Promise.all(ids.map((id) => this.start(id)))
    await until(() => nodes.every(isWhole))
    return nodes
  }

  async start(id: string, more: Partial<NodeOptions> = {}): Promise<Node> {
    const { [id]: _own, ...peers } = this.replicas
    const port = Number(new URL(this.urlOf(id)).port)
    const joins = !(FIRST as readonly string[]).includes(id)
    const about = { id, peers, joins, listen: { port }, advertise: this.urlOf(id) }
    const node = await openNode({ ...about, dataDir: path.join(DATA, more.process ?? id), ...TIMES, ...more })
    open.add(node)
    this.nodes.set(id, node)
    return node
  }

  /** Starts a member that the target does not name yet. It stops when it is removed. */
  async spare(id: string, more: Partial<NodeOptions> = {}): Promise<Node> {
    const about = { id, join: this.urlOf('b'), listen: { port: Number(new URL(this.urlOf(id)).port) } }
    const node = await openNode({ ...about, dataDir: path.join(DATA, id), onFatal: () => {}, ...TIMES, ...more })
    open.add(node)
    return node
  }

  async client(replicas = this.replicas): Promise<Client> {
    const client = await connect({ replicas, ...TIMES, timeoutMs: CALL_MS })
    open.add(client)
    return client
  }
}

export function isWhole(node: Node): boolean {
  const { refuses, standing } = node.status()
  return refuses.length === 0 && standing === 'serving' && node.members().every(({ joins }) => joins === undefined)
}

/** Between two rounds of a load. It is no multiple of the heartbeat, so that the rounds meet a change at other moments. */
export function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 370))
}

export async function stopAll(): Promise<void> {
  const stores = [...open]
  open.clear()
  await Promise.all(stores.map((store) => store.close()))
}
