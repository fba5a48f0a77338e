/**
 * The one way in which tests repeat a call that has failed: within a budget for the whole test, and only after errors that
 * say what they are. It is for real processes, which a busy machine can stall. In virtual time a call has to succeed.
 */
import type { QuorateError } from '../../src/index.ts'

const PAUSE_MS = 500
const PASSING = new Set(['QUORATE_UNAVAILABLE', 'QUORATE_TIMEOUT', 'QUORATE_NOT_LEADER', 'QUORATE_PREEMPTED'])

export class Retries {
  /** The errors after which a call was repeated. */
  readonly errors: string[] = []
  readonly #countMax: number
  readonly #mayRepeat: (error: QuorateError) => boolean

  constructor(countMax: number, mayRepeat = ({ code }: QuorateError): boolean => PASSING.has(code)) {
    this.#countMax = countMax
    this.#mayRepeat = mayRepeat
  }

  /** Fails with all errors so far when the budget is spent. */
  async of<Result>(call: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (!this.#mayRepeat(error as QuorateError)) throw error
        if (this.errors.push(String(error)) > this.#countMax) {
          throw new Error(`more than ${this.#countMax} calls failed:\n${this.errors.join('\n')}`, { cause: error })
        }
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    }
  }
}
