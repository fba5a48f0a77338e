/** The parts of `npm run test:long`. Each is one program of Node.js, and takes less than 20 minutes on two cores. */
import { TABLES } from '../mutants/mutants.ts'

export interface Part {
  readonly has: string
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

const VITEST = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'test/vitest.config.ts']
const LONG_EFFORT = { TEST_EFFORT: 'long' }

const script = (file: string, ...args: readonly string[]): string[] => ['--import', 'tsx', file, ...args]

export const PARTS: Readonly<Record<string, Part>> = {
  rows: { has: 'the rows of tables in virtual time that .ci/run leaves out', args: [...VITEST, '--mode', 'slow-rows'] },
  'real-rows': { has: 'the same on real processes', args: [...VITEST, '--mode', 'real-rows'] },
  'previous-release': {
    has: 'the stories and examples of the previous release, against this source',
    args: script('test/long/previous-release.ts'),
  },
  searches: {
    has: 'searches of the simulator and of models, over many seeds and orders',
    args: [...VITEST, '--project', 'searches'],
  },
  effort: {
    has: 'the tests that try few examples in .ci/run, with many',
    args: [...VITEST, '--mode', 'effort'],
    env: LONG_EFFORT,
  },
  programs: {
    has: 'the model test, from seed 41 to 2,000',
    args: script('test/search/main.ts', '--style', 'program', '--seed', '41', '--runs', '1960'),
  },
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
