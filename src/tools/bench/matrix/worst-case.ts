/**
 * A fault hits where it hurts: a cell is played once for each replica or group that its fault can hit, and the worst result counts.
 */
import { isExpression } from '../../../core/model/quorum/quorum-text.ts'
import type { Cell } from './run.ts'
import { membersOf, optionsOf } from './settings.ts'
import { victimsOf } from './situations.ts'
import type { CellResult } from './tally.ts'

export function victimsIn({ setting, profile, situation }: Cell): (readonly string[])[] {
  const members = membersOf(setting, profile.zones)
  const { n = 3, read, write, leader } = optionsOf(setting)
  const hasRoles = leader === true || members.length > Number(n) || [read, write].some(isExpression)
  const hasPlaces = Array.isArray(profile.legs) || new Set(members.map(({ zone }) => zone)).size > 1
  return victimsOf(situation, { members, areAlike: !hasRoles && !hasPlaces })
}

/** Plays the cell for each group of victims in turn. */
export async function worstCase(
  cell: Cell,
  play: (victims: readonly string[]) => Promise<CellResult>,
): Promise<CellResult> {
  const results: CellResult[] = []
  for (const victims of victimsIn(cell)) results.push(await play(victims))
  return { ...(results.toSorted(worstFirst)[0] as CellResult), victimsTried: results.length }
}

/** A broken promise is worse than any figure, so that none goes unreported. */
function worstFirst(a: CellResult, b: CellResult): number {
  const broken = ({ breaches }: CellResult): number => breaches.filter(({ promised }) => promised).length
  const wrong = ({ staleShare, lostShare, overwrittenShare }: CellResult): number =>
    staleShare + lostShare + overwrittenShare
  return broken(b) - broken(a) || b.unavailableShare - a.unavailableShare || wrong(b) - wrong(a) || b.meanUs - a.meanUs
}
