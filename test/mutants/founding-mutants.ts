/** Two clusters of one name never begin side by side. */
import type { Mutant } from './mutant.ts'

const FOUNDING = ['unit/core/fleet/bootstrap.test.ts']

export const FOUNDING_MUTANTS: readonly Mutant[] = [
  {
    name: 'founded-by-a-majority',
    file: 'core/fleet/bootstrap.ts',
    before: "this.#count('granted') + 1 === plan.fellows.length",
    after: "this.#isMajority(this.#count('granted') + 1)",
    breaks: 'a place is taken only after every process of the plan has granted it',
    tests: FOUNDING,
  },
  {
    name: 'grant-withdrawn-alone',
    file: 'core/fleet/bootstrap.ts',
    before: "this.#isMajority(this.#count('declined'))",
    after: "this.#count('declined') > 0",
    breaks: 'a process that has declined a plan is bound to it until a majority has declined it',
    tests: FOUNDING,
  },
  {
    name: 'two-plans-granted',
    file: 'core/fleet/bootstrap.ts',
    before: 'if (this.#plan === undefined) this.#grant(nowMs)',
    after: "if (this.#choice !== 'taken') this.#grant(nowMs)",
    breaks: 'a process grants one plan at a time',
    tests: FOUNDING,
  },
]
