/** The intervals of the benchmark cover the truth as often as they say, and its texts say how much is known. */
import { shareInterval, type Interval } from '../../../src/core/base/share-interval.ts'
import { expect, test } from 'vitest'
import { Random } from '../../../src/core/base/random.ts'
import { lowest, meanInterval, medianShares } from '../../../src/tools/bench/harness/intervals.ts'
import { percentileText, rangeText, shareText } from '../../../src/tools/bench/matrix/figures.ts'

/** The share of 1,000 intervals that contain the truth. */
function coverageOf(truth: number, intervalOf: (draw: (length: number) => number[]) => Interval): number {
  const random = new Random(1)
  const draw = (length: number): number[] => Array.from({ length }, () => random.fraction())
  const intervals = Array.from({ length: 1_000 }, () => intervalOf(draw))
  return intervals.filter(([low, high]) => low <= truth && truth <= high).length / 1_000
}

test.for<[string, number, Parameters<typeof coverageOf>[1]]>([
  ['a share', 0.03, (draw) => shareInterval(draw(300).filter((value) => value < 0.03).length, 300)],
  [
    'a median',
    0.5,
    (draw) => {
      const sorted = draw(100).toSorted((a, b) => a - b)
      return medianShares(100).map((share) => sorted[Math.ceil(100 * share) - 1]) as unknown as Interval
    },
  ],
  [
    'the mean of values that come in runs',
    0.5,
    (draw) => meanInterval(draw(8).map((value) => [value, value, value])) as Interval,
  ],
])('%s: lies in about 95 of 100 intervals', ([, truth, intervalOf]) => {
  expect(Math.abs(coverageOf(truth, intervalOf) - 0.955)).toBeLessThan(0.025)
})

test('the lowest: are all whose intervals no other lies below, in their own order', () => {
  const intervals: Interval[] = [
    [3, 5],
    [6, 7],
    [1, 4],
    [4.5, 9],
  ]
  expect(lowest(intervals, (interval) => interval)).toEqual([
    [3, 5],
    [1, 4],
  ])
})

test.for([
  [{ count: 0, samples: 169 }, '0 of 169', '0 of 169'],
  [{ count: 0, samples: 169, isExcluded: true }, 'none', 'none'],
  [{ count: 0, samples: 0, isExcluded: true }, '-', '-'],
  [{ count: 6, samples: 169, isExcluded: true }, '3.6 % (1.6–7.6)', '1.6–7.6 %'],
  [{ count: 40, samples: 40 }, '100 % (91–100)', '91–100 %'],
] as const)('%j: reads %s', ([share, text, range]) => {
  expect([shareText(share), rangeText(share)]).toEqual([text, range])
})

test('a percentile: needs five samples beyond it', () => {
  const latencies = { p50Us: 1_000, p50IntervalUs: [0, 0], p99Us: 2_000, p999Us: 3_000 } as const
  const texts = [0, 499, 500].map((samples) => percentileText({ ...latencies, samples }, 'p99Us'))
  expect(texts).toEqual(['-', '?', '2.00 ms'])
})
