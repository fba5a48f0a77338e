/** The receipts of calls that a leader has served: in a round with the replicas, or alone under its lease. */
import type { PreferenceList } from '../model/membership/placement.ts'
import { CountQuorum, firstPositions, type ListQuorum, type PositionSet } from '../model/quorum/quorum.ts'
import type { Names, View } from '../peers/peers.ts'
import type { Round } from '../registers/register-operation.ts'
import type { RegisterWrite } from '../registers/register-write.ts'
import { unknownFor } from '../requests/operation.ts'
import { NOBODY, Receipt } from '../requests/receipt.ts'

const LEADER_ONLY = { level: 'linearizable', strict: true, sloppy: false, settled: true, standIns: NOBODY } as const

/** By preference list. Each list belongs to one keyspace of one process. */
const LEASE_RECEIPTS = new WeakMap<PreferenceList, Receipt>()

/** The receipt of a read that the leader in this process serves under its lease. It is always the same. */
export function leaseReceipt(view: View, list: PreferenceList): Receipt {
  let receipt = LEASE_RECEIPTS.get(list)
  if (receipt === undefined) LEASE_RECEIPTS.set(list, (receipt = newLeaseReceipt(view, list)))
  return receipt
}

function newLeaseReceipt({ names, local }: View, list: PreferenceList): Receipt {
  const here = 1 << local
  const quorum = new CountQuorum(1, firstPositions(list.replicas.length), 'the leader')
  const served = { asked: here, current: here, counted: here, stale: 0, repaired: 0 }
  return new Receipt({ ...LEADER_ONLY, ...served, list, names, quorum, tookMs: unknownFor(list), ms: 0 })
}

/** The round in which the leader served an operation: the replicas that accepted the state, or the leader under its lease. */
export class LeaderRound implements Round {
  readonly quorum: ListQuorum
  readonly asked: PositionSet
  readonly answered: PositionSet
  readonly failed = 0
  readonly refusals: undefined
  readonly #operation: RegisterWrite

  constructor(operation: RegisterWrite, by: number, leader: number) {
    this.#operation = operation
    const all = firstPositions(operation.list.replicas.length)
    this.asked = this.answered = by === 0 && leader >= 0 ? 1 << leader : by & all
    this.quorum = by === 0 ? new CountQuorum(1, all, 'the leader') : operation.phases.phase2
  }

  waitingFor(names: Names): string {
    return this.#operation.waitingFor(names)
  }

  receipt(operation: { readonly startedAtMs: number }, view: View): Receipt {
    const { list, tookMs } = this.#operation
    return new Receipt({
      list,
      names: view.names,
      level: 'linearizable',
      strict: true,
      sloppy: false,
      settled: true,
      standIns: NOBODY,
      quorum: this.quorum,
      asked: this.asked,
      current: this.answered,
      counted: this.answered,
      stale: 0,
      repaired: 0,
      tookMs,
      ms: view.nowMs - operation.startedAtMs,
    })
  }
}
