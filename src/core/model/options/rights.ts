/**
 * What a client may do, as texts: `read flags/*`, `write carts/eu:*`, `lead reports`.
 *
 * A text has a verb and what it is for: keys of a keyspace, or a group or lock. `*` at the end of a name or key stands for
 * any continuation, and alone for all. Who may write keys may read them as well, since most writes contain a read.
 */
import { invalid } from '../../base/errors.ts'
import { shown } from '../../base/shape.ts'
import { isJournalKey } from '../records/journal-key.ts'

/** A text that others match exactly, or begin with. */
interface Pattern {
  readonly text: string
  readonly isPrefix: boolean
}

interface KeyPattern {
  readonly keyspace: Pattern
  readonly keys: Pattern
}

const ALL: Pattern = { text: '', isPrefix: true }

function patternOf(text: string): Pattern {
  return text.endsWith('*') ? { text: text.slice(0, -1), isPrefix: true } : { text, isPrefix: false }
}

function matches({ text, isPrefix }: Pattern, given: string): boolean {
  return isPrefix ? given.startsWith(text) : given === text
}

/** Whether every text with this prefix matches. */
function matchesAll({ text, isPrefix }: Pattern, prefix: string): boolean {
  return isPrefix && prefix.startsWith(text)
}

/** What a client may do with the keys of one keyspace. Each question is answered with the right that is missing. */
export class KeyspaceRights {
  readonly #keyspace: string
  readonly #reads: readonly Pattern[]
  readonly #writes: readonly Pattern[]
  /** Whether it may read, or write, every key. */
  readonly readsAll: boolean
  readonly writesAll: boolean

  constructor(
    keyspace: string,
    { reads, writes }: { readonly reads: readonly Pattern[]; readonly writes: readonly Pattern[] },
  ) {
    this.#keyspace = keyspace
    this.#reads = [...reads, ...writes]
    this.#writes = writes
    this.readsAll = this.#reads.some((keys) => matchesAll(keys, ''))
    this.writesAll = writes.some((keys) => matchesAll(keys, ''))
  }

  toRead(key: string): string | undefined {
    return this.readsAll || this.#isAmong(this.#reads, key) ? undefined : this.#right('read', key)
  }

  /** To read all keys with this prefix, those that do not exist yet among them. */
  toReadFrom(prefix: string): string | undefined {
    const isAllowed = this.readsAll || this.#reads.some((keys) => matchesAll(keys, prefix))
    return isAllowed ? undefined : this.#right('read', `${prefix}*`)
  }

  toWrite(key: string): string | undefined {
    return this.writesAll || this.#isAmong(this.#writes, key) ? undefined : this.#right('write', key)
  }

  /** To learn the options of the keyspace. */
  toOpen(): string | undefined {
    return this.#reads.length > 0 ? undefined : this.#right('read', '*')
  }

  /** To choose the options of the keyspace, which concern all of its keys. */
  toRegister(): string | undefined {
    return this.writesAll ? undefined : this.#right('write', '*')
  }

  /** A leader's journal has the changes of any keys. */
  #isAmong(patterns: readonly Pattern[], key: string): boolean {
    return !isJournalKey(key) && patterns.some((keys) => matches(keys, key))
  }

  #right(verb: 'read' | 'write', key: string): string {
    return `${verb} ${this.#keyspace.replaceAll('/', '%2F')}/${isJournalKey(key) ? '*' : key}`
  }
}

/** All rights of a client. */
export class Rights {
  readonly #reads: KeyPattern[] = []
  readonly #writes: KeyPattern[] = []
  readonly #leads: Pattern[] = []

  /** Throws `QUORATE_INVALID_OPTION` for a text that is no right; `where` is named in the message. */
  constructor(texts: readonly unknown[], where = 'may') {
    for (const text of texts) this.#add(text, where)
  }

  #add(right: unknown, where: string): void {
    const [, verb, what = ''] = (typeof right === 'string' && /^(read|write|lead) (\S[^]*)$/.exec(right)) || []
    if (verb === undefined) {
      throw invalid(
        `${where} has ${shown(right)}: use rights such as "read flags/*", "write carts/*" or "lead reports"`,
      )
    }
    if (verb === 'lead') {
      this.#leads.push(patternOf(what))
      return
    }
    const slash = what.indexOf('/')
    if (slash < 1 || slash === what.length - 1) {
      if (what !== '*') throw invalid(`${where} has ${shown(right)}: name the keys too, such as "${verb} flags/*"`)
      this.#keysFor(verb).push({ keyspace: ALL, keys: ALL })
      return
    }
    const keyspace = patternOf(what.slice(0, slash).replaceAll('%2F', '/'))
    this.#keysFor(verb).push({ keyspace, keys: patternOf(what.slice(slash + 1)) })
  }

  #keysFor(verb: string): KeyPattern[] {
    return verb === 'write' ? this.#writes : this.#reads
  }

  /** Those in one keyspace. The caller keeps them: this goes through all rights. */
  in(keyspace: string): KeyspaceRights {
    const keysOf = (patterns: readonly KeyPattern[]): readonly Pattern[] => {
      return patterns.filter((pattern) => matches(pattern.keyspace, keyspace)).map(({ keys }) => keys)
    }
    return new KeyspaceRights(keyspace, { reads: keysOf(this.#reads), writes: keysOf(this.#writes) })
  }

  /** Whether it may read, or write, every key of every keyspace. */
  hasAll(verb: 'read' | 'write'): boolean {
    const patterns = verb === 'write' ? this.#writes : [...this.#reads, ...this.#writes]
    return patterns.some(({ keyspace, keys }) => matchesAll(keyspace, '') && matchesAll(keys, ''))
  }

  /** To campaign for a group or take a lock of this name, and to see who has it. */
  toLead(name: string): string | undefined {
    return this.#leads.some((names) => matches(names, name)) ? undefined : `lead ${name}`
  }
}
