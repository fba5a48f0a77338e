/** What a count says about the share behind it. */

export type Interval = readonly [low: number, high: number]

/** So many standard errors on both sides cover 95 % of a normal distribution. */
export const Z = 1.96
/** A percentile is shown only if at least so many samples lie beyond it. */
const BEYOND_MIN = 5

/** Wilson's score interval at 95 %, which also holds for a count of 0. Without samples, any share is possible. */
export function shareInterval(count: number, samples: number): Interval {
  if (samples === 0) return [0, 1]
  const middle = (count + Z ** 2 / 2) / (samples + Z ** 2)
  const reach = (Z * Math.sqrt((count * (samples - count)) / samples + Z ** 2 / 4)) / (samples + Z ** 2)
  return [count === 0 ? 0 : middle - reach, count === samples ? 1 : middle + reach]
}

/** Whether so many samples are enough for the percentile at this share. */
export function hasPercentile(samples: number, share: number): boolean {
  return Math.round(1e6 * samples * (1 - share)) >= 1e6 * BEYOND_MIN
}
