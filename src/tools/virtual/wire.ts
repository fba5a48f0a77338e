/**
 * One direction of a long or narrow line, such as that between two regions. The connections that use it get equal shares of its
 * bandwidth. There is no slow start and no loss, so it is kinder than a real one.
 */
import type { Scheduler } from './scheduler.ts'

interface Segment {
  leftBytes: number
  readonly onSent: () => void
}

export class Wire {
  /** The time that a segment travels after its last byte was sent. */
  delayMs: number
  /** The bytes that were given to it so far. */
  sentBytes = 0
  readonly #scheduler: Scheduler
  /** By connection: the segments that wait, the oldest first. No list is empty. */
  readonly #queues = new Map<object, [Segment, ...Segment[]]>()
  #bytesPerMs: number
  #advancedAtUs = 0
  /** Counts the wake-ups that were scheduled. Only the latest is valid. */
  #wakeUps = 0

  constructor(
    scheduler: Scheduler,
    { delayMs = 0, bytesPerMs = Infinity }: { readonly delayMs?: number; readonly bytesPerMs?: number } = {},
  ) {
    this.#scheduler = scheduler
    this.delayMs = delayMs
    this.#bytesPerMs = bytesPerMs
  }

  /** 125 are 1 Mbit/s. A change also applies to the bytes that wait. */
  get bytesPerMs(): number {
    return this.#bytesPerMs
  }

  set bytesPerMs(bytesPerMs: number) {
    this.#advance()
    this.#bytesPerMs = bytesPerMs
    this.#schedule()
  }

  /** Calls `onSent` once the bytes have left, after all earlier ones of the connection. */
  send(connection: object, sizeBytes: number, onSent: () => void): void {
    this.sentBytes += sizeBytes
    const segment = { leftBytes: sizeBytes, onSent }
    const queue = this.#queues.get(connection)
    if (queue !== undefined) return void queue.push(segment)
    if (this.#bytesPerMs === Infinity) return onSent()
    this.#advance()
    this.#queues.set(connection, [segment])
    this.#schedule()
  }

  /** Discards the bytes of a connection that still wait. */
  drop(connection: object): void {
    this.#advance()
    this.#queues.delete(connection)
    this.#schedule()
  }

  #advance(): void {
    const passedMs = (this.#scheduler.nowUs - this.#advancedAtUs) / 1_000
    this.#advancedAtUs = this.#scheduler.nowUs
    const shareBytes = this.#bytesPerMs === Infinity ? Infinity : (passedMs * this.#bytesPerMs) / this.#queues.size
    for (const [connection, queue] of this.#queues) {
      const [oldest] = queue
      oldest.leftBytes -= shareBytes
      if (oldest.leftBytes >= 0.5) continue
      if (queue.length === 1) this.#queues.delete(connection)
      else queue.shift()
      oldest.onSent()
    }
  }

  #schedule(): void {
    const wakeUp = ++this.#wakeUps
    if (this.#queues.size === 0) return
    const leastBytes = Math.min(...Array.from(this.#queues.values(), ([oldest]) => oldest.leftBytes))
    const takesUs = Math.ceil((1_000 * leastBytes * this.#queues.size) / this.#bytesPerMs)
    this.#scheduler.at(this.#scheduler.nowUs + takesUs, () => {
      if (wakeUp !== this.#wakeUps) return
      this.#advance()
      this.#schedule()
    })
  }
}
