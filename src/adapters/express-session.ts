/**
 * A replicated map as the store of express-session:
 * `session({ store: quorateSessions(session, store.map('sessions')), secret })`.
 */
import type { EventEmitter } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { QuorateError } from '../core/base/errors.ts'
import { errorFrom } from '../core/base/shape.ts'
import { TTL_MS_MAX } from '../core/model/options/options.ts'
import type { ReplicatedMap } from '../api/maps/map.ts'
import { throwRepeatable } from '../api/calls/call-errors.ts'
import { setImmediate } from '../runtime/system/timers.ts'

/** The part of a session that determines its expiry. */
export interface SessionData {
  readonly cookie: { readonly expires?: Date | string | false | null | undefined }
}

/** A callback in the style of express-session. */
export type SessionAnswer<T = void> = (error?: unknown, result?: T) => void

/** The methods that express-session calls, required and optional. */
export interface SessionCalls {
  readonly get: (id: string, answer: SessionAnswer<SessionData | null>) => void
  readonly set: (id: string, session: SessionData, answer?: SessionAnswer) => void
  /** Extends the session. Its data is not written, so concurrent requests do not undo each other. */
  readonly touch: (id: string, session: SessionData, answer?: SessionAnswer) => void
  readonly destroy: (id: string, answer?: SessionAnswer) => void
  readonly clear: (answer?: SessionAnswer) => void
}

/** The part of the package that stores extend. */
export interface SessionPackage<Base> {
  readonly Store: abstract new () => Base
}

/** The time to live of a session whose cookie ends with the browser. */
const BROWSER_MS = 86_400_000

/** A touch writes nothing if it would move the expiry by less than this share of the time to live, and by less than this time. */
const IDLE_SHARE = 1 / 100
const IDLE_MS_MAX = 60_000
/** The date in the stored cookie lags by at most this share of the time to live, since processes of 0.8.0 go by it. */
const LAG_SHARE = 1 / 10

interface Renewal extends SessionData {
  readonly ttlMs: number
  /** Whether the stored cookie can stay, so that only the key's expiry changes. */
  readonly keepsCookie: boolean
}

/** @param session the package express-session itself, whose stores have methods of their own. */
export function quorateSessions<Base extends EventEmitter>(
  session: SessionPackage<Base>,
  map: ReplicatedMap,
): Base & SessionCalls {
  const sessions = map as ReplicatedMap<SessionData>
  const write = async (id: string, given: SessionData): Promise<void> => {
    // Sessions have methods, and define their stored form with `toJSON`.
    await sessions.set(id, JSON.parse(JSON.stringify(given)) as SessionData, ttlOf(given)).catch(throwRepeatable)
  }
  // A touch may change only the key's expiry, so that is the date of the cookie.
  const read = async (id: string): Promise<SessionData | null> => {
    const { value, expiresAt } = await sessions.details(id)
    if (!value?.cookie?.expires || expiresAt === undefined) return value ?? null
    return { ...value, cookie: { ...value.cookie, expires: expiresAt.toISOString() } }
  }
  const renew = async (id: string, { cookie, ttlMs, keepsCookie }: Renewal): Promise<void> => {
    const change = (stored: SessionData | undefined): SessionData | undefined => stored && { ...stored, cookie }
    const update = (): Promise<unknown> =>
      sessions
        .update(id, change, { ttlMs })
        .catch(ifRefused(() => sessions.update(id, change, { ttlMs, level: 'one' })))
    await (keepsCookie ? sessions.expire(id, ttlMs).catch(ifRefused(update)) : update())
  }
  const touch = async (id: string, given: SessionData): Promise<void> => {
    const cookie = JSON.parse(JSON.stringify(given.cookie)) as SessionData['cookie']
    const { value, expiresAt } = await sessions.details(id)
    if (value === undefined) return
    const { ttlMs } = ttlOf(given)
    const movesMs = Math.abs(Date.now() + ttlMs - (expiresAt?.getTime() ?? Infinity))
    const isSame = isDeepStrictEqual(settingsOf(cookie), settingsOf(value.cookie))
    if (isSame && movesMs < Math.min(IDLE_SHARE * ttlMs, IDLE_MS_MAX)) return
    const lagMs = value.cookie?.expires ? Date.now() + ttlMs - new Date(value.cookie.expires).getTime() : 0
    await renew(id, { cookie, ttlMs, keepsCookie: isSame && lagMs < LAG_SHARE * ttlMs })
  }
  const calls: SessionCalls = {
    get: (id, answer) => callBack(read(id), answer),
    set: (id, given, answer) => callBack(write(id, given), answer),
    touch: (id, given, answer) => callBack(touch(id, given).catch(throwRepeatable), answer),
    destroy: (id, answer) =>
      callBack(
        sessions
          .delete(id)
          .catch(throwRepeatable)
          .then(() => undefined),
        answer,
      ),
    clear: (answer) =>
      callBack(
        map.clear().then(() => undefined),
        answer,
      ),
  }
  return Object.assign(new (session.Store as new () => Base)(), calls)
}

/** All of a cookie but its date. A request can change that without changing the session, as in "remember me". */
function settingsOf(cookie: SessionData['cookie'] | undefined): object {
  return { ...cookie, expires: Boolean(cookie?.expires) }
}

/** A cookie ends with the browser if it has no date: `expires` is `false` or missing, or invalid after a `maxAge` of `Infinity`. */
function ttlOf({ cookie: { expires } }: SessionData): { readonly ttlMs: number } {
  const leftMs = expires ? new Date(expires).getTime() - Date.now() : NaN
  return { ttlMs: Number.isNaN(leftMs) ? BROWSER_MS : Math.min(Math.max(1, leftMs), TTL_MS_MAX) }
}

/** Deferred, so that an exception from the callback is not mistaken for a failure of the store. */
function callBack<T>(result: Promise<T>, answer: SessionAnswer<T> = () => {}): void {
  result.then(
    (value) => setImmediate(answer, null, value),
    (error: unknown) => setImmediate(answer, errorFrom(error)),
  )
}

/** A map with `resolve` refuses `expire`, and one with `conflicts: 'lww'` also a strict `update`. */
function ifRefused(instead: () => Promise<unknown>): (error: unknown) => Promise<unknown> {
  return (error) => {
    if (!(error instanceof QuorateError) || error.code !== 'QUORATE_INVALID_OPTION') throw error
    return instead()
  }
}
