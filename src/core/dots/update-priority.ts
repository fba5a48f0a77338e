/**
 * Keeps the updates of one process from always losing to those of others, at the replica that orders them.
 *
 * The first update to arrive wins, which favours the nearest process. So a process that has been refused for a while
 * gets priority: the updates of others are refused until its own has succeeded or is overdue. A refused update reads
 * again, so safety does not depend on priorities.
 */
import { RecentMap } from '../base/recent-map.ts'
import type { Assign } from '../protocol/message.ts'
import type { Address } from '../protocol/step.ts'
import { ownText } from '../base/own-text.ts'

/** A process whose last attempt was refused. */
interface Loser {
  readonly sinceMs: number
  refusedAtMs: number
  /** Its next attempt is waited for until then. */
  awaitedUntilMs: number
  lostWithPriority: number
}

/** Updates race for this long, which serves more of them than priorities do. */
const RACE_MS = 70
/** The next attempt of a process is awaited for twice as long as its last one took, within these limits. */
const PRIORITY_MS_MIN = 20
const PRIORITY_MS_MAX = 2_000
/**
 * A priority ends after so many attempts, since it does not hold sets back. The first one has usually read before it
 * began.
 */
const PRIORITY_ATTEMPTS = 3
const KEYS_MAX = 1_024

export class UpdatePriority {
  /** By keyspace and key, in the order of their first refusals. */
  readonly #losers = new RecentMap<string, Map<Address, Loser>>(KEYS_MAX)
  /** By keyspace: the time at which the last priority ends. */
  readonly #priorityUntilMs = new Map<number, number>()

  /** Whether every update of the keyspace has to pass `admits`. */
  isContended(keyspace: number): boolean {
    return this.#priorityUntilMs.has(keyspace)
  }

  /** Whether an update is applied. `isCurrent` says whether it has read the latest version. */
  admits(
    { keyspace, key }: Pick<Assign, 'keyspace' | 'key'>,
    { from, isCurrent, nowMs }: { readonly from: Address; readonly isCurrent: boolean; readonly nowMs: number },
  ): boolean {
    if ((this.#priorityUntilMs.get(keyspace) ?? Infinity) <= nowMs) this.#priorityUntilMs.delete(keyspace)
    const name = `${keyspace}/${key}`
    let losers = this.#losers.get(name)
    const first = losers && firstAwaited(losers, nowMs)
    if (isCurrent && (first === undefined || first === from)) {
      if (losers === undefined) return true
      losers.delete(from)
      // The attempts that others have begun are now out of date, so the next priority begins only with a refusal.
      for (const loser of losers.values()) loser.awaitedUntilMs = -Infinity
      return true
    }
    if (losers === undefined) this.#losers.set(ownText(name), (losers = new Map<Address, Loser>()))
    const loser = losers.get(from) ?? {
      sinceMs: nowMs,
      refusedAtMs: nowMs,
      awaitedUntilMs: -Infinity,
      lostWithPriority: 0,
    }
    losers.set(from, loser)
    if (first === from && ++loser.lostWithPriority === PRIORITY_ATTEMPTS) losers.delete(from)
    else if (nowMs - loser.sinceMs >= RACE_MS) {
      loser.awaitedUntilMs = nowMs + Math.min(PRIORITY_MS_MAX, PRIORITY_MS_MIN + 2 * (nowMs - loser.refusedAtMs))
      this.#priorityUntilMs.set(keyspace, Math.max(loser.awaitedUntilMs, this.#priorityUntilMs.get(keyspace) ?? 0))
    }
    loser.refusedAtMs = nowMs
    return false
  }
}

/** The process that has priority. Those before it that have given up are forgotten. */
function firstAwaited(losers: Map<Address, Loser>, nowMs: number): Address | undefined {
  for (const [from, { awaitedUntilMs, refusedAtMs }] of losers) {
    if (nowMs < awaitedUntilMs) return from
    if (nowMs - refusedAtMs > PRIORITY_MS_MAX) losers.delete(from)
  }
  return undefined
}
