/**
 * The conditions that a node waits for before it drains, so that the other replicas keep all keys and a majority.
 *
 * - `awaitOthersServing`: a replica with an id keeps its keys, and waits until the others serve.
 * - `handOver`: a cluster with a fixed `size` never shrinks, so the process can only pass its keys to a spare one. Without one,
 *   processes in memory take turns, and wait like `awaitOthersServing`. That needs no change of the layout.
 * - `leaveFleet`: a cluster without a `size` also shrinks, so processes that leave together must know of each other.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { hasRole, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { indexOf, type Membership } from '../../core/model/membership/membership.ts'
import { nextLeaveStep } from '../../core/reconfiguration/change-requests.ts'
import { POLL_MS } from '../../runtime/system/until.ts'
import { log, type Logger } from '../../runtime/telemetry/log.ts'
import type { ClusterMember } from '../members/members.ts'
import type { Store } from './store.ts'
import type { Wiring } from './wiring.ts'

export interface LeavingPlan {
  readonly wiring: Wiring
  readonly logger: Logger | undefined
  readonly isDurable: boolean
  readonly withinMs: number
  readonly othersWithinMs: number
}

/**
 * Waits until all other replicas serve, or the time is over. A replica reports its refusals only with a heartbeat, so all have to
 * serve for two heartbeats in a row.
 */
export async function awaitOthersServing(store: Store, { wiring, othersWithinMs }: LeavingPlan): Promise<void> {
  const { heartbeatMs } = wiring.limits
  const endsAtMs = performance.now() + othersWithinMs
  let sinceMs = performance.now()
  for (let nowMs = sinceMs; nowMs < endsAtMs && nowMs - sinceMs < 2 * heartbeatMs; nowMs = performance.now()) {
    if (notServing(store).length > 0) sinceMs = nowMs
    await delay(POLL_MS)
  }
}

function notServing(store: Store): readonly ClusterMember[] {
  return store.members().filter(({ id, state, refuses, spare, joins }) => {
    return id !== store.id && spare !== true && joins !== 'copying' && (state !== 'reachable' || refuses.length > 0)
  })
}

/** Whether the member is removed, or is being removed and has no keys or vote any more. */
function hasLeft(layout: ClusterLayout, id: string): boolean {
  const member = indexOf(layout, id)
  return member < 0 || (layout.members[member]?.isLeaving === true && !hasRole(layout, member))
}

/** Processes in memory leave one at a time: each holds this lock until it has closed. */
const TURN_LOCK = 'quorate.drain'

/**
 * Waits until a spare process has the keys, or all others serve. Without `othersWithinMs` it waits only for changes that are
 * already under way.
 */
export async function handOver(store: Store, plan: LeavingPlan): Promise<void> {
  const { wiring, isDurable, withinMs, othersWithinMs } = plan
  const { changes, membership, limits } = wiring
  const { heartbeatMs } = limits
  const { id } = store
  const endsAtMs = performance.now() + (othersWithinMs || withinMs)
  const leftMs = (): number => Math.max(1, Math.ceil(endsAtMs - performance.now()))
  let hasTurn = isDurable
  const holdsTurn = (): Promise<never> => new Promise(() => (hasTurn = true))
  if (!hasTurn) store.withLock(TURN_LOCK, holdsTurn, { timeoutMs: leftMs() }).catch(() => {})
  let stableSinceMs = performance.now()
  for (; performance.now() < endsAtMs; await delay(POLL_MS)) {
    const { layout } = membership
    const member = indexOf(layout, id)
    const isLeaving = layout.members[member]?.isLeaving !== undefined
    const holds = hasRole(layout, member)
    if (hasLeft(layout, id)) return
    if (!isLeaving && (!layout.target.includes(id) || changes.hasSpare)) {
      const isGranted = await changes
        .requestChange({ kind: 'hand-over', id }, id, { timeoutMs: Math.min(leftMs(), heartbeatMs) })
        .then(
          () => true,
          () => false,
        )
      if (!holds && !isGranted) return
    }
    const away = notServing(store)
    const awaited = away.filter(({ state }) => othersWithinMs > 0 || state === 'reachable')
    if (awaited.length > 0 || isLeaving || changes.hasSpare || (!hasTurn && away.length === 0))
      stableSinceMs = performance.now()
    else if (performance.now() - stableSinceMs >= (othersWithinMs > 0 ? 2 * heartbeatMs : 0)) return
  }
}

/** The warning for a replica in memory whose closing may lose acknowledged writes. */
export function dataLossWarning(store: Store, { layout }: Membership): QuorateError | undefined {
  const others = notServing(store).map(({ id }) => id)
  if (others.length === 0 || !hasRole(layout, indexOf(layout, store.id))) return undefined
  const message =
    `replica ${store.id} closes although no other process has taken its keys, and ${others.join(', ')} cannot serve them: ` +
    'its data is in memory, so acknowledged writes may be lost'
  return new QuorateError('QUORATE_UNAVAILABLE', message)
}

const KEYSPACE = 'quorate-leaving'
/** In heartbeats: the lifetime of an announcement, the polling interval, and the time for which closing has to stay safe. */
const ANNOUNCED_BEATS = 60
const POLL_BEATS = 0.1
const STABLE_BEATS = 0.5
/** An unreachable member may just have started, so it is not removed before this many heartbeats. */
const ABSENT_BEATS = 1

/**
 * Resolves once this process can close, or logs why it cannot when the time is over.
 *
 * Any number of processes can leave at once. Each announces it in a register and then reads those of the others, so of any two at
 * least one knows of the other.
 */
export async function leaveFleet(
  store: Store,
  { wiring, logger, withinMs, othersWithinMs }: LeavingPlan,
): Promise<void> {
  const { changes, membership, limits } = wiring
  const { heartbeatMs } = limits
  const { id } = store
  const endsAtMs = performance.now() + (othersWithinMs || withinMs)
  let why = ''
  const failed = (error: unknown): undefined => void (why = errorFrom(error).message)
  let stableSinceMs = performance.now()
  const heardAtMs = new Map<string, number>()
  for (; isNeeded(store, membership.layout); await delay(POLL_BEATS * heartbeatMs)) {
    if (performance.now() >= endsAtMs) {
      return log(
        logger,
        'warn',
        `quorate ${id}: timed out after ${othersWithinMs || withinMs} ms while leaving the fleet: ${why}`,
      )
    }
    const timeoutMs = Math.max(1, Math.ceil(Math.min(endsAtMs - performance.now(), 2 * heartbeatMs)))
    const staying = await stayingMembers(store, wiring, timeoutMs).catch(failed)
    const there = reachedBy(store, wiring)
    for (const { id: other } of store.members()) {
      if (there.includes(other) || !heardAtMs.has(other)) heardAtMs.set(other, performance.now())
    }
    const isUnsure = (other: string): boolean =>
      !there.includes(other) && performance.now() - (heardAtMs.get(other) ?? 0) < ABSENT_BEATS * heartbeatMs
    const next = staying === undefined ? 'wait' : nextLeaveStep(membership.layout, { id, staying })
    const step = typeof next === 'object' && next.kind === 'remove' && isUnsure(next.id) ? 'wait' : next
    if (step === 'close' && performance.now() - stableSinceMs >= STABLE_BEATS * heartbeatMs) return
    if (step !== 'close') stableSinceMs = performance.now()
    if (staying !== undefined) why = waitingFor(store, step)
    // The result shows in the layout.
    if (typeof step === 'object')
      await changes.requestChange(step, 'the members cannot be changed', { timeoutMs }).catch(failed)
  }
}

function waitingFor(store: Store, step: ReturnType<typeof nextLeaveStep>): string {
  if (step === 'close') return 'the members had only just finished changing'
  const busy = store.members().flatMap(({ id, state, joins }) => {
    if (state !== 'reachable') return [`${id} does not respond`]
    return joins === undefined ? [] : [`${id} is ${joins}`]
  })
  return busy.join(', ') || 'the remaining processes have not taken its keys yet'
}

/** Without a majority no change can be agreed, and the data stays where it is. */
function isNeeded(store: Store, layout: ClusterLayout): boolean {
  if (hasLeft(layout, store.id)) return false
  const members = store.members()
  const isThere = (holder: number): boolean => {
    const state = members.find(({ id }) => id === layout.members[holder]?.id)?.state
    return state === 'reachable' || state === 'late'
  }
  const { holders } = layout.now
  return members.length > 1 && 2 * holders.filter((holder) => isThere(holder)).length > holders.length
}

/** Distinguishes the current process of a member from earlier ones under its id. 0 until it has answered. */
function runOf({ coordinator, membership }: Wiring, id: string): number {
  return coordinator.peers.runOf(indexOf(membership, id))
}

function reachedBy(store: Store, wiring: Wiring): readonly string[] {
  const reached = store.members().filter(({ state }) => state === 'reachable' || state === 'late')
  return reached.map(({ id }) => id).filter((id) => runOf(wiring, id) !== 0)
}

async function stayingMembers(store: Store, wiring: Wiring, timeoutMs: number): Promise<readonly string[]> {
  const { heartbeatMs } = wiring.limits
  const leaving = store.map<number>(KEYSPACE, { mode: 'cp' })
  await leaving.set(store.id, runOf(wiring, store.id), { timeoutMs, ttlMs: ANNOUNCED_BEATS * heartbeatMs })
  const others = reachedBy(store, wiring).filter((id) => id !== store.id)
  const announced = await Promise.all(others.map((id) => leaving.get(id, { timeoutMs })))
  const there = reachedBy(store, wiring)
  return others.filter((id, at) => announced[at] !== runOf(wiring, id) && there.includes(id))
}
