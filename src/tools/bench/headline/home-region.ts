/** The second table of the headline: a quorum set with a home region, beside the best that counts can do in two regions. */
import type { MapOptions } from '../../../api/maps/map.ts'
import { withWorlds } from '../../virtual/world.ts'
import { optionsText } from '../matrix/settings.ts'
import type { Bars } from '../report/bars.ts'
import type { Section } from '../report/section.ts'
import { failuresIn, msBar, msText, servedText, timesText, unfinishedIn } from './cells.ts'
import { servedDespite, visitsOf, type Plan, type Served, type Times, type Visits } from './trial.ts'

const SIDES = ['dublin', 'virginia'] as const
const ZONES = SIDES.flatMap((zone) => [zone, zone, zone])

export interface HomeResult extends Visits, Pick<Plan, 'options' | 'roundTripsMs' | 'readPercent'> {
  readonly name: string
  /** What each side is served while the link between them is cut. */
  readonly whileCut: Readonly<Record<(typeof SIDES)[number], Served>>
}

/**
 * Two counts meet only if one of them is above three, and so has a replica abroad from either side. The best pair gives that one
 * to the rarer call.
 */
export function homeSettings(readPercent: number): Readonly<Record<string, MapOptions<number>>> {
  const numbers = readPercent >= 50 ? { n: 6, r: 3, w: 4 } : { n: 6, r: 4, w: 3, readFirst: false }
  return { default: {}, 'best numbers': numbers, 'home region': { n: 6, write: 'majority of @dublin' } }
}

export function homeTrial(name: string, given: Omit<Plan, 'zones'>): Promise<HomeResult> {
  const plan = { ...given, zones: ZONES }
  const { options, roundTripsMs, readPercent } = plan
  return withWorlds(async (runWorld) => {
    const served = await servedDespite({ trouble: 'partition', victims: [0, 1, 2] }, plan, runWorld)
    const whileCut = { dublin: served[0] as Served, virginia: served.at(-1) as Served }
    return { name, options, roundTripsMs, readPercent, whileCut, ...(await visitsOf(plan, runWorld)) }
  })
}

export function homeSection(results: readonly HomeResult[]): Section {
  const [{ roundTripsMs, readPercent }] = results as readonly [HomeResult]
  const timesIn = ({ byZone }: HomeResult): readonly Times[] => SIDES.map((side) => byZone[side] as Times)
  const meansOf = (result: HomeResult): string =>
    timesIn(result)
      .map(({ meanUs }) => msText(meanUs))
      .join(' and ')
  return {
    part: 'headline',
    title: 'What a quorum set gives that no R and W can',
    lead: [
      `Three processes run in Dublin and three in Virginia, ${roundTripsMs[1]} ms apart. Requests go to all six, and ${readPercent} % of the calls are reads. Times are p50 / p99.`,
    ],
    columns: [
      'setting',
      'Dublin\nreads',
      'Dublin\nwrites',
      'Virginia\nreads',
      'Virginia\nwrites',
      'link is cut:\nDublin',
      'link is cut:\nVirginia',
    ],
    rows: results.map((result) => ({
      name: result.name,
      cells: [
        ...timesIn(result).flatMap(({ read, write }) => [timesText(read), timesText(write)]),
        ...SIDES.map((side) => servedText(result.whileCut[side])),
      ],
      figures: { ...result },
    })),
    notes: [
      ...unfinishedIn(results),
      ...results
        .slice(1)
        .map(({ name, options }) => `The row "${name}" opens its map with \`{ ${optionsText(options)} }\`.`),
      `The mean call from Dublin and from Virginia takes ${results.map((result) => `${meansOf(result)} ms (${result.name})`).join(', ')}.`,
      'With a home region, every read sees every acknowledged write, wherever either was made. The price is that Virginia waits for Dublin in each call, and stops without it. If all disks in Dublin are lost, so are the writes that were still on their way.',
    ],
    bars: barsOf(results),
    failures: failuresIn(results),
  }
}

function barsOf(results: readonly HomeResult[]): Bars {
  const [{ roundTripsMs }] = results as readonly [HomeResult]
  return {
    title: 'A quorum set moves that cost out of a home region',
    about: `Three processes in Dublin and three in Virginia, ${roundTripsMs[1]} ms apart. No read is stale. Times are means of reads and writes.`,
    columns: [
      { title: 'a call from Dublin takes', unit: 'ms' },
      { title: 'a call from Virginia takes', unit: 'ms' },
    ],
    remarks: 'Dublin, if cut off',
    rows: results.map(({ name, options, byZone, whileCut: { dublin } }) => ({
      name: labelOf(name, options),
      bars: SIDES.map((side) => msBar((byZone[side] as Times).meanUs)),
      remark: servedText(dublin),
      isPrice: dublin.reads < 1 || dublin.writes < 1,
    })),
  }
}

function labelOf(name: string, options: MapOptions<number>): string {
  if ('write' in options) return `write: ${options.write}`
  return 'r' in options ? `best numbers: R = ${options.r}, W = ${options.w}` : name
}
