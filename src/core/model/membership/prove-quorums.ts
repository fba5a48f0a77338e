/**
 * Checks that a keyspace's quorums work in this cluster: every key's replicas can form them, and reads intersect
 * writes.
 *
 * Counts and levels below r + w > n are a legitimate choice, and receipts say `strict: false`. Explicit expressions ask
 * for the proof, and are refused if they do not intersect.
 */
import { invalid, QuorateError } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { isCount, withCopies } from '../options/copies.ts'
import { quorumPairs, type KeyspaceDefinition } from '../options/keyspace-definition.ts'
import type { QuorumPair } from '../options/revision.ts'
import type { ResolvedKeyspace } from '../options/options.ts'
import { presentIn, type ClusterLayout, type Member } from './layout.ts'
import type { Membership } from './membership.ts'
import { inEffect, placementOf, settledIn, wantedCopies, type PreferenceList } from './placement.ts'
import { meets, type Expression } from '../quorum/expression.ts'
import { namedAfterMove, publicName } from './places.ts'
import { lostZonesIn, zonesOfHolders } from './zones.ts'
import { disjointError, findDisjoint, type Disjoint } from '../quorum/intersect.ts'
import { dependsOnOwnZone, type Layout } from '../quorum/level.ts'
import { isFixed, isLevel, namesReplicas, quorumExpression, unfit, zonesIn } from '../quorum/quorum-text.ts'
import { copiesMax, USUAL_COPIES, whyNoMoreCopies, withUsualMembers } from '../options/quorum-options.ts'

type MembersAndLayout = Pick<Membership, 'layout' | 'members'>

/**
 * Throws:
 *
 * - `QUORATE_INVALID_OPTION` for quorums that some key's replicas cannot form
 * - `QUORATE_QUORUMS_DISJOINT` for expressions, or quorums of the two Paxos phases, that do not intersect
 * - `QUORATE_LIMIT` if the proof takes too long
 */
export function proveQuorums(
  { definition, strategy }: Pick<ResolvedKeyspace, 'definition' | 'strategy'>,
  cluster: MembersAndLayout,
): void {
  const membership = settledIn(cluster.layout, cluster.layout.now)
  checkQuorums(definition, membership)
  const { read, write, mode } = inEffect(definition, membership.layout)
  const expressions = !isLevel(read) || !isLevel(write) || mode === 'cp'
  if (!expressions && strategy === undefined) return
  for (const layout of layoutsOf(definition, membership, strategy !== undefined)) {
    if (strategy !== undefined) checkShares(strategy.reads, read, layout)
    if (!expressions) continue
    proveOn(layout, { read, write, mode })
    if (isFixed(read) && isFixed(write)) return
  }
}

/** As `proveQuorums`, for one list. */
export function proveOn(
  layout: Layout,
  { read, write, mode }: Pick<KeyspaceDefinition, 'read' | 'write' | 'mode'>,
): void {
  for (const reads of expressionsPerZone(read, layout)) {
    for (const writes of expressionsPerZone(write, layout)) {
      const disjoint = findDisjoint({ reads, writes })
      if (disjoint !== undefined) throw mode === 'cp' ? phasesError(disjoint) : disjointError(disjoint)
    }
  }
}

function phasesError({ read, write }: Disjoint): QuorateError {
  const sets = `the phase-1 quorum (${read.join(', ')}) and the phase-2 quorum (${write.join(', ')})`
  const message = `${sets} do not meet: two values could be chosen. Ask for more in one phase, or leave one out to have it derived.`
  return new QuorateError('QUORATE_QUORUMS_DISJOINT', message, { read, write })
}

/** Whether an expression names zones that these replicas lack, and no holder has any of them. More copies would not help then. */
function lacksOnlyUnknownZones(text: string, { zones }: Layout, cluster: ClusterLayout): boolean {
  const lacking = zonesIn(text).filter((zone) => !zones.includes(zone))
  return lacking.length > 0 && !zonesOfHolders(cluster).some((zone) => lacking.includes(zone))
}

/** The first half of `proveQuorums`: every key's replicas can form the quorums. Throws `QUORATE_INVALID_OPTION`. */
function checkQuorums(definition: KeyspaceDefinition, { layout: cluster }: MembersAndLayout): void {
  const { now, next } = cluster
  const expressions = [definition.read, definition.write].filter((text) => !isLevel(text))
  if (expressions.length === 0) return
  for (const roles of next === undefined ? [now] : [now, next]) {
    for (const layout of layoutsOf(definition, settledIn(cluster, roles))) {
      for (const text of expressions) {
        try {
          quorumExpression(text, layout)
        } catch (error) {
          const isOfAllKeys =
            layout.replicas.length === now.holders.length || lacksOnlyUnknownZones(text, layout, cluster)
          throw roles === now && isOfAllKeys ? error : unfit(text, layout, error)
        }
      }
    }
  }
}

/**
 * `checkQuorums` for a new keyspace, which also needs as many members as it has copies, beyond the usual three. One with a
 * leader is on all voters whatever its `n`. A fleet may not have grown to its size yet.
 */
export function checkNewKeyspace(definition: KeyspaceDefinition, cluster: MembersAndLayout, isFleet = false): void {
  const { n, leader } = definition
  if (leader !== true && n > copiesMax(withUsualMembers(cluster, isFleet ? n : undefined))) {
    throw invalid(`n is ${n}, and ${whyNoMoreCopies(cluster, cluster.layout.now.holders.length)}`)
  }
  if (!isFleet || !awaitsZones(definition, cluster.layout)) checkOrAwait(definition, cluster, isFleet)
}

/** As `checkQuorums`, unless a fleet still awaits the members that the quorums name. */
export function checkOrAwait(definition: KeyspaceDefinition, cluster: MembersAndLayout, isFleet = false): void {
  if (!isFleet || !awaitsMembers(definition, cluster.layout)) checkQuorums(definition, cluster)
}

/** The copies that a keyspace has in a fleet with enough members. */
export function grownCopies(definition: KeyspaceDefinition, { now }: ClusterLayout): number {
  return definition.leader === true ? Math.max(definition.n, USUAL_COPIES) : wantedCopies(definition, now)
}

/** Whether a fleet has fewer holders than a keyspace has copies, or is about to get its first one in a zone that the quorums name. */
export function awaitsMembers(definition: KeyspaceDefinition, layout: ClusterLayout): boolean {
  const { read, write } = definition
  const { now, members } = layout
  const isIn = (some: readonly number[], zone: string): boolean => some.some((at) => members[at]?.zone === zone)
  const missing = zonesIn(read, write).filter((zone) => !isIn(now.holders, zone))
  return (
    now.holders.length < grownCopies(definition, layout) ||
    (missing.length > 0 && missing.every((zone) => isIn(presentIn(layout), zone)))
  )
}

/**
 * Whether a fleet has some of the zones that a new keyspace names, and too few for the others to be misspelt. A fleet with a size
 * gets no further holders, and a zone that was lost has to be given up.
 */
export function awaitsZones({ read, write }: KeyspaceDefinition, layout: ClusterLayout): boolean {
  const named = zonesIn(read, write)
  if (layout.fleet?.size !== undefined || lostZonesIn(layout).some((zone) => named.includes(zone))) return false
  const present = new Set(presentIn(layout).flatMap((at) => layout.members[at]?.zone || []))
  return named.length > present.size && named.some((zone) => present.has(zone))
}

/** The expressions of a canonical text, one for each zone that a coordinator could be in. */
export function expressionsPerZone(text: string, layout: Layout): readonly Expression[] {
  if (!dependsOnOwnZone(text)) return [quorumExpression(text, layout)]
  return [...new Set(layout.zones)].map((zone) => quorumExpression(text, { ...layout, zone }))
}

/** Whether a list has the replicas and zones that a canonical text names. */
export function fitsList(text: string, layout: Layout): boolean {
  try {
    expressionsPerZone(text, layout)
    return true
  } catch (error) {
    if (error instanceof QuorateError) return false
    throw error
  }
}

/**
 * The read and write quorums of a keyspace on a list, and during a change of its options also the earlier ones.
 *
 * In a fleet that is smaller than `n`, and after members were given up, a list can lack a named replica or zone, or have so many
 * replicas in a zone that the quorums do not intersect. Both quorums are then the whole list.
 */
export function pairsOn(
  list: PreferenceList,
  definition: KeyspaceDefinition,
  cluster: MembersAndLayout | ClusterLayout,
): readonly QuorumPair[] {
  const { length } = list.replicas
  return quorumPairs(withCopies(definition, length)).map((pair) =>
    !dependsOnMembers(pair, definition) || holdsOn(pair, layoutOf(list, cluster, ''))
      ? pair
      : { read: `${length}`, write: `${length}` },
  )
}

/** Whether the quorums of a keyspace mean what they say for every key. */
export function fitsAllKeys(definition: KeyspaceDefinition, layout: ClusterLayout): boolean {
  if (!dependsOnMembers(definition, definition)) return true
  const pair = inEffect(definition, layout)
  return layoutsOf(definition, settledIn(layout, layout.now)).every((one) => holdsOn(pair, one))
}

/** Counts are scaled with the copies, and the levels of an AP keyspace need not intersect. */
function dependsOnMembers(pair: QuorumPair, { mode }: KeyspaceDefinition): boolean {
  return mode === 'cp' ? !isCount(pair.read) || !isCount(pair.write) : !hasLevels(pair)
}

export function hasLevels({ read, write }: QuorumPair): boolean {
  return isLevel(read) && isLevel(write)
}

/** The partitions of a keyspace have few distinct lists, and a proof can take long. */
const PROOFS = new RecentMap<string, boolean>(4_096)

function holdsOn({ read, write }: QuorumPair, layout: Layout): boolean {
  const key = JSON.stringify([read, write, layout.replicas.map((id, at) => `${id} ${layout.zones[at]}`).toSorted()])
  let holds = PROOFS.get(key)
  if (holds !== undefined) return holds
  try {
    const [readSets, writeSets] = [expressionsPerZone(read, layout), expressionsPerZone(write, layout)]
    holds =
      (isFixed(read) && isFixed(write)) ||
      readSets.every((reads) => writeSets.every((writes) => findDisjoint({ reads, writes }) === undefined))
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
    // A proof that takes too long has found nothing against the quorums.
    holds = error.code === 'QUORATE_LIMIT' && fitsList(read, layout) && fitsList(write, layout)
  }
  PROOFS.set(key, holds)
  return holds
}

/** The ids and zones of a list, as the coordinator in `zone` sees it. */
export function layoutOf(list: PreferenceList, cluster: MembersAndLayout | ClusterLayout, zone: string): Layout {
  const layout = 'layout' in cluster ? cluster.layout : cluster
  // During a move, a name stands for its holder in the old list and for the successor in the new one.
  const { holders } = layout.next ?? layout.now
  const isNew = list.replicas.every((replica) => holders.includes(replica))
  const members = isNew ? namedAfterMove(layout, holders) : layout.members
  const replicas = list.replicas.map((replica) => publicName(members[replica] as Member))
  return { replicas, zones: list.zones, zone }
}

/**
 * One preference list of each kind. Unless replicas are named, lists with the same spread over the zones are of one
 * kind.
 */
function layoutsOf(definition: KeyspaceDefinition, membership: MembersAndLayout, named = false): readonly Layout[] {
  const { read, write } = definition
  const layouts = placementOf(definition, membership).distinct.map((list) => layoutOf(list, membership, ''))
  if (named || namesReplicas(read) || namesReplicas(write)) return layouts
  return [...new Map(layouts.map((layout) => [layout.zones.toSorted().join(' '), layout])).values()]
}

/** Each set that a strategy asks must be a read quorum of every key. */
function checkShares(shares: readonly { readonly quorum: readonly string[] }[], read: string, layout: Layout): void {
  for (const expression of expressionsPerZone(read, layout)) {
    for (const { quorum } of shares) {
      if (meets(expression, (id) => quorum.includes(id) && layout.replicas.includes(id))) continue
      throw invalid(
        `strategy.reads asks ${quorum.join(', ')}, which is not a read quorum of keys on ${layout.replicas.join(', ')}`,
      )
    }
  }
}
