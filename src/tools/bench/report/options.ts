/**
 * The plan of a run, from a command line: `quorate bench` and `npm run bench` share these options.
 */
import { UsageError } from '../../../api/service/environment.ts'
import { type Settings, type SettingTable } from '../../../api/service/settings.ts'
import type { Load, MatrixOptions, Part, Question, Scale } from './section.ts'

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

/** The part that measures a running cluster, and its load unless flags say otherwise. */
export const CLUSTER_PART = 'cluster'
export const GUEST_PACE = { rate: 100, durationMs: 5_000 } as const
/** The load of every run on a cluster that the benchmark starts. The calls are enough for a p99 of the reads, and of the writes. */
export const USUAL_PACE = { rate: 200, calls: 1_200 } as const
/** A run keeps its history in memory, so it ends after this many calls. */
export const CALLS_MAX = 200_000

const QUESTION_OPTIONS: SettingTable = {
  n: { value: 'COUNTS', multiple: true, help: 'copies of each key, such as 3,5' },
  r: { value: 'QUORUMS', multiple: true, help: 'read quorums: counts, levels or expressions' },
  w: { value: 'QUORUMS', multiple: true, help: 'write quorums: counts, levels or expressions' },
  'max-stale-ms': { value: 'BOUNDS', multiple: true, help: 'how stale reads may be, such as 0,100; 0 is no bound' },
  conflicts: { value: 'NAMES', multiple: true, help: 'siblings, lww' },
  sloppy: { help: 'sloppy quorums; a cluster that is started gets two fallback replicas' },
  mode: { value: 'NAMES', multiple: true, help: 'ap, cp' },
  leader: { help: 'CP with a leader' },
}

const LOAD_OPTIONS: SettingTable = {
  'read-percent': { value: 'N', help: 'share of reads, 50 by default' },
  call: { value: 'NAME', help: 'the call that writes: set, the default, or update' },
  keys: { value: 'N', help: 'number of keys, 1000 by default' },
  distribution: { value: 'NAME', help: 'choice of keys: zipfian, the default, or uniform' },
  'value-bytes': { value: 'N', help: 'size of values, 100 by default' },
  'in-flight': { value: 'N', help: 'calls under way at a time, in place of --rate' },
  rate: {
    value: 'N',
    help: `calls a second; ${USUAL_PACE.rate} by default, and ${GUEST_PACE.rate} on a running cluster`,
  },
  duration: {
    value: 'SECONDS',
    help: `length of each run; ${GUEST_PACE.durationMs / 1000} by default on a running cluster`,
  },
}

export const BENCH_OPTIONS: SettingTable = {
  ...QUESTION_OPTIONS,
  ...LOAD_OPTIONS,
  caller: {
    value: 'NAMES',
    multiple: true,
    help: 'node, the default, calls from the processes that hold the replicas; client calls from processes without data',
  },
  quick: { help: 'shorter, with fewer settings: about two minutes' },
  only: { value: 'PART', multiple: true, help: 'run this part; all runs every part' },
  html: { value: 'FILE', help: 'write a page with all tables and charts' },
  seed: { value: 'N', help: 'seed of the first run, 1 by default' },
  runs: { value: 'N', help: 'runs of each setting; by default 3 in the part answer, and 1 in other parts' },
  settings: { value: 'NAMES', multiple: true, help: 'settings by name, such as map-r2-w2,n3-r1-w1,cp' },
  profiles: {
    value: 'NAMES',
    multiple: true,
    help: 'networks: loopback, LAN, three-regions, LNKD-SSD, LNKD-DISK, YMMR, WAN',
  },
  situations: {
    value: 'NAMES',
    multiple: true,
    help: 'faults: healthy, one-slow, one-dead, region-lost, partition, healing',
  },
  workloads: {
    value: 'NAMES',
    multiple: true,
    help: "ycsb-a to ycsb-f (YCSB's mixes of calls, on 1000 keys), hot-key, carts",
  },
  'round-trips': {
    value: 'MS',
    multiple: true,
    help: 'three regions: Dublin to Frankfurt, Dublin to Virginia, Frankfurt to Virginia; the headline has 20,81,89',
  },
  'profile-file': { value: 'FILE', help: 'your own latencies, as quorate predict --file reads them' },
  'profile-name': { value: 'NAME', help: 'a profile of that file, if it has several' },
  replay: {
    value: 'CELL',
    help: 'run one cell of the matrix again, and show what broke; give --seed and the flags of the original run',
  },
}

const RUNS_MAX = 100_000
const ALL = 'all'
const COPIES_MAX = 15
/** The first call of a map takes several round trips within its timeout. */
const ROUND_TRIP_MS_MAX = 350
const DURATION_SECONDS_MAX = 3_600
const DATA_BYTES_MAX = 2 ** 28

const SIMULATED = ['answer', 'matrix']
/** The flags that choose settings or a load, and that the headline does not take. */
const ANSWER_FLAGS = [
  ...Object.keys({ ...QUESTION_OPTIONS, ...LOAD_OPTIONS }),
  'settings',
  'workloads',
  'caller',
].filter((flag) => flag !== 'read-percent')
/** The parts that can honour each of these flags. */
const TAKEN_BY: readonly (readonly [flags: readonly string[], parts: readonly string[]])[] = [
  [ANSWER_FLAGS, [...SIMULATED, 'real', CLUSTER_PART]],
  [['read-percent'], ['headline', ...SIMULATED, 'real', CLUSTER_PART]],
  [['round-trips'], ['headline', ...SIMULATED]],
  [['situations'], [...SIMULATED, 'real']],
  [['profiles'], SIMULATED],
  [['profile-file'], [...SIMULATED, 'prediction']],
]

/** @throws UsageError for a value that is not valid. Names of the matrix are checked when it runs. */
export function planOf(
  given: Settings,
  parts: readonly Pick<Part, 'name' | 'byDefault'>[],
  only: readonly string[] | undefined = names(given, 'only'),
): BenchPlan {
  const profileFile = given.text('profile-file')
  const profileName = given.text('profile-name')
  if (profileName !== undefined && profileFile === undefined) {
    throw new UsageError('--profile-name needs --profile-file')
  }
  const has = (table: SettingTable): boolean => Object.keys(table).some((flag) => given.has(flag))
  const question = has(QUESTION_OPTIONS) ? questionOf(given) : undefined
  const load = has(LOAD_OPTIONS) ? loadOf(given) : undefined
  const isAsked = ANSWER_FLAGS.some((flag) => given.has(flag))
  const implied = given.has('round-trips') ? [isAsked ? 'answer' : 'headline'] : (question ?? load) && ['answer']
  const running = partsOf(only ?? implied, parts)
  if (given.has('round-trips') && !running.includes('headline'))
    given.rejectConflicts('round-trips', ['profiles', 'profile-file'])
  for (const [flags, takers] of TAKEN_BY) {
    const flag = flags.find((name) => given.has(name))
    if (flag === undefined || running.some((part) => takers.includes(part))) continue
    const target = running.includes(CLUSTER_PART) ? 'a running cluster' : `--only ${running.join(',')}`
    throw new UsageError(
      `${target} takes no --${flag}, which is for the parts ${takers.filter((part) => part !== CLUSTER_PART).join(', ')}`,
    )
  }
  return {
    quick: given.flag('quick'),
    only: running,
    seed: wholeNumber(given, 'seed', { min: 0, max: Number.MAX_SAFE_INTEGER }) ?? 1,
    replay: given.text('replay'),
    matrix: {
      question,
      load,
      callers: choices(given, 'caller', ['node', 'client']),
      settings: names(given, 'settings'),
      profiles: names(given, 'profiles'),
      situations: names(given, 'situations'),
      workloads: names(given, 'workloads'),
      profileFile,
      profileName,
      roundTripsMs: roundTripsOf(given),
      runs: wholeNumber(given, 'runs', { min: 1, max: RUNS_MAX }),
    },
  }
}

/** The selection for the parts `answer` and `real`. While the matrix runs too, the lists of names are meant for it. */
export function chosenFor({ only, matrix }: Scale): MatrixOptions {
  if (!only.includes('matrix')) return matrix
  const profiles = matrix.profiles?.filter((name) => name !== ALL).slice(0, 1)
  return {
    ...matrix,
    settings: undefined,
    situations: undefined,
    workloads: undefined,
    profiles: profiles?.length === 1 ? profiles : undefined,
  }
}

/** One number stands for all three. */
function roundTripsOf(given: Settings): MatrixOptions['roundTripsMs'] {
  const texts = names(given, 'round-trips')
  if (texts === undefined) return undefined
  if (texts.length !== 1 && texts.length !== 3)
    throw new UsageError('--round-trips takes one number or three, such as 20,81,89')
  const [first = 0, second = first, third = first] = texts.map((text) =>
    numberIn(text, 'round-trips', { min: 1, max: ROUND_TRIP_MS_MAX }),
  )
  return [first, second, third]
}

function questionOf(given: Settings): Question {
  const numbers = (option: string, bounds: Bounds): number[] | undefined =>
    names(given, option)?.map((text) => numberIn(text, option, bounds))
  const [sloppy, leader] = [given.flag('sloppy') || undefined, given.flag('leader') || undefined]
  const modes = choices(given, 'mode', ['ap', 'cp']) ?? [leader === true ? 'cp' : 'ap']
  if (leader === true && !modes.includes('cp')) throw new UsageError('--leader needs --mode cp')
  const idle = ['r', 'w', 'conflicts', 'sloppy'].find((flag) => given.has(flag) && !modes.includes('ap'))
  if (idle !== undefined) throw new UsageError(`--${idle} is for AP maps: compare both modes with --mode ap,cp`)
  return {
    n: numbers('n', { min: 1, max: COPIES_MAX }),
    r: quorums(given, 'r'),
    w: quorums(given, 'w'),
    maxStaleMs: numbers('max-stale-ms', { min: 0, max: 1000 * DURATION_SECONDS_MAX }),
    conflicts: choices(given, 'conflicts', ['siblings', 'lww']),
    modes,
    sloppy,
    leader,
  }
}

/** Commas inside parentheses belong to an expression. */
function quorums(given: Settings, option: string): (number | string)[] | undefined {
  if (!given.has(option)) return undefined
  const texts: string[] = []
  for (const piece of given.texts(option).join(',').split(',')) {
    const last = texts.at(-1) ?? ''
    texts.push(last.split('(').length > last.split(')').length ? `${texts.pop()},${piece}` : piece)
  }
  return texts.map((text) => (/[a-z]/i.test(text) ? text.trim() : numberIn(text, option, { min: 1, max: COPIES_MAX })))
}

function choices<const Choice extends string>(
  given: Settings,
  option: string,
  known: readonly Choice[],
): Choice[] | undefined {
  return names(given, option)?.flatMap((name) => {
    const chosen = known.filter((choice) => choice === name || name === ALL)
    if (chosen.length === 0)
      throw new UsageError(`--${option} takes ${known.join(' or ')}, not ${JSON.stringify(name)}`)
    return chosen
  })
}

function loadOf(given: Settings): Load {
  if (given.has('rate')) given.rejectConflicts('rate', ['in-flight'])
  const text = given.text('duration')
  const seconds = text === undefined ? undefined : Number(text)
  if (seconds !== undefined && !(seconds >= 0.1 && seconds <= DURATION_SECONDS_MAX)) {
    throw new UsageError(`--duration takes seconds from 0.1 to ${DURATION_SECONDS_MAX}, not ${JSON.stringify(text)}`)
  }
  const load = {
    readPercent: wholeNumber(given, 'read-percent', { min: 0, max: 100 }),
    call: given.choice('call', ['set', 'update']),
    keys: wholeNumber(given, 'keys', { min: 1, max: 1_000_000 }),
    distribution: given.choice('distribution', ['uniform', 'zipfian']),
    valueBytes: wholeNumber(given, 'value-bytes', { min: 16, max: 1_000_000 }),
    inFlight: wholeNumber(given, 'in-flight', { min: 1, max: 1_024 }),
    rate: wholeNumber(given, 'rate', { min: 1, max: 20_000 }),
    durationMs: seconds && Math.round(1000 * seconds),
  }
  if ((load.rate ?? 0) * (seconds ?? 0) > CALLS_MAX) {
    throw new UsageError(`a run has at most ${CALLS_MAX} calls: lower --rate or --duration, and repeat it with --runs`)
  }
  if ((load.keys ?? 1_000) * (load.valueBytes ?? 0) > DATA_BYTES_MAX) {
    throw new UsageError(`the values take more than ${DATA_BYTES_MAX / 2 ** 20} MiB: lower --keys or --value-bytes`)
  }
  return load
}

function partsOf(only: readonly string[] | undefined, parts: readonly Pick<Part, 'name' | 'byDefault'>[]): string[] {
  const unknown = only?.find((name) => name !== ALL && !parts.some((part) => part.name === name))
  if (unknown !== undefined) {
    const known = parts.map(({ name }) => name).join(', ')
    throw new UsageError(`there is no part ${JSON.stringify(unknown)}: use ${known}, or ${ALL}`)
  }
  const isWanted = ({ name, byDefault }: (typeof parts)[number]): boolean => {
    return only === undefined ? byDefault === true : only.includes(name) || only.includes(ALL)
  }
  return parts.filter(isWanted).map(({ name }) => name)
}

/** Several options, or several names in one, separated by commas. */
export function names(given: Settings, option: string): readonly string[] | undefined {
  const texts = given.texts(option)
  return texts.length === 0 ? undefined : texts.flatMap((text) => text.split(',').map((name) => name.trim()))
}

interface Bounds {
  readonly min: number
  readonly max: number
}

/** Unlike `Settings.number`, this takes `1e3` too. */
export function wholeNumber(given: Settings, option: string, bounds: Bounds): number | undefined {
  const text = given.text(option)
  return text === undefined ? undefined : numberIn(text, option, bounds)
}

function numberIn(text: string, option: string, { min, max }: Bounds): number {
  const value = Number(text)
  if (text.trim() !== '' && Number.isSafeInteger(value) && value >= min && value <= max) return value
  throw new UsageError(`--${option} takes a whole number from ${min} to ${max}, not ${JSON.stringify(text)}`)
}
