/**
 * The fast path of gets: one replica sends the record, the others send the same digest, and nothing needs repair.
 * The replica in this process is read at once, without a message.
 */
import { awaitsRepair, getPlanOf, noticeOfSiblings, repairOf, type GetResult } from '../ap/get-plan.ts'
import { Get } from '../ap/get.ts'
import { PrecedingRead, timeoutOfRead } from '../ap/preceding-read.ts'
import { covers } from '../model/records/causal-context.ts'
import { ABSENT, contextOf, digestOf } from '../model/records/merge.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { GetCall } from '../requests/coordinator-calls.ts'
import type { LevelQuorum } from '../requests/keyspace.ts'
import type { Operation } from '../requests/operation.ts'
import type { Receipt } from '../requests/receipt.ts'
import { Batch, timesOf, type BatchAnswer, type Pending } from './batch.ts'
import type { Route } from './route.ts'
import type { PositionSet } from '../model/quorum/quorum.ts'

/** Stands for the digest of a local record, which is computed only if there is another one to compare. */
const LOCAL = -1

export class PendingGet implements Pending, GetResult {
  readonly kind = 'get'
  call: GetCall | undefined
  readonly key: string
  readonly route: Route
  readonly startedAtMs: number
  readonly deadlineMs: number
  dueAtMs: number = Infinity
  answered: PositionSet = 0
  receipt!: Receipt
  /** What all answers so far agree on, and the positions that have sent the record. */
  record: StoredRecord | undefined = undefined
  digest: number = LOCAL
  senders = 0

  constructor(call: GetCall, route: Route, queued: Operation | undefined, now: Now) {
    this.call = call
    this.key = call.key
    this.route = route
    this.startedAtMs = queued?.startedAtMs ?? now.monoMs
    this.deadlineMs = queued?.deadlineMs ?? now.monoMs + timeoutOfRead(call)
  }

  /** As in `Read`. */
  get held(): number {
    return this.answered === 0 ? ABSENT : (this.digest = digestIn(this))
  }
}

export class GetBatch extends Batch<PendingGet> {
  /** Whether the replica in this process has to be asked with a message. */
  #asksLocal = false

  override add(call: GetCall, route: Route, queued: Operation | undefined, now: Now, step: Step): void {
    const { peers, readLocal } = this.host
    const pending = new PendingGet(call, route, queued, now)
    this.push(pending)
    const position = route.view.local
    if (position < 0 || !(route.asked & (1 << position))) return
    const { keyspace, key } = call
    // Requests that the replica has yet to get are of earlier calls, and come first.
    const record = step.messages.length > 0 ? null : readLocal(keyspace.fingerprint, key, now, keyspace.hashOf(key))
    if (record !== null) this.answering(peers.local, now.monoMs)
    if (record === null || !this.#read(pending, position, LOCAL, record, now, step)) this.#asksLocal = true
  }

  override send(now: Now, step: Step): void {
    const { id, calls: entries, route } = this
    const { peers } = this.host
    const { local, roundTrips } = peers
    const keyspace = route.keyspace.fingerprint
    route.replicas.forEach((to, index) => {
      if (to === local && !this.#asksLocal) roundTrips.answered({ kind: 'read-answers', id }, to, now.monoMs)
      else {
        const hasHeld = index > 0 && peers.takesHeld(to)
        step.send(to, { kind: 'read-many', id, round: 0, keyspace, digest: index > 0, hasHeld, entries })
      }
    })
    this.asked(entries, 0, now, step)
  }

  override take(
    pending: PendingGet,
    answer: BatchAnswer,
    index: number,
    position: number,
    now: Now,
    step: Step,
  ): boolean {
    if (answer.kind === 'read-answer') return this.#read(pending, position, answer.digest, answer.record, now, step)
    if (answer.kind !== 'read-answers') return false
    return this.#read(pending, position, answer.digests[index] as number, answer.records[index], now, step)
  }

  #read(
    pending: PendingGet,
    position: number,
    digest: number,
    sent: StoredRecord | undefined,
    now: Now,
    step: Step,
  ): boolean {
    const { route, answered, key } = pending
    if (answered & (1 << position)) return true
    if (answered !== 0 && digestIn(pending) !== digest) return false
    const record = sent ?? pending.record
    if ((answered | (1 << position)) !== route.asked) {
      pending.answered |= 1 << position
      if (sent !== undefined) pending.senders |= 1 << position
      pending.digest = digest
      pending.record = record
      return true
    }
    if (record === undefined && digest !== ABSENT && digest !== LOCAL) return false
    const call = pending.call as GetCall
    const settled = record === undefined || route.settles(route.asked)
    if (awaitsRepair(repairOf(call, route.need as LevelQuorum), settled)) return false
    if (call.atLeast !== undefined && !covers(contextOf(record), call.atLeast)) return false
    if (record?.kind === 'lww') this.host.clock.observe(record.at, now)
    const notice = noticeOfSiblings(route.keyspace, key, record)
    if (notice !== undefined) step.notices.push(notice)
    pending.answered = route.asked
    pending.record = record
    this.succeed(pending, settled, step)
    return true
  }

  protected override operationFor(pending: PendingGet): Get {
    const { route, answered, record, senders } = pending
    const call = pending.call as GetCall
    const read = route.need as LevelQuorum
    const plan = getPlanOf(call, { list: route.list, read, preferred: 0, times: timesOf(pending) })
    const get = call.mayBePartial === true ? new PrecedingRead(plan, this.host.peers.names) : new Get(plan)
    get.asked = route.asked
    for (let position = 0; answered >> position !== 0; position++) {
      const bit = 1 << position
      if (answered & bit) get.keep(position, { digest: digestIn(pending), record: senders & bit ? record : undefined })
    }
    return get
  }
}

function digestIn({ digest, record }: PendingGet): number {
  return digest === LOCAL ? digestOf(record) : digest
}
