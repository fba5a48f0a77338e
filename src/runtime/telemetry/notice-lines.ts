/**
 * Decides which notices are worth a line of the log.
 *
 * Every process notices each step of every other one, so a deploy would fill the logs with the same news. A process therefore
 * tells of itself, and of another replica only while that one is missed: it has gone without saying that it stops, or has
 * stayed away for longer than a restart takes.
 */
import type { Notice, Reachability } from '../../core/protocol/notice.ts'
import { levelOf, textOf, type LogLevel } from './log.ts'
import { clearTimeout, setTimeout } from '../system/timers.ts'

/** A replica that has stopped in good order is missed after this many heartbeats. */
const RESTART_BEATS = 30

type NoticeOf<Kind> = Extract<Notice, { readonly kind: Kind }>

export interface NoticeLinesConfig {
  readonly heartbeatMs: number
  /** Whether a name or id is that of this process. */
  readonly isOwn: (name: string) => boolean
  readonly write: (level: LogLevel, text: string) => void
}

export class NoticeLines {
  readonly #config: NoticeLinesConfig
  readonly #missed = new Set<string>()
  /** Replicas that do not answer and are not missed yet. */
  readonly #away = new Map<string, { state: Reachability; readonly timer: NodeJS.Timeout }>()
  #hasLostQuorum = false
  #isClosed = false

  constructor(config: NoticeLinesConfig) {
    this.#config = config
  }

  add(notice: Notice): void {
    if (!this.#isNews(notice)) return
    const text = textOf(notice)
    if (text !== undefined) this.#config.write(levelOf(notice), text)
  }

  close(): void {
    this.#isClosed = true
    for (const replica of this.#away.keys()) this.#endWait(replica)
  }

  #isNews(notice: Notice): boolean {
    const { isOwn } = this.#config
    switch (notice.kind) {
      case 'reachability':
        return this.#seen(notice)
      case 'partition':
        for (const { replica } of notice.links) this.#miss(replica)
        return true
      case 'quorum':
        // Every store reports its first majority.
        return (this.#hasLostQuorum ||= notice.state === 'lost')
      case 'member':
        return this.#staged(notice)
      case 'moved':
      case 'replaced':
        return isOwn(notice.replica) || this.#missed.has(notice.replica)
      case 'handoff':
        return notice.state === 'ended' && notice.count > 0
      case 'leader':
        // A lock has a new leader with each call.
        if (notice.group.startsWith('lock:')) return false
        return this.#missed.size > 0 || [notice.leader, notice.before].some((one) => one && isOwn(one.id))
      default:
        return true
    }
  }

  #seen({ replica, state }: NoticeOf<'reachability'>): boolean {
    if (state === 'reachable') {
      this.#endWait(replica)
      return this.#missed.delete(replica)
    }
    if (this.#missed.has(replica)) return true
    const away = this.#away.get(replica)
    if (away !== undefined) away.state = state
    else if (!this.#isClosed && !this.#config.isOwn(replica)) this.#wait(replica, state)
    return false
  }

  #staged({ replica, stage }: NoticeOf<'member'>): boolean {
    const isNews = this.#config.isOwn(replica) || this.#missed.has(replica)
    if (stage === 'removed') {
      this.#endWait(replica)
      this.#missed.delete(replica)
    }
    return isNews && stage !== 'placed' && stage !== 'closed'
  }

  #wait(replica: string, state: Reachability): void {
    const waitMs = RESTART_BEATS * this.#config.heartbeatMs
    const timer = setTimeout(() => {
      this.#miss(replica)
      this.#config.write('info', `replica ${replica} is still ${away.state} after ${waitMs / 1_000} s`)
    }, waitMs).unref()
    const away = { state, timer }
    this.#away.set(replica, away)
  }

  #endWait(replica: string): void {
    clearTimeout(this.#away.get(replica)?.timer)
    this.#away.delete(replica)
  }

  #miss(replica: string): void {
    this.#endWait(replica)
    this.#missed.add(replica)
  }
}
