/** Finishes the work in flight before a node closes. */
import { setTimeout as delay } from 'node:timers/promises'
import type { QuorateError } from '../../core/base/errors.ts'
import { POLL_MS } from '../../runtime/system/until.ts'
import type { Wiring } from './wiring.ts'

export const DRAIN_MS = 3_000

/** The work that is left during or after a drain. */
export interface DrainLeft {
  /** Calls of this process in flight. */
  readonly calls: number
  /** Responses to other processes that wait for a disk flush. */
  readonly held: number
  /** Bytes of hints for reachable replicas. */
  readonly hintBytes: number
  /** With `discover`: set if the time ran out while the processes that stay still needed the keys of this one. */
  readonly error?: QuorateError
}

/**
 * Refuses new calls, and waits until no work is left or the time is over. Returns what was left.
 *
 * The replica serves other processes until this one no longer needs it. Then it stops reading requests, and finishes those that
 * it has read. So an unanswered request has certainly not been applied here, and its coordinator can turn to another replica.
 */
export async function drain(wiring: Wiring, withinMs: number): Promise<DrainLeft> {
  const endsAtMs = performance.now() + withinMs
  wiring.engine.drain()
  for (;;) {
    const left = remainingWork(wiring)
    const isLate = performance.now() >= endsAtMs
    const isNeeded = left.calls > 0 || left.hintBytes > 0
    if (!isNeeded || isLate) wiring.engine.stopReading()
    if ((!isNeeded && left.held === 0) || isLate) return left
    await delay(isNeeded ? POLL_MS : 1)
  }
}

export function remainingWork({ engine, coordinator, replica }: Wiring): DrainLeft {
  const { monoMs } = engine.now
  const deliverable = (replica?.hintBytes ?? []).filter((_, owner) => coordinator.peers.usable(owner, monoMs))
  return {
    calls: coordinator.inFlight,
    held: engine.held,
    hintBytes: deliverable.reduce((sum, bytes) => sum + bytes, 0),
  }
}
