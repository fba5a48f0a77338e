/** When a replica leaves the ordering of updates to the next one, because its process has stalled. */
import { expect, test } from 'vitest'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import type { PreferenceList } from '../../../../src/core/model/membership/placement.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { OrdererHandover, type OrdererHandoverConfig } from '../../../../src/core/upgrade/orderer-handover.ts'

const LIST = { replicas: [0, 1] } as unknown as PreferenceList

/** A replica that has ticked at the time 0. It gets no claim, so it has nothing to offer. */
function ordering(): OrdererHandover {
  const config: Omit<OrdererHandoverConfig, 'records' | 'sender'> = {
    index: 0,
    run: 1,
    membership: membershipOf(['a', 'b'].map((id) => ({ id, zone: '' }))),
    options: { heartbeatMs: 1_000 },
    definitions: new Map(),
    standing: { isInSync: true },
    usable: () => true,
    expected: () => false,
    roundTripMs: () => 1,
  }
  const handover = new OrdererHandover(config as OrdererHandoverConfig)
  tick(handover, 0)
  return handover
}

function tick(handover: OrdererHandover, monoMs: number): void {
  handover.tick({ monoMs, wallMs: monoMs }, new Step())
}

const MOMENTS = [400, 800, 1_200, 1_600, 2_000]

test('requests between ticks: it orders all of them', () => {
  const handover = ordering()
  const abstentions = MOMENTS.map((nowMs) => {
    tick(handover, nowMs)
    return handover.abstains(LIST, nowMs)
  })
  expect(abstentions).toEqual([false, false, false, false, false])
})

test('requests of a synchronous loop, without ticks: it abstains once other processes can have given it up', () => {
  const handover = ordering()
  expect(MOMENTS.map((nowMs) => handover.abstains(LIST, nowMs))).toEqual([false, false, false, true, true])
})
