/** The model test of the public API. `npm run sim -- --profile library --runs 1000` tries more programs. */
import { expect, test } from 'vitest'
import { effort } from '../effort.ts'
import { judgeSeed } from './model.ts'

const SEEDS = Array.from({ length: effort({ quick: 100, long: 2_000 }) }, (_, at) => at + 1)

test.for(SEEDS)('the program of seed %i: returns only what the manual allows', async (seed) => {
  expect(await judgeSeed(seed), `npm run sim -- --profile library --seed ${seed}`).toBeUndefined()
})

test('an update that is begun anew because its key moves, and is then outrun: is repeated like any other', async () => {
  expect(await judgeSeed(156, true)).toBeUndefined()
})

test.for([
  [4_022_437, 'a watcher that shares its reads gets no old one after a gap'],
  [4_026_903, 'a watcher asks replicas again that had just started'],
  [3_019_105, 'a request that was held up does not undo a later setMembers'],
  [4_022_489, 'a request whose call has failed does not undo a later setMembers'],
  [8_008_707, 'a watcher that could not begin is begun again'],
  [9_013_341, 'a backup takes no write under way for a delete, which its restore would carry out'],
  [9_033_521, 'setMembers is refused until the members that it leaves out are reached again'],
] as const)('the program of seed %i: %s', async ([seed]) => {
  expect(await judgeSeed(seed)).toBeUndefined()
})
