/**
 * The fast path of linearizable reads: the acceptors have accepted the same proposal and promised no other, so its
 * state is chosen and no change is under way. registers/register-read.ts says why that is enough.
 */
import { compareBallots, higherBallot, isSameBallot, NO_BALLOT } from '../base/ballot.ts'
import type { RecoveryEpochs } from '../model/membership/recovery-epochs.ts'
import { isExpired, UNWRITTEN, visibleRevision } from '../model/paxos/register-state.ts'
import { ABSENT, digestOf } from '../model/records/merge.ts'
import type { RegisterState } from '../model/records/record.ts'
import type { ReadRegister, ReadRegisterOk } from '../protocol/message.ts'
import type { Now, Step } from '../protocol/step.ts'
import { RegisterRead } from '../registers/register-read.ts'
import type { RegisterResult } from '../registers/register-write.ts'
import type { RegisterReadCall } from '../requests/coordinator-calls.ts'
import type { Operation } from '../requests/operation.ts'
import type { Receipt } from '../requests/receipt.ts'
import { Batch, deadlineOf, timesOf, type BatchAnswer, type Pending } from './batch.ts'
import type { Route } from './route.ts'
import type { PositionSet } from '../model/quorum/quorum.ts'

const NO_ANSWERS: never[] = []

export class PendingRegisterRead implements Pending, RegisterResult {
  readonly kind = 'register'
  call: RegisterReadCall | undefined
  readonly key: string
  readonly route: Route
  readonly startedAtMs: number
  readonly deadlineMs: number
  dueAtMs: number = Infinity
  answered: PositionSet = 0
  receipt!: Receipt
  /** By position, until the call ends. */
  answers: (ReadRegisterOk | undefined)[] = NO_ANSWERS
  state: RegisterState = UNWRITTEN
  /** As in `RegisterReadPlan`. */
  pauseFraction = 0

  constructor(call: RegisterReadCall, route: Route, queued: Operation | undefined, now: Now) {
    this.call = call
    this.key = call.key
    this.route = route
    this.startedAtMs = queued?.startedAtMs ?? now.monoMs
    this.deadlineMs = deadlineOf(call, queued, now)
  }

  get value(): Uint8Array | null {
    return this.state.value
  }

  get revision(): number {
    return visibleRevision(this.state)
  }

  get expires(): number | undefined {
    return this.state.expires
  }
}

/** A class, since V8 would pretenure a literal: the requests of a burst are all alive at once (api/keyspaces/ap-calls.ts). */
class ReadRequest implements ReadRegister {
  readonly kind = 'read-register'
  readonly id: number
  readonly round = 0
  readonly keyspace: number
  readonly key: string
  readonly recoveryEpochs: RecoveryEpochs
  readonly digest: boolean
  readonly held: number | undefined

  constructor(
    { keyspace, recoveryEpochs, digest }: Pick<ReadRegister, 'keyspace' | 'recoveryEpochs' | 'digest'>,
    id: number,
    key: string,
    held: number | undefined,
  ) {
    this.id = id
    this.keyspace = keyspace
    this.key = key
    this.recoveryEpochs = recoveryEpochs
    this.digest = digest
    this.held = held
  }
}

export class RegisterBatch extends Batch<PendingRegisterRead> {
  /** The recovery epochs under which the acceptors are asked. */
  readonly #recoveryEpochs: RecoveryEpochs = this.route.view.recoveryEpochs

  override add(call: RegisterReadCall, route: Route, queued: Operation | undefined, now: Now): void {
    const pending = new PendingRegisterRead(call, route, queued, now)
    pending.pauseFraction = this.host.random.fraction()
    this.push(pending)
  }

  override send(now: Now, step: Step): void {
    const keyspace = this.route.keyspace.fingerprint
    const recoveryEpochs = this.#recoveryEpochs
    const { peers, readLocal } = this.host
    const isNearestLocal = this.route.replicas[0] === peers.local
    let held: readonly number[] | undefined
    this.route.replicas.forEach((to, replica) => {
      const isFar = replica > 0 && peers.takesHeld(to)
      if (isFar)
        held ??= this.calls.map(({ key }) =>
          isNearestLocal ? digestOf(readLocal(keyspace, key, now) ?? undefined) : ABSENT,
        )
      const common = { keyspace, recoveryEpochs, digest: replica > 0 }
      this.calls.forEach(({ key }, index) => {
        step.send(to, new ReadRequest(common, this.id + index, key, isFar ? held?.[index] : undefined))
      })
    })
    this.asked(this.calls, 0, now, step)
  }

  override take(
    pending: PendingRegisterRead,
    answer: BatchAnswer,
    _: number,
    position: number,
    now: Now,
    step: Step,
  ): boolean {
    if (answer.kind !== 'read-register-ok' || answer.round !== 0) return false
    const answered = pending.answered | (1 << position)
    if (answered === pending.answered) return true
    if (answered !== pending.route.asked) {
      pending.answered = answered
      // V8 would pretenure a literal, and each dead one would keep its answers alive.
      if (pending.answers === NO_ANSWERS) pending.answers = NO_ANSWERS.slice()
      pending.answers[position] = answer
      return true
    }
    const state = this.#chosenState(pending, answer)
    if (state === undefined || isExpired(state, now.wallMs)) return false
    pending.answered = answered
    pending.state = state
    pending.answers = NO_ANSWERS
    this.succeed(pending, true, step)
    return true
  }

  protected override operationFor(pending: PendingRegisterRead): RegisterRead {
    const { key, route, answers, pauseFraction } = pending
    const { keyspace, isReader = false } = pending.call as RegisterReadCall
    const plan = { keyspace, key, list: route.list, times: timesOf(pending), isStale: false, isReader, pauseFraction }
    const read = new RegisterRead(plan, this.host.rounds())
    read.asked = route.asked
    read.goesOn(this.#recoveryEpochs, answers)
    pending.answers = NO_ANSWERS
    return read
  }

  /**
   * The state that all acceptors have accepted, if they have promised nothing above it but an unused reservation of
   * this process.
   */
  #chosenState({ key, route, answers }: PendingRegisterRead, last: ReadRegisterOk): RegisterState | undefined {
    const { accepted } = last
    let { promised, state } = last
    for (const other of answers) {
      if (other === undefined) continue
      if (!isSameBallot(accepted, other.accepted)) return undefined
      promised = higherBallot(promised, other.promised)
      state ??= other.state
    }
    if (compareBallots(promised, accepted) > 0) {
      const isOwn = this.host.rounds().hasReserved?.({ keyspace: route.keyspace, key }, { promised, accepted })
      if (isOwn !== true) return undefined
    }
    return state ?? (isSameBallot(accepted, NO_BALLOT) ? UNWRITTEN : undefined)
  }
}
