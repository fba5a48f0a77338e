/**
 * The fast path of restores: a read quorum has no record of the key, or the saved one, and then a write quorum stores
 * it. ap/restore.ts takes over if anything has to be merged.
 */
import type { GetResult } from '../ap/get-plan.ts'
import { Restore } from '../ap/restore.ts'
import { ABSENT, digestOf } from '../model/records/merge.ts'
import { STORE_MS } from '../peers/link-estimate.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { RestoreCall } from '../requests/coordinator-calls.ts'
import type { LevelQuorum } from '../requests/keyspace.ts'
import type { Operation } from '../requests/operation.ts'
import type { Receipt } from '../requests/receipt.ts'
import { deadlineOf, timesOf, type BatchAnswer } from './batch.ts'
import type { Route } from './route.ts'
import { WriteBatch, type PendingWrite } from './write-batch.ts'
import type { PositionSet } from '../model/quorum/quorum.ts'

class PendingRestore implements PendingWrite, GetResult {
  readonly kind = 'get'
  call: RestoreCall | undefined
  readonly key: string
  readonly record: RestoreCall['record']
  readonly skipsAbsent: boolean
  readonly route: Route
  readonly startedAtMs: number
  readonly deadlineMs: number
  dueAtMs: number = Infinity
  answered: PositionSet = 0
  receipt!: Receipt
  /** The positions that have the saved record already. */
  holders = 0
  isWriting = false

  constructor(call: RestoreCall, route: Route, queued: Operation | undefined, now: Now) {
    this.call = call
    this.key = call.key
    this.record = call.record
    this.skipsAbsent = call.skipsAbsent === true
    this.route = route
    this.startedAtMs = queued?.startedAtMs ?? now.monoMs
    this.deadlineMs = deadlineOf(call, queued, now)
  }
}

export class RestoreBatch extends WriteBatch<PendingRestore> {
  override add(call: RestoreCall, route: Route, queued: Operation | undefined, now: Now): void {
    this.push(new PendingRestore(call, route, queued, now))
  }

  override send(now: Now, step: Step): void {
    const { id, calls: entries, route } = this
    if (this.hasUnsent) return this.sendRecords(route.replicas, { asksBeside: false, hedgeMsMin: STORE_MS }, now, step)
    const keyspace = route.keyspace.fingerprint
    route.readers.forEach((to, index) =>
      step.send(to, { kind: 'read-many', id, round: 0, keyspace, digest: index > 0, entries }),
    )
    this.asked(entries, 0, now, step, this.route.readers)
  }

  override take(
    pending: PendingRestore,
    answer: BatchAnswer,
    index: number,
    position: number,
    now: Now,
    step: Step,
  ): boolean {
    if (answer.kind === 'read-answer') return this.#read(pending, answer.id, answer.digest, position)
    if (answer.kind === 'read-answers') return this.#read(pending, answer.id + index, answer.digests[index], position)
    if (answer.kind === 'refused') step.wakeAt = Math.min(step.wakeAt, now.monoMs)
    if (answer.kind !== 'written' || !pending.isWriting) return false
    if (!pending.route.settles((pending.answered |= 1 << position))) return true
    if (pending.record.kind === 'lww') this.host.clock.observe(pending.record.at, now)
    this.succeed(pending, true, step)
    return true
  }

  #read(pending: PendingRestore, id: number, digest: number | undefined, position: number): boolean {
    const { record, route } = pending
    if (pending.isWriting) return true
    if (digest !== ABSENT && digest !== digestOf(record)) return false
    const answered = pending.answered | (1 << position)
    if (digest !== ABSENT) pending.holders |= 1 << position
    if (!route.need.quorum.met(answered)) {
      pending.answered = answered
      return true
    }
    if (pending.holders === 0 && pending.skipsAbsent) return false
    pending.isWriting = true
    pending.answered = 0
    this.unsent.push(id - this.id)
    return true
  }

  protected override operationFor(pending: PendingRestore): Restore {
    const { key, record, route, answered, holders } = pending
    const { keyspace, list } = route
    const plan = { keyspace, key, list, read: route.need as LevelQuorum, times: timesOf(pending) }
    const restore = new Restore(plan, record, pending.skipsAbsent)
    for (const replica of route.readers) restore.asked |= 1 << list.replicas.indexOf(replica)
    if (pending.isWriting) {
      // It reads again at once. Answers to the writes of the batch are of an earlier round.
      restore.round++
      restore.asked = route.asked
      pending.dueAtMs = pending.startedAtMs
    }
    for (let position = 0; !pending.isWriting && position < list.replicas.length; position++) {
      const isHolder = (holders & (1 << position)) !== 0
      if (answered & (1 << position))
        restore.keep(position, isHolder ? { digest: digestOf(record), record } : { digest: ABSENT, record: undefined })
    }
    return restore
  }
}
