/** The headline of the benchmark: a table and a picture of what six settings cost and give, and the table of home-region.ts. */
import type { MapOptions } from '../../../api/maps/map.ts'
import { withWorlds, type RunWorld } from '../../virtual/world.ts'
import { PAUSE_MS_MAX } from '../matrix/follow-ups.ts'
import { ATLANTIC, profileOf } from '../matrix/profiles.ts'
import type { Bars } from '../report/bars.ts'
import type { Part, Section } from '../report/section.ts'
import { failuresIn, msBar, msText, servedText, timesText, unfinishedIn } from './cells.ts'
import { homeSection, homeSettings, homeTrial, type HomeResult } from './home-region.ts'
import { servedDespite, visitsOf, type Plan, type Served, type Visits } from './trial.ts'

const SETTINGS: Readonly<Record<string, MapOptions<number>>> = {
  'R = 1, W = 1': { r: 1, w: 1 },
  'R = 1, W = 2': { r: 1, w: 2 },
  'default: R = 2, W = 2': {},
  'fast reads: R = 1, W = 3': { r: 1, w: 3 },
  'fast writes: R = 3, W = 1': { r: 3, w: 1, readFirst: false },
  CP: { mode: 'cp' },
}

const USUAL_READ_PERCENT = 50

export interface HeadlineResult extends Visits, Pick<Plan, 'options' | 'roundTripsMs' | 'readPercent'> {
  readonly name: string
  /** What the other processes are served while one is dead. */
  readonly withReplicaDown: Served
  /** What a process is served while it is cut off from the others. */
  readonly inMinority: Served
}

export const headline: Part = {
  name: 'headline',
  about: 'two tables of latency beside consistency, in virtual time: six settings, and a home region',
  estimateMs: async () => 10_000,
  run: async ({ seed, matrix }, progress, watcher) => {
    const signal = watcher?.signal
    const { roundTripsMs = ATLANTIC, load: { readPercent = USUAL_READ_PERCENT } = {} } = matrix
    const shared = { roundTripsMs, readPercent, seed, signal }
    const [results, atHome] = [[] as HeadlineResult[], [] as HomeResult[]]
    const ofHome = Object.entries(homeSettings(readPercent))
    progress.part('headline', Object.keys(SETTINGS).length + ofHome.length)
    for (const [name, options] of Object.entries(SETTINGS)) {
      progress.step(name)
      results.push(await trialOf(name, { ...shared, options, zones: profileOf(roundTripsMs).zones }))
      if (signal?.aborted === true) return [headlineSection(results)]
    }
    for (const [name, options] of ofHome) {
      progress.step(name)
      atHome.push(await homeTrial(name, { ...shared, options }))
      if (signal?.aborted === true) break
    }
    return [headlineSection(results), homeSection(atHome)]
  },
}

function trialOf(name: string, plan: Plan): Promise<HeadlineResult> {
  const { options, roundTripsMs, readPercent } = plan
  return withWorlds(async (runWorld) => ({
    name,
    options,
    roundTripsMs,
    readPercent,
    withReplicaDown: await worstServed('dead', plan, runWorld),
    inMinority: await worstServed('partition', plan, runWorld),
    ...(await visitsOf(plan, runWorld)),
  }))
}

/** The fault hits each replica in turn. */
async function worstServed(trouble: 'dead' | 'partition', plan: Plan, runWorld: RunWorld): Promise<Served> {
  const all: Served[] = []
  for (const victim of plan.zones.keys()) {
    const served = await servedDespite({ trouble, victims: [victim] }, plan, runWorld)
    all.push(...served.filter((_, at) => (at === victim) === (trouble === 'partition')))
  }
  const ofAll = (side: keyof Served): number => Number(all.every((served) => served[side] === 1))
  return { reads: ofAll('reads'), writes: ofAll('writes') }
}

export function headlineSection(results: readonly HeadlineResult[]): Section {
  const [{ roundTripsMs, readPercent }] = results as readonly [HeadlineResult]
  const { title, about } = profileOf(roundTripsMs)
  return {
    part: 'headline',
    title: 'What each setting costs, and what it gives',
    lead: [
      `Three simulated processes run in ${title}, with ${about}, and each request reads and ` +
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
      ...unfinishedIn(results),
      ...(readPercent === USUAL_READ_PERCENT
        ? []
        : [
            `${readPercent} % of the calls are reads, since requests leave the rarer call out at random. The mean call takes ${results.map(({ name, meanUs }) => `${msText(meanUs)} ms (${name.replace(/:.*/, '')})`).join(', ')}.`,
            'A question mark stands for a percentile that has too few calls of the rarer kind.',
          ]),
      'Fast writes skip a read that would precede them (`readFirst: false`). So a write can lose to an earlier one from a process whose clock is ahead, and reads would then be stale. That is why their row does not say "never".',
      'Two conflicting updates can both succeed only where R + W is at most N.',
      'The last two columns show the worst choice of replica. In a fleet with discovery, fast reads fail on the minority side too, unless they name the level `one`.',
    ],
    bars: barsOf(title, results),
    failures: failuresIn(results),
  }
}

function staleText({ isStrict, staleReads, read }: Visits): string {
  if (isStrict && staleReads === 0) return 'never'
  return `${Number(((100 * staleReads) / Math.max(1, read.samples)).toPrecision(2))} %`
}

function barsOf(regions: string, results: readonly HeadlineResult[]): Bars {
  return {
    title: 'A fresh read costs a round trip, in the read or in the write',
    about: `Three copies, in ${regions}. A write waits for W of them, and a read for R. Times are medians.`,
    columns: [
      { title: 'a read takes', unit: 'ms' },
      { title: 'a write takes', unit: 'ms' },
      { title: 'stale reads', unit: 'share' },
    ],
    remarks: 'while a replica is down',
    rows: results.map((result) => {
      const { name, read, write, staleReads, withReplicaDown } = result
      const stale = { value: staleReads / Math.max(1, read.samples), text: staleText(result) }
      const isPrice = withReplicaDown.reads < 1 || withReplicaDown.writes < 1
      return {
        name,
        bars: [msBar(read.p50Us), msBar(write.p50Us), stale],
        remark: servedText(withReplicaDown),
        isPrice,
      }
    }),
  }
}
