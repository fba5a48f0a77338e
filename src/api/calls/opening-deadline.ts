/** All calls that find a keyspace unopened share its opening, which lasts as long as the most patient of them waits. */
import { QuorateError } from '../../core/base/errors.ts'
import { performance } from '../../runtime/system/timers.ts'

/** A registration that runs out of time ends within this, and its error says more than that of the call. */
export const REGISTRATION_LAG_MS = 20

/** One step of an opening, which is safe to repeat. */
type Step<T> = (timeoutMs: number, signal?: AbortSignal) => Promise<T>

export class OpeningDeadline {
  /** The waiting calls that have a `timeoutMs` of their own. */
  readonly #waiting = new Set<{ readonly endsAtMs: number }>()
  /** The steps that run again for those calls, each with the error of its first run. */
  readonly #repeats = new Map<AbortController, QuorateError>()

  /** Why the opening has outlasted its usual time, if it has. */
  get failure(): QuorateError | undefined {
    return this.#repeats.values().next().value
  }

  /** A call with this timeout begins to wait. It calls the result when it has stopped waiting. */
  extend(timeoutMs: number): () => void {
    const call = { endsAtMs: performance.now() + timeoutMs - REGISTRATION_LAG_MS }
    this.#waiting.add(call)
    return () => {
      this.#waiting.delete(call)
      if (this.#waiting.size === 0) for (const repeat of this.#repeats.keys()) repeat.abort()
    }
  }

  /** Runs a step. If it times out, it runs again with the time that the waiting calls have left. */
  run<T>(step: Step<T>, timeoutMs: number): Promise<T> {
    return step(timeoutMs).catch((error: unknown) => this.#repeat(step, error))
  }

  async #repeat<T>(step: Step<T>, failure: unknown): Promise<T> {
    const endsAtMs = this.#waiting.values().reduce((latest, call) => Math.max(latest, call.endsAtMs), -Infinity)
    const leftMs = Math.floor(endsAtMs - performance.now())
    if (!(failure instanceof QuorateError) || failure.code !== 'QUORATE_TIMEOUT' || leftMs < 1) throw failure
    const repeat = new AbortController()
    this.#repeats.set(repeat, failure)
    return step(leftMs, repeat.signal)
      .finally(() => this.#repeats.delete(repeat))
      .catch((error: unknown) => this.#repeat(step, repeat.signal.aborted ? failure : error))
  }
}
