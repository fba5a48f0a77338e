/**
 * The *erased floor*: a single summary of the tombstones that a replica has collected. erased-dots.ts has their dots.
 *
 * It prevents resurrection by late retries:
 *
 * - The newest timestamp. A retry that is not newer is refused as `too-late`.
 * - For CP registers, the highest ballot, revision and operation time. A missing register counts as one that has
 *   promised this ballot and passed this revision.
 */
import { higherBallot, NO_BALLOT } from '../base/ballot.ts'
import { versionsOf } from '../model/records/merge.ts'
import { EMPTY_REGISTER } from '../model/paxos/acceptor.ts'
import { erasedState, newestOf } from '../model/paxos/register-state.ts'
import type { RecordWrite, RegisterRecord, StoredRecord } from '../model/records/record.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { Step } from '../protocol/step.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import { stampOf } from '../model/records/hybrid-time.ts'
import { ageMsMaxOf } from './message-age.ts'

/** Kinds of records with timestamps. */
type ErasedKind = Exclude<StoredRecord['kind'], 'register'>

const REGISTERS = '/erased/registers/'
const ALL_REGISTERS = '/erased/registers'
const STAMPS: Readonly<Record<ErasedKind, string>> = { dotted: '/erased/siblings', lww: '/erased/lww' }

export interface Erased {
  readonly revision: number
  readonly forgottenAt: number
}

export class ErasedFloor {
  /** By kind: the newest timestamp in a removed record; 0 if there is none. */
  readonly #newest: Record<ErasedKind, number> = { dotted: 0, lww: 0 }
  /** By keyspace, since each keyspace has its own proposers and ballots. */
  readonly #registers = new Map<number, RegisterRecord>()
  /** For all keyspaces: covers the registers that earlier incarnations of this replica may have removed. */
  #ofAll: RegisterRecord = EMPTY_REGISTER

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key, record }: RecordWrite): boolean {
    if (key === STAMPS.dotted && record.kind === 'lww') this.#newest.dotted = record.at
    else if (key === STAMPS.lww && record.kind === 'lww') this.#newest.lww = record.at
    else if (key === ALL_REGISTERS && record.kind === 'register') this.#ofAll = asAbsent(record)
    else if (key.startsWith(REGISTERS) && record.kind === 'register') {
      this.#registers.set(Number(key.slice(REGISTERS.length)), asAbsent(record))
    } else return false
    return true
  }

  /** The state that a missing register counts as. The same object is returned until another register is removed. */
  registerOf(keyspace: number): RegisterRecord {
    return this.#registers.get(keyspace) ?? this.#ofAll
  }

  /** The keyspace was dropped. */
  forget(keyspace: number, step: Step): void {
    if (this.#registers.delete(keyspace)) writeOwn(REGISTERS + keyspace, undefined, step)
  }

  /** The highest revision and the latest operation time of all registers that were removed here. */
  get erased(): Erased {
    let { revision, forgottenAt } = this.#ofAll.state
    for (const { state } of this.#registers.values()) {
      revision = Math.max(revision, state.revision)
      forgottenAt = Math.max(forgottenAt, state.forgottenAt)
    }
    return { revision, forgottenAt }
  }

  /**
   * Raises the floor of every keyspace, since registers with this state may have been removed there. Promises stay as
   * they are.
   */
  raiseAll(erased: Erased, step: Step): void {
    const { revision, forgottenAt } = this.erased
    const isAbove = erased.revision > revision || erased.forgottenAt > forgottenAt
    if (!isAbove) return
    const state = erasedState(Math.max(revision, erased.revision), Math.max(forgottenAt, erased.forgottenAt))
    this.#ofAll = asAbsent({ promised: NO_BALLOT, state })
    writeOwn(ALL_REGISTERS, this.#ofAll, step)
    for (const [keyspace, { promised }] of this.#registers) {
      this.#registers.set(keyspace, asAbsent({ promised, state }))
      writeOwn(REGISTERS + keyspace, { kind: 'register', promised, accepted: promised, state }, step)
    }
  }

  /** The newest timestamp in a removed record of this kind; 0 if there is none. */
  newestOf(kind: ErasedKind): number {
    return this.#newest[kind]
  }

  /** Raises the floor above records that are about to be removed. */
  raise(erased: readonly { readonly keyspace: number; readonly record: StoredRecord }[], step: Step): void {
    const newest = { ...this.#newest }
    const registers = new Map<number, RegisterRecord>()
    for (const { keyspace, record } of erased) {
      if (record.kind === 'register') {
        registers.set(keyspace, raiseFloor(registers.get(keyspace) ?? this.registerOf(keyspace), record))
        continue
      }
      newest[record.kind] = Math.max(newest[record.kind], newestIn(record))
    }
    for (const [keyspace, register] of registers) {
      this.#registers.set(keyspace, register)
      const { promised, state } = register
      writeOwn(REGISTERS + keyspace, { kind: 'register', promised, accepted: promised, state }, step)
    }
    for (const kind of ['dotted', 'lww'] as const) this.raiseNewest(kind, newest[kind], step)
  }

  /** Records of this kind with timestamps up to this one may have been removed, here or by the replicas that had their keys. */
  raiseNewest(kind: ErasedKind, at: number, step: Step): void {
    if (at <= this.#newest[kind]) return
    this.#newest[kind] = at
    writeOwn(STAMPS[kind], { kind: 'lww', op: 1, at, value: null }, step)
  }
}

/**
 * Whether a write may have been in a removed record, given the newest timestamp of those. A clock that was far ahead leaves one
 * that would refuse every write. The write's age decides then, since no record is removed sooner than a message may travel.
 */
export function mayBeErased(
  { at, newest, wallMs }: Readonly<Record<'at' | 'newest' | 'wallMs', number>>,
  options: ResolvedCore,
): boolean {
  const latest = stampOf(wallMs + options.driftMsMax)
  const isFresh = at > stampOf(wallMs - ageMsMaxOf(options)) && at <= latest
  return at <= newest && !(isFresh && newest > latest)
}

/** The floor after one more register is removed. */
function raiseFloor({ promised, state }: RegisterRecord, erased: RegisterRecord): RegisterRecord {
  const revision = Math.max(state.revision, erased.state.revision)
  let forgottenAt = Math.max(state.forgottenAt, erased.state.forgottenAt)
  for (let i = 1; i < erased.state.operations.length; i += 3) {
    forgottenAt = Math.max(forgottenAt, erased.state.operations[i] as number)
  }
  return asAbsent({ promised: higherBallot(promised, erased.promised), state: erasedState(revision, forgottenAt) })
}

/** Stored like the record of an acceptor, and read as one that has accepted nothing. */
function asAbsent({ promised, state }: Pick<RegisterRecord, 'promised' | 'state'>): RegisterRecord {
  return { kind: 'register', promised, accepted: NO_BALLOT, state }
}

/** The newest timestamp that a record contains. Replaced writes count as well, since they may be retried. */
export function newestIn(record: StoredRecord): number {
  let newest = record.kind === 'register' ? newestOf(record.state) : 0
  for (const { at } of versionsOf(record)) newest = Math.max(newest, at)
  if (record.kind === 'dotted') newest = Math.max(newest, record.replaced[0] ?? 0)
  return newest
}
