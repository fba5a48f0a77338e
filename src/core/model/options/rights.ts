/**
 * Client rights, as texts: `read flags/*`, `write carts/eu:*`, `lead reports`.
 *
 * A right has a verb and a subject: keys of a keyspace, or a group or lock. A trailing `*` in a name or key matches any
 * suffix, and `*` alone matches everything. The right to write keys includes reading them, since most writes contain a
 * read.
 */
import { invalid } from '../../base/errors.ts'
import { shown } from '../../base/shape.ts'
import { isJournalKey } from '../records/journal-key.ts'

/** The right that no client has. */
export const MEMBERSHIP = 'the secret of the cluster'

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

/**
 * A client's rights in one keyspace: the table by which the library, the replicas and the HTTP server decide. Each check returns the
 * missing right, or `undefined` if the access is allowed.
 */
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

  /** Checks a read of all keys with this prefix, including future ones. */
  toReadFrom(prefix: string): string | undefined {
    const isAllowed = this.readsAll || this.#reads.some((keys) => matchesAll(keys, prefix))
    return isAllowed ? undefined : this.#right('read', `${prefix}*`)
  }

  toWrite(key: string): string | undefined {
    return this.writesAll || this.#isAmong(this.#writes, key) ? undefined : this.#right('write', key)
  }

  /** Checks reading the options of the keyspace. */
  toOpen(): string | undefined {
    return this.#reads.length > 0 ? undefined : this.#right('read', '*')
  }

  /** Checks choosing the options of the keyspace, which affect all of its keys. */
  toRegister(): string | undefined {
    return this.writesAll ? undefined : this.#right('write', '*')
  }

  /** Checks a change of the options. Another `n` moves keys between the members, so it is a change of the cluster. */
  toAlter({ changesCopies }: { readonly changesCopies: boolean }): string | undefined {
    return this.toRegister() ?? (changesCopies ? MEMBERSHIP : undefined)
  }

  /** Journal keys never match: a leader's journal contains changes of any key. */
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

  /** Throws `QUORATE_INVALID_OPTION` for an invalid right; `where` is named in the message. */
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

  /** The rights in one keyspace. Scans all rights, so the caller should cache the result. */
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

  /** Checks campaigning for a group or taking a lock of this name, and seeing its holder. */
  toLead(name: string): string | undefined {
    return this.#leads.some((names) => matches(names, name)) ? undefined : `lead ${name}`
  }
}
