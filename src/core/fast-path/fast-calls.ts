/**
 * Calls of which everything goes as usual, with as little work for each as possible.
 *
 * A process that makes very many calls spends most of its time on their books: what an operation knows, and three answers
 * to each. Here a call is one small object, and one answer counts for all writes that a replica has stored since the last
 * one. As soon as anything is out of the ordinary (a refusal, a newer write, differing copies, a lost link, an answer that
 * is overdue), a `Put` or `Get` takes the place of the call, which knows what became of it so far. Both ways have the same
 * results.
 *
 * Ids follow each other, so that answers can be joined; puts, gets and reads of registers have
 * their own, so that a mixture of them can be too.
 */
import { CLOCK_ACTOR, EMPTY_CONTEXT, isClock, seenUpTo } from '../model/records/causal-context.ts'
import { hasRuns } from '../model/records/dot-cloud.ts'
import type { Peers } from '../peers/peers.ts'
import { authorText } from '../model/records/author.ts'
import { FEATURES } from '../protocol/features.ts'
import type { Answer, Minted, ReadAnswer, Told, Written } from '../protocol/message.ts'
import { PLAIN_IDS } from '../protocol/fast-path-ids.ts'
import { Reply, type Now, type Step } from '../protocol/step.ts'
import { count, firstPositions } from '../model/quorum/quorum.ts'
import { choose } from '../model/quorum/tally.ts'
import type { Random } from '../base/random.ts'
import { PlainLook } from './fast-register-read.ts'
import { phasesOf, type Rounds } from '../registers/register-operation.ts'
import type { Call, GetCall, LookCall, PutCall } from '../requests/coordinator-calls.ts'
import type { Operation } from '../requests/operation.ts'
import { hedgeAtMs } from '../requests/turn.ts'
import type { WriteClock } from '../requests/write-clock.ts'
import { chooseCoordinating, commonCoordinating } from '../ap/coordinating-replica.ts'
import { PlainGet } from './fast-get.ts'
import { PlainPlaces, type PlainTimes } from './call-ring.ts'
import { PlainPut } from './fast-put.ts'
import { PlainSiblingPut } from './fast-sibling-put.ts'
import { authorOf, isWrite, RESEND_MS } from '../ap/put.ts'

const PUT_IDS = PLAIN_IDS
const GET_IDS = PLAIN_IDS + 2 ** 50
const LOOK_IDS = GET_IDS + 2 ** 49

type PlainCall = PlainPut | PlainGet | PlainLook
type PlainAnswer = Exclude<Answer, { kind: 'pong' | 'ruled' }>

export interface PlainCallsHost {
  /** The id of this process, which its writes carry. */
  readonly name: string
  readonly peers: Peers
  readonly clock: WriteClock
  readonly random: Random
  /** For reads of registers that need one after all. */
  readonly rounds: () => Rounds
  /** An operation has taken the place of a call. Its requests are out. */
  readonly goOn: (operation: Operation, call: { readonly id: number; readonly times: PlainTimes }) => void
  /** An answer for such an operation. */
  readonly answered: (operation: Operation, answer: PlainAnswer, from: number, now: Now, step: Step) => void
}

export class PlainCalls {
  readonly #host: PlainCallsHost
  readonly #puts = new PlainPlaces<PlainPut>(PUT_IDS)
  readonly #gets = new PlainPlaces<PlainGet>(GET_IDS)
  readonly #looks = new PlainPlaces<PlainLook>(LOOK_IDS)
  #putTimes: PlainTimes | undefined
  #getTimes: PlainTimes | undefined
  #lookTimes: PlainTimes | undefined
  #mintTimes: PlainTimes | undefined

  constructor(host: PlainCallsHost) {
    this.#host = host
  }

  /** Calls in flight, without those that operations have taken over. */
  get size(): number {
    return this.#puts.size + this.#gets.size + this.#looks.size
  }

  /** Begins a call, if it is plain. Gives its id; 0 if it is not, and then nothing has happened. */
  begin(call: Call, now: Now, step: Step): number {
    if (call.kind === 'put')
      return call.keyspace.hasPlainMints ? this.#mint(call, now, step) : this.#put(call, now, step)
    if (call.kind === 'look') return this.#look(call, now, step)
    return call.kind === 'get' ? this.#get(call, now, step) : 0
  }

  #put(call: PutCall, now: Now, step: Step): number {
    const { keyspace, key, value, context } = call
    const isPlain =
      value !== null &&
      call.level === undefined &&
      (call.ttlMs ?? call.expires) === undefined &&
      call.operation === undefined
    if (!isPlain || !keyspace.hasPlainPuts) return 0
    const { peers, clock, random, name } = this.#host
    const list = keyspace.listOf(key)
    const view = peers.view(list, now.monoMs)
    if (
      list.joint !== undefined ||
      view.usable !== firstPositions(list.replicas.length) ||
      !(view.features & FEATURES.replaces)
    )
      return 0
    const choice = keyspace.writeChoice(list, undefined)
    const timeoutMs = call.timeoutMs ?? keyspace.timeoutMs
    if (!choice.quorum.met(view.usable) || !this.#puts.hasRoom) return 0
    if (context !== undefined) {
      const stamp = seenUpTo(context, CLOCK_ACTOR)
      if (clock.isAhead(stamp, now)) return 0
      clock.observe(stamp, now)
    }
    const op = random.identity()
    const at = clock.next(now)
    const by = call.session === undefined ? name : authorText({ coordinator: name, session: call.session })
    const record = { kind: 'lww', op, at, by, value, expires: undefined } as const
    const { fingerprint } = keyspace
    const id = this.#puts.nextId
    const message = {
      kind: 'write',
      id,
      round: 0,
      keyspace: fingerprint,
      key,
      record,
      asOf: 0,
      repairs: false,
      asksBeside: true,
    } as const
    const times = (this.#putTimes = this.#timesOf(RESEND_MS, timeoutMs, now, this.#putTimes))
    const facts = { list, choice, names: view.names, times, clocks: peers.clocks }
    const put = new PlainPut(call, { id, op, at }, message, facts)
    this.#puts.add(put)
    peers.roundTrips.began(put, now.monoMs)
    step.broadcasts.push(put)
    step.wakeAt = Math.min(step.wakeAt, times.dueAtMs, times.deadlineMs)
    return id
  }

  /** `#put` with siblings. */
  #mint(call: PutCall, now: Now, step: Step): number {
    const { keyspace, key, value, context = EMPTY_CONTEXT, replaces } = call
    const isPlain =
      value !== null &&
      call.level === undefined &&
      (call.ttlMs ?? call.expires) === undefined &&
      call.operation === undefined
    if (!isPlain || isClock(context) || !this.#puts.hasRoom) return 0
    const { peers, clock, random, name } = this.#host
    const list = keyspace.listOf(key)
    const view = peers.view(list, now.monoMs)
    if (
      list.joint !== undefined ||
      view.usable !== firstPositions(list.replicas.length) ||
      !(view.features & FEATURES.plainMints)
    )
      return 0
    // What all replicas get alike is packed once.
    if (hasRuns(context.cloud) && !(view.features & FEATURES.dotRuns)) return 0
    const choice = keyspace.writeChoice(list, undefined)
    const coordinating = replaces === 'current' ? commonCoordinating(list, view) : chooseCoordinating(list, view)
    const to = list.replicas[coordinating] ?? -1
    const life = view.lives[to]
    // One that ends with the dot would have to send the record to the others after its end.
    if (life === undefined || choice.quorum.met(1 << coordinating) || !choice.quorum.met(view.usable)) return 0
    const op = random.identity()
    const at = clock.next(now)
    const by = authorOf(call, { name, at, op })
    const id = this.#puts.nextId
    const { incarnation, run } = life
    const mint = {
      kind: 'mint',
      id,
      round: 0,
      keyspace: keyspace.fingerprint,
      key,
      incarnation,
      run,
      op,
      at,
      by,
      context,
      value,
      expires: undefined,
      again: false,
      replaces,
    } as const
    const timeoutMs = call.timeoutMs ?? keyspace.timeoutMs
    const times = (this.#mintTimes = this.#timesOf(0, timeoutMs, now, this.#mintTimes))
    const facts = { list, choice, names: view.names, times, clocks: peers.clocks }
    const put = new PlainSiblingPut(call, mint, coordinating, facts)
    this.#puts.add(put)
    peers.roundTrips.began(put, now.monoMs)
    step.send(to, mint)
    step.wakeAt = Math.min(step.wakeAt, times.dueAtMs, times.deadlineMs)
    return id
  }

  /** A write has its dot: the others get the record. */
  #minted(put: PlainSiblingPut, answer: Minted, from: number, now: Now, step: Step): void {
    const { peers } = this.#host
    const position = put.list.replicas.indexOf(from)
    const isAlone = answer.record === undefined || isWrite(answer.record, answer)
    if (this.#isOver(put, now) || !put.isAsked(position) || !isAlone) {
      return this.#hand(put, answer, from, now, step)
    }
    if (peers.roundTrips.observes(answer.id)) peers.roundTrips.answered(answer, from, now.monoMs)
    const { startedAtMs, deadlineMs } = put.times
    const dueAtMs = hedgeAtMs({ hedgeMsMin: RESEND_MS }, peers, now.monoMs)
    try {
      put.minted(answer, { startedAtMs, dueAtMs, deadlineMs }, now.monoMs)
    } catch {
      // What is wrong is met again, in the turn of the operation, and ends it.
      return this.#hand(put, answer, from, now, step)
    }
    put.stored(position, now.monoMs)
    peers.took(from, put.tookMs[position] as number, now.monoMs)
    step.broadcasts.push(put)
    step.wakeAt = Math.min(step.wakeAt, dueAtMs)
  }

  #get(call: GetCall, now: Now, step: Step): number {
    const { keyspace, key } = call
    if (call.atLeast !== undefined || call.throughHome === true || keyspace.hasStrategy || !this.#gets.hasRoom) return 0
    const { peers } = this.#host
    const list = keyspace.listOf(key)
    if (list.joint !== undefined) return 0
    const { order, names } = peers.view(list, now.monoMs)
    const choice = keyspace.readChoice(list, call.level)
    const asked = choose(choice.quorum, order)
    if (asked === undefined || count(asked) > 2) return 0
    const timeoutMs = call.timeoutMs ?? keyspace.timeoutMs
    const id = this.#gets.nextId
    const times = (this.#getTimes = this.#timesOf(0, timeoutMs, now, this.#getTimes))
    const get = new PlainGet(id, call, { list, choice, asked, names, times })
    this.#gets.add(get)
    peers.roundTrips.began(get, now.monoMs)
    let digest = false
    for (const position of order) {
      if (!(asked & (1 << position))) continue
      const to = list.replicas[position] as number
      step.send(to, { kind: 'read', id, round: 0, keyspace: keyspace.fingerprint, key, digest })
      digest = true
    }
    step.wakeAt = Math.min(step.wakeAt, times.dueAtMs, times.deadlineMs)
    return id
  }

  #look(call: LookCall, now: Now, step: Step): number {
    const { keyspace, key } = call
    if (call.stale || keyspace.isLed || !this.#looks.hasRoom) return 0
    const { peers, random } = this.#host
    const list = keyspace.listOf(key)
    if (list.joint !== undefined) return 0
    const { order, names, births } = peers.view(list, now.monoMs)
    const quorum = phasesOf(keyspace, list).both
    const asked = choose(quorum, order)
    if (asked === undefined || count(asked) > 2) return 0
    const timeoutMs = call.timeoutMs ?? keyspace.timeoutMs
    const id = this.#looks.nextId
    const times = (this.#lookTimes = this.#timesOf(0, timeoutMs, now, this.#lookTimes))
    const patience = random.fraction()
    this.#looks.add(new PlainLook(id, call, { list, asked, quorum, births, patience, names, times }))
    let digest = false
    for (const position of order) {
      if (!(asked & (1 << position))) continue
      const to = list.replicas[position] as number
      step.send(to, { kind: 'inquire', id, round: 0, keyspace: keyspace.fingerprint, key, births, digest })
      digest = true
    }
    step.wakeAt = Math.min(step.wakeAt, times.dueAtMs, times.deadlineMs)
    return id
  }

  /** Those of the last call, if they are the same. */
  #timesOf(hedgeMsMin: number, timeoutMs: number, { monoMs }: Now, last: PlainTimes | undefined): PlainTimes {
    const deadlineMs = monoMs + timeoutMs
    if (last?.startedAtMs === monoMs && last.deadlineMs === deadlineMs) return last
    return { startedAtMs: monoMs, dueAtMs: hedgeAtMs({ hedgeMsMin }, this.#host.peers, monoMs), deadlineMs }
  }

  /** An answer to a plain call, or to the operation that has taken its place. */
  receive(answer: PlainAnswer, from: number, now: Now, step: Step): void {
    const put = this.#puts.find(answer.id)
    if (answer.kind === 'written' && answer.beside === undefined) this.#written(answer, from, now, step)
    else if (answer.kind === 'minted' && put instanceof PlainSiblingPut) this.#minted(put, answer, from, now, step)
    else if (answer.kind === 'read-answer' && put === undefined) this.#read(answer, from, now, step)
    else if (answer.kind === 'told') this.#told(answer, from, now, step)
    else this.#hand(this.#find(answer.id), answer, from, now, step)
  }

  #written(answer: Written, from: number, now: Now, step: Step): void {
    const { roundTrips } = this.#host.peers
    const { id: firstId, round, count: writes = 1 } = answer
    const isOne = writes === 1
    for (let id = firstId; id < firstId + writes; id++) {
      const put = this.#puts.find(id)
      if (put === undefined || this.#isOver(put, now)) {
        this.#hand(put, isOne ? answer : { kind: 'written', id, round }, from, now, step)
        continue
      }
      if (roundTrips.observes(id)) roundTrips.answered({ kind: 'written', id, round }, from, now.monoMs)
      const position = put.list.replicas.indexOf(from)
      if (position < 0 || put.current & (1 << position)) continue
      const isDone = put.stored(position, now.monoMs)
      this.#host.peers.took(from, put.tookMs[position] as number, now.monoMs)
      if (!isDone) continue
      this.#puts.free(id)
      this.#puts.size--
      step.replies.push(new Reply(put.end(), put))
    }
  }

  #read(answer: ReadAnswer, from: number, now: Now, step: Step): void {
    const { peers, clock } = this.#host
    const get = this.#gets.find(answer.id)
    const position = get?.list.replicas.indexOf(from) ?? -1
    if (get?.hasTold(position) === true) return
    const isExpected = get !== undefined && !this.#isOver(get, now) && (get.asked & (1 << position)) !== 0
    const isDone = isExpected ? get.told(position, answer, now.monoMs) : undefined
    if (!isExpected || isDone === undefined) return this.#hand(get, answer, from, now, step)
    if (peers.roundTrips.observes(answer.id)) peers.roundTrips.answered(answer, from, now.monoMs)
    peers.took(from, get.tookMs[position] as number, now.monoMs)
    if (!isDone) return
    const { record } = get
    if (record?.kind === 'lww') clock.observe(record.at, now)
    else if (record?.kind === 'dotted' && record.siblings.length > 1) {
      step.notices.push({ kind: 'siblings', ...get.place, count: record.siblings.length })
    }
    this.#gets.free(get.id)
    this.#gets.size--
    step.replies.push(new Reply(get.end(), get))
  }

  /** An acceptor has told of a register. */
  #told(answer: Told, from: number, now: Now, step: Step): void {
    const look = this.#looks.find(answer.id)
    const position = look?.list.replicas.indexOf(from) ?? -1
    if (look?.hasTold(position) === true) return
    const isExpected = look !== undefined && !this.#isOver(look, now) && (look.asked & (1 << position)) !== 0
    const isDone = isExpected && answer.round === 0 ? look.told(position, answer, now) : undefined
    if (!isExpected || isDone === undefined) return this.#hand(look, answer, from, now, step)
    this.#host.peers.took(from, look.tookMs[position] as number, now.monoMs)
    if (!isDone) return
    this.#looks.free(look.id)
    this.#looks.size--
    step.replies.push(new Reply(look.end(), look))
  }

  /** Whether an operation has taken over, or has to: what comes after the time of a call is not counted. */
  #isOver(call: PlainCall, { monoMs }: Now): boolean {
    return call.operation !== undefined || monoMs >= call.times.deadlineMs
  }

  /** An answer that is not for a plain call, or not any more. */
  #hand(call: PlainCall | undefined, answer: PlainAnswer, from: number, now: Now, step: Step): void {
    if (call !== undefined) this.#host.answered(this.#leave(call), answer, from, now, step)
    // Late answers are samples as well.
    else this.#host.peers.roundTrips.answered(answer, from, now.monoMs)
  }

  /** The operation that goes on with a call. */
  #leave(call: PlainCall): Operation {
    if (call.operation !== undefined) return call.operation
    if (call.kind === 'put') this.#puts.size--
    else if (call.kind === 'get') this.#gets.size--
    else this.#looks.size--
    const operation = call.kind === 'register' ? call.leave(this.#host.rounds()) : call.leave()
    this.#host.goOn(operation, call)
    return operation
  }

  /** Operations take over all calls whose answers are overdue. */
  tick(now: Now, step: Step): void {
    for (const call of this.#all()) {
      const dueAtMs = Math.min(call.times.dueAtMs, call.times.deadlineMs)
      if (now.monoMs >= dueAtMs) this.#leave(call)
      else step.wakeAt = Math.min(step.wakeAt, dueAtMs)
    }
  }

  /** Operations take over all calls. */
  leaveAll(): void {
    for (const call of this.#all()) this.#leave(call)
  }

  /** The operation that goes on with the call of this id; nothing if it is over. */
  leave(id: number): Operation | undefined {
    const call = this.#find(id)
    return call && this.#leave(call)
  }

  /** The operation that went on with the call of this id has ended. */
  ended(id: number): void {
    this.#puts.free(id)
    this.#gets.free(id)
    this.#looks.free(id)
  }

  #find(id: number): PlainCall | undefined {
    return this.#puts.find(id) ?? this.#gets.find(id) ?? this.#looks.find(id)
  }

  #all(): PlainCall[] {
    return [...this.#puts.waiting(), ...this.#gets.waiting(), ...this.#looks.waiting()]
  }
}
