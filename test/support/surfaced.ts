/** Catches the errors that would end the process. */
import { setImmediate as turn } from 'node:timers/promises'

/** What surfaces where nobody catches it, while this runs and a little longer. */
export async function surfaced(run: () => Promise<void>): Promise<unknown[]> {
  const errors: unknown[] = []
  const events = ['uncaughtException', 'unhandledRejection'] as const
  const before = events.map((event) => process.listeners(event as 'uncaughtException'))
  // In a worker thread, Node.js 24.16 emits each uncaught exception twice in a row.
  const ofThisTick = new Set<unknown>()
  const record = (error: unknown): void => {
    if (!ofThisTick.has(error)) errors.push(error)
    ofThisTick.add(error)
    process.nextTick(() => ofThisTick.clear())
  }
  for (const event of events) process.removeAllListeners(event).on(event, record)
  try {
    await run()
    for (let i = 0; i < 10; i++) await turn()
  } finally {
    events.forEach((event, i) => {
      process.removeAllListeners(event)
      for (const listener of before[i] ?? []) process.on(event as 'uncaughtException', listener)
    })
  }
  return errors
}
