/** What quorums survive among members in three zones. */
import { expect, test } from 'vitest'
import {
  isAsSturdy,
  keyspaceByZone,
  survivalLost,
  survivalOf,
  type Survival,
} from '../../../../src/core/advice/survival.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { HostedCoordinator } from '../host.ts'

/** @param zones one letter for each member */
function survival(zones: string, options: object): Survival {
  const membership = membershipOf(zones.split('').map((zone, at) => ({ id: `m${at}`, zone })))
  const host = new HostedCoordinator({ membership, zone: 'x' })
  const { definition } = host.keyspaceOf('carts', { mode: 'ap', n: zones.length, ...options })
  return survivalOf(keyspaceByZone(definition, { membership, isFleet: false }), membership)
}

test.for([
  [{ r: 3, w: 3 }, { reads: 2, writes: 2 }, 'xyz'],
  [{ r: 2, w: 4 }, { reads: 3, writes: 1 }, 'z'],
  [{ r: 1, w: 5 }, { reads: 4, writes: 0 }, ''],
  [{ mode: 'cp', phase1: 4, phase2: 2 }, { reads: 1, writes: 1 }, 'z'],
] as const)('five copies with %j: survive %j replicas, and writes the zones %j', ([options, replicas, zones]) => {
  expect(survival('xxyyz', options)).toMatchObject({ replicas, zones: { writes: zones.split('') } })
})

test('a larger write quorum: gives up a replica and two zones', () => {
  expect(survivalLost(survival('xxyyz', {}), survival('xxyyz', { r: 2, w: 4 }))).toEqual([
    'writes survive 1 failed replica instead of 2',
    'writes no longer survive the loss of zone "x" or "y"',
  ])
})

test('a quorum that survives as much, but leaves the zone: is not as sturdy', () => {
  const local = survival('xxyyzz', { read: 'local-quorum', write: 'local-quorum' })
  const wide = survival('xxyyzz', { r: 3, w: 4 })
  expect([survivalLost(local, wide), isAsSturdy(local, wide), isAsSturdy(local, local)]).toEqual([[], false, true])
})
