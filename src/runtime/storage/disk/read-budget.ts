/** Counts the time for which reads of the disk have blocked the present turn of the event loop. */
import type { DiskReads } from '../storage.ts'
import { setImmediate } from '../../system/timers.ts'

/** The end of one budget and all of the next can fall between two runs of the timers, which then wait 10 ms and one read. */
const BUDGET_MS = 5

export class ReadBudget implements DiskReads {
  isSpent = false
  onRenewed: DiskReads['onRenewed'] = undefined
  readonly isCached: DiskReads['isCached']
  #spentMs = 0
  #isCounting = false
  #isRenewing = false

  constructor(isCached: DiskReads['isCached']) {
    this.isCached = isCached
  }

  spend(ms: number): void {
    this.#spentMs += ms
    this.isSpent = this.#spentMs >= BUDGET_MS
    if (this.#isCounting) return
    this.#isCounting = true
    setImmediate(this.#isRenewing ? this.#renew : this.#renewAfterTimers)
  }

  /** An immediate that was set by a timer or a socket runs in the same turn. */
  readonly #renewAfterTimers = (): void => {
    if (this.isSpent) setImmediate(this.#renew)
    else this.#renew()
  }

  readonly #renew = (): void => {
    this.#spentMs = 0
    this.isSpent = this.#isCounting = false
    this.#isRenewing = true
    this.onRenewed?.()
    this.#isRenewing = false
  }
}
