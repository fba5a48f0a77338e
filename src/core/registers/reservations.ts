/**
 * Reservations: rounds whose phase 1 is complete before they have an operation.
 *
 * A proposer that writes a key repeatedly has its next ballot promised together with each accept request, and keeps the
 * chosen state. Its next write then takes only phase 2. README.md has the safety argument.
 *
 * An open promise sends the reads of other processes through a round. So only a key's sole writer reserves it, and
 * releases a reservation that it does not use. For the same reason a full table takes no new reservation instead of
 * evicting one, which would have to be released.
 */
import { isSameBallot, type Ballot } from '../base/ballot.ts'
import { ValueCopier } from '../base/value-copier.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { RecoveryEpochs } from '../model/membership/recovery-epochs.ts'
import { COUNTERS_PER_MS } from '../model/paxos/ballot-source.ts'
import { withValueCopy } from '../model/paxos/register-state.ts'
import { stampOf } from '../model/records/hybrid-time.ts'
import type { RegisterState } from '../model/records/record.ts'
import type { Step } from '../protocol/step.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import { ownText } from '../base/own-text.ts'

/** The time after which an unused reservation is released, and for which a round of another proposer prevents new ones. */
export const RESERVATION_MS = 60_000
export const RESERVED_BYTES_MAX: number = 16 * 1024 * 1024
/** The objects of one reservation, without its key, value and lists. */
const OVERHEAD_BYTES = 500
const NUMBER_BYTES = 8

/** The result of phase 1: a quorum of `list` has promised `ballot`, and the newest state that it had accepted. */
export interface Prepared {
  readonly ballot: Ballot
  readonly accepted: Ballot
  readonly state: RegisterState
  readonly list: PreferenceList
  /** The recovery epochs under which the promises count. */
  readonly recoveryEpochs: RecoveryEpochs
}

interface RegisterName {
  readonly keyspace: Keyspace
  readonly key: string
}

interface Reservation extends Prepared, RegisterName {
  readonly releaseAtMs: number
}

/**
 * Whether a state that is about to be proposed shows a sole writer: its last two operations began within
 * `RESERVATION_MS`, and no other proposer ran a round in that time. A wrong clock costs only round trips.
 */
export function hasSoleWriter({ operations, proposers }: RegisterState, wallMs: number): boolean {
  const previousAt = operations[4] ?? -Infinity
  const [, ownCounter = 0, , otherCounter = -Infinity] = proposers
  return previousAt > stampOf(wallMs - RESERVATION_MS) && ownCounter - otherCounter > RESERVATION_MS * COUNTERS_PER_MS
}

export class Reservations {
  /** Oldest first. */
  readonly #table = new Map<string, Reservation>()
  readonly #copier = new ValueCopier()
  #sizeBytes = 0
  /** No reservation is due before this time. */
  #dueAtMs = Infinity

  hasRoom(key: string, state: RegisterState): boolean {
    return this.#sizeBytes + sizeOf(key, state) <= RESERVED_BYTES_MAX
  }

  /** Keeps the reservation of a round that was won, or releases it if other rounds have filled the table meanwhile. */
  add(
    register: RegisterName,
    { ballot, accepted, state: chosen, list, recoveryEpochs }: Prepared,
    nowMs: number,
    step: Step,
  ): void {
    const { keyspace } = register
    const key = ownText(register.key)
    // The value may be a view that keeps a whole frame alive.
    const state = chosen.value === null ? chosen : withValueCopy(chosen, this.#copier.copy(chosen.value))
    const reservation = {
      keyspace,
      key,
      ballot,
      accepted,
      state,
      list,
      recoveryEpochs,
      releaseAtMs: nowMs + RESERVATION_MS,
    }
    if (!this.hasRoom(key, state)) return release(reservation, list.replicas, step)
    this.#table.set(nameOf(reservation), reservation)
    this.#sizeBytes += sizeOf(key, state)
    this.#dueAtMs = Math.min(this.#dueAtMs, reservation.releaseAtMs)
  }

  /** Removes and returns the reservation of a register, so that its ballot is used at most once. */
  take(register: RegisterName): Prepared | undefined {
    if (this.#table.size === 0) return undefined
    const name = nameOf(register)
    const reservation = this.#table.get(name)
    if (reservation === undefined) return undefined
    this.#table.delete(name)
    this.#sizeBytes -= sizeOf(register.key, reservation.state)
    return reservation
  }

  /** Whether these are the ballots of an unused reservation. */
  has(
    register: RegisterName,
    { promised, accepted }: { readonly promised: Ballot; readonly accepted: Ballot },
  ): boolean {
    const reservation = this.#table.get(nameOf(register))
    if (reservation === undefined) return false
    return isSameBallot(reservation.ballot, promised) && isSameBallot(reservation.accepted, accepted)
  }

  /** Forgets the reservations that a replica has promised. They are not released, since that would write their state. */
  discardWith(replica: number): void {
    for (const reservation of this.#table.values())
      if (reservation.list.replicas.includes(replica)) this.take(reservation)
  }

  /**
   * Releases the reservations that are due by this time.
   *
   * @param isUsable false for a replica that has not answered a ping on its link, and so may be another incarnation
   */
  releaseDue(nowMs: number, isUsable: (replica: number) => boolean, step: Step): void {
    if (nowMs < this.#dueAtMs) return
    for (const reservation of this.#table.values()) {
      this.#dueAtMs = reservation.releaseAtMs
      if (nowMs < this.#dueAtMs) return
      this.take(reservation)
      release(reservation, reservation.list.replicas.filter(isUsable), step)
    }
    this.#dueAtMs = Infinity
  }
}

/**
 * Completes the round with the unchanged state, and awaits no answer. If the requests are lost, or the layout has
 * changed, the round of the next read or write replaces the promise.
 */
function release(
  { keyspace, key, list, recoveryEpochs, ballot, state }: Reservation,
  replicas: readonly number[],
  step: Step,
): void {
  if (keyspace.listOf(key) !== list) return
  const request = {
    kind: 'accept',
    id: 0,
    round: 0,
    keyspace: keyspace.fingerprint,
    key,
    recoveryEpochs,
    ballot,
    state,
  } as const
  for (const replica of replicas) step.send(replica, request)
}

function nameOf({ keyspace, key }: RegisterName): string {
  return `${keyspace.fingerprint}/${key}`
}

function sizeOf(key: string, { value, operations, proposers }: RegisterState): number {
  return OVERHEAD_BYTES + 4 * key.length + (value?.length ?? 0) + NUMBER_BYTES * (operations.length + proposers.length)
}
