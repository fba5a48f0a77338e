/** Replicas in this process, for tests in which members come and go. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect, openNode, type Client, type Node, type NodeOptions } from '../../src/index.ts'
import { PATIENTLY, until } from '../patience.ts'
import { freePorts } from '../process/ports.ts'

const TIMES = { heartbeatMs: 500, timeoutMs: 1_000, leaseMsMax: 2_000, transport: { backoffMsMax: 100 } } as const
export const FIRST = ['a', 'b', 'c'] as const
export const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`)

export const open = new Set<Node | Client>()
let folder: string | undefined

/** For `afterEach`. */
export async function closeAll(): Promise<void> {
  await Promise.all([...open].map((store) => store.close()))
  open.clear()
  if (folder !== undefined) rmSync(folder, { recursive: true, force: true })
  folder = undefined
}

/** Three replicas on disk, whose options never change, and room for three more. */
export class Cluster {
  readonly replicas: Readonly<Record<string, string>>
  readonly #ports: readonly number[]
  /** The latest node of each replica. */
  readonly nodes = new Map<string, Node>()
  readonly #folder: string

  private constructor(ports: readonly number[], at: string) {
    this.#ports = ports
    this.#folder = at
    this.replicas = Object.fromEntries(FIRST.map((id) => [id, this.urlOf(id)]))
  }

  static async start(): Promise<Cluster> {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-adding-'))
    const cluster = new Cluster(await freePorts(6), folder)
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
    const node = await openNode({ ...about, dataDir: path.join(this.#folder, more.process ?? id), ...TIMES, ...more })
    open.add(node)
    this.nodes.set(id, node)
    return node
  }

  async client(replicas = this.replicas): Promise<Client> {
    const client = await connect({ replicas, ...TIMES, timeoutMs: PATIENTLY.timeout })
    open.add(client)
    return client
  }
}

export function isWhole(node: Node): boolean {
  const { refuses, standing } = node.status()
  return refuses.length === 0 && standing === 'serving' && node.members().every(({ joins }) => joins === undefined)
}

/**
 * Repeats a call that took so long that its key had other replicas meanwhile: only on a machine that stood still for the time of
 * a call. All other errors are thrown.
 */
export async function lasting<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!String(error).includes('the members have changed meanwhile')) throw error
    }
  }
}

export async function stopAll(): Promise<void> {
  const stores = [...open]
  open.clear()
  await Promise.all(stores.map((store) => store.close()))
}
