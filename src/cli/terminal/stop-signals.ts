/** Waits for a reason to stop: Ctrl-C, another signal, or an error. */
import { SAME_SIGNAL_MS } from '../../api/service/running-stores.ts'

export type StopReason = NodeJS.Signals | 'disconnected' | Error

const SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2']

export class StopSignals {
  /** Fulfilled with the first reason. */
  readonly first: Promise<StopReason>
  /** Called with each further signal, to stop without waiting. */
  onHurry: () => void = () => {}
  #resolve: (reason: StopReason) => void = () => {}
  #reason: StopReason | undefined
  #stoppedAtMs = 0

  /** @param ignored signals that the supervisor handles. */
  constructor(ignored: readonly NodeJS.Signals[] = []) {
    this.first = new Promise((resolve) => (this.#resolve = resolve))
    for (const signal of SIGNALS) {
      process.on(signal, () => {
        // `node --report-on-signal` listens for SIGUSR2.
        const isTaken = signal === 'SIGUSR2' && process.listenerCount(signal) > 1
        if (!ignored.includes(signal) && !isTaken) this.stop(signal)
      })
    }
  }

  get seen(): boolean {
    return this.#reason !== undefined
  }

  stop(reason: StopReason): void {
    if (this.#reason !== undefined) {
      const isAnother = performance.now() - this.#stoppedAtMs >= SAME_SIGNAL_MS
      if (isAnother && SIGNALS.includes(reason as NodeJS.Signals)) this.onHurry()
      return
    }
    this.#reason = reason
    this.#stoppedAtMs = performance.now()
    this.#resolve(reason)
  }
}
