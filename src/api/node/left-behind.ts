/** What a closing node leaves behind: unfinished work, and keys that no other process has taken. */
import { QuorateError } from '../../core/base/errors.ts'
import { memberNamesOf, notServing } from '../../core/fleet/replica-view.ts'
import { hasRole } from '../../core/model/membership/layout.ts'
import { viewOf } from './local-view.ts'
import type { Wiring } from './wiring.ts'

/** The work that is left during or after a drain. */
export interface DrainLeft {
  /** Calls of this process in flight. */
  readonly calls: number
  /** Responses to other processes that wait for a disk flush. */
  readonly held: number
  /** Bytes of hints for reachable replicas. */
  readonly hintBytes: number
  /** With `discover`: set if the time ran out while the processes that stay still needed the keys of this one. */
  readonly error?: QuorateError
}

export function remainingWork({ engine, gate, coordinator, replica }: Wiring): DrainLeft {
  const { monoMs } = engine.now
  const deliverable = (replica?.hintBytes ?? []).filter((_, owner) => coordinator.peers.usable(owner, monoMs))
  return {
    calls: coordinator.inFlight + gate.unstarted,
    held: engine.host?.held ?? 0,
    hintBytes: deliverable.reduce((sum, bytes) => sum + bytes, 0),
  }
}

/** The warning for a replica in memory whose closing may lose acknowledged writes. */
export function dataLossWarning(wiring: Wiring): QuorateError | undefined {
  const view = viewOf(wiring)
  if (view === undefined || view.isDurable || !hasRole(view.layout, view.index)) return undefined
  const { layout, index } = view
  const resting = layout.now.holders.filter((holder) => layout.members[holder]?.intent === 'rests')
  const others = [...new Set([...notServing(view), ...resting])].filter((member) => member !== index)
  const hasSingleCopies = layout.now.holders.length > 1 && view.hasOnlyCopy()
  if (others.length === 0 && !hasSingleCopies) return undefined
  const why = hasSingleCopies ? 'some of them have no other copy' : `${memberNamesOf(layout, others)} cannot serve them`
  const message =
    `replica ${wiring.name} closes although no other process has taken its keys, and ${why}: ` +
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

/** The error of a process that had to close before it could offer the data of a replica that the members have removed. */
export function unofferedError({ name }: Wiring): QuorateError {
  const message =
    `replica ${name} has closed before the fleet had the writes that it took before it was replaced. ` +
    'Start a process on its data directory, which offers them. Without one they are lost'
  return new QuorateError('QUORATE_UNAVAILABLE', message)
}

/** A replica with an id does not join again, so the operator has to know if its data may have the only copy of a write. */
export function logUnconfirmed({ replica, notices, isDurable }: Wiring): void {
  const handover = replica?.offers.leftovers.handover
  if (handover?.left === 0) return
  const cause = handover?.why || 'this replica was left out while it was away'
  const remedy = isDurable ? '. Before you delete its directory, save it with quorate recover FILE --data' : ''
  notices.logRecords({
    state: isDurable ? 'kept' : 'given-up',
    count: handover?.left,
    why: `the members have not confirmed them, since ${cause}${remedy}`,
  })
}
