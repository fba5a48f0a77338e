/** EDN, the notation of Clojure in which Jepsen keeps histories (https://github.com/edn-format/edn). */
import { refused } from './pairs.ts'

/** Keywords keep their colon, so `:a` and `"a"` differ. Sets are lists, and tagged values are values. */
export type Edn = null | boolean | number | string | readonly Edn[] | { readonly [field: string]: Edn }

/** A value and the line in which it begins, counted from 1. */
export interface EdnForm {
  readonly value: Edn
  readonly line: number
}

const CLOSES: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}' }
const DEPTH_MAX = 200
const QUOTED_THRICE = `${'\\'.repeat(7)}"`
const SPACE = /[\s,]/
/** The characters that end a number, keyword or symbol. */
const DELIMITER = /[\s,()[\]{}";]/
const INTEGER = /^[+-]?\d+N?$/
const DECIMAL = /^[+-]?\d+(?:\.\d*)?(?:e[+-]?\d+)?M?$/i
const WORDS: Readonly<Record<string, null | boolean>> = { nil: null, true: true, false: false }
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' }

/**
 * All values of a text. If one list or vector holds them, its items.
 *
 * Throws `QUORATE_INVALID_OPTION` with the line and the reason.
 */
export function parseEdn(text: string): EdnForm[] {
  return new EdnReader(text).forms()
}

class EdnReader {
  readonly #text: string
  #at = 0
  #line = 1
  #depth = 0

  constructor(text: string) {
    this.#text = text
  }

  forms(): EdnForm[] {
    const forms: EdnForm[] = []
    this.#skip()
    const opening = this.#text[this.#at] ?? ''
    const line = this.#line
    const close = opening === '{' ? undefined : CLOSES[opening]
    if (close !== undefined) this.#at++
    for (;;) {
      this.#skip()
      const char = this.#text[this.#at]
      if (char === undefined && close === undefined) return forms
      if (char === undefined) throw refused(line, `the "${opening}" is never closed`)
      if (char === close) break
      forms.push({ line: this.#line, value: this.#value() })
    }
    this.#at++
    this.#skip()
    if (this.#at < this.#text.length) throw this.#wrong(`nothing may follow the "${close}"`)
    return forms
  }

  /** Skips white space, comments and discarded values. */
  #skip(): void {
    for (;;) {
      const char = this.#text[this.#at]
      if (char === undefined) return
      if (char === ';') this.#at = this.#indexOrEnd('\n')
      else if (this.#text.startsWith('#_', this.#at)) {
        this.#at += 2
        this.#value()
      } else if (SPACE.test(char)) {
        if (char === '\n') this.#line++
        this.#at++
      } else return
    }
  }

  #indexOrEnd(of: string): number {
    const index = this.#text.indexOf(of, this.#at)
    return index === -1 ? this.#text.length : index
  }

  /** Tags and discarded values nest too, without any bracket. */
  #value(): Edn {
    if (++this.#depth > DEPTH_MAX) throw this.#wrong(`more than ${DEPTH_MAX} values are nested`)
    const value = this.#nextValue()
    this.#depth--
    return value
  }

  #nextValue(): Edn {
    this.#skip()
    const char = this.#text[this.#at]
    if (char === undefined) throw this.#wrong('the text ends in the middle of a value')
    if (char === '"') return this.#string()
    if (char === '{') return this.#map()
    if (char === '(' || char === '[') return this.#items(char)
    if (char === '#') return this.#tagged()
    return this.#atom()
  }

  #items(opening: string): Edn[] {
    const items: Edn[] = []
    const line = this.#line
    const close = CLOSES[opening]
    this.#at++
    for (this.#skip(); this.#text[this.#at] !== close; this.#skip()) {
      if (this.#at >= this.#text.length) throw refused(line, `the "${opening}" is never closed`)
      items.push(this.#value())
    }
    this.#at++
    return items
  }

  #map(): Edn {
    const items = this.#items('{')
    if (items.length % 2 !== 0) throw this.#wrong('a map has a key without a value')
    const fields: [string, Edn][] = []
    for (let i = 0; i < items.length; i += 2) fields.push([this.#fieldName(items[i] as Edn), items[i + 1] as Edn])
    return Object.fromEntries(fields)
  }

  /** The name of a key that has a map in it quotes the names of that map, so each level would double the backslashes. */
  #fieldName(key: Edn): string {
    const name = nameOf(key)
    if (typeof key !== 'string' && name.includes(QUOTED_THRICE))
      throw this.#wrong('the keys of a map are nested too deeply')
    return name
  }

  #tagged(): Edn {
    this.#at++
    const char = this.#text[this.#at]
    if (char === '{') return sorted(this.#items('{'))
    // A pattern such as #"a+" is its text, and ##Inf a word.
    if (char === '"') return this.#string()
    const tag = this.#token()
    return tag.startsWith('#') ? tag : this.#value()
  }

  #string(): string {
    const line = this.#line
    let string = ''
    for (this.#at++; ; this.#at++) {
      const char = this.#text[this.#at]
      if (char === undefined) throw refused(line, 'a string is never closed')
      if (char === '"') break
      if (char === '\n') this.#line++
      string += char === '\\' ? this.#escaped() : char
    }
    this.#at++
    return string
  }

  #escaped(): string {
    const char = this.#text[++this.#at] ?? ''
    if (char !== 'u') return ESCAPES[char] ?? char
    const code = this.#text.slice(this.#at + 1, this.#at + 5)
    if (!/^[\da-f]{4}$/i.test(code)) throw this.#wrong(`"\\u${code}" is not a character`)
    this.#at += 4
    return String.fromCharCode(Number.parseInt(code, 16))
  }

  #atom(): Edn {
    const token = this.#token()
    if (Object.hasOwn(WORDS, token)) return WORDS[token] as null | boolean
    if (INTEGER.test(token)) {
      const number = Number.parseInt(token, 10)
      // Two large numbers must not become equal.
      return Number.isSafeInteger(number) ? number : token
    }
    return DECIMAL.test(token) ? Number.parseFloat(token) : token
  }

  #token(): string {
    const start = this.#at
    // A character such as \( may be a delimiter.
    if (this.#text[start] === '\\') this.#at += 2
    while (this.#at < this.#text.length && !DELIMITER.test(this.#text[this.#at] as string)) this.#at++
    if (this.#at === start) throw this.#wrong(`unexpected ${JSON.stringify(this.#text[start])}`)
    return this.#text.slice(start, this.#at)
  }

  #wrong(problem: string): Error {
    return refused(this.#line, problem)
  }
}

function sorted(items: readonly Edn[]): Edn[] {
  const named = items.map((item) => ({ item, name: nameOf(item) }))
  return named.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map(({ item }) => item)
}

function nameOf(key: Edn): string {
  return typeof key === 'string' ? key : JSON.stringify(key)
}
