/**
 * Passes the notices of one process on to its telemetry, its logger and its observers.
 */
import type { QuorateError } from '../../core/base/errors.ts'
import type { Notice, RecordsLog } from '../../core/protocol/notice.ts'
import { reportUncaught } from '../../runtime/system/uncaught-errors.ts'
import { log, logNotice, logRecords, type Logger } from '../../runtime/telemetry/log.ts'
import { Telemetry } from '../../runtime/telemetry/telemetry.ts'
import { bound, inBackground } from '../../runtime/async-context.ts'
import { emitWarning } from '../../runtime/system/log-output.ts'

type Observer = (notice: Notice) => void

/** So many entries are kept for a reader that comes after the store has opened. */
const UNREAD_MAX = 32

export class Notices {
  readonly telemetry: Telemetry
  readonly #name: () => string
  readonly #logger: Logger | undefined
  /** Replaced on each change, so that an observer can be added or removed during a delivery. */
  #observers: readonly Observer[] = []
  /** Notices that are held back while the store opens. */
  #early: Notice[] | undefined
  readonly #unread: RecordsLog[] = []
  #reader: ((entry: RecordsLog) => void) | undefined

  /** @param name the present name of the store, for log lines */
  constructor(id: string, logger: Logger | undefined, name: () => string = () => id) {
    this.telemetry = new Telemetry(id)
    this.#name = name
    this.#logger = logger
  }

  /** The observer runs in the context of this call. Returns the function that removes it. */
  observe(observer: Observer): () => void {
    let own: Observer | undefined = bound(observer)
    this.#observers = [...this.#observers, own]
    return () => {
      this.#observers = this.#observers.filter((other) => other !== own)
      own = undefined
    }
  }

  /** Holds notices back until just after `opened` settles, so that an observer that is added right away gets them too. */
  async deferUntil<T>(opened: Promise<T>): Promise<T> {
    this.#early = []
    try {
      return await opened
    } finally {
      setImmediate(() => {
        const early = this.#early ?? []
        this.#early = undefined
        for (const notice of early) this.#deliver(notice)
      })
    }
  }

  /** Logs a state that `health()` reports as well. */
  warn(text: string): void {
    log(this.#logger, 'warn', `quorate ${this.#name()}: ${text}`)
  }

  logRecords(entry: RecordsLog): void {
    logRecords(this.#logger, this.#name(), entry)
    if (this.#reader !== undefined) this.#reader(entry)
    else if (this.#unread.length < UNREAD_MAX) this.#unread.push(entry)
  }

  /** For a host that writes its own log. The reader gets the entries so far, and all later ones. */
  readRecords(reader: (entry: RecordsLog) => void): void {
    this.#reader = reader
    for (const entry of this.#unread.splice(0)) reader(entry)
  }

  /** A notice belongs to no call, even if one has brought it to light. */
  report(notice: Notice): void {
    inBackground(() => this.#report(notice))
  }

  #report(notice: Notice): void {
    this.telemetry.noted(notice)
    // Every store reports its first majority, which is not worth a log line.
    const isFirst = notice.kind === 'quorum' && this.telemetry.tallies.quorumLosses === 0
    if (this.#logger !== undefined && !isFirst) logNotice(this.#logger, this.#name(), notice)
    if (this.#early === undefined) this.#deliver(notice)
    else this.#early.push(notice)
  }

  /** An observer that throws must not interrupt the state machines or the other observers. */
  #deliver(notice: Notice): void {
    for (const observer of this.#observers) {
      try {
        observer(notice)
      } catch (error) {
        reportUncaught(error)
      }
    }
  }
}

/** Reports an error without ending the process, which may have other work. */
export function warn(
  { message, code }: QuorateError,
  { id, logger }: { id: string; logger?: Logger | undefined },
): void {
  if (logger === undefined) emitWarning(message, { type: 'QuorateWarning', code })
  else log(logger, 'error', `quorate ${id}: ${message}`)
}
