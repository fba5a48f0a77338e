/** Waits for a condition, or for the decision of a state machine of the core. */
import { performance, sleep } from './timers.ts'

export const POLL_MS = 10

/** Gives `turn` the time since the first turn, until it returns a result. Rejects if it throws. */
export async function decided<Result>(
  turn: (elapsedMs: number) => Result | undefined,
  everyMs: number = POLL_MS,
): Promise<Result> {
  for (const startedAtMs = performance.now(); ; await sleep(everyMs)) {
    const result = turn(performance.now() - startedAtMs)
    if (result !== undefined) return result
  }
}

interface Limit {
  readonly withinMs: number
  readonly everyMs?: number
  /** The time since the last progress, from which the limit then counts. */
  readonly quietMs?: () => number
}

/** Resolves once `isDone` returns true or the time is over, whichever comes first. Rejects if `isDone` throws. */
export async function until(
  isDone: () => boolean,
  { withinMs, everyMs, quietMs = () => Infinity }: Limit,
): Promise<void> {
  await decided((elapsedMs) => isDone() || Math.min(elapsedMs, quietMs()) >= withinMs || undefined, everyMs)
}
