/** Copies dates, maps, bytes and the like from another realm (`node:vm`, some test runners) into this one. */
import { types } from 'node:util'
import { ERROR_KINDS, isBare, isFieldless, TYPED_ARRAY_KINDS } from './value-kinds.ts'

/** The same value in this realm. `undefined` for anything else, such as an instance of a subclass. */
export function ofThisRealm(value: object): object | undefined {
  if (Error.isError(value)) return errorOf(value)
  if (types.isRegExp(value)) {
    const isUnmodified = isOf(RegExp, value) && value.lastIndex === 0 && Reflect.ownKeys(value).length === 1
    return isUnmodified ? new RegExp(value.source, value.flags) : undefined
  }
  if (types.isTypedArray(value)) {
    const kind = TYPED_ARRAY_KINDS.find((one) => isOf(one, value))
    return kind && new (kind as new (items: unknown) => object)(value)
  }
  if (!isBare(value)) return undefined
  if (types.isDate(value)) return isOf(Date, value) ? new Date(value.getTime()) : undefined
  if (types.isMap(value)) return isOf(Map, value) ? new Map(value) : undefined
  if (types.isSet(value)) return isOf(Set, value) ? new Set(value) : undefined
  if (types.isArrayBuffer(value)) return isOf(ArrayBuffer, value) ? new Uint8Array(value).slice().buffer : undefined
  if (!types.isDataView(value) || !isOf(DataView, value)) return undefined
  return new DataView(new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice().buffer)
}

function errorOf(error: Error): Error | undefined {
  const kind = ERROR_KINDS.find((one) => isOf(one, error))
  const isUnmodified = error.name === kind?.name && typeof error.message === 'string' && isFieldless(error)
  if (kind === undefined || !isUnmodified) return undefined
  return Object.hasOwn(error, 'cause') ? new kind(error.message, { cause: error.cause }) : new kind(error.message)
}

/** Whether an object is an instance of the class of this name in any realm, and not of a subclass. */
function isOf(kind: { readonly name: string; readonly prototype: object }, value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as { readonly constructor?: { readonly name?: unknown } } | null
  return prototype?.constructor?.name === kind.name && depthOf(prototype) === depthOf(kind.prototype)
}

/** The length of an object's prototype chain. */
function depthOf(object: object): number {
  let depth = 0
  for (let above: unknown = Object.getPrototypeOf(object); above !== null; above = Object.getPrototypeOf(above)) depth++
  return depth
}
