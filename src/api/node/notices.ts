/**
 * Passes the notices of one process on to its telemetry, its logger and its observers.
 */
import type { QuorateError } from '../../core/base/errors.ts'
import type { Notice, RecordsLog } from '../../core/protocol/notice.ts'
import { reportUncaught } from '../../runtime/system/uncaught-errors.ts'
import { log, recordsLevel, recordsText, type Logger, type LogLevel } from '../../runtime/telemetry/log.ts'
import { NoticeLines } from '../../runtime/telemetry/notice-lines.ts'
import { Telemetry } from '../../runtime/telemetry/telemetry.ts'
import { bound, inBackground } from '../../runtime/async-context.ts'
import { emitWarning } from '../../runtime/system/log-output.ts'
import { setImmediate } from '../../runtime/system/timers.ts'

type Observer = (notice: Notice) => void

interface LogLine {
  readonly level: LogLevel
  readonly text: string
  /** Whether observers learn the same from notices. */
  readonly isNotice?: true
  readonly records?: RecordsLog
}

/** So many lines are kept for a reader that comes after the store has opened. */
const UNREAD_MAX = 32

export class Notices {
  readonly telemetry: Telemetry
  readonly #name: () => string
  readonly #logger: Logger | undefined
  /** Replaced on each change, so that an observer can be added or removed during a delivery. */
  #observers: readonly Observer[] = []
  /** Notices that are held back while the store opens. */
  #early: Notice[] | undefined
  readonly #lines: NoticeLines
  readonly #unread: LogLine[] = []
  #reader: ((line: LogLine) => void) | undefined

  /** @param name the present name of the store, for log lines */
  constructor(id: string, logger: Logger | undefined, name: () => string, heartbeatMs: number) {
    this.telemetry = new Telemetry(id, (text) => inBackground(() => this.warn(text)))
    this.#name = name
    this.#logger = logger
    this.#lines = new NoticeLines({
      heartbeatMs,
      isOwn: (other) => other === id || other === name(),
      write: (level, text) => this.#write({ level, text, isNotice: true }),
    })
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

  /** Logs a warning that is no notice. */
  warn(text: string): void {
    this.#write({ level: 'warn', text })
  }

  logRecords(records: RecordsLog): void {
    this.#write({ level: recordsLevel(records), text: recordsText(records), records })
  }

  /** For a host that writes its own log. The reader gets the lines so far, and all later ones. */
  readLines(reader: (line: LogLine) => void): void {
    this.#reader = reader
    for (const line of this.#unread.splice(0)) reader(line)
  }

  close(): void {
    this.#lines.close()
    this.telemetry.close()
  }

  #write(line: LogLine): void {
    log(this.#logger, line.level, `quorate ${this.#name()}: ${line.text}`)
    if (this.#reader !== undefined) this.#reader(line)
    else if (this.#unread.length < UNREAD_MAX) this.#unread.push(line)
  }

  /** A notice belongs to no call, even if one has brought it to light. */
  report(notice: Notice): void {
    inBackground(() => this.#report(notice))
  }

  #report(notice: Notice): void {
    this.telemetry.noted(notice)
    this.#lines.add(notice)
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
