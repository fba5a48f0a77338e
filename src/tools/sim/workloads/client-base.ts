/** The base of clients: it draws their pauses, operations and hosts. */
import type { Random } from '../../../core/base/random.ts'
import type { CallerSurroundings, CallSetting } from './caller.ts'
import { spanMs } from '../world/delays.ts'
import type { SimHost } from '../world/host.ts'
import type { Weights, WorkloadPlan } from '../plans/workload-plan.ts'

export interface ClientParts {
  readonly process: number
  readonly plan: WorkloadPlan
  readonly around: CallerSurroundings
  readonly random: Random
  readonly hosts: readonly SimHost[]
  /** The host that receives most of its calls. */
  readonly home: SimHost
  /** Returns the number of a new process that makes one read. */
  readonly readers: () => number
  /** Takes one of the remaining operations. Returns false if there are none, or if the first phase is over. */
  readonly take: () => boolean
  readonly isOver: () => boolean
  /** Whether it writes as a map does. It then has no session. */
  readonly usesMap?: boolean
}

/** The delay of a client that found no host ready. */
const NO_HOST_MS = 200

export abstract class ClientBase {
  /** Whether an operation is under way. */
  isBusy = false
  protected readonly parts: ClientParts
  protected readonly random: Random

  constructor(parts: ClientParts) {
    this.parts = parts
    this.random = parts.random
  }

  start(): void {
    this.next()
  }

  /** Makes an operation, which ends with `next`. */
  protected abstract act(): void

  /** Ends an operation, and begins another one after a pause. */
  protected next(): void {
    const { plan } = this.parts
    this.#later(this.random.chance(plan.burstRate) ? 0 : spanMs(this.random, { min: 0, max: plan.thinkMs * 3 }))
  }

  #later(delayMs: number): void {
    this.isBusy = false
    this.parts.around.simulator.after(delayMs, () => {
      if (this.parts.take()) this.act()
    })
  }

  protected drawKind(): Weights[number][0] {
    const { weights } = this.parts.plan
    let left = this.random.fraction() * weights.reduce((sum, [, weight]) => sum + weight, 0)
    for (const [kind, weight] of weights) {
      left -= weight
      if (left < 0) return kind
    }
    return 'get'
  }

  /** Chooses the host of a call. If none is ready, the operation is dropped and the client waits. */
  protected callSetting(session?: string): CallSetting | undefined {
    const { plan, hosts, home } = this.parts
    const ready = hosts.filter((host) => host.isReady)
    if (ready.length === 0) {
      this.#later(NO_HOST_MS)
      return undefined
    }
    const host = home.isReady && this.random.chance(plan.homeRate) ? home : this.random.pick(ready)
    const { timeoutMs } = plan
    const isHasty = this.random.chance(plan.hasteRate)
    const giveUpMs = isHasty ? this.random.below(timeoutMs) : timeoutMs * 1.5 + 1000
    return { host, session, level: undefined, timeoutMs, giveUpMs }
  }
}
