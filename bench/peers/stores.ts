/**
 * The stores that are compared. A replicated one has three server processes, and its caller is a fourth or one of them.
 */
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { Child } from '../../src/tools/processes/child.ts'
import { removeDirectory, temporaryDirectory } from '../../src/tools/bench/harness/cluster.ts'
import type { Open } from './caller-process.ts'
import type { Caller } from './counts.ts'
import { startEtcd } from './etcd.ts'
import { startRedis } from './redis.ts'
import { freePorts, programNamed } from './server.ts'

/** `fleet` is three times `open()`, and `lone` once. `quorate` is three nodes with plain links, and a client. */
export type StoreName = 'fleet' | 'lone' | 'quorate' | 'floor' | 'classic-level' | 'Redis' | 'etcd'
export type Storage = 'memory' | 'disk'

export interface RunningStore {
  /** A store with only one caller has it as `client`. */
  readonly callers: { readonly client: Child; readonly embedded?: Child }
  /** The ports of quorate's nodes by id, or the port that takes the calls of another store. */
  readonly ports: Readonly<Record<string, number>>
  /** The processor time of servers and callers so far; `NaN` without Linux's `/proc`. */
  cpuUs(): number
}

type Site = Readonly<Record<'library' | 'directory', string>>

interface Process {
  readonly pid: number | undefined
  stop(): Promise<void>
}

const PROGRAMS: Partial<Record<StoreName, string>> = { Redis: 'redis-server', etcd: 'etcd' }
const IDS = ['a', 'b', 'c'] as const
/** Links between machines are encrypted by default, and those on loopback only on request. */
const ENCRYPTED = { secret: 'only for the benchmark', encrypt: true } as const
const THIS_BUILD = new URL(`../../src/index${path.extname(import.meta.url)}`, import.meta.url).href

/** The program that a store needs, if it is not installed. */
export function missingProgram(name: StoreName): string | undefined {
  const program = PROGRAMS[name]
  return program !== undefined && programNamed(program) === undefined ? program : undefined
}

/** Starts stores with the same kind of storage, and stops them together. */
export class Stores {
  readonly #storage: Storage
  readonly #otherBuild: string | undefined
  readonly #started = new Map<string, Promise<RunningStore>>()
  readonly #processes: Process[] = []
  readonly #directories: string[] = []

  /** @param otherBuild the URL of its `index.js` */
  constructor(storage: Storage, otherBuild?: string) {
    this.#storage = storage
    this.#otherBuild = otherBuild
  }

  /** Starts the store when it is first asked for. */
  get(name: StoreName, isOtherBuild = false): Promise<RunningStore> {
    const library = (isOtherBuild ? this.#otherBuild : undefined) ?? THIS_BUILD
    const id = `${name} ${isOtherBuild}`
    const store = this.#started.get(id) ?? this.#start(name, library)
    this.#started.set(id, store)
    return store
  }

  async close(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.stop()))
    await Promise.all(this.#directories.map(removeDirectory))
  }

  async #start(name: StoreName, library: string): Promise<RunningStore> {
    const directory = await temporaryDirectory()
    this.#directories.push(directory)
    const program = PROGRAMS[name]
    if (name === 'quorate') return this.#startNodes({ library, directory })
    if (program === undefined) {
      const all = await this.#startEmbedded(name, { library, directory })
      return { callers: { client: all[0] as Child }, ports: {}, cpuUs: () => cpuUsOf(all) }
    }
    const options = { program: programNamed(program) ?? program, directory, isDurable: this.#storage === 'disk' }
    const { servers, port } = await (name === 'Redis' ? startRedis(options) : startEtcd(options))
    this.#processes.push(...servers)
    const client = await this.#caller(name, { kind: name === 'Redis' ? 'redis' : 'etcd', port })
    return { callers: { client }, ports: { primary: port }, cpuUs: () => cpuUsOf([...servers, client]) }
  }

  /** The first process calls. */
  async #startEmbedded(name: StoreName, { library, directory }: Site): Promise<readonly Child[]> {
    if (name === 'classic-level') return [await this.#caller(name, { kind: 'level', directory })]
    if (name === 'lone') return [await this.#caller(name, { kind: 'open', library, options: { dataDir: directory } })]
    const ports = await freePorts(name === 'floor' ? 2 : 3)
    if (name === 'floor') {
      const others = await Promise.all(ports.map((port) => this.#caller(name, { kind: 'floor replica', port })))
      return [await this.#caller(name, { kind: 'floor', ports }), ...others]
    }
    const fleet = { discover: ports.map((port) => `ws://127.0.0.1:${port}`), size: ports.length, ...ENCRYPTED }
    const members = ports.map((port) => ({ ...fleet, listen: { port }, dataDir: path.join(directory, String(port)) }))
    return Promise.all(members.map((options) => this.#caller(name, { kind: 'open', library, options })))
  }

  async #startNodes({ library, directory }: Site): Promise<RunningStore> {
    const free = await freePorts(IDS.length)
    const ports = Object.fromEntries(IDS.map((id, index) => [id, free[index] as number]))
    const replicas = Object.fromEntries(IDS.map((id) => [id, `ws://127.0.0.1:${ports[id]}`]))
    const nodes = await Promise.all(
      IDS.map((id) => {
        const { [id]: _own, ...peers } = replicas
        const disk = this.#storage === 'disk' && { dataDir: path.join(directory, id) }
        const options = { id, peers, listen: { port: ports[id] as number }, ...disk }
        return this.#caller(`node ${id}`, { kind: 'node', library, options })
      }),
    )
    const client = await this.#caller('client', { kind: 'client', library, options: { replicas } })
    const callers = { client, embedded: nodes[0] as Child } satisfies Record<Caller, Child>
    return { callers, ports, cpuUs: () => cpuUsOf([...nodes, client]) }
  }

  async #caller(name: string, open: Open): Promise<Child> {
    const child = new Child({ module: 'caller-process', beside: import.meta.url, name })
    this.#processes.push(child)
    await child.ask(open)
    return child
  }
}

/** The time that all threads of these processes have spent on a processor. */
function cpuUsOf(processes: readonly Process[]): number {
  if (process.platform !== 'linux') return NaN
  let ns = 0
  for (const { pid } of processes) {
    for (const task of readdirSync(`/proc/${pid}/task`)) {
      try {
        ns += Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8'))
      } catch {
        // The thread has ended since it was listed.
      }
    }
  }
  return ns / 1_000
}
