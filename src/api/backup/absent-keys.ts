/**
 * Decides what it means that a cluster has no trace of a version in a backup: the version was lost, or it was deleted and its
 * tombstone was collected. docs/reference/files.md has the rule.
 */
import type { CollectionsResult } from '../../core/ap/collection-survey.ts'
import { presentIn, type ClusterLayout } from '../../core/model/membership/layout.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'
import type { Origin, SavedProgress } from './restore-options.ts'

export type Absence = 'lost' | 'deleted' | 'undecided'

export interface RestoreFacts {
  readonly origin: Origin
  /** The members' answers when the backup began. Backups of 0.4.0 and files of `quorate recover` have none. */
  readonly before: readonly SavedProgress[]
  readonly now: CollectionsResult
  readonly clusterId: string
  readonly layout: ClusterLayout
  /** The incarnations of the members that this process has reached. */
  readonly incarnations: readonly number[]
  /** True if the keyspace was dropped since the backup. */
  readonly wasDropped: boolean
}

/** The answers that a backup records. */
export function progressToSave({ members }: CollectionsResult): readonly SavedProgress[] {
  return members.map(({ incarnation, recorded, unrecorded }) => ({ incarnation, recorded, unrecorded }))
}

export class AbsentKeys {
  /** Collected tombstones can have deleted versions up to this timestamp; `undefined` if none was collected since the backup. */
  readonly #collectedUpTo: number | undefined
  readonly #isIntact: boolean

  constructor(facts: RestoreFacts) {
    const { origin, now, layout, incarnations, wasDropped } = facts
    const earlier = new Set([...origin.incarnations, ...facts.before.map(({ incarnation }) => incarnation)])
    const staying = incarnations.filter((incarnation) => earlier.has(incarnation)).length
    const hasRemovedSince = (number: number): boolean => layout.members.some(({ removedIn = -1 }) => removedIn > number)
    const before = staying > 0 && !wasDropped ? facts.before : []
    const mayBeOrigin = staying > 0 || mayHaveSucceeded(facts)
    const hasGaps = !wasDropped && (staying > 0 || hasRemovedSince(-1))
    if (mayBeOrigin && hasGaps && hasRisen('unrecorded', before, now)) this.#collectedUpTo = Infinity
    else if (mayBeOrigin && hasRisen('recorded', before, now))
      this.#collectedUpTo = Math.max(...now.members.map(({ newest }) => newest))
    const hasSameDisks = staying === earlier.size && staying === presentIn(layout).length
    this.#isIntact = !wasDropped && hasSameDisks && !hasRemovedSince(origin.layout ?? -1)
  }

  /** What it means if the cluster has no trace of this record. Only in `lww` keyspaces do timestamps say what a tombstone covers. */
  absenceOf(saved: StoredRecord): Absence {
    if (this.#collectedUpTo === undefined || (saved.kind === 'lww' && saved.at > this.#collectedUpTo)) return 'lost'
    return this.#isIntact ? 'deleted' : 'undecided'
  }
}

/**
 * Whether a cluster without any member of the backup can still be its origin, as a fleet is after a deploy. It has then kept its name,
 * has chosen later layouts, and has removed or replaced an initial member.
 */
function mayHaveSucceeded({ origin, clusterId, layout }: RestoreFacts): boolean {
  const { cluster = clusterId, createdAt = layout.fleet?.createdAt } = origin
  if (cluster !== clusterId || createdAt !== layout.fleet?.createdAt || layout.number < (origin.layout ?? 0))
    return false
  // Some files do not say which members their cluster had.
  if (origin.incarnations.length === 0) return true
  const founders = layout.members.slice(0, layout.founders.length)
  return founders.some(({ removedIn, since, incarnation }) => (removedIn ?? since ?? incarnation) !== undefined)
}

/** Each member counts for itself. One that the backup did not ask can have succeeded any other, so it is compared with the lowest. */
function hasRisen(field: 'recorded' | 'unrecorded', before: readonly SavedProgress[], now: CollectionsResult): boolean {
  const lowest = before.length === 0 ? 0 : Math.min(...before.map((member) => member[field]))
  return now.members.some(
    (member) =>
      member[field] > (before.find(({ incarnation }) => incarnation === member.incarnation)?.[field] ?? lowest),
  )
}
