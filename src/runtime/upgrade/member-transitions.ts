/**
 * The member list of 0.2.0: the members that were added or are leaving, each with its stage. Its replicas stored
 * this list, each as far as it had learned it.
 *
 * Layout 0 is computed from it, so no key moves in an upgrade. A change that was under way continues as a move.
 */
import { firstLayout, type ClusterLayout, type Member, type Roles } from '../../core/model/membership/layout.ts'
import { OWN_KEYSPACE } from '../../core/model/records/own-records.ts'
import type { RecordWrite } from '../../core/model/records/record.ts'

const LEAVING = ['leaving', 'leaving 1', 'leaving 2', 'leaving 3', 'leaving 4', 'leaving 5'] as const
/** The stages of a member that was lost before it left. */
const LOST = ['leaving 6', 'leaving 7', 'leaving 8', 'leaving 9'] as const

/** The indexes are the stage numbers in messages and on disk. */
export const STAGES: readonly TransitionProgress[] = [
  'known',
  'removing',
  'placed',
  'closed',
  'joined',
  'removed',
  ...LEAVING,
  ...LOST,
]

export type TransitionProgress =
  | 'known'
  | 'removing'
  | 'placed'
  | 'closed'
  | 'joined'
  | 'removed'
  | (typeof LEAVING | typeof LOST)[number]

/** The stages in order of progress. When two reports differ, the later stage wins. */
const STAGE_ORDER: readonly TransitionProgress[] = [
  'known',
  'removing',
  'placed',
  'closed',
  'joined',
  ...LEAVING,
  ...LOST,
  'removed',
]

/** A member that was added, or an initial member that leaves. */
export interface MemberTransition extends Pick<Member, 'id' | 'zone'> {
  /** Its address when it was added. Empty for an initial member. */
  readonly url: string
  readonly stage: TransitionProgress
  /** For a voter that leaves or has left: the index of its successor voter. */
  readonly heir?: number
}

/** The member list from which the placement of keys follows; `undefined` once layouts plan it. */
export function transitionsIn({ former }: ClusterLayout): readonly MemberTransition[] | undefined {
  return former === undefined ? undefined : (JSON.parse(former || '[]') as readonly MemberTransition[])
}

/** Merges a member list into the layout. Returns the same layout if nothing is new. */
export function withTransitions(layout: ClusterLayout, reported: readonly MemberTransition[]): ClusterLayout {
  const known = transitionsIn(layout)
  if (layout.number > 0 || known === undefined) return layout
  const isFounder = ({ id }: MemberTransition): boolean => layout.founders.some((founder) => founder.id === id)
  const [added, leaving] = [known.filter((one) => !isFounder(one)), known.filter(isFounder)]
  for (const [at, addition] of reported.filter((one) => !isFounder(one)).entries()) {
    // Of two members that were added at one time, only one is stored by all others.
    if ((added[at]?.id ?? addition.id) !== addition.id) break
    added[at] = later(added[at], addition)
  }
  for (const addition of reported.filter(isFounder)) {
    const at = leaving.findIndex(({ id }) => id === addition.id)
    const hasSuccessor = added[(addition.heir ?? -1) - layout.founders.length] !== undefined
    if (hasSuccessor) leaving[at < 0 ? leaving.length : at] = later(leaving[at], addition)
  }
  const all = [...added, ...leaving]
  return all.length === 0 || JSON.stringify(all) === layout.former ? layout : layoutOf(layout.founders, all)
}

function later(one: MemberTransition | undefined, other: MemberTransition): MemberTransition {
  return one !== undefined && STAGE_ORDER.indexOf(one.stage) >= STAGE_ORDER.indexOf(other.stage) ? one : other
}

function layoutOf(founders: ClusterLayout['founders'], all: readonly MemberTransition[]): ClusterLayout {
  const added = all.filter(({ id }) => !founders.some((founder) => founder.id === id))
  const states = [...founders, ...added].map((member): MemberTransition => {
    return all.find(({ id }) => id === member.id) ?? { ...member, url: '', stage: 'joined' }
  })
  const leaves = (stage: TransitionProgress): boolean => stage === 'removing' || stage.startsWith('leaving')
  const members = states.map(({ id, zone, url, stage }): Member => {
    const fate = stage === 'removed' ? { removedIn: 0 } : leaves(stage) && { isLeaving: true as const }
    return { id, zone, ...(url !== '' && { url }), ...fate }
  })
  const rolesWith = (holds: (stage: TransitionProgress) => boolean): Roles => {
    const holders = [...states.keys()].filter((index) => holds(states[index]?.stage ?? 'removed'))
    const voterAt = (index: number): number => {
      const heir = states[index]?.heir ?? -1
      return holders.includes(index) || heir <= index || heir >= states.length ? index : voterAt(heir)
    }
    return { holders, voters: [...founders.keys()].map(voterAt), copies: {} }
  }
  const now = rolesWith((stage) => stage === 'joined' || stage.startsWith('leaving'))
  // From `placed` on, calls of 0.2.0 have a quorum of the replicas before and after.
  const next = rolesWith((stage) => ['placed', 'closed', 'joined', 'leaving'].includes(stage))
  const target = states.filter(({ stage }) => stage !== 'removed' && !leaves(stage)).map(({ id }) => id)
  const move = String(now.holders) !== String(next.holders) && { next, jointSince: 0 }
  return { ...firstLayout(founders), members, target, now, ...move, former: JSON.stringify(all) }
}

const KEY_PREFIX = '/member/'

/** The additions among the own records of a replica of 0.2.0. */
export function readTransitions(own: readonly RecordWrite[]): readonly MemberTransition[] {
  const read = own.flatMap(({ keyspace, key, record }) => {
    if (keyspace !== OWN_KEYSPACE || !key.startsWith(KEY_PREFIX) || record.kind !== 'lww') return []
    const [id = '', zone = '', url = '', heir] = new TextDecoder().decode(record.value ?? undefined).split('\n')
    const member = Number(key.slice(KEY_PREFIX.length))
    const stage = STAGES[record.at] ?? 'known'
    return [{ member, addition: { id, zone, url, stage, ...(heir !== undefined && { heir: Number(heir) }) } }]
  })
  return read.toSorted((one, other) => one.member - other.member).map(({ addition }) => addition)
}
