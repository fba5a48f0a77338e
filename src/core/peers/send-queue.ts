/**
 * The frames of one connection that wait for its window (send-window.ts). They leave in segments, so that those of a more urgent
 * lane can pass (protocol/lanes.ts). No frame arrives before an earlier one of its own lane or of a more urgent one, unless its
 * review has put that one off.
 */
import { LANE, type Lane, type Review } from '../protocol/lanes.ts'
import { SendWindow } from './send-window.ts'

/** Calls pass a full window while they have less than this under way. */
const CALL_BYTES = 16_384
/** One segment in so many is of the oldest frame, so that no lane starves. */
const OLDEST_EVERY = 8
/** The first segment of a large frame is small, so that the peer knows soon what its calls wait for, and that the connection lives. */
const HERALD_BYTES = 512

/** What the sender of a frame says about it. */
export interface Cargo {
  readonly lane: Lane
  /** Called at once if the frame has to wait. */
  readonly wait?: () => Waiting
}

export interface Waiting {
  /** Called before the first segment of the frame is sent. */
  readonly review: (waitedMs: number) => Review
  /** Called once, when the frame leaves its lane. */
  readonly left: () => void
  /** Called if the frame was put off, and has then had to make room. */
  readonly evicted: () => void
}

export interface Segment {
  /** Segments and frames are numbered in the order in which they were made. */
  readonly number: number
  readonly frame: number
  /** Where its bytes begin in the frame. */
  readonly offset: number
  readonly lane: Lane
  /** They are valid only during the call. */
  readonly bytes: Uint8Array
  /** The size of the whole frame. */
  readonly frameBytes: number
  /** For how long the oldest frame has waited that is not complete with this segment; `undefined` if there is none. */
  readonly lagMs: number | undefined
  /** As `SendQueue.callsLagMs`. */
  readonly callsLagMs: number
}

interface Frame {
  /** The part that was not sent yet. */
  rest: Uint8Array
  readonly sizeBytes: number
  readonly serial: number
  readonly sinceMs: number
  waiting: Waiting | undefined
  isPutOff: boolean
}

export class SendQueue {
  /** The bytes that wait. */
  sizeBytes = 0
  readonly #write: (segment: Segment) => void
  readonly #window = new SendWindow()
  readonly #lanes: [Frame[], Frame[], Frame[], Frame[]] = [[], [], [], []]
  #serial = 0
  #segments = 0

  constructor(write: (segment: Segment) => void) {
    this.#write = write
  }

  get awaitsAcknowledgement(): boolean {
    return this.#window.awaitsAcknowledgement
  }

  /** Whether the caller may send a frame of this size as it is, which is the usual case. If not, it calls `add`. */
  bypasses(sizeBytes: number, lane: Lane): boolean {
    // The acknowledgement of a heartbeat makes up for an earlier one that a proxy has dropped.
    if (lane === LANE.control && this.#window.awaitsAcknowledgement) return false
    return this.sizeBytes === 0 && this.#window.takes(sizeBytes)
  }

  /** Sends as much of the frame as the window takes, and keeps a copy of the rest. */
  add(bytes: Uint8Array, cargo: Cargo, nowMs: number): void {
    const sizeBytes = bytes.length
    const frame: Frame = {
      rest: bytes,
      sizeBytes,
      serial: this.#serial++,
      sinceMs: nowMs,
      waiting: undefined,
      isPutOff: false,
    }
    this.#lanes[cargo.lane].push(frame)
    this.sizeBytes += sizeBytes
    this.#pump(nowMs)
    if (frame.rest.length === 0) return
    frame.rest = new Uint8Array(frame.rest)
    frame.waiting = cargo.wait?.()
  }

  /** The peer has received the segments up to this one. */
  acknowledged(number: number, nowMs: number): void {
    this.#window.acknowledged(number, nowMs)
    this.#pump(nowMs)
  }

  /** Discards frames for which no caller waits, the oldest first, until at most so many bytes are left. */
  makeRoom(bytesMax: number, nowMs: number): void {
    this.#review(nowMs)
    this.#lanes[LANE.copies] = this.#lanes[LANE.copies].filter((frame) => {
      if (this.sizeBytes <= bytesMax || !frame.isPutOff || hasBegun(frame)) return true
      this.sizeBytes -= frame.sizeBytes
      frame.waiting?.evicted()
      return false
    })
  }

  /** Sends everything whatever the window, since the connection is about to close. */
  flush(nowMs: number): void {
    for (const lane of Object.values(LANE)) while (this.#lanes[lane].length > 0) this.#send(lane, nowMs)
  }

  /** The connection has ended. */
  clear(): void {
    for (const lane of Object.values(LANE)) while (this.#lanes[lane].length > 0) this.#remove(lane)
  }

  /** For how long the oldest frame has waited that the peer may not have handled yet; 0 if there is none. */
  lagMs(nowMs: number): number {
    return Math.max(0, nowMs - Math.min(this.#sinceMs, this.#window.sinceMs(nowMs)))
  }

  /** For how long the oldest frame of a call has waited here; 0 if there is none. */
  callsLagMs(nowMs: number): number {
    const [, [call], [value]] = this.#lanes
    return nowMs - Math.min(call?.sinceMs ?? nowMs, value?.sinceMs ?? nowMs)
  }

  get #sinceMs(): number {
    return this.#lanes.reduce((oldest, [first]) => Math.min(oldest, first?.sinceMs ?? Infinity), Infinity)
  }

  #pump(nowMs: number): void {
    for (let lane = this.#next(nowMs); lane !== undefined; lane = this.#next(nowMs)) this.#send(lane, nowMs)
  }

  #next(nowMs: number): Lane | undefined {
    const lanes = this.#lanes
    if (lanes[LANE.control].length > 0) return LANE.control
    this.#review(nowMs)
    if (lanes[LANE.calls].length > 0 && this.#window.callBytes < CALL_BYTES) return LANE.calls
    const filled = Object.values(LANE).filter((lane) => lanes[lane].length > 0)
    if (filled.length === 0 || !this.#window.isOpen) return undefined
    const serialOf = (lane: Lane): number => (lanes[lane][0] as Frame).serial
    if (++this.#segments % OLDEST_EVERY === 0) filled.sort((one, other) => serialOf(one) - serialOf(other))
    return filled[0]
  }

  /** Drops or puts off the first frames of each lane, until one has to be sent. */
  #review(nowMs: number): void {
    for (const lane of [LANE.calls, LANE.values]) {
      for (let [frame] = this.#lanes[lane]; frame !== undefined && !hasBegun(frame); [frame] = this.#lanes[lane]) {
        const review = frame.waiting?.review(nowMs - frame.sinceMs) ?? 'send'
        if (review === 'send') break
        this.#remove(lane)
        if (review === 'drop') continue
        frame.isPutOff = true
        this.#lanes[LANE.copies].push(frame)
        this.sizeBytes += frame.sizeBytes
      }
    }
  }

  #send(lane: Lane, nowMs: number): void {
    const frame = this.#lanes[lane][0] as Frame
    const isAwaited = lane === LANE.calls || lane === LANE.values
    const isHerald = isAwaited && !hasBegun(frame) && frame.sizeBytes > this.#window.segmentBytes
    const bytes = frame.rest.subarray(0, isHerald ? HERALD_BYTES : this.#window.segmentBytes)
    const offset = frame.sizeBytes - frame.rest.length
    frame.rest = frame.rest.subarray(bytes.length)
    this.sizeBytes -= bytes.length
    if (frame.rest.length === 0) this.#remove(lane)
    const sinceMs = lane === LANE.control ? Infinity : frame.sinceMs
    const number = this.#window.sent({ bytes: bytes.length, isOfCalls: lane === LANE.calls, sinceMs }, nowMs)
    const lagMs = this.sizeBytes === 0 ? undefined : nowMs - this.#sinceMs
    this.#write({
      number,
      frame: frame.serial,
      offset,
      lane,
      bytes,
      frameBytes: frame.sizeBytes,
      lagMs,
      callsLagMs: this.callsLagMs(nowMs),
    })
  }

  #remove(lane: Lane): void {
    const frame = this.#lanes[lane].shift() as Frame
    this.sizeBytes -= frame.rest.length
    if (!frame.isPutOff) frame.waiting?.left()
  }
}

function hasBegun({ rest, sizeBytes }: Frame): boolean {
  return rest.length < sizeBytes
}
