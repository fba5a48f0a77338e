/** The versions of a record that its readers count. */
import { isRenewal } from './author.ts'
import { versionsOf } from './merge.ts'
import { rankOf, withoutSpentCopies } from './rank.ts'
import type { StoredRecord, Version } from './record.ts'
import { withoutRevoked } from './revocation.ts'

/** A record that 0.7.0 has stored can have a revoked copy. */
export function countedVersionsOf(record: StoredRecord | undefined): readonly Version[] {
  const versions = record?.kind === 'dotted' ? withoutRevoked(record.siblings, record.context) : versionsOf(record)
  return versions.length <= 1 ? versions : withoutLateRenewals(withoutSpentCopies(versions))
}

/** A renewal is no new value, so it counts for nothing beside a delete of the value that it has renewed, or of a later one. */
function withoutLateRenewals(versions: readonly Version[]): readonly Version[] {
  const isDeleted = (renewal: Version): boolean =>
    versions.some((other) => other.value === null && rankOf(other).at >= rankOf(renewal).at)
  return versions.filter((version) => !isRenewal(version.by) || !isDeleted(version))
}
