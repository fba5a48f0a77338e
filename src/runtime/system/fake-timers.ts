/** Explains fake timers that were switched on before quorate was loaded, so that it never saw the real ones (timers.ts). */
import timers from 'node:timers'
import promised from 'node:timers/promises'
import { invalid } from '../../core/base/errors.ts'
import { emitWarning } from './log-output.ts'
import { hasOnlyFakes, isFake, setImmediate } from './timers.ts'

/** Fake timers that advance by themselves do so every 20 ms by default. */
const PROBE_MS = 250

const CAUSE = 'fake timers were switched on before quorate was loaded'
const REMEDY = 'Import quorate first, and it keeps the real timers'

/** Rejects if no call could end, and warns if calls only cannot time out. There is no promise if the timers are real. */
export function checkTimers(): Promise<void> | undefined {
  return hasOnlyFakes() ? probe() : undefined
}

async function probe(): Promise<void> {
  const { scheduler } = promised
  // Test runners put their fake on the object, and leave the method of its class alone.
  const realWait = (Object.getPrototypeOf(scheduler) as typeof scheduler).wait.call(scheduler, PROBE_MS)
  const advances = await Promise.race([new Promise<boolean>((resolve) => void setImmediate(resolve, true)), realWait])
  // After a long turn of the event loop, even a real immediate comes after the timer.
  if (advances !== true && isFake(timers.setImmediate)) throw invalid(`${CAUSE}, so no call could end. ${REMEDY}`)
  emitWarning(`${CAUSE}, so its timeouts and heartbeats follow them. ${REMEDY}`, 'QuorateWarning')
}
