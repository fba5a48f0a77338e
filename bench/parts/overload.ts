/**
 * Ten minutes at ten times the load that a cluster can serve, while a replica is paused for a part of it.
 *
 * Callers never pause: each makes its next call as soon as the last one has ended, whatever it ended with. The cluster has
 * to keep answering about as many calls as it does when nothing waits, hold no more than before once it is over, and be
 * as quick as before soon after.
 */
import type { BenchProgress } from '../../src/tools/bench/report/progress.ts'
import { GOAL_COLUMNS, goalRow, span, type Part, type Row } from '../../src/tools/bench/report/section.ts'
import { keyAt } from '../harness/cells.ts'
import { paced, patiently, type Operation } from '../harness/load.ts'
import { bytes, perSecond } from '../harness/units.ts'
import { addCounts, CROWD, loadFor, withProcesses, type Crowd, type Load } from '../scale/crowd.ts'
import { median } from '../harness/statistics.ts'

const { usual: USUAL, heavy: HEAVY } = CROWD
const SLICE = { warmMs: 1_000, forMs: 9_000 } as const
/** Slices: with the usual load, and with the heavy one before a replica is paused, meanwhile, and after. */
const SLICES = { quick: [1, 1, 1, 1], full: [3, 20, 12, 28] } as const
const STOPPED = 'a'
const ANSWERED_MIN = 0.7
/** Calls are as quick as before when this many a second have at most twice the 99th percentile. */
const CHECK = { perSecond: 200, forMs: 1_000 } as const
const NORMAL_TIMES = 2
const NORMAL_MS_MAX = 5_000
const GIVE_UP_MS = 120_000
/** Some memory may stay: code that was compiled, and tables that grew once. */
const HELD_TIMES = 2

export const overload: Part = {
  name: 'overload',
  about: 'ten minutes at ten times the load while a replica is paused for two; with --quick a minute',
  run: async ({ quick }, progress) => {
    const slices = SLICES[quick ? 'quick' : 'full']
    progress.part(
      'overload',
      slices.reduce((sum, count) => sum + count, 0),
    )
    return withProcesses(1, async (crowd) => {
      const { rows, heavy } = await measure(crowd, slices, progress)
      const notes = [`${HEAVY} calls in flight in each of 4 processes, against ${USUAL}. ${errorsOf(heavy)}`]
      return [{ part: 'overload', title: 'Ten times the load', columns: GOAL_COLUMNS, rows, notes }]
    })
  },
}

async function measure(
  crowd: Crowd,
  [usually, before, meanwhile, after]: readonly [number, number, number, number],
  progress: BenchProgress,
): Promise<{ readonly rows: readonly Row[]; readonly heavy: readonly Load[] }> {
  const { cluster } = crowd
  const load = async (inFlight: number, count: number): Promise<readonly Load[]> => {
    const loads: Load[] = []
    for (let slice = 0; slice < count; slice++) {
      progress.step(`${inFlight} calls in flight`)
      loads.push(await loadFor(crowd.ask, { inFlight, ...SLICE }))
    }
    progress.log(`${inFlight} calls in flight: ${perSecond(rateOf(loads))}. ${errorsOf(loads)}`)
    return loads
  }
  const users = (await patiently(() => cluster.client())).map('users')
  const get: Operation = (_, turn) => users.get(keyAt(turn))
  const usual = await load(USUAL, usually)
  const quiet = await paced(get, { perSecond: CHECK.perSecond, forMs: 5 * CHECK.forMs })
  const heldBefore = await held(crowd)
  const well = await load(HEAVY, before)
  cluster.signal(STOPPED, 'SIGSTOP')
  const stopped = await load(HEAVY, meanwhile)
  cluster.signal(STOPPED, 'SIGCONT')
  const back = await load(HEAVY, after)
  const normalMs = await normalAfter(get, NORMAL_TIMES * quiet.p99Us)
  const heldAfter = await held(crowd)
  const rows = [
    answeredRow('all replicas are well', well, usual),
    answeredRow('one is paused', stopped, usual),
    answeredRow('it is back', back, usual),
    goalRow({
      name: 'until calls are as quick as before, once the load is gone',
      measured: span(normalMs * 1_000),
      against: span(NORMAL_MS_MAX * 1_000),
      goal: { ratio: normalMs / NORMAL_MS_MAX, relation: 'at most', bound: 1 },
      figures: { normalMs, quiet },
    }),
    ...(['replicas', 'clients'] as const).map((who) =>
      goalRow({
        name: `held by the ${who} after it`,
        measured: bytes(heldAfter[who]),
        against: bytes(heldBefore[who]),
        goal: { ratio: heldAfter[who] / heldBefore[who], relation: 'at most', bound: HELD_TIMES },
        figures: { before: heldBefore[who], after: heldAfter[who] },
      }),
    ),
  ]
  return { rows, heavy: [...well, ...stopped, ...back] }
}

function answeredRow(when: string, loads: readonly Load[], usual: readonly Load[]): Row {
  const [rate, usualRate] = [rateOf(loads), rateOf(usual)]
  return goalRow({
    name: `calls answered while ${when}`,
    measured: perSecond(rate),
    against: perSecond(usualRate),
    goal: { ratio: rate / usualRate, relation: 'at least', bound: ANSWERED_MIN },
    figures: { loads, usual },
  })
}

function rateOf(loads: readonly Load[]): number {
  return median(loads.map((one) => one.perSecond))
}

function errorsOf(loads: readonly Load[]): string {
  const errors = Object.entries(addCounts(loads.map(({ failed }) => failed))).map(([code, count]) => `${count} ${code}`)
  const givenUp = loads.reduce((sum, one) => sum + one.givenUp, 0)
  return `Errors: ${errors.join(', ') || 'none'}. Replicas were given up ${givenUp} times.`
}

interface Held {
  readonly replicas: number
  readonly clients: number
}

async function held({ cluster, ask }: Crowd): Promise<Held> {
  const sum = (all: readonly number[]): number => all.reduce((total, one) => total + one, 0)
  return { replicas: sum(await cluster.heldBytes()), clients: sum((await ask({ kind: 'memory' })) as number[]) }
}

/** The time until the 99th percentile of a second is below this. */
async function normalAfter(operation: Operation, p99UsMax: number): Promise<number> {
  const startedAtMs = performance.now()
  for (;;) {
    const beganAtMs = performance.now()
    const { p99Us } = await paced(operation, CHECK)
    if (p99Us <= p99UsMax) return beganAtMs - startedAtMs
    if (beganAtMs - startedAtMs > GIVE_UP_MS) return Infinity
  }
}
