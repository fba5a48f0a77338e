/**
 * The segments in which frames travel when a link is busy (core/peers/send-queue.ts), and how the receiver joins them.
 *
 * A segment is the byte 255, the fields of `AT`, and its bytes. The receiver answers with its first five bytes, which acknowledges
 * all earlier segments too. Any other WebSocket message is a whole frame. A proxy that drops, doubles or reorders messages can only
 * do the same to frames.
 */
import type { Segment } from '../../core/peers/send-queue.ts'
import { LANE } from '../../core/protocol/lanes.ts'

export const SEGMENT_MARK = 0xff
export const ACKNOWLEDGEMENT_BYTES = 5
export const SEGMENT_HEAD_BYTES = 26
const AT = { number: 1, lane: 5, frame: 6, frameBytes: 10, offset: 14, lag: 18, callsLag: 22 } as const
/** A value no longer counts as arriving after this time without a segment. */
const STANDSTILL_MS = 1_000
/** The most frames of one lane that are incomplete at a time. More than one takes a proxy that reorders messages. */
const BEGUN_MAX = 16

interface Begun {
  readonly frame: number
  readonly bytes: Buffer
  readonly offsets: Set<number>
  filled: number
}

/** The bytes of a segment, followed by so many that are left for a checksum. */
export function packSegment(segment: Segment, spareBytes: number): Buffer {
  const { bytes, lagMs } = segment
  const packed = Buffer.allocUnsafe(SEGMENT_HEAD_BYTES + bytes.length + spareBytes)
  packed[0] = SEGMENT_MARK
  packed[AT.lane] = segment.lane
  packed.writeInt32LE(segment.number, AT.number)
  packed.writeInt32LE(segment.frame | 0, AT.frame)
  packed.writeUInt32LE(segment.frameBytes, AT.frameBytes)
  packed.writeUInt32LE(segment.offset, AT.offset)
  packed.writeUInt32LE(lagMs === undefined ? 0 : (Math.floor(lagMs) + 1) >>> 0, AT.lag)
  packed.writeUInt32LE(segment.callsLagMs >>> 0, AT.callsLag)
  packed.set(bytes, SEGMENT_HEAD_BYTES)
  return packed
}

/** The number in a segment or an acknowledgement. */
export function numberIn(message: Buffer): number {
  return message.readInt32LE(AT.number)
}

export class Reassembly {
  /** As the last message of the sender has shown it. */
  callsLagMs = 0
  readonly #frameBytesMax: number
  /** By lane. */
  readonly #begun: readonly Begun[][] = Object.values(LANE).map(() => [])
  /** Since when the oldest frame of the sender has waited there; `Infinity` if none does. */
  #waitsSinceMs = Infinity
  /** When a segment of a value came, if more was to follow. */
  #valueAtMs = -Infinity

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax
  }

  /** Returns the frame if this segment completes it, or what is wrong with the segment. */
  add(segment: Buffer, nowMs: number): Buffer | undefined | 'malformed' | 'tooLarge' {
    const lane = this.#begun[segment[AT.lane] as number]
    if (segment.length < SEGMENT_HEAD_BYTES || lane === undefined) return 'malformed'
    const frameBytes = segment.readUInt32LE(AT.frameBytes)
    const offset = segment.readUInt32LE(AT.offset)
    const bytes = segment.subarray(SEGMENT_HEAD_BYTES)
    if (frameBytes > this.#frameBytesMax) return 'tooLarge'
    if (offset + bytes.length > frameBytes) return 'malformed'
    this.callsLagMs = segment.readUInt32LE(AT.callsLag)
    const lagMs = segment.readUInt32LE(AT.lag)
    this.#waitsSinceMs = lagMs === 0 ? Infinity : nowMs - lagMs
    if (segment[AT.lane] === LANE.values) this.#valueAtMs = lagMs === 0 ? -Infinity : nowMs
    if (bytes.length === frameBytes) return bytes
    const frame = segment.readInt32LE(AT.frame)
    const begun = lane.find((other) => other.frame === frame) ?? this.#begin(lane, { frame, frameBytes })
    if (begun.bytes.length !== frameBytes || bytes.length === 0) return 'malformed'
    if (!begun.offsets.has(offset)) begun.filled += bytes.copy(begun.bytes, offset)
    begun.offsets.add(offset)
    if (begun.filled < frameBytes) return undefined
    lane.splice(lane.indexOf(begun), 1)
    return begun.bytes
  }

  #begin(lane: Begun[], { frame, frameBytes }: Pick<Segment, 'frame' | 'frameBytes'>): Begun {
    const begun = { frame, bytes: Buffer.alloc(frameBytes), offsets: new Set<number>(), filled: 0 }
    lane.push(begun)
    while (lane.length > BEGUN_MAX || lane.reduce((sum, { bytes }) => sum + bytes.length, 0) > this.#frameBytesMax)
      lane.shift()
    return begun
  }

  /** A whole frame has arrived, which shows that nothing waits at the sender. */
  bypassed(): void {
    this.callsLagMs = 0
    this.#waitsSinceMs = Infinity
  }

  /** For how long the oldest frame has waited that the sender has made and this side lacks. */
  lagMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#waitsSinceMs)
  }

  isReceivingValue(nowMs: number): boolean {
    return nowMs - this.#valueAtMs < STANDSTILL_MS
  }
}
