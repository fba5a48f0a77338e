/** Reads entries in JSON: the lines of `quorate export` and of other programs, and the exports of other stores. */
import { isUtf8 } from 'node:buffer'
import { QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { parseValue } from '../../http/json/json-value.ts'
import { decodeValue } from '../../api/values/value-codec.ts'
import { entriesOf, keyFrom, type Incoming, type IncomingVersion, type ReadOptions } from './incoming.ts'
import { faultAt, linesOf, type Line } from '../../runtime/system/text-file.ts'
import { fieldsOf, partsOf, valuesOf, type JsonPart } from './json-elements.ts'
import { isItem, itemOf } from './dynamo-item.ts'
import { checkJsonSize, JSON_CHARS_MAX } from './json-size.ts'
import { relaxed } from './mongo-json.ts'
import { FROM_ETCD, FROM_REDIS, refuseDump, wrapperIn } from './other-stores.ts'
import { checkFirstValue, readAhead } from './sole-object.ts'

type Fields = Readonly<Record<string, unknown>>

/** The fields that each store writes for an entry. Consul Enterprise adds the last two. */
const PAIR_FIELDS = {
  etcd: ['key', 'create_revision', 'mod_revision', 'version', 'value', 'lease'],
  consul: ['key', 'flags', 'value', 'namespace', 'partition'],
}

/** A line of an export has all siblings of its key. */
const SIBLINGS_ROOM = 4

/** The start of an etcd response. `etcdEntry` checks the rest. */
const ETCD =
  /^\{\s*(?:"(?:count|more)"\s*:\s*\w+\s*,\s*)*(?:"kvs"\s*:\s*\[|"header"\s*:\s*\{\s*"(?:cluster_id|member_id|revision|raft_term)")/

/** A line that opens an object, a list or a further field, and one after it that goes on with it. JSON Lines have no such pair. */
const INDENTED = /[{[,][ \t]*[\r\n]\s*"/

/**
 * The first entry determines the format, and every further entry must have the same shape.
 *
 * @param head the beginning of the text, without leading white space.
 */
export async function* jsonEntries(
  head: string,
  given: AsyncIterable<string>,
  options: ReadOptions,
): AsyncGenerator<readonly Incoming[]> {
  const { format, keyFields, entryCharsMax } = options
  const isOpen = format === undefined && keyFields.length === 0 && head.startsWith('{') && !ETCD.test(head)
  if (isOpen) refuseDump(head)
  const { text, isSoleObject } = isOpen
    ? await readAhead(head, given, entryCharsMax)
    : { text: given, isSoleObject: format === 'object' }
  yield* isSoleObject ? fieldEntries(text, options) : listedEntries(head, text, options)
}

/** Each field of one object is an entry. */
function fieldEntries(text: AsyncIterable<string>, options: ReadOptions): AsyncGenerator<readonly Incoming[]> {
  let isFirstGuess = options.format === undefined
  return entriesOf(fieldsOf(text, options.entryCharsMax), (part) => {
    const { field: key, line } = part
    if (key === undefined || part.isElement)
      throw faultAt(line, `this is a list, and not an object of keys and values. For a dump of Redis, ${FROM_REDIS}`)
    const value = valueIn(part, parseValue)
    if (isFirstGuess) {
      checkFirstValue(value, line)
      options.omissions.note('the file is one object, so each of its fields is a key', line)
    }
    isFirstGuess = false
    return { line, key, versions: [{ value }], chars: part.text.length }
  })
}

function listedEntries(
  head: string,
  text: AsyncIterable<string>,
  options: ReadOptions,
): AsyncGenerator<readonly Incoming[]> {
  const { keyFields, entryCharsMax, omissions } = options
  let { format } = options
  const entryOf = (part: Line): Incoming => (keyFields.length > 0 ? objectEntry(part, options) : ownEntry(part))
  if (format === 'etcd' || (format === undefined && keyFields.length === 0 && ETCD.test(head))) {
    return entriesOf(partsOf(text, entryCharsMax), (part) => etcdEntry(part, options))
  }
  if (format === 'consul' || (head.startsWith('[') && format !== 'dynamodb')) {
    return entriesOf(partsOf(text, entryCharsMax), (part) => {
      if (part.field !== undefined) throw faultAt(part.line, 'this is not an element of a list')
      if (!part.text.startsWith('{')) {
        omissions.note('elements that are not objects', part.line, true)
        return undefined
      }
      format ??= keyFields.length === 0 && isConsulPair(parsed(part, JSON.parse)) ? 'consul' : 'json'
      return format === 'consul' ? pairOf(part, 'consul', options) : entryOf(part)
    })
  }
  const split = INDENTED.test(head) ? valuesOf : linesOf
  return entriesOf<Line>(split(text, Math.min(SIBLINGS_ROOM * entryCharsMax, JSON_CHARS_MAX)), (part) => {
    format ??= isItem(parsed(part, JSON.parse)) ? 'dynamodb' : 'json'
    return format === 'dynamodb' ? dynamoEntry(part, options) : entryOf(part)
  })
}

function isConsulPair(fields: Fields): boolean {
  const { key, flags, value } = fields
  const hasTypes = typeof key === 'string' && typeof flags === 'number' && (value === null || typeof value === 'string')
  return hasTypes && Object.keys(fields).every((name) => PAIR_FIELDS.consul.includes(name))
}

function etcdEntry(part: JsonPart, options: ReadOptions): Incoming | undefined {
  const { field = '', isElement, line, text } = part
  if (field === 'kvs' && isElement) return pairOf(part, 'etcd', options)
  if (isElement || !['header', 'more', 'count'].includes(field)) {
    throw faultAt(
      line,
      `no answer of etcdctl get -w json: it has the field ${shown(field)}. For other objects use --key`,
    )
  }
  if (field === 'more' && text === 'true')
    options.omissions.note('the keys of etcd beyond the --limit with which the file was made', line, true)
  return undefined
}

function valueIn({ line, text, isLast }: Line, parse: (text: string) => unknown): unknown {
  try {
    checkJsonSize(text)
    return parse(text)
  } catch (error) {
    if (error instanceof QuorateError) throw faultAt(line, error.message)
    if (isLast) throw faultAt(line, 'the file ends in the middle of this line: it is cut off')
    throw faultAt(line, `no valid JSON: ${(error as Error).message.replaceAll(/\s+/g, ' ')}`)
  }
}

function parsed(part: Line, parse: (text: string) => unknown): Fields {
  const value = valueIn(part, parse)
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields
  throw faultAt(part.line, 'not an object: each line must hold one, such as {"key":"alice","value":5}')
}

/** An object of another program, whole, under the key that is one of its fields. */
function objectEntry(part: Line, options: ReadOptions): Incoming {
  const fields = parsed(part, parseValue)
  const value = '_id' in fields ? (relaxed(fields) as Fields) : fields
  const key = keyFrom(new Map(Object.entries(value)), options, part.line)
  const wrapper = options.keyFields[0] === 'key' ? wrapperIn(value) : undefined
  if (wrapper !== undefined) options.omissions.note(`each object is stored whole, but looks like ${wrapper}`, part.line)
  return { line: part.line, key, versions: [{ value }], chars: part.text.length }
}

const VERSION_FIELDS = ['value', 'encoded', 'expiresAt']
const ENTRY_FIELDS = ['key', ...VERSION_FIELDS, 'siblings']
const SIBLING_FIELDS = [...VERSION_FIELDS, 'deleted']

const AS_VALUES = 'If lines are whole values, name the field that is the key with --key'
const AS_OBJECT = 'If each field is a key, give --format object'

/** A line of `quorate export`. */
function ownEntry(part: Line): Incoming {
  const { line } = part
  const fields = parsed(part, parseValue)
  const { key, siblings } = fields
  const wrapper = wrapperIn(fields)
  if (wrapper !== undefined) throw faultAt(line, `this looks like ${wrapper}`)
  if (typeof key !== 'string') {
    const names = Object.keys(fields).join(', ') || 'no fields'
    const advice = '_id' in fields ? 'For a file of mongoexport, give --key _id' : AS_OBJECT
    throw faultAt(line, `"key" is missing. If another field is the key, name it with --key; found: ${names}. ${advice}`)
  }
  checkFields(fields, ENTRY_FIELDS, line, `${AS_VALUES}. ${AS_OBJECT}`)
  if (siblings === undefined) return { line, key, versions: [versionOf(fields, line)], chars: part.text.length }
  if (!Array.isArray(siblings) || siblings.length === 0) throw faultAt(line, '"siblings" is not a list of versions')
  const versions = (siblings as readonly unknown[]).map((sibling) => {
    if (typeof sibling !== 'object' || sibling === null) throw faultAt(line, '"siblings" is not a list of versions')
    checkFields(sibling as Fields, SIBLING_FIELDS, line)
    return versionOf(sibling as Fields, line)
  })
  return { line, key, versions, chars: part.text.length }
}

/** Unknown fields are refused, so that no data is silently lost. */
function checkFields(fields: Fields, known: readonly string[], line: number, advice = AS_VALUES): void {
  for (const name in fields) {
    if (known.includes(name)) continue
    throw faultAt(line, `unknown field ${shown(name)}; known are ${known.join(', ')}. ${advice}`)
  }
}

function versionOf(fields: Fields, line: number): IncomingVersion {
  const { encoded, expiresAt, deleted } = fields
  if (deleted === true) return { value: undefined }
  const value = encoded === undefined ? fields['value'] : decoded(encoded, line)
  if (value === undefined) throw faultAt(line, '"value" is missing')
  if (expiresAt === undefined) return { value }
  const expiresAtMs = typeof expiresAt === 'string' ? timeOf(expiresAt) : NaN
  if (Number.isNaN(expiresAtMs)) {
    throw faultAt(line, `"expiresAt" is ${shown(expiresAt)}: use a time with its zone, such as 2030-01-31T12:00:00Z`)
  }
  return { value, expiresAtMs }
}

const ISO_TIME = /^((?:\+\d\d)?\d{4}-\d\d-(\d\d))[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)? ?(?:Z|UTC|[+-]\d\d(?::?\d\d)?)$/i
/** As in HTTP, mail, and `Date.prototype.toString`. */
const NAMED_MONTH =
  /^(?:\w{3},? )?((?:(\d\d?) [a-z]{3}|[a-z]{3} (\d\d?)) \d{4}) \d\d:\d\d:\d\d (?:GMT|UTC|(?:GMT)?[+-]\d{4})(?: \(.*\))?$/i

/** `NaN` unless the text means one instant everywhere. `Date.parse` alone reads "3600" as a year, and 30 February as a day in March. */
function timeOf(text: string): number {
  const [, date, ...day] = ISO_TIME.exec(text) ?? NAMED_MONTH.exec(text) ?? []
  const midnight = new Date(date?.includes('-') === true ? date : `${date} GMT`)
  return midnight.getUTCDate() === Number(day.join('')) ? Date.parse(text) : NaN
}

function decoded(encoded: unknown, line: number): unknown {
  try {
    return decodeValue(bytesOf(encoded))
  } catch {
    throw faultAt(line, '"encoded" is not a value as quorate export writes it')
  }
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

function bytesOf(base64: unknown): Buffer {
  if (typeof base64 !== 'string' || base64.length % 4 !== 0 || !BASE64.test(base64)) throw new TypeError('no base64')
  return Buffer.from(base64, 'base64')
}

/** A pair of etcd or Consul: both write keys and values as bytes, in base64, except for the keys of Consul. */
function pairOf(part: Line, store: 'etcd' | 'consul', { omissions }: ReadOptions): Incoming | undefined {
  const { line } = part
  // Revisions and flags can have more digits than a number keeps, and are not imported.
  const fields = parsed(part, JSON.parse)
  checkFields(fields, PAIR_FIELDS[store], line)
  if (fields['lease']) {
    omissions.note(`keys with a lease, whose end is not in the file: ${FROM_ETCD}`, line, true)
    return undefined
  }
  if (fields['flags']) omissions.note('flags of Consul', line, true)
  const source = store === 'etcd' ? 'etcdctl get -w json' : 'consul kv export'
  const key = store === 'etcd' ? textOrBytes(fields['key'], source, line) : fields['key']
  if (key instanceof Uint8Array) {
    omissions.note('keys that are not UTF-8', line, true)
    return undefined
  }
  if (typeof key !== 'string') throw faultAt(line, `no entry as ${source} writes it: "key" is missing`)
  // Both omit an empty value, or write null for it.
  return { line, key, versions: [{ value: textOrBytes(fields['value'] ?? '', source, line) }], chars: part.text.length }
}

/** Valid UTF-8 becomes a string, and other bytes stay bytes. */
function textOrBytes(base64: unknown, source: string, line: number): string | Uint8Array {
  try {
    const bytes = bytesOf(base64)
    return isUtf8(bytes) ? bytes.toString() : bytes
  } catch {
    throw faultAt(line, `no entry as ${source} writes it: ${shown(base64)} is not base64`)
  }
}

function dynamoEntry(part: Line, options: ReadOptions): Incoming {
  const { line } = part
  const { keyFields } = options
  const fields = parsed(part, JSON.parse)
  checkFields(fields, ['Item'], line)
  const item = itemOf(fields['Item'], line)
  const names = [...item.keys()].join(', ')
  if (keyFields.length === 0) {
    throw faultAt(line, `name the partition key of the table with --key, and then its sort key if it has one: ${names}`)
  }
  const key = keyFrom(item, options, line)
  return { line, key, versions: [{ value: Object.fromEntries(item) }], chars: part.text.length }
}
