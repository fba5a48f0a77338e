/** Lets the code that has opened a store release what it holds for it, such as the lock of a folder, however the store ends. */
export class CloseHooks {
  /** Each is called when the store begins to close, possibly twice. `closed` resolves once all is over, and never rejects. */
  readonly onClosing: ((closed: Promise<void>) => void)[] = []
  /** Each is awaited once, in turn, after the store has closed, even if an earlier step has failed. */
  readonly onClosed: (() => Promise<void> | void)[] = []

  /** Runs the hooks around the closing of the store itself. A store can fail as it opens, so later calls run later hooks. */
  around(closing: Promise<void>): Promise<void> {
    const closed = this.#releaseAfter(() => closing)
    for (const hook of this.onClosing) hook(closed.catch(() => {}))
    return closed
  }

  async #releaseAfter(step: () => Promise<void> | void): Promise<void> {
    try {
      await step()
    } finally {
      const next = this.onClosed.shift()
      if (next !== undefined) await this.#releaseAfter(next)
    }
  }
}
