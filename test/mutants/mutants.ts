/** The table of all mutants. */
import { CAUSALITY_MUTANTS } from './causality-mutants.ts'
import { CONSENSUS_MUTANTS } from './consensus-mutants.ts'
import { FLEET_MUTANTS } from './fleet-mutants.ts'
import { FOUNDING_MUTANTS } from './founding-mutants.ts'
import { LAYOUT_MUTANTS } from './layout-mutants.ts'
import type { Mutant } from './mutant.ts'
import { RECOVERY_MUTANTS } from './recovery-mutants.ts'
import { REGRESSION_MUTANTS } from './regression-mutants.ts'
import { STORAGE_MUTANTS } from './storage-mutants.ts'
import { KEPT_MUTANTS } from './kept-mutants.ts'

export const MUTANTS: readonly Mutant[] = [
  ...STORAGE_MUTANTS,
  ...CONSENSUS_MUTANTS,
  ...CAUSALITY_MUTANTS,
  ...RECOVERY_MUTANTS,
  ...FOUNDING_MUTANTS,
  ...FLEET_MUTANTS,
  ...KEPT_MUTANTS,
  ...LAYOUT_MUTANTS,
  ...REGRESSION_MUTANTS,
]
