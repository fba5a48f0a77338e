/**
 * Finds the updates whose changes a map loses when it takes the sibling with the highest rank (rank.ts).
 *
 * Not every update that loses is lost. One that overlapped a `set` counts as if it had come first, and the `set` had
 * replaced it. The records do not say when calls ended, so writes count as overlapping if their timestamps are close.
 */
import { wallOf } from './hybrid-time.ts'
import { highestOf, isOfUpdate, isSameChain, rankOf } from './rank.ts'
import type { Version } from './record.ts'

/** In a healthy cluster a write reaches all replicas well within this time. */
const OVERLAP_MS = 1_000

export function lostUpdatesAmong<V extends Version>(siblings: readonly V[]): V[] {
  const winner = highestOf(siblings)
  if (winner === undefined) return []
  const highest = rankOf(winner)
  const setAtMs = wallOf(highest.step === 0 ? Math.max(highest.at, winner.at) : highest.at)
  return siblings.filter((sibling) => {
    const rank = rankOf(sibling)
    if (sibling === winner || !isOfUpdate(rank)) return false
    return isSameChain(rank, highest) || Math.abs(wallOf(sibling.at) - setAtMs) > OVERLAP_MS
  })
}
