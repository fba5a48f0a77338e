/** The parts of `npm run test:long`. Each is one program of Node.js. */
import { TABLES } from '../mutants/mutants.ts'

export interface Part {
  readonly has: string
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

const VITEST = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'test/vitest.config.ts']
const LONG_EFFORT = { TEST_EFFORT: 'long' }

const script = (file: string, ...args: readonly string[]): string[] => ['--import', 'tsx', file, ...args]

const programs = (seed: number): string[] =>
  script('test/search/main.ts', '--style', 'program', '--seed', `${seed}`, '--runs', '980')

export const PARTS: Readonly<Record<string, Part>> = {
  rows: { has: 'the rows of tables in virtual time that .ci/run leaves out', args: [...VITEST, '--mode', 'slow-rows'] },
  'real-rows': { has: 'the same on real processes', args: [...VITEST, '--mode', 'real-rows'] },
  'previous-release': {
    has: 'the stories, examples and code blocks of the previous release, against this source',
    args: script('test/long/previous-release.ts'),
  },
  searches: {
    has: 'searches of the simulator and of models, over many seeds and orders',
    args: [...VITEST, '--project', 'searches'],
  },
  branches: {
    has: '30 fresh runs of the search, and the branches that concern stored data and were never taken',
    args: script('test/search/main.ts', '--runs', '30', '--branches'),
  },
  examples: {
    has: 'the stories that try few examples in .ci/run, with many',
    args: [...VITEST, '--mode', 'effort', 'test/stories/', 'test/real/'],
    env: LONG_EFFORT,
  },
  growth: {
    has: '420,000 keys that expire, beside deploys',
    args: [...VITEST, 'test/stories/repair/growth', '--testNamePattern', '^logins in'],
    env: LONG_EFFORT,
  },
  year: {
    has: 'a year of daily deploys in virtual time, in which nothing may grow',
    args: script('test/long/year.ts'),
  },
  models: {
    has: 'the models of layouts and moves, with many seeds',
    args: [...VITEST, '--mode', 'effort', 'test/unit/core/'],
    env: LONG_EFFORT,
  },
  power: {
    has: 'how many runs quorate/testing takes to find each known bug',
    args: [...VITEST, '--mode', 'effort', 'test/unit/tools/'],
    env: LONG_EFFORT,
  },
  parsers: {
    has: '5,000 mutated, nested and repeated inputs for each parser',
    args: [...VITEST, 'test/real/quick/parsers.test.ts'],
    env: LONG_EFFORT,
  },
  'programs-1': { has: 'the model test, from seed 41 to 1,020', args: programs(41) },
  'programs-2': { has: 'the model test, from seed 1,021 to 2,000', args: programs(1_021) },
  kills: { has: '100 kills of real processes', args: [...VITEST, '--project', 'kills'], env: LONG_EFFORT },
  campaigns: {
    has: 'each fault once against each target, and a cluster of 100 members',
    args: [...VITEST, '--project', 'campaign'],
  },
  storm: {
    has: 'ten minutes of all faults at once, on real processes',
    args: script('test/campaign/main.ts', 'all', '--minutes', '10'),
  },
  coverage: {
    has: '95 % of the lines of src/core, and 90 % of its branches',
    args: [...VITEST, '--mode', 'coverage', '--coverage'],
  },
  ...Object.fromEntries(
    Object.keys(TABLES).map((table) => {
      return [
        `mutants-${table}`,
        { has: `the mutants of ${table}-mutants.ts`, args: script('test/mutants/main.ts', '--table', table) },
      ]
    }),
  ),
}
