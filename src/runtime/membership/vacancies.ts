/**
 * Tracks which replica slots are vacant for a discovering process: their own process has closed gracefully, or has been silent
 * for a while. The members still have to agree to a replacement (replacement-keeper.ts).
 */

const OPENING_MS = 10_000

export class Vacancies {
  readonly #freeAfterMs: number
  /** By replica: the time of its last message. -Infinity after a graceful close. */
  readonly #heardAtMs: number[]

  /** Replicas that have not started yet are waited for as well. With `freeAfterMs` 0 a slot is vacant at once. */
  constructor({
    replicas,
    freeAfterMs,
    nowMs,
  }: {
    readonly replicas: number
    readonly freeAfterMs: number
    readonly nowMs: number
  }) {
    this.#freeAfterMs = freeAfterMs
    this.#heardAtMs = Array.from({ length: replicas }, () => nowMs)
  }

  heard(replica: number, nowMs: number): void {
    this.#heardAtMs[replica] = nowMs
  }

  /** A new member first opens its storage, and is dialed with backoff, so its silence counts from later on. */
  added(replica: number, nowMs: number): void {
    this.#heardAtMs[replica] = this.#freeAfterMs === 0 ? nowMs : nowMs + OPENING_MS
  }

  saidGoodbye(replica: number): void {
    this.#heardAtMs[replica] = -Infinity
  }

  hasSaidGoodbye(replica: number): boolean {
    return this.#heardAtMs[replica] === -Infinity
  }

  isFree(replica: number, nowMs: number): boolean {
    return nowMs - (this.#heardAtMs[replica] as number) >= this.#freeAfterMs
  }
}
