/**
 * The result of a strict read, as the read cache keeps it.
 *
 * The value of a map's get is decoded once. Each reader gets a copy, which it may change, and which takes a fraction of the time
 * of decoding. Only small trees of plain objects and arrays are copied; other values are decoded for each reader.
 */
import { versionsOf } from '../../core/model/records/merge.ts'
import type { Sibling, StoredRecord } from '../../core/model/records/record.ts'
import type { ReadResult } from '../../core/requests/bounded-reads.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { wallClockMs } from '../system/wall-clock.ts'

const BYTES_MAX = 1_024
const CONTAINERS_MAX = 16
/** An estimate of the decoded form, for each byte of the encoded one. */
const DECODED_BYTES = 8

export class KeptGet {
  readonly kind = 'get'
  readonly receipt: Receipt
  readonly record: StoredRecord | undefined
  /** Of the only version. A read that has to follow the record to them mostly waits for memory. */
  readonly #bytes: Uint8Array | undefined
  readonly #expires: number | undefined
  #decoded: unknown = undefined

  constructor(record: StoredRecord | undefined, receipt: Receipt) {
    this.receipt = receipt
    this.record = copyOfRecord(record)
    const [version, other] = versionsOf(this.record)
    this.#bytes = other === undefined ? (version?.value ?? undefined) : undefined
    this.#expires = version?.expires
  }

  /** The value, if the key has exactly one version and that is live. */
  soleValue(decode: (bytes: Uint8Array) => unknown): unknown {
    const bytes = this.#bytes
    if (bytes === undefined || (this.#expires !== undefined && this.#expires <= wallClockMs())) return undefined
    if (this.#decoded !== undefined) return copyOf(this.#decoded)
    const value = decode(bytes)
    if (bytes.length <= BYTES_MAX && isSmallTree(value, { containers: CONTAINERS_MAX })) this.#decoded = copyOf(value)
    return value
  }
}

/** Values are views of frames or of the storage's memory, which they would keep alive. */
export function keptResultOf(result: ReadResult): ReadResult {
  if (result.kind === 'get') return new KeptGet(result.record, result.receipt)
  const { kind, value, revision, expires, receipt } = result
  return { kind, value: value && ownBytesOf(value), revision, expires, receipt }
}

/** The memory that a value of so many bytes may come to hold. */
export function keptSizeOf(length: number): number {
  return length <= BYTES_MAX ? (1 + DECODED_BYTES) * length : length
}

function ownBytesOf(bytes: Uint8Array): Buffer {
  const own = Buffer.alloc(bytes.length)
  own.set(bytes)
  return own
}

/** Field by field: after a spread each record would have a hidden class of its own. */
function copyOfRecord(record: StoredRecord | undefined): StoredRecord | undefined {
  if (record?.kind === 'dotted')
    return { kind: 'dotted', context: record.context, siblings: record.siblings.map(copyOfSibling), replaced: [] }
  if (record?.kind !== 'lww') return record
  const { op, at, by, value, expires } = record
  return { kind: 'lww', op, at, by, value: value && ownBytesOf(value), expires }
}

function copyOfSibling({ actor, counter, op, at, by, value, expires }: Sibling): Sibling {
  return { actor, counter, op, at, by, value: value && ownBytesOf(value), expires }
}

function isContainer(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

function isSmallTree(value: unknown, left: { containers: number }): boolean {
  if (!isContainer(value)) return true
  const prototype: unknown = Object.getPrototypeOf(value)
  if ((prototype !== Object.prototype && prototype !== Array.prototype) || --left.containers < 0) return false
  return Object.values(value).every((part) => isSmallTree(part, left))
}

function copyOf(value: unknown): unknown {
  if (!isContainer(value)) return value
  if (Array.isArray(value)) {
    const items: unknown[] = value.slice()
    for (let at = 0; at < items.length; at++) if (isContainer(items[at])) items[at] = copyOf(items[at])
    return items
  }
  const copy = { ...value }
  for (const name in value) {
    const part = value[name]
    if (isContainer(part) && Object.hasOwn(value, name)) copy[name] = copyOf(part)
  }
  return copy
}
