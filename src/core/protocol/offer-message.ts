/** The messages with which a replica gets receipts for records before it erases them (offers/README.md). */
import type { StoredRecord } from '../model/records/record.ts'

/**
 * Where offered records come from, in the order of the numbers on the wire.
 *
 * - `member`: from the storage of a member. No tombstone of their keys was collected, since that needs the member's consent.
 * - `set-aside`: from data that was out of the cluster for a while.
 * - `operator`: from such data too, and an operator accepts that deleted keys may come back.
 * - `probe`: from data that may have served apart from the cluster. The records have no values, and are only compared.
 */
export const SOURCES = ['member', 'set-aside', 'operator', 'probe'] as const

export type OfferSource = (typeof SOURCES)[number]

/**
 * A replica's answer about one record, in the order of the numbers on the wire.
 *
 * - `stored`: it has all that the record has.
 * - `deleted`: it has all that the record has, and the key was deleted or has expired since.
 * - `wanted`: it has something else, and needs the record itself to decide.
 * - `undecided`: it lacks a version, and must not take it by itself.
 * - `refused`: it cannot take the record now.
 * - `conflict`: its own record has used a dot of the offered one for another write.
 */
export const VERDICTS = ['stored', 'deleted', 'wanted', 'undecided', 'refused', 'conflict'] as const

export type OfferVerdict = (typeof VERDICTS)[number]

/** How far the collection of a keyspace's tombstones has come (tombstones/collection-history.ts). Each number only rises. */
export interface CollectionMark {
  readonly keyspace: number
  /** Twice the number of the latest layout under which tombstones were collected. */
  readonly era: number
  /** A logical clock that rises with each round of collection. */
  readonly rounds: number
  /** The newest timestamp in a collected record of an `lww` keyspace. */
  readonly newest: number
}

export interface OfferEntry {
  readonly key: string
  /** The result of `offerDigest`. */
  readonly digest: number
  /** The record is sent only after the receiver has asked for it. */
  readonly record: StoredRecord | undefined
}

export interface Offer {
  readonly kind: 'offer'
  readonly id: number
  /** The fingerprint of the records. */
  readonly keyspace: number
  readonly source: OfferSource
  /** The marks that were stored with the records. */
  readonly seen: readonly CollectionMark[]
  /** The receiver's clock from before the records were read (tombstones/message-age.ts). */
  readonly asOf: number
  readonly entries: readonly OfferEntry[]
}

/** This answer leaves once all records that it speaks of are durable. */
export interface Offered {
  readonly kind: 'offered'
  readonly id: number
  /** True if the sender keeps its records on a disk. */
  readonly isDurable: boolean
  /** One verdict for each entry. */
  readonly verdicts: readonly OfferVerdict[]
  /** The reason for a refusal; empty if there was none. */
  readonly why: string
}

/** The most keys in one offer. */
export const OFFERED_MAX = 256

/** What an operator can ask of the data that a member has set aside, in the order of the numbers on the wire. */
export const SET_ASIDE_ACTIONS = ['list', 'merge', 'discard'] as const

export interface SetAsideRequest {
  readonly kind: 'set-aside'
  /** A random number. The sender repeats the request with it until the work is done. */
  readonly id: number
  readonly action: (typeof SET_ASIDE_ACTIONS)[number]
}

/** One copy of a replica's data that was set aside. */
export interface SetAsideCopy {
  /** The directory of the copy; empty if it is in memory. */
  readonly directory: string
  /** The number of its records. */
  readonly records: number
  /** The records that not all replicas of their keys are known to have. */
  readonly left: number
  /** True if the copy was erased. */
  readonly isErased: boolean
  /** Says why records are left, and what an operator can do; empty if nothing has to be done. */
  readonly warning: string
}

/**
 * Whether the running replica has set an older copy of itself aside, in the order of the numbers on the wire. It is `resolved` once
 * the cluster has all its records, or an operator has discarded it.
 */
export const OLDER_COPY_STATES = ['none', 'pending', 'resolved'] as const

export interface SetAsideReport {
  readonly kind: 'set-aside-report'
  readonly id: number
  readonly isDone: boolean
  readonly olderCopy: (typeof OLDER_COPY_STATES)[number]
  readonly copies: readonly SetAsideCopy[]
  /** The ids of the replicas to which this order has returned CP values that only their predecessor had accepted. */
  readonly returnedTo: readonly string[]
}

/** A replica that has started orders the updates of its keys again (upgrade/orderer-handover.ts). `id` is its run. */
export interface OrdererClaim {
  readonly kind: 'claim'
  readonly id: number
}

/** The replica no longer stands in, and has offered the keys that it has ordered lately. */
export interface Yielded {
  readonly kind: 'yielded'
  readonly id: number
}
