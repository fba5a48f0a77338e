/**
 * The replica's half of registers: an acceptor for each key of a CP keyspace.
 *
 * The rules are in `paxos/acceptor.ts`. This file reads and stores the records, and answers. A step writes each record
 * before the answer that depends on it, so an acceptor never reports a promise that a restart could lose.
 */
import { isSameBallot, type Ballot } from '../base/ballot.ts'
import { accept, EMPTY_REGISTER, isStuck, prepare, takeOver, type Transition } from '../model/paxos/acceptor.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Accept, Amend, Inquire, Prepare } from '../protocol/message.ts'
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
  /** Replaces a record. */
  readonly change: (write: RecordWrite, before: StoredRecord | undefined, step: Step) => void
}

export class ReplicaRegisters {
  readonly #config: ReplicaRegistersConfig

  constructor(config: ReplicaRegistersConfig) {
    this.#config = config
  }

  /** @param led in a keyspace with a leader: what the vote for the leader promises for all keys */
  prepare(request: Prepare, led: Ballot | undefined, from: Address, step: Step): void {
    const { id, round, ballot } = request
    const floor = this.#floorFor(led, ballot, step)
    const record = this.#carryOut(request, (before) => prepare(before, ballot, floor), from, step)
    if (record === undefined) return
    step.send(from, { kind: 'promised', id, round, accepted: record.accepted, state: record.state })
  }

  accept(request: Accept, led: Ballot | undefined, from: Address, step: Step): void {
    const { id, round } = request
    const floor = this.#floorFor(led, request.ballot, step)
    const record = this.#carryOut(request, (before) => accept(before, request, floor), from, step)
    if (record !== undefined) step.send(from, { kind: 'accepted', id, round })
  }

  /** `accept` of a state that is told by what it adds to the accepted one. Returns false if that is another one. */
  amend(request: Amend, led: Ballot | undefined, from: Address, step: Step): boolean {
    const { id, round, keyspace, key, births, ballot, after, keeps, state: added } = request
    const { accepted, state: before } = this.#held(keyspace, key)
    const hasIt = isSameBallot(accepted, ballot)
    const isNext = isSameBallot(accepted, after) && canKeep(added, before, keeps)
    if (!hasIt && !isNext) return false
    const state = hasIt ? before : withKept(added, before, keeps)
    this.accept({ kind: 'accept', id, round, keyspace, key, births, ballot, state }, led, from, step)
    return true
  }

  inquire({ id, round, keyspace, key, digest }: Inquire, isLed: boolean, from: Address, step: Step): void {
    // A garbage-collected register had no round under way, so nothing was promised for it.
    const record = this.#read(keyspace, key) ?? EMPTY_REGISTER
    const { accepted, state } = record
    const promised = isLed ? record.promised : this.#config.acceptorRecovery.promisedOf(key, record)
    step.send(from, { kind: 'told', id, round, promised, accepted, state: digest ? undefined : state })
  }

  /**
   * Takes over a record that anti-entropy received from another acceptor. If it must be refused, the coordinator in
   * this process repairs the register.
   */
  takeOver(
    { keyspace, key, record }: RecordWrite & { readonly record: RegisterRecord },
    definition: KeyspaceDefinition,
    step: Step,
  ): void {
    const before = this.#held(keyspace, key)
    if (isStuck(before, record)) {
      step.send(this.#config.index, { kind: 'stuck', id: 0, round: 0, definition, key, promised: before.promised })
    }
    const after = takeOver(before, record)
    if (after !== before) this.#store({ keyspace, key, record: after }, before, step)
  }

  /** The promise for all keys of the keyspace. In a keyspace with a leader it follows from the vote. */
  #floorFor(led: Ballot | undefined, ballot: Ballot, step: Step): Ballot {
    const { acceptorRecovery } = this.#config
    if (led === undefined) acceptorRecovery.promise(ballot, step)
    return led ?? acceptorRecovery.ballotFloor
  }

  /** Returns the new record, or `undefined` after refusing the request because of a higher ballot. */
  #carryOut(
    request: Prepare | Accept,
    transition: (before: RegisterRecord) => Transition,
    from: Address,
    step: Step,
  ): RegisterRecord | undefined {
    const { id, round, keyspace, key } = request
    const before = this.#held(keyspace, key)
    const after = transition(before)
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
    this.#config.change(write, before === this.#config.absent(write.keyspace) ? undefined : before, step)
  }
}
