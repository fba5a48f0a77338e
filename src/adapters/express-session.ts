/**
 * A replicated map as the store of express-session:
 * `session({ store: quorateSessions(session, store.map('sessions')), secret })`.
 */
import type { EventEmitter } from 'node:events'
import { errorFrom } from '../core/base/shape.ts'
import type { ReplicatedMap } from '../api/maps/map.ts'

/** As much of a session as decides how long it stays. */
export interface SessionData {
  readonly cookie: { readonly expires?: Date | string | null | undefined }
}

/** A callback, as express-session gives them. */
export type SessionAnswer<T = void> = (error?: unknown, result?: T) => void

/** What express-session calls, and what it allows stores to have besides. */
export interface SessionCalls {
  readonly get: (id: string, answer: SessionAnswer<SessionData | null>) => void
  readonly set: (id: string, session: SessionData, answer?: SessionAnswer) => void
  /** Keeps the session for longer. What it holds is not written, so that of two requests at once none undoes the other. */
  readonly touch: (id: string, session: SessionData, answer?: SessionAnswer) => void
  readonly destroy: (id: string, answer?: SessionAnswer) => void
  readonly clear: (answer?: SessionAnswer) => void
}

/** The part of the package that stores extend. */
export interface SessionPackage<Base> {
  readonly Store: abstract new () => Base
}

/** How long a session stays whose cookie ends with the browser. */
const BROWSER_MS = 86_400_000

class Gone extends Error {}

/** @param session the package express-session itself, whose stores have methods of their own. */
export function quorateSessions<Base extends EventEmitter>(
  session: SessionPackage<Base>,
  map: ReplicatedMap,
): Base & SessionCalls {
  const sessions = map as ReplicatedMap<SessionData>
  const write = async (id: string, given: SessionData): Promise<void> => {
    // Sessions have methods, and say with `toJSON` what is to be stored.
    await sessions.set(id, JSON.parse(JSON.stringify(given)) as SessionData, lifeOf(given))
  }
  const touch = async (id: string, given: SessionData): Promise<void> => {
    const { cookie } = JSON.parse(JSON.stringify(given)) as SessionData
    const change = (stored: SessionData | undefined): SessionData => {
      if (stored === undefined) throw new Gone()
      return { ...stored, cookie }
    }
    await sessions.update(id, change, lifeOf(given)).catch((error: unknown) => {
      if (!(error instanceof Gone)) throw error
    })
  }
  const calls: SessionCalls = {
    get: (id, answer) =>
      tell(
        sessions.get(id).then((found) => found ?? null),
        answer,
      ),
    set: (id, given, answer) => tell(write(id, given), answer),
    touch: (id, given, answer) => tell(touch(id, given), answer),
    destroy: (id, answer) =>
      tell(
        sessions.delete(id).then(() => undefined),
        answer,
      ),
    clear: (answer) =>
      tell(
        map.clear().then(() => undefined),
        answer,
      ),
  }
  return Object.assign(new (session.Store as new () => Base)(), calls)
}

function lifeOf({ cookie: { expires } }: SessionData): { readonly ttlMs: number } {
  const leftMs = expires === null || expires === undefined ? BROWSER_MS : new Date(expires).getTime() - Date.now()
  return { ttlMs: Math.max(1, leftMs) }
}

/** In a turn of its own: what the callback throws is none of the store's failures. */
function tell<T>(result: Promise<T>, answer: SessionAnswer<T> = () => {}): void {
  result.then(
    (value) => setImmediate(answer, null, value),
    (error: unknown) => setImmediate(answer, errorFrom(error)),
  )
}
