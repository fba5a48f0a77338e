/**
 * The calendar clock, for timestamps and for values that end.
 *
 * Timestamps begin in 2024. A machine without a battery for its clock starts in 1970, or whenever it was built, until a
 * time service answers: its clock runs as it does, from the beginning of 2024. The replicas of such a cluster agree, and
 * are behind all others.
 */
import { wallOf } from '../../core/model/records/hybrid-time.ts'

const FIRST_MS = wallOf(0)
const YEAR_MS = 365 * 86_400_000

/** Unix milliseconds. */
export function calendarMs(): number {
  const nowMs = Date.now()
  return nowMs >= FIRST_MS ? nowMs : FIRST_MS + (((nowMs % YEAR_MS) + YEAR_MS) % YEAR_MS)
}
