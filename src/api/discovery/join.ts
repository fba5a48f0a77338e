/**
 * Opens a node without an id: the process finds the others, and they agree which replica it is.
 *
 * docs/internals/discovery.md has the rules. A place is given by core/reconfiguration in a new cluster, and by the
 * members in one that runs (runtime/membership/take-over.ts); this file tries until one of them succeeds.
 */
import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { invalid, QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { presentIn, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { MEMBERS_MAX } from '../../core/model/membership/member-set.ts'
import { indexOf, membershipOf, type Membership } from '../../core/model/membership/membership.ts'
import { checkFields, resolveCore, type ResolvedCore } from '../../core/model/options/options.ts'
import { checkNode, NODE_FIELDS, openNamed, pickCore, type Node, type NodeOptions } from '../node/node.ts'
import { checkSignal } from '../../runtime/system/abort-signals.ts'
import type { Network } from '../../runtime/transport/transport.ts'
import { webSockets } from '../../runtime/transport/web-sockets.ts'
import { drawIdentity, messageLimits } from '../node/wiring.ts'
import { checkDiscover, type Discover, nameIn } from './finder.ts'
import { Gathering, type Finding } from './peer-search.ts'
import { leavePlace, readPlace, replicaDirectory, writePlace, type HeldPlace } from './place-file.ts'
import { takeSite, type TakenSite } from './listen-address.ts'
import { askingFor } from '../../runtime/transport/certificates.ts'
import { wasRemoved } from '../../runtime/membership/introduction.ts'

/** Options of a process that finds the others, and its own id. */
export interface JoinOptions extends Omit<
  NodeOptions,
  'id' | 'process' | 'peers' | 'join' | 'zone' | 'clusterId' | 'server' | 'path'
> {
  /** The name of the cluster, the same for all its processes. Clients have it as `clusterId`. */
  readonly cluster: string
  /**
   * Where the others are: a name with a port whose addresses are those of the processes, such as `shop:7101`; the name of SRV
   * records, such as `_quorate._tcp.shop`; a list of addresses; or a function that gives one, and is given that of this process.
   *
   * Unless `listen` is given, the process takes the first of these addresses that belongs to its machine and is free.
   */
  readonly discover: Discover
  /** How many processes hold keys, the same for all: 1 to 26. They are called `a`, `b`, `c` and so on. Further ones are spare: they
   * serve calls, and take over from one that goes. */
  readonly size: number
  /** Whether to wait when the cluster takes no further process, or no address is free. False by default: the call then fails at once. */
  readonly wait?: boolean
  /** How long to look for the others, and to wait until they agree, in milliseconds. 120,000 by default, 1 to 3,600,000. */
  readonly joinMs?: number
  /** How long a process can be silent until another one may have its place, in milliseconds. Ten heartbeats by default. */
  readonly silentMs?: number
  /** Called with the reason for waiting, once it has lasted for two heartbeats. */
  readonly onWaiting?: (why: string) => void
  /** Ends the attempt. */
  readonly signal?: AbortSignal
}

const OWN_FIELDS = ['cluster', 'discover', 'size', 'wait', 'joinMs', 'silentMs', 'onWaiting', 'signal'] as const
/** What the process finds out, or cannot have. */
const FOUND_FIELDS = new Set(['id', 'process', 'peers', 'join', 'zone', 'clusterId', 'server', 'path'])
const SIZE_MAX = 26
const LETTERS = 'abcdefghijklmnopqrstuvwxyz'.split('')
const SPARE_IDS = ['', ...LETTERS].flatMap((first) => LETTERS.map((second) => first + second))
const JOIN_MS = 120_000
const SPAN_MS_MAX = 3_600_000
/** How many heartbeats to wait for addresses of replicas that are not known. */
const TELL_BEATS = 3
const LOOK_MS = 20
/** How often to look for an address at which to listen. */
const SEEK_MS = 250
/** A founded cluster has to reach a majority within so many heartbeats. */
const SETTLE_BEATS = 20
/** How many heartbeats a new process waits for the last one, so that all calls work at once. */
const GRACE_BEATS = 5

type MeantCluster = Pick<JoinOptions, 'cluster' | 'discover' | 'size'>

/** Whether a program asks for a cluster that has to be found, instead of naming replicas. */
export function isFinding(options: object): options is MeantCluster {
  return 'discover' in options || 'cluster' in options || 'size' in options
}

/** What is known from the options alone. */
interface Plan {
  readonly options: JoinOptions
  readonly node: Omit<NodeOptions, 'id'>
  readonly membership: Membership
  readonly limits: ResolvedCore
  readonly silentMs: number
  readonly network: Network
}

/** Which cluster is meant, and where it is: the ids of its replicas. Throws `QUORATE_INVALID_OPTION`. */
export function checkMeant({ cluster, discover, size }: MeantCluster): readonly string[] {
  const ids = checkSize(size)
  if (typeof cluster !== 'string') throw invalid(`cluster is ${shown(cluster)}: name the cluster`)
  checkDiscover(discover)
  return ids
}

/** Throws `QUORATE_INVALID_OPTION`. */
function planOf(options: JoinOptions): Plan {
  const others = NODE_FIELDS.filter((name) => !FOUND_FIELDS.has(name))
  checkFields(options, [...OWN_FIELDS, ...others], 'a node with `discover`')
  const { cluster, wait, joinMs, silentMs, onWaiting, signal } = options
  const ids = checkMeant(options)
  if (wait !== undefined && typeof wait !== 'boolean') throw invalid(`wait is ${shown(wait)}: use true or false`)
  checkSpan('joinMs', joinMs)
  checkSpan('silentMs', silentMs)
  if (onWaiting !== undefined && typeof onWaiting !== 'function') {
    throw invalid(`onWaiting is ${shown(onWaiting)}: give a function`)
  }
  checkSignal(signal)
  const given = Object.entries(options).filter(([name]) => !(OWN_FIELDS as readonly string[]).includes(name))
  const node = { ...(Object.fromEntries(given) as Omit<NodeOptions, 'id'>), clusterId: cluster }
  checkNode({ ...node, id: 'a' })
  const limits = resolveCore(pickCore(options))
  const membership = membershipOf(ids.map((id) => ({ id, zone: '' })))
  return { options, node, membership, limits, silentMs: silentMs ?? 10 * limits.heartbeatMs, network: webSockets }
}

function checkSize(size: unknown): readonly string[] {
  if (typeof size !== 'number' || !Number.isInteger(size) || size < 1 || size > SIZE_MAX) {
    throw invalid(`size is ${shown(size)}: give the number of replicas, 1 to ${SIZE_MAX}, the same to all processes`)
  }
  return Array.from({ length: size }, (_, index) => String.fromCharCode(97 + index))
}

function checkSpan(name: string, ms: unknown): void {
  if (ms === undefined || (typeof ms === 'number' && ms >= 1 && ms <= SPAN_MS_MAX)) return
  throw invalid(`${name} is ${shown(ms)}: use 1 to ${SPAN_MS_MAX} milliseconds`)
}

/** Named after its machine, for people, and with enough chance that no other process has the name. */
export function drawName(): string {
  const machine = hostname()
    .replaceAll(/[^A-Za-z0-9-]/g, '-')
    .replace(/^-+/, '')
    .slice(0, 40)
  return `${machine === '' ? 'process' : machine}-${randomBytes(6).toString('hex')}`
}

export async function joinCluster(options: JoinOptions): Promise<Node> {
  const joining = new Joining(planOf(options))
  try {
    return await joining.node()
  } finally {
    await joining.close()
  }
}

/** What one attempt came to: a node, or the reason why there is none yet. */
type Attempt = Node | NoNode

interface NoNode {
  readonly why: string
  readonly isFull?: boolean
  /** Another process has the place. */
  readonly isLost?: boolean
}

type PlaceTaken = Omit<HeldPlace, 'cluster' | 'size' | 'isSettled'>

class Joining {
  readonly #plan: Plan
  #gathering: Gathering | undefined
  #site: TakenSite['site'] | undefined
  #name = drawName()
  #held: HeldPlace | undefined
  #gatheredAtMs = 0
  /** Why it waits, since when, and whether that was told. */
  #waiting = { why: '', sinceMs: 0, isTold: false }

  constructor(plan: Plan) {
    this.#plan = plan
  }

  async close(): Promise<void> {
    const gathering = this.#gathering
    this.#gathering = undefined
    if (gathering?.isOver === false) await gathering.close()
  }

  async node(): Promise<Node> {
    const { wait = false, joinMs = JOIN_MS, signal } = this.#plan.options
    await this.#remember()
    let sinceMs = performance.now()
    for (;;) {
      if (signal?.aborted === true) throw new QuorateError('QUORATE_ABORTED', 'the process was told not to join')
      const attempt = await this.#attempt()
      if (!('why' in attempt)) return attempt
      const { why, isFull = false } = attempt
      if (isFull && !wait) throw this.#failure(why)
      if (isFull) sinceMs = performance.now()
      if (performance.now() - sinceMs >= joinMs) throw this.#failure(`${why}. Gave up after ${joinMs} ms`)
      this.#tell(why)
      await delay(this.#gathering === undefined ? SEEK_MS : LOOK_MS)
    }
  }

  /** Reasons that are over within two heartbeats are none. */
  #tell(why: string): void {
    const nowMs = performance.now()
    if (why !== this.#waiting.why) this.#waiting = { why, sinceMs: nowMs, isTold: false }
    const { sinceMs, isTold } = this.#waiting
    if (isTold || nowMs - sinceMs < 2 * this.#plan.limits.heartbeatMs) return
    this.#waiting.isTold = true
    this.#plan.options.onWaiting?.(why)
  }

  #failure(why: string, code: ErrorCode = 'QUORATE_UNAVAILABLE'): QuorateError {
    const { cluster } = this.#plan.options
    return new QuorateError(code, `no place in cluster ${cluster}: ${why}.`, { retry: 'safe' })
  }

  /** The place that this process had before it was restarted. */
  async #remember(): Promise<void> {
    const { dataDir, cluster, size } = this.#plan.options
    const held = dataDir === undefined ? undefined : await readPlace(dataDir)
    if (dataDir === undefined || held === undefined) return
    if (held.cluster !== cluster || held.size !== size) {
      throw invalid(
        `${dataDir} belongs to cluster ${held.cluster} of ${held.size}, not to ${cluster} of ${size}: name another directory`,
      )
    }
    // A place that was being taken is asked for anew. That of a cluster that was being founded can have data already.
    if (held.isSettled || held.process === held.id) this.#held = held
    else await leavePlace(dataDir)
  }

  async #attempt(): Promise<Attempt> {
    if (this.#gathering === undefined || this.#gathering.isOver) {
      const why = await this.#gather()
      if (why !== undefined) return why
    }
    const gathering = this.#gathering as Gathering
    const finding = gathering.look()
    if (this.#held !== undefined) return this.#return(gathering, this.#held, finding)
    switch (finding.kind) {
      case 'founded':
        return this.#found(finding)
      case 'free':
        return this.#succeed(finding)
      case 'full':
        return this.#stand(finding, gathering.layout)
      case 'left-alone':
        await this.#beginAnew()
        return { why: 'the others have gone' }
      case 'refused':
        throw this.#failure(finding.why, finding.code)
      case 'waiting':
        return { why: finding.why }
    }
  }

  async #gather(): Promise<{ readonly why: string; readonly isFull: boolean } | undefined> {
    const { options, membership, limits, silentMs, network } = this.#plan
    const { cluster: clusterId, discover, listen, advertise, secret, encrypt, transport } = options
    const tls = askingFor(nameIn(discover), options.tls)
    const seed = drawIdentity()
    const name = this.#name
    const common = { secret, encrypt, tls: () => tls, limits: transport, discover, network }
    const local = { clusterId, id: name, role: 'client', incarnation: seed, epoch: membership.epoch } as const
    const taken = await takeSite({ ...common, local, listen, advertise })
    if ('why' in taken) return taken
    const { heartbeatMs } = limits
    const messages = messageLimits(limits)
    const about = { name, clusterId, membership, messages, heartbeatMs, silentMs, seed, holds: this.#held }
    this.#gathering = new Gathering({ ...common, ...about }, taken.site)
    this.#site = taken.site
    this.#gatheredAtMs = performance.now()
    await this.#gathering.begin(taken.listener)
    return undefined
  }

  get #holders(): readonly { readonly id: string }[] {
    const { members, now } = (this.#gathering as Gathering).layout
    return members.filter((_, index) => now.holders.includes(index))
  }

  /** Whether the others had time to tell where the rest is. */
  get #isLate(): boolean {
    return performance.now() - this.#gatheredAtMs >= TELL_BEATS * this.#plan.limits.heartbeatMs
  }

  /** Under another name: whatever this process has promised is over. */
  async #beginAnew(): Promise<void> {
    await this.close()
    this.#name = drawName()
  }

  /** The first process of a replica has its id as name. */
  async #found({ id, founding, peers }: Extract<Finding, { kind: 'founded' }>): Promise<Attempt> {
    const place = { id, founding, peers, process: id }
    const opened = await this.#open(place)
    return 'why' in opened ? opened : this.#meetMajority(opened, place)
  }

  /** Nobody relies on a cluster that has never had a majority, so this process can give it up. */
  async #meetMajority(node: Node, place: PlaceTaken): Promise<Attempt> {
    const openedAtMs = performance.now()
    for (;;) {
      const { all, served } = countOf(node)
      const beats = (performance.now() - openedAtMs) / this.#plan.limits.heartbeatMs
      if (served === all || (2 * served > all && beats >= GRACE_BEATS)) return this.#settled(node, place)
      if (beats >= SETTLE_BEATS) break
      await delay(LOOK_MS)
    }
    await node.close()
    await this.#leave()
    return { why: 'the others have gone while the cluster was founded' }
  }

  /** Joins as a spare member, under the first name that is free. */
  async #stand(
    { founding, peers, takesSpares }: Extract<Finding, { kind: 'full' }>,
    layout: ClusterLayout,
  ): Promise<Attempt> {
    const id = SPARE_IDS.find((name) => indexOf(layout, name) < 0 && !layout.target.includes(name))
    if (id === undefined || !takesSpares || presentIn(layout).length >= MEMBERS_MAX) {
      return { why: `all ${this.#plan.options.size} are taken (${listOf(peers)})`, isFull: true }
    }
    const place = { id, founding, peers, process: id }
    const opened = await this.#open(place, Object.values(peers))
    return 'why' in opened ? opened : this.#settled(opened, place)
  }

  /** Takes the place of a process that has gone, if the members agree. */
  async #succeed({ ids, founding, peers }: Extract<Finding, { kind: 'free' }>): Promise<Attempt> {
    const id = ids[Math.floor(Math.random() * ids.length)] as string
    const [anywhere = ''] = Object.values(peers)
    const others = this.#holders.filter((member) => member.id !== id)
    const unknown = others.filter((member) => peers[member.id] === undefined)
    if (unknown.length > 0 && !this.#isLate)
      return { why: `looks for ${unknown.map((member) => member.id).join(', ')}` }
    // An address where another replica answers does no harm, and that of this one is told as soon as it has a process.
    const { [id]: _own, ...known } = { ...Object.fromEntries(others.map((member) => [member.id, anywhere])), ...peers }
    const place = { id, founding, peers: known, process: drawName() }
    const opened = await this.#open(place)
    return 'why' in opened ? opened : this.#settled(opened, place)
  }

  /** Over its data, to its own place. Others that return as well may have new addresses, so they are waited for. */
  async #return(gathering: Gathering, held: HeldPlace, finding: Finding): Promise<Attempt> {
    if (gathering.wasReplaced(held.id, held.process)) return this.#leave()
    const found = 'peers' in finding ? finding.peers : {}
    const missing = this.#holders.filter(({ id }) => id !== held.id && found[id] === undefined)
    if (missing.length > 0 && !this.#isLate) return { why: `looks for ${missing.map(({ id }) => id).join(', ')}` }
    const { [held.id]: _own, ...peers } = { ...held.peers, ...found }
    const place = { ...held, peers }
    const opened = await this.#open(place)
    if ('why' in opened) return opened.isLost === true ? this.#leave() : opened
    return held.isSettled ? this.#settled(opened, place) : this.#meetMajority(opened, place)
  }

  async #leave(): Promise<NoNode> {
    const { dataDir } = this.#plan.options
    this.#held = undefined
    await this.#beginAnew()
    if (dataDir !== undefined) await leavePlace(dataDir)
    return { why: 'another process has the place that this one had' }
  }

  async #open({ id, founding, peers, process }: PlaceTaken, join?: readonly string[]): Promise<Attempt> {
    const { node, network, silentMs } = this.#plan
    const gathering = this.#gathering as Gathering
    const { host, port, url } = this.#site as TakenSite['site']
    const { dataDir } = node
    let refused: 'replaced' | 'in-use' | undefined
    if (dataDir !== undefined && this.#held === undefined) await this.#write({ id, founding, peers, process }, false)
    const options = {
      ...node,
      ...(node.tls && { tls: askingFor(nameIn(this.#plan.options.discover), node.tls) }),
      ...(dataDir !== undefined && { dataDir: replicaDirectory(dataDir) }),
      id,
      process,
      peers: elsewhere(peers, url),
      advertise: url,
      listen: { host, port },
      ...(join && { join }),
    }
    const place = { founding, keepsPlacesMs: silentMs, onRefused: (why: typeof refused) => void (refused = why) }
    const passing: Network = {
      listen: (listening) => gathering.passOn(listening),
      dial: (dialing) => network.dial(dialing),
    }
    try {
      return await openNamed(options, { network: passing, place, told: { layout: gathering.layout, urls: {} } })
    } catch (error) {
      const isRemoved = error instanceof QuorateError && error.message === wasRemoved(id).message
      // Another process may have drawn the same name.
      const isOutrun = join !== undefined && error instanceof QuorateError && error.message.includes(`${id} was added`)
      const isPassing =
        error instanceof QuorateError && (refused !== undefined || error.retry === 'safe' || isRemoved || isOutrun)
      if (!isPassing) throw error
      if (this.#held === undefined && dataDir !== undefined) await leavePlace(dataDir)
      return { why: error.message.replace(/\.$/, ''), isLost: isRemoved || refused === 'replaced' }
    }
  }

  async #settled(node: Node, place: PlaceTaken): Promise<Node> {
    if (this.#plan.options.dataDir !== undefined) await this.#write(place, true)
    return node
  }

  #write({ id, founding, peers, process }: PlaceTaken, isSettled: boolean): Promise<void> {
    const { cluster, size, dataDir } = this.#plan.options
    return writePlace(dataDir as string, { cluster, size, id, founding, process, peers, isSettled })
  }
}

/** An address that this process has now can still be told for a replica that was there before: another one is tried for it. */
function elsewhere(peers: HeldPlace['peers'], own: string): HeldPlace['peers'] {
  const isOwn = (url: string): boolean => new URL(url).host === new URL(own).host
  const other = Object.values(peers).find((url) => !isOwn(url))
  return Object.fromEntries(Object.entries(peers).map(([id, url]) => [id, isOwn(url) ? (other ?? url) : url]))
}

/** How many replicas there are, and how many can be reached and refuse nothing. */
function countOf(node: Node): { readonly all: number; readonly served: number } {
  const replicas = node.members().filter(({ spare }) => spare !== true)
  const served = replicas.filter(({ state, refuses }) => state === 'reachable' && refuses.length === 0)
  return { all: replicas.length, served: served.length }
}

function listOf(peers: Readonly<Record<string, string>>): string {
  return Object.entries(peers)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([id, url]) => `${id} at ${url}`)
    .join(', ')
}
