/** The kinds of faults that a seed can draw, each for a given host. nemesis.ts decides when they begin and end. */
import type { Random } from '../../core/base/random.ts'
import { between, type Cluster, type LinkFault } from './cluster.ts'
import type { Host } from './host.ts'
import { seconds } from './timeline.ts'

/** A fault that is ready to begin. `begin` returns the function that ends it. */
export interface Fault {
  readonly text: string
  readonly begin: () => () => void
  /** Whether it shows something only if it lasts for longer than a call's timeout. */
  readonly outlastsCalls?: boolean
}

interface Scene {
  readonly random: Random
  readonly cluster: Cluster
  readonly host: Host
  /** The ids of the other hosts. */
  readonly others: readonly string[]
  /** Whether the fault is older than the work, so that the nodes know of cuts. */
  readonly isStanding: boolean
  readonly fail: (error: unknown) => void
}

export type FaultKind = (scene: Scene) => Fault

/** Within and beyond `driftMsMax`, and beyond the life of one-time codes. */
const SKEWS_MS = [1_500, 8_000, 90_000, 1_200_000]

const pause: FaultKind = ({ cluster, host }) => ({
  text: `${host.id} is paused`,
  begin: () => {
    cluster.pause(host)
    return () => void (host.state === 'paused' && cluster.resume(host))
  },
})

const kill: FaultKind = ({ cluster, host, fail }) => ({
  text: `${host.id} is killed`,
  begin: () => {
    cluster.kill(host)
    return () => void (host.state === 'killed' && cluster.restart(host).catch(fail))
  },
})

/** From the start a second clock can be wrong the other way, so that all three differ. */
const wrongClock: FaultKind = ({ random, cluster, host, isStanding }) => {
  const aheadMs = random.pick(SKEWS_MS) * random.pick([1, -1])
  const rest = cluster.hosts.filter((other) => other !== host)
  const skews = new Map([[host, aheadMs]])
  if (isStanding && rest.length > 0) skews.set(random.pick(rest), -aheadMs)
  const textOf = ([{ id }, ms]: readonly [Host, number]): string =>
    `the clock of ${id} is ${seconds(Math.abs(ms))} ${ms > 0 ? 'ahead' : 'behind'}`
  const begin = (): (() => void) => {
    for (const skew of skews) cluster.setClock(...skew, textOf(skew))
    return () => skews.forEach((_, skewed) => cluster.correctClock(skewed))
  }
  return { text: [...skews].map(textOf).join(' and '), begin }
}

const partition: FaultKind = (scene) => split(scene, sidesOf(scene, scene.others), '')

/** Among three nodes this is also a single link. */
const bridge: FaultKind = (scene) => {
  const via = scene.random.pick(scene.others)
  const apart = scene.others.filter((other) => other !== via)
  return apart.length === 0 ? partition(scene) : split(scene, sidesOf(scene, apart), `, and ${via} reaches both`)
}

const link: FaultKind = ({ random, cluster, host, others, isStanding }) => {
  const other = random.pick(others)
  const fault = { directions: between([[host.id], [other]]), isNoticed: isStanding }
  return onLinks(cluster, fault, `the link between ${host.id} and ${other} is cut`)
}

const oneWay: FaultKind = (scene) => {
  const { directions, text } = oneDirection(scene)
  return onLinks(scene.cluster, { directions }, `${text} cut`)
}

/** Its writes take effect, and it does not learn of that. */
const lostAnswers: FaultKind = ({ cluster, host, others }) => {
  const directions = others.map((from) => ({ from, to: host.id }))
  return { ...onLinks(cluster, { directions }, `nothing reaches ${host.id}`), outlastsCalls: true }
}

const slow: FaultKind = (scene) => {
  const { directions, text } = oneDirection(scene)
  const delayMs = 20 + scene.random.below(800)
  return onLinks(scene.cluster, { directions, delayMs }, `${text} slow by ${delayMs} ms`)
}

/** The machine first drops off the network, so that its last writes are on no other disk. A run loses at most one disk. */
export const lostDisk: FaultKind = (scene) => {
  const { cluster, host, others, fail } = scene
  const cut = split(scene, [[host.id], others], '')
  const begin = (): (() => void) => {
    const heal = cut.begin()
    return () => {
      const isLost = cluster.lostDiskAtMs === Infinity && host.state !== 'killed'
      if (isLost) cluster.loseDisk(host)
      heal()
      if (isLost) cluster.restart(host).catch(fail)
    }
  }
  return { text: `${host.id} may lose its disk, after it is cut off`, begin }
}

export const HOST_KINDS: readonly FaultKind[] = [pause, kill, wrongClock]
export const NETWORK_KINDS: readonly FaultKind[] = [partition, bridge, link, oneWay, lostAnswers, slow]
/** A service can run for long with these. A process that is paused or dead from the start would only do no work. */
export const STANDING: readonly { readonly kinds: readonly FaultKind[]; readonly lengthMs: number }[] = [
  // Work that waits for the network has to go on at some time.
  { kinds: [partition, bridge, link, slow, lostDisk], lengthMs: 15_000 },
  { kinds: [wrongClock], lengthMs: Infinity },
]
/** These leave the outcome of a call unknown. */
export const INTERRUPTING_KINDS: readonly FaultKind[] = [kill, lostAnswers, lostDisk]
/** These take a lease from a process that then goes on. */
export const STALLING_KINDS: readonly FaultKind[] = [pause, partition]

/** The side of the host, and another that is not empty. */
function sidesOf({ random, host }: Scene, among: readonly string[]): readonly (readonly string[])[] {
  const apart = random.pick(among)
  const side = [host.id, ...among.filter((other) => other !== apart && random.chance(0.25))]
  return [side, among.filter((other) => !side.includes(other))]
}

function split({ cluster, isStanding }: Scene, sides: readonly (readonly string[])[], remark: string): Fault {
  const text = `partition ${sides.map((side) => side.join(', ')).join(' | ')}${remark}`
  return onLinks(cluster, { directions: between(sides), isNoticed: isStanding }, text)
}

/** To or from the host, for one other node or for all. */
function oneDirection({ random, host, others }: Scene): Pick<LinkFault, 'directions'> & { readonly text: string } {
  const peers = random.chance(0.5) ? others : [random.pick(others)]
  const [senders, receivers] = random.chance(0.5) ? [[host.id], peers] : [peers, [host.id]]
  const ends = `from ${senders.join(', ')} to ${receivers.join(', ')}`
  return {
    directions: senders.flatMap((from) => receivers.map((to) => ({ from, to }))),
    text: peers.length === 1 ? `the link ${ends} is` : `the links ${ends} are`,
  }
}

function onLinks(cluster: Cluster, fault: LinkFault, text: string): Fault {
  const begin = (): (() => void) => {
    cluster.add(fault, text)
    return () => cluster.remove(fault, `ended: ${text}`)
  }
  return { text, begin }
}
