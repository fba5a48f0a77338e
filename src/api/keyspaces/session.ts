/**
 * A session: the causal contexts that one user has seen.
 *
 * Per key it guarantees read your writes, monotonic reads, monotonic writes, and writes follow reads (Terry et al.,
 * "Session Guarantees for Weakly Consistent Replicated Data", 1994). A read fails if no reachable replica has what the
 * session has seen. `token` carries a session to another process.
 */
import { randomBytes } from 'node:crypto'
import { Packr } from 'msgpackr'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { covers, joinContexts, type CausalContext } from '../../core/model/records/causal-context.ts'
import { contextToken, parseContextToken } from './context-token.ts'
import { ownText } from '../../core/base/own-text.ts'

const KEYS_MAX = 10_000
const ID_BYTES = 6
const ID = /^[A-Za-z0-9_-]{8}$/
const packr = new Packr({ useRecords: false })

/**
 * A session remembers what its calls have read and written, so that its later reads of a key never return an older state of that
 * key. `store.session()` starts a session, and `map.with(session)` uses it.
 */
export class Session {
  /** By keyspace, then key. */
  readonly #seen = new Map<string, Map<string, CausalContext>>()
  #keys = 0
  /** Identifies the session in the versions that it writes. It is part of the token. */
  readonly id: string

  /** @param token from another session; omitted for a new one. Throws `QUORATE_INVALID_OPTION` if it is invalid. */
  constructor(token?: string) {
    if (token === undefined) {
      this.id = randomBytes(ID_BYTES).toString('base64url')
      return
    }
    const [id, seen] = parse(token)
    this.id = id
    for (const [name, context] of seen) {
      const ref = partsOf(name)
      this.see(ref.keyspace, ref.key, parseContextToken(context, ref))
    }
  }

  /** The session's state, as text for another process. It grows with the number of keys that were used. */
  get token(): string {
    const seen: [string, string][] = []
    for (const [keyspace, contexts] of this.#seen) {
      for (const [key, context] of contexts) seen.push([`${keyspace}/${key}`, contextToken(context, { keyspace, key })])
    }
    return packr.pack([this.id, seen]).toString('base64url')
  }

  /** The session's context for a key. @hidden */
  seen(keyspace: string, key: string): CausalContext | undefined {
    return this.#seen.get(keyspace)?.get(key)
  }

  /**
   * Joins a context into the key's. It never refuses or evicts a key, so calls under way can take the session above its limit.
   * @hidden
   */
  see(keyspace: string, key: string, context: CausalContext): void {
    let contexts = this.#seen.get(keyspace)
    if (contexts === undefined) {
      contexts = new Map()
      this.#seen.set(keyspace, contexts)
    }
    const before = contexts.get(key)
    if (before === context) return
    if (before === undefined) this.#keys++
    const isAll = before === undefined || covers(context, before)
    contexts.set(before === undefined ? ownText(key) : key, isAll ? context : joinContexts(before, context))
  }

  /**
   * @internal Notes the result of a read that had to include `required`. If it does not, those versions were deleted and collected, and
   * the session stops asking for them.
   */
  saw(
    keyspace: string,
    key: string,
    read: { readonly context: CausalContext; readonly required: CausalContext | undefined },
  ): void {
    const { context, required } = read
    const contexts = this.#seen.get(keyspace)
    if (required !== undefined && contexts?.get(key) === required) contexts.set(key, context)
    else this.see(keyspace, key, context)
  }

  /** @internal The keys of a keyspace that the session tracks. */
  keysIn(keyspace: string): Iterable<string> {
    return this.#seen.get(keyspace)?.keys() ?? []
  }

  /** Throws `QUORATE_LIMIT` before a call whose key the session has no room for. @hidden */
  checkRoom(keyspace: string, key: string): void {
    if (this.#keys >= KEYS_MAX && this.seen(keyspace, key) === undefined) throw full()
  }
}

/** Throws `QUORATE_INVALID_OPTION` for anything but a session. */
export function checkSession(session: unknown): Session {
  const { seen, see, checkRoom } = Object(session) as Partial<Session>
  if ([seen, see, checkRoom].every((method) => typeof method === 'function')) return session as Session
  throw invalid(`session is ${shown(session)}: use one from store.session()`)
}

/** Keyspace names contain no slash. */
function partsOf(ref: string): { readonly keyspace: string; readonly key: string } {
  const slash = ref.indexOf('/')
  return { keyspace: ref.slice(0, slash), key: ref.slice(slash + 1) }
}

function full(): QuorateError {
  return new QuorateError('QUORATE_LIMIT', `the session has touched ${KEYS_MAX} keys: start a new one`)
}

type Pairs = readonly (readonly [string, string])[]

function parse(token: unknown): readonly [id: string, seen: Pairs] {
  let parts: unknown
  try {
    parts = typeof token === 'string' ? packr.unpack(Buffer.from(token, 'base64url')) : undefined
  } catch {
    parts = undefined
  }
  if (Array.isArray(parts) && parts.length === 2) {
    const [id, seen] = parts as readonly unknown[]
    const isId = typeof id === 'string' && ID.test(id)
    if (isId && Array.isArray(seen) && seen.every(isPair)) return [id, seen as Pairs]
  }
  throw invalid('the session token is not valid: pass `session.token`, unchanged')
}

function isPair(pair: unknown): boolean {
  return Array.isArray(pair) && pair.length === 2 && typeof pair[0] === 'string' && typeof pair[1] === 'string'
}
