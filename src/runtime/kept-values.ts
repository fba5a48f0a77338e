/**
 * Decodes a value of the read cache once. Each reader gets a copy, which it may change, and which takes a fraction of the time
 * of decoding. Only small trees of plain objects and arrays are copied; other values are decoded for each reader.
 */

const BYTES_MAX = 1_024
const CONTAINERS_MAX = 16
/** An estimate of the decoded form, for each byte of the encoded one. */
const DECODED_BYTES = 8

type Copier = () => unknown

/** `null` until the first read. */
const copiers = new WeakMap<Uint8Array, Copier | null>()

/** A copy of the bytes that must never be changed. */
export function keptCopyOf(bytes: Uint8Array): Buffer {
  const kept = Buffer.alloc(bytes.length)
  kept.set(bytes)
  if (kept.length <= BYTES_MAX) copiers.set(kept, null)
  return kept
}

/** The memory that a kept copy of so many bytes may come to hold. */
export function keptSizeOf(length: number): number {
  return length <= BYTES_MAX ? (1 + DECODED_BYTES) * length : length
}

/** What `decode` returns for the bytes. */
export function decodedOnce(bytes: Buffer, decode: (bytes: Buffer) => unknown): unknown {
  const known = copiers.get(bytes)
  if (known === undefined) return decode(bytes)
  if (known !== null) return known()
  const value = decode(bytes)
  const copier = copierOf(value, { containers: CONTAINERS_MAX })
  if (copier === undefined) copiers.delete(bytes)
  else copiers.set(bytes, copier)
  return copier === undefined ? value : copier()
}

function copierOf(value: unknown, left: { containers: number }): Copier | undefined {
  if (typeof value !== 'object' || value === null) return () => value
  const prototype: unknown = Object.getPrototypeOf(value)
  if ((prototype !== Object.prototype && prototype !== Array.prototype) || --left.containers < 0) return undefined
  const nested: (readonly [string, Copier])[] = []
  for (const [name, part] of Object.entries(value)) {
    if (typeof part !== 'object' || part === null) continue
    const copier = copierOf(part, left)
    if (copier === undefined) return undefined
    nested.push([name, copier])
  }
  const shallow: () => object = Array.isArray(value) ? () => (value as unknown[]).slice() : () => ({ ...value })
  if (nested.length === 0) return shallow
  return () => {
    const copy = shallow() as Record<string, unknown>
    for (const [name, copier] of nested) copy[name] = copier()
    return copy
  }
}
