/**
 * Formats any stored value as JSON.
 *
 * Types that JSON lacks are converted: big integers to decimal strings, bytes to base64, sets to arrays. docs/reference/values.md
 * has the list. To read values unchanged, use the library.
 */
import { QuorateError } from '../../core/base/errors.ts'

export function jsonText(value: unknown, space?: number): string {
  return JSON.stringify(value, showable, space) ?? 'null'
}

/**
 * Like `jsonText`, for data that contains stored values: NaN and infinities become strings instead of null.
 *
 * @param stored all stored values in it, if the caller knows them, so that the rest need not be checked
 */
export function valueText(value: unknown, stored: readonly unknown[] = [value]): string {
  if (stored.every((one) => isPlain(one, 0))) return JSON.stringify(value) ?? 'null'
  const showNumbers = function (this: unknown, key: string, given: unknown): unknown {
    const shown = showable.call(this, key, given)
    return typeof shown === 'number' && !Number.isFinite(shown) ? String(shown) : shown
  }
  try {
    return JSON.stringify(value, showNumbers) ?? 'null'
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause
    throw new QuorateError('QUORATE_LIMIT', 'the value is too long for JSON, or nested too deeply', { cause })
  }
}

const PLAIN_DEPTH_MAX = 16

/** Whether JSON represents the value without conversion. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value)
  if (typeof value !== 'object' || value === null) return typeof value !== 'bigint' && typeof value !== 'function'
  if (depth === PLAIN_DEPTH_MAX) return false
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return false
  return Object.values(value).every((part) => isPlain(part, depth + 1))
}

/** One entry of a list. An unreadable value becomes an error in that entry only. */
export function entryText(key: string, data: () => object): string {
  try {
    return valueText({ key, ...data() })
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
    return valueText({ key, found: true, error })
  }
}

/** Inspects the original value, because `toJSON` of a Buffer has already turned it into a list of bytes. */
function showable(this: unknown, key: string, value: unknown): unknown {
  const stored = (this as Readonly<Record<string, unknown>>)[key]
  if (typeof stored === 'bigint') return stored.toString()
  if (typeof stored !== 'object' || stored === null) return value
  if (stored instanceof Uint8Array || stored instanceof DataView) return base64(stored)
  if (stored instanceof ArrayBuffer) return Buffer.from(stored).toString('base64')
  if (ArrayBuffer.isView(stored)) return Array.from(stored as unknown as Iterable<unknown>)
  if (stored instanceof Set) return [...(stored as ReadonlySet<unknown>)]
  if (stored instanceof Map) return fieldsOrPairs(stored)
  if (stored instanceof RegExp) return String(stored)
  // An error with its own `toJSON` has already been converted.
  if (stored instanceof Error && value === stored) return { name: stored.name, message: stored.message }
  return value
}

function base64({ buffer, byteOffset, byteLength }: ArrayBufferView): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('base64')
}

/** An object, or an array of pairs if a key is an object or two keys have the same string form. */
function fieldsOrPairs(map: ReadonlyMap<unknown, unknown>): unknown {
  const keys = [...map.keys()]
  const haveNames = keys.every((key) => typeof key !== 'object' || key === null)
  const isObject = haveNames && new Set(keys.map(String)).size === map.size
  return isObject ? Object.fromEntries(map as ReadonlyMap<string, unknown>) : [...map]
}
