/**
 * What a long command shows of itself on a terminal: nothing in the first two seconds, then how far it is.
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

/**
 * Tells what `work` waits for, while that takes long. It may be something that only a person can do, so a log gets each reason
 * as well, once.
 */
export async function withReasons<T>(output: Output, why: () => string, work: Promise<T>): Promise<T> {
  const beganAtMs = performance.now()
  const told = new Set<string>()
  const look = setInterval(() => {
    const [tookMs, reason] = [performance.now() - beganAtMs, why()]
    if (tookMs < QUIET_MS || reason === '') return
    if (output.forPerson) output.progress(`waiting for ${Math.round(tookMs / 1_000)} s: ${reason}`)
    else if (!told.has(reason)) output.remark(`waiting: ${reason}`)
    told.add(reason)
  }, EVERY_MS)
  try {
    return await work
  } finally {
    clearInterval(look)
  }
}

/** A number of entries, in words. */
export function entryCount(count: number): string {
  return count === 1 ? '1 entry' : `${count} entries`
}
