/**
 * Moves sleeps to the virtual clock even if their function was captured before the globals were replaced.
 *
 * CommonJS code has `const { setTimeout } = require('node:timers/promises')` or `promisify(setTimeout)` at its top,
 * which no replacement reaches. An async hook sees their timers when they are created. Other real timers may be the
 * test runner's, and stay real.
 */
import type { VirtualProcess } from '../virtual/process.ts'
import { VirtualTimeout } from '../virtual/timers.ts'

/** Clearing a timer sets its callback to `null`. */
const CALLBACK = '_onTimeout'

/** Returns false if the timer stays real. */
export function takeOverSleep(owner: VirtualProcess, timer: NodeJS.Timeout): boolean {
  const callback = Reflect.get(timer, CALLBACK) as (value: unknown) => void
  const repeats = Reflect.get(timer, '_repeat') !== null
  if (!(repeats ? new Error().stack?.includes('node:timers/promises') === true : isResolver(callback))) return false
  const [value] = (Reflect.get(timer, '_timerArgs') ?? []) as readonly unknown[]
  const { cleanups } = owner.hardware.scheduler
  const end = (): void => {
    cleanups.delete(end)
    virtual.close()
    clearTimeout(timer)
  }
  const ring = (): void => {
    const isCleared = Reflect.get(timer, CALLBACK) === null
    if (!isCleared) callback(value)
    if (isCleared || !repeats) end()
  }
  const virtual = new VirtualTimeout(owner, ring, { delayMs: Reflect.get(timer, '_idleTimeout'), repeats })
  Reflect.set(timer, CALLBACK, () => {})
  timer.unref()
  cleanups.add(end)
  return true
}

/** The function that resolves a promise is native, and has no name. */
function isResolver(callback: unknown): boolean {
  return typeof callback === 'function' && callback.name === '' && String(callback).includes('[native code]')
}
