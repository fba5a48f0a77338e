/**
 * Looks for the keyspace of a handle that names no registered option, since its reads must not create one.
 *
 * Reads share look-ups, but a read is told that the keyspace is absent only by one that began after it, or within its `maxStaleMs`.
 */
import type { Receipt } from '../../core/requests/receipt.ts'
import { inBackground } from '../../runtime/async-context.ts'

/** The pauses between the look-ups of watchers double from the first to the second. */
const PAUSE_MS_MIN = 25
const PAUSE_MS_MAX = 400

export class KeyspaceFinder {
  readonly #lookUp: () => Promise<Receipt | undefined>
  #running: Promise<Receipt | undefined> | undefined
  #next: Promise<Receipt | undefined> | undefined
  #last: { readonly absence: Receipt; readonly beganAtMs: number } | undefined
  #creations = 0
  #pauseMs = PAUSE_MS_MIN
  #pause: Promise<void> | undefined
  #wake: (() => void) | undefined

  /** @param lookUp opens the keyspace if it is registered, and otherwise resolves to the receipt of its absence */
  constructor(lookUp: () => Promise<Receipt | undefined>) {
    this.#lookUp = lookUp
  }

  /** Resolves as `lookUp` does. */
  absence(maxStaleMs = 0): Promise<Receipt | undefined> {
    const last = this.#last
    const staleMs = last === undefined ? Infinity : performance.now() - last.beganAtMs
    if (staleMs < maxStaleMs) return Promise.resolve(last?.absence.shared({ staleMs, waitedMs: 0 }))
    if (this.#running === undefined) return (this.#running = inBackground(() => this.#run()))
    return (this.#next ??= this.#running.then((absence) => absence && this.absence()))
  }

  /** Resolves when watchers are to look again. */
  pause(): Promise<void> {
    return (this.#pause ??= inBackground(
      () =>
        new Promise((resolve) => {
          const timer = setTimeout(() => this.#wake?.(), this.#pauseMs)
          this.#pauseMs = Math.min(PAUSE_MS_MAX, 2 * this.#pauseMs)
          this.#wake = () => {
            clearTimeout(timer)
            this.#pause = this.#wake = undefined
            resolve()
          }
        }),
    ))
  }

  /** A handle of this process has opened the keyspace. */
  created(): void {
    this.#creations++
    this.#last = undefined
    this.#wake?.()
  }

  async #run(): Promise<Receipt | undefined> {
    const [beganAtMs, creations] = [performance.now(), this.#creations]
    try {
      const absence = await this.#lookUp()
      if (creations === this.#creations) this.#last = absence && { absence, beganAtMs }
      return absence
    } finally {
      this.#running = this.#next = undefined
    }
  }
}
