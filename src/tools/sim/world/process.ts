/**
 * One run of a simulated process: its state machines, between the disk and the network. A crash drops this object.
 *
 * The replica's writes and messages go through `core/replica/replica-effects.ts`, as in production. The coordinator's
 * messages are sent at once, as in production, or (`joinsEffects`) wait for everything staged before them, which the
 * contract of core/protocol/step.ts also allows. Each run draws one of the two.
 */
import { Coordinator } from '../../../core/coordinator/coordinator.ts'
import {
  BoundedReads,
  isBounded,
  nameOfRead,
  type Remembered,
  type ReadResult,
} from '../../../core/requests/bounded-reads.ts'
import type { Call } from '../../../core/requests/coordinator-calls.ts'
import { isPresent, readLayout, type ClusterLayout } from '../../../core/model/membership/layout.ts'
import { REVISION } from '../../../core/protocol/features.ts'
import type { ChangeRequest } from '../../../core/protocol/layout-message.ts'
import { adopt, membershipFor, type Membership } from '../../../core/model/membership/membership.ts'
import {
  readReplacements,
  ProcessReplacements,
  writeReplacement,
  type ProcessReplacement,
} from '../../../core/model/membership/process-replacements.ts'
import type { Campaigns } from '../../../core/elections/campaigns.ts'
import { isToCoordinator } from '../../../core/protocol/message-kinds.ts'
import type { Accept, Answer, LocalMessage, ToReplica } from '../../../core/protocol/message.ts'
import { definitionFingerprint } from '../../../core/model/options/keyspace-definition.ts'
import type { Keyspace } from '../../../core/requests/keyspace.ts'
import type { ScannedPage } from '../../../core/replica/own-scans.ts'
import { Replica } from '../../../core/replica/replica.ts'
import { HashTrees } from '../../../core/model/hash-tree/hash-tree.ts'
import type { Found } from '../../../core/model/hash-tree/record-lookup.ts'
import { ReplicaEffects, type Journal } from '../../../core/replica/replica-effects.ts'
import {
  Step,
  type Address,
  type LookupEffect,
  type Now,
  type Reply,
  type ScanEffect,
} from '../../../core/protocol/step.ts'
import {
  brokenSource,
  brokenWrite,
  ForgetfulBallots,
  forgetful,
  ForgetfulTrees,
  hurried,
  TimerCollector,
  withoutFloors,
  withPresentName,
} from './breakage.ts'
import type { Listeners } from '../../../core/watch/listeners.ts'
import { brokenCandidate, withoutVotes, WOULD } from './broken-elections.ts'
import { Fencing } from './fencing.ts'
import { NO_BALLOT } from '../../../core/base/ballot.ts'
import { UNWRITTEN } from '../../../core/model/paxos/register-state.ts'
import type { SimDisk } from './disk.ts'
import type { HostConfig } from './host-config.ts'
import type { Endpoint, Letter, Parcel, SingleMessage } from './network.ts'
import { isBatchRequest } from '../../../core/protocol/batch-message.ts'

/** A client's call and its callback. */
export class Ticket {
  /** The coordinator's id of the call; 0 before it began. */
  id = 0
  /** When the call was made, in the time of the run. */
  sinceUs = 0
  isOver = false
  call: Call | undefined
  readonly #done: (result: unknown) => void

  /** @param done called once, from inside the process: it must not call back into it. */
  constructor(done: (result: unknown) => void) {
    this.#done = done
  }

  end(result: unknown): void {
    if (this.isOver) return
    this.isOver = true
    this.#done(result)
  }
}

type CopiesOf = (keyspace: number) => number | undefined

/** The result of a call whose process crashed. */
export const CRASHED: unique symbol = Symbol('crashed')

/** Addresses of links begin above every replica's index. */
const LINKS_FROM = 1024
const HOSTS_MAX = 64
/** Depths of hash trees for few keys. Replicas get different ones. */
const LEAF_BITS = [3, 6]

export class Process {
  readonly endpoint: Endpoint
  readonly coordinator: Coordinator
  readonly tickets: Set<Ticket> = new Set()
  /** Scans that the replica asked for and that the host has to carry out. */
  readonly scans: ScanEffect[] = []
  /** The lookups of its anti-entropy sessions. */
  readonly lookups: LookupEffect[] = []
  keyspace: Keyspace | undefined = undefined
  /** Whether its replica has found that its disk holds an older copy. */
  isOlderCopy = false
  /** Whether another process has replaced it. */
  isReplaced = false
  /** The time of the next tick, on the process's own clock. */
  wakeAtMs: number = Infinity
  readonly #config: HostConfig
  readonly #replica: Replica | undefined
  /** `undefined` for a client. */
  readonly #effects: ReplicaEffects | undefined
  /** The coordinator's step. */
  #bounded: BoundedReads | undefined
  readonly #atNextTick: ((now: Now) => void)[] = []
  readonly #step = new Step()
  readonly #local: LocalMessage[] = []
  readonly #forged: { readonly from: Address; readonly answer: Answer }[] = []
  readonly #fencing: Fencing
  /** Whether the acceptor is handling a proposer's request. */
  #isAsked = false
  /** The ids of register reads. */
  readonly #reads = new Set<number>()
  readonly #endpoints = new Map<Address, Letter['to']>()
  readonly #replacements: ProcessReplacements
  readonly #membership: Membership
  /** By host: the list of replacements that it sent last. */
  readonly #sentReplacements: (readonly ProcessReplacement[])[] = []
  /** The own wall clock at the last input, and those that the members have last told. */
  #wallMs: number | undefined
  readonly #clocks: (number | undefined)[] = []
  /** Only with the breakage `reaps-by-timer`. */
  #timer: TimerCollector | undefined

  /** @param initialLayout used if it has no layout on disk */
  constructor(config: HostConfig, boot: number, initialLayout: ClusterLayout) {
    const { name, options, disk, zone, random, index, breakage } = config
    const membership = membershipFor(readLayout(disk?.own() ?? []) ?? initialLayout)
    this.#config = config
    this.#membership = membership
    const stored = readReplacements(disk?.own() ?? [])
    this.#replacements = new ProcessReplacements(membership, [...config.replacements, ...stored])
    this.endpoint = { host: config.address, boot, replacementNumber: config.replacements.at(-1)?.number ?? 0 }
    this.#fencing = new Fencing(config.keyspace.definition)
    const local = disk === undefined ? -1 : index
    const replicaBoot = disk && { incarnation: disk.incarnation, run: random.identity() }
    this.coordinator = new Coordinator({
      name,
      membership,
      local,
      boot: replicaBoot,
      zone,
      options,
      random: random.fork(),
      // Keys are contended here, so the usual rule would rarely reserve a ballot.
      reservesEagerly: (config.address + boot) % 3 !== 0,
      ...(breakage === 'counter-without-max' && { ballots: (proposer: number) => new ForgetfulBallots(proposer) }),
      ...brokenCandidate(breakage),
    })
    if (disk === undefined || replicaBoot === undefined) return
    const { peers } = this.coordinator
    const antiEntropy = {
      random: random.fork(),
      usable: (replica: number, nowMs: number) => peers.usable(replica, nowMs),
      linkTo: (replica: number) => peers.linkTo(replica),
      breaksOf: (replica: number) => peers.breaksOf(replica),
      clockOf: (replica: number) => this.#clocks[replica],
      asOf: (replica: number, sinceMs: number, nowMs: number) => peers.asOf(replica, sinceMs, nowMs),
      // Some replicas keep no log of changes, so their differences are found through the hash trees.
      keepsChanges: index % 3 !== 0,
      hashTrees: (copiesOf: CopiesOf) => {
        const Trees = breakage === 'stale-digest' ? ForgetfulTrees : HashTrees
        return new Trees(copiesOf, LEAF_BITS[index % LEAF_BITS.length])
      },
    }
    const own = breakage === 'counters-restart' ? withoutFloors(disk.own()) : disk.own()
    const records = breakage === 'floor-ignored' ? withoutVotes(disk, () => this.#isAsked) : disk
    for (const write of own) this.#fencing.wrote(write)
    const about = { index, boot: replicaBoot, replacementNumber: this.endpoint.replacementNumber, membership }
    this.#replica = new Replica({ records, own, options, antiEntropy, ...about })
    const replica = this.#replica
    this.coordinator.readLocal = (keyspace, key, now) => replica.readNow(keyspace, key, now)
    this.#effects = new ReplicaEffects({
      journal: this.#journalOf(disk),
      deliver: (to, message) => this.#transmit(to, message),
      flushed: (release) => release(),
    })
    for (const { definition, confirmed } of this.#replica.keyspaces()) {
      if (confirmed) this.coordinator.leaders.registered(definition)
    }
    if (breakage === 'reaps-by-timer') this.#timer = new TimerCollector(options.horizonMs)
  }

  /** Proposals that the acceptor accepted against the promise of its vote. */
  get problems(): string[] {
    return this.#fencing.problems
  }

  /** Whether its replica is in sync, and votes on registers with their current quorums. */
  get isInSync(): boolean {
    const { definition: first } = this.#config.keyspace
    const definition = this.#replica?.registered(first.name) ?? first
    const standing = this.#replica?.standing
    return standing === undefined || (standing.isInSync && (definition.mode !== 'cp' || standing.mayVote(definition)))
  }

  get membership(): Membership {
    return { ...this.#membership }
  }

  /** Whether its replica was removed from the cluster. */
  get isRemoved(): boolean {
    return this.#replica !== undefined && !isPresent(this.#membership, this.#config.index)
  }

  /** Whether its replica votes in elections. */
  get votes(): boolean {
    return this.#replica?.votes === true
  }

  receive(parcel: Parcel, now: Now): void {
    const { host, boot, replacementNumber = 0 } = parcel.from
    const { breakage, addressBook } = this.#config
    if (parcel.layout !== undefined) this.learn(parcel.layout, now)
    // A sender attaches the same list to every message until it changes.
    if (parcel.known !== this.#sentReplacements[host])
      this.learnReplacements((this.#sentReplacements[host] = parcel.known), now)
    const message = forgetful(breakage, parcel.message)
    const members = this.#membership.members.length
    const peer = addressBook.replicaAt(host)
    // In production the link to a member ends when it is removed.
    if (peer >= 0 && peer < members && !isPresent(this.#membership, peer) && parcel.to.boot >= 0) return
    if (peer >= 0 && replacementNumber < this.#replacements.numberOf(peer)) {
      // In production the link is closed after the earlier process was sent the reason.
      this.#send({ kind: 'declined', id: 0 }, parcel.from)
      return
    }
    if (peer >= 0) this.#clocks[peer] = parcel.wallMs
    // Answers return over the link on which this run of the process asked.
    if (parcel.to.boot >= 0) {
      const replica = breakage === 'duplicate-counts' ? brokenSource(parcel, members) : peer
      this.#dispatch(message, replica, now, replica)
      return
    }
    if (peer >= 0) this.coordinator.peers.heard(peer, now.monoMs)
    const isFresh = breakage === 'late-messages' && this.#replica !== undefined
    const heard = isFresh ? hurried(message, this.#replica.messageAge.clockAt(now)) : message
    this.#dispatch(heard, LINKS_FROM + boot * HOSTS_MAX + host, now, peer)
  }

  /** Learns of replacements, and calls back once they are on disk. */
  learnReplacements(replacements: readonly ProcessReplacement[], now: Now, done?: () => void): void {
    const { index, disk } = this.#config
    const changed = replacements.length === 0 ? [] : this.#replacements.learn(replacements)
    for (const replica of changed) {
      this.#endpoints.clear()
      this.#act((_, step) => {
        for (const replacement of replacements) writeReplacement(replacement, step)
      })
      this.coordinator.replaced(replica, now, this.#step)
      this.#absorb()
      if (replica === index && disk !== undefined) this.isReplaced = true
    }
    if (done !== undefined) disk?.commit(done)
  }

  learn(layout: ClusterLayout, now: Now): void {
    if (layout.number <= this.#membership.layout.number) return
    const change = adopt(this.#membership, layout)
    // Replacements of a member that was unknown have been skipped.
    this.#sentReplacements.length = 0
    this.#replacements.forget(change.gone)
    this.#act((replica, step) => replica.reconfigured(change, step))
    this.coordinator.reconfigured(change, now, this.#step)
    this.#absorb()
  }

  /** Asks the local replica for a change of the layout. */
  requestChange(change: ChangeRequest, now: Now): void {
    const known = this.#membership.layout.number
    this.#dispatch({ kind: 'reconfigure', id: 0, change, known, grantedFrom: 0 }, this.#config.index, now)
  }

  /** Dispatches a message to the coordinator or the replica. */
  #dispatch(message: LocalMessage, from: Address, now: Now, peer?: number): void {
    if (this.#config.breakage === 'drop-untold' && message.kind === 'drop' && message.id === 0) return
    if (message.kind === 'layout-chosen') return this.learn(message.layout, now)
    if (isBatchRequest(message)) return
    if (isToCoordinator(message)) {
      // Simulated links have no handshake, and all processes run this release.
      if (message.kind === 'pong') this.coordinator.peers.announced(from, REVISION)
      this.coordinator.receive(message, from, now, this.#step)
      this.#absorb()
      return
    }
    if (this.#config.breakage === 'alter-unrefused') message = withPresentName(message, this.#replica)
    if (this.#config.breakage === 'hint-dropped-early' && message.kind === 'offered')
      message = { ...message, verdicts: message.verdicts.map(() => 'stored') }
    this.#act((replica, step) => {
      this.#isAsked = message.kind === 'prepare' || message.kind === 'accept' || message.kind === 'amend'
      replica.receive(message, from, now, step, peer)
      if (message.kind === 'accept' || message.kind === 'amend') this.#fencing.answered(message, step.messages)
      this.#isAsked = false
    }, message)
  }

  call(ticket: Ticket, call: Call, now: Now): void {
    ticket.call = call
    if (isBounded(call)) (this.#bounded ??= this.#boundedReads()).read(call, now)
    else ticket.id = this.coordinator.call(call, now, this.#step)
    this.#absorb()
  }

  #boundedReads(): BoundedReads {
    const soon = (work: (now: Now) => void): void => {
      this.#atNextTick.push(work)
      this.wakeAtMs = 0
    }
    const reads = new Map<string, Remembered>()
    return new BoundedReads({
      remembered: {
        get size() {
          return reads.size
        },
        get: (at) => reads.get(nameOfRead(at)),
        set: (at, read) => void reads.set(nameOfRead(at), read),
        keysIn: ({ name }) =>
          [...reads.keys()].flatMap((at) => (at.startsWith(`${name}/`) ? at.slice(name.length + 1) : [])),
        delete: (at) => void reads.delete(nameOfRead(at)),
      },
      coordinator: this.coordinator,
      aheadMax: Infinity,
      reply: ({ tag }, result) => this.#reply({ tag, result }),
      begin: (read, ended) => {
        const tag = new Ticket((result) => soon((now) => ended(result as ReadResult | Error, now)))
        soon((now) => this.call(tag, { ...read, tag }, now))
      },
    })
  }

  cancel(ticket: Ticket, now: Now): void {
    if (ticket.isOver) return
    this.coordinator.cancel(ticket.id, now, this.#step)
    this.#absorb()
  }

  /** Runs a function on the coordinator's campaigns. */
  seats(now: Now, run: (seats: Campaigns, step: Step) => void): void {
    run(this.coordinator.seats, this.#step)
    this.#absorb()
    this.settle(now)
  }

  /** Runs a function on the coordinator's listeners. */
  listeners(now: Now, run: (listeners: Listeners, step: Step) => void): void {
    run(this.coordinator.listeners, this.#step)
    this.#absorb()
    this.settle(now)
  }

  linked(link: { readonly replica: number; readonly up: boolean }, now: Now): void {
    // A process dials no member that it does not know yet.
    if (link.replica >= this.#membership.members.length) return
    this.coordinator.linked(link.replica, link.up, now, this.#step)
    this.#absorb()
  }

  tick(now: Now): void {
    this.wakeAtMs = Infinity
    for (const work of this.#atNextTick.splice(0)) work(now)
    this.#bounded?.tick(now)
    this.coordinator.tick(now, this.#step)
    this.#absorb()
    this.#act((replica, step) => replica.tick(now, step))
    if (this.#timer !== undefined) this.#eraseByTimer(this.#timer, now)
  }

  #eraseByTimer(timer: TimerCollector, now: Now): void {
    const { disk, keyspace } = this.#config
    const range = { keyspace: definitionFingerprint(keyspace.definition), prefix: '', after: '', limit: 1_000 }
    const records = disk?.scan({ kind: 'scan', id: 0, round: 0, ...range }).entries ?? []
    for (const change of timer.ripe(records, now)) disk?.stage(change)
  }

  scanned(scan: ScanEffect, page: ScannedPage, now: Now): void {
    this.#act((replica, step) => replica.scanned(scan, page, now, step))
  }

  lookupDone(lookup: LookupEffect, found: Found, now: Now): void {
    this.#act((replica, step) => replica.lookupDone(lookup, found, now, step))
  }

  /** Delivers local messages between the state machines until none is left. */
  settle(now: Now): void {
    this.#wallMs = now.wallMs
    this.#forge(now)
    for (let message = this.#local.shift(); message !== undefined; message = this.#local.shift()) {
      this.#dispatch(message, this.#config.index, now)
      this.#forge(now)
    }
  }

  /** Carries out all effects of an input, and requests a flush. With `gathers`, batches stay open for more calls. */
  endTurn(now: Now, { gathers }: { readonly gathers: boolean }): void {
    const hasUnsent = (): boolean => !gathers && this.coordinator.hasUnsent
    do {
      if (!gathers) this.coordinator.flush(now, this.#step)
      this.#absorb()
      this.settle(now)
      // Messages that wait for no flush are delivered now, and may be for the local coordinator.
      this.#effects?.endTurn()
    } while (this.#local.length > 0 || hasUnsent())
  }

  /** Runs a function on the replica, and carries out its effects. `message` is the one that it handles, if any. */
  #act(run: (replica: Replica, step: Step) => void, message?: ToReplica): void {
    const effects = this.#effects
    if (this.#replica === undefined || effects === undefined) return
    const { step } = effects
    run(this.#replica, step)
    effects.send(effects.stage(message))
    if (step.scans.length > 0) this.scans.push(...step.scans)
    if (step.lookups.length > 0) this.lookups.push(...step.lookups)
    this.wakeAtMs = Math.min(this.wakeAtMs, step.wakeAt)
    if (step.notices.length > 0) this.isOlderCopy ||= step.notices.some(({ kind }) => kind === 'older-copy')
    step.clear()
  }

  /** The disk as the replica's effects see it. A broken one changes writes, or reports them as durable too early. */
  #journalOf(disk: SimDisk): Journal {
    const { breakage } = this.#config
    return {
      durable: true,
      get touchedStaged() {
        return disk.touchedStaged
      },
      stage: (change) => {
        this.#fencing.wrote(change)
        if (breakage === undefined) disk.stageAudited(change)
        else disk.stage(brokenWrite(change, breakage))
      },
      commit: (done) => {
        disk.commit(breakage === 'early-acknowledgement' ? () => {} : done)
        if (breakage === 'early-acknowledgement') done()
      },
    }
  }

  /** Carries out the effects in the coordinator's step. */
  #absorb(): void {
    const step = this.#step
    const { disk, joinsEffects } = this.#config
    const waitsFor = joinsEffects ? disk : undefined
    // The network can then lose, repeat and reorder each request.
    step.unbatch()
    for (let i = 0; i < step.messages.length; i++) {
      const to = step.to[i] as Address
      const message = step.messages[i] as LocalMessage
      if (waitsFor === undefined || this.#isHere(to)) this.#transmit(to, message)
      else waitsFor.commit(() => this.#transmit(to, message))
    }
    for (const reply of step.replies) {
      if (waitsFor === undefined) this.#reply(reply)
      else waitsFor.commit(() => this.#reply(reply))
    }
    this.wakeAtMs = Math.min(this.wakeAtMs, step.wakeAt, this.#bounded?.wakeAtMs ?? Infinity)
    step.clear()
  }

  #isHere(to: Address): boolean {
    return this.#replica !== undefined && to === this.#config.index
  }

  #transmit(to: Address, message: LocalMessage): void {
    const { breakage } = this.#config
    if (breakage === 'no-pre-vote' && message.kind === 'pre-vote') {
      this.#forged.push({ from: to, answer: { ...WOULD, id: message.id } })
      return
    }
    if (breakage === 'leader-skips-recovery' && message.kind === 'prepare') {
      const { id, round } = message
      this.#forged.push({
        from: to,
        answer: { kind: 'promised', id, round, accepted: NO_BALLOT, state: UNWRITTEN },
      })
      return
    }
    if (breakage === 'unsettled-read' && this.#isReadAgain(message)) {
      this.#forged.push({ from: to, answer: { kind: 'accepted', id: message.id, round: message.round } })
      return
    }
    if (this.#isHere(to)) {
      this.#local.push(message)
      return
    }
    this.#send(message as SingleMessage, this.#endpointOf(to))
  }

  #send(message: SingleMessage, to: Letter['to']): void {
    const { network, breakage } = this.#config
    const known = breakage === 'succession-untold' ? [] : this.#replacements.all
    network.send({ message, from: this.endpoint, to, known, layout: this.#membership.layout, wallMs: this.#wallMs })
  }

  /** Whether a read proposes again what it has found. */
  #isReadAgain(message: LocalMessage): message is Accept {
    if (message.kind === 'read-register') this.#reads.add(message.id)
    return message.kind === 'accept' && this.#reads.has(message.id)
  }

  /** Forged responses, in a process with a deliberate fault. */
  #forge(now: Now): void {
    for (let forged = this.#forged.shift(); forged !== undefined; forged = this.#forged.shift()) {
      this.coordinator.receive(forged.answer, forged.from, now, this.#step)
      this.#absorb()
    }
  }

  /** The endpoint of a replica in any run, or of the other end of a link. */
  #endpointOf(to: Address): Letter['to'] {
    const { addressBook } = this.#config
    const known = this.#endpoints.get(to)
    if (known !== undefined && (to >= LINKS_FROM || !addressBook.hasLeft(known.host))) return known
    const link = to - LINKS_FROM
    const endpoint =
      link < 0
        ? { host: addressBook.addressOf(to, this.#replacements.numberOf(to)), boot: -1 }
        : { host: link % HOSTS_MAX, boot: Math.floor(link / HOSTS_MAX) }
    this.#endpoints.set(to, endpoint)
    return endpoint
  }

  #reply({ tag, result }: Reply): void {
    const ticket = tag as Ticket
    this.tickets.delete(ticket)
    if (ticket.call !== undefined) this.#bounded?.wrote(ticket.call, result)
    ticket.end(result)
  }
}
