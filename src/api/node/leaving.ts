/**
 * How a process leaves a fleet whose size follows its processes, so that those which stay keep all keys and a majority.
 *
 * Any number can leave at once. Each first says so in a register and then reads those of the others, so of two that leave, at least one
 * knows of the other.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { hasRole, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { indexOf } from '../../core/model/membership/membership.ts'
import { stepToLeave } from '../../core/reconfiguration/wishes.ts'
import type { HandOverPlan } from './drain.ts'
import type { Store } from './store.ts'

export interface LeavingPlan extends HandOverPlan {
  /** Tells the present process of a member from earlier ones under its id; 0 if it has not answered yet. */
  readonly runOf: (id: string) => number
}

const KEYSPACE = 'quorate-leaving'
/** In heartbeats: how long a register counts, between looks, and how long the last look has to stay true. */
const SAID_BEATS = 60
const LOOK_BEATS = 0.1
const CALM_BEATS = 0.5
/** A member that cannot be reached may just have started, and is not removed before so many heartbeats. */
const ABSENT_BEATS = 1

/** Resolves once this process can close, or the time is over. */
export async function leaveFleet(store: Store, plan: LeavingPlan): Promise<void> {
  const { changes, membership, heartbeatMs, withinMs, othersWithinMs } = plan
  const { id } = store
  const endsAtMs = performance.now() + (othersWithinMs || withinMs)
  const lookMs = LOOK_BEATS * heartbeatMs
  let calmSinceMs = performance.now()
  const heardAtMs = new Map<string, number>()
  for (; performance.now() < endsAtMs && isNeeded(store, membership.layout); await delay(lookMs)) {
    const timeoutMs = Math.max(1, Math.ceil(Math.min(endsAtMs - performance.now(), 2 * heartbeatMs)))
    const staying = await whoStays(store, plan, timeoutMs).catch(() => undefined)
    const there = reachedBy(store, plan)
    for (const { id: other } of store.members()) {
      if (there.includes(other) || !heardAtMs.has(other)) heardAtMs.set(other, performance.now())
    }
    const isUnsure = (other: string): boolean =>
      !there.includes(other) && performance.now() - (heardAtMs.get(other) ?? 0) < ABSENT_BEATS * heartbeatMs
    const next = staying === undefined ? 'wait' : stepToLeave(membership.layout, { id, staying })
    const step = typeof next === 'object' && next.kind === 'remove' && isUnsure(next.id) ? 'wait' : next
    if (step === 'close' && performance.now() - calmSinceMs >= CALM_BEATS * heartbeatMs) return
    if (step !== 'close') calmSinceMs = performance.now()
    // What comes of it is in the layout.
    if (typeof step === 'object') await changes.wish(step, id, { timeoutMs }).catch(() => {})
  }
}

/** Without a majority nothing can be agreed on, and the data stays where it is. */
function isNeeded(store: Store, layout: ClusterLayout): boolean {
  const member = indexOf(layout, store.id)
  if (member < 0 || (layout.members[member]?.isLeaving === true && !hasRole(layout, member))) return false
  const members = store.members()
  const isThere = (holder: number): boolean => {
    const state = members.find(({ id }) => id === layout.members[holder]?.id)?.state
    return state === 'reachable' || state === 'late'
  }
  const { holders } = layout.now
  return members.length > 1 && 2 * holders.filter((holder) => isThere(holder)).length > holders.length
}

function reachedBy(store: Store, { runOf }: LeavingPlan): readonly string[] {
  const reached = store.members().filter(({ state }) => state === 'reachable' || state === 'late')
  return reached.map(({ id }) => id).filter((id) => runOf(id) !== 0)
}

async function whoStays(store: Store, plan: LeavingPlan, timeoutMs: number): Promise<readonly string[]> {
  const { runOf, heartbeatMs } = plan
  const leaving = store.map<number>(KEYSPACE, { mode: 'cp' })
  await leaving.set(store.id, runOf(store.id), { timeoutMs, ttlMs: SAID_BEATS * heartbeatMs })
  const others = reachedBy(store, plan).filter((id) => id !== store.id)
  const said = await Promise.all(others.map((id) => leaving.get(id, { timeoutMs })))
  const there = reachedBy(store, plan)
  return others.filter((id, at) => said[at] !== runOf(id) && there.includes(id))
}
