/** Parses values on the command line, and formats the receipt of a write. */
import { fstatSync } from 'node:fs'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { parseValue } from '../../http/json/json-value.ts'
import { textOf } from '../../runtime/system/text-file.ts'

export const STDIN_NOTE =
  'With - as VALUE, the value is read as text from the standard input, without its last line break.'

/** The value of an argument. A dash stands for the standard input, unless that is a terminal or the null device. */
export async function valueIn(word: string, sizeBytesMax: number): Promise<unknown> {
  if (word !== '-' || fstatSync(0).isCharacterDevice()) return valueOf(word)
  let text = ''
  for await (const piece of textOf('-')) {
    text += piece
    if (text.length > sizeBytesMax)
      throw new QuorateError(
        'QUORATE_LIMIT',
        `the standard input has more than ${sizeBytesMax} bytes, which is too much for a value`,
      )
  }
  if (text.trim() === '') throw invalid(`the standard input is empty. To store a dash, give it as a JSON string: '"-"'`)
  return valueOf(text.replace(/\r?\n$/, ''))
}

/** Parses valid JSON, and takes any other text as a string. */
function valueOf(text: string): unknown {
  try {
    return parseValue(text)
  } catch (error) {
    if (error instanceof QuorateError) throw error
    if (/^\s*[[{"]/.test(text)) {
      throw invalid(
        `the value looks like JSON, but is not valid: ${text.slice(0, 60)}. Correct it, or quote it as a JSON string.`,
      )
    }
    return text
  }
}

export function okText({ reached, replicas, ms }: Receipt): string {
  return `ok: on ${reached} of ${Object.keys(replicas).length} replicas in ${ms.toFixed(1)} ms`
}
