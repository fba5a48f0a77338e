/** Asks for advice again and again during a run. That must break no law, and what it calls proved must be true. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Advice } from '../../src/index.ts'
import type { Calls } from './calls.ts'
import type { MapPlan } from './plan.ts'
import type { Caller, Site } from './site.ts'

const DURATION_MS = 3_000
/** The lookups of the map and the last answers each take a timeout at most. */
const ENDS_WITHIN_MS = DURATION_MS + 30_000
const TURNS = 6

/** One run in four asks. */
export const asksForAdvice = ({ plan }: Site): boolean => plan.seed % 4 === 1

export async function askForAdvice(site: Site, calls: Calls, callers: () => readonly Caller[]): Promise<void> {
  const maps = Object.entries(site.plan.maps)
  for (let turn = 0; turn < TURNS; turn++) {
    const [caller, map] = [callers()[turn % callers().length], maps[turn % maps.length]]
    if (caller === undefined || map === undefined) return
    const [name, options] = map
    const judge = (advice: Advice): void => {
      const what = flawOf(advice, options)
      if (what !== undefined) site.report({ kind: 'seen/advice', what: `the advice on ${name} ${what}` })
    }
    const asking = caller.machine
      .run(() => caller.store.advise(name, { durationMs: DURATION_MS }))
      .then(judge, (error: unknown) => calls.codeOf(error))
    // The process may be killed.
    await Promise.race([asking, sleep(ENDS_WITHIN_MS)])
  }
}

function flawOf({ n, settings, recommended }: Advice, { sloppy }: MapPlan): string | undefined {
  for (const { read, write, stale, readMs, writeMs } of settings) {
    const row = `r ${read}, w ${write} of ${n}`
    const mayMiss = sloppy === true || (typeof read === 'number' && typeof write === 'number' && read + write <= n)
    if (stale === 'never' && mayMiss) return `calls ${row} always fresh`
    if (stale !== 'never' && !(stale.low >= 0 && stale.low <= stale.high && stale.high <= 1))
      return `gives ${row} the range ${stale.low} to ${stale.high}`
    const times = [readMs.p50, readMs.p99, writeMs.p50, writeMs.p99]
    if (times.some((ms) => ms !== undefined && !(ms >= 0 && ms < Infinity)))
      return `gives ${row} the times ${times.join()}`
  }
  return recommended === undefined || recommended.stale === 'never' ? undefined : 'recommends stale reads'
}
