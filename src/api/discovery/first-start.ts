/**
 * The day on which a cluster may be created. No wait can tell a cluster that has never existed from one that cannot be reached.
 * A day comes only once, so the setting can stay for ever.
 */

const HOUR_MS = 3_600_000
/** The day begins in the easternmost time zone, and ends in the westernmost. */
const EARLIEST_MS = -14 * HOUR_MS
const LATEST_MS = (24 + 12) * HOUR_MS
/** Some readers of YAML turn a date without quotes into its midnight. */
const DAY = /^(\d{4}-\d\d-\d\d)(?:[T ]00:00:00(?:\.0+)?(?:Z| ?\+00:?00(?: UTC)?)?)?$/

/** The date of an instant in UTC, such as 2027-01-31. */
export function dayAt(wallMs: number): string {
  return new Date(wallMs).toISOString().slice(0, 10)
}

/** The date in this text, or `undefined` if it is no day of the calendar. */
export function dayIn(text: string): string | undefined {
  const day = DAY.exec(text.trim())?.[1] ?? ''
  const wallMs = Date.parse(day)
  return !Number.isNaN(wallMs) && dayAt(wallMs) === day ? day : undefined
}

/** Why a process that starts at this instant creates no cluster, or `undefined` if it is that day in some time zone. */
export function whyNotToday(firstStart: string, wallMs: number): string | undefined {
  const sinceMs = wallMs - Date.parse(firstStart)
  if (sinceMs >= EARLIEST_MS && sinceMs < LATEST_MS) return undefined
  return (
    `no replica answers, and a cluster may only be created on ${firstStart}. Start the processes that have the data, and check ` +
    `the network to them. To begin a new cluster without data, set QUORATE_FIRST_START=${dayAt(wallMs)}`
  )
}
