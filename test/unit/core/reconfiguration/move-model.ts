/**
 * A model of one group that moves among five members: values that are written and deleted, a register, or a lease.
 *
 * Calls, gatherers and proposers of layouts are coroutines that a seed interleaves at every message, and that may act on any
 * layout of the past. The model has its own messages and stores. The rules are those of the store: change requests and the plan, the choice
 * of layouts, joint lists, from whom a member has to gather, acceptors, voters and the merge of their votes.
 */
import { NO_BALLOT, type Ballot } from '../../../../src/core/base/ballot.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { mergeVotes, type TransferredVote } from '../../../../src/core/elections/vote-transfer.ts'
import { Voters, type GroupRecord } from '../../../../src/core/model/leases/group.ts'
import { Voter, type Ruling } from '../../../../src/core/model/leases/voter.ts'
import { isPresent, setOf, type ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { adopt, membershipFor, type Membership } from '../../../../src/core/model/membership/membership.ts'
import {
  isSameList,
  majorityIn,
  partsOf,
  placementOf,
  positionsOf,
  type PreferenceList,
} from '../../../../src/core/model/membership/placement.ts'
import { meetsAllElections } from '../../../../src/core/model/membership/voters.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import {
  accept,
  EMPTY_REGISTER,
  isStuck,
  prepare,
  takeOver,
  type Transition,
} from '../../../../src/core/model/paxos/acceptor.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import {
  acceptorsOf,
  ballotAbove,
  LayoutAcceptor,
  LayoutRound,
} from '../../../../src/core/reconfiguration/layout-consensus.ts'
import { isSettled, plan } from '../../../../src/core/reconfiguration/plan.ts'
import { applyRequest } from '../../../../src/core/reconfiguration/change-requests.ts'
import { MovingKeys } from '../../../../src/core/recovery/moving-keys.ts'
import { bootstrapped, moved } from '../layouts.ts'
import { CARTS, factsOf } from './planning.ts'

export type Subject = 'values' | 'register' | 'lease'

export type Variant =
  /** Callers count answers of members that know of other quorums. */
  | 'no-seal'
  /** A member gathers from one fewer than it has to. */
  | 'seal-of-too-few'
  /** The highest promise is not inherited. */
  | 'no-floor'
  | 'lease-not-copied'
  | 'term-not-copied'
  /** A member that lost its disk goes on answering. */
  | 'identity-over-empty-disk'
  | 'switch-before-gather'
  /** A member keeps the values that have moved away. */
  | 'taken-again-without-free'

const MEMBERS = [0, 1, 2, 3, 4]
const TARGETS = ['abc', 'ade', 'cde', 'abd', 'e', 'abcde'].map((letters) => letters.split(''))
const THREE = moved(bootstrapped('abcde'), { holders: [0, 1, 2], voters: [0, 1, 2] })
const FIRST = { ...THREE, members: THREE.members.map(({ id, zone }) => ({ id, zone, incarnation: 1 })) }
const TURNS = 600
const LEASE_TURNS = 150
const DEFINITIONS: Readonly<Record<Subject, readonly KeyspaceDefinition[]>> = {
  values: [CARTS],
  register: [{ ...CARTS, mode: 'cp', conflicts: 'registers' }],
  lease: [],
}

/** By key: `true` for a value, `false` for its tombstone. */
type Values = Map<number, boolean>

function merge(into: Values, values: Iterable<readonly [number, boolean]>): void {
  for (const [key, isThere] of values) into.set(key, isThere && into.get(key) !== false)
}

/** What follows from roles is the same in all runs, and takes most of the time. */
const REMEMBERED = new Map<string, unknown>()

function remembered<Result>(name: string, compute: () => Result): Result {
  if (!REMEMBERED.has(name)) REMEMBERED.set(name, compute())
  return REMEMBERED.get(name) as Result
}

/** A chosen layout, and what it means for the group. */
interface Chosen {
  readonly layout: ClusterLayout
  /** What it says apart from numbers. */
  readonly text: string
  readonly hasOtherQuorums: boolean
  readonly list: PreferenceList
  /** Those that hold the group or copy it. */
  readonly holders: readonly number[]
}

class Store {
  known: Chosen
  readonly acceptor = new LayoutAcceptor([])
  readonly values: Values = new Map()
  register = EMPTY_REGISTER
  /** The counter of its floor, and the highest that it has ever promised. */
  floor = 0
  bound = 0
  readonly voter = new Voter({ drift: 0, nowMs: 0, waitMs: 0 })
  vote: GroupRecord | undefined
  /** The `jointSince` of the move in which it has gathered. */
  gatheredIn = -1

  constructor(known: Chosen) {
    this.known = known
  }

  /** Returns whether the acceptor has granted it. */
  decide(rule: (floor: Ballot) => Transition): boolean {
    const transition = rule({ ...NO_BALLOT, counter: this.floor })
    if (transition.kind === 'preempted') return false
    this.register = transition.record
    this.bound = Math.max(this.bound, this.register.promised.counter)
    return true
  }

  rule({ granted, write }: Ruling): boolean {
    this.vote = write ?? this.vote
    return granted
  }

  voteAt(turn: number): TransferredVote {
    const none = { generation: 0, proposer: 0, holder: '', leaseMs: 0, led: undefined }
    return { ...(this.vote ?? none), leftMs: this.voter.leftMs(turn) }
  }
}

/** Pauses at each message, and ends with whether it has succeeded. */
type Work = Generator<void, boolean>

class Model {
  readonly broken = new Set<string>()
  readonly counts = { moves: 0, calls: 0, jointCalls: 0 }
  readonly #random: Random
  readonly #subject: Subject
  readonly #variant: Variant | undefined
  readonly #layouts: Chosen[] = []
  readonly #stores: Store[]
  /** The member whose disk is lost. Its empty one would be another member's. */
  #lost = -1
  /** With the turn in which each began. */
  readonly #running = new Map<Work, number>()
  #turn = 0
  /** Acknowledged writes, and keys whose delete has begun, with the turn in which it was acknowledged. */
  readonly #written = new Set<number>()
  readonly #deleted = new Map<number, number>()
  /** By key: since when all its replicas have the tombstone. */
  readonly #spread = new Map<number, { readonly under: Chosen; readonly turn: number }>()
  #changes: readonly number[] = []
  /** By candidate. */
  readonly #held = new Map<number, { readonly generation: number; readonly endsAt: number }>()

  constructor(seed: number, subject: Subject, variant: Variant | undefined) {
    this.#random = new Random(seed)
    this.#subject = subject
    this.#variant = variant
    this.#choose(FIRST)
    this.#stores = MEMBERS.map(() => new Store(this.#latest))
  }

  run(): void {
    const random = this.#random
    const [callRate, calmTurns] = [random.pick([0.05, 0.3]), random.pick([0, 100])]
    const losesAt = random.below(2 * TURNS)
    if (this.#subject === 'register') this.#abandonRound()
    for (; this.#turn < TURNS; this.#turn++) {
      if (this.#running.size < 4 && this.#turn >= calmTurns && random.chance(callRate))
        this.#running.set(this.#call(random.chance(0.7) ? this.#latest : random.pick(this.#layouts)), this.#turn)
      if (this.#running.size < 5 && random.chance(0.3)) this.#running.set(this.#move(), this.#turn)
      if (this.#turn === losesAt) this.#loseDisk()
      if (this.#subject === 'values') this.#collect()
      const [oldest, ...others] = this.#running.keys()
      // The oldest is slow, and so is overtaken by whole moves.
      const work = others.length === 0 || random.chance(0.05) ? oldest : random.pick(others)
      if (work?.next().done === true) this.#running.delete(work)
    }
  }

  get #latest(): Chosen {
    return this.#layouts.at(-1) as Chosen
  }

  #at(member: number): Store {
    return this.#stores[member] as Store
  }

  #shuffled(members: readonly number[]): number[] {
    const left = [...members]
    return members.map(() => left.splice(this.#random.below(left.length), 1)[0] as number)
  }

  #loseDisk(): void {
    const member = this.#random.pick(this.#latest.holders)
    if (this.#variant === 'identity-over-empty-disk') this.#stores[member] = new Store(this.#at(member).known)
    else this.#lost = member
  }

  /** A layout goes ahead of each message. What has moved away is freed. */
  #tell(member: number, chosen: Chosen): Store {
    const store = this.#at(member)
    if (chosen.layout.number <= store.known.layout.number) return store
    store.known = chosen
    if (chosen.layout.next === undefined && !chosen.holders.includes(member)) this.#free(store)
    return store
  }

  #free(store: Store): void {
    if (this.#variant === 'taken-again-without-free') return
    store.values.clear()
    store.register = EMPTY_REGISTER
  }

  /** Whether what began under one layout goes on when it hears of the other. */
  #goesOn(began: Chosen, told: Chosen): boolean {
    const steps = told.layout.number - began.layout.number
    if (steps === 0 || this.#variant === 'no-seal') return true
    const hasPresentQuorum =
      this.#subject !== 'lease' && partsOf(began.list).some((part) => isSameList(part, told.list))
    return steps === 1 && (!told.hasOtherQuorums || hasPresentQuorum)
  }

  /** Asks one after the other, until those that have granted it are a majority of each list. */
  *#quorum(chosen: Chosen, grants: (store: Store) => boolean | void): Work {
    const { list } = chosen
    const granted: number[] = []
    for (const member of this.#shuffled(list.replicas)) {
      yield
      if (member === this.#lost) continue
      const store = this.#tell(member, chosen)
      const isGranted = grants(store) !== false
      if (!this.#goesOn(chosen, store.known)) return false
      if (isGranted) granted.push(member)
      if (majorityIn(list).met(positionsOf(list, setOf(granted)))) return true
    }
    return false
  }

  *#call(chosen: Chosen): Work {
    const calls = { values: this.#value(chosen), register: this.#round(chosen), lease: this.#lease(chosen) }
    if (!(yield* calls[this.#subject])) return false
    this.counts[chosen.list.joint === undefined ? 'calls' : 'jointCalls']++
    return true
  }

  *#value(chosen: Chosen): Work {
    const live = [...this.#written].filter((key) => !this.#deleted.has(key))
    const what = this.#random.below(3)
    if (what === 0) return yield* this.#read(chosen)
    const isDelete = what === 1 && live.length > 0
    const key = isDelete ? this.#random.pick(live) : this.#turn
    if (isDelete) this.#deleted.set(key, Infinity)
    if (!(yield* this.#quorum(chosen, ({ values }) => merge(values, [[key, !isDelete]])))) return false
    if (isDelete) this.#deleted.set(key, this.#turn)
    else this.#written.add(key)
    return true
  }

  *#read(chosen: Chosen): Work {
    const [written, beganAt, seen] = [[...this.#written], this.#turn, new Map<number, boolean>()]
    if (!(yield* this.#quorum(chosen, ({ values }) => merge(seen, values)))) return false
    for (const key of written) {
      const deletedAt = this.#deleted.get(key)
      if (deletedAt === undefined && !seen.has(key)) this.broken.add('a write is lost')
      if ((deletedAt ?? Infinity) < beganAt && seen.get(key) === true) this.broken.add('a deleted value is back')
    }
    return true
  }

  /**
   * A tombstone goes once all replicas have it, nothing moves, and all that began before has ended. The other members are asked
   * as well, and free what late calls have left there.
   */
  #collect(): void {
    const under = this.#latest
    if (under.layout.next !== undefined || isPresent(under.layout, this.#lost)) return
    const replicas = under.holders.map((member) => this.#at(member).values)
    for (const [key, deletedAt] of this.#deleted) {
      if (deletedAt === Infinity || !replicas.some((values) => values.has(key))) continue
      if (this.#spread.get(key)?.under !== under) {
        for (const values of replicas) values.set(key, false)
        this.#spread.set(key, { under, turn: this.#turn })
      }
      if ((this.#spread.get(key)?.turn as number) >= Math.min(this.#turn, ...this.#running.values())) continue
      for (const member of MEMBERS) {
        const store = this.#tell(member, under)
        if (under.holders.includes(member)) store.values.delete(key)
        else this.#free(store)
      }
    }
  }

  /** A majority has promised a high ballot, and one member has accepted its value. */
  #abandonRound(): void {
    const ballot = { counter: 50, proposer: TURNS, step: 0 }
    const state = { ...UNWRITTEN, operations: [-1] }
    this.#at(1).decide(() => prepare(EMPTY_REGISTER, ballot))
    this.#at(0).decide(() => accept(EMPTY_REGISTER, { ballot, state }))
  }

  /** A round of CASPaxos that appends a change. Its proposer knows the promise of one acceptor. */
  *#round(chosen: Chosen): Work {
    const { register, floor } = this.#at(this.#random.pick(chosen.list.replicas))
    const counter = Math.max(register.promised.counter, floor) + 1 + this.#random.below(3)
    const [before, ballot] = [this.#changes, { counter, proposer: this.#turn + 1, step: 0 }]
    let found = EMPTY_REGISTER
    const promises = (store: Store): boolean => {
      if (!store.decide((lowest) => prepare(store.register, ballot, lowest))) return false
      found = takeOver(found, store.register)
      return true
    }
    if (!(yield* this.#quorum(chosen, promises))) return false
    const changes = [...found.state.operations, ballot.proposer]
    const proposed = { ballot, state: { ...UNWRITTEN, operations: changes } }
    const accepts = (store: Store): boolean =>
      !this.#random.chance(0.1) && store.decide((lowest) => accept(store.register, proposed, lowest))
    if (!(yield* this.#quorum(chosen, accepts))) return false
    const begins = (all: readonly number[], part: readonly number[]): boolean =>
      part.every((one, at) => all[at] === one)
    if (begins(changes, this.#changes)) this.#changes = changes
    else if (!begins(changes, before) || !begins(this.#changes, changes)) this.broken.add('a chosen change is lost')
    return true
  }

  /** One of two candidates renews its lease, or is elected first. It knows the term of one voter. */
  *#lease(chosen: Chosen): Work {
    const proposer = 1 + this.#random.below(2)
    const own = this.#held.get(proposer)
    const isLeader = own !== undefined && own.endsAt > this.#turn
    const known = this.#at(this.#random.pick(chosen.list.replicas)).vote?.generation ?? 0
    const generation = isLeader ? own.generation : known + 1
    const asked = { proposer, holder: '', generation, leaseMs: LEASE_TURNS, acts: true }
    const by = (rule: 'vote' | 'renew'): Work =>
      this.#quorum(chosen, (store) => store.rule(store.voter[rule](asked, store.vote, this.#turn)))
    if (!isLeader && !(yield* by('vote'))) return false
    const endsAt = this.#turn + LEASE_TURNS
    if (!(yield* by('renew')) || endsAt <= this.#turn) return false
    const other = this.#held.get(3 - proposer)
    if (other !== undefined && other.endsAt > this.#turn) this.broken.add('two hold one lease')
    else if (other !== undefined && other.generation >= generation) this.broken.add('a token does not rise')
    if (endsAt > (this.#held.get(proposer)?.endsAt ?? 0)) this.#held.set(proposer, { generation, endsAt })
    return true
  }

  /** Some member does its part of the move that is under way, or proposes the next layout. */
  #move(): Work {
    const chosen = this.#latest
    const { next, jointSince } = chosen.layout
    const due = next?.holders.filter((member) => member !== this.#lost && this.#at(member).gatheredIn !== jointSince)
    if (due === undefined || due.length === 0 || this.#random.chance(0.4)) return this.#propose(chosen)
    const member = this.#random.pick(due)
    return jointSince === undefined ? this.#copy(member, chosen) : this.#gather(member, chosen)
  }

  /** Anti-entropy with one member. Returns false if it does not count. */
  *#exchange(member: number, source: number, chosen: Chosen): Work {
    const isCurrent = (one: number): boolean => one !== this.#lost && this.#tell(one, chosen).known === chosen
    yield
    if (!isCurrent(source)) return false
    const { values, register, bound } = this.#at(source)
    const told = { values: [...values], vote: this.#at(source).voteAt(this.#turn) }
    yield
    if (!isCurrent(member)) return false
    const store = this.#at(member)
    if (!chosen.holders.includes(member) || !chosen.holders.includes(source)) return true
    merge(store.values, told.values)
    if (isStuck(store.register, register)) return false
    store.decide(() => ({ kind: 'changed', record: takeOver(store.register, register) }))
    if (chosen.layout.jointSince === undefined) return true
    if (this.#variant !== 'no-floor') store.bound = store.floor = Math.max(store.floor, store.bound, bound + 1)
    if (this.#subject === 'lease') this.#takeVote(store, told.vote)
    return true
  }

  #takeVote(store: Store, other: TransferredVote): void {
    const { leftMs, ...vote } = mergeVotes(store.voteAt(this.#turn), other)
    store.vote = this.#variant === 'term-not-copied' ? store.vote : vote
    if (this.#variant !== 'lease-not-copied') store.voter.takeOver({ generation: vote.generation, leftMs }, this.#turn)
  }

  #copy(member: number, chosen: Chosen): Work {
    return this.#exchange(member, this.#random.pick(chosen.layout.now.holders), chosen)
  }

  *#gather(member: number, chosen: Chosen): Work {
    const { layout } = chosen
    const sources = this.#shuffled(layout.now.holders.filter((holder) => holder !== member))
    const heard = [member, ...(this.#variant === 'seal-of-too-few' ? sources.splice(0, 1) : [])]
    const isEnough = (): boolean => {
      const from = setOf(heard)
      if (this.#subject === 'lease') return meetsAllElections(layout.now, from)
      const name = `${this.#subject} ${JSON.stringify([layout.now, layout.next])}`
      const moving = remembered(name, () => new MovingKeys(DEFINITIONS[this.#subject], layout))
      return moving.hasCaughtUp(member, { inSync: from, all: from, votersOf: () => from }, setOf([]))
    }
    if (this.#tell(member, chosen).known !== chosen) return false
    for (const source of sources) {
      if (!isEnough() && (yield* this.#exchange(member, source, chosen))) heard.push(source)
    }
    if (isEnough()) this.#at(member).gatheredIn = layout.jointSince as number
    return true
  }

  /** Another target, or the next step towards the present one. */
  #wanted({ layout, text }: Chosen): ClusterLayout | undefined {
    const random = this.#random
    const ids =
      isSettled(layout) || random.chance(layout.next === undefined ? 0.3 : 0.03) ? random.pick(TARGETS) : undefined
    const down = ids === undefined && this.#lost < 0 && random.chance(0.1) ? [random.pick(MEMBERS)] : [this.#lost]
    const { jointSince, next } = layout
    const hasToGather = jointSince !== undefined && this.#variant !== 'switch-before-gather'
    const busy = hasToGather ? (next?.holders.filter((member) => this.#at(member).gatheredIn !== jointSince) ?? []) : []
    // To the plan, values and a register with majorities are alike.
    const definitions = this.#subject === 'lease' ? [] : [CARTS]
    const outcome = remembered(JSON.stringify([definitions.length, text, ids, down, busy]), () => {
      // Nobody is removed that can be reached, so members take their ranges again.
      const facts = { ...factsOf(layout, { definitions, down, busy }), isCalm: false }
      const result = ids === undefined ? plan(layout, facts) : applyRequest(layout, { kind: 'set', ids }, facts)
      return typeof result === 'string' || 'verdict' in result || result === layout ? undefined : result
    })
    const number = layout.number + 1
    return outcome && { ...outcome, number, ...('jointSince' in outcome && { jointSince: jointSince ?? number }) }
  }

  *#propose(chosen: Chosen): Work {
    const wanted = this.#wanted(chosen)
    if (wanted === undefined) return false
    const { number } = chosen.layout
    const ballot = ballotAbove(1_000 * this.#turn, 0)
    const first = { kind: 'propose', id: 0, number, ballot, layout: undefined, isForced: false } as const
    const round = new LayoutRound(first, wanted, acceptorsOf(chosen.layout))
    for (const id of [0, 1]) {
      for (const member of this.#shuffled(round.acceptors)) {
        if (round.request.id !== id || round.chosen !== undefined) break
        yield
        if (member === this.#lost || this.#tell(member, chosen).known !== chosen) continue
        round.answered(this.#at(member).acceptor.answer(round.request, new Step()), member)
      }
    }
    if (round.chosen !== undefined) this.#choose(round.chosen)
    return round.chosen !== undefined
  }

  #choose(layout: ClusterLayout): void {
    const text = JSON.stringify({ ...layout, number: 0, jointSince: layout.jointSince && 1 }).replaceAll(
      /"removedIn":\d+/g,
      '',
    )
    const earlier = this.#layouts.find((other) => other.layout.number === layout.number)
    if (earlier !== undefined && earlier.text !== text) this.broken.add('two layouts have one number')
    if (earlier !== undefined) return
    const before = this.#layouts.at(-1)?.layout ?? layout
    const { hasOtherQuorums } = adopt({ ...membershipFor(FIRST), layout: before }, layout)
    if (String(before.now.holders) !== String(layout.now.holders)) this.counts.moves++
    const listIn = (membership: Membership): PreferenceList =>
      this.#subject === 'lease' ? new Voters(membership).listOf('lock:x') : placementOf(CARTS, membership).listOf('k')
    const { list, holders } = remembered(`${this.#subject} ${text}`, () => ({
      list: listIn(membershipFor(layout)),
      holders: listIn(membershipFor({ ...layout, jointSince: 1 })).replicas,
    }))
    this.#layouts.push({ layout, text, hasOtherQuorums, list, holders })
  }
}

export function runMoves(seed: number, subject: Subject, variant?: Variant): Pick<Model, 'broken' | 'counts'> {
  const model = new Model(seed, subject, variant)
  model.run()
  return model
}
