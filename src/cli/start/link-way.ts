/**
 * One direction of the link between two replica processes: open, slow, or cut.
 *
 * A cut loses no data and closes no connection. Bytes and the end of a connection are held back until the link is healed, as if
 * TCP retransmitted them. Beyond a limit the proxy stops reading, so the sender gets backpressure.
 */
import type { Socket } from 'node:net'

/** The bytes that one connection buffers before its sender is paused. */
const HELD_BYTES_MAX = 1 << 20

export interface Condition {
  readonly isCut: boolean
  /** The added latency; 0 for none. */
  readonly delayMs: number
}

export const OPEN: Condition = { isCut: false, delayMs: 0 }

export class Way {
  readonly from: string
  readonly to: string
  /** Bytes forwarded since the start. */
  passedBytes = 0
  #condition: Condition = OPEN
  readonly #streams = new Set<Stream>()

  constructor({ from, to }: { readonly from: string; readonly to: string }) {
    this.from = from
    this.to = to
  }

  get condition(): Condition {
    return this.#condition
  }

  set condition(condition: Condition) {
    this.#condition = condition
    for (const stream of this.#streams) stream.flow()
  }

  /** Bytes held back by a cut or a delay. */
  get heldBytes(): number {
    let bytes = 0
    for (const stream of this.#streams) bytes += stream.heldBytes
    return bytes
  }

  /** The sender's machine is gone, and with it all that TCP would have retransmitted. */
  loseSender(): void {
    for (const stream of this.#streams) stream.lose()
  }

  /** Forwards the data of one socket to another, until it ends. */
  carry(sender: Socket, receiver: Socket): void {
    const stream = new Stream(this, { sender, receiver, done: () => this.#streams.delete(stream) })
    this.#streams.add(stream)
  }
}

interface Ends {
  readonly sender: Socket
  readonly receiver: Socket
  readonly done: () => void
}

class Stream {
  heldBytes = 0
  readonly #way: Way
  readonly #ends: Ends
  readonly #held: { readonly bytes: Buffer; readonly dueAtMs: number }[] = []
  #timer: NodeJS.Timeout | undefined
  /** The sender has closed. */
  #isOver = false
  readonly #onData = (bytes: Buffer): void => this.#hold(bytes)

  constructor(way: Way, ends: Ends) {
    const { sender, receiver } = ends
    this.#way = way
    this.#ends = ends
    sender.on('data', this.#onData)
    sender.on('error', () => {})
    sender.once('close', () => {
      this.#isOver = true
      this.flow()
    })
    receiver.on('drain', () => this.flow())
    receiver.once('close', () => this.#end())
  }

  /** Forwards the bytes that are due. */
  readonly flow = (): void => {
    clearTimeout(this.#timer)
    const { sender, receiver } = this.#ends
    if (this.#way.condition.isCut) return
    for (let next = this.#held[0]; next !== undefined && !receiver.writableNeedDrain; next = this.#held[0]) {
      const waitMs = next.dueAtMs - performance.now()
      if (waitMs > 0) {
        this.#timer = setTimeout(this.flow, Math.ceil(waitMs))
        return
      }
      this.#held.shift()
      this.heldBytes -= next.bytes.length
      this.#way.passedBytes += next.bytes.length
      receiver.write(next.bytes)
    }
    if (this.#held.length > 0) return
    if (this.#isOver) receiver.destroySoon()
    else if (sender.isPaused()) sender.resume()
  }

  /** Discards what is held, and what has yet to be read. */
  lose(): void {
    this.#ends.sender.off('data', this.#onData).resume()
    this.#discard()
    this.flow()
  }

  #hold(bytes: Buffer): void {
    const { delayMs } = this.#way.condition
    this.#held.push({ bytes, dueAtMs: delayMs === 0 ? 0 : performance.now() + delayMs })
    this.heldBytes += bytes.length
    if (this.heldBytes > HELD_BYTES_MAX) this.#ends.sender.pause()
    this.flow()
  }

  #discard(): void {
    clearTimeout(this.#timer)
    this.#held.length = 0
    this.heldBytes = 0
  }

  #end(): void {
    this.#discard()
    this.#ends.done()
  }
}
