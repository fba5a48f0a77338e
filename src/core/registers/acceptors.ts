/**
 * The replica's half of registers: an acceptor for each key of a CP keyspace.
 *
 * The rules are in `paxos/acceptor.ts`. This file reads and stores the records, and answers. A step writes each record
 * before the answer that depends on it, so an acceptor never reports a promise that a restart could lose.
 */
import { emptied } from '../model/records/empty-values.ts'
import { compareBallots, higherBallot, isSameBallot, NO_BALLOT, type Ballot } from '../base/ballot.ts'
import {
  accept,
  checkBallots,
  EMPTY_REGISTER,
  isStuck,
  prepare,
  promisedBy,
  takeOver,
  withOpenPromise,
  type Transition,
} from '../model/paxos/acceptor.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { SMALL_VALUE_BYTES, type Accept, type Amend, type ReadRegister, type Prepare } from '../protocol/message.ts'
import { digestRegister } from '../model/records/register-record.ts'
import type { RecordWrite, RegisterRecord, StoredRecord } from '../model/records/record.ts'
import { canKeep, withKept } from '../model/paxos/register-state.ts'
import type { AcceptorRecovery } from '../recovery/acceptor-recovery.ts'
import type { Address, Step } from '../protocol/step.ts'

export interface ReplicaRegistersConfig {
  /** The address of the coordinator in the same process. */
  readonly index: Address
  readonly read: (keyspace: number, key: string) => StoredRecord | undefined
  /** The record for a register that is not stored: it may have been garbage-collected. */
  readonly absent: (keyspace: number) => RegisterRecord
  readonly acceptorRecovery: AcceptorRecovery
  /**
   * The part of this acceptor in a register. `learner`: it does not vote, or gets the key in the current move. `keeper`: it keeps
   * the key in a move that changes the other acceptors.
   */
  readonly roleIn: (definition: KeyspaceDefinition, key: string) => 'voter' | 'keeper' | 'learner'
  /** Replaces a record. */
  readonly change: (write: RecordWrite, before: StoredRecord | undefined, step: Step) => void
}

export class ReplicaRegisters {
  readonly #config: ReplicaRegistersConfig

  constructor(config: ReplicaRegistersConfig) {
    this.#config = config
  }

  /** @param led in a keyspace with a leader: the promise for all keys that follows from the vote */
  prepare(request: Prepare, led: Ballot | undefined, from: Address, step: Step): void {
    const { id, round, ballot } = request
    const floor = this.#floorFor(led, ballot, step)
    const held = this.#held(request.keyspace, request.key)
    const record = this.#apply(request, held, prepare(held, ballot, floor), from, step)
    if (record === undefined) return
    step.send(from, { kind: 'promised', id, round, accepted: record.accepted, state: record.state })
  }

  accept(request: Accept, led: Ballot | undefined, from: Address, step: Step): void {
    const { id, round } = request
    const floor = this.#floorFor(led, request.ballot, step)
    const held = this.#held(request.keyspace, request.key)
    const record = this.#apply(request, held, accept(held, request, floor), from, step)
    if (record !== undefined) step.send(from, { kind: 'accepted', id, round })
  }

  /** Handles an `accept` in delta form. Returns false if the delta is against another state than the accepted one. */
  amend(request: Amend, led: Ballot | undefined, from: Address, step: Step): boolean {
    const { id, round, keyspace, key, recoveryEpochs, ballot, after, keeps, state: added, next } = request
    const held = this.#held(keyspace, key)
    const floor = this.#floorFor(led, higherBallot(ballot, next ?? ballot), step)
    if (next !== undefined && compareBallots(ballot, promisedBy(held, floor)) < 0) {
      this.prepare({ kind: 'prepare', id, round, keyspace, key, recoveryEpochs, ballot: next }, led, from, step)
      return true
    }
    const isWhole = isSameBallot(after, NO_BALLOT) && keeps === 0
    const hasIt = isSameBallot(held.accepted, ballot)
    const isNext = isSameBallot(held.accepted, after) && canKeep(added, held.state, keeps)
    if (!isWhole && !hasIt && !isNext) return false
    const state = hasIt ? held.state : withKept(added, held.state, keeps)
    const record = this.#apply(request, held, accept(held, { ballot, state, next }, floor), from, step)
    if (record !== undefined) step.send(from, { kind: 'accepted', id, round })
    return true
  }

  /**
   * Whether a full disk refuses the request. A round that only closes an open promise passes, since the register could not
   * be read otherwise. So does a read that repeats the accepted proposal, which stores nothing.
   */
  needsRoom(request: Prepare | Accept | Amend): boolean {
    const { promised, accepted, state } = this.#held(request.keyspace, request.key)
    if (request.kind === 'accept' && isSameBallot(request.ballot, accepted)) return false
    if (isSameBallot(accepted, NO_BALLOT) || isSameBallot(accepted, promised)) return true
    return request.kind !== 'prepare' && request.state.revision > state.revision
  }

  'read-register'(request: ReadRegister, isLed: boolean, from: Address, step: Step): void {
    const { id, round, keyspace, key, digest, held } = request
    // A garbage-collected register had no round under way, so nothing was promised for it.
    const record = this.#read(keyspace, key) ?? EMPTY_REGISTER
    const { accepted, state } = request.omitsValues === true ? (emptied(record) as typeof record) : record
    const promised = isLed ? record.promised : this.#config.acceptorRecovery.promisedOf(key, record)
    const isNews = held !== undefined && held !== digestRegister(record) && !isSameBallot(accepted, NO_BALLOT)
    const isWanted = !digest || (isNews && (state.value?.length ?? 0) < SMALL_VALUE_BYTES)
    step.send(from, { kind: 'read-register-ok', id, round, promised, accepted, state: isWanted ? state : undefined })
  }

  /**
   * Stores a record that anti-entropy received from another acceptor. If it must be refused, the coordinator in
   * this process repairs the register.
   *
   * Moves and recoveries count on the copy, and do not wait for a repair. So a learner takes the state below any promise, and a
   * keeper below the promise that collected registers have left. The promise stays. No read counts such a state as accepted here,
   * since both get a ballot floor above it (recovery/acceptor-recovery.ts).
   */
  takeOver(
    { keyspace, key, record }: RecordWrite & { readonly record: RegisterRecord },
    definition: KeyspaceDefinition,
    step: Step,
  ): void {
    const before = this.#held(keyspace, key)
    const isAbsent = before === this.#config.absent(keyspace)
    if (isStuck(before, record)) {
      const role = this.#config.roleIn(definition, key)
      if (role === 'learner' || (role === 'keeper' && isAbsent)) {
        const taken = { ...before, accepted: record.accepted, state: record.state }
        return this.#config.change({ keyspace, key, record: taken }, isAbsent ? undefined : before, step)
      }
      step.send(this.#config.index, { kind: 'stuck', id: 0, round: 0, definition, key, promised: before.promised })
    }
    const isOnlyPromised = isAbsent && isSameBallot(record.accepted, NO_BALLOT)
    const after = isOnlyPromised ? withOpenPromise(before) : takeOver(before, record)
    if (after !== before) this.#store({ keyspace, key, record: after }, before, step)
  }

  /** The promise for all keys of the keyspace. In a keyspace with a leader it follows from the vote. */
  #floorFor(led: Ballot | undefined, ballot: Ballot, step: Step): Ballot {
    const { acceptorRecovery } = this.#config
    if (led === undefined) acceptorRecovery.promise(ballot, step)
    return led ?? acceptorRecovery.ballotFloor
  }

  /** Returns the new record, or `undefined` after refusing the request because of a higher ballot. */
  #apply(
    { id, round, keyspace, key }: Prepare | Accept | Amend,
    before: RegisterRecord,
    after: Transition,
    from: Address,
    step: Step,
  ): RegisterRecord | undefined {
    if (after.kind === 'preempted') {
      step.send(from, { kind: 'preempted', id, round, promised: after.promised })
      return undefined
    }
    if (after.kind === 'changed') this.#store({ keyspace, key, record: after.record }, before, step)
    return after.record
  }

  #held(keyspace: number, key: string): RegisterRecord {
    return this.#read(keyspace, key) ?? this.#config.absent(keyspace)
  }

  #read(keyspace: number, key: string): RegisterRecord | undefined {
    const record = this.#config.read(keyspace, key)
    return record?.kind === 'register' ? record : undefined
  }

  #store(write: RecordWrite, before: RegisterRecord, step: Step): void {
    checkBallots(before, write.record as RegisterRecord)
    this.#config.change(write, before === this.#config.absent(write.keyspace) ? undefined : before, step)
  }
}
