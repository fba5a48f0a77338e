/** An heir keeps its actor only through moves that it has followed, and continues nothing of a key that it has yet to fetch. */
import { expect, test, vi } from 'vitest'
import { ActorHeir } from '../../../../src/core/dots/actor-heir.ts'
import { DotReservation } from '../../../../src/core/dots/dot-reservation.ts'
import { Random } from '../../../../src/core/base/random.ts'
import type { ClusterLayout, Roles } from '../../../../src/core/model/membership/layout.ts'
import { adopt, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { Placements } from '../../../../src/core/model/membership/placement.ts'
import { hasDot } from '../../../../src/core/model/records/causal-context.ts'
import type { DottedRecord } from '../../../../src/core/model/records/record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { SimDisk } from '../../../../src/tools/sim/world/disk.ts'
import { Bench, CARTS } from './assigning.ts'

const INCARNATION = 7
const of = (...holders: number[]): Roles => ({ holders, voters: holders, copies: {} })
const [ALL, WITHOUT_A, WITHOUT_D, WITHOUT_C] = [of(0, 1, 2, 3), of(1, 2, 3), of(0, 1, 2), of(0, 1, 3)]

type Move = Pick<ClusterLayout, 'now' | 'next'>

const GAINING: Move = { now: WITHOUT_A, next: WITHOUT_D }

/** Member 0, which each layout names as an heir. `see` returns whether it is one after that layout. */
function namedHeir(hasCaughtUp: boolean): { readonly heir: ActorHeir; readonly see: (move: Move) => boolean } {
  const membership = membershipOf('abcd'.split('').map((id) => ({ id, zone: '' })))
  const reservation = new DotReservation(INCARNATION, new SimDisk(new Random(1)), [])
  const heir = new ActorHeir({
    index: 0,
    boot: { incarnation: INCARNATION },
    membership,
    placements: new Placements(membership),
    reservation,
    standing: { isInSync: true, hasStartedOnData: false },
    recovery: { hasPeerWithLoss: false },
    hasCaughtUp: () => hasCaughtUp,
  })
  const named: ClusterLayout = {
    ...membership.layout,
    members: membership.members.map((member, at) => ({ ...member, incarnation: INCARNATION + at })),
    actors: { lossIn: 0, list: [{ actor: 99, floor: 5, from: 1, heir: INCARNATION }] },
  }
  const see = (move: Move): boolean => {
    const { before } = adopt(membership, { ...named, ...move, number: membership.layout.number + 1 })
    heir.reconfigured({ before, hadCaughtUp: hasCaughtUp }, new Step())
    return reservation.isHeir
  }
  return { heir, see }
}

test.for([
  ['layouts that move no key', [{ now: ALL }], false, true],
  ['a move in which it has caught up', [{ now: ALL, next: WITHOUT_D }, { now: WITHOUT_D }], true, true],
  ['a move in which it has not caught up', [{ now: ALL, next: WITHOUT_D }, { now: WITHOUT_D }], false, false],
  ['a move of which it sees only the end', [{ now: WITHOUT_D }], true, false],
  ['one move, and the end of another', [{ now: ALL, next: WITHOUT_D }, { now: WITHOUT_C }], true, false],
] as const)('after %s', ([, roles, hasCaughtUp, staysHeir]) => {
  const { see } = namedHeir(hasCaughtUp)
  expect([see({ now: ALL }), roles.map(see).at(-1)]).toEqual([true, staysHeir])
})

test.for([
  ['holds', [GAINING, { now: WITHOUT_D }], true, false],
  ['does not hold', [{ now: WITHOUT_A }], true, true],
  ['gains, before it has caught up', [GAINING], false, true],
  ['gains, after it has caught up', [GAINING], true, false],
] as const)('whether it may lack dots of a key that it %s', ([, moves, hasCaughtUp, mayLack]) => {
  const { heir, see } = namedHeir(hasCaughtUp)
  expect([moves.map(see).at(-1), heir.mayLackDots(CARTS, 0)]).toEqual([true, mayLack])
})

test.for([
  [true, 'refused', false],
  [false, 'assigned', true],
] as const)('if "may lack dots" is %s: an addition is %s, and whether a write covers earlier dots is %s', (row) => {
  const [mayLack, kind, covers] = row
  const bench = new Bench().erasedUpTo(0, 40)
  vi.spyOn(bench.replica.dots.heir, 'mayLackDots').mockReturnValue(mayLack)
  bench.assign('other', { replaces: undefined })
  const record = bench.step.writes.at(-1)?.record as DottedRecord
  expect([bench.add(1).kind, hasDot(record.context, { actor: bench.actor(0), counter: 40 })]).toEqual([kind, covers])
})
