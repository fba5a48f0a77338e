/** The processor time of the calling thread. That of the process includes V8's compiler and collector, which have their own threads. */
import { existsSync, readFileSync } from 'node:fs'

/** Its first field is the thread's time in nanoseconds, or 0 if the kernel keeps no such figures. */
const SCHEDULER_FILE = '/proc/thread-self/schedstat'
const hasSchedulerFile = existsSync(SCHEDULER_FILE)

/** Node.js 20 has no `threadCpuUsage`. Where Linux does not stand in for it, this gives the time of the whole process. */
export function threadMs(): number {
  const ofThread = (process as { threadCpuUsage?: () => NodeJS.CpuUsage }).threadCpuUsage?.()
  if (ofThread !== undefined) return msOf(ofThread)
  // This call also makes Linux update the time of this thread, which it otherwise does at each tick.
  const ofProcess = process.cpuUsage()
  const nanoseconds = hasSchedulerFile ? Number.parseInt(readFileSync(SCHEDULER_FILE, 'latin1'), 10) : 0
  return nanoseconds > 0 ? nanoseconds / 1_000_000 : msOf(ofProcess)
}

function msOf({ user, system }: NodeJS.CpuUsage): number {
  return (user + system) / 1_000
}
