/**
 * Clusters to measure: replicas as processes on loopback, and clients of them in this process.
 */
import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { prepareNode } from '../../../api/node/open-node.ts'
import { connect, type Client, type ClientOptions, type Node } from '../../../index.ts'
import { removeFile } from '../../../runtime/system/busy-files.ts'
import { Child } from '../../processes/child.ts'
import type { OpenReplica, ReplicaQuestion } from './replica-process.ts'
import path from 'node:path'

const IDS = ['a', 'b', 'c'] as const
/** The replica that stands in this process when a node is embedded. */
const EMBEDDED_ID = 'c'
const READY_MS = 30_000
const POLL_MS = 5

export interface ClusterOptions extends Pick<OpenReplica, 'timing'> {
  readonly storage: 'memory' | 'durable'
  /** The replicas: a, b and c by default. */
  readonly ids?: readonly string[]
  /** Whether one of the three replicas is a node in this process. */
  readonly embedded?: boolean
  readonly faulty?: boolean
  /** Whether the replicas keep no hash tree. */
  readonly bare?: boolean
  /** The interval of anti-entropy sessions. That of a node by default. */
  readonly exchangeMs?: number
}

const directories = new Set<string>()

/** A folder for data, gone when the cluster is closed or this process ends. */
export async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(path.join(tmpdir(), 'quorate-bench-'))
  directories.add(directory)
  return directory
}

export async function removeDirectory(directory: string): Promise<void> {
  await removeFile(directory)
  directories.delete(directory)
}

process.on('exit', () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
})

export class BenchCluster {
  /** The node in this process, where one is embedded. */
  readonly node: Node | undefined
  readonly #children: Map<string, Child>
  readonly #questionOf: (id: string) => OpenReplica
  readonly #urls: Readonly<Record<string, string>>
  readonly #directory: string | undefined
  readonly #clients: Client[] = []

  constructor(parts: {
    readonly node: Node | undefined
    readonly children: Map<string, Child>
    readonly questionOf: (id: string) => OpenReplica
    readonly urls: Readonly<Record<string, string>>
    readonly directory: string | undefined
  }) {
    this.node = parts.node
    this.#children = parts.children
    this.#questionOf = parts.questionOf
    this.#urls = parts.urls
    this.#directory = parts.directory
  }

  /** The addresses of the replicas, by id. */
  get urls(): Readonly<Record<string, string>> {
    return this.#urls
  }

  /** The ids of the replicas that are processes. */
  get ids(): readonly string[] {
    return [...this.#children.keys()]
  }

  /** A coordinator of its own in this process that reaches every replica, closed with the cluster. */
  async client(options: Omit<ClientOptions, 'replicas'> = {}): Promise<Client> {
    const client = await connect({ ...options, replicas: this.#urls })
    this.#clients.push(client)
    await seesAll(client)
    return client
  }

  ask(id: string, question: ReplicaQuestion): Promise<unknown> {
    return this.#child(id).ask(question)
  }

  /** Bytes that each replica process holds. */
  async heldBytes(): Promise<number[]> {
    return (await Promise.all(this.ids.map((id) => this.ask(id, { kind: 'memory' })))) as number[]
  }

  /** Processor time that the replica processes have used, in microseconds. */
  async cpuUs(): Promise<number> {
    const used = (await Promise.all(this.ids.map((id) => this.ask(id, { kind: 'cpu' })))) as number[]
    return used.reduce((sum, us) => sum + us, 0)
  }

  /** Starts a replica again that was killed, at its address and with its data, unless it is wiped. */
  async restart(id: string, { isWiped = false }: { readonly isWiped?: boolean } = {}): Promise<void> {
    const { dataDir } = this.#questionOf(id)
    if (isWiped && dataDir !== undefined) await removeFile(dataDir)
    const child = replicaProcess(id)
    this.#children.set(id, child)
    const port = Number(new URL(this.#urls[id] as string).port)
    await child.ask({ ...this.#questionOf(id), port })
    await child.ask({ kind: 'dial', urls: this.#urls })
  }

  signal(id: string, name: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    this.#child(id).signal(name)
  }

  /** Closes a replica, as an operator would. */
  stop(id: string): Promise<void> {
    return this.#child(id).stop()
  }

  async close(): Promise<void> {
    for (const client of this.#clients) await client.close()
    await this.node?.close()
    await Promise.all([...this.#children.values()].map((child) => child.stop()))
    if (this.#directory !== undefined) await removeDirectory(this.#directory)
  }

  #child(id: string): Child {
    const child = this.#children.get(id)
    if (child === undefined) throw new Error(`replica ${id} is not a process of its own`)
    return child
  }
}

function replicaProcess(id: string): Child {
  return new Child({ module: 'replica-process', beside: import.meta.url, name: `replica ${id}` })
}

/** Starts the replicas and waits until an embedded node, if there is one, sees the others. */
export async function startCluster(options: ClusterOptions): Promise<BenchCluster> {
  const { storage, ids = IDS, embedded = false, faulty = false, bare = false, exchangeMs, timing } = options
  const directory = storage === 'durable' ? await temporaryDirectory() : undefined
  const dataDirOf = (id: string): string | undefined => directory && path.join(directory, id)
  const peersOf = (id: string): string[] => ids.filter((other) => other !== id)
  const questionOf = (id: string): OpenReplica => {
    const core = { ...(exchangeMs !== undefined && { exchangeMs }), ...(timing && { timing }) }
    return { kind: 'open', id, peers: peersOf(id), dataDir: dataDirOf(id), faulty, bare, ...core }
  }
  const children = new Map<string, Child>()
  const urls: Record<string, string> = {}
  let node: Node | undefined
  for (const id of ids) {
    if (!embedded || id !== EMBEDDED_ID) {
      children.set(id, replicaProcess(id))
    }
  }
  for (const [id, child] of children) {
    urls[id] = (await child.ask(questionOf(id))) as string
  }
  if (embedded) {
    const peers = Object.fromEntries(peersOf(EMBEDDED_ID).map((peer) => [peer, '']))
    const dataDir = dataDirOf(EMBEDDED_ID)
    node = await prepareNode({ id: EMBEDDED_ID, peers, ...(dataDir !== undefined && { dataDir }) })
    urls[EMBEDDED_ID] = node.url
    node.dialPeers(urls)
  }
  await Promise.all([...children.values()].map((child) => child.ask({ kind: 'dial', urls })))
  if (node !== undefined) await seesAll(node)
  return new BenchCluster({ node, children, questionOf, urls, directory })
}

/** Waits until a coordinator reaches every replica, and with `inSync` until none of them refuses requests. */
export async function seesAll(
  store: Pick<Client, 'status' | 'members'>,
  { inSync = false }: { readonly inSync?: boolean } = {},
): Promise<void> {
  const endsAt = performance.now() + READY_MS
  const recovers = (): boolean => inSync && store.members().some(({ refuses }) => refuses.length > 0)
  while (recovers() || !Object.values(store.status().replicas).every(({ state }) => state === 'reachable')) {
    if (performance.now() > endsAt) throw new Error(`the replicas do not see each other after ${READY_MS} ms`)
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}
