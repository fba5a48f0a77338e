/**
 * The options with which a restore registers a keyspace, so that the programs which wrote it run unchanged.
 *
 * A program that leaves `n` out means the default of the cluster that it runs in, and one may still name the options from
 * before an `alter`.
 */
import type { Membership } from '../../core/model/membership/membership.ts'
import { optionsFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { resolveKeyspace } from '../../core/model/options/options.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import type { WantedOptions } from '../../core/registry/revision-steps.ts'
import type { BackupAccess } from '../node/store.ts'

/** The cluster that a backup is of. Backups of 0.2.0 and of `quorate recover` do not tell. */
export interface Origin {
  readonly incarnations: readonly number[]
  /** Of keyspaces that name none. */
  readonly n: number | undefined
}

/** A keyspace as a backup has it. */
export interface SavedOptions {
  /** Without drops and revisions. */
  readonly definition: KeyspaceDefinition
  readonly drops: number
  /** The fingerprint of its options before their last change. */
  readonly former: number | undefined
}

export function originOf({ incarnations, membership }: BackupAccess): Origin {
  return { incarnations, n: defaultN(membership, false) }
}

function defaultN(membership: Membership, leader: boolean): number {
  return resolveKeyspace('any', { mode: 'cp', leader }, membership).definition.n
}

/** For this cluster. Quorums that are a majority or all replicas stay that; others keep their number where it fits. */
export function optionsFor(
  membership: Membership,
  { definition, former }: SavedOptions,
  origin: Origin,
): WantedOptions {
  const { n, read, write, leader = false } = definition
  const to = defaultN(membership, leader)
  const follows = leader || n === origin.n || n > membership.layout.now.holders.length
  if (!follows || n === to || !/^\d+ \d+$/.test(`${read} ${write}`)) return { ...definition, ...(former && { former }) }
  const scaled = (count: number): string =>
    `${count === majorityOf(n) ? majorityOf(to) : count === n ? to : Math.min(count, to)}`
  const resized = { ...definition, n: to, read: scaled(Number(read)), write: scaled(Number(write)) }
  if (former === undefined) return n < to && !leader ? { ...resized, former: optionsFingerprint(definition) } : resized
  // Only the fingerprint is known, so the usual options are tried.
  const { sloppy: _, requireFence: __, ...plain } = definition
  const usual = (base: KeyspaceDefinition, size: number): number =>
    optionsFingerprint({ ...base, n: size, read: `${majorityOf(size)}`, write: `${majorityOf(size)}` })
  const base = [plain, definition].find((one) => usual(one, n) === former)
  return { ...resized, former: base === undefined ? former : usual(base, to) }
}
