/**
 * The deadline for the peer's next step in a handshake.
 *
 * Time is counted in polls, between which this process reads its sockets. So a busy or paused process does not time out
 * a peer whose answer is already waiting. The owner calls `advance` after each of the few steps, and `clear` at the
 * end.
 */
import { clearTimeout, setTimeout } from '../system/timers.ts'
const POLLS = 4

export class StepDeadline {
  readonly #pollMs: number
  readonly #passed: () => void
  #polls = 0
  #timer: NodeJS.Timeout | undefined

  constructor(stepMsMax: number, passed: () => void) {
    this.#pollMs = stepMsMax / POLLS
    this.#passed = passed
    this.advance()
  }

  advance(): void {
    clearTimeout(this.#timer)
    this.#polls = 0
    this.#poll()
  }

  clear(): void {
    clearTimeout(this.#timer)
  }

  #poll(): void {
    const next = (): void => (++this.#polls < POLLS ? this.#poll() : this.#passed())
    this.#timer = setTimeout(next, this.#pollMs).unref()
  }
}
