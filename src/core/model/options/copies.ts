/**
 * The quorums of a keyspace whose keys have another number of copies than its definition says: because `n` was changed, because
 * fewer members are left, or because it has a leader and follows the voters.
 */
import { majorityOf } from '../quorum/quorum.ts'
import type { KeyspaceDefinition } from './keyspace-definition.ts'
import type { QuorumPair } from './revision.ts'

/** The same keyspace with this `n`. It is for counting and for people: requests name the registered definition. */
export function withCopies(definition: KeyspaceDefinition, n: number): KeyspaceDefinition {
  if (n === definition.n) return definition
  const { revised } = definition
  const scaled = { ...definition, ...scaledPair(definition, definition.n, n), n }
  if (revised?.before === undefined) return scaled
  return { ...scaled, revised: { ...revised, before: scaledPair(revised.before, definition.n, n) } }
}

/** A majority or all replicas stay that, other counts stay as far as they fit, and reads that met writes still do. */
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

export function isCount(text: string): boolean {
  return /^\d+$/.test(text)
}
