/** Finishes the work in flight before a node closes. */
import type { QuorateError } from '../../core/base/errors.ts'
import { decided, until } from '../../runtime/system/until.ts'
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
  await until(() => !isNeeded(remainingWork(wiring)), { withinMs })
  wiring.engine.stopReading()
  return decided(() => {
    const left = remainingWork(wiring)
    return (!isNeeded(left) && left.held === 0) || performance.now() >= endsAtMs ? left : undefined
  }, 1)
}

function isNeeded({ calls, hintBytes }: DrainLeft): boolean {
  return calls > 0 || hintBytes > 0
}

export function remainingWork({ engine, coordinator, replica }: Wiring): DrainLeft {
  const { monoMs } = engine.now
  const deliverable = (replica?.hintBytes ?? []).filter((_, owner) => coordinator.peers.usable(owner, monoMs))
  return {
    calls: coordinator.inFlight + engine.unstarted,
    held: engine.held,
    hintBytes: deliverable.reduce((sum, bytes) => sum + bytes, 0),
  }
}
