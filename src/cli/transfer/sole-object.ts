/** Tells a file that is one JSON object of keys and values from a file of entries, by reading ahead to the end of its first object. */
import { faultAt } from '../../runtime/system/text-file.ts'
import { checkJsonSize } from './json-size.ts'
import { FROM_REDIS, isRedisValue } from './other-stores.ts'

/** An object with one of these is an entry or a record, and not a table of keys. */
const RECORD_FIELDS = ['key', 'Key', 'id', 'Id', '_id', 'Item', 'Items']
const BEGINS_AS_RECORD = new RegExp(String.raw`^\s*\{\s*"(?:${RECORD_FIELDS.join('|')})"\s*:`)

export interface ReadAhead {
  readonly isSoleObject: boolean
  /** The whole text again. */
  readonly text: AsyncIterable<string>
}

/** An object of more than `charsMax` characters can be no entry, so the rest of it is not read ahead. */
export async function readAhead(head: string, text: AsyncIterable<string>, charsMax: number): Promise<ReadAhead> {
  if (BEGINS_AS_RECORD.test(head)) return { isSoleObject: false, text }
  const pieces = text[Symbol.asyncIterator]()
  const brackets = new Brackets()
  const read: string[] = []
  let failure: { readonly error: unknown } | undefined
  let hasEnded = false
  for (let chars = 0; !hasEnded && brackets.state !== 'followed' && chars <= charsMax;) {
    const next = await pieces.next().catch((error: unknown) => void (failure = { error }))
    hasEnded = next?.done !== false
    if (next?.done !== false) break
    read.push(next.value)
    brackets.read(next.value)
    chars += next.value.length
  }
  const again = (async function* () {
    for (let piece = read.shift(); piece !== undefined; piece = read.shift()) yield piece
    if (failure !== undefined) throw failure.error
    yield* { [Symbol.asyncIterator]: () => pieces }
  })()
  if (brackets.state === 'open') return { isSoleObject: !hasEnded, text: again }
  return { isSoleObject: brackets.state === 'closed' && failure === undefined && isTable(read.join('')), text: again }
}

/** False for a text that cannot be parsed, which the reader of entries then reports with its line. */
function isTable(text: string): boolean {
  let object: object
  try {
    checkJsonSize(text)
    object = JSON.parse(text) as object
  } catch {
    return false
  }
  return !RECORD_FIELDS.some((name) => Object.hasOwn(object, name))
}

/** Throws for the first value of an object that was not named by `--format`, if it shows that the values are wrapped. */
export function checkFirstValue(value: unknown, line: number): void {
  if (!isRedisValue(value)) return
  throw faultAt(line, `this looks like a dump of Redis: ${FROM_REDIS}. To import it as it is, give --format object`)
}

/** Follows the first object of a JSON text. `followed` means that more than white space comes after it. */
class Brackets {
  state: 'open' | 'closed' | 'followed' = 'open'
  #depth = 0
  #within: 'structure' | 'string' | 'escape' = 'structure'

  read(piece: string): void {
    let at = 0
    for (; at < piece.length && this.state === 'open'; at++) {
      const char = piece[at]
      if (this.#within === 'escape') this.#within = 'string'
      else if (char === '"') this.#within = this.#within === 'string' ? 'structure' : 'string'
      else if (this.#within === 'string') this.#within = char === '\\' ? 'escape' : 'string'
      else if (char === '{') this.#depth++
      else if (char === '}' && --this.#depth === 0) this.state = 'closed'
    }
    if (this.state === 'closed' && piece.slice(at).trim() !== '') this.state = 'followed'
  }
}
