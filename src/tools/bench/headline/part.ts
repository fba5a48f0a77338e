/** The headline of the benchmark: one table and one picture of what seven settings cost, and what they give. */
import type { MapOptions } from '../../../api/maps/map.ts'
import { hasPercentile } from '../../../core/base/share-interval.ts'
import type { Latencies } from '../harness/latency-recorder.ts'
import { TOO_FEW } from '../matrix/figures.ts'
import type { Plot } from '../report/plot.ts'
import type { Part, Section } from '../report/section.ts'
import { PAUSE_MS_MAX, REGIONS, REQUESTS, trialOf, type Served, type Trial } from './trial.ts'

const SETTINGS: Readonly<Record<string, MapOptions<number>>> = {
  'R = 1, W = 1': { r: 1, w: 1 },
  'R = 1, W = 2': { r: 1, w: 2 },
  'default: R = 2, W = 2': {},
  'fast reads: R = 1, W = 3': { r: 1, w: 3 },
  'fast writes: R = 3, W = 1': { r: 3, w: 1, readFirst: false },
  'quorum set': { read: 'dublin or frankfurt', write: 'dublin and frankfurt' },
  CP: { mode: 'cp' },
}

export interface HeadlineResult extends Trial {
  readonly name: string
  readonly options: MapOptions<number>
}

export const headline: Part = {
  name: 'headline',
  about: 'one table of latency beside consistency for seven settings, in virtual time',
  estimateMs: async () => 10_000,
  run: async ({ seed }, progress, watcher) => {
    const signal = watcher?.signal
    const results: HeadlineResult[] = []
    progress.part('headline', Object.keys(SETTINGS).length)
    for (const [name, options] of Object.entries(SETTINGS)) {
      progress.step(name)
      results.push({ name, options, ...(await trialOf({ options, seed, signal })) })
      if (signal?.aborted === true) break
    }
    return [headlineSection(results)]
  },
}

export function headlineSection(results: readonly HeadlineResult[]): Section {
  return {
    part: 'headline',
    title: 'What each setting costs, and what it gives',
    lead: [
      `Three simulated processes run in ${REGIONS.title}, with ${REGIONS.about}, and each request reads and ` +
        `then writes a key that the request before it wrote through another process, at most ${PAUSE_MS_MAX} ms earlier.`,
    ],
    columns: [
      'setting',
      'read\np50 / p99',
      'write\np50 / p99',
      'stale\nreads',
      'a replica\nis down',
      'the minority side\nof a partition',
    ],
    rows: results.map((result) => {
      const { name, read, write, withReplicaDown, inMinority } = result
      const cells = [
        timesText(read),
        timesText(write),
        staleText(result),
        servedText(withReplicaDown),
        servedText(inMinority),
      ]
      return { name, cells, figures: { ...result } }
    }),
    notes: [
      ...results
        .filter(({ read }) => read.samples < REQUESTS)
        .map(({ name, read }) => `The row "${name}" is unfinished: it has ${read.samples} of ${REQUESTS} requests.`),
      'A read that finds an old copy can take a second round trip to repair it.',
      'Fast writes skip a read that would precede them (`readFirst: false`). So a write can lose to an earlier one from a process whose clock is ahead, and reads would then be stale. That is why their row does not say "never".',
      'The quorum set writes to `dublin and frankfurt`, and reads from `dublin or frankfurt`.',
      'Only CP rules out that two conflicting updates both succeed.',
      'The last two columns show the worst choice of replica. In a fleet with discovery, fast reads fail on the minority side too, unless they name the level `one`.',
    ],
    plots: [pictureOf(results)],
    failures: results
      .filter(({ isStrict, staleReads }) => isStrict && staleReads > 0)
      .map(({ name }) => `The store broke a guarantee, fresh reads: ${name}`),
  }
}

/** Computing takes no virtual time, so fractions of a millisecond would mean nothing. */
function timesText({ samples, p50Us, p99Us }: Latencies): string {
  const text = (us: number): string => (us < 1000 ? '<1' : (us / 1000).toFixed(0))
  return `${text(p50Us)} / ${hasPercentile(samples, 0.99) ? text(p99Us) : TOO_FEW} ms`
}

function staleText({ isStrict, staleReads, read }: Trial): string {
  return isStrict && staleReads === 0 ? 'never' : `${Number(((100 * staleReads) / read.samples).toPrecision(2))} %`
}

function servedText({ reads, writes }: Served): string {
  if (reads === writes) return reads ? 'works' : 'all calls fail'
  return reads ? 'writes fail' : 'reads fail'
}

function pictureOf(results: readonly HeadlineResult[]): Plot {
  const series = (name: string, goesOn: boolean): Plot['series'][number] => ({
    name,
    style: 'points',
    points: results
      .filter(({ withReplicaDown: { reads, writes } }) => (reads && writes) === goesOn)
      .map(({ name: label, requestUs, staleReads, read }) => ({
        x: requestUs / 1000,
        y: staleReads / read.samples,
        label: label.replace(/:.*/, ''),
      })),
  })
  return {
    title: `Latency against staleness: ${REGIONS.title}`,
    about: 'Each point is a setting. Further left is faster, and further down is fresher.',
    x: { label: 'mean time of a request with one read and one write', scale: 'linear', unit: 'ms' },
    y: { label: 'stale reads', scale: 'linear', unit: 'share' },
    series: [
      series('works while a replica is down', true),
      series('reads or writes can fail while a replica is down', false),
    ],
  }
}
