/**
 * The *quiet time* of a member: for how long it has run since it last erased a hint or a moved record, added up over its runs.
 *
 * A member that stores nothing for a key may have had a copy a moment ago, which is still under way in an offer or a read repair.
 * After a start it does not know of which keys. The stored quiet time says that it was none, so the member need not wait anew.
 *
 * The time counts only on monotonic clocks. It is stored with the boot counter, and is void under any other: 0.4.0 erases records
 * without resetting it, but raises the counter.
 */
import { numbersIn, numbersRecord, writeOwn, type Writes } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'

const QUIET_KEY = '/quiet'
/** The time is stored whenever the run has doubled its length, and at least at this part of the holding time. */
const INTERVAL = 1 / 8

export interface QuietTimeConfig {
  /** The replica's own records at the start. */
  readonly own: readonly RecordWrite[]
  readonly recovery: { readonly bootCounter: number }
  readonly standing: { readonly isTrusted: boolean }
  readonly holdMs: number
  readonly heartbeatMs: number
}

export class QuietTime {
  readonly #config: Omit<QuietTimeConfig, 'own'>
  #stored: { readonly bootCounter: number; readonly quietMs: number } | undefined
  /** The quiet time at `#sinceMs`, which is the first tick after the start or the last reset. */
  #earlierMs = 0
  #sinceMs: number | undefined
  #storesAtMs = Infinity

  constructor({ own, ...config }: QuietTimeConfig) {
    this.#config = config
    const record = own.find(({ key }) => key === QUIET_KEY)?.record
    if (record?.kind !== 'lww' || record.at !== config.recovery.bootCounter) return
    this.#earlierMs = numbersIn(record)[0] ?? 0
    this.#stored = { bootCounter: record.at, quietMs: this.#earlierMs }
  }

  /** 0 until a peer has confirmed the data, which may be an older copy. */
  confirmedMs(nowMs: number): number {
    return this.#config.standing.isTrusted ? this.#quietMs(nowMs) : 0
  }

  #quietMs(nowMs: number): number {
    return this.#earlierMs + nowMs - (this.#sinceMs ?? nowMs)
  }

  /** Call this before a record is erased. Writes become durable in order, so no crash leaves the old time without the record. */
  reset(step: Writes): void {
    if (this.#stored !== undefined) writeOwn(QUIET_KEY, undefined, step)
    this.#stored = this.#sinceMs = undefined
    this.#earlierMs = 0
  }

  tick(nowMs: number, step: Writes): void {
    const { recovery, holdMs, heartbeatMs } = this.#config
    const { bootCounter } = recovery
    if (this.#sinceMs === undefined) [this.#sinceMs, this.#storesAtMs] = [nowMs, nowMs + heartbeatMs]
    const isVoid = this.#stored !== undefined && this.#stored.bootCounter !== bootCounter
    if (!isVoid && (nowMs < this.#storesAtMs || (this.#stored?.quietMs ?? 0) >= holdMs)) return
    this.#stored = { bootCounter, quietMs: Math.floor(this.#quietMs(nowMs)) }
    this.#storesAtMs = nowMs + Math.min(INTERVAL * holdMs, Math.max(heartbeatMs, nowMs - this.#sinceMs))
    writeOwn(QUIET_KEY, numbersRecord(bootCounter, [this.#stored.quietMs]), step)
  }
}
