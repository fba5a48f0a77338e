/**
 * Scales the quorums of a keyspace to a number of copies other than the registered one: after `n` was changed, when
 * fewer members are left, or when a keyspace with a leader follows the voters.
 */
import { majorityOf } from '../quorum/quorum.ts'
import type { KeyspaceDefinition } from './keyspace-definition.ts'
import type { QuorumPair } from './revision.ts'

/** The keyspace with this `n`, for counting and display only: requests name the registered definition. */
export function withCopies(definition: KeyspaceDefinition, n: number): KeyspaceDefinition {
  if (n === definition.n) return definition
  const { revised } = definition
  const scaled = { ...definition, ...scaledPair(definition, definition.n, n), n }
  if (revised?.before === undefined) return scaled
  return { ...scaled, revised: { ...revised, before: scaledPair(revised.before, definition.n, n) } }
}

/**
 * A majority stays a majority and all stays all. Other counts are capped, and reads that intersected writes still do.
 */
function scaledPair({ read, write }: QuorumPair, from: number, to: number): QuorumPair {
  const scaled = (text: string): string => {
    const count = Number(text)
    if (!isCount(text)) return text
    return String(count === majorityOf(from) ? majorityOf(to) : count === from ? to : Math.min(count, to))
  }
  const pair = { read: scaled(read), write: scaled(write) }
  if (!isCount(read) || !isCount(write) || Number(read) + Number(write) <= from) return pair
  return { ...pair, read: String(Math.max(Number(pair.read), to + 1 - Number(pair.write))) }
}

/** Whether the counts of the two Paxos phases do not intersect with `n` copies, though they may with fewer. */
export function hasDisjointPhases({ mode, n, read, write }: KeyspaceDefinition): boolean {
  return mode === 'cp' && isCount(read) && isCount(write) && Number(read) + Number(write) <= n
}

export function isCount(text: string): boolean {
  return /^\d+$/.test(text)
}
