/** Slows the clocks and timers of this process, so that no timeout fires because Callgrind is slow. */
import os from 'node:os'

const TIMER_MS_MAX = 2 ** 31 - 1

export class SlowTime {
  readonly #realMs = performance.now.bind(performance)
  #factor = 1
  /** The real time and the shown time at which the factor was set. */
  #since = { realMs: 0, shownMs: 0 }

  constructor() {
    const originMs = Date.now() - performance.now()
    const uptime = os.uptime()
    performance.now = () => this.#since.shownMs + (this.#realMs() - this.#since.realMs) / this.#factor
    Date.now = () => Math.floor(originMs + performance.now())
    // An uptime that outruns the clock would pass for a suspended machine.
    os.uptime = () => uptime
    for (const name of ['setTimeout', 'setInterval'] as const) {
      const start = globalThis[name] as typeof setTimeout
      Reflect.set(globalThis, name, (run: (...given: unknown[]) => void, ms = 0, ...given: unknown[]) =>
        start(run, Math.min(TIMER_MS_MAX, this.#factor * ms), ...given),
      )
    }
  }

  slowBy(factor: number): void {
    this.#since = { shownMs: performance.now(), realMs: this.#realMs() }
    this.#factor = factor
  }
}
