/**
 * The plan of a run, from a command line: `quorate bench` and `npm run bench` share these options.
 */
import { UsageError } from '../../../api/service/environment.ts'
import { type Settings, type SettingTable } from '../../../api/service/settings.ts'
import type { MatrixOptions, Part } from './section.ts'

export interface BenchPlan {
  readonly quick: boolean
  /** The parts to run, in their own order. */
  readonly only: readonly string[]
  readonly seed: number
  /** The selection of cells. */
  readonly matrix: MatrixOptions
  /** A cell of the matrix to run again, with `seed`. */
  readonly replay: string | undefined
}

export const BENCH_OPTIONS: SettingTable = {
  quick: { help: 'shorter, with fewer settings: less than a minute' },
  only: { value: 'PART', multiple: true, help: 'run this part; all runs every part' },
  html: { value: 'FILE', help: 'write a page with all tables and charts' },
  seed: { value: 'N', help: 'seed of the first run, 1 by default' },
  runs: { value: 'N', help: 'runs of each setting: 20 for the answer, 10 for the matrix by default' },
  settings: { value: 'NAMES', multiple: true, help: 'settings of the matrix, such as map-r2-w2,n3-r1-w1,cp' },
  profiles: {
    value: 'NAMES',
    multiple: true,
    help: 'networks: loopback, LAN, three-regions, LNKD-SSD, LNKD-DISK, YMMR, WAN',
  },
  situations: { value: 'NAMES', multiple: true, help: 'faults: healthy, one-slow, one-dead, partition, healing' },
  workloads: { value: 'NAMES', multiple: true, help: 'ycsb-a to ycsb-f, hot-key, carts' },
  'profile-file': { value: 'FILE', help: 'your own latencies, as quorate predict --file reads them' },
  'profile-name': { value: 'NAME', help: 'a profile of that file, if it has several' },
  replay: { value: 'CELL', help: 'run one cell again, with --seed, and show what broke in it' },
}

const RUNS_MAX = 100_000
const ALL = 'all'

/** @throws UsageError for a value that is not valid. Names of the matrix are checked when it runs. */
export function planOf(
  given: Settings,
  parts: readonly Part[],
  only: readonly string[] | undefined = names(given, 'only'),
): BenchPlan {
  const profileFile = given.text('profile-file')
  const profileName = given.text('profile-name')
  if (profileName !== undefined && profileFile === undefined) {
    throw new UsageError('--profile-name needs --profile-file')
  }
  return {
    quick: given.flag('quick'),
    only: partsOf(only, parts),
    seed: wholeNumber(given, 'seed', { min: 0, max: Number.MAX_SAFE_INTEGER }) ?? 1,
    replay: given.text('replay'),
    matrix: {
      settings: names(given, 'settings'),
      profiles: names(given, 'profiles'),
      situations: names(given, 'situations'),
      workloads: names(given, 'workloads'),
      profileFile,
      profileName,
      runs: wholeNumber(given, 'runs', { min: 1, max: RUNS_MAX }),
    },
  }
}

function partsOf(only: readonly string[] | undefined, parts: readonly Part[]): string[] {
  const unknown = only?.find((name) => name !== ALL && !parts.some((part) => part.name === name))
  if (unknown !== undefined) {
    const known = parts.map(({ name }) => name).join(', ')
    throw new UsageError(`there is no part ${JSON.stringify(unknown)}: use ${known}, or ${ALL}`)
  }
  const isWanted = ({ name, byDefault }: Part): boolean => {
    return only === undefined ? byDefault === true : only.includes(name) || only.includes(ALL)
  }
  return parts.filter(isWanted).map(({ name }) => name)
}

/** Several options, or several names in one, separated by commas. */
export function names(given: Settings, option: string): readonly string[] | undefined {
  const texts = given.texts(option)
  return texts.length === 0 ? undefined : texts.flatMap((text) => text.split(',').map((name) => name.trim()))
}

/** Unlike `Settings.number`, this takes `1e3` too. */
export function wholeNumber(
  given: Settings,
  option: string,
  { min, max }: { readonly min: number; readonly max: number },
): number | undefined {
  const text = given.text(option)
  if (text === undefined) return undefined
  const value = Number(text)
  if (text.trim() !== '' && Number.isSafeInteger(value) && value >= min && value <= max) return value
  throw new UsageError(`--${option} takes a whole number from ${min} to ${max}, not ${JSON.stringify(text)}`)
}
