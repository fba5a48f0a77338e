/** Orders of the messages of two proposers and three acceptors, with a loss and a restart: each gives one register. */
import { expect, test } from 'vitest'
import { NO_BALLOT } from '../../../../src/core/base/ballot.ts'
import type { Answer } from '../../../../src/core/protocol/message.ts'
import { searchOrders, type Program } from './every-order.ts'

const FAULTS = { losses: 1, delays: 1, restarts: 1, choices: 2 }
const READS = [[1], ['read', 'read']] as const

test.for<{ readonly what: string; readonly programs: readonly [Program, Program] }>([
  { what: 'a change beside two reads', programs: READS },
  { what: 'a change beside another one and a read', programs: [[1], [2, 'read']] },
])('$what: any order is linearizable, and settled by each read', ({ programs }) => {
  const { violation, histories } = searchOrders({ programs, ...FAULTS })
  expect(violation).toBeUndefined()
  expect(histories).toBeGreaterThan(10)
})

test('vacuity: reads that ignore promises are found', () => {
  const broken = (answer: Answer): Answer =>
    answer.kind === 'read-register-ok' ? { ...answer, promised: NO_BALLOT } : answer
  expect(searchOrders({ programs: READS, ...FAULTS, broken }).violation).toMatch(/^settled: /)
})

const RESERVING = { ...FAULTS, reservesEagerly: true }
const RESERVED_READS = [[1, 2], READS[1]] as const

test.for<{ readonly what: string; readonly programs: readonly [Program, Program] }>([
  { what: 'two changes beside two reads', programs: RESERVED_READS },
  { what: 'two changes and a read beside another change', programs: [[1, 2, 'read'], [3]] },
])('reserved ballots, $what: any order is linearizable, and settled by each read', ({ programs }) => {
  const { violation, histories } = searchOrders({ programs, ...RESERVING })
  expect(violation).toBeUndefined()
  expect(histories).toBeGreaterThan(10)
})

test('vacuity: a writer that omits phase 1 without a promise that reads can see is found', () => {
  const broken = (answer: Answer): Answer => {
    const isReserved = answer.kind === 'read-register-ok' && answer.promised.proposer === answer.accepted.proposer
    return isReserved ? { ...answer, promised: answer.accepted } : answer
  }
  expect(searchOrders({ programs: RESERVED_READS, ...RESERVING, broken }).violation).toMatch(/^settled: /)
})
