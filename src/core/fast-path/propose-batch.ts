/** The fast path of the second phase of updates: every answer is an acceptance (updates/acceptance.ts). */
import type { PositionSet } from '../model/quorum/quorum.ts'
import type { PutResult } from '../ap/put-plan.ts'
import type { CausalContext } from '../model/records/causal-context.ts'
import { resultOf } from '../model/records/proposal.ts'
import type { UpdateProposal } from '../model/records/record.ts'
import { STORE_MS } from '../peers/link-estimate.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { PutCall } from '../requests/coordinator-calls.ts'
import type { LevelQuorum } from '../requests/keyspace.ts'
import type { Operation } from '../requests/operation.ts'
import type { Receipt } from '../requests/receipt.ts'
import { Acceptance } from '../updates/acceptance.ts'
import type { Proposing } from '../requests/update-round.ts'
import { ProposeOperation } from '../updates/propose.ts'
import { Batch, deadlineOf, timesOf, type BatchAnswer, type Pending } from './batch.ts'
import type { Route } from './route.ts'

class PendingProposal implements Pending, PutResult {
  readonly kind = 'put'
  call: PutCall | undefined
  readonly id: number
  readonly key: string
  readonly route: Route
  readonly acceptance: Acceptance
  readonly startedAtMs: number
  readonly deadlineMs: number
  dueAtMs: number = Infinity
  answered: PositionSet = 0
  receipt!: Receipt

  constructor(call: PutCall, route: Route, id: number, queued: Operation | undefined, now: Now) {
    this.call = call
    this.id = id
    this.key = call.key
    this.route = route
    this.acceptance = new Acceptance(call.proposing as Proposing, route.need.quorum)
    this.startedAtMs = queued?.startedAtMs ?? now.monoMs
    this.deadlineMs = deadlineOf(call, queued, now)
  }

  get context(): CausalContext {
    return (this.acceptance.round.proposal as UpdateProposal).record.context
  }

  get actor(): number {
    return resultOf(this.acceptance.round.proposal as UpdateProposal).actor
  }
}

export class ProposeBatch extends Batch<PendingProposal> {
  /** Its replicas are asked at different times, and some of them twice. */
  override get measuresLinks(): boolean {
    return false
  }

  override add(call: PutCall, route: Route, queued: Operation | undefined, now: Now): void {
    const pending = new PendingProposal(call, route, this.id + this.calls.length, queued, now)
    this.push(pending, call.value?.length ?? 0)
  }

  override send(now: Now, step: Step): void {
    for (const pending of this.calls) this.#ask(pending, pending.acceptance.first(pending.route.view), now, step)
    this.asked(this.calls, STORE_MS, now, step)
  }

  override take(
    pending: PendingProposal,
    answer: BatchAnswer,
    _: number,
    position: number,
    now: Now,
    step: Step,
  ): boolean {
    if (answer.kind !== 'update-accepted') return false
    const { acceptance, route } = pending
    acceptance.answered(position, answer)
    pending.answered = acceptance.committed
    const next = acceptance.next(route.asked)
    this.#ask(pending, next, now, step)
    if (acceptance.isDone) this.succeed(pending, true, step)
    else if (next !== 0) this.asked([pending], STORE_MS, now, step)
    return true
  }

  protected override operationFor(pending: PendingProposal): ProposeOperation {
    const { key, route, acceptance } = pending
    const { keyspace, list, need } = route
    const plan = { keyspace, key, list, write: need as LevelQuorum, times: timesOf(pending), mayPropose: true }
    return new ProposeOperation(plan, acceptance)
  }

  #ask(
    { id, key, route, acceptance, startedAtMs }: PendingProposal,
    positions: PositionSet,
    now: Now,
    step: Step,
  ): void {
    const keyspace = route.keyspace.fingerprint
    for (let position = 0; positions >> position !== 0; position++) {
      if (!(positions & (1 << position))) continue
      const to = route.list.replicas[position] as number
      const asOf = this.host.peers.asOf(to, startedAtMs, now.monoMs)
      step.send(to, acceptance.request(position, { id, keyspace, key, asOf }))
    }
  }
}
