/** The lowest of the values of the last one to two spans of time, in constant memory. */
export class RecentMinimum {
  readonly #spanMs: number
  #current = Infinity
  #before = Infinity
  #endsAtMs = -Infinity

  constructor(spanMs: number) {
    this.#spanMs = spanMs
  }

  add(value: number, nowMs: number): void {
    this.#advance(nowMs)
    this.#current = Math.min(this.#current, value)
  }

  /** `Infinity` if there was no value in that time. */
  at(nowMs: number): number {
    this.#advance(nowMs)
    return Math.min(this.#current, this.#before)
  }

  #advance(nowMs: number): void {
    if (nowMs < this.#endsAtMs) return
    const isNext = nowMs < this.#endsAtMs + this.#spanMs
    this.#before = isNext ? this.#current : Infinity
    this.#current = Infinity
    this.#endsAtMs = (isNext ? this.#endsAtMs : nowMs) + this.#spanMs
  }
}
