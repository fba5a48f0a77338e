/**
 * A session: the causal contexts that one user has seen.
 *
 * Per key it guarantees read your writes, monotonic reads, monotonic writes, and writes follow reads (Terry et al.,
 * "Session Guarantees for Weakly Consistent Replicated Data", 1994). A read fails if no reachable replica has what the
 * session has seen. `token` carries a session to another process.
 *
 * A key that no replica has was deleted and collected, or it is lost. To tell which, the session notes the layout under which it has
 * seen a state that only a minority had (`Receipt.exposedIn`).
 */
import { randomBytes } from 'node:crypto'
import { Packr } from 'msgpackr'
import type { GetResult } from '../../core/ap/get.ts'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { hashString } from '../../core/base/hash.ts'
import { shown } from '../../core/base/shape.ts'
import {
  covers,
  EMPTY_CONTEXT,
  isEmpty,
  joinContexts,
  type CausalContext,
} from '../../core/model/records/causal-context.ts'
import { contextOf, versionsOf } from '../../core/model/records/merge.ts'
import { contextToken, parseContextToken } from './context-token.ts'
import { ownText } from '../../core/base/own-text.ts'

const KEYS_MAX = 10_000
const ID_BYTES = 6
const ID = /^[A-Za-z0-9_-]{8}$/
const packr = new Packr({ useRecords: false })

const SAFE = { exposedIn: undefined }

interface Seen {
  context: CausalContext
  exposedIn: number | undefined
}

/**
 * A session remembers what its calls have read and written, so that its later reads of a key never return an older state of that
 * key. `store.session()` starts a session, and `map.with(session)` uses it.
 */
export class Session {
  /** By keyspace, then key. */
  readonly #seen = new Map<string, Map<string, Seen>>()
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
    const exposures = exposuresIn(seen)
    for (const [name, context] of seen) {
      const ref = partsOf(name)
      if (ref.keyspace === '') continue
      this.see(ref.keyspace, ref.key, parseContextToken(context, ref), { exposedIn: exposures.get(hashString(name)) })
    }
  }

  /** The session's state, as text for another process. It grows with the number of keys that were used. */
  get token(): string {
    const seen: Pair[] = []
    const exposures = new Map<number, number>()
    for (const [keyspace, keys] of this.#seen) {
      for (const [key, { context, exposedIn }] of keys) {
        const name = `${keyspace}/${key}`
        seen.push([name, contextToken(context, { keyspace, key })])
        if (exposedIn !== undefined) expose(exposures, hashString(name), exposedIn)
      }
    }
    if (exposures.size > 0) seen.push(pairOf(exposures))
    return packr.pack([this.id, seen]).toString('base64url')
  }

  /** The session's context for a key. @hidden */
  seen(keyspace: string, key: string): CausalContext | undefined {
    return this.#seen.get(keyspace)?.get(key)?.context
  }

  /** @internal The earliest layout under which a part of the key's context was last known to be on a minority only. */
  exposedIn(keyspace: string, key: string): number | undefined {
    return this.#seen.get(keyspace)?.get(key)?.exposedIn
  }

  /**
   * Joins a context into the key's. It never refuses or evicts a key, so calls under way can take the session above its limit.
   * @hidden
   */
  see(
    keyspace: string,
    key: string,
    context: CausalContext,
    receipt?: { readonly exposedIn?: number | undefined },
  ): void {
    let keys = this.#seen.get(keyspace)
    if (keys === undefined) {
      keys = new Map()
      this.#seen.set(keyspace, keys)
    }
    const [seen, exposedIn] = [keys.get(key), receipt?.exposedIn]
    if (seen === undefined) {
      this.#keys++
      keys.set(ownText(key), { context, exposedIn })
      return
    }
    const isAll = covers(context, seen.context)
    // What a majority once had stays safe, however few replicas a later read asks.
    const isSafe = seen.exposedIn === undefined && covers(seen.context, context)
    if (receipt !== undefined && !isSafe) seen.exposedIn = isAll ? exposedIn : earlierOf(seen.exposedIn, exposedIn)
    seen.context = isAll ? context : joinContexts(seen.context, context)
  }

  /**
   * @internal Notes the result of a read that had to include `required`. If it does not, those versions were deleted and collected, and
   * the session stops asking for them.
   */
  read(keyspace: string, key: string, { record, receipt }: GetResult, required: CausalContext | undefined): void {
    const [seen, context] = [this.#seen.get(keyspace)?.get(key), contextOf(record)]
    if (seen !== undefined && seen.context === required && !covers(context, required)) seen.context = EMPTY_CONTEXT
    // The loss of a tombstone hides nothing: a value that it has deleted would still show that it is missing.
    const hasValue = versionsOf(record).some(({ value }) => value !== null)
    this.see(keyspace, key, context, hasValue ? receipt : SAFE)
  }

  /** @internal Whether the session has seen a write in a keyspace. */
  hasSeenAnyIn(keyspace: string): boolean {
    for (const { context } of this.#seen.get(keyspace)?.values() ?? []) if (!isEmpty(context)) return true
    return false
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

function earlierOf(one: number | undefined, other: number | undefined): number | undefined {
  return one === undefined ? other : Math.min(one, other ?? one)
}

/** Keyspace names contain no slash. */
function partsOf(ref: string): { readonly keyspace: string; readonly key: string } {
  const slash = ref.indexOf('/')
  return { keyspace: ref.slice(0, slash), key: ref.slice(slash + 1) }
}

function full(): QuorateError {
  return new QuorateError('QUORATE_LIMIT', `the session has touched ${KEYS_MAX} keys: start a new one`)
}

type Pair = readonly [name: string, context: string]
type Pairs = readonly Pair[]

/** Of two keys with one hash, the earlier layout counts for both. */
function expose(exposures: Map<number, number>, hash: number, layoutNumber: number): void {
  exposures.set(hash, Math.min(layoutNumber, exposures.get(hash) ?? Infinity))
}

/**
 * The exposed keys of a token, as `hash:layout` in the name of a key without a keyspace. Earlier releases take that for an ordinary key,
 * and pass it on.
 */
function pairOf(exposures: ReadonlyMap<number, number>): Pair {
  const key = [...exposures].map((numbers) => numbers.map((number) => number.toString(36)).join(':')).join()
  return [`/${key}`, contextToken(EMPTY_CONTEXT, { keyspace: '', key })]
}

function exposuresIn(seen: Pairs): ReadonlyMap<number, number> {
  const exposures = new Map<number, number>()
  for (const entry of seen.flatMap(([name]) => (name.startsWith('/') ? name.slice(1).split(',') : []))) {
    const [hash = NaN, layoutNumber = NaN] = entry.split(':').map((digits) => Number.parseInt(digits, 36))
    if (Number.isNaN(hash + layoutNumber)) throw notValid()
    expose(exposures, hash, layoutNumber)
  }
  return exposures
}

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
  throw notValid()
}

function notValid(): QuorateError {
  return invalid('the session token is not valid: pass `session.token`, unchanged')
}

function isPair(pair: unknown): boolean {
  return Array.isArray(pair) && pair.length === 2 && typeof pair[0] === 'string' && typeof pair[1] === 'string'
}
