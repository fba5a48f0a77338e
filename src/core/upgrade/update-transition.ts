/**
 * Keeps the rounds of updates and the orderer of 0.8.0 from meeting on a key, since neither knows of the other's results.
 *
 * A replica *holds rounds back* while it knows a member of 0.8.0. It also does so while a client of 0.8.0 is connected, unless the
 * cluster has agreed on an update already. Callers turn to the orderer only if they reach such a member, or if rounds are held back.
 * A replica that stops holding them back orders no further update, and lets those under way end before its first promise.
 */
import { numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Refusal } from '../protocol/refusal.ts'
import type { Address, Step } from '../protocol/step.ts'

/** What the host knows of processes that run 0.8.0. */
export interface EarlierProcesses {
  /** Whether a member has announced that release when it connected last. */
  hasMember(): boolean
  /** Whether such a process has a connection to this replica: any, or that with this address. */
  isConnected(from?: Address): boolean
}

const NO_PROCESSES: EarlierProcesses = { hasMember: () => false, isConnected: () => false }

const AGREED_KEY = '/agreed'
/** The pause between the last ordered update and the first round, in heartbeats. */
const PAUSE_BEATS = 0.5

const TOO_OLD: Refusal = {
  code: 'wrong-kind',
  detail: 'the cluster agrees on updates since 0.9.0, and one of 0.8.0 could erase others: upgrade this process',
}
/** The caller reads again, and then takes a round. */
const READ_AGAIN: Refusal = { code: 'not-current', detail: '' }

export class UpdateTransition {
  readonly #earlier: EarlierProcesses
  readonly #pauseMs: number
  #hasAgreed = false
  #heldAtMs = -Infinity

  constructor(earlier: EarlierProcesses | undefined, { heartbeatMs }: { readonly heartbeatMs: number }) {
    this.#earlier = earlier ?? NO_PROCESSES
    this.#pauseMs = PAUSE_BEATS * heartbeatMs
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key }: RecordWrite): boolean {
    this.#hasAgreed ||= key === AGREED_KEY
    return key === AGREED_KEY
  }

  get roundsBeginAtMs(): number {
    return this.#heldAtMs + this.#pauseMs
  }

  holdsRounds(nowMs: number): boolean {
    const holds = this.#earlier.hasMember() || (!this.#hasAgreed && this.#earlier.isConnected())
    if (holds) this.#heldAtMs = nowMs
    return holds
  }

  /** A replica that has just started may not know of a member that the others remember, so it orders until it has seen a round. */
  ordersUpdates(nowMs: number): boolean {
    return this.holdsRounds(nowMs) || (!this.#hasAgreed && this.#heldAtMs === -Infinity)
  }

  /** The answer to an update that was sent to this replica as its orderer, unless `ordersUpdates`. */
  refusalFor(from: Address): Refusal {
    return this.#earlier.isConnected(from) ? TOO_OLD : READ_AGAIN
  }

  /** A proposal has arrived, so a quorum has given its promises. */
  agreed(step: Step): void {
    if (this.#hasAgreed || this.#earlier.hasMember()) return
    this.#hasAgreed = true
    writeOwn(AGREED_KEY, numbersRecord(1, []), step)
  }

  /** A cluster that goes back to 0.8.0 begins the transition anew. */
  tick(nowMs: number, step: Step): void {
    if (!this.holdsRounds(nowMs) || !this.#hasAgreed) return
    this.#hasAgreed = false
    writeOwn(AGREED_KEY, undefined, step)
  }
}
