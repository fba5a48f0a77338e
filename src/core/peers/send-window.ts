/**
 * How many bytes a connection may have under way.
 *
 * The kernel takes megabytes, and nothing can pass them there. So the sender gives it only what the line carries in a round trip,
 * and a short queue besides. As in BBR (Cardwell et al., 2016), both follow from the rate at which bytes are acknowledged.
 * Acknowledgements that come in a burst show a fast line, and open the window fivefold. If they are late as well, one of the
 * processes is busy, which a smaller window would not help. The window then doubles.
 */
import { RecentMinimum } from '../base/recent-minimum.ts'

/** The queue that the window allows, which is measured in this many slices. */
const QUEUE_MS = 50
const SLICES = 4
/** Jitter allows a longer one, up to this. */
const SLACK_MS_MAX = 200
const SMOOTHING = 1 / 4
const JITTER_SMOOTHING = 1 / 64
const FIRST_BYTES = 131_072
const BYTES_MIN = 32_768
/** A window has this many segments, within the limits of their size. */
const SEGMENTS = 8
const SEGMENT_BYTES_MIN = 8_192
const SEGMENT_BYTES_MAX = 65_536
/** A window that was not confirmed for this long, beyond a round trip, says nothing about the line any more (RFC 2861). */
const STALE_MS = 2_000
/** A line that is never idle is drained after this many round trips with their queues, to measure it without a queue. */
const MEASURE_ROUND_TRIPS = 50
/** Bytes count as waiting for at least this long after they have arrived, since the peer has yet to store them. */
const SETTLE_MS = 250

/** A segment without an acknowledgement. */
interface Mark {
  /** All bytes that were sent up to its end, and those of calls among its own. */
  readonly upToBytes: number
  readonly callBytes: number
  /** The bytes that were under way with it. */
  readonly flightBytes: number
  readonly sentAtMs: number
  /** When its frame was made; `Infinity` for a heartbeat or a vote. */
  readonly sinceMs: number
  /** True if no other segment was under way. */
  readonly isAlone: boolean
}

/** The bytes that were acknowledged in a span of time up to now. */
class Delivered {
  readonly #steps: { readonly atMs: number; readonly bytes: number }[] = []
  #bytes = 0

  add(step: { readonly atMs: number; readonly bytes: number }, spanMs: number): number {
    this.#steps.push(step)
    this.#bytes += step.bytes
    while ((this.#steps[0]?.atMs ?? Infinity) < step.atMs - spanMs) this.#bytes -= this.#steps.shift()?.bytes ?? 0
    return this.#bytes
  }
}

export class SendWindow {
  /** The size of a segment. The peer is asked for an acknowledgement after so many bytes. */
  segmentBytes: number = FIRST_BYTES / SEGMENTS
  /** The bytes in segments of calls that are under way. */
  callBytes = 0
  #bytes = FIRST_BYTES
  #confirmedAtMs = -Infinity
  #sentBytes = 0
  #markedBytes = 0
  #acknowledgedBytes = 0
  readonly #marks: Mark[] = []
  /** The number of the first mark. Numbers have 32 bits, and start over. */
  #number = 0
  /** The round trip of a segment without a queue of this connection. */
  #baseMs = 0
  /** The last round trip, and the mean difference between two that follow each other (RFC 3550). */
  #lastMs = 0
  #jitterMs = 0
  #queuedAtMs = -Infinity
  #measuredAtMs = Infinity
  #isMeasuring = false
  readonly #inRoundTrip = new Delivered()
  readonly #inSlice = new Delivered()
  readonly #settling = new RecentMinimum(SETTLE_MS)

  /** Whether more may be sent. If not, an acknowledgement is due. */
  get isOpen(): boolean {
    return this.#marks.length === 0 || (!this.#isMeasuring && this.#sentBytes - this.#acknowledgedBytes < this.#bytes)
  }

  /** Whether more than heartbeats and votes is under way. */
  get awaitsAcknowledgement(): boolean {
    return this.#marks.some(({ sinceMs }) => sinceMs < Infinity)
  }

  /** Counts a frame that needs no acknowledgement of its own, or returns false. */
  takes(bytes: number): boolean {
    if (this.#sentBytes - this.#markedBytes + bytes >= this.segmentBytes || !this.isOpen) return false
    this.#sentBytes += bytes
    return true
  }

  /** Returns the number of the segment. */
  sent(
    segment: { readonly bytes: number; readonly isOfCalls: boolean; readonly sinceMs: number },
    nowMs: number,
  ): number {
    const isAlone = this.#marks.length === 0
    const callBytes = segment.isOfCalls ? segment.bytes : 0
    if (isAlone && this.#isStale(nowMs)) this.#set(FIRST_BYTES, nowMs)
    this.#markedBytes = this.#sentBytes += segment.bytes
    this.callBytes += callBytes
    const flightBytes = this.#sentBytes - this.#acknowledgedBytes
    this.#marks.push({
      upToBytes: this.#sentBytes,
      callBytes,
      flightBytes,
      sentAtMs: nowMs,
      sinceMs: segment.sinceMs,
      isAlone,
    })
    if (isAlone && this.#isMeasuring) {
      this.#isMeasuring = false
      // The whole window would leave in one burst.
      this.#set(Math.max(BYTES_MIN, (this.#bytes * 2 * QUEUE_MS) / (this.#baseMs + 2 * QUEUE_MS)), nowMs)
    }
    return (this.#number + this.#marks.length - 1) | 0
  }

  /** The peer has received the segments up to this one. A number that is not under way changes nothing. */
  acknowledged(number: number, nowMs: number): void {
    const index = (number - this.#number) | 0
    const mark = this.#marks[index]
    if (mark === undefined) return
    this.#number = (number + 1) | 0
    for (const { callBytes } of this.#marks.splice(0, index + 1)) this.callBytes -= callBytes
    const tookMs = nowMs - mark.sentAtMs
    const isQueued = this.#measure(mark, nowMs)
    const step = { atMs: nowMs, bytes: mark.upToBytes - this.#acknowledgedBytes }
    const burstBytes = this.#inSlice.add(step, QUEUE_MS / SLICES)
    const bytes = this.#inRoundTrip.add(step, this.#baseMs) + SLICES * burstBytes
    const fittingBytes =
      (mark.flightBytes * (this.#baseMs + this.#slackMs)) / Math.max(tookMs, this.#baseMs + this.#slackMs / 2)
    if (isQueued) this.#set(Math.max(BYTES_MIN, fittingBytes, 2 * burstBytes), nowMs)
    // A sender with little to send learns nothing about the line.
    else if (bytes >= this.#bytes) this.#set(bytes, nowMs)
    else if (this.#isStale(nowMs)) this.#set(Math.max(Math.min(this.#bytes, FIRST_BYTES), bytes), nowMs)
    this.#acknowledgedBytes = mark.upToBytes
    this.#settling.add(mark.sinceMs, nowMs)
  }

  /** Updates the base of the round trip, and returns whether this segment or its burst has waited in a queue. */
  #measure({ sentAtMs, isAlone, flightBytes }: Mark, nowMs: number): boolean {
    const tookMs = nowMs - sentAtMs
    // A delay that the smallest window does not end is jitter, or the queue of other senders.
    const isForeign = this.#bytes <= 2 * BYTES_MIN && flightBytes <= BYTES_MIN + SEGMENT_BYTES_MIN
    if (isAlone) this.#baseMs = tookMs
    else if (isForeign || tookMs < this.#baseMs) this.#baseMs += (tookMs - this.#baseMs) * SMOOTHING
    if (!isAlone) this.#jitterMs += (Math.abs(tookMs - this.#lastMs) - this.#jitterMs) * JITTER_SMOOTHING
    this.#lastMs = tookMs
    if (tookMs > this.#baseMs + this.#slackMs / 2) this.#queuedAtMs = nowMs
    else this.#measuredAtMs = nowMs
    this.#isMeasuring = nowMs - this.#measuredAtMs > MEASURE_ROUND_TRIPS * (this.#baseMs + QUEUE_MS)
    return nowMs - this.#queuedAtMs <= QUEUE_MS / SLICES
  }

  /** When the oldest frame was made that is under way, or has only just arrived; `Infinity` if there is none. */
  sinceMs(nowMs: number): number {
    return this.#marks.reduce((oldest, { sinceMs }) => Math.min(oldest, sinceMs), this.#settling.at(nowMs))
  }

  /** How much longer than the base a segment may take. */
  get #slackMs(): number {
    return Math.min(SLACK_MS_MAX, QUEUE_MS + 4 * this.#jitterMs)
  }

  #isStale(nowMs: number): boolean {
    return nowMs - this.#confirmedAtMs > STALE_MS + this.#baseMs
  }

  #set(bytes: number, nowMs: number): void {
    this.#bytes = bytes
    this.#confirmedAtMs = nowMs
    this.segmentBytes = Math.min(SEGMENT_BYTES_MAX, Math.max(SEGMENT_BYTES_MIN, Math.floor(bytes / SEGMENTS)))
  }
}
