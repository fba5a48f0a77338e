/**
 * Writes that several replicas get alike, packed once for all of them.
 *
 * They gather here, and go into the frames of their receivers with one copy for each: at the end of a turn, or before
 * anything else is sent, so that requests leave in the order in which they were made.
 */
import type { Broadcast } from '../../core/protocol/step.ts'
import { ByteWriter } from '../codec/bytes.ts'
import { writeMessage } from '../codec/message-codec.ts'
import { FRAME_BYTES, type Outbox } from './outbox.ts'

const NOBODY: readonly number[] = []

export class Broadcasts {
  readonly #outboxes: ReadonlyMap<number, Outbox>
  readonly #local: number
  readonly #writer = new ByteWriter()
  /** Where the messages begin. */
  readonly #starts: number[] = []
  /** The receivers of all that wait here, when these calls began, and what the clocks told then. */
  #receivers = NOBODY
  #ageMs = 0
  readonly #asOf: number[] = []

  /** @param local the index of the replica in this process, which is no receiver */
  constructor(outboxes: ReadonlyMap<number, Outbox>, local: number) {
    this.#outboxes = outboxes
    this.#local = local
  }

  /** Throws for a message that cannot be packed, and leaves nothing of it. */
  add(broadcast: Broadcast): void {
    const { to, ageMs } = broadcast
    if (ageMs !== this.#ageMs || !areSame(to, this.#receivers)) {
      this.send()
      this.#receivers = to
      this.#ageMs = ageMs
      for (const receiver of to) this.#asOf[receiver] = broadcast.messageTo(receiver).asOf
    }
    const start = this.#writer.length
    try {
      writeMessage(this.#writer, broadcast.messageTo(to[0] as number))
    } catch (error) {
      this.#writer.length = start
      throw error
    }
    this.#starts.push(start)
    if (this.#writer.length >= FRAME_BYTES) this.send()
  }

  /** Puts all that wait here into the frames of their receivers. */
  send(): void {
    if (this.#starts.length > 0) {
      for (const receiver of this.#receivers) {
        if (receiver !== this.#local)
          this.#outboxes.get(receiver)?.addWrites(this.#writer, this.#starts, this.#asOf[receiver] as number)
      }
      this.#writer.reset()
      this.#starts.length = 0
    }
    this.#receivers = NOBODY
  }
}

/** Whether two lists have the same receivers, in whatever order. */
function areSame(one: readonly number[], other: readonly number[]): boolean {
  if (one.length !== other.length) return false
  for (let i = 0; i < one.length; i++) {
    let at = 0
    while (at < other.length && other[at] !== one[i]) at++
    if (at === other.length) return false
  }
  return true
}
