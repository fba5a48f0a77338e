/** What a node needs from the code that runs its state machine. With discovery that is `FleetProcess`. */
import { QuorateError } from '../../core/base/errors.ts'
import { hasRole } from '../../core/model/membership/layout.ts'
import type { Departed, DeparturePlan } from '../../core/fleet/departure.ts'
import { Participation } from '../../core/fleet/participation.ts'
import { namesOf, notServing } from '../../core/fleet/replica-view.ts'
import type { Obstacle } from '../status/readiness.ts'
import { Driver, viewOf } from './driver.ts'
import type { Wiring } from './wiring.ts'

export interface Supervisor {
  /** Resolves once the node may close. */
  leave(plan: Omit<DeparturePlan, 'isFleet'>): Promise<Departed | undefined>
  /** The node is closing. Returns what has to be done once its storage is closed. */
  stop(): () => Promise<void>
  /** True while the members have refused its replica, and its data was not set aside yet. */
  readonly isRefused: boolean
  readonly obstacles: readonly Obstacle[]
  readonly warnings: readonly string[]
}

/** For a replica that keeps its id. Its machine has nothing to decide until it leaves. */
export function namedSupervisor(wiring: Wiring): Supervisor {
  const { heartbeatMs } = wiring.limits
  let driver: Driver | undefined
  return {
    leave: (plan) => {
      driver ??= new Driver(Participation.named(heartbeatMs), {
        heartbeatMs,
        observe: () => ({ replica: viewOf(wiring) }),
        perform: () => Promise.resolve(),
      })
      driver.leave({ ...plan, isFleet: false })
      return driver.ended
    },
    stop: () => {
      driver?.stop()
      return () => Promise.resolve()
    },
    isRefused: false,
    obstacles: [],
    warnings: [],
  }
}

/** The warning for a replica in memory whose closing may lose acknowledged writes. */
export function dataLossWarning(wiring: Wiring): QuorateError | undefined {
  const view = viewOf(wiring)
  if (view === undefined || view.isDurable || !hasRole(view.layout, view.index)) return undefined
  const { layout, index } = view
  const resting = layout.now.holders.filter((holder) => layout.members[holder]?.intent === 'rests')
  const others = [...new Set([...notServing(view), ...resting])].filter((member) => member !== index)
  if (others.length === 0) return undefined
  const message =
    `replica ${wiring.name} closes although no other process has taken its keys, and ${namesOf(layout, others)} cannot serve them: ` +
    'its data is in memory, so acknowledged writes may be lost'
  return new QuorateError('QUORATE_UNAVAILABLE', message)
}

/** The error of a process that had to close although those that stay still need it. */
export function handoverError({ name, isDurable }: Wiring, problem: string): QuorateError {
  const remedy = isDurable
    ? 'The others cannot serve all keys until this process starts again on its data'
    : 'Its data was in memory, so the others cannot serve all keys: see quorate recover'
  const message = `replica ${name} has closed without handing its keys over: ${problem}. ${remedy}`
  return new QuorateError('QUORATE_UNAVAILABLE', message)
}
