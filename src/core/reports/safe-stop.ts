/**
 * Decides whether some members can stop at once without failing a call or taking the only copy of a write with them.
 *
 * A member counts only for what it has just reported, so every doubt gives an objection. The quorums are those of each keyspace, as
 * seen from every zone and from every member that stays.
 */
import { hasRole, presentIn, type ClusterLayout, type Member } from '../model/membership/layout.ts'
import { isIn, setOf, type MemberSet } from '../model/membership/member-set.ts'
import {
  majorityIn,
  partsOf,
  Placement,
  placementOf,
  positionsOf,
  type PreferenceList,
} from '../model/membership/placement.ts'
import { publicName } from '../model/membership/places.ts'
import { voterCount, voterMajorityOfAll, votersOf } from '../model/membership/voters.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { count } from '../model/quorum/quorum.ts'
import type { ReplicaState } from '../protocol/report-message.ts'
import { quorumsOn } from '../recovery/recovery-quorum.ts'

export interface StopFacts {
  readonly layout: ClusterLayout
  /** All keyspaces of the cluster, as they are registered. */
  readonly definitions: readonly KeyspaceDefinition[]
  /** The indexes of the members that would stop. */
  readonly stopping: readonly number[]
  /** By member: its state, or a phrase that says why that is not known, such as `does not answer`. */
  readonly states: ReadonlyMap<number, ReplicaState | string>
}

export interface Objection {
  readonly code: 'unknown' | 'moving' | 'no-quorum' | 'no-voters' | 'in-memory' | 'only-copy'
  readonly message: string
}

type RefusedCalls = 'refusesReads' | 'refusesWrites' | 'refusesRegisters' | 'refusesElections'

/** Some members, of which a call needs enough. */
interface NeededMembers {
  readonly members: readonly number[]
  readonly isMet: (serving: MemberSet) => boolean
}

/** The objections that follow from the states alone. `unspreadWrites` gives the others. */
export function objectionsToStop(facts: StopFacts): readonly Objection[] {
  return [
    ...facts.stopping.flatMap((member) => ownObjections(member, facts)),
    ...facts.definitions.flatMap((definition) => lostQuorums(definition, facts)),
    ...lostVoters(facts),
  ]
}

/**
 * The objections that are left after the stopping members were asked to `sync`. Any call can write at level `one`, so each has to
 * have given its records to the replicas that stay. A disk that is full or stalls allows no session. Such a member is needed only
 * where the keyspace's own write quorum can be formed without those replicas, in a CP keyspace too.
 */
export function unspreadWrites(facts: StopFacts): readonly Objection[] {
  const { layout, definitions, stopping } = facts
  return stopping.flatMap((member): Objection[] => {
    const state = stateOf(member, facts)
    if (state === undefined) return []
    const lacking = new Set<number>()
    const unspread = definitions.filter((definition) => {
      const isCp = definition.mode === 'cp'
      // A member that votes is covered by the quorums of a CP keyspace.
      if (isCp && !state.refusesWrites) return false
      const staying = servingSet(isCp ? 'refusesRegisters' : 'refusesWrites', facts)
      const mayHaveMore = (list: PreferenceList): boolean =>
        !state.refusesWrites ||
        quorumsOn(list, definition, layout).writes.some((write) => write.met(positionsOf(list, ~staying)))
      const lists = listsOf(definition, layout)
        .filter(has([member]))
        .filter(mayHaveMore)
      const unsynced = lists.flatMap(({ replicas }) => replicas).filter((peer) => isIn(staying & ~state.synced, peer))
      for (const peer of unsynced) lacking.add(peer)
      // No quorum objects for a member that refuses writes, even if no replica is left to compare with.
      const isLast = (list: PreferenceList): boolean => isCp || positionsOf(list, staying) === 0
      return unsynced.length > 0 || (state.refusesWrites && lists.some(isLast))
    })
    if (unspread.length === 0) return []
    const peers = [...lacking].map((peer) => nameOf(peer, facts)).toSorted()
    const message =
      `${nameOf(member, facts)} may have the only copy of writes to ${unspread.map(({ name }) => name).join(', ')}: ` +
      `it could not compare its records with ${peers.join(', ') || 'a replica that stays and takes writes'}`
    return [{ code: 'only-copy', message }]
  })
}

function ownObjections(member: number, facts: StopFacts): readonly Objection[] {
  const { layout } = facts
  const [name, state] = [nameOf(member, facts), stateOf(member, facts)]
  if (state === undefined) {
    const message = `${absenceOf(member, facts)}, so it is not known whether it has the only copy of a write`
    return [{ code: 'unknown', message }]
  }
  const objections: Objection[] = []
  if (layout.next !== undefined && hasRole(layout, member))
    objections.push({ code: 'moving', message: `keys are moving, and ${name} takes part: see quorate status --move` })
  const owners = state.peers.filter(({ hintBytes }) => hintBytes > 0).map((peer) => nameOf(peer.member, facts))
  if (owners.length > 0)
    objections.push({ code: 'only-copy', message: `${name} has hints to deliver to ${owners.join(', ')}` })
  if (state.hasUnplaced)
    objections.push({ code: 'only-copy', message: `${name} has records that no other replica has confirmed yet` })
  // Its successor starts empty, and may need any of the others to get its records and its votes back.
  const others = layout.now.holders.filter((holder) => !facts.stopping.includes(holder))
  const absences = state.disk === undefined && hasRole(layout, member) ? absencesAmong(others, facts) : []
  if (absences.length > 0)
    objections.push({ code: 'in-memory', message: `${name} keeps its data in memory, and ${absences.join('; ')}` })
  return objections
}

function lostQuorums(definition: KeyspaceDefinition, facts: StopFacts): readonly Objection[] {
  const { layout } = facts
  const lists = listsOf(definition, layout)
  // Other keys do not depend on the stopping members, unless those stand in for their replicas.
  const listsFor = (side: 'reads' | 'writes'): readonly PreferenceList[] => {
    const own = side === 'reads' ? 'refusesReads' : 'refusesWrites'
    const missed = missedFor(definition.mode === 'cp' ? 'refusesRegisters' : own, facts)
    return side === 'writes' && definition.sloppy === true && missed.length > 0 ? lists : lists.filter(has(missed))
  }
  const needsOf = (side: 'reads' | 'writes'): readonly NeededMembers[] =>
    listsFor(side).flatMap((list) =>
      quorumsOn(list, definition, layout)[side].map((quorum) => {
        const hasFallbacks = side === 'writes' && definition.sloppy === true && quorum.names !== true
        const isMet = (serving: MemberSet): boolean =>
          quorum.met(positionsOf(list, serving)) ||
          (hasFallbacks && isMetSloppily({ list, required: quorum.required, serving }, definition))
        return { members: list.replicas, isMet }
      }),
    )
  const [reads, writes] = [needsOf('reads'), needsOf('writes')]
  const sides: readonly (readonly [string, RefusedCalls, readonly NeededMembers[]])[] =
    definition.mode === 'cp'
      ? [['reads and writes', 'refusesRegisters', [...reads, ...writes]]]
      : [
          ['reads', 'refusesReads', reads],
          ['writes', 'refusesWrites', writes],
        ]
  const failing = sides.flatMap(([side, refusal, needs]) => {
    const why = whyUnmet(needs, refusal, facts)
    return why === undefined ? [] : [{ side, why }]
  })
  if (failing.length === 0) return []
  const reasons = [...new Set(failing.flatMap(({ why }) => why))].join('; ')
  const what = failing.map(({ side }) => side).join(' and ')
  return [{ code: 'no-quorum', message: `keyspace ${definition.name} would lack a quorum for ${what}: ${reasons}` }]
}

/** Each fallback replica makes up for one replica of the key. With siblings, one of those has to assign the dot. */
function isMetSloppily(
  {
    list,
    required,
    serving,
  }: { readonly list: PreferenceList; readonly required: number; readonly serving: MemberSet },
  { conflicts, write }: KeyspaceDefinition,
): boolean {
  const own = count(positionsOf(list, serving))
  const fallbacks = list.fallbacks.filter((member) => isIn(serving, member)).length
  return /^\d+$/.test(write) && own + fallbacks >= required && (conflicts === 'lww' || own > 0)
}

/** A majority of all voters changes the members and registers keyspaces. Each lock and each group has its own few of them. */
function lostVoters(facts: StopFacts): readonly Objection[] {
  const { layout } = facts
  const missed = missedFor('refusesElections', facts)
  const elections = new Placement({ layout }, ({ voters }) => voterCount(voters.length), 'voters').distinct
  const needs: readonly NeededMembers[] = [
    { members: votersOf(layout), isMet: (serving) => voterMajorityOfAll(layout).met(serving) },
    ...elections.map((list) => ({
      members: list.replicas,
      isMet: (serving: MemberSet) => majorityIn(list).met(positionsOf(list, serving)),
    })),
  ]
  const concerned = needs.filter(({ members }) => members.some((member) => missed.includes(member)))
  const why = whyUnmet(concerned, 'refusesElections', facts)
  if (why === undefined) return []
  const message = `too few voters would be left for locks, leaders and changes of the members: ${why.join('; ')}`
  return [{ code: 'no-voters', message }]
}

/** `undefined` if the members that stay meet every need, and each of them reaches enough of the others. */
function whyUnmet(
  needs: readonly NeededMembers[],
  refusal: RefusedCalls,
  facts: StopFacts,
): readonly string[] | undefined {
  const serving = servingSet(refusal, facts)
  const unmet = needs.filter(({ isMet }) => !isMet(serving))
  const membersOf = (some: readonly NeededMembers[]): number[] => [...new Set(some.flatMap(({ members }) => members))]
  if (unmet.length > 0) {
    const idle = membersOf(unmet).filter((member) => !isIn(serving, member))
    const isNeededAnyway = unmet.some(({ isMet }) => !isMet(~setOf(facts.stopping)))
    const [stopping, others] = [true, false].map((stops) =>
      idle.filter((member) => facts.stopping.includes(member) === stops),
    ) as [number[], number[]]
    const names = stopping.map((member) => nameOf(member, facts)).toSorted()
    return isNeededAnyway
      ? [`the quorum cannot be formed without ${names.join(' and ')}`]
      : absencesAmong(others, facts)
  }
  for (const member of presentIn(facts.layout).filter((one) => isIn(serving, one))) {
    const { reaches } = stateOf(member, facts) as ReplicaState
    if ((serving & reaches) === serving) continue
    const unreached = membersOf(needs.filter(({ isMet }) => !isMet(serving & reaches)))
      .filter((other) => isIn(serving & ~reaches, other))
      .map((other) => nameOf(other, facts))
    if (unreached.length > 0) return [`${nameOf(member, facts)} does not reach ${unreached.toSorted().join(', ')}`]
  }
  return undefined
}

function listsOf(definition: KeyspaceDefinition, layout: ClusterLayout): readonly PreferenceList[] {
  return placementOf(definition, { layout }).distinct.flatMap(partsOf)
}

function has(members: readonly number[]): (list: PreferenceList) => boolean {
  return ({ replicas }) => replicas.some((member) => members.includes(member))
}

/** The stopping members that may serve these requests now. The stop of one that refuses them takes nothing from a quorum. */
function missedFor(refusal: RefusedCalls, facts: StopFacts): readonly number[] {
  return facts.stopping.filter((member) => stateOf(member, facts)?.[refusal] !== true)
}

function servingSet(refusal: RefusedCalls, facts: StopFacts): MemberSet {
  return setOf(
    presentIn(facts.layout).filter((member) => {
      const state = stateOf(member, facts)
      return !facts.stopping.includes(member) && state?.[refusal] === false && !isStopping(member, state, facts)
    }),
  )
}

function isStopping(member: number, { isClosing }: ReplicaState, { layout }: StopFacts): boolean {
  return isClosing || layout.members[member]?.intent !== undefined
}

/** The indexes in a state mean other members under another layout. */
function stateOf(member: number, { states, layout }: StopFacts): ReplicaState | undefined {
  const state = states.get(member)
  return typeof state === 'object' && state.layout === layout.number ? state : undefined
}

function absencesAmong(members: readonly number[], facts: StopFacts): readonly string[] {
  return members.flatMap((member) => absenceOf(member, facts) ?? []).toSorted()
}

/** Says why a member does not serve in full; `undefined` if it does. */
function absenceOf(member: number, facts: StopFacts): string | undefined {
  const [name, given, state] = [nameOf(member, facts), facts.states.get(member), stateOf(member, facts)]
  if (state === undefined) return `${name} ${typeof given === 'string' ? given : 'knows other members at the moment'}`
  if (isStopping(member, state, facts)) return `${name} is stopping`
  if (state.disk?.isStalled === true) return `the disk of ${name} has stalled`
  if (state.refusesWrites && !state.refusesReads) return `the disk of ${name} is nearly full`
  if (state.refusesReads) return `${name} is catching up`
  return state.refusesRegisters || state.refusesElections ? `${name} does not vote yet` : undefined
}

function nameOf(member: number, { layout }: StopFacts): string {
  return publicName(layout.members[member] as Member)
}
