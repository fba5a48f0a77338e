/** Reports exceptions that belong to no call, without interrupting the work in progress. */
import { QuorateError } from '../../core/base/errors.ts'
import type { Violation } from '../../core/base/invariant.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { emitWarning } from './log-output.ts'
import { performance, setImmediate } from './timers.ts'

/**
 * Rethrows an exception of an application's listener as an uncaught one, as Node does for diagnostics channels. So the
 * application sees it, and the state machines are not interrupted.
 */
export function reportUncaught(thrown: unknown): void {
  setImmediate(() => {
    throw errorFrom(thrown)
  })
}

/** The error with which a store stops. */
export function violated(cause: Violation): QuorateError {
  return new QuorateError('QUORATE_INVARIANT', `this store stops: ${cause.message}`, { outcome: 'unknown', cause })
}

const WARN_EVERY_MS = 1_000

/** Emits a process warning for unexpected exceptions, at most one a second. */
export class UnexpectedErrors {
  #warnedAtMs = -Infinity

  warn(thrown: unknown): void {
    const nowMs = performance.now()
    if (nowMs - this.#warnedAtMs < WARN_EVERY_MS) return
    this.#warnedAtMs = nowMs
    const { stack, message } = errorFrom(thrown)
    emitWarning(`an unexpected error was caught, and the input that caused it was dropped: ${stack ?? message}`, {
      type: 'QuorateWarning',
    })
  }
}
