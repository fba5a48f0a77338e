/**
 * Waiting, before a node closes, for what would otherwise be cut off.
 */
import type { Engine } from '../../runtime/engine.ts'
import { setTimeout as delay } from 'node:timers/promises'
import { QuorateError } from '../../core/base/errors.ts'
import { hasRole } from '../../core/model/membership/layout.ts'
import { indexOf, type Membership } from '../../core/model/membership/membership.ts'
import type { MemberChanges } from '../members/member-changes.ts'
import type { Store } from './store.ts'
import type { ClusterMember } from '../members/members.ts'

export const DRAIN_MS = 3_000
const LOOK_MS = 10

/** What is not done yet, or was not when the time was over. */
export interface DrainLeft {
  /** Calls of this process in flight. */
  readonly calls: number
  /** Answers to others that wait for the disk. */
  readonly held: number
  /** Bytes that are kept for replicas that can be reached. */
  readonly hintBytes: number
}

/**
 * Waits until all other replicas serve, or the time is over. A replica tells what it refuses only after a heartbeat, so they have to
 * serve for two without a break.
 */
export async function othersServe(
  store: Pick<Store, 'id' | 'members'>,
  { heartbeatMs, withinMs }: { readonly heartbeatMs: number; readonly withinMs: number },
): Promise<void> {
  const endsAtMs = performance.now() + withinMs
  let sinceMs = performance.now()
  for (let nowMs = sinceMs; nowMs < endsAtMs && nowMs - sinceMs < 2 * heartbeatMs; nowMs = performance.now()) {
    if (notServing(store).length > 0) sinceMs = nowMs
    await delay(LOOK_MS)
  }
}

function notServing(store: Pick<Store, 'id' | 'members'>): readonly ClusterMember[] {
  return store.members().filter(({ id, state, refuses, spare, joins }) => {
    return id !== store.id && spare !== true && joins !== 'copying' && (state !== 'reachable' || refuses.length > 0)
  })
}

export interface HandOverPlan {
  readonly changes: MemberChanges
  readonly membership: Membership
  readonly isDurable: boolean
  readonly heartbeatMs: number
  readonly withinMs: number
  readonly othersWithinMs: number
}

/** Processes in memory go one at a time: each holds this lock until it has closed. */
const TURN_LOCK = 'quorate.drain'

/**
 * Waits until a process without an id can go: a spare one has its keys, or all others serve. Without `othersWithinMs` it waits only
 * for what is under way.
 */
export async function handOver(store: Store, plan: HandOverPlan): Promise<void> {
  const { changes, membership, isDurable, heartbeatMs, withinMs, othersWithinMs } = plan
  const { id } = store
  const endsAtMs = performance.now() + (othersWithinMs || withinMs)
  const leftMs = (): number => Math.max(1, Math.ceil(endsAtMs - performance.now()))
  let hasTurn = isDurable
  const holdsTurn = (): Promise<never> => new Promise(() => (hasTurn = true))
  if (!hasTurn) store.withLock(TURN_LOCK, holdsTurn, { timeoutMs: leftMs() }).catch(() => {})
  let calmSinceMs = performance.now()
  for (; performance.now() < endsAtMs; await delay(LOOK_MS)) {
    const { layout } = membership
    const member = indexOf(layout, id)
    const isLeaving = layout.members[member]?.isLeaving !== undefined
    const holds = hasRole(layout, member)
    if (member < 0 || (isLeaving && !holds)) return
    if (!isLeaving && (!layout.target.includes(id) || changes.hasSpare)) {
      const isGranted = await changes
        .wish({ kind: 'hand-over', id }, id, { timeoutMs: Math.min(leftMs(), heartbeatMs) })
        .then(
          () => true,
          () => false,
        )
      if (!holds && !isGranted) return
    }
    const away = notServing(store)
    const awaited = away.filter(({ state }) => othersWithinMs > 0 || state === 'reachable')
    if (awaited.length > 0 || isLeaving || changes.hasSpare || (!hasTurn && away.length === 0))
      calmSinceMs = performance.now()
    else if (performance.now() - calmSinceMs >= (othersWithinMs > 0 ? 2 * heartbeatMs : 0)) return
  }
}

/** Why acknowledged writes may go with a replica in memory that closes now. */
export function dangerOfClosing(
  store: Pick<Store, 'id' | 'members'>,
  { layout }: Membership,
): QuorateError | undefined {
  const others = notServing(store).map(({ id }) => id)
  if (others.length === 0 || !hasRole(layout, indexOf(layout, store.id))) return undefined
  const message =
    `replica ${store.id} closes although no other process has taken its keys, and ${others.join(', ')} cannot serve them: ` +
    'its data is in memory, so acknowledged writes may be lost'
  return new QuorateError('QUORATE_UNAVAILABLE', message)
}

/**
 * Takes no more calls from now on, and waits until nothing is left or the time is over. Gives what was left last.
 *
 * The replica serves others until this process needs it no longer. Then it reads no more requests, and finishes those that it
 * has read. So a request without an answer has certainly not happened here, and its coordinator turns to another replica.
 */
export async function drain(engine: Engine, left: () => DrainLeft, withinMs: number): Promise<DrainLeft> {
  const endsAtMs = performance.now() + withinMs
  engine.drain()
  for (;;) {
    const now = left()
    const isLate = performance.now() >= endsAtMs
    const isNeeded = now.calls > 0 || now.hintBytes > 0
    if (!isNeeded || isLate) engine.stopReading()
    if ((!isNeeded && now.held === 0) || isLate) return now
    await new Promise((resolve) => setTimeout(resolve, isNeeded ? LOOK_MS : 1))
  }
}
