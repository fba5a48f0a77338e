/** How a register stands to its state in a backup. A restore of transactions compares all registers before it changes any. */
import { isSameBytes } from '../../base/same-bytes.ts'
import type { RegisterState } from '../records/record.ts'
import { isBehind, type RestoreChange } from './change.ts'
import { isExpired, lastChangeOf } from './register-state.ts'

/**
 * - `void`: neither has a value.
 * - `same`: it has the saved state.
 * - `followed`: it was restored to that state, and has changed since.
 * - `ahead`: it is newer, and nothing shows whether it builds on the saved state.
 * - `apart`: it has changes that were made without the saved state.
 * - `behind`: a restore gives it the saved state, and replaces no change that the backup lacks.
 */
export type RegisterStanding = 'void' | 'same' | 'followed' | 'ahead' | 'apart' | 'behind'

export interface Kinship {
  /** True if the backup is of another cluster, or from before a drop. */
  readonly isUnrelated?: boolean
}

/** @param saved has the time of its last change in `forgottenAt` */
export function restoreChangeOf(saved: RegisterState, { isUnrelated = false }: Kinship): RestoreChange {
  const { value, revision, expires, forgottenAt } = saved
  return { kind: 'restore', value, revision, expires, ...(isUnrelated && { writtenAt: forgottenAt }) }
}

export function registerStandingOf(
  { held, saved }: Readonly<Record<'held' | 'saved', RegisterState>>,
  kinship: Kinship,
  wallMs: number,
): RegisterStanding {
  const [now, then] = [held, saved].map((state) => (isExpired(state, wallMs) ? null : state.value))
  if (!now && !then) return 'void'
  const savedAt = saved.forgottenAt
  if (lastChangeOf(held) > (kinship.isUnrelated === true ? 0 : savedAt)) {
    if (held.revision <= saved.revision) return 'apart'
    // A restore leaves the saved time there, until the list of operations overflows.
    if (savedAt > 0 && held.forgottenAt === savedAt) return 'followed'
    return kinship.isUnrelated === true && held.forgottenAt <= savedAt ? 'apart' : 'ahead'
  }
  if (isBehind(held, restoreChangeOf(saved, kinship), savedAt)) return 'behind'
  return now && then && isSameBytes(now, then) ? 'same' : 'ahead'
}
