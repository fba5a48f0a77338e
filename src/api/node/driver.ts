/**
 * Drives the state machine of a process (core/fleet/participation.ts): observes, asks it for the next action, and has
 * that carried out. It decides nothing itself.
 */
import { presentIn } from '../../core/model/membership/layout.ts'
import { setOf } from '../../core/model/membership/member-set.ts'
import { indexOf } from '../../core/model/membership/membership.ts'
import type { Departed, DeparturePlan } from '../../core/fleet/departure.ts'
import type { Action, Observation, Participation } from '../../core/fleet/participation.ts'
import type { ReplicaView } from '../../core/fleet/replica-view.ts'
import { POLL_MS } from '../../runtime/system/until.ts'
import type { Wiring } from './wiring.ts'

export interface DriverHost {
  readonly heartbeatMs: number
  observe(): Observation
  perform(action: Exclude<Action, Departed>): Promise<void>
}

export class Driver {
  /** Resolves when the process may close, or has been stopped. Rejects with the error of an action. */
  readonly ended: Promise<Departed | undefined>
  readonly #machine: Participation
  readonly #host: DriverHost
  #isStopped = false
  #wake: () => void = () => {}

  constructor(machine: Participation, host: DriverHost) {
    this.#machine = machine
    this.#host = host
    this.ended = Promise.resolve().then(() => this.#run())
  }

  leave(plan: DeparturePlan): void {
    this.#machine.leave(plan, performance.now())
    this.wake()
  }

  /** The action under way still ends. */
  stop(): void {
    this.#isStopped = true
    this.wake()
  }

  /** Something has happened that should not wait for the next turn. */
  wake(): void {
    this.#wake()
  }

  async #run(): Promise<Departed | undefined> {
    while (!this.#isStopped) {
      const action = this.#machine.next(this.#host.observe(), performance.now())
      if (action?.kind === 'close') return action
      if (action !== undefined) await this.#host.perform(action)
      if (!this.#isStopped && (action === undefined || action.kind === 'wait')) await this.#pause()
    }
    return undefined
  }

  #pause(): Promise<void> {
    const { state, isOpen } = this.#machine
    const { heartbeatMs } = this.#host
    const pauseMs = state === 'serving' ? heartbeatMs / 2 : isOpen && state !== 'leaving' ? heartbeatMs / 10 : POLL_MS
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, pauseMs)
      if (state === 'serving') timer.unref()
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}

/** `undefined` while the process runs no replica. */
export function viewOf(wiring: Wiring): ReplicaView | undefined {
  const { replica, engine, coordinator, membership, mesh, id, isDurable } = wiring
  if (replica === undefined) return undefined
  const { layout } = membership
  const nowMs = engine.system.monotonicMs()
  const where = (holds: (member: number) => boolean): ReplicaView['reached'] => setOf(presentIn(layout).filter(holds))
  return {
    layout,
    index: indexOf(layout, id),
    reached: where((member) => coordinator.peers.usable(member, nowMs)),
    stopped: where((member) => engine.members.hasSaidGoodbye(member) || mesh.findsNoListener(member)),
    refusing: where((member) => engine.refusals.refusedBy(member, nowMs).length > 0),
    dialing: engine.members.dialing,
    announcedForMs: mesh.addresses.announcedForMs(nowMs),
    hasCopied: replica.reconfiguration?.hasCopied === true,
    impasse: replica.reconfiguration?.impasse ?? '',
    refusal: replica.reconfiguration?.refusal ?? '',
    handover: replica.offers?.leftovers.handover,
    isDurable,
  }
}
