/**
 * The cluster of `quorate start` while it runs: its replicas, the page, and changes of the members.
 */
import { rm } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import type { AnyKeyspaceOptions } from '../../core/model/options/options.ts'
import type { HttpSide } from '../../http/http-server.ts'
import type { Client } from '../../api/node/client.ts'
import {
  checkPortsOf,
  HOST,
  keepPlan,
  plannedNext,
  planReplacing,
  planWithout,
  type ClusterPlan,
} from './cluster-plan.ts'
import type { Cast, Explorer } from './explorer.ts'
import type { ReplicaEvent, ReplicaProcessStatus } from './replica-process.ts'
import { Supervisor } from './supervisor.ts'

export class RunningCluster {
  #plan: ClusterPlan
  readonly #isLed: boolean
  readonly #supervisor: Supervisor
  #client: Client | undefined
  #http: HttpSide | undefined
  #explorer: Explorer | undefined
  #stopped = false

  constructor(plan: ClusterPlan, isLed: boolean, onEvent: (event: ReplicaEvent) => void) {
    this.#plan = plan
    this.#isLed = isLed
    this.#supervisor = new Supervisor(plan, (event) => {
      onEvent(event)
      this.#explorer?.happened(event)
    })
  }

  get processes(): Readonly<Record<string, ReplicaProcessStatus>> {
    return this.#supervisor.status
  }

  async start(): Promise<void> {
    const { replicas, port, clusterId } = this.#plan
    await this.#supervisor.start()
    // Loaded here, so that help and mistakes are answered at once.
    const { connect } = await import('../../api/node/client.ts')
    const { startHttp } = await import('../../http/http-server.ts')
    const { castOf, Explorer } = await import('./explorer.ts')
    await keepPlan(this.#plan)
    // Others are found through these.
    const members = Object.fromEntries(replicas.filter(({ joins }) => !joins).map(({ id, url }) => [id, url]))
    const secret = process.env['QUORATE_SECRET']
    const client = await connect({
      id: 'start',
      replicas: members,
      ...(secret !== undefined && { secret }),
      ...(clusterId !== undefined && { clusterId }),
    })
    this.#client = client
    const cast = castOf({ isLed: this.#isLed, added: addedTo(this.#plan) })
    await this.#register(client, cast, this.#plan)
    const explorer = new Explorer(this.#supervisor, cast, {
      add: () => this.#add(client, castOf),
      remove: (id) => this.#remove(client, id, castOf),
      replace: (id) => this.#replace(client, id),
    })
    this.#explorer = explorer
    const status = (): object => ({ ...client.status(), members, processes: this.processes })
    const http = { store: client, host: HOST, port, status, cluster: explorer.view }
    if (!this.#stopped) this.#http = await startHttp(http)
    if (this.#stopped) await this.#close()
  }

  /** The keyspaces of the page, in which every replica holds every key. */
  async #register(client: Client, { keyspaces }: Cast, { replicas }: ClusterPlan): Promise<void> {
    const n = replicas.length
    await register(client, keyspaces.ap, { mode: 'ap', n, r: 1, w: 1 })
    await register(client, keyspaces.cp, this.#isLed ? { mode: 'cp', leader: true } : { mode: 'cp', n })
  }

  /** Adds a replica, and ends when calls use it. Can be repeated after it has failed. */
  async #add(client: Client, castOf: CastOf): Promise<object> {
    if (this.#isLed)
      throw invalid('a leader and its followers are those that began: start without --leader to add replicas')
    const { links } = this.#supervisor
    const replica = plannedNext(this.#plan)
    const { id } = replica
    await checkPortsOf(replica)
    await links.add(replica)
    await client.addMember(id, { url: links.urlOf(id) })
    const plan = { ...this.#plan, replicas: [...this.#plan.replicas, replica] }
    await keepPlan(plan)
    const { http } = await this.#supervisor.add(replica)
    this.#plan = plan
    this.#explorer?.joins(id, http)
    while (!this.#stopped && !isMember(client, id)) await pause(JOINED_LOOK_MS)
    const cast = castOf({ isLed: false, added: addedTo(plan) })
    await this.#register(client, cast, plan)
    this.#explorer?.recast(cast)
    return { id }
  }

  /** Removes a replica that was added. Can be repeated after it has failed. */
  async #remove(client: Client, id: string, castOf: CastOf): Promise<object> {
    const plan = planWithout(this.#plan, id)
    const before = castOf({ isLed: false, added: addedTo(this.#plan) })
    const cast = castOf({ isLed: false, added: addedTo(plan) })
    await this.#register(client, cast, plan)
    this.#explorer?.recast(cast)
    // Every replica holds every key of these, so there would be too few.
    for (const name of Object.values(before.keyspaces)) await client.dropKeyspace(name)
    const leaving = this.#supervisor.process(id)
    leaving.isLeaving = true
    try {
      await client.removeMember(id, { timeoutMs: LEAVES_MS_MAX })
    } finally {
      leaving.isLeaving = false
    }
    await keepPlan(plan)
    this.#plan = plan
    this.#explorer?.left(id)
    await this.#supervisor.remove(id)
    return { id }
  }

  /** Ends a replica's process for good, with its data, and has an empty one take its place. Can be repeated after it has failed. */
  async #replace(client: Client, id: string): Promise<object> {
    const { plan, lost, next } = planReplacing(this.#plan, id)
    const away = client.members().find((member) => member.id !== id && member.state !== 'reachable')
    if (away !== undefined) {
      throw new QuorateError(
        'QUORATE_UNAVAILABLE',
        `replica ${away.id} does not serve, and ${id} has to copy its keys: wait`,
      )
    }
    await keepPlan(plan)
    this.#plan = plan
    await this.#supervisor.replace(next)
    await rm(lost.dataDir, { recursive: true, force: true })
    return { id, process: next.process }
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#close()
    await this.#supervisor.stop()
  }

  kill(): void {
    this.#supervisor.kill()
  }

  async #close(): Promise<void> {
    this.#explorer?.close()
    await this.#http?.close()
    await this.#client?.close()
  }
}

type CastOf = (of: { readonly isLed: boolean; readonly added: number }) => Cast

const JOINED_LOOK_MS = 100
const LEAVES_MS_MAX = 60_000

function addedTo({ replicas }: ClusterPlan): number {
  return replicas.filter(({ joins }) => joins).length
}

/** Whether calls use the replica. */
function isMember(client: Client, id: string): boolean {
  const member = client.members().find((each) => each.id === id)
  return member !== undefined && member.joins === undefined && member.state === 'reachable'
}

/** Registers a keyspace, which its first call does. */
async function register(client: Client, name: string, options: AnyKeyspaceOptions): Promise<void> {
  if (options.mode === 'cp') await client.keyspace(name, options).get('any', { level: 'stale' })
  else await client.keyspace(name, options).get('any')
}
