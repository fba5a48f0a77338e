/**
 * Entries in JSON: the lines that `quorate export` writes, those of other programs, and what other stores export.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { parseValue } from '../../http/json/json-value.ts'
import { decodeValue } from '../../api/values/value-codec.ts'
import { entriesOf, faultAt, keyFrom, type Incoming, type IncomingVersion, type ReadOptions } from './incoming.ts'
import { elementsOf, linesOf, type JsonText } from './json-elements.ts'
import { itemOf } from './dynamo-item.ts'

type Fields = Readonly<Record<string, unknown>>

/** Around each entry in a list, such as that of Consul, and in the answer of etcd: `{"header":{…},"kvs":[…]}`. */
const BRACKETS = { list: 1, etcd: 2 }

/** Consul writes the fields in this order. */
const CONSUL = /^\[\s*\{\s*"key"\s*:\s*"(?:[^"\\]|\\.)*"\s*,\s*"flags"\s*:/

/** @param head the beginning of the text, from its first character on. */
export function jsonEntries(
  head: string,
  text: AsyncIterable<string>,
  { keyFields }: ReadOptions,
): AsyncGenerator<readonly Incoming[]> {
  const entryOf = keyFields.length > 0 ? (part: JsonText) => objectEntry(part, keyFields) : ownEntry
  if (head.startsWith('[')) {
    return entriesOf(elementsOf(text, BRACKETS.list), CONSUL.test(head) ? (part) => pairOf(part, 'consul') : entryOf)
  }
  if (/^\{\s*"(?:header|kvs)"\s*:/.test(head)) {
    return entriesOf(elementsOf(text, BRACKETS.etcd), (part) => pairOf(part, 'etcd'))
  }
  if (/^\{\s*"Item"\s*:/.test(head)) return entriesOf(linesOf(text), (part) => dynamoEntry(part, keyFields))
  return entriesOf(linesOf(text), entryOf)
}

function parsed({ line, text, isLast }: JsonText, parse: (text: string) => unknown): Fields {
  let value: unknown
  try {
    value = parse(text)
  } catch (error) {
    if (error instanceof QuorateError) throw faultAt(line, error.message)
    if (isLast) throw faultAt(line, 'the file ends in the middle of this line: it is cut off')
    throw faultAt(line, `no valid JSON: ${(error as Error).message.replaceAll(/\s+/g, ' ')}`)
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields
  throw faultAt(line, 'no object: each line is to hold one, such as {"key":"alice","value":5}')
}

/** An object of another program, whole, under the key that is one of its fields. */
function objectEntry(part: JsonText, keyFields: readonly string[]): Incoming {
  const value = parsed(part, parseValue)
  const key = keyFrom(new Map(Object.entries(value)), keyFields, part.line)
  return { line: part.line, key, versions: [{ value }], chars: part.text.length }
}

const VERSION_FIELDS = ['value', 'encoded', 'expiresAt']
const ENTRY_FIELDS = ['key', ...VERSION_FIELDS, 'siblings']
const SIBLING_FIELDS = [...VERSION_FIELDS, 'deleted']

/** A line of `quorate export`. */
function ownEntry(part: JsonText): Incoming {
  const { line } = part
  const fields = parsed(part, parseValue)
  const { key, siblings } = fields
  if (typeof key !== 'string') {
    const names = Object.keys(fields).join(', ') || 'no fields'
    throw faultAt(line, `"key" is missing. If another field is the key, name it with --key; found: ${names}`)
  }
  checkFields(fields, ENTRY_FIELDS, line)
  if (siblings === undefined) return { line, key, versions: [versionOf(fields, line)], chars: part.text.length }
  if (!Array.isArray(siblings) || siblings.length === 0) throw faultAt(line, '"siblings" is no list of versions')
  const versions = (siblings as readonly unknown[]).map((sibling) => {
    if (typeof sibling !== 'object' || sibling === null) throw faultAt(line, '"siblings" is no list of versions')
    checkFields(sibling as Fields, SIBLING_FIELDS, line)
    return versionOf(sibling as Fields, line)
  })
  return { line, key, versions, chars: part.text.length }
}

/** What is not understood must not be lost. */
function checkFields(fields: Fields, known: readonly string[], line: number): void {
  for (const name in fields) {
    if (known.includes(name)) continue
    const advice = 'If lines are whole values, name the field that is the key with --key'
    throw faultAt(line, `unknown field ${shown(name)}; known are ${known.join(', ')}. ${advice}`)
  }
}

function versionOf(fields: Fields, line: number): IncomingVersion {
  const { encoded, expiresAt, deleted } = fields
  if (deleted === true) return { value: undefined }
  const value = encoded === undefined ? fields['value'] : decoded(encoded, line)
  if (value === undefined) throw faultAt(line, '"value" is missing')
  if (expiresAt === undefined) return { value }
  const expiresAtMs = typeof expiresAt === 'string' ? Date.parse(expiresAt) : NaN
  if (Number.isNaN(expiresAtMs)) {
    throw faultAt(line, `"expiresAt" is ${shown(expiresAt)}: use a time such as 2030-01-31T12:00:00Z`)
  }
  return { value, expiresAtMs }
}

function decoded(encoded: unknown, line: number): unknown {
  try {
    return decodeValue(bytesOf(encoded))
  } catch {
    throw faultAt(line, '"encoded" is no value as quorate export writes it')
  }
}

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/

function bytesOf(base64: unknown): Buffer {
  if (typeof base64 !== 'string' || !BASE64.test(base64)) throw new TypeError('no base64')
  return Buffer.from(base64, 'base64')
}

/** A pair of etcd or Consul: both write keys and values as bytes, in base64, except for the keys of Consul. */
function pairOf(part: JsonText, store: 'etcd' | 'consul'): Incoming {
  const { line } = part
  // Revisions and flags can have more digits than a number keeps, and are not imported.
  const fields = parsed(part, JSON.parse)
  const source = store === 'etcd' ? 'etcdctl get -w json' : 'consul kv export'
  const key = store === 'etcd' ? textOf(fields['key'], source, line) : fields['key']
  if (typeof key !== 'string') throw faultAt(line, `no entry as ${source} writes it: "key" is missing`)
  // Both leave out what is empty, or write null for it.
  return { line, key, versions: [{ value: textOrBytes(fields['value'] ?? '', source, line) }], chars: part.text.length }
}

function textOf(base64: unknown, source: string, line: number): string {
  const text = textOrBytes(base64, source, line)
  if (typeof text === 'string') return text
  throw faultAt(line, 'the key is not in UTF-8, and keys are texts')
}

/** Bytes that are text become a string, and others stay bytes. */
function textOrBytes(base64: unknown, source: string, line: number): string | Uint8Array {
  try {
    const bytes = bytesOf(base64)
    try {
      return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
    } catch {
      return bytes
    }
  } catch {
    throw faultAt(line, `no entry as ${source} writes it: ${shown(base64)} is not base64`)
  }
}

function dynamoEntry(part: JsonText, keyFields: readonly string[]): Incoming {
  const { line } = part
  const { Item } = parsed(part, JSON.parse)
  const item = itemOf(Item, line)
  const names = [...item.keys()].join(', ')
  if (keyFields.length === 0) {
    throw faultAt(line, `name the partition key of the table with --key, and then its sort key if it has one: ${names}`)
  }
  const key = keyFrom(item, keyFields, line)
  return { line, key, versions: [{ value: Object.fromEntries(item) }], chars: part.text.length }
}
