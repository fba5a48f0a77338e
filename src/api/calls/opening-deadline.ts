/**
 * All calls that find a keyspace unopened share its opening, which goes on for those that have a `timeoutMs` of their own.
 *
 * A call that has failed stays in memory until the opening ends, so steady traffic must not keep it going through a whole outage.
 * A call therefore prolongs only an opening that is younger than its timeout.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { performance } from '../../runtime/system/timers.ts'

/** A registration that runs out of time ends within this, and its error says more than that of the call. */
export const REGISTRATION_LAG_MS = 20

/** One step of an opening, which is safe to repeat. */
type Step<T> = (timeoutMs: number, signal?: AbortSignal) => Promise<T>

interface WaitingCall {
  readonly number: number
  readonly startedAtMs: number
  readonly timeoutMs: number
}

/** The start of a step's first run, and the deadline of its last. */
interface StepTimes {
  readonly startedAtMs: number
  readonly dueAtMs: number
}

/** A step that runs again. */
interface Repeat {
  /** Those of its first run. */
  readonly startedAtMs: number
  readonly failure: QuorateError
  readonly controller: AbortController
  /** The number of waiting calls that prolong it. */
  calls: number
}

export class OpeningDeadline {
  readonly #waiting = new Set<WaitingCall>()
  readonly #repeats = new Set<Repeat>()
  #calls = 0
  #overdue: PromiseWithResolvers<never> | undefined

  /** Why the opening has outlasted its usual time, if it has. */
  get failure(): QuorateError | undefined {
    return this.#repeats.values().next().value?.failure
  }

  /** Returns what tells whether a call with a `timeoutMs` of its own, that has begun from now on, still waits. */
  fromNow(): () => boolean {
    const earlier = this.#calls
    return () => this.#waiting.values().some(({ number }) => number > earlier)
  }

  /** Settles as `ended` does, but rejects if a step has to run again before that. */
  inUsualTime(ended: Promise<unknown>): Promise<unknown> {
    return Promise.race([ended, (this.#overdue ??= Promise.withResolvers()).promise])
  }

  /** A call with this timeout begins to wait. It calls the result when it has stopped waiting. */
  extend(timeoutMs: number): () => void {
    const call = { number: ++this.#calls, startedAtMs: performance.now(), timeoutMs }
    this.#waiting.add(call)
    for (const repeat of this.#repeats) if (prolongs(call, repeat.startedAtMs)) repeat.calls++
    return () => {
      this.#waiting.delete(call)
      for (const repeat of this.#repeats)
        if (prolongs(call, repeat.startedAtMs) && --repeat.calls === 0) repeat.controller.abort()
    }
  }

  /** Runs a step. If its time runs out, it runs again with the time that the waiting calls have left. */
  run<T>(step: Step<T>, timeoutMs: number): Promise<T> {
    const startedAtMs = performance.now()
    return step(timeoutMs).catch((error: unknown) =>
      this.#repeat(step, { startedAtMs, dueAtMs: startedAtMs + timeoutMs }, error),
    )
  }

  async #repeat<T>(step: Step<T>, { startedAtMs, dueAtMs }: StepTimes, failure: unknown): Promise<T> {
    const calls = [...this.#waiting].filter((call) => prolongs(call, startedAtMs))
    const leftMs = calls.reduce((most, call) => Math.max(most, timeLeftOf(call)), 0)
    if (!(failure instanceof QuorateError) || !hasRunOut(failure, dueAtMs) || leftMs < 1) throw failure
    const repeat = { startedAtMs, failure, controller: new AbortController(), calls: calls.length }
    const { signal } = repeat.controller
    this.#repeats.add(repeat)
    this.#overdue?.reject(failure)
    this.#overdue = undefined
    const times = { startedAtMs, dueAtMs: performance.now() + leftMs }
    return step(leftMs, signal)
      .finally(() => this.#repeats.delete(repeat))
      .catch((error: unknown) => this.#repeat(step, times, signal.aborted ? failure : error))
  }
}

/** A step that waits for links until its deadline fails as unavailable. */
function hasRunOut({ code }: QuorateError, dueAtMs: number): boolean {
  return code === 'QUORATE_TIMEOUT' || (code === 'QUORATE_UNAVAILABLE' && performance.now() >= dueAtMs)
}

function prolongs(call: WaitingCall, stepStartedAtMs: number): boolean {
  return call.startedAtMs - stepStartedAtMs < call.timeoutMs
}

/** The time that a step has, if it is to end before the call does. */
function timeLeftOf({ startedAtMs, timeoutMs }: WaitingCall): number {
  return Math.floor(startedAtMs + timeoutMs - REGISTRATION_LAG_MS - performance.now())
}
