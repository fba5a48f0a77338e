/** What the coordinator knows of one update of an AP key, and of each of its rounds (updates/README.md). */
import type { RecoveryEpochs } from '../model/membership/recovery-epochs.ts'
import type { Level } from '../model/quorum/level.ts'
import { contextOf } from '../model/records/merge.ts'
import { isOpen, laterProposal } from '../model/records/proposal.ts'
import type { UpdateProposal, StoredRecord } from '../model/records/record.ts'
import type { KnownLineage, PrepareUpdate, UpdatePromised } from '../protocol/update-message.ts'

/** The levels of an update, where it or its handle names them. */
export interface UpdateLevels {
  readonly readLevel: Level | undefined
  readonly level: Level | undefined
}

/** A call that competes for a key. All its rounds share this. */
export class Bid implements UpdateLevels {
  readonly readLevel: Level | undefined
  readonly level: Level | undefined
  /** These two are as in `PrepareUpdate`, and 0 until the first round begins. */
  bidder = 0
  ticket = 0
  rounds = 0
  /** How long its function has taken last. */
  workMs = 0
  /** How long the last second phase of this process has taken. */
  writeMs = 0
  /** As in `PrepareUpdate`, for the next round. */
  lineageAbove: number | undefined = undefined

  constructor({ readLevel, level }: UpdateLevels) {
    this.readLevel = readLevel
    this.level = level
  }
}

export const INTERPOSED = {
  code: 'QUORATE_CONDITION_FAILED',
  why: 'another update of the key has come between',
} as const

/** The `round` of the first phase's messages. A replica can hold its answer back, and only round 0 measures a link. */
export const PREPARING = 1

const HOLD_MS_MIN = 100
export const HOLD_MS_MAX = 2_000
const HOLD_ROUND_TRIPS = 4
const HOLD_DOUBLINGS_MAX = 4

export interface RoundStart {
  readonly bid: Bid
  readonly ballot: number
  /** The actor of the keyspace's results. */
  readonly actor: number
  readonly layoutNumber: number
  readonly recoveryEpochs: RecoveryEpochs
  readonly nowMs: number
}

export class UpdateRound {
  readonly bid: Bid
  readonly ballot: number
  readonly actor: number
  readonly layoutNumber: number
  readonly recoveryEpochs: RecoveryEpochs
  readonly startedAtMs: number
  /** The newest timestamp that a replica has collected in the keyspace. */
  collectedUpTo = 0
  /** Whether the replica in this process has promised. */
  hasOwnPromise = false
  /** By position, if the round has asked for them. */
  lineages: (KnownLineage | undefined)[] | undefined = undefined
  /** These three are of the second phase, and outlast its restart. */
  proposal: UpdateProposal | undefined = undefined
  mayBeAccepted = false
  isChosen = false
  #accepted: UpdateProposal | undefined = undefined

  constructor({ bid, ballot, actor, layoutNumber, recoveryEpochs, nowMs }: RoundStart) {
    this.bid = bid
    this.ballot = ballot
    this.actor = actor
    this.layoutNumber = layoutNumber
    this.recoveryEpochs = recoveryEpochs
    this.startedAtMs = nowMs
  }

  /** The request of the first phase. A call that has been preempted holds the key for longer each time. */
  prepare(
    { id, keyspace, key, digest }: Pick<PrepareUpdate, 'id' | 'keyspace' | 'key' | 'digest'>,
    roundTripMs: number,
  ): PrepareUpdate {
    const { bid, ballot, recoveryEpochs } = this
    const { bidder, ticket, lineageAbove } = bid
    const doublings = Math.min(HOLD_DOUBLINGS_MAX, Math.max(0, bid.rounds - 2))
    // A function that outlasts the longest hold would keep others waiting in vain.
    const neededMs = HOLD_MS_MIN + HOLD_ROUND_TRIPS * roundTripMs + 2 * (bid.workMs + bid.writeMs)
    const holdMs = bid.workMs > HOLD_MS_MAX ? HOLD_MS_MIN : Math.ceil(Math.min(HOLD_MS_MAX, neededMs * 2 ** doublings))
    return {
      kind: 'prepare-update',
      id,
      round: PREPARING,
      keyspace,
      key,
      bidder,
      recoveryEpochs,
      ballot,
      ticket,
      holdMs,
      digest,
      lineageAbove,
    }
  }

  promised(position: number, { proposal, lineage, collectedUpTo }: UpdatePromised, isLocal: boolean): void {
    this.#accepted = laterProposal(this.#accepted, proposal)
    if (lineage !== undefined) (this.lineages ??= [])[position] = lineage
    this.collectedUpTo = Math.max(this.collectedUpTo, collectedUpTo)
    this.hasOwnPromise ||= isLocal
  }

  /** The latest proposal that a replica has accepted, unless the record of the quorum has ended it. */
  openBeside(record: StoredRecord | undefined): UpdateProposal | undefined {
    return this.#accepted !== undefined && isOpen(this.#accepted, contextOf(record)) ? this.#accepted : undefined
  }
}

/** Makes a put the second phase of a round. */
export interface Proposing extends Pick<UpdateProposal, 'base' | 'readOp'> {
  readonly round: UpdateRound
  /** As in `AcceptUpdate`. */
  readonly ifCurrent: boolean
}
