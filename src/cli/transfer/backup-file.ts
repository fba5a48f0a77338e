/**
 * The file of a backup: lines of JSON, in UTF-8.
 *
 * - The first line tells the format and its version.
 * - Each keyspace begins with a line that has its definition.
 * - A line for each key: the key, and its record as replicas send it, in base64.
 * - The last line has the number of keys, so a file that was cut off is recognised.
 */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import {
  afterDrops,
  definitionText,
  parseDefinition,
  type KeyspaceDefinition,
} from '../../core/model/options/keyspace-definition.ts'
import type { KeyCopy, SavedKeyspace } from '../../api/backup/backup.ts'
import { ByteReader, ByteWriter, Malformed } from '../../runtime/codec/bytes.ts'
import { readRecord, RECORD_LIMITS, writeRecord } from '../../runtime/codec/record-codec.ts'
import type { Placed } from './batches.ts'
import { faultAt } from './incoming.ts'
import { linesOf, type JsonText } from './json-elements.ts'
import { resumed } from './outgoing.ts'
import { textOf } from './text-source.ts'

const VERSION = 1
const PIECE_CHARS = 64 * 1024
const KIND_OF = { siblings: 'dotted', lww: 'lww', registers: 'register' } as const

/** @param step called with the number of keys that are in the file */
export async function* backupText(
  keyspaces: readonly SavedKeyspace[],
  step: (saved: number) => void,
): AsyncGenerator<string> {
  const writer = new ByteWriter()
  let saved = 0
  let piece = `${JSON.stringify({ quorate: 'backup', version: VERSION })}\n`
  for (const keyspace of keyspaces) {
    // How many were dropped before is the affair of the cluster that takes it.
    piece += `{"keyspace":${definitionText(afterDrops(keyspace.definition, 0))}}\n`
    for await (const { key, record } of resumed((after) => keyspace.copies(after))) {
      writer.reset()
      writeRecord(writer, record)
      piece += `${JSON.stringify([key, writer.view().toString('base64')])}\n`
      saved++
      if (piece.length < PIECE_CHARS) continue
      step(saved)
      yield piece
      piece = ''
    }
  }
  yield `${piece}{"end":${saved}}\n`
  step(saved)
}

export type SavedKey = KeyCopy & Placed

/** What a file holds: keyspaces, each followed by its keys. */
export type Part =
  | { readonly kind: 'keyspace'; readonly definition: KeyspaceDefinition }
  | { readonly kind: 'keys'; readonly keys: readonly SavedKey[] }

const END = /\{"end":\d+\}\s*$/

/** Throws if the file was cut off, before anything is made of it. The standard input can be read only once. */
export async function checkWhole(file: string): Promise<void> {
  if (file === '-') return
  let tail = ''
  for await (const piece of textOf(file, undefined)) tail = (tail + piece).slice(-64)
  if (!END.test(tail)) throw invalid(`${file} has no last line with the number of keys: it is no whole backup`)
}

/** Throws `QUORATE_INVALID_OPTION` with the line of a fault. */
export async function* partsOf(file: string): AsyncGenerator<Part> {
  const reader = new PartReader()
  for await (const lines of linesOf(textOf(file, undefined))) yield* reader.read(lines)
  reader.end()
}

class PartReader {
  #line = 0
  #count = 0
  #isEnded = false
  #definition: KeyspaceDefinition | undefined;

  *read(lines: readonly JsonText[]): Generator<Part> {
    let keys: SavedKey[] = []
    for (const each of lines) {
      const found = this.#parse(each)
      if (found === undefined) continue
      if ('key' in found) {
        keys.push(found)
        continue
      }
      yield { kind: 'keys', keys }
      keys = []
      yield { kind: 'keyspace', definition: found }
    }
    yield { kind: 'keys', keys }
  }

  end(): void {
    if (!this.#isEnded) throw faultAt(this.#line + 1, 'the file is cut off here')
  }

  #parse({ line, text, isLast }: JsonText): SavedKey | KeyspaceDefinition | undefined {
    if (this.#isEnded) throw faultAt(line, 'something follows the last line of the backup')
    const content = parsed(text)
    if (content === undefined) throw faultAt(line, isLast ? 'the file is cut off here' : 'this line is damaged')
    const isFirst = this.#line === 0
    this.#line = line
    if (isFirst) return checkHead(content, line)
    if (Array.isArray(content)) return this.#keyOf(content as readonly unknown[], line, text.length)
    const { keyspace, end } = content as { readonly keyspace?: unknown; readonly end?: unknown }
    if (end === undefined) return (this.#definition = definitionOf(keyspace, line))
    if (end !== this.#count)
      throw faultAt(line, `the backup had ${shown(end)} keys, and ${this.#count} are in the file`)
    this.#isEnded = true
    return undefined
  }

  #keyOf([key, encoded]: readonly unknown[], line: number, chars: number): SavedKey {
    const conflicts = this.#definition?.conflicts
    if (typeof key !== 'string' || typeof encoded !== 'string' || conflicts === undefined) throw damagedAt(line)
    try {
      const reader = new ByteReader(Buffer.from(encoded, 'base64'))
      const record = readRecord(reader, RECORD_LIMITS)
      if (!reader.done || record.kind !== KIND_OF[conflicts]) throw damagedAt(line)
      this.#count++
      return { key, record, line, chars }
    } catch (error) {
      throw error instanceof Malformed ? faultAt(line, `this line is damaged: ${error.message}`) : error
    }
  }
}

function parsed(text: string): object | undefined {
  try {
    const content: unknown = JSON.parse(text)
    return typeof content === 'object' && content !== null ? content : undefined
  } catch {
    return undefined
  }
}

function checkHead(content: object, line: number): undefined {
  const { quorate, version } = content as { readonly quorate?: unknown; readonly version?: unknown }
  if (quorate !== 'backup') throw faultAt(line, 'this is no file of quorate backup; for other files use quorate import')
  if (version === VERSION) return
  throw faultAt(line, `the backup has format ${shown(version)}, and this release reads format ${VERSION}`)
}

function definitionOf(given: unknown, line: number): KeyspaceDefinition {
  const definition = parseDefinition(JSON.stringify(given) ?? '')
  if (definition === undefined) throw damagedAt(line)
  return definition
}

function damagedAt(line: number): Error {
  return faultAt(line, 'this line is damaged')
}
