/** Four replicas that erase what is deleted, in virtual time, without a network. */
import { Random } from '../../../../src/core/base/random.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { LocalMessage, Request } from '../../../../src/core/protocol/message.ts'
import { resolveCore, type CoreOptions } from '../../../../src/core/model/options/options.ts'
import type { ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { membershipFor } from '../../../../src/core/model/membership/membership.ts'
import { Placement } from '../../../../src/core/model/membership/placement.ts'
import type { StoredRecord } from '../../../../src/core/model/records/record.ts'
import type { Replica } from '../../../../src/core/replica/replica.ts'
import { HINT_SCAN } from '../../../../src/core/offers/hint-offers.ts'
import type { Notice } from '../../../../src/core/protocol/notice.ts'
import { TOMBSTONE_SCAN } from '../../../../src/core/tombstones/sweep.ts'
import type { Step, Now } from '../../../../src/core/protocol/step.ts'
import { CLIENT, HostedReplica, membersNamed, MemoryDisk, sentBy, WALL_MS, type ReplicaSetting } from '../host.ts'

export const HORIZON_MS = 1_000
const OPTIONS = { horizonMs: HORIZON_MS, heartbeatMs: 100, hintAgeMsMax: 500, exchangeMs: 0 }
const MEMBERSHIP = membersNamed('abcd')

/** Of the keyspace with registers. */
const locks: KeyspaceDefinition = { name: 'locks', mode: 'cp', n: 3, read: '2', write: '2', conflicts: 'registers' }
const carts: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const DEFINITIONS = [
  carts,
  { ...carts, name: 'seats', conflicts: 'lww' },
  { ...carts, name: 'loose', sloppy: true },
  locks,
  { ...locks, name: 'others' },
] as const
export const [CARTS, SEATS, LOOSE, LOCKS, OTHERS] = DEFINITIONS.map(definitionFingerprint) as [
  number,
  number,
  number,
  number,
  number,
]
export const LIST = new Placement(MEMBERSHIP, 3).listOf('k')
export const [FIRST, SECOND, THIRD] = LIST.replicas as [number, number, number]
export const OTHER = LIST.fallbacks[0] as number

/** Four replicas and what they say to each other, with clocks of their own. */
export class Cluster {
  readonly hosts: readonly HostedReplica[]
  readonly stored = MEMBERSHIP.members.map(() => new Map<string, StoredRecord>())
  readonly away = new Set<number>()
  /** Kinds of messages that are lost. */
  readonly lost = new Set<string>()
  /** Kinds of messages that wait for `arrive`, and the deliveries that wait. */
  readonly delayed = new Set<string>()
  readonly waiting: (() => void)[] = []
  readonly said: string[] = []
  readonly notices: Notice[] = []
  /** The number of offers that were sent. */
  offers = 0
  monoMs = 0
  wallAheadMs = MEMBERSHIP.members.map(() => 0)

  readonly #layout: ClusterLayout
  readonly #options: CoreOptions

  /** @param layout one with the same four members */
  constructor(layout: ClusterLayout = MEMBERSHIP.layout, options: CoreOptions = {}) {
    this.#layout = layout
    this.#options = options
    this.hosts = this.stored.map(
      (stored, index) => new HostedReplica(new MemoryDisk(stored), this.#settingOf(index, 1)),
    )
  }

  #settingOf(index: number, run: number): ReplicaSetting {
    return {
      index,
      boot: { incarnation: 100 + index, run },
      membership: membershipFor(this.#layout),
      options: resolveCore({ ...OPTIONS, ...this.#options }),
      antiEntropy: {
        random: new Random(index + 1),
        usable: (peer) => !this.away.has(peer),
        clockOf: (peer) => (this.away.has(peer) ? undefined : this.now(peer).wallMs),
        asOf: (peer) => this.hosts[peer]?.replica.messageAge.clockAt(this.now(peer)) ?? 0,
      },
    }
  }

  register(): this {
    for (const index of this.hosts.keys()) {
      for (const definition of DEFINITIONS) {
        this.ask(index, { kind: 'open', id: 1, round: 0, name: definition.name, definition, confirmed: true })
      }
    }
    return this
  }

  restart(index: number, run = 2): void {
    this.hosts[index]?.restart(this.#settingOf(index, run))
  }

  now(index: number): Now {
    return { monoMs: this.monoMs, wallMs: WALL_MS + this.monoMs + (this.wallAheadMs[index] as number) }
  }

  /** What a replica does, and what comes of it. Answers to clients are given back. */
  act(index: number, run: (replica: Replica, now: Now, step: Step) => void): LocalMessage[] {
    const host = this.hosts[index] as HostedReplica
    const step = host.act((now, effects) => run(host.replica, now, effects), this.now(index))
    this.notices.push(...step.notices)
    for (const scan of step.scans) {
      if (scan.to !== TOMBSTONE_SCAN && scan.to !== HINT_SCAN) continue
      const { keyspace, prefix, after, limit } = scan.request
      const all = host.disk.recordsIn(keyspace).filter(({ key }) => key.startsWith(prefix) && key > after)
      const entries = all.toSorted((a, b) => (a.key < b.key ? -1 : 1)).slice(0, limit)
      const page = { entries, done: all.length <= limit }
      this.act(index, (replica, now, next) => replica.ownScanned(scan, page, now, next))
    }
    const answers: LocalMessage[] = []
    for (const { to, message } of sentBy(step)) {
      if (to >= CLIENT) answers.push(message)
      else this.#deliver(index, to, message)
    }
    return answers
  }

  #deliver(from: number, to: number, message: LocalMessage): void {
    if (this.away.has(to) || this.lost.has(message.kind)) return
    const isBootstrapState = message.kind === 'agree' || message.kind === 'collect' || message.kind === 'agreed'
    const isOffer = message.kind === 'offer' || message.kind === 'offered'
    if (!isBootstrapState && !isOffer && message.kind !== 'announce' && message.kind !== 'announced') return
    if (isBootstrapState) this.said.push(`${from} ${message.kind} ${to}`)
    if (message.kind === 'offer') this.offers++
    const deliver = (): void =>
      void this.act(to, (replica, now, step) => replica.receive(message, from, now, step, from))
    if (this.delayed.has(message.kind)) this.waiting.push(deliver)
    else deliver()
  }

  /** Delivers the messages that wait now. */
  arrive(): void {
    for (const deliver of this.waiting.splice(0)) deliver()
  }

  /** A replica looks after its hints, which `wait` leaves alone. */
  handOff(index: number): void {
    this.act(index, ({ offers }, now, step) => {
      offers.sender.tick(now, step)
      offers.hints.tick(now, step)
    })
  }

  /** The replicas get to know each other, as acceptors have to. */
  meet(): this {
    this.monoMs += 200
    for (const index of this.hosts.keys()) this.act(index, (replica, now, step) => replica.tick(now, step))
    return this
  }

  ask(index: number, request: Request): LocalMessage[] {
    return this.act(index, (replica, now, step) => replica.receive(request, CLIENT, now, step))
  }

  /** Gives a record to replicas of the key. */
  put(record: StoredRecord, where: readonly number[] = LIST.replicas, keyspace = CARTS): void {
    const what = { id: 1, round: 0, keyspace, key: 'k', record, repairs: true } as const
    for (const index of where) this.ask(index, { kind: 'write', ...what, asOf: this.clock(index) })
  }

  /** What the replica's clock tells now. */
  clock(index: number): number {
    const [pong] = this.ask(index, { kind: 'ping', sentAt: 0 })
    return pong?.kind === 'pong' ? pong.clock : -1
  }

  /** Time passes for replicas that are not away. */
  wait(ms: number): void {
    for (const endMs = this.monoMs + ms; this.monoMs < endMs;) {
      this.monoMs += 25
      for (const index of this.hosts.keys()) {
        if (this.away.has(index)) continue
        this.act(index, ({ tombstoneGc }, now, step) => tombstoneGc.tick(now, step))
        this.act(index, ({ offers }, now, step) => offers.leftovers.tick(now, step))
      }
    }
  }

  held(keyspace = CARTS): readonly boolean[] {
    return LIST.replicas.map((index) => (this.stored[index] as Map<string, StoredRecord>).has(`${keyspace} k`))
  }
}
