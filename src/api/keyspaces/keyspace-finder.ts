/**
 * Looks for the keyspace of a handle that names no registered option, since its reads must not create one.
 *
 * A look-up costs what the read would: one round trip to as many voters as its level suggests. Reads that begin at the same moment
 * share one, and only they can prolong it. A read with `maxStaleMs` can take the answer of an earlier one.
 */
import { plainLevel, type Level } from '../../core/model/quorum/level.ts'
import type { OpenCall } from '../../core/requests/coordinator-calls.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { inBackground } from '../../runtime/async-context.ts'
import { clearTimeout, performance, queueMicrotask, setTimeout } from '../../runtime/system/timers.ts'
import type { CallOptions } from '../calls/call-options.ts'
import { OpeningDeadline } from '../calls/opening-deadline.ts'

/** What a read says about the answer that it needs. */
export interface Looking extends CallOptions {
  readonly level?: Level | undefined
  readonly maxStaleMs?: number | undefined
}

type AbsentAt = OpenCall['absentAt']
type LookUp = (absentAt: AbsentAt, deadline: OpeningDeadline) => Promise<Receipt | undefined>

export interface SharedLookUp {
  /** Resolves as `lookUp` does. */
  readonly absence: Promise<Receipt | undefined>
  /** A read prolongs the look-up by waiting `within` this. An earlier answer has none. */
  readonly deadline?: OpeningDeadline
}

/** The pauses between the look-ups of watchers double from the first to the second. */
const PAUSE_MS_MIN = 25
const PAUSE_MS_MAX = 400

export class KeyspaceFinder {
  readonly #lookUp: LookUp
  /** The look-ups that have begun since the last microtask. */
  readonly #begun = new Map<AbsentAt, SharedLookUp>()
  /** The last time that a majority knew no such keyspace. */
  #last: { readonly absence: Receipt; readonly beganAtMs: number } | undefined
  #creations = 0
  #pauseMs = PAUSE_MS_MIN
  #pause: Promise<void> | undefined
  #wake: (() => void) | undefined

  /** @param lookUp opens the keyspace if it is registered, and otherwise resolves to the receipt of its absence */
  constructor(lookUp: LookUp) {
    this.#lookUp = lookUp
  }

  find({ level, maxStaleMs = 0 }: Looking): SharedLookUp {
    const last = this.#last
    const staleMs = last === undefined ? Infinity : performance.now() - last.beganAtMs
    if (staleMs < maxStaleMs) return { absence: Promise.resolve(last?.absence.shared({ staleMs, waitedMs: 0 })) }
    const absentAt = this.#absentAt(plainLevel(level))
    const begun = this.#begun.get(absentAt)
    if (begun !== undefined) return begun
    const deadline = new OpeningDeadline()
    const lookUp = { absence: inBackground(() => this.#run(absentAt, deadline)), deadline }
    this.#begun.set(absentAt, lookUp)
    queueMicrotask(() => this.#begun.delete(absentAt))
    return lookUp
  }

  /** One voter can have lost its data or missed the keyspace, so it is believed only once a majority has said the same. */
  #absentAt(level: Level | undefined): AbsentAt {
    const isOne = level === 1 || level === 'one' || level === 'local-one'
    if (isOne && this.#last !== undefined) return 'nearest'
    return isOne || level === 'local-quorum' ? 'reachable' : undefined
  }

  /** Resolves when watchers are to look again. */
  pause(): Promise<void> {
    return (this.#pause ??= inBackground(
      () =>
        new Promise((resolve) => {
          const timer = setTimeout(() => this.#wake?.(), this.#pauseMs)
          this.#pauseMs = Math.min(PAUSE_MS_MAX, 2 * this.#pauseMs)
          this.#wake = () => {
            clearTimeout(timer)
            this.#pause = this.#wake = undefined
            resolve()
          }
        }),
    ))
  }

  /** A handle of this process has opened the keyspace. */
  created(): void {
    this.#creations++
    this.#last = undefined
    this.#wake?.()
  }

  async #run(absentAt: AbsentAt, deadline: OpeningDeadline): Promise<Receipt | undefined> {
    const [beganAtMs, creations] = [performance.now(), this.#creations]
    const absence = await this.#lookUp(absentAt, deadline)
    if (creations === this.#creations && absence?.strict !== false) this.#last = absence && { absence, beganAtMs }
    return absence
  }
}
