/** An heir keeps its actor only through moves that it has followed. */
import { expect, test } from 'vitest'
import { ActorHeir } from '../../../../src/core/ap/actor-heir.ts'
import { DotReservation } from '../../../../src/core/ap/dot-reservation.ts'
import { Random } from '../../../../src/core/base/random.ts'
import type { ClusterLayout, Roles } from '../../../../src/core/model/membership/layout.ts'
import { adopt, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { Placements } from '../../../../src/core/model/membership/placement.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { SimDisk } from '../../../../src/tools/sim/world/disk.ts'

const INCARNATION = 7
const of = (...holders: number[]): Roles => ({ holders, voters: holders, copies: {} })
const [ALL, WITHOUT_D, WITHOUT_C] = [of(0, 1, 2, 3), of(0, 1, 2), of(0, 1, 3)]

test.for([
  ['layouts that move no key', [{ now: ALL }], false, true],
  ['a move in which it has caught up', [{ now: ALL, next: WITHOUT_D }, { now: WITHOUT_D }], true, true],
  ['a move in which it has not caught up', [{ now: ALL, next: WITHOUT_D }, { now: WITHOUT_D }], false, false],
  ['a move of which it sees only the end', [{ now: WITHOUT_D }], true, false],
  ['one move, and the end of another', [{ now: ALL, next: WITHOUT_D }, { now: WITHOUT_C }], true, false],
] as const)('after %s', ([, roles, hasCaughtUp, staysHeir]) => {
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
  const see = (some: Pick<ClusterLayout, 'now' | 'next'>): boolean => {
    heir.reconfigured(adopt(membership, { ...named, ...some, number: membership.layout.number + 1 }), new Step())
    return reservation.isHeir
  }
  expect([see({ now: ALL }), roles.map(see).at(-1)]).toEqual([true, staysHeir])
})
