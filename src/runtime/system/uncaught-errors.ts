/**
 * Exceptions that belong to no call: they are told, and whatever was under way goes on.
 */
import { errorFrom } from '../../core/base/shape.ts'

/**
 * For exceptions of the application's own listeners: thrown where nothing catches them, as Node does with those of its
 * diagnostics channels. So the program hears of them, and the machines are not stopped half-way.
 */
export function surface(thrown: unknown): void {
  setImmediate(() => {
    throw errorFrom(thrown)
  })
}

const WARN_EVERY_MS = 1_000

/** For unexpected exceptions: a warning of the process, at most one a second, however many there are. */
export class Unforeseen {
  #toldAtMs = -Infinity

  tell(thrown: unknown): void {
    const nowMs = performance.now()
    if (nowMs - this.#toldAtMs < WARN_EVERY_MS) return
    this.#toldAtMs = nowMs
    const { stack, message } = errorFrom(thrown)
    process.emitWarning(
      `an unexpected error was caught, and the input that caused it was dropped: ${stack ?? message}`,
      {
        type: 'QuorateWarning',
      },
    )
  }
}
