/**
 * What a sample says about the figure behind it: confidence intervals of 95 %, and which figures they tell apart.
 */
import { Z, type Interval } from '../../../core/base/share-interval.ts'

/** What stands for a missing interval. */
const UNKNOWN: Interval = [0, Infinity]

/** The median lies between the percentiles at these two shares, whatever the distribution. */
export function medianShares(samples: number): Interval {
  const reach = (Z / 2 + 0.5 / Math.sqrt(samples)) / Math.sqrt(samples)
  return [Math.max(0, 0.5 - reach), Math.min(1, 0.5 + reach)]
}

/**
 * The mean of all values, by the method of batch means. A stall delays many calls together, so single calls are not independent,
 * but stretches of time nearly are. A single batch gives no interval.
 */
export function meanInterval(batches: readonly (readonly number[])[]): Interval | undefined {
  const filled = batches.filter(({ length }) => length > 0)
  const degrees = filled.length - 1
  if (degrees < 1) return undefined
  const count = sumOf(filled.map(({ length }) => length))
  const mean = sumOf(filled.map(sumOf)) / count
  const squares = sumOf(filled.map((batch) => (sumOf(batch) - mean * batch.length) ** 2))
  const error = Math.sqrt((squares * filled.length) / degrees) / count
  // This is a little above Student's t for each number of degrees of freedom.
  const t = Z + 2.4 / degrees + 3 / degrees ** 2 + 5.4 / degrees ** 3
  return [Math.max(0, mean - t * error), mean + t * error]
}

export function areApart(one: Interval = UNKNOWN, other: Interval = UNKNOWN): boolean {
  return one[1] < other[0] || other[1] < one[0]
}

/** The items that no other is clearly below, in their own order. */
export function lowest<Item>(items: readonly Item[], intervalOf: (item: Item) => Interval | undefined): Item[] {
  const ceiling = Math.min(...items.map((item) => (intervalOf(item) ?? UNKNOWN)[1]))
  return items.filter((item) => (intervalOf(item) ?? UNKNOWN)[0] <= ceiling)
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0)
}
