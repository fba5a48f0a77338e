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

/** By the first word of their files. */
export const TABLES: Readonly<Record<string, readonly Mutant[]>> = {
  storage: STORAGE_MUTANTS,
  consensus: CONSENSUS_MUTANTS,
  causality: CAUSALITY_MUTANTS,
  recovery: RECOVERY_MUTANTS,
  founding: FOUNDING_MUTANTS,
  fleet: FLEET_MUTANTS,
  kept: KEPT_MUTANTS,
  layout: LAYOUT_MUTANTS,
  regression: REGRESSION_MUTANTS,
}

export const MUTANTS: readonly Mutant[] = Object.values(TABLES).flat()
