/** The requests of a session that have no answer yet: when each is sent, and when it is sent again. */
import { messageSizeBytes, type SessionRequest } from '../model/hash-tree/session-message.ts'
import type { CopyWindow, Flight } from '../peers/copy-window.ts'

export interface RequestTiming {
  readonly window: CopyWindow
  /** The time that the peer gets for its part of a request. After it, the request is repeated unless the link explains the delay. */
  readonly timeoutMs: number
  /** The rate limit: the earliest time for the next request, after one that moves so many bytes. */
  readonly pace: (sizeBytes: number, nowMs: number) => number
}

export interface OpenRequest {
  readonly question: SessionRequest
  readonly askedAtMs: number
  readonly sizeBytes: number
  readonly flight: Flight
  attempts: number
  sentAtMs: number
  dueAtMs: number
}

/** The rate limit makes up for a timer that is so late. */
const LATE_MS = 2

export class OpenRequests {
  readonly #timing: RequestTiming
  readonly #byId = new Map<number, OpenRequest>()
  #nextAtMs = -Infinity
  #last: OpenRequest | undefined

  constructor(timing: RequestTiming) {
    this.#timing = timing
  }

  get questions(): readonly SessionRequest[] {
    return Array.from(this.#byId.values(), ({ question }) => question)
  }

  get isEmpty(): boolean {
    return this.#byId.size === 0
  }

  /** False while the window is full, or a request waits for the rate limit. */
  get hasRoom(): boolean {
    return this.#last?.attempts !== 0 && this.#timing.window.hasRoom()
  }

  get wakeAtMs(): number {
    let atMs = Infinity
    for (const { dueAtMs } of this.#byId.values()) atMs = Math.min(atMs, dueAtMs)
    return atMs
  }

  add(question: SessionRequest, { answerBytes, nowMs }: Readonly<Record<'answerBytes' | 'nowMs', number>>): void {
    const { window, pace } = this.#timing
    const [sizeBytes, dueAtMs] = [messageSizeBytes(question), Math.max(nowMs, this.#nextAtMs)]
    const flight = window.sent(sizeBytes + Math.ceil(answerBytes), dueAtMs)
    this.#nextAtMs = pace(flight.sizeBytes, Math.max(this.#nextAtMs, nowMs - LATE_MS))
    this.#last = { question, askedAtMs: nowMs, sizeBytes, flight, attempts: 0, sentAtMs: dueAtMs, dueAtMs }
    this.#byId.set(question.id, this.#last)
  }

  /** A request that the caller has to send now. */
  takeDue(nowMs: number): OpenRequest | undefined {
    const { window, timeoutMs } = this.#timing
    for (const request of this.#byId.values()) {
      if (nowMs < request.dueAtMs) continue
      request.dueAtMs = nowMs + timeoutMs
      if (request.attempts > 0 && !window.isLost(request.sentAtMs, nowMs)) continue
      request.attempts++
      request.sentAtMs = nowMs
      return request
    }
    return undefined
  }

  /** Ends and returns the request of an answer; `undefined` for a duplicate, and for an answer to an earlier session. */
  answered({ id, sizeBytes }: Readonly<Record<'id' | 'sizeBytes', number>>, nowMs: number): OpenRequest | undefined {
    const request = this.#byId.get(id)
    if (request === undefined || request.attempts === 0) return undefined
    this.#byId.delete(id)
    this.#timing.window.answered(request.flight, nowMs, request.sizeBytes + sizeBytes)
    // The peer answers in order, so its time for the later requests begins now.
    for (const later of this.#byId.values()) {
      if (later.attempts > 0 && later.sentAtMs >= request.sentAtMs) later.dueAtMs = nowMs + this.#timing.timeoutMs
    }
    return request
  }
}
