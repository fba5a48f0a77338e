/**
 * Figures as the report shows them. The text says how much is known: a share has its interval, and a percentile enough samples.
 */
import { hasPercentile, shareInterval } from '../../../core/base/share-interval.ts'
import { span } from '../report/section.ts'
import type { CellResult, LatencySummary } from './tally.ts'

export const NOT_MEASURED = '-'
export const TOO_FEW = '?'

export const FIGURES_LEGEND: string =
  'A range is a confidence interval of 95 %. "None" is guaranteed, while "0 of 600" only says that it did not happen in these runs. ' +
  `"${TOO_FEW}" stands for too few samples, and "${NOT_MEASURED}" for nothing to measure.`

/** How often something happened. */
export interface Share {
  readonly count: number
  readonly samples: number
  /** Whether the store guarantees that it never does. */
  readonly isExcluded?: boolean
}

export function staleOf({ staleReads, readsChecked, alwaysFresh }: CellResult): Share {
  return { count: staleReads, samples: readsChecked, isExcluded: alwaysFresh }
}

export function staleAfterWriteOf({ staleFollowUps, followUps, alwaysFresh }: CellResult): Share {
  return { count: staleFollowUps, samples: followUps, isExcluded: alwaysFresh }
}

export function lostOf({ lostShare, overwrittenShare, acknowledged, promises }: CellResult): Share {
  const isExcluded = promises.includes('acknowledged writes kept') && promises.includes('concurrent writes kept')
  return { ...shareOf(lostShare + overwrittenShare, acknowledged), isExcluded }
}

export function failedOf({ failedCalls, calls }: CellResult): Share {
  return { count: failedCalls, samples: calls }
}

export function shareOf(share: number, samples: number): Share {
  return { count: Math.round(share * samples), samples }
}

/** For a table: `0.7–1.9 %`. */
export function rangeText(share: Share): string {
  return zeroText(share) ?? `${boundsOf(share)} %`
}

/** For a sentence or a grid: `1.2 % (0.7–1.9)`. */
export function shareText(share: Share): string {
  return zeroText(share) ?? `${points(share.count / share.samples)} % (${boundsOf(share)})`
}

function zeroText({ count, samples, isExcluded }: Share): string | undefined {
  if (samples === 0) return NOT_MEASURED
  if (count > 0) return undefined
  return isExcluded === true ? 'none' : `0 of ${samples}`
}

/** Rounded outwards, so that the text never claims more than the interval. */
function boundsOf({ count, samples }: Share): string {
  const [low, high] = shareInterval(count, samples)
  return `${points(low, Math.floor)}–${points(high, Math.ceil)}`
}

/** A share in percent: with one digit below 1, and with two from there on. */
function points(share: number, round: (value: number) => number = Math.round): string {
  const value = 100 * share
  const decimals = value >= 10 ? 0 : Math.max(1, -Math.floor(Math.log10(value)))
  return String(round(value * 10 ** decimals) / 10 ** decimals)
}

const PERCENTILES = { p50Us: 0.5, p99Us: 0.99, p999Us: 0.999 } as const

/** `undefined` without enough samples. */
export function percentileUs(latencies: LatencySummary, name: keyof typeof PERCENTILES): number | undefined {
  return hasPercentile(latencies.samples, PERCENTILES[name]) ? latencies[name] : undefined
}

export function percentileText(latencies: LatencySummary, name: keyof typeof PERCENTILES): string {
  const us = percentileUs(latencies, name)
  if (us !== undefined) return shortSpan(us)
  return latencies.samples === 0 ? NOT_MEASURED : TOO_FEW
}

/** A duration in at most seven characters. */
export function shortSpan(us: number): string {
  if (us === 0) return '0 µs'
  return us >= 99_950 && us < 1e6 ? `${(us / 1000).toFixed(0)} ms` : span(us)
}
