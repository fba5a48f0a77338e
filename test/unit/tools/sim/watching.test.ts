/** Watchers in simulated runs with faults of all kinds: they never go back, and know everything at the end. */
import { expect, test } from 'vitest'
import { simulate } from '../../../../src/tools/sim/index.ts'
import { faultsOf } from './judge.ts'

test.for([
  [1, {}],
  [2, { mode: 'cp' }],
  [3, { mode: 'cp', leader: true }],
] as const)('seed %i, %o: whatever is drawn', ([seed, keyspace]) => {
  const run = simulate({ seed, keyspace, watchers: 2, nemesis: { permanent: false } })
  expect({ seed, faults: faultsOf(run) }).toEqual({ seed, faults: [] })
})
