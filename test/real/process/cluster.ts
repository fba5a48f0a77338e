/**
 * A cluster of real replica processes with proxies between them, and what is on their disks when they have stopped.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect, type Client, type ClientOptions, type Node } from '../../../src/index.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import type { StoredRecord } from '../../../src/core/model/records/record.ts'
import { ByteWriter } from '../../../src/runtime/codec/bytes.ts'
import { writeRecord } from '../../../src/runtime/codec/record-codec.ts'
import { openLevelStorage } from '../../../src/runtime/storage/disk/level-storage.ts'
import { Proxies } from './proxy.ts'
import { freePorts } from '../../support/ports.ts'
import { allReachable, Replica, urlsOf } from './replica.ts'
import { until } from '../../support/patience.ts'

/** What successors advertise: an address where nothing answers. So all links go through proxies, which can be cut. */
const NOWHERE = 'ws://127.0.0.1:1'
const SUCCEED_TRIES = 10
const CLIENT = { timeoutMs: 15_000, heartbeatMs: 1_000, transport: { backoffMsMax: 200 } } as const

export interface ClusterOptions {
  /** The compiled command line. */
  readonly main: string
  readonly ids: readonly string[]
  /** More options of `serve`, for all of them. */
  readonly serve?: readonly string[]
  /** Options of Node itself, for all of them. */
  readonly execArgv?: readonly string[]
  /** Called with each line that a replica writes. */
  readonly hear?: (id: string, line: string) => void
}

/** For each replica what is on its disk: keys and their records. */
export type Files = ReadonlyMap<string, ReadonlyMap<string, StoredRecord>>

export class Cluster {
  readonly ids: readonly string[]
  readonly proxies: Proxies
  readonly #options: ClusterOptions
  readonly #folder: string
  readonly #http: Record<string, number>
  readonly #dialed = new Map<string, Readonly<Record<string, number>>>()
  readonly #replicas = new Map<string, Replica>()
  readonly #clients: Client[] = []
  /** By replica: how many processes it has had, if another than the first one has its place. */
  readonly #replacements = new Map<string, number>()
  readonly #mains = new Map<string, { readonly main: string; readonly advertises: boolean }>()

  private constructor(options: ClusterOptions, ports: readonly number[]) {
    const { ids } = options
    const listed = (from: number): Record<string, number> =>
      Object.fromEntries(ids.map((id, i) => [id, ports[from + i] as number]))
    this.ids = ids
    this.#options = options
    this.#folder = mkdtempSync(path.join(tmpdir(), 'quorate-cluster-'))
    this.#http = listed(ids.length)
    this.proxies = new Proxies(listed(0))
  }

  /** Starts all of them. Whoever asks for it closes it. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options, await freePorts(2 * options.ids.length))
    try {
      for (const id of options.ids) cluster.#dialed.set(id, await cluster.proxies.portsFor(id))
      await cluster.up(...options.ids)
      return cluster
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  /** Starts these replicas on what their disks have. */
  async up(...ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.begin(id).ready))
  }

  /** From its next start on, this replica runs another command line: that of another release. */
  runs(id: string, main: string, { advertises = false }: { readonly advertises?: boolean } = {}): void {
    this.#mains.set(id, { main, advertises })
  }

  /** Starts one, perhaps through a command that takes the rest of the line, and waits for nothing. */
  begin(id: string, through: readonly string[] = []): Replica {
    const { serve = [], execArgv = [], hear } = this.#options
    const { main, advertises } = this.#mains.get(id) ?? { main: this.#options.main, advertises: false }
    const ports = this.#dialed.get(id) as Record<string, number>
    const http = this.#http[id] as number
    const dataDir = this.disk(id)
    const replica = new Replica({
      main,
      id,
      ports,
      http,
      dataDir,
      execArgv,
      options: [
        ...serve,
        ...(advertises ? ['--advertise', `ws://127.0.0.1:${ports[id]}`] : []),
        ...(this.#replacements.has(id) ? ['--process', this.processOf(id), '--advertise', NOWHERE] : []),
      ],
      through,
      ...(hear && { hear }),
    })
    this.#replicas.set(id, replica)
    return replica
  }

  /** The name of a replica's process. */
  processOf(id: string): string {
    const processes = this.#replacements.get(id)
    return processes === undefined ? id : `${id}-${processes}`
  }

  /**
   * Another process without data takes the place of a replica's process, which may still run and is given back. As long
   * as the others do not agree, it is started again.
   */
  async succeed(id: string): Promise<Replica> {
    const former = this.replica(id)
    const [port = 0, http = 0] = await freePorts(2)
    this.#replacements.set(id, (this.#replacements.get(id) ?? 1) + 1)
    this.#dialed.set(id, await this.proxies.succeed(id, port))
    this.#http[id] = http
    for (let left = SUCCEED_TRIES; ; left--) {
      const successor = this.begin(id)
      const isUp = await successor.ready.then(
        () => true,
        () => false,
      )
      if (isUp) return former
      const { stderr } = await successor.ended
      if (left === 0 || !stderr.includes('QUORATE_UNAVAILABLE')) {
        throw new Error(`process ${this.processOf(id)} did not get the place of ${id}: ${stderr}`)
      }
    }
  }

  /** The data directory of a replica's process. */
  disk(id: string): string {
    return path.join(this.#folder, this.processOf(id))
  }

  replica(id: string): Replica {
    return this.#replicas.get(id) as Replica
  }

  async kill(...ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.replica(id).kill('SIGKILL')))
  }

  /** Deletes what a replica that does not run has stored. */
  wipe(id: string): void {
    rmSync(this.disk(id), { recursive: true })
  }

  /** A file in the cluster's folder, gone with it. */
  file(name: string): string {
    return path.join(this.#folder, name)
  }

  /** A client whose links are cut as its side's are. `by` is the `connect` of another release. */
  async client(name: string, options: Partial<ClientOptions> = {}, by: typeof connect = connect): Promise<Client> {
    const replicas = urlsOf(await this.proxies.portsFor(name))
    const client = await by({ ...CLIENT, ...options, id: name, replicas })
    this.#clients.push(client)
    await allReachable(client)
    return client
  }

  async status(id: string): Promise<ReturnType<Node['status']>> {
    const answer = await fetch(`http://127.0.0.1:${this.#http[id]}/status`)
    return (await answer.json()) as ReturnType<Node['status']>
  }

  /** Waits until each replica has opened these keyspaces and answers and votes in all it has: that no disk was lost is known. */
  async settled(...keyspaces: readonly string[]): Promise<void> {
    const obstaclesAt = async (id: string): Promise<string[]> => {
      const { standing, refuses, catchingUp, registered } = await this.status(id)
      const opened = new Set(registered.map(({ name }) => name))
      return [
        ...keyspaces.filter((name) => !opened.has(name)).map((name) => `${id} has not opened ${name}`),
        ...(standing === 'serving' ? [] : [`${id} is ${standing}`]),
        ...refuses.map((duty) => `${id} refuses ${duty}`),
        ...catchingUp.map((name) => `${id} catches up in ${name}`),
      ]
    }
    let obstacles: string[] = []
    const isSettled = async (): Promise<boolean> => {
      obstacles = (await Promise.all(this.ids.map(obstaclesAt))).flat()
      return obstacles.length === 0
    }
    await until(isSettled, () => obstacles.join(', '))
  }

  /** Waits until each replica has ended an exchange with each other that it began after now. */
  async exchanged(): Promise<void> {
    const since = performance.now()
    const isOver = async (id: string): Promise<boolean> => {
      const { exchanges } = await this.status(id)
      const ago = performance.now() - since
      return this.ids.every((peer) => {
        const last = exchanges[peer]
        return peer === id || (last?.outcome === 'done' && last.agoMs < ago)
      })
    }
    await until(async () => (await Promise.all(this.ids.map(isOver))).every(Boolean))
  }

  /** Stops the replicas in good order, and reads what is on their disks. */
  async files(definition: KeyspaceDefinition): Promise<Files> {
    for (const client of this.#clients.splice(0)) await client.close()
    await Promise.all([...this.#replicas.values()].map((replica) => replica.kill('SIGTERM')))
    const files = new Map<string, ReadonlyMap<string, StoredRecord>>()
    for (const id of this.ids) files.set(id, await this.#recordsOf(id, definitionFingerprint(definition)))
    return files
  }

  async #recordsOf(id: string, keyspace: number): Promise<ReadonlyMap<string, StoredRecord>> {
    const randomIdentity = (): number => {
      throw new Error(`the data of replica ${id} is gone`)
    }
    const directory = this.disk(id)
    const storage = await openLevelStorage({ directory, clusterId: 'quorate', replicaId: id, randomIdentity })
    try {
      const all = { keyspace, prefix: '', after: '', limit: Infinity, sizeBytesMax: Infinity }
      const { entries } = await storage.scan(all)
      return new Map(entries.map(({ key, record }) => [key, record]))
    } finally {
      await storage.close()
    }
  }

  /** Kills what still runs and deletes what is stored. */
  async close(): Promise<void> {
    for (const client of this.#clients.splice(0)) await client.close()
    await this.kill(...this.#replicas.keys())
    this.proxies.close()
    rmSync(this.#folder, { recursive: true, force: true })
  }
}

/** On how many replicas each key is, if all of them have the same bytes; 0 for a key of which they differ. */
export function copies(files: Files): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  const states = new Map<string, string>()
  for (const records of files.values()) {
    for (const [key, record] of records) {
      const bytes = bytesOf(record)
      const isEqual = (states.get(key) ?? bytes) === bytes
      states.set(key, bytes)
      counts.set(key, isEqual && counts.get(key) !== 0 ? (counts.get(key) ?? 0) + 1 : 0)
    }
  }
  return counts
}

/** The causal state as the codec writes it. */
function bytesOf(record: StoredRecord): string {
  const writer = new ByteWriter()
  writeRecord(writer, record)
  return writer.view().toString('hex')
}

/** Waits until this client has given up these replicas. */
export function gone(client: Client, ids: readonly string[]): Promise<void> {
  return until(() => {
    const { replicas } = client.status()
    return ids.every((id) => ['unreachable', 'one-way'].includes(replicas[id]?.state ?? ''))
  })
}
