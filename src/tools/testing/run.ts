/** One run of a test: starts the cluster, calls the test, and ends it if it hangs. */
import { QuorateError } from '../../core/base/errors.ts'
import { resolveCore } from '../../core/model/options/options.ts'
import type { Latency } from '../virtual/network.ts'
import type { Supervisor } from '../virtual/scheduler.ts'
import type { VirtualWorld } from '../virtual/world.ts'
import { millisecondsOf, SkippingClock, type Clock } from './clock.ts'
import { Cluster, type ClusterShape } from './cluster.ts'
import { faultsOf, type Faults } from './faults.ts'
import { realConnection, type Guard } from './guard.ts'
import { Handles } from './handles.ts'
import type { Host, SimulatedNode } from './host.ts'
import { Nemesis, type DrawnFault } from './nemesis.ts'
import { seconds, Timeline } from './timeline.ts'

/** The argument of a test in each run. */
export interface Simulation {
  /** The nodes `a`, `b`, `c` and so on. They reach each other, and have no data. The type has at least three, for destructuring. */
  readonly nodes: readonly [SimulatedNode, SimulatedNode, SimulatedNode, ...SimulatedNode[]]
  readonly faults: Faults
  readonly clock: Clock
  /** The seed of this run. */
  readonly seed: number
}

/** @internal */
export interface Failure {
  readonly error: unknown
  readonly isHang: boolean
  readonly faults: readonly DrawnFault[]
  /** See `Nemesis.steps`. */
  readonly steps: readonly number[]
  readonly timeline: readonly string[]
  /** Equal for two runs that took the same course. */
  readonly course: string
}

interface RunConfig {
  readonly shape: ClusterShape
  readonly test: (simulation: Simulation) => unknown
  readonly guard: Guard
  readonly kept: readonly number[] | undefined
  /** Whether to keep a timeline, which costs time. */
  readonly keepsTimeline: boolean
}

/** Seeds cycle through these: one rack, one site, several sites. */
const LATENCIES: readonly Latency[] = [
  { minMs: 0.1, maxMs: 1 },
  { minMs: 0.5, maxMs: 5 },
  { minMs: 2, maxMs: 20 },
]

function latencyOf(seed: number): Latency {
  return LATENCIES[seed % LATENCIES.length] as Latency
}

/** A test is spinning after this many tasks without a call or an idle moment, or this many calls without a task. */
const SPINS_MAX = 50_000

const WAITS =
  'the test has not ended after 5 minutes of virtual time. It waits for something that does not happen in the simulation, such ' +
  'as a paused node, a child process or an import, or it needs clock.advance for a longer wait'
const SPINS = 'the test runs in a loop that lets no time pass: wait with a timer between its attempts'

/** @internal Resolves with `undefined` if the test passes. Rejects if it does what no simulated test can. */
export function runOnce(world: VirtualWorld, config: RunConfig): Promise<Failure | undefined> {
  return new Promise((resolve, reject) => {
    config.guard.onRefused = reject
    config.guard.beginRun()
    world.ports.onUnknown = (address) => reject(realConnection(`connects to ${address}`))
    void new Run(world, config, resolve).start()
  })
}

class Run implements Supervisor {
  readonly #world: VirtualWorld
  readonly #config: RunConfig
  readonly #end: (failure: Failure | undefined) => void
  readonly #clock: SkippingClock
  readonly #timeline: Timeline | undefined
  readonly #cluster: Cluster
  readonly #nemesis: Nemesis
  #beganAtMs = 0
  #busyTasks = 0
  #stepsInTask = 0

  constructor(world: VirtualWorld, config: RunConfig, end: (failure: Failure | undefined) => void) {
    const { shape, kept, keepsTimeline } = config
    const { heartbeatMs, timeoutMs } = resolveCore(shape.options)
    const { minMs, maxMs } = latencyOf(world.seed)
    const clock = new SkippingClock(world, heartbeatMs)
    const timeline = keepsTimeline ? new Timeline(() => clock.nowMs - this.#beganAtMs) : undefined
    const fail = (error: unknown): void => this.threw(error)
    this.#world = world
    this.#config = config
    this.#end = end
    this.#clock = clock
    this.#timeline = timeline
    this.#cluster = new Cluster({ world, clock, timeline, ...shape, fail })
    this.#nemesis = new Nemesis({
      seed: world.seed,
      kept,
      cluster: this.#cluster,
      clock,
      latencyMs: (minMs + maxMs) / 2,
      timeoutMs,
      fail,
    })
  }

  async start(): Promise<void> {
    const { scheduler, network, seed } = this.#world
    scheduler.supervisor = this
    network.isTraced = false
    try {
      await this.#cluster.start()
      network.setLatency(latencyOf(seed))
      this.#beganAtMs = this.#clock.nowMs
      await this.#config.test(this.#simulation())
      this.#config.guard.check()
      this.#end(undefined)
    } catch (error) {
      this.threw(error)
    }
  }

  #simulation(): Simulation {
    const [clock, timeline] = [this.#clock, this.#timeline]
    const witness = { clock, timeline, step: (host: Host) => this.#step(host) }
    const nodes = this.#cluster.hosts.map((host) => new Handles(host, witness).node())
    const advance: Clock['advance'] = async (span) => {
      const ms = millisecondsOf(span)
      timeline?.note(`the clock advances by ${seconds(ms)}`)
      await clock.advance(ms)
    }
    const faults = faultsOf(this.#cluster, this.#nemesis)
    return { nodes: nodes as unknown as Simulation['nodes'], faults, clock: { advance }, seed: this.#world.seed }
  }

  #step(host: Host): void {
    this.#busyTasks = 0
    if (++this.#stepsInTask === SPINS_MAX) {
      this.#hang(SPINS)
      // Nothing else ends a loop of promises: no further call gets its result.
      for (const one of this.#cluster.hosts) one.pause()
    }
    this.#nemesis.step(host)
  }

  beforeTask(isIdle: boolean): void {
    this.#config.guard.check()
    this.#stepsInTask = 0
    this.#busyTasks = isIdle ? 0 : this.#busyTasks + 1
    if (this.#busyTasks > SPINS_MAX) return this.#hang(SPINS)
    if (isIdle) this.#clock.skip()
    if (this.#clock.leftMs < 1) this.#hang(WAITS)
  }

  threw(error: unknown): void {
    this.#config.guard.check()
    this.#fail(error, false)
  }

  #hang(why: string): void {
    this.#fail(new QuorateError('QUORATE_TIMEOUT', why), true)
  }

  #fail(error: unknown, isHang: boolean): void {
    this.#world.scheduler.stop()
    const faults = this.#nemesis.faults.toSorted((one, other) => one.step - other.step)
    const course = `${this.#clock.nowMs} ${this.#world.scheduler.turns}`
    this.#end({
      error,
      isHang,
      course,
      faults,
      steps: [...this.#nemesis.steps],
      timeline: this.#timeline?.lines() ?? [],
    })
  }
}
