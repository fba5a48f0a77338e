/**
 * What a long transfer shows of itself on a terminal: nothing in the first two seconds, then how far it is.
 */
import type { Output } from './output.ts'

const QUIET_MS = 2_000
const EVERY_MS = 500

export class Progress {
  readonly #output: Output
  readonly #beganAtMs = performance.now()
  #nextAtMs = this.#beganAtMs + QUIET_MS

  constructor(output: Output) {
    this.#output = output
  }

  show(verb: string, entries: number): void {
    const nowMs = performance.now()
    if (nowMs < this.#nextAtMs) return
    this.#nextAtMs = nowMs + EVERY_MS
    const perSecond = Math.round((entries * 1_000) / (nowMs - this.#beganAtMs))
    this.#output.progress(`${verb} ${entries} entries, ${perSecond} a second …`)
  }
}

/** A number of entries, in words. */
export function entryCount(count: number): string {
  return count === 1 ? '1 entry' : `${count} entries`
}
