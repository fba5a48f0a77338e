/**
 * The segments in which frames travel when a link is busy (core/peers/send-queue.ts), and how the receiver joins them.
 *
 * A segment is the byte 255, its lane, the size of its frame, the sender's lag, and its bytes. The receiver answers each with the
 * byte 255 alone. Any other WebSocket message is a whole frame.
 */
import type { Segment } from '../../core/peers/send-queue.ts'
import { LANE } from '../../core/protocol/lanes.ts'

export const SEGMENT_MARK = 0xff
export const ACKNOWLEDGEMENT: Uint8Array = Uint8Array.of(SEGMENT_MARK)
export const SEGMENT_HEAD_BYTES = 10
const AT = { lane: 1, frameBytes: 2, lag: 6 } as const
/** A value no longer counts as arriving after this time without a segment. */
const STANDSTILL_MS = 1_000

/** The bytes of a segment, followed by so many that are left for a checksum. */
export function packSegment({ lane, bytes, frameBytes, lagMs }: Segment, spareBytes: number): Buffer {
  const packed = Buffer.allocUnsafe(SEGMENT_HEAD_BYTES + bytes.length + spareBytes)
  packed[0] = SEGMENT_MARK
  packed[AT.lane] = lane
  packed.writeUInt32LE(frameBytes, AT.frameBytes)
  packed.writeUInt32LE(lagMs === undefined ? 0 : (Math.floor(lagMs) + 1) >>> 0, AT.lag)
  packed.set(bytes, SEGMENT_HEAD_BYTES)
  return packed
}

export class Reassembly {
  readonly #frameBytesMax: number
  /** By lane: the frame that has begun. */
  readonly #begun: ({ readonly bytes: Buffer; filled: number; readonly sinceMs: number } | undefined)[] = []
  /** Since when the oldest frame of the sender has waited there; `Infinity` if none does. */
  #waitsSinceMs = Infinity
  #heardAtMs = -Infinity

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax
  }

  /** Returns the frame if this segment completes it, or what is wrong with the segment. */
  add(segment: Buffer, nowMs: number): Buffer | undefined | 'malformed' | 'tooLarge' {
    const lane = segment[AT.lane] as number
    if (segment.length < SEGMENT_HEAD_BYTES || lane > LANE.copies) return 'malformed'
    const frameBytes = segment.readUInt32LE(AT.frameBytes)
    if (frameBytes > this.#frameBytesMax) return 'tooLarge'
    const lagMs = segment.readUInt32LE(AT.lag)
    this.#waitsSinceMs = lagMs === 0 ? Infinity : nowMs - lagMs
    this.#heardAtMs = nowMs
    const bytes = segment.subarray(SEGMENT_HEAD_BYTES)
    if (this.#begun[lane] === undefined && bytes.length === frameBytes) return bytes
    const frame = (this.#begun[lane] ??= { bytes: Buffer.allocUnsafe(frameBytes), filled: 0, sinceMs: nowMs })
    if (frame.bytes.length !== frameBytes || frame.filled + bytes.length > frameBytes) return 'malformed'
    frame.filled += bytes.copy(frame.bytes, frame.filled)
    if (frame.filled < frameBytes) return undefined
    this.#begun[lane] = undefined
    return frame.bytes
  }

  /** A whole frame has arrived, which shows that nothing waits at the sender. */
  bypassed(): void {
    this.#waitsSinceMs = Infinity
  }

  /** For how long the oldest frame has waited that the sender has made and this side lacks. */
  lagMs(nowMs: number): number {
    const sinceMs = this.#begun.reduce(
      (oldest, frame) => Math.min(oldest, frame?.sinceMs ?? Infinity),
      this.#waitsSinceMs,
    )
    return Math.max(0, nowMs - sinceMs)
  }

  isReceivingValue(nowMs: number): boolean {
    return this.#begun[LANE.values] !== undefined && nowMs - this.#heardAtMs < STANDSTILL_MS
  }
}
