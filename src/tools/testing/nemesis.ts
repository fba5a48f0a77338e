/**
 * Decides when the faults of a seed begin and end.
 *
 * They begin at steps, not at times: when the work begins, a call begins or ends, or a lock is acquired. So they hit the service's
 * work whether it takes milliseconds or days. The random numbers of a step depend only on the seed and its number, so any fault can
 * be left out.
 *
 * Each run uses a subset of the kinds, since one kind can hide the bugs of another (Groce et al., "Swarm Testing", 2012).
 */
import { Random } from '../../core/base/random.ts'
import type { SkippingClock } from './clock.ts'
import type { Cluster } from './cluster.ts'
import {
  HOST_KINDS,
  INTERRUPTING_KINDS,
  lostDisk,
  NETWORK_KINDS,
  STALLING_KINDS,
  STANDING,
  type Fault,
  type FaultKind,
} from './fault-kinds.ts'
import type { Host } from './host.ts'
import { seconds } from './timeline.ts'

export interface DrawnFault {
  readonly step: number
  text: string
}

interface NemesisConfig {
  readonly seed: number
  /** The steps whose faults happen. `undefined` for all. */
  readonly kept: readonly number[] | undefined
  readonly cluster: Cluster
  readonly clock: SkippingClock
  /** The mean time of a message on a healthy link. */
  readonly latencyMs: number
  readonly timeoutMs: number
  readonly fail: (error: unknown) => void
}

/** A stalled holder of a lease, which goes on in the middle of its successor's work. */
interface Stall {
  readonly host: Host
  readonly end: () => void
  stepsLeft: number
}

/** The chance of a fault at the first step. It has halved after `STEPS_HALF`, so a long test is not faulty throughout. */
const CHANCES = [0.05, 0.1, 0.25]
const STEPS_HALF = 16
const STANDING_CHANCE = 0.5
/** At each step of a process that holds a lock or leads, until one has been stalled. */
const STALL_CHANCE = 0.3
const SUCCESSOR_STEPS_MAX = 4
/** Below a heartbeat, beyond failure detection, beyond the default lease, and beyond the timeout of a call. */
const LENGTHS_MS = [100, 2_500, 4_000, 6_500]
/** The probability that a fault hits the node whose step it is. */
const AIMED = 0.7
/** A call has up to this many messages in series, and a fault can come between any two. */
const CALL_MESSAGES = 4
const FLUSH_MS = 1
/** Few moments leave an outcome unknown, so this share of the faults aims at that. */
const INTERRUPTING_SHARE = 0.5

export class Nemesis {
  /** The faults that have happened. */
  readonly faults: DrawnFault[] = []
  /** The steps at which a fault was drawn, even if its node was already down. A replay needs them all. */
  readonly steps: number[] = []
  readonly #config: NemesisConfig
  readonly #chance: number
  readonly #kinds: readonly FaultKind[]
  /** Ends the faults that stand now. */
  readonly #ends = new Set<() => void>()
  #stall: Stall | undefined
  #step = 0
  #works = 0
  /** Increases when all faults have ended, which cancels those still scheduled. */
  #round = 0

  constructor(config: NemesisConfig) {
    this.#config = config
    const random = this.#randomFor(0)
    const all = config.cluster.ids.length > 1 ? [...HOST_KINDS, ...NETWORK_KINDS] : HOST_KINDS
    const sure = random.pick(all)
    this.#chance = random.pick(CHANCES)
    const kinds = all.filter((kind) => kind === sure || random.chance(0.5))
    this.#kinds = config.cluster.losesDisks ? [...kinds, lostDisk] : kinds
  }

  async during<Result>(work: () => Result | PromiseLike<Result>): Promise<Result> {
    if (this.#works++ === 0)
      for (const { kinds, lengthMs } of STANDING) this.#drawStanding(this.#among(kinds), lengthMs)
    try {
      return await work()
    } finally {
      if (--this.#works === 0) {
        this.#round++
        this.#stall = undefined
        for (const end of this.#ends) end()
        await this.#config.cluster.heal()
      }
    }
  }

  #drawStanding(kinds: readonly FaultKind[], lengthMs: number): void {
    const step = ++this.#step
    const random = this.#randomFor(step)
    if (kinds.length === 0 || !random.chance(STANDING_CHANCE) || !this.#takes(step)) return
    const scene = { random, host: random.pick(this.#config.cluster.hosts), isStanding: true }
    this.#begin(step, this.#faultOf(random.pick(kinds), scene), lengthMs)
  }

  step(caller: Host): void {
    if (this.#works === 0) return
    const { clock } = this.#config
    const step = ++this.#step
    const random = this.#randomFor(step)
    const stall = this.#stall
    if (stall !== undefined && stall.host !== caller && caller.holdsLease && --stall.stepsLeft === 0)
      clock.after(0, stall.end)
    const mayStall = stall === undefined && caller.holdsLease && this.#among(STALLING_KINDS).length > 0
    const [stalls, strikes] = [
      random.chance(STALL_CHANCE) && mayStall,
      random.chance(this.#chance / (1 + step / STEPS_HALF)),
    ]
    if (!(stalls || strikes) || !this.#takes(step)) return
    if (stalls) this.#drawStall(step, random, caller)
    else this.#drawStrike(step, random, caller)
  }

  #drawStall(step: number, random: Random, host: Host): void {
    const fault = this.#faultOf(random.pick(this.#among(STALLING_KINDS)), { random, host, isStanding: false })
    const lengthMs = this.#config.clock.takeoverMs * (1 + random.fraction() / 4)
    const stepsLeft = random.chance(0.6) ? 1 + random.below(SUCCESSOR_STEPS_MAX) : Infinity
    this.#after(0, host, () => (this.#stall ??= { host, end: this.#begin(step, fault, lengthMs), stepsLeft }))
  }

  #drawStrike(step: number, random: Random, caller: Host): void {
    const { cluster, latencyMs, timeoutMs } = this.#config
    const interrupting = this.#among(INTERRUPTING_KINDS)
    const interrupts = interrupting.length > 0 && random.chance(INTERRUPTING_SHARE)
    const host = interrupts || random.chance(AIMED) ? caller : random.pick(cluster.hosts)
    const fault = this.#faultOf(random.pick(interrupts ? interrupting : this.#kinds), {
      random,
      host,
      isStanding: false,
    })
    const lengthMs = (fault.outlastsCalls === true ? timeoutMs : random.pick(LENGTHS_MS)) * (1 + random.fraction() / 4)
    const delayMs = !interrupts && random.chance(0.3) ? 0 : CALL_MESSAGES * (latencyMs + FLUSH_MS) * random.fraction()
    this.#after(delayMs, host, () => this.#begin(step, fault, lengthMs))
  }

  /** In a task of its own: a process does not die in the middle of a function. */
  #after(delayMs: number, host: Host, begin: () => void): void {
    const round = this.#round
    this.#config.clock.after(delayMs, () => round === this.#round && host.state === 'running' && begin())
  }

  /** Returns the function that ends it sooner. */
  #begin(step: number, { text, begin }: Fault, lengthMs: number): () => void {
    const { clock } = this.#config
    const drawn = { step, text: `#${step} ${text}` }
    const beganAtMs = clock.nowMs
    const undo = begin()
    const end = (): void => {
      if (!this.#ends.delete(end)) return
      drawn.text += ` for ${seconds(clock.nowMs - beganAtMs)}`
      undo()
    }
    this.faults.push(drawn)
    this.#ends.add(end)
    if (lengthMs < Infinity) clock.after(Math.round(lengthMs), end)
    return end
  }

  /** Whether the fault of this step happens. */
  #takes(step: number): boolean {
    if (this.#config.kept?.includes(step) === false) return false
    this.steps.push(step)
    return true
  }

  #among(kinds: readonly FaultKind[]): readonly FaultKind[] {
    return this.#kinds.filter((kind) => kinds.includes(kind))
  }

  #faultOf(kind: FaultKind, scene: Pick<Parameters<FaultKind>[0], 'random' | 'host' | 'isStanding'>): Fault {
    const { cluster, fail } = this.#config
    return kind({ ...scene, cluster, fail, others: cluster.ids.filter((id) => id !== scene.host.id) })
  }

  #randomFor(step: number): Random {
    return new Random(this.#config.seed * 2 ** 23 + step).fork()
  }
}
