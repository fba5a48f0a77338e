/** The digest tree against the plain sum of items, whatever the order of writes and the depth of the tree. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { POSITIONS_MAX } from '../../../../../src/core/model/quorum/quorum.ts'
import { ABSENT } from '../../../../../src/core/model/records/merge.ts'
import { membershipOf } from '../../../../../src/core/model/membership/membership.ts'
import { Placement } from '../../../../../src/core/model/membership/placement.ts'
import {
  addHashes,
  shortHash,
  CHILDREN,
  HashTrees,
  HashTree,
  firstChild,
  isNode,
  itemOf,
  partitionNode,
  hashPositionOf,
  rangeOf,
  type HashChange,
} from '../../../../../src/core/model/hash-tree/hash-tree.ts'
import { SharedPartitions } from '../../../../../src/core/anti-entropy/shared-partitions.ts'
import { holds } from '../../../../support/property.ts'

const digest = fc.oneof(fc.constant(ABSENT), fc.integer({ min: 1, max: 2 ** 52 - 1 }))
const writes = fc.array(fc.record({ keyspace: fc.integer({ min: 1, max: 3 }), key: fc.nat({ max: 30 }), digest }), {
  maxLength: 60,
})

interface Write {
  readonly keyspace: number
  readonly key: number
  readonly digest: number
}

type State = Map<string, { readonly keyspace: number; readonly key: string; readonly digest: number }>

function play(tree: HashTree, all: readonly Write[]): State {
  const state: State = new Map()
  for (const { keyspace, key, digest: after } of all) {
    const name = `${keyspace}/${key}`
    tree.update({ keyspace, key: `k${key}`, before: state.get(name)?.digest ?? ABSENT, after })
    if (after === ABSENT) state.delete(name)
    else state.set(name, { keyspace, key: `k${key}`, digest: after })
  }
  return state
}

function naive(state: State, node: number): { readonly sum: number; readonly count: number } {
  const { partition, from, to } = rangeOf(node)
  let sum = 0
  let count = 0
  for (const write of state.values()) {
    const place = hashPositionOf(write)
    if (place.partition !== partition || place.position < from || place.position >= to) continue
    sum = addHashes(sum, itemOf(write, write.digest))
    count++
  }
  return { sum, count }
}

describe('digest tree: after any writes', () => {
  test('tree: every node on the way to a record is the sum of what is in it', async () => {
    await holds(
      fc.property(writes, fc.constantFrom(3, 9, 12), (all, leafBits) => {
        const tree = new HashTree(leafBits)
        const state = play(tree, all)
        for (const write of state.values()) {
          const { partition, position } = hashPositionOf(write)
          let node = partitionNode(partition)
          expect(tree.roots([partition])).toEqual([naive(state, node).sum])
          for (let bits = 3; tree.hasChildren(node); bits += 3) {
            const sums = Array.from({ length: CHILDREN }, (_, i) => naive(state, firstChild(node) + i).sum)
            expect(tree.childSums(node)).toEqual(sums)
            expect(tree.countBelow(node)).toBe(naive(state, node).count)
            node = firstChild(node) + (Math.floor(position / 2 ** (32 - bits)) % CHILDREN)
          }
        }
        const partitions = Array.from({ length: 256 }, (_, i) => i)
        const items = [...state.values()].map((write) => itemOf(write, write.digest))
        expect(tree.total(partitions)).toBe(items.reduce(addHashes, 0))
      }),
    )
  })

  test('tree: taking everything out again leaves nothing', async () => {
    await holds(
      fc.property(writes, (all) => {
        const tree = new HashTree()
        for (const { keyspace, key, digest: before } of play(tree, all).values()) {
          tree.update({ keyspace, key, before, after: ABSENT })
        }
        const partitions = Array.from({ length: 256 }, (_, i) => i)
        expect(tree.roots(partitions)).toEqual(partitions.map(() => 0))
        expect(partitions.every((partition) => tree.countBelow(partitionNode(partition)) === 0)).toBe(true)
      }),
    )
  })

  test('tree: equal digests of two keys are two items', () => {
    const items = ['a', 'b', 'c'].map((key) => itemOf({ keyspace: 1, key }, 5))
    expect(new Set([...items, itemOf({ keyspace: 2, key: 'a' }, 5)]).size).toBe(4)
  })

  test('short hash: another salt gives another', () => {
    expect(new Set([1, 2, 3, 4].map((salt) => shortHash(12_345, salt))).size).toBe(4)
    expect(shortHash(2 ** 52 - 1, 2 ** 52 - 1)).toBeLessThan(2 ** 32)
  })
})

describe('digest tree: numbers of nodes', () => {
  test('node: its children part its range', () => {
    for (const node of [partitionNode(0), partitionNode(255), firstChild(firstChild(partitionNode(77))) + 5]) {
      const { partition, from, to } = rangeOf(node)
      const children = Array.from({ length: CHILDREN }, (_, i) => rangeOf(firstChild(node) + i))
      expect(children[0]?.from).toBe(from)
      expect(children.at(-1)?.to).toBe(to)
      children.forEach((child, i) => {
        expect(child.partition).toBe(partition)
        if (i > 0) expect(child.from).toBe(children[i - 1]?.to)
      })
    }
    expect(rangeOf(partitionNode(9))).toEqual({ partition: 9, from: 0, to: 2 ** 32 })
  })

  test('node: what is none is told from what is one', () => {
    expect([256, 511, 2048, 2 ** 14, 2 ** 29].every((node) => isNode(node))).toBe(true)
    expect([-1, 0, 255, 512, 2047, 256.5, NaN, Infinity, 2 ** 30, 2 ** 31].some((node) => isNode(node))).toBe(false)
  })
})

describe('digest hashTrees: keyspaces with their copies', () => {
  const change: HashChange = { keyspace: 3, key: 'k', before: ABSENT, after: 9 }

  test('hashTrees: a write goes to the tree of its copies, and what is the replica own to none', () => {
    const hashTrees = new HashTrees((keyspace) => (keyspace === 0 ? undefined : keyspace))
    hashTrees.update(change)
    hashTrees.update({ ...change, keyspace: 0 })
    const { partition } = hashPositionOf(change)
    expect(hashTrees.copies()).toEqual([3])
    expect(hashTrees.treeOf(3).roots([partition])).toEqual([itemOf(change, 9)])
    expect(hashTrees.treeOf(2).roots([partition])).toEqual([0])
    expect(hashTrees.holds(3, { copies: 3 })).toBe(true)
    expect(hashTrees.holds(0, { copies: 3 })).toBe(false)
  })
})

describe('sharing: what two replicas hold', () => {
  const membership = membershipOf(['a', 'b', 'c', 'd'].map((id) => ({ id, zone: '' })))

  test('sharing: is what their preference lists say, and the same from both sides', () => {
    for (const copies of [1, 2, 3, 4]) {
      const { lists } = new Placement(membership, copies)
      const expected = lists.filter(({ replicas }) => replicas.includes(0) && replicas.includes(2))
      const partitions = new SharedPartitions(membership, 0).of(copies, { peer: 2 })
      expect(partitions).toEqual(expected.map(({ partition }) => partition))
      expect(new SharedPartitions(membership, 2).of(copies, { peer: 0 })).toEqual(partitions)
    }
  })

  test('shared partitions: none with itself, with no member, or for an impossible n', () => {
    const sharing = new SharedPartitions(membership, 0)
    for (const peer of [0, -1, 4, NaN]) expect(sharing.of(3, { peer })).toEqual([])
    for (const copies of [0, -1, POSITIONS_MAX + 1, 1.5, NaN]) expect(sharing.of(copies, { peer: 1 })).toEqual([])
  })

  test('shared partitions: all of them where n is more than there are members', () => {
    expect(new SharedPartitions(membership, 0).of(5, { peer: 1 })).toHaveLength(256)
  })
})
