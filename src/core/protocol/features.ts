/**
 * The protocol features of a process, as 32 bits that it announces when a link is established.
 *
 * Only neighbouring releases share a cluster. The handshake refuses a process that lacks a feature of the previous release, so
 * no other code asks for those. A newer form of a message needs a bit of its own, and is sent only on links that announce it.
 */

/** The earliest release that this one shares a cluster with. */
export const PREVIOUS_RELEASE = '0.3.0'

/** The features of that release: bits 0 to 29, without `WANTS_ENCRYPTION`. It tests each of them before it uses it. */
export const REQUIRED_FEATURES = 0x3fff_f7ff

/**
 * `assign` and `assign-many` with `replaces: 'ordered'`, and the order of updates during a move (ap/coordinating-replica.ts).
 * Every release that has them also takes scans with `omitsValues` or `skipped`.
 */
export const ORDERS_UPDATES = 0x4000_0000

/** The features that this release announces. Bit 31 is the next free one. */
export const ALL_FEATURES: number = REQUIRED_FEATURES | ORDERS_UPDATES

/**
 * Announced with the features if the link is unencrypted but should not be. Two processes that both announce it do not
 * use the link (runtime/transport/encryption.ts).
 */
export const WANTS_ENCRYPTION = 2048
