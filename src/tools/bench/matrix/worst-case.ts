/**
 * A fault hits where it hurts: a cell is played once for each replica or group that its fault can hit, and the worst result counts.
 */
import { isExpression } from '../../../core/model/quorum/quorum-text.ts'
import type { Cell, Observed } from './run.ts'
import { membersOf, optionsOf } from './settings.ts'
import { victimsOf } from './situations.ts'
import { CellTotals, type CellResult } from './tally.ts'

export function victimsIn({ setting, profile, situation }: Cell): (readonly string[])[] {
  const members = membersOf(setting, profile.zones)
  const { n = 3, read, write, leader } = optionsOf(setting)
  const hasRoles = leader === true || members.length > Number(n) || [read, write].some(isExpression)
  const hasPlaces = Array.isArray(profile.legs) || new Set(members.map(({ zone }) => zone)).size > 1
  return victimsOf(situation, { members, areAlike: !hasRoles && !hasPlaces })
}

export interface Runs {
  readonly firstSeed: number
  readonly runs: number
  readonly signal?: AbortSignal | undefined
}

/** Plays the runs of a cell for each group of victims in turn. After an abort it rejects only if no call has been measured. */
export async function worstCase(
  cell: Cell,
  { firstSeed, runs, signal }: Runs,
  play: (seed: number, victims: readonly string[]) => Promise<Observed>,
): Promise<CellResult> {
  const tallies = new Set<CellTotals>()
  try {
    for (const victims of victimsIn(cell)) {
      const tally = new CellTotals(cell, { firstSeed, victims })
      for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
        signal?.throwIfAborted()
        tally.add(seed, await play(seed, victims))
        tallies.add(tally)
      }
    }
  } catch (error) {
    if (signal?.aborted !== true || tallies.size === 0) throw error
  }
  const results = [...tallies].map((tally) => tally.result())
  return { ...(results.toSorted(worstFirst)[0] as CellResult), victimsTried: results.length }
}

/** A broken promise is worse than any figure, so that none goes unreported. */
function worstFirst(a: CellResult, b: CellResult): number {
  const broken = ({ breaches }: CellResult): number => breaches.filter(({ promised }) => promised).length
  const wrong = ({ staleShare, lostShare, overwrittenShare }: CellResult): number =>
    staleShare + lostShare + overwrittenShare
  return broken(b) - broken(a) || b.unavailableShare - a.unavailableShare || wrong(b) - wrong(a) || b.meanUs - a.meanUs
}
