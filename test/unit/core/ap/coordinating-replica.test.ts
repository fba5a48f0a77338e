/** Which replica assigns the dot of a write: how it is chosen for a new write, and found again for a retry. */
import { describe, expect, test } from 'vitest'
import type { Boot } from '../../../../src/core/protocol/message.ts'
import { chooseCoordinating, positionOf } from '../../../../src/core/ap/coordinating-replica.ts'
import type { View } from '../../../../src/core/peers/peers.ts'

/** Positions 0, 1, 2 are the replicas 2, 0, 3; replica 1 does not hold the key. */
const list = { partition: 0, replicas: [2, 0, 3], zones: ['', '', ''], fallbacks: [] }
const bootOf = (replica: number): Boot => ({ incarnation: 100 + replica, run: 7 })
const everybody = [0, 1, 2, 3].map(bootOf)

/** Only replicas with these indices have said who they are. */
function known(...replicas: number[]): (Boot | undefined)[] {
  return [0, 1, 2, 3].map((replica) => (replicas.includes(replica) ? bootOf(replica) : undefined))
}

function view(other: Partial<View>): View {
  const nothing = { expected: 0, order: [], slow: 0, stalled: 0, local: -1, names: [], recoveryEpochs: [], nowMs: 0 }
  return { ...nothing, usable: 0b111, boots: everybody, ...other }
}

describe('the coordinating replica of a new write', () => {
  test.for([
    ['the first of the list', {}, 0, 0],
    ['the replica in this process', { local: 2 }, 0, 2],
    ['the replica in this process, though it lags', { local: 2, slow: 0b100 }, 0, 2],
    ['the first that can be reached', { usable: 0b110 }, 0, 1],
    ['the first that does not lag', { slow: 0b011 }, 0, 2],
    ['the first that lags, if all do', { usable: 0b110, slow: 0b111 }, 0, 1],
    ['one that lags rather than one that cannot be reached', { usable: 0b010, slow: 0b010 }, 0, 1],
    ['the first that has said who it is', { boots: known(1, 3) }, 0, 2],
    ['one that lags rather than one that has not said who it is', { boots: known(0), slow: 0b010 }, 0, 1],
    ['another than the one that refused', {}, 0b001, 1],
    ['another than the replica in this process, if that refused', { local: 1 }, 0b010, 0],
    ['one that lags rather than one that refused', { slow: 0b110 }, 0b001, 1],
    [
      'another than the replica in this process, if that has not said who it is',
      { local: 1, boots: known(2, 3) },
      0,
      0,
    ],
    ['another than the replica in this process, if that cannot be used', { local: 1, usable: 0b101 }, 0, 0],
    ['nobody, if nobody can be reached', { usable: 0 }, 0, -1],
    ['nobody, if all refused', {}, 0b111, -1],
    ['nobody, if those that can be reached have not said who they are', { usable: 0b011, boots: known(1, 3) }, 0, -1],
  ] as const)('is %s', ([, setting, refused, position]) => {
    expect(chooseCoordinating(list, view(setting), { refused })).toBe(position)
  })

  test('without refusals: nobody is passed over', () => expect(chooseCoordinating(list, view({}))).toBe(0))

  test('the last of 31 positions', () => {
    const replicas = Array.from({ length: 31 }, (_, i) => i)
    const wide = { partition: 0, replicas, zones: replicas.map(() => ''), fallbacks: [] }
    const boots = replicas.map(bootOf)
    expect(chooseCoordinating(wide, view({ usable: 2 ** 31 - 1, boots }), { refused: 2 ** 30 - 1 })).toBe(30)
  })
})

describe('the coordinating replica of a retry', () => {
  test('is where its incarnation is, reachable or not, whatever its run', () => {
    expect(positionOf(102, list, view({}))).toBe(0)
    expect(positionOf(100, list, view({ usable: 0, slow: 0b111 }))).toBe(1)
    const again = everybody.map((boot) => ({ ...boot, run: 8 }))
    expect(positionOf(103, list, view({ boots: again }))).toBe(2)
  })

  test('is nowhere while no replica of the key has said that it is this one', () => {
    expect(positionOf(102, list, view({ boots: known(0, 1, 3) }))).toBe(-1)
    expect(positionOf(101, list, view({}))).toBe(-1)
    expect(positionOf(999, list, view({}))).toBe(-1)
  })
})
