/** The texts in the cells of both tables of the headline. */
import { hasPercentile } from '../../../core/base/share-interval.ts'
import type { Latencies } from '../harness/latency-recorder.ts'
import { TOO_FEW } from '../matrix/figures.ts'
import { REQUESTS, type Served, type Visits } from './trial.ts'

/** Computing takes no virtual time, so fractions of a millisecond would mean nothing. */
export function msText(us: number): string {
  return us < 1000 ? '<1' : (us / 1000).toFixed(0)
}

export function msBar(us: number): { readonly value: number; readonly text: string } {
  return { value: us, text: `${msText(us)} ms` }
}

export function timesText({ samples, p50Us, p99Us }: Latencies): string {
  if (samples === 0) return 'none'
  return `${msText(p50Us)} / ${hasPercentile(samples, 0.99) ? msText(p99Us) : TOO_FEW} ms`
}

/** Takes the share of the reads and of the writes that succeed. */
export function servedText({ reads, writes }: Served): string {
  if ([reads, writes].some((share) => share > 0 && share < 1)) return 'some keys fail'
  if (reads === writes) return reads === 1 ? 'works' : 'all calls fail'
  return reads === 1 ? 'writes fail' : 'reads fail'
}

type Named = Visits & { readonly name: string }

export function unfinishedIn(results: readonly Named[]): string[] {
  return results
    .filter(({ requests }) => requests < REQUESTS)
    .map(({ name, requests }) => `The row "${name}" is unfinished: it has ${requests} of ${REQUESTS} requests.`)
}

export function failuresIn(results: readonly Named[]): string[] {
  return results
    .filter(({ isStrict, staleReads }) => isStrict && staleReads > 0)
    .map(({ name }) => `The store broke a guarantee, fresh reads: ${name}`)
}
