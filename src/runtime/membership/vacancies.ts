/**
 * Whether the place of a replica is free for another process that is just looking for one: its own has said goodbye, or has
 * been silent for a while. Whether it can be replaced at all is for the members to agree (succession-keeper.ts).
 */

const OPENING_MS = 10_000

export class Silences {
  readonly #freeAfterMs: number
  /** By replica: when it was heard last. -Infinity after a goodbye. */
  readonly #heardAtMs: number[]

  /** Replicas that have not started yet are waited for as well. With `freeAfterMs` 0 a place is free at once. */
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

  /** One that was just added opens its storage first, and is dialed with pauses: its silence begins later. */
  added(replica: number, nowMs: number): void {
    this.#heardAtMs[replica] = this.#freeAfterMs === 0 ? nowMs : nowMs + OPENING_MS
  }

  saidGoodbye(replica: number): void {
    this.#heardAtMs[replica] = -Infinity
  }

  isFree(replica: number, nowMs: number): boolean {
    return nowMs - (this.#heardAtMs[replica] as number) >= this.#freeAfterMs
  }
}
