/**
 * Waiting, before a node closes, for what would otherwise be cut off.
 */
import type { Engine } from '../../runtime/engine.ts'
import type { Store } from './store.ts'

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
  store: Pick<Store, 'id' | 'status'>,
  { heartbeatMs, withinMs }: { readonly heartbeatMs: number; readonly withinMs: number },
): Promise<void> {
  const endsAtMs = performance.now() + withinMs
  let sinceMs = performance.now()
  for (let nowMs = sinceMs; nowMs < endsAtMs && nowMs - sinceMs < 2 * heartbeatMs; nowMs = performance.now()) {
    const { [store.id]: _own, ...others } = store.status().replicas
    const serve = Object.values(others).every(({ state, refuses }) => state === 'reachable' && refuses.length === 0)
    if (!serve) sinceMs = nowMs
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS))
  }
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
