/**
 * The pace of a copy: how many bytes a session, a push or an offer may have in flight to one replica.
 *
 * Each answer shows the rate at which the link has delivered since its request. The window follows that rate times a target delay,
 * which on a long link is half as long again as its shortest round trip. So it grows while answers come sooner, and a copy fills a link of any
 * length with a short queue. Copies that share a line see the same queue, and need not know of each other. The rule is that of FAST
 * TCP, with the delivery rate of BBR.
 */
import { LinkEstimate } from './link-estimate.ts'

export interface CopyWindowConfig {
  /** The estimate is replaced when another member takes the index. By default nothing is known of the link. */
  readonly link?: (() => LinkEstimate | undefined) | undefined
  /** 4 MiB by default. With 0, one request is in flight at a time. */
  readonly sizeBytesMax?: number | undefined
  /** An urgent copy sends larger messages, which cost less processor time and hold calls up for longer. */
  readonly isUrgent?: boolean
}

/** A request in flight. */
export interface Flight {
  readonly sizeBytes: number
  readonly sentAtMs: number
  /** The bytes that had been delivered when it was sent. */
  readonly deliveredBytes: number
}

const WINDOW_BYTES = { min: 65_536, max: 4 * 1024 * 1024 } as const
const MESSAGE_BYTES = { min: 16_384, max: 65_536 } as const
export const URGENT_MESSAGE_BYTES = 524_288
const MESSAGES = 8
/** The delay that a copy may add to a short link: the least, and the most if a single request takes long to send or to store. */
const QUEUE_MS = { min: 25, max: 100 } as const
const UNKNOWN = new LinkEstimate()

export class CopyWindow {
  readonly isUrgent: boolean
  readonly #link: CopyWindowConfig['link']
  readonly #sizeBytesMax: number
  #sizeBytes: number
  #flyingBytes = 0
  #deliveredBytes = 0
  #wasBusy = false
  #emptiedAtMs = -Infinity
  /** The quickest answer among the largest requests. */
  #quickest = { sizeBytes: 0, tookMs: 0 }

  constructor({ link, sizeBytesMax = Infinity, isUrgent = false }: CopyWindowConfig = {}) {
    this.isUrgent = isUrgent
    this.#link = link
    this.#sizeBytesMax = Math.min(WINDOW_BYTES.max, sizeBytesMax)
    this.#sizeBytes = Math.min(WINDOW_BYTES.min, sizeBytesMax)
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** The size to aim at for one message. A single record may exceed it. */
  get messageBytes(): number {
    if (this.#sizeBytes === 0) return MESSAGE_BYTES.max
    const most = this.isUrgent ? URGENT_MESSAGE_BYTES : MESSAGE_BYTES.max
    return Math.min(most, Math.max(MESSAGE_BYTES.min, Math.floor(this.#sizeBytes / MESSAGES)))
  }

  /** Whether another request may begin, beside the bytes of those that the caller is still preparing. */
  hasRoom(reservedBytes = 0): boolean {
    return this.#flyingBytes + reservedBytes < Math.max(1, this.#sizeBytes)
  }

  /** `sizeBytes` is a whole number, and includes the expected answer. The caller ends each flight once. */
  sent(sizeBytes: number, sentAtMs: number): Flight {
    this.#flyingBytes += sizeBytes
    return { sizeBytes, sentAtMs, deliveredBytes: this.#deliveredBytes }
  }

  /** Ends a flight whose request and answer had `sizeBytes` together. */
  answered(flight: Flight, nowMs: number, sizeBytes: number = flight.sizeBytes): void {
    const tookMs = Math.max(1, nowMs - flight.sentAtMs)
    this.abandoned(flight)
    this.#deliveredBytes += sizeBytes
    if (sizeBytes > 2 * this.#quickest.sizeBytes) this.#quickest = { sizeBytes, tookMs }
    else if (2 * sizeBytes >= this.#quickest.sizeBytes) this.#quickest.tookMs = Math.min(this.#quickest.tookMs, tookMs)
    const [before, targetMs] = [this.#sizeBytes, this.#targetMs]
    const fitting = ((this.#deliveredBytes - flight.deliveredBytes) / tookMs) * targetMs
    // A quick answer at a low rate only shows that there was little to send.
    const [least, most] = tookMs <= targetMs ? [before, before + sizeBytes] : [before - sizeBytes, before]
    this.#sizeBytes = Math.min(this.#sizeBytesMax, Math.max(WINDOW_BYTES.min, least, Math.min(most, fitting)))
  }

  /** Ends a flight that says nothing of the link. */
  abandoned({ sizeBytes }: Flight): void {
    this.#flyingBytes -= sizeBytes
  }

  /** Whether a request without an answer cannot be waiting in a queue of the link. */
  isLost(sentAtMs: number, nowMs: number): boolean {
    const link = this.#link?.() ?? UNKNOWN
    // When the queues have just emptied, the end of a large message is still on its way.
    const isBusy = link.congestion.lagMs > 0 || link.congestion.isReceiving
    if (this.#wasBusy && !isBusy) this.#emptiedAtMs = nowMs
    this.#wasBusy = isBusy
    return link.isLost(Math.max(sentAtMs + this.#quickest.tookMs, this.#emptiedAtMs), nowMs)
  }

  get #targetMs(): number {
    const { leastMs } = this.#link?.() ?? UNKNOWN
    const serviceMs = Math.max(0, this.#quickest.tookMs - leastMs)
    const queueMs = Math.max(leastMs / 2, Math.min(QUEUE_MS.max, QUEUE_MS.min + 1.5 * serviceMs))
    return Math.max(leastMs + queueMs, this.isUrgent ? QUEUE_MS.max : 0)
  }
}
