/**
 * The reasons for which a replica refuses a request. They are sent as numbers.
 */
import type { ReplicaSaid } from '../base/errors.ts'

/** In the order of their numbers. New reasons are added at the end. */
export const REFUSALS = [
  /** No keyspace with this fingerprint is registered here. */
  'unknown-keyspace',
  /** The timestamp is further ahead of this replica's clock than `driftMsMax`. */
  'clock-ahead',
  /** A key, a value, or a record is larger than the limit. */
  'too-large',
  /** The key has the maximum number of siblings, and the write does not replace any. */
  'too-many-siblings',
  /** The request queue is full. */
  'overloaded',
  /** The record's kind does not fit the keyspace. */
  'wrong-kind',
  /** The disk is nearly full. Reads are still served. */
  'storage-full',
  /** The record on disk is damaged. Other replicas have it. */
  'storage-damaged',
  /**
   * A retry that came after so many newer writes that the replica cannot tell whether the first attempt was applied.
   */
  'too-late',
  /** The maximum number of keyspaces is registered. */
  'too-many-keyspaces',
  /** The context contains writes that this key cannot have had. */
  'bad-context',
  /** The request for a dot was meant for an earlier run or incarnation of this replica. */
  'other-life',
  /** The definition of the keyspace is impossible in this cluster. */
  'bad-definition',
  /** A hint whose owner is no member or this replica, or in a keyspace that is not sloppy. */
  'bad-owner',
  /** The hints for this owner have reached `hintBytesMax`. Another member can store the write. */
  'hints-full',
  /** The hint is already older than `hintAgeMsMax`. */
  'hint-too-old',
  /** The message was under way for so long that a tombstone which deletes the record may have been removed. */
  'too-old',
  /** The replica is recovering, or does not know yet whether it has lost data. */
  'catching-up',
  /** This replica is not a voter of the group. */
  'no-elector',
  /** The requested lease is longer than `leaseMsMax`. */
  'lease-too-long',
  /** The term is far above any that can exist. */
  'bad-generation',
  /** The replica stores votes for the maximum number of groups. */
  'too-many-groups',
  /** The write may only replace the latest version, and the replica has one that is not in its context. */
  'not-current',
  /** The acceptor does not hold the state that the request amends. The full state is then sent. */
  'other-state',
  /** The client lacks a right. Only for clients with rights of their own. */
  'forbidden',
  /** A kind of `catching-up`: no peer has confirmed the replica's data. It serves the request after a `waive`. */
  'unconfirmed',
  /** The update has read the latest version, but the replica has just stalled. The next replica may order it. */
  'abstains',
  /** The replica takes part in no round of an update, since processes of 0.8.0 send theirs to an orderer. */
  'orders-updates',
] as const

export type RefusalCode = (typeof REFUSALS)[number]

export interface Refusal {
  readonly code: RefusalCode
  /** Human-readable; may be empty. */
  readonly detail: string
}

/** Formats a refusal: `storage-full`, `catching-up (it has just started)`. */
export function refusalText({ code, detail }: Refusal): string {
  if (detail === '') return code
  return detail.startsWith('(') ? `${code} ${detail}` : `${code} (${detail})`
}

/** The code in an entry of `QuorateError.replicas`, if that replica has refused. */
export function refusalCodeIn(said: ReplicaSaid): RefusalCode | undefined {
  const [, word] = said.split(' ', 2)
  return REFUSALS.find((code) => code === word)
}

/**
 * Whether the replica would always refuse this request. After any other refusal, a copy of the request that is still
 * under way can be accepted.
 */
export function isFinal(code: RefusalCode): boolean {
  return (
    code === 'wrong-kind' ||
    code === 'too-large' ||
    code === 'too-many-keyspaces' ||
    code === 'bad-context' ||
    code === 'bad-owner' ||
    code === 'bad-definition' ||
    code === 'forbidden'
  )
}
