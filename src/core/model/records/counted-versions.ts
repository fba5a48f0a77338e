/** The versions of a record that its readers count. */
import { versionsOf } from './merge.ts'
import { withoutSpentCopies } from './rank.ts'
import type { StoredRecord, Version } from './record.ts'
import { withoutRevoked } from './revocation.ts'

/** A record that 0.7.0 has stored can have a revoked copy. */
export function countedVersionsOf(record: StoredRecord | undefined): readonly Version[] {
  return withoutSpentCopies(
    record?.kind === 'dotted' ? withoutRevoked(record.siblings, record.context) : versionsOf(record),
  )
}
