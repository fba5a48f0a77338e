/** All calls that find a keyspace unopened share its opening, which lasts as long as the most patient of them. */
import { QuorateError } from '../../core/base/errors.ts'
import { performance } from '../../runtime/system/timers.ts'

/** A registration that runs out of time ends within this, and its error says more than that of the call. */
export const REGISTRATION_LAG_MS = 20

export class OpeningDeadline {
  #endsAtMs = -Infinity

  /** A call with this timeout begins to wait. */
  extend(timeoutMs: number): void {
    this.#endsAtMs = Math.max(this.#endsAtMs, performance.now() + timeoutMs - REGISTRATION_LAG_MS)
  }

  /** Runs one step of the opening, which is safe to repeat. If it times out, it runs again with the time that is left. */
  run<T>(step: (timeoutMs: number) => Promise<T>, timeoutMs: number): Promise<T> {
    return step(timeoutMs).catch((error: unknown) => {
      const leftMs = Math.floor(this.#endsAtMs - performance.now())
      const isLate = error instanceof QuorateError && error.code === 'QUORATE_TIMEOUT'
      if (!isLate || leftMs < 1) throw error
      return this.run(step, leftMs)
    })
  }
}
