/**
 * Founding a cluster under schedules that nobody would choose: links that are cut and healed, messages that are late, lost
 * or repeated, and processes that stop, resume, end and begin again at any moment.
 */
import { expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { Bootstrap, type BootstrapPlan, type BootstrapState } from '../../../../src/core/fleet/bootstrap.ts'
import { SEARCH } from '../../../support/effort.ts'

const HEARTBEAT_MS = 100
const STEP_MS = 25

interface Process {
  readonly name: string
  machine: Bootstrap
  /** Once it is a replica. */
  plan: BootstrapPlan | undefined
  isPaused: boolean
}

interface Message {
  readonly to: Process
  readonly said: BootstrapState
  readonly atMs: number
}

/** As many processes as the rules allow for, in one network. */
class World {
  nowMs = 0
  readonly processes: Process[]
  readonly #size: number
  readonly #random: Random
  readonly #cuts = new Set<string>()
  #messages: Message[] = []
  #names = 0

  constructor({ size, count, seed }: { readonly size: number; readonly count: number; readonly seed: number }) {
    this.#size = size
    this.#random = new Random(seed)
    this.processes = Array.from({ length: count }, () => this.#begin())
  }

  #begin(): Process {
    const name = `p${this.#random.below(1e9)}-${this.#names++}`
    const { machine } = this.#machineOf(name)
    return { name, machine, plan: undefined, isPaused: false }
  }

  #machineOf(name: string): { readonly machine: Bootstrap } {
    const self = { name, url: `ws://${name}` }
    const random = new Random(this.#random.identity())
    return { machine: new Bootstrap({ self, size: this.#size, heartbeatMs: HEARTBEAT_MS, random }) }
  }

  heal(): void {
    this.#cuts.clear()
    for (const process of this.processes) process.isPaused = false
  }

  /** One of the faults, or nothing. */
  disturb(): void {
    const random = this.#random
    const at = random.below(this.processes.length)
    const one = this.processes[at] as Process
    const kind = random.below(100)
    if (kind < 2) this.processes[at] = this.#begin()
    else if (kind < 5) one.isPaused = !one.isPaused
    else if (kind < 8) {
      // Two sides that do not hear each other.
      this.#cuts.clear()
      const sides = this.processes.map(() => random.chance(0.5))
      this.processes.forEach((a, i) =>
        this.processes.forEach((b, j) => sides[i] !== sides[j] && this.#cuts.add(`${a.name} ${b.name}`)),
      )
    } else if (kind < 12) this.#cuts.add(`${one.name} ${random.pick(this.processes).name}`)
    else if (kind < 14) this.#cuts.clear()
  }

  step({ losses }: { readonly losses: number }): void {
    this.nowMs += STEP_MS
    const due = this.#messages.filter(({ atMs, to }) => atMs <= this.nowMs && !to.isPaused)
    this.#messages = this.#messages.filter((message) => !due.includes(message))
    for (const { to, said } of due) if (to.plan === undefined) to.machine.heard(said, this.nowMs)
    this.processes.forEach((one, at) => {
      if (one.isPaused || one.plan !== undefined) return
      one.machine.tick(this.nowMs, { isClear: true })
      one.plan = one.machine.bootstrapped
      if (one.machine.isStranded(this.nowMs)) this.processes[at] = this.#begin()
      else this.#tell(one, losses)
    })
  }

  #tell(from: Process, losses: number): void {
    const random = this.#random
    const said = from.machine.stateAt(this.nowMs)
    for (const to of this.processes) {
      if (to === from || this.#cuts.has(`${from.name} ${to.name}`)) continue
      // A replica is recognised by whoever dials it.
      if (to.plan !== undefined && !to.isPaused) from.machine.noteReplica(to.plan.number, this.nowMs)
      else if (!random.chance(losses)) {
        this.#messages.push({ to, said, atMs: this.nowMs + random.below(losses === 0 ? 20 : 600) })
      }
    }
  }

  /** The clusters in which a majority of the first processes are replicas. */
  get clusters(): readonly BootstrapPlan[] {
    const plans = new Map(this.processes.flatMap(({ plan }) => (plan === undefined ? [] : [[plan.number, plan]])))
    return [...plans.values()].filter(({ number }) => {
      return 2 * this.processes.filter(({ plan }) => plan?.number === number).length > this.#size
    })
  }
}

const SIZES = [1, 2, 3, 5]

test('bootstrap: at no time do two clusters have a majority', SEARCH, () => {
  let bootstrapped = 0
  for (let seed = 1; seed <= 60; seed++) {
    const size = SIZES[seed % SIZES.length] as number
    const world = new World({ size, count: size + Math.floor(size / 2), seed })
    for (let step = 0; step < 300; step++) {
      world.disturb()
      world.step({ losses: 0.1 })
      const { clusters } = world
      if (clusters.length > 1) throw new Error(`seed ${seed}, step ${step}: two clusters of ${size}`)
      if (clusters.length === 1) bootstrapped++
    }
  }
  // Otherwise nothing was shown.
  expect(bootstrapped).toBeGreaterThan(2_000)
})

test('bootstrap: once all hear each other it takes a few heartbeats, and a surplus process is left over', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const size = 2 + (seed % 4)
    const world = new World({ size, count: size + 1, seed })
    for (let step = 0; step < 12; step++) world.step({ losses: 0 })
    expect(world.clusters).toHaveLength(1)
    expect(world.processes.filter(({ plan }) => plan !== undefined)).toHaveLength(size)
  }
})

test('bootstrap: after all faults have ended there is a cluster, or one that lost its majority', () => {
  for (let seed = 1; seed <= 40; seed++) {
    const size = SIZES[seed % SIZES.length] as number
    const world = new World({ size, count: size + Math.floor(size / 2), seed })
    for (let step = 0; step < 100; step++) {
      world.disturb()
      world.step({ losses: 0.1 })
    }
    world.heal()
    const isDone = (): boolean => world.processes.some(({ plan }) => plan !== undefined)
    for (let step = 0; step < 400 && !isDone(); step++) world.step({ losses: 0 })
    expect(isDone()).toBe(true)
  }
})

test('bootstrap: a process that has declined a plan grants no other one while the first can still succeed', () => {
  const said = (name: string, more: Partial<BootstrapState>): BootstrapState => {
    return { name, url: `ws://${name}`, turn: 1, hears: [], plan: undefined, choice: undefined, declined: [], ...more }
  }
  const planOf = (number: number, ...names: readonly string[]): BootstrapPlan => {
    return { number, fellows: names.map((name) => ({ name, url: `ws://${name}` })) }
  }
  const [first, second] = [planOf(1, 'a', 'b', 'z'), planOf(2, 'c', 'd', 'z')]
  const self = { name: 'z', url: 'ws://z' }
  const one = new Bootstrap({ self, size: 3, heartbeatMs: HEARTBEAT_MS, random: new Random(1) })
  one.heard(said('a', { plan: first, choice: 'granted' }), 0)
  expect(one.stateAt(0)).toMatchObject({ plan: first, choice: 'granted' })
  const lateMs = 5 * HEARTBEAT_MS
  one.tick(lateMs, { isClear: true })
  one.heard(said('c', { plan: second, choice: 'granted' }), lateMs)
  expect(one.stateAt(lateMs)).toMatchObject({ plan: first, choice: 'declined' })
  one.heard(said('b', { declined: [1] }), lateMs)
  one.tick(lateMs, { isClear: true })
  expect(one.stateAt(lateMs)).toMatchObject({ plan: second, choice: 'granted', declined: [1] })
})
