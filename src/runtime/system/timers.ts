/**
 * The timers and the monotonic clock of the store, which the fake timers of a test runner do not replace.
 *
 * A store outlives the test that fakes the timers. A fake drops its pending callbacks when that test ends, and the store would wait for
 * them for ever. Virtual time (tools/virtual/globals.ts) replaces the same functions, and the store does follow that.
 */
import timers from 'node:timers'
import promised from 'node:timers/promises'

/** Test runners replace the global object of this name, and leave this one alone. */
export { performance } from 'node:perf_hooks'

/** Vitest and Jest mark their functions, and `node:test` binds its own. */
export function isFake(timer: Function): boolean {
  return 'clock' in timer || '_isMockFunction' in timer || timer.name.startsWith('bound ')
}

/** For each timer below: whether it has no genuine function yet. */
const lacking: (() => boolean)[] = []

/** Whether timers were fake when this module was loaded, and still are. */
export function hasOnlyFakes(): boolean {
  return lacking.some((isLacking) => isLacking())
}

type Timer = (...given: never[]) => unknown

/** No test runner replaces `scheduler.yield`, so it gives a real turn of the event loop where `setImmediate` has always been fake. */
class YieldedImmediate {
  isCleared = false

  constructor(run: (...given: unknown[]) => void, given: readonly unknown[]) {
    void promised.scheduler.yield().then(() => this.isCleared || run(...given))
  }
}

/** Calls the function that the holder has now, or the last genuine one while that is a fake. Without any, it calls `substitute`. */
function genuine<Holder, Name extends keyof Holder>(holder: Holder, name: Name, substitute?: Timer): Holder[Name] {
  let known = holder[name] as Timer
  if (isFake(known)) lacking.push(() => (known === substitute || isFake(known)) && isFake(holder[name] as Timer))
  if (isFake(known) && substitute !== undefined) known = substitute
  const call: Timer = (...given) => {
    const present = holder[name] as Timer
    if (present !== known && !isFake(present)) known = present
    return known(...given)
  }
  return call as Holder[Name]
}

export const setTimeout: typeof timers.setTimeout = genuine(timers, 'setTimeout')
export const clearTimeout: typeof timers.clearTimeout = genuine(timers, 'clearTimeout')
export const setInterval: typeof timers.setInterval = genuine(timers, 'setInterval')
export const clearInterval: typeof timers.clearInterval = genuine(timers, 'clearInterval')
export const setImmediate: typeof timers.setImmediate = genuine(
  timers,
  'setImmediate',
  (callback: () => void, ...given: unknown[]) => new YieldedImmediate(callback, given),
)
const clearGenuine = genuine(timers, 'clearImmediate')
export const clearImmediate: typeof timers.clearImmediate = (immediate) => {
  if (immediate instanceof YieldedImmediate) immediate.isCleared = true
  else clearGenuine(immediate)
}
export const queueMicrotask: typeof globalThis.queueMicrotask = genuine(
  globalThis,
  'queueMicrotask',
  (task: () => void) => void Promise.resolve().then(task),
)
export const sleep: typeof promised.setTimeout = genuine(promised, 'setTimeout')
export const nextTurn: typeof promised.setImmediate = genuine(promised, 'setImmediate', (value: unknown) =>
  promised.scheduler.yield().then(() => value),
)
