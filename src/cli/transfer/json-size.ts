/** Refuses a JSON text before `JSON.parse` exhausts the heap with it: the three characters `{},` become 64 bytes. */
import { getHeapStatistics } from 'node:v8'
import { invalid } from '../../core/base/errors.ts'

/** Upper estimates, for the value that a character begins. */
const BYTES: Readonly<Record<string, number>> = { '{': 48, '[': 48, '"': 32, ':': 32, ',': 24 }
/** The text and its strings, with two bytes for a character. */
const BYTES_PER_CHAR = 4
const BYTES_PER_CHAR_MAX = 52
const ROOM_BYTES = getHeapStatistics().heap_size_limit / 3

/** The length of a text that fits even if it is all one string. */
export const JSON_CHARS_MAX: number = Math.floor(ROOM_BYTES / BYTES_PER_CHAR)

/** Throws `QUORATE_INVALID_OPTION`. */
export function checkJsonSize(text: string): void {
  if (text.length * BYTES_PER_CHAR_MAX <= ROOM_BYTES) return
  let bytes = text.length * BYTES_PER_CHAR
  for (let at = 0; at < text.length && bytes <= ROOM_BYTES; at++) {
    bytes += BYTES[text[at] as string] ?? 0
    if (text[at] === '"') while (++at < text.length && text[at] !== '"') at += Number(text[at] === '\\')
  }
  if (bytes <= ROOM_BYTES) return
  throw invalid(
    `its ${text.length} characters of JSON are too large for this memory: split the value, or raise --max-old-space-size of Node.js`,
  )
}
