/** The faults that a test asks for, with their arguments checked. */
import { invalid } from '../../core/base/errors.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import { checkFields } from '../../core/model/options/options.ts'
import { between, type Cluster } from './cluster.ts'
import type { Host } from './host.ts'
import type { Nemesis } from './nemesis.ts'

export interface PartitionOptions {
  /**
   * False by default: the nodes find out after two heartbeats, and calls until then time out. With `true` they know at
   * once, and a call that needs the other side fails at once with `QUORATE_UNAVAILABLE`.
   */
  readonly noticed?: boolean | undefined
}

/** Faults drawn from the seed or injected by hand. Nodes are named by their ids. Faults add up until `heal`. */
export interface Faults {
  /**
   * Runs `work` while the seed cuts, slows, pauses and kills, at moments when calls begin and end. Then heals, and resolves with the
   * result of `work`.
   */
  during<Result>(work: () => Result | PromiseLike<Result>): Promise<Result>
  /** Cuts all links between the groups, in both directions. Nodes that are not named form one more group. */
  partition(...groups: (readonly string[])[] | [...(readonly string[])[], PartitionOptions]): void
  /** Nothing arrives in this direction. The other direction still works. */
  cut(link: { readonly from: string; readonly to: string }): void
  /** Delays what is sent in this direction. */
  slow(link: { readonly from: string; readonly to: string; readonly delayMs: number }): void
  /** Stops a process, as SIGSTOP or a long garbage collection does. Its clocks keep running. */
  pause(id: string): void
  /** Resumes a paused process. */
  resume(id: string): void
  /** Ends a process at once. Its disk keeps what was flushed. */
  kill(id: string): void
  /** Ends a process at once if it runs, and destroys its disk. After a restart the node copies what the others have. */
  loseDisk(id: string): void
  /** Starts a killed process over its disk. */
  restart(id: string): Promise<void>
  /** Ends all cuts and delays, resumes and restarts all processes, and resolves once every node serves and reaches the others. */
  heal(): Promise<void>
}

/** @internal Unbound functions, so that a test can destructure them. */
export function faultsOf(cluster: Cluster, nemesis: Nemesis): Faults {
  return {
    during: async (work) => {
      if (typeof work !== 'function') throw invalid(`the work is ${shown(work)}: give a function`)
      return nemesis.during(work)
    },
    partition: (...given) => partition(cluster, given),
    cut: (link) => {
      const { from, to } = directionOf(cluster, link, ['from', 'to'])
      cluster.add({ directions: [{ from, to }] }, `the link from ${from} to ${to} is cut`)
    },
    slow: (link) => {
      const { from, to, delayMs } = directionOf(cluster, link, ['from', 'to', 'delayMs'])
      if (!(Number.isFinite(delayMs) && delayMs >= 0))
        throw invalid(`delayMs is ${shown(delayMs)}: use 0 or more milliseconds`)
      cluster.add({ directions: [{ from, to }], delayMs }, `the link from ${from} to ${to} is slow by ${delayMs} ms`)
    },
    pause: (id) => cluster.pause(hostOf(cluster, id, ['running'])),
    resume: (id) => cluster.resume(hostOf(cluster, id, ['paused'])),
    kill: (id) => cluster.kill(hostOf(cluster, id, ['running', 'paused'])),
    loseDisk: (id) => {
      const host = hostOf(cluster, id)
      if (cluster.isRestarting(host)) throw invalid(`node ${host.id} is restarting: await that first`)
      cluster.loseDisk(host)
    },
    restart: async (id) => cluster.restart(hostOf(cluster, id, ['killed'])),
    heal: () => cluster.heal(),
  }
}

function hostOf({ hosts, ids }: Cluster, id: unknown, states?: readonly Host['state'][]): Host {
  const host = hosts.find((one) => one.id === id)
  if (host === undefined) throw invalid(`there is no node ${shown(id)}: use ${ids.join(', ')}`)
  if (states?.includes(host.state) === false)
    throw invalid(`node ${host.id} is ${host.state}, and has to be ${states.join(' or ')}`)
  return host
}

function directionOf<Link extends { readonly from: string; readonly to: string }>(
  cluster: Cluster,
  link: Link,
  fields: readonly string[],
): Link {
  checkObject(link, 'the argument with the direction')
  checkFields(link, fields, 'a link')
  if (hostOf(cluster, link.from) === hostOf(cluster, link.to))
    throw invalid(`from and to are both ${link.from}: name two nodes`)
  return link
}

function partition(cluster: Cluster, given: readonly unknown[]): void {
  const last = given.at(-1)
  const hasOptions = typeof last === 'object' && last !== null && !Array.isArray(last)
  const options: PartitionOptions = hasOptions ? last : {}
  checkFields(options, ['noticed'], 'a partition')
  const { noticed = false } = options
  if (typeof noticed !== 'boolean') throw invalid(`noticed is ${shown(noticed)}: use true or false`)
  const named = (hasOptions ? given.slice(0, -1) : given).map((group) => {
    if (!Array.isArray(group)) throw invalid(`a group is ${shown(group)}: give a list of ids, such as ['a']`)
    return group.map((id) => hostOf(cluster, id).id)
  })
  const listed = named.flat()
  const groups = [...named, cluster.ids.filter((id) => !listed.includes(id))].filter((group) => group.length > 0)
  if (groups.length < 2 || new Set(listed).size < listed.length) {
    throw invalid("a partition needs two sides, and each node on one of them: such as partition(['a'])")
  }
  cluster.add(
    { directions: between(groups), isNoticed: noticed },
    `partition ${groups.map((group) => group.join(', ')).join(' | ')}`,
  )
}
