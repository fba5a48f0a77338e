/** No acknowledged write is destroyed, and no cluster becomes two (docs/internals/offers.md). */
import type { Mutant } from './mutant.ts'

export const KEPT_MUTANTS: readonly Mutant[] = [
  {
    name: 'refused-record-counts-as-copied',
    file: 'core/anti-entropy/anti-entropy.ts',
    before: 'refusal = this.#owner.merge(write, now, step) ?? refusal',
    after: 'this.#owner.merge(write, now, step)',
    breaks: 'a move waits for a replica that has refused a record',
    tests: ['kept/moves.test.ts'],
  },
  {
    name: 'memory-is-a-receipt',
    file: 'core/offers/offer-sender.ts',
    before: 'round.page.isDurable && !isDurable',
    after: 'false',
    breaks: 'a copy on a disk is not traded for one in memory',
    tests: ['kept/moves.test.ts'],
  },
  {
    name: 'marks-stay-behind',
    file: 'core/recovery/recovery.ts',
    before: 'collected: this.#config.collections.marks',
    after: 'collected: []',
    breaks: 'data that returns brings no deleted key back to new replicas',
    tests: ['kept/returns.test.ts'],
  },
  {
    name: 'older-copy-is-no-data',
    file: 'core/recovery/recovery.ts',
    before: 'return mayHaveMore ?',
    after: 'return false ?',
    breaks: 'a key that lies in an older copy is not reported as absent',
    tests: ['kept/returns.test.ts'],
  },
  {
    name: 'half-replaces-half',
    file: 'core/fleet/slot-choice.ts',
    before: 'agreeing.length >= majorityOf(now.voters.length)',
    after: 'true',
    breaks: 'a fleet of two does not split',
    tests: ['kept/one-cluster.test.ts'],
  },
]
