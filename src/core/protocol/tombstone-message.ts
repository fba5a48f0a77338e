/**
 * The messages of tombstone garbage collection.
 *
 * The first replica of a key sends requests, and the others answer from their current state alone. A message covers
 * many keys.
 */

/** A key with the tombstone that the receiver should hold. */
export interface HeldKey {
  readonly keyspace: number
  readonly key: string
  /** The digest of the tombstone; 0 if the receiver is not a replica of the key and should hold nothing. */
  readonly digest: number
}

interface Numbered {
  /** Never reused by the sender. */
  readonly id: number
}

/** Asks how long the receiver has held these tombstones. */
export interface Agree extends Numbered {
  readonly kind: 'agree'
  readonly entries: readonly HeldKey[]
}

/**
 * For each key the time in ms that it has been held unchanged, by the clock of the answering replica; negative if it
 * holds something else, or the grace period is not over. The records are durable.
 */
export interface Agreed extends Numbered {
  readonly kind: 'agreed'
  readonly heldMs: readonly number[]
}

/**
 * All replicas have held these tombstones for long enough: remove them. There is no answer. A replica that
 * misses the message keeps them, and the next round collects them.
 */
export interface Collect extends Numbered {
  readonly kind: 'collect'
  readonly entries: readonly HeldKey[]
}

/** The most keys in one message. */
export const COLLECTED_MAX = 512
