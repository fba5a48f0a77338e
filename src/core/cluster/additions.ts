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
 * Each stage begins when enough members have stored the one before (recovery/joining.ts).
 *
 * Until it is `placed` it can be removed again. First all others store `removing`: from then on they take no `placed` from it. If
 * one has done so before, the others hear of it, and the member stays. When all are `removing`, none can be `placed` any more, and
 * it is `removed`. It keeps its index, which no other member gets.
 *
 * One that has joined can leave again: departure.ts.
 * Ring: decisions.
 */
import { OWN_KEYSPACE, writeOwn, type Writes } from '../protocol/own-records.ts'
import type { RecordWrite } from '../protocol/record.ts'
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

/** A member that was added. */
export interface Addition extends Pick<Member, 'id' | 'zone'> {
  /** Where it could be reached at first. */
  readonly url: string
  readonly stage: Progress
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
  #known: readonly Addition[] = []

  constructor(membership: Membership, stored: readonly Addition[] = []) {
    this.#membership = membership
    this.learn(stored)
  }

  /** In the order of their indexes. */
  get all(): readonly Addition[] {
    return this.#known
  }

  /** `joined` for a member that the cluster began with. */
  stageOf(member: number): Progress {
    const at = member - this.#membership.founders
    return at < 0 ? 'joined' : (this.#known[at]?.stage ?? 'joined')
  }

  /** Whether the member itself can still go on: not if it is being removed. */
  takes({ member }: Advance): boolean {
    return !isRemoval(this.stageOf(member))
  }

  /** The list in which a member has reached this stage. */
  advanced({ member, stage }: Advance): readonly Addition[] {
    const at = member - this.#membership.founders
    return this.#known.map((addition, other) => (other === at ? { ...addition, stage } : addition))
  }

  /** Takes over what another process told. Returns each stage that a member has reached since, in order. */
  learn(told: readonly Addition[]): readonly Advance[] {
    const { founders } = this.#membership
    const advances: Advance[] = []
    const known = [...this.#known]
    for (const [at, addition] of told.entries()) {
      const before = known[at]
      // Of two members that are added at one time, only one is stored by all others.
      if (before !== undefined && before.id !== addition.id) break
      const reached = stagesBetween(before?.stage, addition.stage)
      if (reached.length > 0) known[at] = addition
      for (const stage of reached) advances.push({ member: founders + at, stage })
    }
    if (advances.length === 0) return advances
    this.#known = known
    this.#renew()
    return advances
  }

  #renew(): void {
    const { members, founders } = this.#membership
    const added = this.#known.map(({ id, zone, stage }): Member => {
      if (stage === 'removed') return { id, zone, isJoining: true, isRemoved: true }
      if (isBefore(stage, 'placed')) return { id, zone, isJoining: true }
      if (isBefore(stage, 'joined')) return { id, zone, isOpening: true }
      const leaves = stepsOf(stage)
      return leaves < 0 ? { id, zone } : { id, zone, leaves }
    })
    this.#membership.members = [...members.slice(0, founders), ...added]
  }
}

const KEY_PREFIX = '/member/'

/** Stores an addition among the replica's own records. `member` is its index. */
export function writeAddition(member: number, { id, zone, url, stage }: Addition, step: Writes): void {
  const value = new TextEncoder().encode([id, zone, url].join('\n'))
  writeOwn(KEY_PREFIX + member, { kind: 'lww', op: 1, at: STAGES.indexOf(stage), value }, step)
}

/** The additions among a replica's own records. */
export function readAdditions(own: readonly RecordWrite[]): readonly Addition[] {
  const read = own.flatMap(({ keyspace, key, record }) => {
    if (keyspace !== OWN_KEYSPACE || !key.startsWith(KEY_PREFIX) || record.kind !== 'lww') return []
    const [id = '', zone = '', url = ''] = new TextDecoder().decode(record.value ?? undefined).split('\n')
    const member = Number(key.slice(KEY_PREFIX.length))
    return [{ member, addition: { id, zone, url, stage: STAGES[record.at] ?? 'known' } }]
  })
  return read.toSorted((one, other) => one.member - other.member).map(({ addition }) => addition)
}
