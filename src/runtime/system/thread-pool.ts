/** Finds out whether the thread pool of Node.js is taken up by other work. Node.js does not report the length of its queue. */
import { randomFill } from 'node:crypto'
import { clearTimeout, setImmediate, setTimeout } from './timers.ts'

/** A free pool ends the probe within a millisecond, since it needs neither a disk nor a network. */
const BUSY_MS = 250

export const BUSY_POOL_WARNING: string =
  "writes wait for the thread pool of Node.js, which is busy with the process's other work. Run fewer tasks such as " +
  'password hashes at a time, and set UV_THREADPOOL_SIZE above their number'

export function isPoolBusy(): Promise<boolean> {
  return new Promise((resolve) => {
    // After a long turn of the event loop, the timer runs before the callback of a probe that has ended in time.
    const timer = setTimeout(() => setImmediate(resolve, true), BUSY_MS)
    randomFill(new Uint8Array(1), () => {
      clearTimeout(timer)
      resolve(false)
    })
  })
}
