/**
 * Which members were added to the cluster, and how far each is on its way.
 *
 * A member is added in stages, and one after the other. Every process tells the stages that it knows ahead of all else that it
 * sends, so an answer never comes from a member that was further than the receiver:
 *
 * 1. `known`: it has an index, and copies the keys that it will hold. Calls do not use it.
 * 2. `placed`: new calls use it for these keys, and no longer the members that held them. It does not answer yet, so what
 *    completes a call are members that hold the keys before and after.
 * 3. `closed`: calls begin anew that were begun with the earlier members. Then it gathers what it lacks.
 * 4. `joined`: it serves.
 *
 * Each stage begins when enough members have stored the one before (reconfiguration/joining.ts).
 *
 * Until it is `placed` it can be removed again. First all others store `removing`: from then on they take no `placed` from it. If
 * one has done so before, the others hear of it, and the member stays. When all are `removing`, none can be `placed` any more, and
 * it is `removed`. It keeps its index, which no other member gets.
 *
 * One that has joined can leave again: departure.ts. So can one that the cluster began with, which is listed from then on.
 */
import { OWN_KEYSPACE, writeOwn, type Writes } from '../records/own-records.ts'
import type { RecordWrite } from '../records/record.ts'
import { DEPARTURES, stepsOf, type Departure } from './departure.ts'
import type { Member, Membership } from './membership.ts'

const NAMED = ['known', 'removing', 'placed', 'closed', 'joined', 'removed'] as const

/** How far a member is that was added. `leaving` are all stages of one that hands its keys over. */
export type Stage = (typeof NAMED)[number] | 'leaving'

/** The same, and for a member that is leaving each single step. */
export type Progress = (typeof NAMED)[number] | Departure

/** Their places here are their numbers in messages and on disk. */
export const STAGES: readonly Progress[] = [...NAMED, ...DEPARTURES]

/** One after the other: the later one is valid, whatever was known before. One can be `removed` while it copies, or at the end. */
const COURSE: readonly Progress[] = ['known', 'placed', 'closed', 'joined', ...DEPARTURES]
const RANKS = new Map<Progress, number>([
  ...COURSE.map((stage, at) => [stage, at] as const),
  ['removing', COURSE.indexOf('known') + 0.5],
  ['removed', Infinity],
])

/** A member that was added, or one of the first members that leaves. */
export interface Addition extends Pick<Member, 'id' | 'zone'> {
  /** Where it could be reached at first. Empty for one of the first members. */
  readonly url: string
  readonly stage: Progress
  /** If it is a voter that leaves, or has left: the index of the member that takes its position. */
  readonly heir?: number
}

/** A member has reached a stage. */
export interface Advance {
  /** Its index. */
  readonly member: number
  readonly stage: Progress
}

export function isBefore(one: Progress, other: Progress): boolean {
  return (RANKS.get(one) as number) < (RANKS.get(other) as number)
}

/** Whether it is taken back before it holds keys, or has gone. */
export function isRemoval(stage: Progress): stage is 'removing' | 'removed' {
  return stage === 'removing' || stage === 'removed'
}

/** Whether keys are, or were, on it alone in place of others. */
export function hasJoined(stage: Progress): boolean {
  return !isBefore(stage, 'joined') && stage !== 'removed'
}

/** The stage for people: without the single steps of one that is leaving. */
export function nameOfStage(stage: Progress): Stage {
  return stepsOf(stage) < 0 ? (stage as Stage) : 'leaving'
}

/** What a member goes through from one stage to another. */
function stagesBetween(before: Progress | undefined, stage: Progress): readonly Progress[] {
  if (before !== undefined && !isBefore(before, stage)) return []
  if (before === undefined && isRemoval(stage)) return ['known', stage]
  if (isRemoval(stage) && !hasJoined(before as Progress)) return [stage]
  const from = before === undefined ? 0 : Math.floor(RANKS.get(before) as number) + 1
  return stage === 'removed' ? [...COURSE.slice(from), stage] : COURSE.slice(from, COURSE.indexOf(stage) + 1)
}

/** Keeps the list of members of one process up to date. */
export class Additions {
  readonly #membership: Membership
  /** By index. */
  readonly #known = new Map<number, Addition>()
  #all: readonly Addition[] = []

  constructor(membership: Membership, stored: readonly Addition[] = []) {
    this.#membership = membership
    this.learn(stored)
  }

  /** Those that were added, in the order of their indexes, and behind them the first members that leave. */
  get all(): readonly Addition[] {
    return this.#all
  }

  /** What is known of a member. One that the cluster began with has `joined`, until it leaves. */
  of(member: number): Addition {
    const { id = '', zone = '' } = this.#membership.members[member] ?? {}
    return this.#known.get(member) ?? { id, zone, url: '', stage: 'joined' }
  }

  stageOf(member: number): Progress {
    return this.#known.get(member)?.stage ?? 'joined'
  }

  /** Whether the member itself can still go on: not if it is being removed. */
  takes({ member }: Advance): boolean {
    return !isRemoval(this.stageOf(member))
  }

  /** The list in which a member has reached this stage. A voter that begins to leave needs an `heir`. */
  advanced({ member, stage, heir }: Advance & Pick<Addition, 'heir'>): readonly Addition[] {
    if (member >= this.#membership.members.length) return this.#all
    const later = { ...(heir !== undefined && { heir }), ...this.of(member), stage }
    return this.#known.has(member) ? this.#all.map((one) => (one.id === later.id ? later : one)) : [...this.#all, later]
  }

  /** Takes over what another process told. Returns each stage that a member has reached since, in order. */
  learn(told: readonly Addition[]): readonly Advance[] {
    const { founders } = this.#membership
    const advances: Advance[] = []
    const first = this.#membership.members.slice(0, founders).map(({ id }) => id)
    const added = told.filter(({ id }) => !first.includes(id))
    // Of two members that are added at one time, only one is stored by all others.
    const other = added.findIndex(({ id }, at) => (this.#known.get(founders + at)?.id ?? id) !== id)
    if (other >= 0) added.length = other
    for (const addition of [...added, ...told.filter(({ id }) => first.includes(id))]) {
      const { id, stage, heir } = addition
      const member = first.includes(id) ? first.indexOf(id) : founders + added.indexOf(addition)
      // A voter leaves only with an heir, which was added after it.
      if (heir === undefined ? member < founders : heir <= member || heir >= founders + added.length) break
      const reached = stagesBetween(member < founders ? this.stageOf(member) : this.#known.get(member)?.stage, stage)
      if (reached.length > 0) this.#known.set(member, addition)
      for (const one of reached) advances.push({ member, stage: one })
    }
    if (advances.length > 0) this.#renew()
    return advances
  }

  #renew(): void {
    const { members, founders } = this.#membership
    const known = [...this.#known].toSorted(([one], [other]) => one - other)
    const later = members.slice(0, founders)
    for (const [member, addition] of known) later[member] = memberOf(addition)
    const firstLast = known.toSorted(([one], [other]) => Number(one < founders) - Number(other < founders))
    this.#all = firstLast.map(([, addition]) => addition)
    this.#membership.members = later
  }
}

function memberOf({ id, zone, stage, heir }: Addition): Member {
  const member = heir === undefined ? { id, zone } : { id, zone, heir }
  if (stage === 'removed') return { ...member, isJoining: true, isRemoved: true }
  if (isBefore(stage, 'placed')) return { id, zone, isJoining: true }
  if (isBefore(stage, 'joined')) return { id, zone, isOpening: true }
  const leaves = stepsOf(stage)
  return leaves < 0 ? member : { ...member, leaves }
}

const KEY_PREFIX = '/member/'

/** Stores an addition among the replica's own records. `member` is its index. */
export function writeAddition(member: number, { id, zone, url, stage, heir }: Addition, step: Writes): void {
  const value = new TextEncoder().encode([id, zone, url, ...(heir === undefined ? [] : [heir])].join('\n'))
  writeOwn(KEY_PREFIX + member, { kind: 'lww', op: 1, at: STAGES.indexOf(stage), value }, step)
}

/** The additions among a replica's own records. */
export function readAdditions(own: readonly RecordWrite[]): readonly Addition[] {
  const read = own.flatMap(({ keyspace, key, record }) => {
    if (keyspace !== OWN_KEYSPACE || !key.startsWith(KEY_PREFIX) || record.kind !== 'lww') return []
    const [id = '', zone = '', url = '', heir] = new TextDecoder().decode(record.value ?? undefined).split('\n')
    const member = Number(key.slice(KEY_PREFIX.length))
    const stage = STAGES[record.at] ?? 'known'
    return [{ member, addition: { id, zone, url, stage, ...(heir !== undefined && { heir: Number(heir) }) } }]
  })
  return read.toSorted((one, other) => one.member - other.member).map(({ addition }) => addition)
}
