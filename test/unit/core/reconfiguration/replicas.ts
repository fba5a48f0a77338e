/** Real replicas and candidates that change their layout, with messages that take no time. A layout goes ahead of each. */
import { compareKeys } from '../../../../src/core/base/key-order.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { Campaigns, type Seat } from '../../../../src/core/elections/campaigns.ts'
import { indexOver, lookUpIn, takeNamed, type Found } from '../../../../src/core/model/hash-tree/record-lookup.ts'
import { isPresent, type ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { adopt, membershipFor, type Membership } from '../../../../src/core/model/membership/membership.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import type { VoterResponse } from '../../../../src/core/protocol/election-message.ts'
import type { ChangeRequest } from '../../../../src/core/protocol/layout-message.ts'
import { isToCoordinator } from '../../../../src/core/protocol/message-kinds.ts'
import type { LocalMessage, ToReplica } from '../../../../src/core/protocol/message.ts'
import { Step, type LookupEffect, type Now } from '../../../../src/core/protocol/step.ts'
import { isSettled } from '../../../../src/core/reconfiguration/plan.ts'
import type { Replica } from '../../../../src/core/replica/replica.ts'
import { bootstrapped } from '../layouts.ts'
import { isBatchRequest } from '../../../../src/core/protocol/batch-message.ts'
import { CLIENT, HostedReplica, MemoryDisk } from '../host.ts'

export const LEASE_MS = 2_000
/** Nothing here takes as long as the longest lease. */
export const OPTIONS = resolveCore({ heartbeatMs: 200, leaseMsMax: 600_000 })
const TICK_MS = 20
const SETTLE_MS_MAX = 20_000

class Node extends HostedReplica {
  constructor(index: number, layout: ClusterLayout, world: Replicas) {
    super(new MemoryDisk(), {
      index,
      membership: membershipFor(layout),
      options: OPTIONS,
      antiEntropy: {
        random: new Random(index + 1),
        usable: (peer) => peer < world.size && !world.down.has(peer),
        asOf: (peer, sinceMs, nowMs) => world.clockOf(peer) - (nowMs - sinceMs),
      },
    })
  }

  recordsIn(keyspace: number): readonly RecordWrite[] {
    return this.disk.recordsIn(keyspace).toSorted((one, other) => compareKeys(one.key, other.key))
  }

  lookUp({ lookup, keyspaces }: LookupEffect): Found {
    if (lookup.kind !== 'named') return lookUpIn(indexOver(keyspaces.flatMap((one) => this.recordsIn(one))), lookup)
    return takeNamed(
      lookup,
      lookup.names.map(({ keyspace, key }) => this.disk.read(keyspace, key)),
    )
  }
}

export interface Contender {
  readonly seat: Seat
  /** The replicas that its requests get to. */
  reaches: readonly number[]
}

interface Campaign extends Contender {
  readonly seats: Campaigns
  readonly membership: Membership
  readonly step: Step
}

/** They begin as a, b and c. */
export class Replicas {
  readonly down = new Set<number>()
  /** Which messages between replicas are lost. */
  loses: (message: LocalMessage, from: number, to: number) => boolean = () => false
  /** Called after each tick. */
  check: () => void = () => {}
  now: Now = { monoMs: 0, wallMs: 0 }
  readonly #nodes: Node[] = []
  readonly #campaigns: Campaign[] = []
  readonly #due: (() => void)[] = []

  constructor() {
    for (const index of [0, 1, 2]) this.#nodes.push(new Node(index, bootstrapped('abc'), this))
    this.run(200)
  }

  get size(): number {
    return this.#nodes.length
  }

  /** The latest that any replica knows. */
  get layout(): ClusterLayout {
    return this.#nodes.map(({ membership }) => membership.layout).reduce((a, b) => (b.number > a.number ? b : a))
  }

  at(index: number): Node {
    return this.#nodes[index] as Node
  }

  clockOf(index: number): number {
    const step = new Step()
    this.#nodes[index]?.replica.receive({ kind: 'ping', sentAt: 0 }, CLIENT, this.now, step)
    const [pong] = step.messages
    return pong?.kind === 'pong' ? pong.clock : 0
  }

  /** Starts members that get no keys until the target names them. */
  add(letters: string): this {
    for (const id of letters) {
      this.change({ kind: 'add', id, zone: '', url: `ws://${id}`, isSpare: true, urls: [] })
      this.#nodes.push(new Node(this.size, this.layout, this))
    }
    this.run(200)
    return this
  }

  /** Sets the target. */
  aim(letters: string): this {
    this.change({ kind: 'set', ids: letters.split('') })
    return this
  }

  change(change: ChangeRequest): void {
    const asked = this.layout.now.voters.find((voter) => !this.down.has(voter)) as number
    this.until(() =>
      this.ask(asked, { kind: 'reconfigure', id: 1, change, known: this.layout.number, grantedFrom: 0 }).some(
        isGranted,
      ),
    )
  }

  settle(): void {
    this.until(() => isSettled(this.layout))
  }

  until(isReached: () => boolean): void {
    for (const endMs = this.now.monoMs + SETTLE_MS_MAX; !isReached(); this.run(TICK_MS)) {
      if (this.now.monoMs > endMs) throw new Error(`it stays at ${JSON.stringify(this.layout)}`)
    }
  }

  open(definition: KeyspaceDefinition, at: readonly number[], confirmed = true): readonly LocalMessage[] {
    const request = { kind: 'open', id: 1, round: 0, name: definition.name, definition, confirmed } as const
    return at.flatMap((index) => this.ask(index, request))
  }

  /** A candidate for the one lock. */
  campaign(reaches: readonly number[]): Contender {
    const [membership, step] = [membershipFor(this.layout), new Step()]
    const seats = new Campaigns({ membership, options: OPTIONS, random: new Random(this.#campaigns.length + 10) })
    const plan = { tag: undefined, group: 'lock:x', holder: 'p', leaseMs: LEASE_MS, fences: false }
    const campaign = { seats, membership, step, reaches, seat: seats.open(plan, this.now, step) }
    this.#campaigns.push(campaign)
    return campaign
  }

  leads({ seat }: Contender): boolean {
    return seat.candidate.leads(this.now.monoMs)
  }

  run(spanMs: number): void {
    for (let leftMs = spanMs; leftMs > 0; leftMs -= TICK_MS) {
      this.now = { monoMs: this.now.monoMs + TICK_MS, wallMs: 0 }
      for (const index of this.#nodes.keys()) this.#act(index, (replica, step) => replica.tick(this.now, step))
      for (let next = this.#due.shift(); next !== undefined; next = this.#due.shift()) next()
      for (const campaign of this.#campaigns) this.#contend(campaign)
      this.check()
    }
  }

  /** A client asks, and gets what is answered at once. */
  ask(index: number, request: ToReplica): readonly LocalMessage[] {
    return this.#act(index, (replica, step) => replica.receive(request, CLIENT, this.now, step))
  }

  #contend({ seats, membership, reaches, step }: Campaign): void {
    for (const replica of reaches) {
      const layout = this.#nodes[replica]?.membership.layout ?? membership.layout
      if (layout.number > membership.layout.number && adopt(membership, layout).hasOtherQuorums)
        seats.reconfigured(this.now, step)
    }
    seats.tick(this.now, step)
    for (const [to, request] of sentIn(step)) {
      if (!reaches.includes(to)) continue
      this.#learn(to, membership.layout)
      for (const answer of this.ask(to, request as ToReplica))
        seats.receive(answer as VoterResponse, to, this.now, step)
    }
  }

  #learn(index: number, layout: ClusterLayout): void {
    const { membership } = this.at(index)
    if (layout.number <= membership.layout.number) return
    this.#act(index, (replica, step) => replica.reconfigured(adopt(membership, layout), step))
  }

  #act(index: number, act: (replica: Replica, step: Step) => void): readonly LocalMessage[] {
    const node = this.at(index)
    const { layout } = node.membership
    if (this.down.has(index) || !isPresent(layout, index)) return []
    const step = node.act((_, effects) => act(node.replica, effects))
    const later = (next: typeof act): number => this.#due.push(() => this.#act(index, next))
    for (const scan of step.scans) {
      const { keyspace, after } = scan.request
      const entries = (): readonly RecordWrite[] =>
        node.recordsIn(keyspace).filter(({ key }) => compareKeys(key, after) > 0)
      later((replica, next) => replica.scanned(scan, { entries: entries(), done: true }, this.now, next))
    }
    for (const lookup of step.lookups)
      later((replica, next) => replica.lookupDone(lookup, node.lookUp(lookup), this.now, next))
    const sent = sentIn(step)
    for (const [to, message] of sent) if (to < this.size) this.#due.push(() => this.#deliver(message, index, to))
    return sent.flatMap(([to, message]) => (to === CLIENT ? [message] : []))
  }

  #deliver(message: LocalMessage, from: number, to: number): void {
    if (message.kind === 'layout-chosen') {
      for (const index of this.#nodes.keys()) this.#learn(index, message.layout)
      return
    }
    this.#learn(to, this.at(from).membership.layout)
    if (isToCoordinator(message) || isBatchRequest(message) || this.loses(message, from, to)) return
    this.#act(to, (replica, step) => replica.receive(message, from, this.now, step, from))
  }
}

function isGranted(answer: LocalMessage): boolean {
  return answer.kind === 'reconfigured' && answer.verdict === 'granted'
}

/** Takes the messages out of a step, each with its receiver. */
export function sentIn(step: Step): readonly (readonly [number, LocalMessage])[] {
  const sent = step.messages.map((message, at) => [step.to[at] as number, message] as const)
  step.clear()
  return sent
}
