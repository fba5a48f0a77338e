/**
 * Changes of the members follow each other: a process makes one under a lock of the cluster.
 *
 * A busy process can lose the lock while members still answer. Each step of a change can be repeated, so it then begins again
 * instead of failing.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { CallOptions } from '../calls/call-options.ts'
import type { Lock, LockOptions } from '../leadership/lock.ts'

/** What a change is made under. */
export interface ChangeTurn {
  readonly endsAtMs: number
  /** Higher than that of each change before. */
  readonly token: number
  /** Whether another process may be making a change. */
  readonly isLost: () => boolean
}

export type MemberChange = (turn: ChangeTurn) => Promise<void>

type WithLock = (name: string, work: (lock: Lock) => Promise<void>, options: LockOptions) => Promise<void>

const CHANGE_LOCK = 'quorate.members'
const CHANGE_MS = 10_000

export async function inTurn(withLock: WithLock, change: MemberChange, options: CallOptions): Promise<void> {
  const { signal, timeoutMs = CHANGE_MS } = options
  const endsAtMs = performance.now() + timeoutMs
  for (;;) {
    const leftMs = Math.max(1, Math.ceil(endsAtMs - performance.now()))
    try {
      return await withLock(
        CHANGE_LOCK,
        (lock) => change({ endsAtMs, token: lock.token, isLost: () => lock.signal.aborted }),
        {
          timeoutMs: leftMs,
          ...(signal && { signal }),
        },
      )
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== 'QUORATE_FENCED') throw error
      if (performance.now() < endsAtMs) continue
      const message =
        'another process may be changing the members. Some of them may know this change already: try again'
      throw new QuorateError('QUORATE_UNAVAILABLE', message, { retry: 'safe', cause: error })
    }
  }
}
