/** A request where it stands in its frame, and who sent it. */
import type { BatchRequest, Accepted, Assign, Assigned, Read, Write } from '../../core/protocol/message.ts'
import type { Address } from '../../core/protocol/step.ts'
import type { ByteWriter } from '../codec/bytes.ts'
import type { Outbox } from '../links/outbox.ts'
import type { EncodedRequest } from '../storage/storage.ts'
import { hashTwiceIn } from '../../core/base/hash.ts'
import { seedOf } from '../../core/model/hash-tree/hash-tree.ts'

export const TEXT_LENGTH_BYTES = 2
export const DIGEST_BYTES = 8
/** An answer of this size has a record that counts as small, however its size is estimated. */
export const SURELY_SMALL_BYTES = 896

const NO_BYTES = Buffer.alloc(0)

/** The receiver of a write's acknowledgement. */
export interface WrittenTo {
  addWritten(id: number, round: number): void
  /** Takes another answer about a write until it is on disk. Left out where nothing waits for one. */
  hold?(answer: Assigned | Accepted): void
}

/** The sender of a frame's requests, and the destination of their answers. */
export interface Asker {
  readonly from: Address
  readonly outbox: Outbox
  /** The same outbox, or somebody who waits for the disk first. */
  readonly written: WrittenTo
  /** Whether the replica runs, and has room for more answers that wait for the disk. */
  readonly isAccepting: () => boolean
  /** Serves an entry of a batch on the general path. */
  readonly general: (request: Read | Assign | Write) => void
  /** Gets the head of each batch. */
  readonly onBatch?: ((head: BatchRequest) => void) | undefined
}

/** The coordinator in this process, which takes its answers as objects. */
export interface OwnAsker extends Omit<Asker, 'outbox'> {
  readonly outbox: undefined
  readonly written: Required<WrittenTo>
  /** Takes a dot that is not on disk yet (core/dots/dot-reservation.ts). */
  readonly unflushed: (answer: Assigned) => void
  /** Whether the key has to be read from the disk, and this turn has no time left for that. */
  readonly mustWait: (keyspace: number, key: string) => boolean
}

/** One object for all that are looked at. */
export class FrameRequest implements EncodedRequest {
  bytes: Buffer = NO_BYTES
  view: DataView = new DataView(NO_BYTES.buffer)
  id = 0
  round = 0
  keyspace = 0
  keyStart = 0
  keyEnd = 0
  hash = 0
  seededHash = 0
  recordStart = 0
  recordEnd = 0
  /** When the frame arrived. */
  wallMs = 0

  /** Hashes the key that was found. Returns false if it is not ASCII. */
  hashKey(): boolean {
    return hashTwiceIn(this.bytes, this.keyStart, this.keyEnd, seedOf(this.keyspace), this)
  }

  /** Finds the key that begins here, behind its length. Returns false if it is too long, or does not end in the frame. */
  hasKey(at: number, sizeBytesMax: number): boolean {
    const { length } = this.bytes
    if (at >= length) return false
    const size = this.view.getUint16(at - TEXT_LENGTH_BYTES, true)
    this.keyStart = at
    this.keyEnd = at + size
    return size > 0 && size <= sizeBytesMax && this.keyEnd <= length
  }

  /** Empties the writer, and begins a record with the key. */
  beginRecord(writer: ByteWriter): ByteWriter {
    writer.reset()
    writer.rawFrom(this.bytes, this.view, { start: this.keyStart - TEXT_LENGTH_BYTES, end: this.keyEnd })
    return writer
  }

  /** The next requests stand in these bytes. */
  enter(bytes: Buffer, view: DataView): void {
    this.bytes = bytes
    this.view = view
  }

  /** Lets go of the frame. */
  leave(): void {
    this.bytes = NO_BYTES
  }
}
