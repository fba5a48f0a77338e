/**
 * Splits a JSON text that is too large to parse at once into the elements of its lists, or into its objects, each with its line. Parts stay
 * text, with their numbers as written, so that the caller can refuse those that would be rounded.
 */
import { Tokenizer, TokenParser, TokenType, type ParsedTokenInfo } from '@streamparser/json'
import { QuorateError } from '../../core/base/errors.ts'
import { faultAt, tooLong, type Line } from '../../runtime/system/text-file.ts'

export interface JsonPart extends Line {
  /** If the text is an object: the field whose value, or element, this part is. */
  readonly field: string | undefined
  readonly isElement: boolean
}

/** No valid value exceeds these limits, and they are reached long before the limit on characters. */
const DEPTH_MAX = 10_000
const CHARS_PER_TOKEN = 4
/** A token takes some 40 bytes as a string of its own, so this many are joined into one. */
const TOKENS_JOINED = 4_096

/** The elements of a list; of an object, the elements of the fields that are lists, and the other fields whole. */
export function partsOf(pieces: AsyncIterable<string>, charsMax: number): AsyncGenerator<readonly JsonPart[]> {
  return split(pieces, new Splitter(charsMax, 'elements'))
}

/** The fields of an object, each whole. */
export function fieldsOf(pieces: AsyncIterable<string>, charsMax: number): AsyncGenerator<readonly JsonPart[]> {
  return split(pieces, new Splitter(charsMax, 'fields'))
}

/** Values that follow each other without a list around them, each on any number of lines, as `jq` prints them. */
export function valuesOf(pieces: AsyncIterable<string>, charsMax: number): AsyncGenerator<readonly JsonPart[]> {
  return split(pieces, new Splitter(charsMax, 'values'))
}

async function* split(pieces: AsyncIterable<string>, splitter: Splitter): AsyncGenerator<readonly JsonPart[]> {
  try {
    for await (const piece of pieces) {
      splitter.write(piece)
      yield splitter.parts.splice(0)
    }
    splitter.end()
  } catch (error) {
    yield splitter.parts
    if (error instanceof QuorateError) throw error
    throw faultAt(
      splitter.line,
      `no valid JSON: ${(error as Error).message.replace(/ (at (chunk )?position|in state) .*/s, '')}`,
    )
  }
}

/** A part whose end has not been read yet. Its text is that of `joined`, and then of `tokens`. */
interface OpenPart {
  readonly line: number
  readonly joined: string[]
  readonly tokens: string[]
  depth: number
}

type Parts = 'elements' | 'fields' | 'values'

class Splitter extends Tokenizer {
  readonly parts: JsonPart[] = []
  line = 1
  readonly #charsMax: number
  readonly #into: Parts
  /** Validates the tokens around the parts, with a `null` for each part. */
  readonly #frame = new TokenParser({ paths: [], keepStack: false, separator: '' })
  /** The brackets around the parts. */
  readonly #open: TokenType[] = []
  #field: string | undefined
  #previous: TokenType | undefined
  #number = ''
  #part: OpenPart | undefined
  /** Characters since the end of the last part. */
  #chars = 0

  constructor(charsMax: number, into: Parts) {
    super({ stringBufferSize: 64 * 1024 })
    // The tokenizer's decoder drops a leading U+FEFF from strings, and has no option to keep it.
    const strings = Reflect.get(this, 'bufferedString') as { decoder: unknown }
    strings.decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
    this.#charsMax = charsMax
    this.#into = into
  }

  override write(piece: string): void {
    for (const text of piece.split(/(?<=\n|\r(?!\n))/)) {
      this.#chars += text.length
      super.write(text)
      if (this.#chars > this.#charsMax) throw tooLong(this.#part?.line ?? this.line, 'entry', this.#charsMax)
      if (text.endsWith('\n') || text.endsWith('\r')) this.line++
    }
  }

  override end(): void {
    if (this.#open.length > 0 || this.#part !== undefined)
      throw faultAt(this.line, 'the file ends before its JSON does: it is cut off')
    super.end()
  }

  protected override parseNumber(text: string): number {
    this.#number = text
    return 0
  }

  override onToken(info: ParsedTokenInfo): void {
    const { token, value } = info
    const opens = token === TokenType.LEFT_BRACE || token === TokenType.LEFT_BRACKET
    const closes = token === TokenType.RIGHT_BRACE || token === TokenType.RIGHT_BRACKET
    const isInList = this.#open.at(-1) === TokenType.LEFT_BRACKET
    if (this.#part === undefined && !closes && token !== TokenType.COMMA && token !== TokenType.COLON) {
      const isField =
        this.#previous === TokenType.COLON && (token !== TokenType.LEFT_BRACKET || this.#into === 'fields')
      if (isInList || isField || this.#into === 'values')
        this.#part = { line: this.line, joined: [], tokens: [], depth: 0 }
      else if (this.#open.length === 0 && !opens) throw faultAt(this.line, 'a value is outside the list')
      else if (token === TokenType.STRING) this.#field = value as string
    }
    this.#previous = token
    const part = this.#part
    if (part === undefined) {
      this.#frame.write(info)
      if (opens) this.#open.push(token)
      else if (closes && this.#open.pop() === TokenType.LEFT_BRACE) this.#field = undefined
      return
    }
    part.tokens.push(
      token === TokenType.NUMBER ? this.#number : token === TokenType.STRING ? JSON.stringify(value) : String(value),
    )
    part.depth += opens ? 1 : closes ? -1 : 0
    // With spaces, two numbers without a comma do not become one.
    if (part.tokens.length === TOKENS_JOINED) part.joined.push(part.tokens.splice(0).join(' '))
    if (part.depth > DEPTH_MAX || part.joined.length * TOKENS_JOINED > this.#charsMax / CHARS_PER_TOKEN) {
      throw faultAt(part.line, 'the entry that begins here has more parts, or is nested deeper, than a value can')
    }
    if (part.depth > 0) return
    this.parts.push({
      line: part.line,
      text: [...part.joined, ...part.tokens].join(' '),
      isLast: false,
      field: this.#field,
      isElement: isInList,
    })
    this.#frame.write({ token: TokenType.NULL, value: null })
    this.#part = undefined
    this.#chars = 0
  }
}
