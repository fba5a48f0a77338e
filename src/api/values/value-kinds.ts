/**
 * Objects that are no plain data: which of them come back as they were, and what to do about the others.
 */
import { types } from 'node:util'

/** Whether msgpackr alone keeps all of it: a date, an expression or bytes, to which nothing was added. */
export function isLeaf(value: object, prototype: unknown): boolean {
  if (types.isDate(value)) return prototype === Date.prototype && isBare(value)
  // `lastIndex` is a property of each expression.
  if (types.isRegExp(value)) {
    return prototype === RegExp.prototype && value.lastIndex === 0 && Reflect.ownKeys(value).length === 1
  }
  if (types.isDataView(value)) return prototype === DataView.prototype && isBare(value)
  if (types.isTypedArray(value)) return TYPED_ARRAYS.has(prototype)
  return types.isArrayBuffer(value) && prototype === ArrayBuffer.prototype && isBare(value)
}

interface Kind<Value extends object> {
  new (...given: never[]): Value
  readonly name: string
  readonly prototype: Value
}

/** The typed arrays that msgpackr knows, beside buffers, in the order in which it numbers them. */
export const TYPED_ARRAY_KINDS: readonly Kind<NodeJS.TypedArray>[] = [
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
]
const TYPED_ARRAYS: ReadonlySet<unknown> = new Set(
  [Buffer, ...TYPED_ARRAY_KINDS].map((kind) => kind.prototype as unknown),
)

/** Whether an object has nothing but what its kind gives it. */
export function isBare(value: object): boolean {
  return Reflect.ownKeys(value).length === 0
}

/** The classes that errors are made of again, by name. */
export const ERROR_KINDS: readonly ErrorConstructor[] = [
  Error,
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
]
const ERRORS: ReadonlyMap<unknown, string> = new Map(ERROR_KINDS.map((kind) => [kind.prototype as unknown, kind.name]))

/** Whether an error is one of JavaScript's own, without fields that were added, as system errors have them. */
export function isPlainError(value: object, prototype: unknown): value is Error {
  const name = ERRORS.get(prototype)
  return types.isNativeError(value) && name === value.name && typeof value.message === 'string' && isFieldless(value)
}

/** Whether nothing was added to an object that shows. */
export function isFieldless(value: object): boolean {
  return Object.keys(value).length === 0 && !hasSymbols(value)
}

/** Whether fields are named by symbols; hidden ones are no fields. */
export function hasSymbols(value: object): boolean {
  const symbols = Object.getOwnPropertySymbols(value)
  return symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(value, symbol))
}

/** What the language calls an object: `Object` for all whose fields may be everything there is to them. */
export function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** What an object says that it is in JSON, if that is an object as well. Dates and buffers have a `toJSON` by birth. */
export function toldAsJson(value: object): object | undefined {
  const { toJSON } = value as { toJSON?: unknown }
  if (typeof toJSON !== 'function' || BORN_WITH.has(toJSON)) return undefined
  const told: unknown = toJSON.call(value)
  return typeof told === 'object' && told !== null && told !== value ? told : undefined
}

const BORN_WITH: ReadonlySet<unknown> = new Set(
  [Date, Buffer].map(({ prototype }) => (prototype as { readonly toJSON: unknown }).toJSON),
)

/**
 * Whether the fields of an object of some class may be all there is to it. One without any has its state elsewhere, in
 * private fields say, unless it is a plain object of another realm. One that says how to write it in JSON has more to it
 * than fields.
 */
export function hasFieldsOnly(value: object): boolean {
  if (tagOf(value) !== 'Object' || typeof (value as { toJSON?: unknown }).toJSON === 'function') return false
  return Object.keys(value).length > 0 || Object.getPrototypeOf(Object.getPrototypeOf(value)) === null
}

/** What an object is that cannot be stored, and what to do instead. */
export function whyNotStored(value: object): string {
  const name = nameOf(value)
  if (types.isPromise(value)) return 'a promise: await it first'
  if (types.isBoxedPrimitive(value)) return `an object around a primitive (${name}): store its valueOf()`
  if (value instanceof Error || types.isNativeError(value)) {
    return `an error with a class or fields of its own (${name}): store a plain object with what you need of it`
  }
  if (types.isRegExp(value) && value.lastIndex !== 0) return 'an expression with a lastIndex: set it to 0'
  const isCollection = types.isMap(value) || types.isSet(value) || types.isDate(value) || ArrayBuffer.isView(value)
  if (isCollection || types.isAnyArrayBuffer(value) || types.isRegExp(value)) {
    return `of another class, or has fields of its own (${name}): store a plain copy of it`
  }
  return `an object that has more to it than fields (${name}): store a plain object or a text instead`
}

function nameOf(value: object): string {
  const { constructor } = value as { constructor?: unknown }
  const tag = tagOf(value)
  return typeof constructor === 'function' && constructor.name !== '' && tag === 'Object' ? constructor.name : tag
}
