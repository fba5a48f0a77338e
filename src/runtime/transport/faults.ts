/**
 * Fault injection between members on one machine: cut and delayed directions, for local clusters and tests.
 *
 * A rule applies where frames are sent, on dialed and accepted links alike, so a process's rules affect only its own
 * sending. A cut looks like silence: the sockets stay open, and a new connection hangs in its handshake until the
 * deadline.
 */
import { clearTimeout, performance, setTimeout } from '../system/timers.ts'

/** Sender and receiver, by id. */
export interface Direction {
  readonly from: string
  readonly to: string
}

interface Rule {
  cut: boolean
  delayMs: number
}

/** The rules in force. One object may serve all members of a process. */
export class LinkFaults {
  readonly #rules = new Map<string, Map<string, Rule>>()

  /** Drops all frames in this direction from now on. */
  cut(direction: Direction): void {
    this.#rule(direction).cut = true
  }

  /** Delays all frames in this direction, in order; 0 ends the delay. */
  delay({ from, to, ms }: Direction & { readonly ms: number }): void {
    this.#rule({ from, to }).delayMs = ms
  }

  /** Removes all faults. Delayed frames are sent soon. */
  clear(): void {
    this.#rules.clear()
  }

  /** Whether there is no rule at all: the usual case, and the one that costs nothing. */
  get quiet(): boolean {
    return this.#rules.size === 0
  }

  isCut({ from, to }: Direction): boolean {
    return this.#rules.get(from)?.get(to)?.cut === true
  }

  delayMs({ from, to }: Direction): number {
    return this.#rules.get(from)?.get(to)?.delayMs ?? 0
  }

  #rule({ from, to }: Direction): Rule {
    const rules = this.#rules.get(from) ?? new Map<string, Rule>()
    const rule = rules.get(to) ?? { cut: false, delayMs: 0 }
    this.#rules.set(from, rules.set(to, rule))
    return rule
  }
}

/** The poll interval for delayed frames, so that they do not wait out the delay of a cleared rule. */
const POLL_MS = 50

type FrameSink = (frame: Uint8Array) => void

/** The send side of one link, with the faults applied. The caller closes it with the link. */
export class FaultyOutlet {
  readonly #faults: LinkFaults
  readonly #from: string
  readonly #write: FrameSink
  readonly #held: { readonly frame: Uint8Array; readonly sentAt: number; readonly write: FrameSink }[] = []
  #heldBytes = 0
  #timer: NodeJS.Timeout | undefined
  /** The peer's id. No rule applies until it is known. */
  to: string | undefined

  constructor(options: { readonly faults: LinkFaults; readonly from: string; readonly write: FrameSink }) {
    this.#faults = options.faults
    this.#from = options.from
    this.#write = options.write
  }

  /** Bytes that are held back. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  get isCut(): boolean {
    return this.to !== undefined && this.#faults.isCut({ from: this.#from, to: this.to })
  }

  /** Whether a frame would be written at once. */
  get isClear(): boolean {
    if (this.#held.length > 0) return false
    if (this.to === undefined || this.#faults.quiet) return true
    return !this.isCut && this.#faults.delayMs({ from: this.#from, to: this.to }) === 0
  }

  send(frame: Uint8Array, write: FrameSink = this.#write): void {
    if (this.isClear) return write(frame)
    this.#held.push({ frame, sentAt: performance.now(), write })
    this.#heldBytes += frame.length
    this.#release()
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#held.length = 0
    this.#heldBytes = 0
  }

  /** Releases the frames that are due under the current rules, so a cut also drops frames in transit. */
  #release(): void {
    clearTimeout(this.#timer)
    const now = performance.now()
    const delayMs = this.to === undefined ? 0 : this.#faults.delayMs({ from: this.#from, to: this.to })
    const cut = this.isCut
    let released = 0
    for (const { frame, sentAt, write } of this.#held) {
      if (sentAt + delayMs > now) break
      released++
      this.#heldBytes -= frame.length
      if (!cut) write(frame)
    }
    this.#held.splice(0, released)
    const next = this.#held[0]
    if (next === undefined) return
    this.#timer = setTimeout(() => this.#release(), Math.min(POLL_MS, Math.max(1, next.sentAt + delayMs - now)))
    this.#timer.unref()
  }
}
