/**
 * All replica processes of a local cluster: started together, kept alive, stopped together.
 */
import type { ClusterPlan, PlannedReplica } from './cluster-plan.ts'
import { HOST, namedIn } from './cluster-plan.ts'
import { invalid } from '../../core/base/errors.ts'
import { Links } from './links.ts'
import { ReplicaProcess, type ReplicaEvent, type ReplicaProcessStatus } from './replica-process.ts'

export class Supervisor {
  /** The proxies through which the replicas dial each other. */
  readonly links: Links
  /** The current plan, which is read at each start of a process. */
  plan: ClusterPlan
  readonly #onEvent: (event: ReplicaEvent) => void
  readonly #processes = new Map<string, ReplicaProcess>()
  readonly #killAll = (): void => this.kill()

  constructor(plan: ClusterPlan, onEvent: (event: ReplicaEvent) => void) {
    this.plan = plan
    this.#onEvent = onEvent
    this.links = new Links(plan.replicas)
    for (const replica of plan.replicas) this.#processes.set(replica.id, this.#make(replica))
    // Kills the replicas when this process exits. After a SIGKILL they notice the closed channel instead.
    process.on('exit', this.#killAll)
  }

  get status(): Readonly<Record<string, ReplicaProcessStatus>> {
    return Object.fromEntries([...this.#processes].map(([id, replica]) => [id, replica.status]))
  }

  /** Starts all replicas. Rejects if one cannot serve; the caller then stops the others. */
  async start(): Promise<void> {
    await this.links.listen()
    await Promise.all([...this.#processes.values()].map((replica) => replica.start()))
  }

  /** Starts a replica that the members have added. Rejects, and forgets it, if it cannot serve. */
  async add(replica: PlannedReplica): Promise<ReplicaProcessStatus> {
    const added = this.#make(replica)
    this.#processes.set(replica.id, added)
    try {
      await added.start()
      return added.status
    } catch (error) {
      this.#processes.delete(replica.id)
      throw error
    }
  }

  /** Kills a replica's process as a lost machine would, and starts its replacement, again and again until it can join. */
  async replace(replica: PlannedReplica, onLoss: () => void): Promise<void> {
    await this.process(replica.id).lose()
    this.links.lose(replica.id)
    onLoss()
    const next = this.#make(replica)
    this.#processes.set(replica.id, next)
    await next.keepStarting()
  }

  /** Stops a replica that the members have removed. */
  async remove(id: string): Promise<void> {
    await this.process(id).stop()
    this.#processes.delete(id)
    this.links.remove(id)
  }

  #make(replica: PlannedReplica): ReplicaProcess {
    return new ReplicaProcess(replica, () => childArgs(this.plan, replica, this.links), this.#onEvent)
  }

  /** Stops all replicas, and waits for their exit. */
  async stop(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((replica) => replica.stop()))
    this.links.close()
    process.off('exit', this.#killAll)
  }

  /** Throws `QUORATE_INVALID_OPTION` for an unknown replica. */
  process(id: string): ReplicaProcess {
    const found = this.#processes.get(id)
    if (found !== undefined) return found
    throw invalid(`there is no replica ${JSON.stringify(id)}: use ${[...this.#processes.keys()].join(', ')}`)
  }

  kill(): void {
    for (const replica of this.#processes.values()) replica.kill()
  }
}

/** Runs this program as `serve`, with the same Node options. `--inspect` is dropped, since its port is taken. */
function childArgs(plan: ClusterPlan, replica: PlannedReplica, links: Links): string[] {
  const node = process.execArgv.filter((arg) => !arg.startsWith('--inspect'))
  const others = namedIn(plan).filter((other) => other.id !== replica.id)
  const peers = others.flatMap((other) => ['--peer', `${other.id}=${links.urlFor(replica.id, other.id)}`])
  const { id, port, dataDir, httpPort, process: name } = replica
  const own = ['--id', id, '--listen', `${HOST}:${port}`, '--data', dataDir, '--http', `${HOST}:${httpPort}`]
  const cluster = plan.clusterId === undefined ? [] : ['--cluster-id', plan.clusterId]
  if (plan.isHttpOpen === true) own.push('--no-http-auth')
  const joining = name === undefined ? [] : ['--process', name]
  if (replica.joins && others.length > 0) joining.push('--joins')
  if (replica.joins || name !== undefined) joining.push('--advertise', links.urlOf(id))
  return [...node, process.argv[1] as string, 'serve', ...own, ...cluster, ...joining, ...peers]
}
