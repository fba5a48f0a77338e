/** Request counters for express-rate-limit, `rateLimit({ limit: 100, store: new QuorateRateLimit(hits) })`. */
import type { CpKeyspace } from '../api/keyspaces/cp-keyspace.ts'
import { clearKeys } from '../api/maps/clear.ts'
import { throwRepeatable, unrepeatable } from '../api/calls/call-errors.ts'

/** The stored state of each client. */
export interface Hits {
  readonly count: number
  /** The end of the window, in Unix milliseconds. */
  readonly until: number
}

export interface HitInfo {
  readonly totalHits: number
  readonly resetTime: Date
}

export class QuorateRateLimit {
  /** For the checks of express-rate-limit: keys are shared by all processes. */
  readonly localKeys = false
  /** Distinguishes limiters with different keyspaces, for a request that passes several. */
  readonly prefix: string
  readonly #hits: CpKeyspace<Hits>
  #windowMs = 60_000

  /** @param hits a CP keyspace. With `leader: true` processes that count the same client take turns. */
  constructor(hits: CpKeyspace<Hits>) {
    this.#hits = hits
    this.prefix = `${hits.name}:`
  }

  /** Called by express-rate-limit with its options. */
  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs
  }

  async get(key: string): Promise<HitInfo | undefined> {
    const { value } = await this.#hits.get(key)
    return value === undefined || value.until <= Date.now() ? undefined : infoOf(value)
  }

  /** Counts each request once, in whichever process it arrives. The first one after a window begins the next. */
  async increment(key: string): Promise<HitInfo> {
    return infoOf(await this.#count(key, 1))
  }

  /** For requests that are not to be counted, as `skipFailedRequests` asks. */
  async decrement(key: string): Promise<void> {
    await this.#count(key, -1)
  }

  async resetKey(key: string): Promise<void> {
    await this.#hits.delete(key).catch(throwRepeatable)
  }

  async resetAll(): Promise<void> {
    const { limits } = this.#hits.source.config
    await clearKeys(this.#hits.list('keys'), (key) => this.resetKey(key), { onProgress: () => {}, limits })
  }

  async #count(key: string, change: number): Promise<Hits> {
    try {
      const { value } = await this.#hits.update(key, (hits) => this.#plus(hits, change), { ttlMs: 2 * this.#windowMs })
      return value as Hits
    } catch (error) {
      throw unrepeatable(error, 'another call could count the request twice')
    }
  }

  #plus(hits: Hits | undefined, change: number): Hits {
    const now = Date.now()
    const { count, until } = hits !== undefined && hits.until > now ? hits : { count: 0, until: now + this.#windowMs }
    return { count: Math.max(0, count + change), until }
  }
}

function infoOf({ count, until }: Hits): HitInfo {
  return { totalHits: count, resetTime: new Date(until) }
}
