/** Timeouts, intervals and immediates of a virtual process, with the methods and the async context of those of Node.js. */
import type { Alarm } from './clock.ts'
import type { VirtualProcess } from './process.ts'
import { bound } from '../../runtime/async-context.ts'

/** A turn of the event loop takes time, or a loop of immediates would keep every timer from becoming due. */
const TURN_US = 10
const DELAY_MS_MAX = 2 ** 31 - 1

abstract class Handle {
  #hasRef = true

  abstract close(): void

  /** Only remembered: a world runs its timers until its program has ended. */
  ref(): this {
    this.#hasRef = true
    return this
  }

  unref(): this {
    this.#hasRef = false
    return this
  }

  hasRef(): boolean {
    return this.#hasRef
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

/** The timeouts that were turned into numbers, which are far above those of Node.js. */
const NUMBERED = new Map<string, Handle>()
let lastNumber = 2 ** 40

/** The virtual timer that `clearTimeout` was given, as an object or by its number. */
export function virtualTimerOf(timer: unknown): { close(): void } | undefined {
  if (typeof timer === 'number' || typeof timer === 'string') return NUMBERED.get(String(timer))
  return timer instanceof Handle ? timer : undefined
}

export class VirtualTimeout extends Handle {
  readonly #owner: VirtualProcess
  readonly #callback: () => void
  readonly #delayMs: number
  readonly #repeats: boolean
  #alarm: Alarm | undefined
  #number: number | undefined
  #isClosed = false

  constructor(
    owner: VirtualProcess,
    callback: () => void,
    how: { readonly delayMs: unknown; readonly repeats: boolean },
  ) {
    super()
    const delayMs = Number(how.delayMs)
    this.#owner = owner
    this.#callback = bound(callback)
    this.#delayMs = delayMs >= 1 && delayMs <= DELAY_MS_MAX ? Math.trunc(delayMs) : 1
    this.#repeats = how.repeats
    this.refresh()
  }

  refresh(): this {
    if (this.#isClosed) return this
    const { clock } = this.#owner.hardware
    if (this.#alarm !== undefined) clock.clearAlarm(this.#alarm)
    const alarm = clock.setAlarm(this.#delayMs, () => this.#owner.dispatch('timer', () => this.#fire(alarm)))
    this.#alarm = alarm
    return this
  }

  close(): void {
    this.#isClosed = true
    if (this.#alarm !== undefined) this.#owner.hardware.clock.clearAlarm(this.#alarm)
  }

  [Symbol.toPrimitive](): number {
    if (this.#number !== undefined) return this.#number
    const number = (this.#number = ++lastNumber)
    NUMBERED.set(String(number), this)
    this.#owner.hardware.scheduler.cleanups.add(() => NUMBERED.delete(String(number)))
    return number
  }

  /** After a pause it may have been cleared or refreshed since it became due. */
  #fire(alarm: Alarm): void {
    if (this.#isClosed || alarm !== this.#alarm) return
    if (this.#repeats) this.refresh()
    this.#callback()
  }
}

export class VirtualImmediate extends Handle {
  #isClosed = false

  constructor(owner: VirtualProcess, callback: () => void) {
    super()
    const { scheduler } = owner.hardware
    const run = bound(callback)
    scheduler.at(scheduler.nowUs + TURN_US, () => owner.dispatch('timer', () => this.#isClosed || run()))
  }

  close(): void {
    this.#isClosed = true
  }
}

export interface SleepOptions {
  readonly signal?: AbortSignal | undefined
}

/** The form of `node:timers/promises`. */
export function promised<Value>(
  start: (done: () => void) => Handle,
  value: Value,
  { signal }: SleepOptions = {},
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.close()
      reject(abortError(signal))
    }
    const timer = start(() => {
      signal?.removeEventListener('abort', abort)
      resolve(value)
    })
    if (signal?.aborted === true) abort()
    else signal?.addEventListener('abort', abort, { once: true })
  })
}

/** `setInterval` of `node:timers/promises`. A slow reader gets every tick. */
export async function* ticks<Value>(
  start: (tick: () => void) => Handle,
  value: Value,
  { signal }: SleepOptions = {},
): AsyncGenerator<Value> {
  let due = 0
  let wake: (() => void) | undefined
  const timer = start(() => {
    due++
    wake?.()
  })
  const abort = (): void => {
    timer.close()
    wake?.()
  }
  signal?.addEventListener('abort', abort)
  try {
    for (;;) {
      for (; due > 0; due--) yield value
      if (signal?.aborted === true) throw abortError(signal)
      await new Promise<void>((resolve) => (wake = resolve))
    }
  } finally {
    timer.close()
    signal?.removeEventListener('abort', abort)
  }
}

function abortError(signal: AbortSignal | undefined): Error {
  const error = new Error('The operation was aborted', { cause: signal?.reason })
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' })
}
