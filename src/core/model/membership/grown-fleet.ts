/** Checks the options of a keyspace against a fleet whose members may have yet to join, or may have been lost. */
import { QuorateError } from '../../base/errors.ts'
import { withCopies } from '../options/copies.ts'
import type { KeyspaceDefinition } from '../options/keyspace-definition.ts'
import type { HandleOptions } from '../options/named-options.ts'
import type { CpKeyspaceOptions, KeyspaceOptions, ResolvedKeyspace } from '../options/options.ts'
import { USUAL_COPIES, WIDE_COPIES_MAX, withUsualMembers, type ClusterShape } from '../options/quorum-options.ts'
import type { Layout } from '../quorum/level.ts'
import { isExpression, zonesIn } from '../quorum/quorum-text.ts'
import type { Membership } from './membership.ts'
import { placesOf } from './places.ts'
import { awaitsMembers, awaitsZones, grownCopies, proveOn, proveQuorums } from './prove-quorums.ts'

type Present = Pick<Membership, 'layout' | 'members'>
type Unproved = Pick<ResolvedKeyspace, 'definition' | 'strategy'>

/** A fleet with the members that these options count, and with all that they name. */
export function grownFleet<V>(options: HandleOptions<V>, present: Present): ClusterShape {
  return withAbsentMembers(options, present) ?? withUsualMembers(present, options.n ?? WIDE_COPIES_MAX)
}

/** The cluster with its founders, its places, and members in each zone that the options name; `undefined` if they have no expression. */
export function withAbsentMembers<V>(options: HandleOptions<V>, present: Present): ClusterShape | undefined {
  const {
    n = USUAL_COPIES,
    read,
    write,
    phase1,
    phase2,
  } = { ...options, ...options.quorums } as Partial<KeyspaceOptions> & Omit<CpKeyspaceOptions, 'mode'>
  const texts = [read, write, phase1, phase2].filter(isExpression)
  if (texts.length === 0) return undefined
  const places = placesOf(n)
  const ids = new Set([...places, ...present.layout.founders.map(({ id }) => id)])
  const absent = [
    ...[...ids].filter((id) => !present.members.some((member) => member.id === id)).map((id) => ({ id, zone: '' })),
    ...zonesIn(...texts).flatMap((zone, at) => places.map((place) => ({ id: `${place}-${at}`, zone }))),
  ]
  return { ...withUsualMembers(present, options.n ?? WIDE_COPIES_MAX), members: [...present.members, ...absent] }
}

/**
 * As `proveQuorums`. A fleet that awaits members also takes quorums that would work once it has `n`. Until its members fit, calls
 * wait for all replicas (`pairsOn`).
 */
export function proveInFleet(resolved: Unproved, fleet: Present): void {
  proveOrAwait(resolved, fleet, awaitsMembers)
}

/** The same for a keyspace that is about to be created, which can also await zones. One that serves is not altered to wait for them. */
export function proveNewInFleet(resolved: Unproved, fleet: Present): void {
  proveOrAwait(resolved, fleet, (...given) => awaitsMembers(...given) || awaitsZones(...given))
}

function proveOrAwait(resolved: Unproved, fleet: Present, awaits: typeof awaitsMembers): void {
  const { definition } = resolved
  const error = errorOf(() => proveQuorums(resolved, fleet))
  if (error === undefined) return
  if (!awaits(definition, fleet.layout)) throw error
  const grown = withCopies(definition, grownCopies(definition, fleet.layout))
  let disjoint: QuorateError | undefined
  for (const layout of likelyLists(grown)) {
    const found = errorOf(() => proveOn(layout, grown))
    if (found === undefined) return
    if (found.code === 'QUORATE_QUORUMS_DISJOINT') disjoint ??= found
  }
  throw disjoint ?? error
}

/**
 * The lists that a key may get: with equally many copies in each named zone as far as they go, and the others elsewhere. A fleet
 * is expected to have at most three zones, unless the quorums name more.
 */
function* likelyLists({ n, read, write }: KeyspaceDefinition): Generator<Layout> {
  const named = zonesIn(read, write)
  const replicas = placesOf(n)
  if (named.length === 0) yield { replicas, zones: replicas.map(() => ''), zone: '' }
  for (let each = Math.max(1, Math.floor(n / Math.max(named.length, USUAL_COPIES))); each <= n; each++) {
    for (const first of named.keys()) {
      const order = [...named.slice(first), ...named.slice(0, first)]
      yield { replicas, zones: replicas.map((_, at) => order[Math.floor(at / each)] ?? ''), zone: '' }
    }
  }
}

function errorOf(prove: () => void): QuorateError | undefined {
  try {
    prove()
    return undefined
  } catch (error) {
    if (error instanceof QuorateError) return error
    throw error
  }
}
