/** Classifies objects that are not plain data: which ones read back unchanged, and the advice for the others. */
import { types } from 'node:util'

/** Whether msgpackr alone preserves it: a date, a regular expression or bytes, without added properties. */
export function isLeaf(value: object, prototype: unknown): boolean {
  if (types.isDate(value)) return prototype === Date.prototype && isBare(value)
  // Every regular expression has the own property `lastIndex`.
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

/** The typed arrays that msgpackr knows besides `Buffer`, in the order in which it numbers them. */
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

export function isBare(value: object): boolean {
  return Reflect.ownKeys(value).length === 0
}

/** The error classes that are restored by name. */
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

/** Whether an error has a built-in class and no added fields, such as those of system errors. */
export function isPlainError(value: object, prototype: unknown): value is Error {
  const name = ERRORS.get(prototype)
  return Error.isError(value) && name === value.name && typeof value.message === 'string' && isFieldless(value)
}

/** Whether an object has no enumerable own properties. */
export function isFieldless(value: object): boolean {
  return Object.keys(value).length === 0 && !hasSymbols(value)
}

/** Whether an object has enumerable symbol keys. */
export function hasSymbols(value: object): boolean {
  const symbols = Object.getOwnPropertySymbols(value)
  return symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(value, symbol))
}

/** The built-in tag of an object. It is `Object` for those whose fields may be their whole state. */
export function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** The result of `toJSON`, if that is another object. The built-in `toJSON` of dates and buffers is ignored. */
export function jsonObjectOf(value: object): object | undefined {
  const { toJSON } = value as { toJSON?: unknown }
  if (typeof toJSON !== 'function' || BUILT_IN_TO_JSON.has(toJSON)) return undefined
  const json: unknown = toJSON.call(value)
  return typeof json === 'object' && json !== null && json !== value ? json : undefined
}

const BUILT_IN_TO_JSON: ReadonlySet<unknown> = new Set(
  [Date, Buffer].map(({ prototype }) => (prototype as { readonly toJSON: unknown }).toJSON),
)

/**
 * Whether the fields of a class instance may be its whole state. One without fields keeps its state elsewhere, such as
 * in private fields, unless it is a plain object of another realm. So does one with a `toJSON`.
 */
export function hasFieldsOnly(value: object): boolean {
  if (tagOf(value) !== 'Object' || typeof (value as { toJSON?: unknown }).toJSON === 'function') return false
  return Object.keys(value).length > 0 || Object.getPrototypeOf(Object.getPrototypeOf(value)) === null
}

/** Describes an object that cannot be stored, and what to do instead. */
export function whyNotStored(value: object): string {
  const name = nameOf(value)
  if (types.isPromise(value)) return 'a promise: await it first'
  if (types.isBoxedPrimitive(value)) return `an object around a primitive (${name}): store its valueOf()`
  if (value instanceof Error || Error.isError(value)) {
    return `an error with a class or fields of its own (${name}): store a plain object with what you need of it`
  }
  if (types.isRegExp(value) && value.lastIndex !== 0) return 'an expression with a lastIndex: set it to 0'
  const isCollection = types.isMap(value) || types.isSet(value) || types.isDate(value) || ArrayBuffer.isView(value)
  if (isCollection || types.isAnyArrayBuffer(value) || types.isRegExp(value)) {
    return `of another class, or has fields of its own (${name}): store a plain copy of it`
  }
  return `an object with state outside its fields (${name}): store a plain object or a text instead`
}

function nameOf(value: object): string {
  const { constructor } = value as { constructor?: unknown }
  const tag = tagOf(value)
  return typeof constructor === 'function' && constructor.name !== '' && tag === 'Object' ? constructor.name : tag
}
