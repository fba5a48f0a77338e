/**
 * Decides whether a call uses a replica whose data no peer has confirmed since its start. That data may be an older copy, so it is
 * the last resort of calls that are not strict.
 */
import { isIn, only } from '../model/membership/member-set.ts'
import type { View } from '../peers/peers.ts'
import type { Operation } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'

/** Whether the operation may use the replica at this position, and has no quorum without it. */
export function needsWaiver(operation: Operation, position: number, view: View): boolean {
  if (!operation.acceptsUnconfirmed) return false
  if (isIn(operation.waived, operation.list.replicas[position] as number)) return true
  const order = view.order.filter((other) => other !== position && operation.refusals?.has(other) !== true)
  return !operation.couldBegin({ ...view, order, usable: order.reduce((mask, other) => mask | (1 << other), 0) })
}

/** Repeats the request with a waiver. Further refusals are those of earlier copies of the request. */
export function waive(operation: Operation, position: number, turn: Turn): void {
  const replica = operation.list.replicas[position] as number
  if (isIn(operation.waived, replica)) return
  operation.waived |= only(replica)
  operation.again(position, turn)
}
