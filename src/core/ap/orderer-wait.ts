/**
 * How long an update waits for its orderer before it sends anything. A request cannot be taken back (dot-request.ts), so one to a
 * replica that is gone would stay in doubt.
 */
import type { Names } from '../peers/peers.ts'
import type { Failure, Operation } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { commonCoordinating } from './coordinating-replica.ts'
import type { PutPlan } from './put-plan.ts'

type WaitingWrite = Pick<Operation, 'startedAtMs' | 'timeoutMs' | 'refusedForGood'> & { readonly plan: PutPlan }

/** The share of its timeout that an update waits for a link to its orderer. */
const ORDERER_LINK_SHARE = 1 / 4

/** The time until which the write waits. It is past if there is no reason to. */
export function ordererAwaitedUntilMs(write: WaitingWrite, turn: Turn): number {
  const linkDueAtMs = write.startedAtMs + ORDERER_LINK_SHARE * write.timeoutMs
  return turn.monoMs < linkDueAtMs && isConnecting(write.plan, turn) ? linkDueAtMs : silentUntilMs(write, turn)
}

/** The failure of an update whose time has run out while its orderer was silent. */
export function failureOfSilence(write: WaitingWrite, turn: Turn): Failure | undefined {
  if (silentUntilMs(write, turn) <= turn.monoMs) return undefined
  const silence = silenceOf(write.plan, ordererPositionOf(write, turn), turn.view.names)
  return { code: 'QUORATE_TIMEOUT', why: `${silence} within ${write.timeoutMs} ms; nothing was sent` }
}

export function silenceOf({ list }: PutPlan, position: number, names: Names): string {
  const name = names[list.replicas[position] ?? -1]
  return `the coordinating replica${name === undefined ? '' : ` (${name})`} did not respond`
}

/** Whether this process is connecting to the orderer, for the first time or after a reset. Others probably reach it. */
function isConnecting({ orderer, list, coordinatingIncarnation }: PutPlan, turn: Turn): boolean {
  if (orderer === undefined || coordinatingIncarnation !== undefined) return false
  const { boots, expected } = turn.view
  const bit = 1 << list.replicas.indexOf(orderer)
  return (expected & bit) !== 0 && (boots[orderer] === undefined || (turn.interrupted & bit) !== 0)
}

/** An orderer that has left the read of an update unanswered may be gone. It is heard again, or given up at this time. */
function silentUntilMs(write: WaitingWrite, turn: Turn): number {
  const { replaces, keyspace, coordinatingIncarnation } = write.plan
  const isOrdered = replaces === 'current' && keyspace.definition.conflicts !== 'lww'
  const position = isOrdered && coordinatingIncarnation === undefined ? ordererPositionOf(write, turn) : -1
  return position < 0 ? -Infinity : turn.silentUntilMs(position)
}

function ordererPositionOf({ plan, refusedForGood }: WaitingWrite, { view }: Turn): number {
  return commonCoordinating(plan.list, view, { refused: refusedForGood, zone: plan.ordererZone })
}
