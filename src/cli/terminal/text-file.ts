/**
 * Text files that commands read, as people and programs save them.
 */
import { readFileSync } from 'node:fs'
import { decodeText } from '../../http/json/text-encoding.ts'

const STDIN = 0

/**
 * The text of a file, or of the standard input for `-`, with `\n` between lines and without a byte-order mark. Throws
 * the error of the file system.
 */
export function readText(file: string): string {
  const bytes = readFileSync(file === '-' ? STDIN : file)
  return decode(bytes).replaceAll(/\r\n?/g, '\n')
}

/** What is not UTF-8 is in a code page of Windows: the letters may be others, but digits and marks are the same. */
function decode(bytes: Uint8Array): string {
  try {
    return decodeText(bytes)
  } catch {
    return new TextDecoder('windows-1252').decode(bytes)
  }
}
