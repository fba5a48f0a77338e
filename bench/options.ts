/**
 * The command line of `npm run bench`: the options of `quorate bench`, and those that only a clone has.
 */
import { parseArgs, type ParseArgsConfig } from 'node:util'
import {
  BENCH_OPTIONS,
  planOf,
  UsageError,
  wholeNumber,
  type BenchOption,
  type BenchPlan,
  type GivenOptions,
} from '../src/tools/bench/report/options.ts'
import type { Part } from '../src/tools/bench/report/section.ts'

export interface BenchOptions {
  readonly plan: BenchPlan
  readonly json: string | undefined
  readonly html: string | undefined
  readonly help: boolean
  /** An earlier run's figures to compare with. */
  readonly compare: string | undefined
  /** By how much a ratio may be worse than there before the exit status says so. */
  readonly gatePercent: number | undefined
}

const OPTIONS: Readonly<Record<string, BenchOption>> = {
  ...BENCH_OPTIONS,
  json: { value: 'FILE', help: 'write every figure to a file; with --replay, the history' },
  peers: { help: 'add the part peers: other stores that are installed here' },
  compare: { value: 'FILE', help: "compare with an earlier run's --json, as ratios" },
  gate: { value: 'PERCENT', help: 'with --compare: exit with 3 if a ratio with a goal is so much worse' },
  help: { help: 'print this text' },
}
const PEERS = 'peers'

export function parseOptions(args: readonly string[], parts: readonly Part[]): BenchOptions {
  const given = parse(args)
  const plan = planOf(given, parts)
  const isRun = ({ name }: Part): boolean => plan.only.includes(name) || (name === PEERS && given.flag('peers'))
  const compare = given.text('compare')
  const gatePercent = wholeNumber(given, 'gate', { min: 1, max: 100 })
  if (gatePercent !== undefined && compare === undefined) throw new UsageError('--gate needs --compare')
  return {
    plan: { ...plan, only: parts.filter(isRun).map(({ name }) => name) },
    json: given.text('json'),
    html: given.text('html'),
    help: given.flag('help'),
    compare,
    gatePercent,
  }
}

function parse(args: readonly string[]): GivenOptions {
  const options: NonNullable<ParseArgsConfig['options']> = {}
  for (const [name, { value, multiple = false }] of Object.entries(OPTIONS)) {
    options[name] = { type: value === undefined ? 'boolean' : 'string', multiple }
  }
  options['help'] = { type: 'boolean', short: 'h' }
  try {
    const { values } = parseArgs({ args: [...args], options })
    return {
      flag: (name) => values[name] === true,
      text: (name) => values[name] as string | undefined,
      texts: (name) => (values[name] as readonly string[] | undefined) ?? [],
    }
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
}

export function helpText(parts: readonly Part[]): string {
  const options = Object.entries(OPTIONS).map(([name, { value, help }]) => {
    return `  ${`--${name}${value === undefined ? '' : ` ${value}`}`.padEnd(22)}${help}`
  })
  const listed = (byDefault: boolean): string =>
    parts
      .filter((part) => (part.byDefault ?? false) === byDefault)
      .map(({ name, about }) => `  ${name.padEnd(12)}${about}`)
      .join('\n')
  return `npm run bench -- [options]

${options.join('\n')}

Parts that run by default:
${listed(true)}

Parts that run with --only:
${listed(false)}

NAMES are separated by commas, and all stands for every one. Several lists of the matrix give their full product.
Data of durable replicas goes to a folder in TMPDIR, which decides on the disk.

Exit status: 0, also if a goal was missed; 1 if a part could not run or the store broke a guarantee; 2 for an invalid
command line; 3 if --gate found a ratio that is worse.
`
}
