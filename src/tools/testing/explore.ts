/** Runs a test with many seeds, and reduces the first failure to the faults that it needs. */
import { environment, variableIn } from '../../api/service/environment.ts'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { checkFields, checkName, CORE_FIELDS, resolveCore, type CoreOptions } from '../../core/model/options/options.ts'
import { currentProcess } from '../virtual/process.ts'
import { withWorlds } from '../virtual/world.ts'
import type { ClusterShape } from './cluster.ts'
import { Guard, refuseFakeTimers } from './guard.ts'
import { parseReplay, type Replay } from './replay.ts'
import { messageOf, reportOf } from './report.ts'
import { runOnce, type Failure, type Simulation } from './run.ts'

/** The options of `CoreOptions`, such as `timeoutMs`, apply to every node. */
export interface ExploreOptions extends CoreOptions {
  /** The number of nodes, named `a`, `b`, `c` and so on. 3 by default, 1 to 9. */
  readonly replicas?: number | undefined
  /** The zone of each node, in order. None by default. */
  readonly zones?: readonly string[] | undefined
  /**
   * False by default. With `true`, `faults.during` also destroys one disk in some runs, which loses writes that only one replica has
   * acknowledged.
   */
  readonly losesDisks?: boolean | undefined
  /** The number of runs, with the seeds 1, 2, 3 and so on. 100 by default. */
  readonly runs?: number | undefined
  /**
   * Runs only this seed, as a failure has printed it. The environment variable `QUORATE_SEED` by default.
   *
   * `'17:3,9'` is seed 17 with only its faults 3 and 9.
   */
  readonly seed?: number | string | undefined
}

interface Plan {
  readonly shape: ClusterShape
  readonly runs: number
  readonly replay: Replay | undefined
  readonly test: (simulation: Simulation) => unknown
}

type Attempt = (replay: Replay, keepsTimeline: boolean) => Promise<Failure | undefined>

const REPLICAS_MAX = 9
const RUNS_MAX = 1_000_000

/** A thread has one set of clocks and timers, so explorations take turns. */
let queue: Promise<unknown> = Promise.resolve()

/**
 * Runs `test` against a new cluster of real nodes in virtual time, once for each seed. The seed decides latencies, random numbers
 * and the faults of `faults.during`. Concurrent calls wait for each other.
 *
 * Rejects with a `FailedRun` for the first run in which the test throws, and with `QUORATE_TIMEOUT` if it hangs. Rejects with
 * `QUORATE_INVALID_OPTION` for invalid options, under fake timers, and if the test opens a real connection.
 */
export async function explore(options: ExploreOptions, test: (simulation: Simulation) => unknown): Promise<void> {
  const plan = planOf(options, test)
  if (currentProcess() !== undefined)
    throw invalid('explore was called inside a simulated test: call it from the test runner')
  const explored = queue.then(() => exploreNow(plan))
  queue = explored.catch(() => {})
  await explored
}

function planOf(options: ExploreOptions, test: Plan['test']): Plan {
  if (typeof options === 'function') throw invalid('explore takes its options first: explore({}, test)')
  checkFields(options, ['replicas', 'zones', 'losesDisks', 'runs', 'seed', ...CORE_FIELDS], 'explore')
  const { replicas = 3, zones, losesDisks = false, runs = 100, seed, ...core } = options
  checkCount('replicas', replicas, REPLICAS_MAX)
  if (zones !== undefined && !(Array.isArray(zones) && zones.length === replicas))
    throw invalid(`zones is ${shown(zones)}: give a list with one zone for each of the ${replicas} replicas`)
  for (const zone of zones ?? []) checkName(zone, 'a zone')
  if (typeof losesDisks !== 'boolean') throw invalid(`losesDisks is ${shown(losesDisks)}: use true or false`)
  if (losesDisks && replicas < 2)
    throw invalid('losesDisks needs two or more replicas: one alone survives no lost disk')
  resolveCore(core)
  checkCount('runs', runs, RUNS_MAX)
  if (typeof test !== 'function') throw invalid(`the test is ${shown(test)}: give a function`)
  const [name, given] =
    seed === undefined ? ['QUORATE_SEED', variableIn(environment(), 'QUORATE_SEED')] : ['seed', seed]
  return {
    shape: { replicas, zones, losesDisks, options: core },
    runs,
    test,
    replay: given === undefined ? undefined : parseReplay(name, given),
  }
}

function checkCount(name: string, count: number, max: number): void {
  if (Number.isInteger(count) && count >= 1 && count <= max) return
  throw invalid(`${name} is ${shown(count)}: use a whole number from 1 to ${max}`)
}

async function exploreNow({ shape, runs, replay, test }: Plan): Promise<void> {
  refuseFakeTimers()
  await withWorlds(async (runWorld) => {
    const guard = new Guard()
    const attempt: Attempt = (one, keepsTimeline) =>
      runWorld(one.seed, (world) => runOnce(world, { shape, test, guard, kept: one.kept, keepsTimeline }))
    try {
      if (replay !== undefined) return await checkRun(attempt, guard, replay)
      for (let seed = 1; seed <= runs; seed++) await checkRun(attempt, guard, { seed, kept: undefined })
    } finally {
      guard.close()
    }
  })
}

/** Throws if the run fails. A replay that names its faults runs exactly once, for a debugger. */
async function checkRun(attempt: Attempt, guard: Guard, replay: Replay): Promise<void> {
  const { seed, kept } = replay
  const first = await attempt(replay, kept !== undefined)
  if (first === undefined) return
  if (kept !== undefined) throw reportOf({ seed, failure: first, drawn: first.faults.length })
  guard.isNoting = true
  const drawn = first.faults.length
  const again = await attempt(replay, true)
  if (again === undefined || !isSame(first, again)) {
    const failure = again !== undefined && isAlike(first, again) ? again : first
    throw reportOf({ seed, failure, drawn, unseeded: [...guard.unseeded] })
  }
  const failure = await shrink(attempt, seed, again)
  const replayed = await attempt({ seed, kept: failure.steps }, false)
  const repeats = replayed !== undefined && isSame(failure, replayed)
  throw reportOf({ seed, failure, drawn, ...(!repeats && { unseeded: [...guard.unseeded] }) })
}

function isSame(one: Failure, other: Failure): boolean {
  return one.course === other.course && messageOf(one.error) === messageOf(other.error)
}

/** Leaves out all faults, then one at a time, for as long as the test fails in the same way. */
async function shrink(attempt: Attempt, seed: number, failure: Failure): Promise<Failure> {
  const { steps } = failure
  const fewer = steps.map((left) => steps.filter((step) => step !== left)).toReversed()
  for (const kept of steps.length > 1 ? [[], ...fewer] : fewer) {
    const smaller = await attempt({ seed, kept }, true)
    if (smaller !== undefined && isAlike(failure, smaller)) return shrink(attempt, seed, smaller)
  }
  return failure
}

/** Ignores messages, which contain values that change with the faults. */
function isAlike(one: Failure, other: Failure): boolean {
  const kindOf = ({ error, isHang }: Failure): string => {
    const { name, code } = Object(error) as { readonly name?: unknown; readonly code?: unknown }
    return `${isHang} ${String(name)} ${String(code)}`
  }
  return kindOf(one) === kindOf(other)
}
