/**
 * Many small byte strings in few large blocks, each under a number that stays the same when its bytes are replaced and
 * goes to another when it is removed.
 *
 * A `Buffer` for each record would cost more than the record: about a hundred bytes of object, and a block of memory
 * that lives as long as its longest-lived neighbour. Here a record costs 16 bytes beyond its own. Blocks are written
 * from front to back and not written again, so a view that a reader still holds keeps its bytes whatever happens
 * here; only bytes of which no view was ever given make room for others of about the same size. When too much of the blocks is
 * garbage, the emptiest block is copied out and left to the collector.
 *
 * The caller's duty: forget a number that it has removed; keep views only while they are needed, because each keeps its
 * whole block; and drop views that are kept for longer when `moved` names their record.
 */
import { copy, type ByteWriter } from '../../codec/bytes.ts'
import type { EncodedRequest, RecordView } from '../storage.ts'

/** Large enough that the block itself costs nothing, small enough that copying one out is not noticed. A power of two. */
const BLOCK_BYTES = 256 * 1024

/** Larger records have a block of their own: packing them would leave holes at the ends of blocks. */
const OWN_BLOCK_BYTES = 32 * 1024

/** What a processor loads at a time. */
const LINE_BYTES = 64

/** Before each record: its number and its size, so that a block can be walked. */
const HEADER_BYTES = 8
const SIZE_AT = 4
/** Beside the size: a view of the record was given. */
const VIEWED = 0x8000_0000
const SIZE = 0x7fff_ffff
/** Beside the number: the record has the room of its size class (`classOf`). What it does not fill counts as garbage. */
const ROOMY = 0x8000_0000

/** Before a text that `ByteWriter.text` wrote: its length. */
export const TEXT_LENGTH_BYTES = 2
const ASCII_MAX = 0x7f

/** The place of a record that was removed. */
const NOWHERE = -1

interface Block {
  readonly bytes: Buffer
  /** Over the same memory: its loads and stores compile to single instructions. */
  readonly view: DataView
  /** Where the next record goes. */
  used: number
  /** How much of it belongs to records that are still current, headers included. */
  live: number
}

export class RecordArena {
  readonly #moved: (record: number) => void
  readonly #blocks: (Block | undefined)[] = []
  readonly #freeBlocks: number[] = []
  /** Block number times `BLOCK_BYTES`, plus the place in the block, by record. */
  #places: Float64Array = new Float64Array(256)
  /** Numbers of records that were removed. */
  readonly #freeRecords: number[] = []
  #count = 0
  #current = -1
  #heldBytes = 0
  #liveBytes = 0

  constructor(moved: (record: number) => void) {
    this.#moved = moved
  }

  /** What all blocks take, garbage included. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Copies what was written and gives it a number: one that is free again, or else the next, counted up from 0. */
  add(written: ByteWriter): number {
    const record = this.#freeRecords.pop() ?? this.#count++
    if (record === this.#places.length) {
      const larger = new Float64Array(2 * record)
      larger.set(this.#places)
      this.#places = larger
    }
    this.#store(record, written, false)
    return record
  }

  /** Copies what was written in the place of a record's bytes. */
  replace(record: number, written: ByteWriter): void {
    const place = this.#places[record] as number
    const block = this.#blockAt(place)
    const start = offsetOf(place)
    if (this.#resize(block, start, written.length)) return written.copyTo(block.bytes, block.view, start + HEADER_BYTES)
    this.#store(record, written, sizeAt(block, start) !== written.length)
    this.#release(place)
    this.#tidy()
  }

  /** Copies the record of a write in the place of what follows the text. */
  replaceFrom(record: number, write: EncodedRequest): void {
    const { bytes, view, keyStart, keyEnd, recordStart, recordEnd } = write
    const place = this.#places[record] as number
    const block = this.#blockAt(place)
    const start = offsetOf(place)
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
    const { block: next, at } = this.#claim(record, textSize + size, sizeAt(block, start) !== textSize + size)
    copy(bytes, view, keyStart - TEXT_LENGTH_BYTES, { bytes: next.bytes, view: next.view, at, size: textSize })
    copy(bytes, view, recordStart, { bytes: next.bytes, view: next.view, at: at + textSize, size })
    this.#release(place)
    this.#tidy()
  }

  /** Copies what follows the text to a writer. */
  copyRest(record: number, textBytes: number, writer: ByteWriter): void {
    const place = this.#places[record] as number
    const block = this.#blockAt(place)
    const start = offsetOf(place)
    const end = start + HEADER_BYTES + sizeAt(block, start)
    writer.rawFrom(block.bytes, block.view, { start: start + HEADER_BYTES + textBytes, end })
  }

  /** Looks at what follows the text. */
  readInPlace(record: number, textBytes: number, into: RecordView): boolean {
    const place = this.#places[record] as number
    const block = this.#blockAt(place)
    const start = offsetOf(place) + HEADER_BYTES
    return into.read(block.bytes, block.view, start + textBytes, start + sizeAt(block, offsetOf(place)))
  }

  /** Lets go of a record's bytes; its number is given again. */
  remove(record: number): void {
    this.#release(this.#places[record] as number)
    this.#places[record] = NOWHERE
    this.#freeRecords.push(record)
    this.#tidy()
  }

  /** The bytes of a record from an offset on, without a copy. */
  view(record: number, from = 0): Buffer {
    const place = this.#places[record] as number
    const block = this.#blockAt(place)
    const start = offsetOf(place)
    const size = sizeAt(block, start)
    block.view.setUint32(start + SIZE_AT, size | VIEWED, true)
    return block.bytes.subarray(start + HEADER_BYTES + from, start + HEADER_BYTES + size)
  }

  /** Reads a byte from each line of memory that these records begin with; negative numbers are none. */
  touch(records: Int32Array, count: number): number {
    const places = this.#places
    let sum = 0
    for (let i = 0; i < count; i++) {
      const record = records[i] as number
      if (record < 0) continue
      const place = places[record] as number
      const { bytes } = this.#blockAt(place)
      const start = offsetOf(place)
      sum += (bytes[start] as number) + (bytes[start + LINE_BYTES] ?? 0) + (bytes[start + 2 * LINE_BYTES] ?? 0)
    }
    return sum
  }

  /** How many bytes a record has. */
  sizeBytes(record: number): number {
    const place = this.#places[record] as number
    return sizeAt(this.#blockAt(place), offsetOf(place))
  }

  /** Whether a record begins with this text, as `ByteWriter.text` wrote it. */
  hasText(record: number, text: string): boolean {
    const place = this.#places[record] as number
    const { bytes, view } = this.#blockAt(place)
    const start = offsetOf(place) + HEADER_BYTES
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
  hasTextOf(record: number, { bytes, keyStart, keyEnd }: EncodedRequest): boolean {
    const place = this.#places[record] as number
    const block = this.#blockAt(place)
    const start = offsetOf(place) + HEADER_BYTES
    const size = keyEnd - keyStart
    if (block.view.getUint16(start, true) !== size) return false
    const first = start + TEXT_LENGTH_BYTES
    for (let i = 0; i < size; i++) if (block.bytes[first + i] !== bytes[keyStart + i]) return false
    return true
  }

  /** The text with which a record begins. */
  text(record: number): string {
    const { bytes, start, end } = this.#textOf(record)
    return bytes.toString('utf8', start, end)
  }

  /** How many bytes that text takes, with its length. */
  textBytes(record: number): number {
    const { start, end } = this.#textOf(record)
    return TEXT_LENGTH_BYTES + end - start
  }

  /** The order of the texts with which two records begin: by code points, as UTF-8 is ordered. */
  compareTexts(a: number, b: number): number {
    const first = this.#textOf(a)
    const second = this.#textOf(b)
    return first.bytes.compare(second.bytes, second.start, second.end, first.start, first.end)
  }

  /** One byte of a record. */
  uint8At(record: number, offset: number): number {
    const place = this.#places[record] as number
    return this.#blockAt(place).view.getUint8(offsetOf(place) + HEADER_BYTES + offset)
  }

  /** A number of a record, as `ByteWriter.float64` wrote it. */
  float64At(record: number, offset: number): number {
    const place = this.#places[record] as number
    return this.#blockAt(place).view.getFloat64(offsetOf(place) + HEADER_BYTES + offset, true)
  }

  #textOf(record: number): { readonly bytes: Buffer; readonly start: number; readonly end: number } {
    const place = this.#places[record] as number
    const { bytes, view } = this.#blockAt(place)
    const at = offsetOf(place) + HEADER_BYTES
    const start = at + TEXT_LENGTH_BYTES
    return { bytes, start, end: start + view.getUint16(at, true) }
  }

  #store(record: number, written: ByteWriter, varies: boolean): void {
    const { block, at } = this.#claim(record, written.length, varies)
    written.copyTo(block.bytes, block.view, at)
  }

  /** Gives a record new room for so many bytes, which the caller fills from `at` on. One whose size varies gets some more. */
  #claim(record: number, sizeBytes: number, varies: boolean): { readonly block: Block; readonly at: number } {
    const isRoomy = varies && sizeBytes < OWN_BLOCK_BYTES
    const size = HEADER_BYTES + (isRoomy ? classOf(sizeBytes) : sizeBytes)
    const number = this.#room(size)
    const block = this.#blocks[number] as Block
    const start = block.used
    block.view.setUint32(start, isRoomy ? record | ROOMY : record, true)
    block.view.setUint32(start + SIZE_AT, sizeBytes, true)
    this.#took(block, size)
    this.#places[record] = number * BLOCK_BYTES + start
    return { block, at: start + HEADER_BYTES }
  }

  /** A record with its header stands at the end of the block, and has so much room. */
  #took(block: Block, room: number): void {
    const size = HEADER_BYTES + sizeAt(block, block.used)
    block.used += room
    block.live += size
    this.#liveBytes += size
  }

  /** Gives the record this size, if it can be overwritten where it lies. */
  #resize(block: Block, start: number, sizeBytes: number): boolean {
    const before = block.view.getUint32(start + SIZE_AT, true)
    if (before === sizeBytes) return true
    if (before & VIEWED || !isRoomyAt(block, start) || classOf(before) !== classOf(sizeBytes)) return false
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
    const bytes = Buffer.allocUnsafeSlow(sizeBytes)
    this.#blocks[number] = { bytes, view: new DataView(bytes.buffer), used: 0, live: 0 }
    this.#heldBytes += sizeBytes
    return number
  }

  #blockAt(place: number): Block {
    return this.#blocks[Math.floor(place / BLOCK_BYTES)] as Block
  }

  /** The record at this place is no longer current. */
  #release(place: number): void {
    const number = Math.floor(place / BLOCK_BYTES)
    const block = this.#blocks[number] as Block
    const size = HEADER_BYTES + sizeAt(block, offsetOf(place))
    block.live -= size
    this.#liveBytes -= size
    if (block.live === 0 && number !== this.#current) this.#drop(number, block)
  }

  /** Empties a block when there is too much garbage. */
  #tidy(): void {
    if (this.#heldBytes - this.#liveBytes > this.#liveBytes / 2 + 2 * BLOCK_BYTES) this.#empty(this.#emptiest())
  }

  #drop(number: number, block: Block): void {
    this.#blocks[number] = undefined
    this.#freeBlocks.push(number)
    this.#heldBytes -= block.bytes.length
  }

  /** The packed block, other than the one being filled, with the least in it. */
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

  /** Copies a block's current records to where there is room, and lets go of the block. */
  #empty(number: number): void {
    const block = this.#blocks[number]
    if (block === undefined) return
    for (let at = 0; at < block.used;) {
      const record = block.view.getUint32(at, true) & ~ROOMY
      const size = HEADER_BYTES + roomAt(block, at)
      if (this.#places[record] === number * BLOCK_BYTES + at) this.#move(record, block.bytes.subarray(at, at + size))
      at += size
    }
    this.#liveBytes -= block.live
    this.#drop(number, block)
  }

  /** Copies a record with its header, which a block of its own never has to be asked for. */
  #move(record: number, bytes: Buffer): void {
    const number = this.#room(bytes.length)
    const block = this.#blocks[number] as Block
    block.bytes.set(bytes, block.used)
    this.#places[record] = number * BLOCK_BYTES + block.used
    this.#took(block, bytes.length)
    this.#moved(record)
  }
}

/** Where in its block a place is: what a remainder gives as well, at the cost of a division of doubles. */
function offsetOf(place: number): number {
  return place & (BLOCK_BYTES - 1)
}

/** The size of the record whose header is here. */
function sizeAt({ view }: Block, start: number): number {
  return view.getUint32(start + SIZE_AT, true) & SIZE
}

function isRoomyAt({ view }: Block, start: number): boolean {
  return (view.getUint32(start, true) & ROOMY) !== 0
}

function roomAt(block: Block, start: number): number {
  return isRoomyAt(block, start) ? classOf(sizeAt(block, start)) : sizeAt(block, start)
}

/** Rounds a size up, by less than a quarter: there are four classes from one power of two to the next. */
function classOf(sizeBytes: number): number {
  const spare = (1 << Math.max(0, 29 - Math.clz32(sizeBytes))) - 1
  return (sizeBytes + spare) & ~spare
}
