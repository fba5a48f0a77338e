/**
 * An arena: many small byte strings in few large blocks. Each has a number that is stable until it is removed.
 *
 * A `Buffer` for each record would cost about a hundred bytes of object, and pin memory for as long as its
 * longest-lived neighbour. Here a record costs 16 extra bytes. Blocks are append-only, so a view that a reader holds
 * keeps its bytes; only a record that was never viewed is overwritten in place, by one of about the same size. When
 * there is too much garbage, the emptiest block is compacted and dropped.
 *
 * The caller must not use a removed number. It must keep views only while they are needed, since each pins its whole
 * block, and drop cached views when `moved` names their record.
 */
import { ByteReader, copy, type ByteWriter } from '../../codec/bytes.ts'
import type { EncodedRequest, RecordView } from '../storage.ts'

/** Large enough for little overhead, and small enough to compact without a noticeable pause. A power of two. */
const BLOCK_BYTES = 256 * 1024

/** Larger records have a block of their own: packing them would leave holes at the ends of blocks. */
const OWN_BLOCK_BYTES = 32 * 1024

/** The most dropped blocks that are kept for reuse, and never more than half as many as are in use. */
const SPARES_MAX = 32

/** Before each record: its number and its size, so that a block can be walked. */
const HEADER_BYTES = 8
const SIZE_AT = 4
/** A flag in the size: a view of the record was handed out. */
const VIEWED = 0x8000_0000
const SIZE = 0x7fff_ffff
/** A flag in the number: the record is padded to its size class (`classOf`). The padding counts as garbage. */
const PADDED = 0x8000_0000

/** The length prefix of `ByteWriter.text`. */
export const TEXT_LENGTH_BYTES = 2
const ASCII_MAX = 0x7f

/** The address of a removed record. */
const NOWHERE = -1

interface Block {
  readonly bytes: Buffer
  /** Views the same memory. Its loads and stores compile to single instructions. */
  readonly view: DataView
  readonly reader: ByteReader
  /** The offset of the next record. */
  used: number
  /** The bytes of live records, headers included. */
  live: number
  /** Whether a view of one of its records was handed out. */
  isViewed: boolean
}

export class RecordArena {
  readonly #moved: (record: number) => void
  readonly #blocks: (Block | undefined)[] = []
  readonly #freeBlocks: number[] = []
  /** Memory of dropped blocks that no reader can hold. Only a full garbage collection would free it. */
  readonly #spares: Buffer[] = []
  /** By record: its block's number times `BLOCK_BYTES`, plus its offset in the block. */
  #addresses: Float64Array = new Float64Array(256)
  readonly #freeRecords: number[] = []
  #count = 0
  #current = -1
  #heldBytes = 0
  #liveBytes = 0

  constructor(moved: (record: number) => void) {
    this.#moved = moved
  }

  /** The size of all blocks, garbage included. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** The size of all records, with their headers. */
  get liveBytes(): number {
    return this.#liveBytes
  }

  /** Copies the writer's contents into a new record. Returns a freed number, or else the next one, counted from 0. */
  add(written: ByteWriter): number {
    const record = this.#freeRecords.pop() ?? this.#count++
    if (record === this.#addresses.length) {
      const larger = new Float64Array(2 * record)
      larger.set(this.#addresses)
      this.#addresses = larger
    }
    this.#store(record, written, false)
    return record
  }

  /** Replaces a record's bytes by the writer's contents. */
  replace(record: number, written: ByteWriter): void {
    const address = this.#addresses[record] as number
    const block = this.#blockAt(address)
    const start = offsetOf(address)
    if (this.#resize(block, start, written.length)) return written.copyTo(block.bytes, block.view, start + HEADER_BYTES)
    this.#store(record, written, sizeAt(block, start) !== written.length)
    this.#release(address)
    this.#compact()
  }

  /** Replaces the bytes after the key by the record of a write. */
  replaceFrom(record: number, write: EncodedRequest): void {
    const { bytes, view, keyStart, keyEnd, recordStart, recordEnd } = write
    const address = this.#addresses[record] as number
    const block = this.#blockAt(address)
    const start = offsetOf(address)
    const textSize = TEXT_LENGTH_BYTES + keyEnd - keyStart
    const size = recordEnd - recordStart
    if (this.#resize(block, start, textSize + size)) {
      copy(bytes, view, recordStart, {
        bytes: block.bytes,
        view: block.view,
        at: start + HEADER_BYTES + textSize,
        size,
      })
      return
    }
    const before = sizeAt(block, start) - textSize
    const { block: next, at } = this.#claim(record, textSize + size, before !== size && before > 0)
    copy(bytes, view, keyStart - TEXT_LENGTH_BYTES, { bytes: next.bytes, view: next.view, at, size: textSize })
    copy(bytes, view, recordStart, { bytes: next.bytes, view: next.view, at: at + textSize, size })
    this.#release(address)
    this.#compact()
  }

  /** Copies the bytes after the key to a writer. */
  copyRest(record: number, textBytes: number, writer: ByteWriter): void {
    const address = this.#addresses[record] as number
    const block = this.#blockAt(address)
    const start = offsetOf(address)
    const end = start + HEADER_BYTES + sizeAt(block, start)
    writer.rawFrom(block.bytes, block.view, { start: start + HEADER_BYTES + textBytes, end })
  }

  /** Lets `into` parse the bytes after the key. */
  readInPlace(record: number, textBytes: number, into: RecordView): boolean {
    const address = this.#addresses[record] as number
    const block = this.#blockAt(address)
    const start = offsetOf(address) + HEADER_BYTES
    return into.read(block.bytes, block.view, start + textBytes, start + sizeAt(block, offsetOf(address)))
  }

  /** Frees a record. Its number is reused. */
  remove(record: number): void {
    this.#release(this.#addresses[record] as number)
    this.#addresses[record] = NOWHERE
    this.#freeRecords.push(record)
    this.#compact()
  }

  /** The bytes of a record from an offset on, without a copy. */
  view(record: number, from = 0): Buffer {
    const address = this.#addresses[record] as number
    const block = this.#blockAt(address)
    const start = offsetOf(address)
    markViewed(block, start)
    return block.bytes.subarray(start + HEADER_BYTES + from, start + HEADER_BYTES + sizeAt(block, start))
  }

  /** A reader at the bytes after the key, valid until the next call. It does not know where the record ends. */
  readerOf(record: number): ByteReader {
    const address = this.#addresses[record] as number
    const block = this.#blockAt(address)
    markViewed(block, offsetOf(address))
    block.reader.at = offsetOf(address) + HEADER_BYTES + this.textBytes(record)
    return block.reader
  }

  sizeBytes(record: number): number {
    const address = this.#addresses[record] as number
    return sizeAt(this.#blockAt(address), offsetOf(address))
  }

  /** Whether a record begins with this text, as `ByteWriter.text` wrote it. */
  hasText(record: number, text: string): boolean {
    const address = this.#addresses[record] as number
    const { bytes, view } = this.#blockAt(address)
    const start = offsetOf(address) + HEADER_BYTES
    const size = view.getUint16(start, true)
    const { length } = text
    // UTF-8 takes as many bytes as the text has characters only where all of them are ASCII.
    const first = start + TEXT_LENGTH_BYTES
    if (size !== length) return size > length && bytes.toString('utf8', first, first + size) === text
    let all = 0
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i)
      if (bytes[first + i] !== code) return false
      all |= code
    }
    return all <= ASCII_MAX
  }

  /** Whether a record begins with the key of a request. */
  hasTextOf(record: number, { view, keyStart, keyEnd }: EncodedRequest): boolean {
    const address = this.#addresses[record] as number
    const held = this.#blockAt(address).view
    const start = offsetOf(address) + HEADER_BYTES
    if (held.getUint16(start, true) !== keyEnd - keyStart) return false
    const shift = start + TEXT_LENGTH_BYTES - keyStart
    let at = keyStart
    for (; at + 4 <= keyEnd; at += 4) if (held.getInt32(at + shift, true) !== view.getInt32(at, true)) return false
    for (; at < keyEnd; at++) if (held.getUint8(at + shift) !== view.getUint8(at)) return false
    return true
  }

  /** The text with which a record begins. */
  text(record: number): string {
    const { bytes, start, end } = this.#textOf(record)
    return bytes.toString('utf8', start, end)
  }

  /** The size of that text, with its length prefix. */
  textBytes(record: number): number {
    const address = this.#addresses[record] as number
    return TEXT_LENGTH_BYTES + this.#blockAt(address).view.getUint16(offsetOf(address) + HEADER_BYTES, true)
  }

  /** Compares the texts with which two records begin, by code points, which is the order of UTF-8. */
  compareTexts(a: number, b: number): number {
    const first = this.#textOf(a)
    const second = this.#textOf(b)
    return first.bytes.compare(second.bytes, second.start, second.end, first.start, first.end)
  }

  uint8At(record: number, offset: number): number {
    const address = this.#addresses[record] as number
    return this.#blockAt(address).view.getUint8(offsetOf(address) + HEADER_BYTES + offset)
  }

  /** A number of a record, as `ByteWriter.float64` wrote it. */
  float64At(record: number, offset: number): number {
    const address = this.#addresses[record] as number
    return this.#blockAt(address).view.getFloat64(offsetOf(address) + HEADER_BYTES + offset, true)
  }

  #textOf(record: number): { readonly bytes: Buffer; readonly start: number; readonly end: number } {
    const address = this.#addresses[record] as number
    const { bytes, view } = this.#blockAt(address)
    const at = offsetOf(address) + HEADER_BYTES
    const start = at + TEXT_LENGTH_BYTES
    return { bytes, start, end: start + view.getUint16(at, true) }
  }

  #store(record: number, written: ByteWriter, varies: boolean): void {
    const { block, at } = this.#claim(record, written.length, varies)
    written.copyTo(block.bytes, block.view, at)
  }

  /** Allocates space for a record, which the caller fills from `at` on. A record whose size varies is padded. */
  #claim(record: number, sizeBytes: number, varies: boolean): { readonly block: Block; readonly at: number } {
    const isPadded = varies && sizeBytes < OWN_BLOCK_BYTES
    const size = HEADER_BYTES + (isPadded ? classOf(sizeBytes) : sizeBytes)
    const number = this.#room(size)
    const block = this.#blocks[number] as Block
    const start = block.used
    block.view.setUint32(start, isPadded ? record | PADDED : record, true)
    block.view.setUint32(start + SIZE_AT, sizeBytes, true)
    this.#took(block, size)
    this.#addresses[record] = number * BLOCK_BYTES + start
    return { block, at: start + HEADER_BYTES }
  }

  /** Accounts for the record at the end of the block, which takes `room` bytes with its header. */
  #took(block: Block, room: number): void {
    const size = HEADER_BYTES + sizeAt(block, block.used)
    block.used += room
    block.live += size
    this.#liveBytes += size
  }

  /** Sets the record's size if it can be overwritten in place. */
  #resize(block: Block, start: number, sizeBytes: number): boolean {
    const before = block.view.getUint32(start + SIZE_AT, true)
    if (before === sizeBytes) return true
    if (before & VIEWED || !isPaddedAt(block, start) || classOf(before) !== classOf(sizeBytes)) return false
    block.view.setUint32(start + SIZE_AT, sizeBytes, true)
    block.live += sizeBytes - before
    this.#liveBytes += sizeBytes - before
    return true
  }

  /** The number of a block with this much room at its end. */
  #room(size: number): number {
    if (size > OWN_BLOCK_BYTES) return this.#open(size)
    const current = this.#blocks[this.#current]
    if (current === undefined || current.used + size > BLOCK_BYTES) this.#current = this.#open(BLOCK_BYTES)
    return this.#current
  }

  #open(sizeBytes: number): number {
    const number = this.#freeBlocks.pop() ?? this.#blocks.length
    const bytes = (sizeBytes === BLOCK_BYTES ? this.#spares.pop() : undefined) ?? Buffer.allocUnsafeSlow(sizeBytes)
    const reader = new ByteReader(bytes)
    this.#blocks[number] = { bytes, view: reader.view, reader, used: 0, live: 0, isViewed: false }
    this.#heldBytes += sizeBytes
    return number
  }

  #blockAt(address: number): Block {
    return this.#blocks[Math.floor(address / BLOCK_BYTES)] as Block
  }

  /** Turns the record at this address into garbage. */
  #release(address: number): void {
    const number = Math.floor(address / BLOCK_BYTES)
    const block = this.#blocks[number] as Block
    const size = HEADER_BYTES + sizeAt(block, offsetOf(address))
    block.live -= size
    this.#liveBytes -= size
    if (block.live === 0 && number !== this.#current) this.#drop(number, block)
  }

  /** Compacts a block when there is too much garbage. */
  #compact(): void {
    if (this.#heldBytes - this.#liveBytes > this.#liveBytes / 2 + 2 * BLOCK_BYTES) this.#empty(this.#emptiest())
  }

  #drop(number: number, block: Block): void {
    this.#blocks[number] = undefined
    this.#freeBlocks.push(number)
    this.#heldBytes -= block.bytes.length
    if (!block.isViewed && block.bytes.length === BLOCK_BYTES) this.#spares.push(block.bytes)
    const sparesMax = Math.min(SPARES_MAX, this.#heldBytes / BLOCK_BYTES / 2)
    while (this.#spares.length > sparesMax) this.#spares.pop()
  }

  /** The shared block with the fewest live bytes, other than the one being filled. */
  #emptiest(): number {
    let emptiest = -1
    let least = BLOCK_BYTES
    for (let i = 0; i < this.#blocks.length; i++) {
      const block = this.#blocks[i]
      if (block === undefined || i === this.#current || block.bytes.length !== BLOCK_BYTES) continue
      if (block.live < least) {
        emptiest = i
        least = block.live
      }
    }
    return emptiest
  }

  /** Moves a block's live records elsewhere, and frees the block. */
  #empty(number: number): void {
    const block = this.#blocks[number]
    if (block === undefined) return
    for (let at = 0; at < block.used;) {
      const record = block.view.getUint32(at, true) & ~PADDED
      const size = HEADER_BYTES + roomAt(block, at)
      if (this.#addresses[record] === number * BLOCK_BYTES + at) this.#move(record, block.bytes.subarray(at, at + size))
      at += size
    }
    this.#liveBytes -= block.live
    this.#drop(number, block)
  }

  /** Copies a record with its header. Records with a block of their own are never moved. */
  #move(record: number, bytes: Buffer): void {
    const number = this.#room(bytes.length)
    const block = this.#blocks[number] as Block
    block.bytes.set(bytes, block.used)
    this.#addresses[record] = number * BLOCK_BYTES + block.used
    this.#took(block, bytes.length)
    this.#moved(record)
  }
}

/** The offset of an address in its block. A remainder would need a division of doubles. */
function offsetOf(address: number): number {
  return address & (BLOCK_BYTES - 1)
}

/** The size of the record whose header begins at `start`. */
function sizeAt({ view }: Block, start: number): number {
  return view.getUint32(start + SIZE_AT, true) & SIZE
}

function markViewed(block: Block, start: number): void {
  block.view.setUint32(start + SIZE_AT, sizeAt(block, start) | VIEWED, true)
  block.isViewed = true
}

function isPaddedAt({ view }: Block, start: number): boolean {
  return (view.getUint32(start, true) & PADDED) !== 0
}

function roomAt(block: Block, start: number): number {
  return isPaddedAt(block, start) ? classOf(sizeAt(block, start)) : sizeAt(block, start)
}

/** Rounds a size up, by less than a quarter: there are four classes from one power of two to the next. */
function classOf(sizeBytes: number): number {
  const spare = (1 << Math.max(0, 29 - Math.clz32(sizeBytes))) - 1
  return (sizeBytes + spare) & ~spare
}
