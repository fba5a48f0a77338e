/**
 * The state `leaving` of a process (participation.ts): when its replica may close.
 *
 * In a fleet the process only records its intent. The voters order concurrent leavers, and either take its keys or let it rest
 * (fleet-target.ts). A replica with an id keeps its keys, and at most waits for the others to serve.
 */
import { hasRole, presentIn, type Member } from '../model/membership/layout.ts'
import { isIn } from '../model/membership/member-set.ts'
import { hasMajority, memberNamesOf, notServing, type ReplicaView } from './replica-view.ts'
import { STEP_ROUND_TRIPS } from '../reconfiguration/session-round.ts'
import { LINGER_BEATS, STEADY_BEATS } from './timing.ts'
import { USUAL_COPIES } from '../model/options/quorum-options.ts'

export interface DeparturePlan {
  readonly isFleet: boolean
  readonly heartbeatMs: number
  /** The time for which it has already waited for the voters (`isCutOff`). */
  readonly waitedMs?: number
  /** The time limit. */
  readonly withinMs: number
  /** A handover that the others need may take so much longer, as long as its steps follow each other closely. */
  readonly overtimeMs: number
  /** To the farthest member. 0 by default. */
  readonly roundTripMs?: number
  /** Whether it also waits for processes that have yet to start or recover. */
  readonly awaitsOthers: boolean
}

export interface Departed {
  readonly kind: 'close'
  /** True if the members have taken its keys. */
  readonly isOut: boolean
  /**
   * Set if they have given receipts for all its records. The data is then `needless`, or a `reserve` for `quorate recover` if the
   * fleet is left with fewer than its usual copies.
   */
  readonly data?: 'needless' | 'reserve'
  /** What it has waited for in vain. */
  readonly problem?: string
  /** Whether the processes that stay lack keys or a quorum without this one. */
  readonly isLoss?: boolean
}

/** What a stopping process knows at one moment. */
interface Facts {
  readonly plan: DeparturePlan
  readonly view: ReplicaView
  /** The other members that do not stop. */
  readonly staying: readonly number[]
  readonly hasHandedOver: boolean
  /** True if the other holders have served for a while. */
  readonly areOthersServing: boolean
  /** True unless so many voters have ended that none can decide anything. */
  readonly mayHaveMajority: boolean
  readonly isLate: boolean
  /** True if the handover has just taken a step, and may still use its overtime. */
  readonly isAdvancing: boolean
  readonly hadSuccessor: boolean
  /** True if it has held keys since it began to leave. */
  readonly hadKeys: boolean
  /** Names the successors that have been silent for a heartbeat. */
  readonly stall: string | undefined
}

type Waited = Pick<DeparturePlan, 'waitedMs' | 'heartbeatMs'>

export class Departure {
  /** True while the process has the time to see whether the others stop too, or a spare answers. */
  lingers = true
  readonly #plan: DeparturePlan
  readonly #beganAtMs: number
  #servingSinceMs: number
  #majorityAtMs: number
  /** The latest layout, and when it was first seen. */
  #step = { number: -1, atMs: 0 }
  /** Whether another process was about to take its keys, and since when that one has been silent. */
  #hadSuccessor = false
  #hadKeys = false
  #stalled: { readonly why: string; readonly sinceMs: number; readonly isSure: boolean } | undefined

  constructor(plan: DeparturePlan, nowMs: number) {
    this.#plan = plan
    this.#beganAtMs = this.#servingSinceMs = nowMs
    this.#majorityAtMs = nowMs - (plan.waitedMs ?? 0)
  }

  next(view: ReplicaView, nowMs: number): Departed | undefined {
    const facts = this.#observe(view, nowMs)
    if (!facts.plan.isFleet) return mayCloseWithId(facts) ? { kind: 'close', isOut: false } : undefined
    if (facts.hasHandedOver) return awaitsReceipts(facts) ? undefined : handedOver(facts)
    if (mayCloseWithKeys(facts)) return closeWithKeys(facts)
    if (shouldKeepWaiting(facts)) return undefined
    return gaveUp(facts)
  }

  #observe(view: ReplicaView, nowMs: number): Facts {
    const plan = this.#plan
    const { layout, index } = view
    const own = layout.members[index]
    const steadyMs = STEADY_BEATS * plan.heartbeatMs
    if (layout.number !== this.#step.number) this.#step = { number: layout.number, atMs: nowMs }
    if (notServing(view).some((member) => member !== index)) this.#servingSinceMs = nowMs
    if (mayHaveMajority(view)) this.#majorityAtMs = nowMs
    this.#hadKeys ||= hasRole(layout, index)
    const lingerMs = Math.min(LINGER_BEATS * plan.heartbeatMs, plan.withinMs / 3)
    this.lingers = (view.isDurable || !mayShrink(view)) && nowMs - this.#beganAtMs < lingerMs
    const staying = this.#watchSuccessors(view, nowMs)
    return {
      plan,
      view,
      staying,
      hasHandedOver: own === undefined || (own.isLeaving === true && !hasRole(layout, index)),
      areOthersServing: nowMs - this.#servingSinceMs >= steadyMs,
      mayHaveMajority: nowMs - this.#majorityAtMs < steadyMs,
      isLate: nowMs - this.#beganAtMs >= plan.withinMs,
      isAdvancing: this.#isAdvancing(view, nowMs),
      hadSuccessor: this.#hadSuccessor,
      hadKeys: this.#hadKeys,
      stall: this.#stalled?.isSure === true ? this.#stalled.why : undefined,
    }
  }

  /** A long copy takes no steps, so its failure is still reported on time, before the platform kills the process. */
  #isAdvancing({ layout: { next }, reached }: ReplicaView, nowMs: number): boolean {
    const { withinMs, overtimeMs, heartbeatMs, roundTripMs = 0 } = this.#plan
    const stepMs = heartbeatMs + STEP_ROUND_TRIPS * roundTripMs
    const hasTime = nowMs - this.#beganAtMs < withinMs + overtimeMs && nowMs - this.#step.atMs < stepMs
    return hasTime && next?.holders.every((holder) => isIn(reached, holder)) === true
  }

  /** Returns the members that stay. */
  #watchSuccessors({ layout, index, reached }: ReplicaView, nowMs: number): readonly number[] {
    const staying = presentIn(layout).filter((member) => {
      const { intent, isLeaving } = layout.members[member] as Member
      return member !== index && intent === undefined && isLeaving !== true
    })
    const coming = staying.filter((member) => !layout.now.holders.includes(member))
    this.#hadSuccessor ||= coming.length > 0 || (staying.length > 0 && layout.members[index]?.isLeaving === true)
    if (coming.some((member) => isIn(reached, member))) this.#stalled = undefined
    else if (coming.length > 0) {
      const { sinceMs = nowMs } = this.#stalled ?? {}
      this.#stalled = { why: silenceOf(layout, coming), sinceMs, isSure: nowMs - sinceMs >= this.#plan.heartbeatMs }
    }
    return staying
  }
}

/** Voters that are only silent may be busy, or this process may have been. */
function mayHaveMajority({ layout, reached, stopped }: ReplicaView): boolean {
  return hasMajority({ layout, reached: reached | ~stopped })
}

/**
 * Whether the voters may be going on without this process. It cannot tell then whether it is still a member. Goodbyes and refused
 * connections can be old, as after a pause, so they count only once they have outlasted new attempts to connect.
 */
export function isCutOff(view: ReplicaView, { waitedMs = 0, heartbeatMs }: Waited): boolean {
  return view.index >= 0 && !hasMajority(view) && (waitedMs < STEADY_BEATS * heartbeatMs || mayHaveMajority(view))
}

function awaitsReceipts(facts: Facts): boolean {
  const { index, handover } = facts.view
  return index >= 0 && handover?.unplaced !== 0 && facts.mayHaveMajority && !facts.isLate
}

function handedOver({ view: { layout, handover, index }, isLate, hadKeys }: Facts): Departed {
  const out = { kind: 'close', isOut: true } as const
  const hasCopies = layout.now.holders.length >= Math.min(USUAL_COPIES, layout.fleet?.size ?? Infinity)
  if (handover?.left === 0) return { ...out, data: hasCopies ? 'needless' : 'reserve' }
  if (handover === undefined && hadKeys && index < 0)
    return { ...out, problem: 'the members have removed it before it could offer its records', isLoss: true }
  if (handover === undefined || handover.unplaced === 0) return out
  return {
    ...out,
    problem: `no replica has confirmed ${handover.unplaced} of its records: ${handover.why}`,
    isLoss: isLate,
  }
}

function mayCloseWithId({ plan, areOthersServing, isLate }: Facts): boolean {
  return !plan.awaitsOthers || areOthersServing || isLate
}

/** With a size, a successor may be about to start. In memory it is the only way to keep the keys if none stays. */
function mayCloseWithKeys({ plan, view, staying, areOthersServing }: Facts): boolean {
  const { layout, index, isDurable } = view
  const { intent, sync, isLeaving = false } = layout.members[index] as Member
  if (isLeaving && staying.length > 0) return false
  if (mayShrink(view)) return intent === 'rests' || presentIn(layout).length === 1
  const hasSpare = staying.some((member) => !layout.now.holders.includes(member))
  if (!plan.awaitsOthers) return intent === 'rests' || (intent === 'stops' && !hasSpare && sync !== 'pending')
  return intent === 'rests' && (staying.length > 0 ? areOthersServing : isDurable)
}

/** Whether the other holders can take its keys, so that it needs no spare (reconfiguration/roles.ts). */
function mayShrink({ layout: { fleet, now }, hasOnlyCopy }: ReplicaView): boolean {
  return fleet?.size === undefined || (fleet.isPinned === true && now.holders.length > 1 && hasOnlyCopy())
}

function closeWithKeys({ view, stall }: Facts): Departed {
  const isMissed = stall !== undefined && view.layout.now.holders.length === 1
  return { kind: 'close', isOut: false, ...(isMissed && { problem: stall, isLoss: true }) }
}

function shouldKeepWaiting(facts: Facts): boolean {
  return (!facts.isLate && facts.mayHaveMajority) || (facts.isAdvancing && isStillNeeded(facts))
}

function gaveUp(facts: Facts): Departed {
  return { kind: 'close', isOut: false, problem: obstacleTo(facts.view, facts.staying), isLoss: isStillNeeded(facts) }
}

/** Whether processes stay that lack keys or a quorum without this one. */
function isStillNeeded({ view, staying, isLate, hadSuccessor }: Facts): boolean {
  const { layout, index, reached, stopped } = view
  const others = layout.now.holders.filter((holder) => holder !== index)
  const areTooFew = others.length < 2 || others.some((other) => !isIn(reached, other) || !staying.includes(other))
  // With a size and no spare, a restart or a successor is expected. Neither brings back an only copy that was in memory.
  const needsHandover = mayShrink(view) || (!view.isDurable && view.hasOnlyCopy())
  const leavesSomeBehind = isLate && needsHandover && staying.some((other) => !isIn(stopped & ~reached, other))
  return (hadSuccessor || leavesSomeBehind) && layout.now.holders.includes(index) && (areTooFew || view.hasOnlyCopy())
}

function silenceOf(layout: ReplicaView['layout'], members: readonly number[]): string {
  return `${memberNamesOf(layout, members)} ${members.length === 1 ? 'does' : 'do'} not respond`
}

function obstacleTo(view: ReplicaView, staying: readonly number[]): string {
  const { layout, reached, impasse, refusal } = view
  const away = presentIn(layout).filter((member) => !isIn(reached, member))
  if (impasse !== '' || refusal !== '') return impasse || refusal
  const canTakeOver = mayShrink(view) && staying.length > 0
  if (canTakeOver && staying.length === 1 && layout.target.length > 1 && !away.includes(staying[0] as number))
    return `${memberNamesOf(layout, staying)} alone would have every write on one disk. If the service runs so few processes, set QUORATE_MIN_PROCESSES=1`
  if (away.length > 0) return silenceOf(layout, away)
  if (layout.next !== undefined) return 'the others are still copying its keys'
  return canTakeOver
    ? `the time was too short for ${memberNamesOf(layout, staying)} to take over`
    : 'no other process is there to take its keys'
}
