/** The fast path of the first phase of updates: a quorum promises, and all its answers have the same record (updates/prepare.ts). */
import { noticeOfSiblings, type GetResult } from '../ap/get-plan.ts'
import { covers } from '../model/records/causal-context.ts'
import { ABSENT, contextOf } from '../model/records/merge.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { GetCall } from '../requests/coordinator-calls.ts'
import type { Operation } from '../requests/operation.ts'
import type { Receipt } from '../requests/receipt.ts'
import { PREPARE_PATIENCE_MS, PrepareOperation, roundTripTo } from '../updates/prepare.ts'
import { preparePlanOf } from '../updates/proposer.ts'
import type { Bid, UpdateRound } from '../requests/update-round.ts'
import { Batch, deadlineOf, timesOf, type BatchAnswer, type Pending } from './batch.ts'
import type { Route } from './route.ts'
import type { PositionSet } from '../model/quorum/quorum.ts'

class PendingPrepare implements Pending, GetResult {
  readonly kind = 'get'
  call: GetCall | undefined
  readonly key: string
  readonly route: Route
  readonly round: UpdateRound
  readonly startedAtMs: number
  readonly deadlineMs: number
  dueAtMs: number = Infinity
  answered: PositionSet = 0
  receipt!: Receipt
  /** What all answers so far agree on, and the positions that have sent the record. */
  record: StoredRecord | undefined = undefined
  digest: number = ABSENT
  senders = 0

  constructor(call: GetCall, route: Route, round: UpdateRound, queued: Operation | undefined, now: Now) {
    this.call = call
    this.key = call.key
    this.route = route
    this.round = round
    this.startedAtMs = queued?.startedAtMs ?? now.monoMs
    this.deadlineMs = deadlineOf(call, queued, now)
  }
}

export class PrepareBatch extends Batch<PendingPrepare> {
  /** A replica can hold its answer back. */
  override get measuresLinks(): boolean {
    return false
  }

  override add(call: GetCall, route: Route, queued: Operation | undefined, now: Now): void {
    this.push(new PendingPrepare(call, route, this.host.updates().roundOf(call, call.bid as Bid, now), queued, now))
  }

  override send(now: Now, step: Step): void {
    const { keyspace, list, need, view, replicas } = this.route
    const distanceMs = (position: number): number => this.host.peers.linkTo(list.replicas[position] as number).leastMs
    const roundTripMs = roundTripTo(need.quorum, view, distanceMs)
    replicas.forEach((to, nth) => {
      this.calls.forEach(({ key, round }, index) => {
        const head = { id: this.id + index, keyspace: keyspace.fingerprint, key, digest: nth > 0 }
        step.send(to, round.prepare(head, roundTripMs))
      })
    })
    this.asked(this.calls, PREPARE_PATIENCE_MS, now, step)
  }

  override take(
    pending: PendingPrepare,
    answer: BatchAnswer,
    _: number,
    position: number,
    _now: Now,
    step: Step,
  ): boolean {
    if (answer.kind !== 'update-promised' || answer.lastTicket !== 0) return false
    const { route, round, key } = pending
    const bit = 1 << position
    if (pending.answered & bit) return true
    if (pending.answered !== 0 && answer.digest !== pending.digest) return false
    const record = answer.record ?? pending.record
    const isEnough = route.need.quorum.met(pending.answered | bit)
    const { atLeast } = pending.call as GetCall
    if (isEnough && record === undefined && answer.digest !== ABSENT) return false
    if (isEnough && atLeast !== undefined && !covers(contextOf(record), atLeast)) return false
    round.promised(position, answer, position === route.view.local)
    pending.answered |= bit
    if (answer.record !== undefined) pending.senders |= bit
    pending.digest = answer.digest
    pending.record = record
    if (!isEnough) return true
    const notice = noticeOfSiblings(route.keyspace, key, record)
    if (notice !== undefined) step.notices.push(notice)
    this.succeed(pending, true, step)
    return true
  }

  protected override operationFor(pending: PendingPrepare): PrepareOperation {
    const { route, round, answered, digest, record, senders } = pending
    const plan = preparePlanOf(pending.call as GetCall, round.bid, timesOf(pending), route.list)
    const prepare = new PrepareOperation(plan, round)
    prepare.asked = route.asked
    for (let position = 0; route.asked >> position !== 0; position++) {
      const bit = 1 << position
      if (answered & bit) prepare.keep(position, { digest, record: senders & bit ? record : undefined })
      else if (route.asked & bit) prepare.sentAtMs[position] = this.sentAtMs
    }
    return prepare
  }
}
