/**
 * A checksum after each frame, so that a frame corrupted in transit is refused and not stored.
 *
 * It catches faulty proxies, network cards and memory, which TCP's 16-bit checksum often misses. It does not protect
 * against deliberate changes: that takes encryption (encryption.ts), and encrypted links have no checksums. CRC-32
 * costs 4 bytes and, including the copy, about 0.3 µs for a frame of 200 bytes; an HMAC would cost 5 µs.
 */
import { crc32 } from 'node:zlib'

export const CHECKSUM_BYTES = 4

/** A copy of the frame with its checksum. */
export function withChecksum(frame: Uint8Array): Uint8Array {
  const checked = Buffer.allocUnsafe(frame.length + CHECKSUM_BYTES)
  checked.set(frame)
  checked.writeUInt32LE(crc32(frame), frame.length)
  return checked
}

/** The frame without its checksum; `undefined` if the checksum is wrong. */
export function withoutChecksum(bytes: Buffer): Buffer | undefined {
  const length = bytes.length - CHECKSUM_BYTES
  if (length < 0) return undefined
  const frame = bytes.subarray(0, length)
  return crc32(frame) === bytes.readUInt32LE(length) ? frame : undefined
}

/** Puts the checksum of the bytes before them into the last four. */
export function sealed(bytes: Buffer): Buffer {
  const length = bytes.length - CHECKSUM_BYTES
  bytes.writeUInt32LE(crc32(bytes.subarray(0, length)), length)
  return bytes
}
