/**
 * What a write is to store and where, and the result that it ends with. The operation (put.ts) and the batches share
 * both.
 */
import { authorText } from '../model/records/author.ts'
import { clockContext, joinContexts, withDot, type CausalContext } from '../model/records/causal-context.ts'
import type { Dot } from '../model/records/dotted-record.ts'
import type { Stamp } from '../model/records/lww-record.ts'
import { placed, type Rank } from '../model/records/rank.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { SMALL_VALUE_BYTES, type Replaces } from '../protocol/message.ts'
import type { PutCall } from '../requests/coordinator-calls.ts'
import type { LevelQuorum, Keyspace } from '../requests/keyspace.ts'
import type { Receipt } from '../requests/receipt.ts'

export interface PutPlan {
  readonly keyspace: Keyspace
  readonly key: string
  /** The N replicas of the key. */
  readonly list: PreferenceList
  /** In a sloppy keyspace: all members, the key's own replicas first. */
  readonly reach: PreferenceList | undefined
  /** The quorum that has to store the write, which is W or the level of the call. */
  readonly write: LevelQuorum
  /** A random number that identifies the write in all its attempts. */
  readonly op: number
  /** Its hybrid timestamp. */
  readonly at: number
  /** For `lww`: the timestamp that the writer has seen, if it lies too far ahead for `at` to follow it; else 0. */
  readonly after: number
  /** Identifies the writer (records/author.ts). */
  readonly by: string
  /** For a retry: the incarnation of its coordinating replica, or 0 with `lww`. */
  readonly coordinatingIncarnation: number | undefined
  /** `null` deletes the key. */
  readonly value: Uint8Array | null
  /** When the value expires, in Unix milliseconds. */
  readonly expires: number | undefined
  /** The versions that the writer has seen, which the write replaces. */
  readonly context: CausalContext
  /** The versions that it replaces in addition to `context`. Only with siblings. */
  readonly replaces: Replaces | undefined
  /**
   * For an update: the member that orders the key's updates, and its zone if each zone has one
   * (coordinating-replica.ts).
   */
  readonly orderer?: number | undefined
  readonly ordererZone?: string | undefined
  readonly times: { readonly nowMs: number; readonly timeoutMs: number }
}

/**
 * What the replicas have reported of other writes. A map decides by it whether it has to write again (overwrite.ts).
 */
export interface ReportedConflicts {
  /** The versions that replicas hold beside this one, if the write was to replace all that they held. */
  readonly beside?: CausalContext | undefined
  /** Whether a write quorum could report `beside`, or, with `lww`, whether there is a newer write. */
  readonly isReported?: boolean
  /** With `beside`: the rank of this write. */
  readonly rank?: Rank | undefined
  /** The highest rank that replicas hold, if this write has not ranked highest at a write quorum. */
  readonly outrankedBy?: Rank | undefined
}

export type WriteGuarantees = Pick<LevelQuorum, 'strict' | 'containsReadQuorum' | 'seesEarlierWrites'>

export interface PutResult extends ReportedConflicts {
  readonly kind: 'put'
  /** Those of the quorum that it has used. The keyspace may have been altered since the call. */
  readonly write?: WriteGuarantees | undefined
  /** The context of the call, plus this write. */
  readonly context: CausalContext
  /** The same without this write, and the actor of its dot, which is 0 with `lww`. */
  readonly seen?: CausalContext | undefined
  readonly actor?: number | undefined
  readonly receipt: Receipt
}

/** The result of an operation. It builds the context on demand, since most writers never read it. */
export class StoredWrite implements PutResult {
  readonly kind = 'put'
  readonly receipt: Receipt
  readonly beside: CausalContext | undefined
  readonly isReported: boolean
  readonly rank: Rank | undefined
  readonly outrankedBy: Rank | undefined
  readonly write: WriteGuarantees | undefined
  readonly seen: CausalContext
  readonly #version: Dot | Stamp

  constructor(
    seen: CausalContext,
    version: Dot | Stamp,
    { write, receipt, beside, isReported, rank, outrankedBy }: Omit<PutResult, 'kind' | 'context'>,
  ) {
    this.seen = seen
    this.#version = version
    this.write = write
    this.receipt = receipt
    this.beside = beside
    this.isReported = isReported === true
    this.rank = rank
    this.outrankedBy = outrankedBy
  }

  get actor(): number {
    return 'actor' in this.#version ? this.#version.actor : 0
  }

  get context(): CausalContext {
    const version = this.#version
    return 'actor' in version ? withDot(this.seen, version) : joinContexts(this.seen, clockContext(version))
  }
}

/** The `by` of a write: the coordinator's id, the session's, and the rank if the call asks for one. */
export function authorOf(
  { session, placement, keyspace }: PutCall,
  { name, at, op }: { readonly name: string; readonly at: number; readonly op: number },
): string {
  const by = session === undefined ? name : authorText({ coordinator: name, session })
  const isRanked = placement !== undefined && keyspace.definition.conflicts === 'siblings'
  return isRanked ? (placed({ by, at, op }, placement) ?? by) : by
}

export function hasLargeValue({ value }: Pick<PutPlan, 'value'>): boolean {
  return (value?.length ?? 0) >= SMALL_VALUE_BYTES
}

/** Whether the replicas report the versions that they hold beside such a write. */
export function asksForOtherVersions(replaces: Replaces | undefined): boolean {
  return replaces !== undefined && replaces !== 'seen'
}

/**
 * Whether a write waits for the disk of its coordinating replica even if the others are a quorum. That replica orders
 * updates, so it must not lose one that was acknowledged. And with W = 1, a process finds its own writes after a crash.
 */
export function needsFlushAt(position: number, { replaces, write }: PutPlan): boolean {
  return replaces === 'current' || write.quorum.met(1 << position)
}
