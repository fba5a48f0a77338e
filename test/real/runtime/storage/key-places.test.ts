/** Names by place that a walk has met: later looks find them, and what was written since. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { RecordChange } from '../../../../src/core/model/records/record.ts'
import { hashPositionOf, type KeyName } from '../../../../src/core/model/hash-tree/hash-tree.ts'
import { PositionIndex } from '../../../../src/runtime/storage/disk/position-index.ts'
import type { LookupRange } from '../../../../src/runtime/storage/storage.ts'

const nameAt = (i: number): KeyName => ({ keyspace: 7, key: `k${i}` })
const namesTo = (count: number): KeyName[] => Array.from({ length: count }, (_, i) => nameAt(i))
const written = (name: KeyName): RecordChange => ({ ...name, record: { kind: 'lww', op: 1, at: 1, value: null } })
const erased = (name: KeyName): RecordChange => ({ ...name, record: undefined })

/** A look for the records at the places of these names. */
function transfer(names: readonly KeyName[], keyspaces: readonly number[] = [7]): LookupRange {
  const places = names.map(hashPositionOf).flatMap(({ partition, position }) => [partition, position])
  return { lookup: { kind: 'records', copies: 3, places, skip: 0, sizeBytesMax: 1e6 }, keyspaces }
}

/** A list of whole partitions. */
function list(partitions: readonly number[], entriesMax = 4_096): LookupRange {
  const ranges = partitions.map((partition) => ({ partition, from: 0, to: 2 ** 32 }))
  return { lookup: { kind: 'digests', copies: 3, ranges, entriesMax, salt: 1 }, keyspaces: [7] }
}

async function filled(names: readonly KeyName[], { around = [0], keysMax = 10_000 } = {}): Promise<PositionIndex> {
  const places = new PositionIndex(keysMax)
  await places.fill(list(around), async (offer) => {
    for (const { keyspace, key } of names) offer(keyspace, key)
  })
  return places
}

async function found(places: PositionIndex, range: LookupRange): Promise<readonly string[] | undefined> {
  return (await places.collect(range))?.names().map(({ key }) => key)
}

describe('key places', () => {
  test('before a walk, and for a keyspace that was not walked: nothing is known', async () => {
    expect(await found(new PositionIndex(), transfer([nameAt(1)]))).toBeUndefined()
    expect(await found(await filled(namesTo(3)), transfer([nameAt(1)], [7, 8]))).toBeUndefined()
  })

  test('after it: names come in the order of the look, and places without keys have none', async () => {
    const places = await filled(namesTo(3))
    expect(await found(places, transfer([nameAt(2), nameAt(9), nameAt(1)]))).toEqual(['k2', 'k1'])
  })

  test('a list of more positions than it may have: goes so far, and says so', async () => {
    const names = namesTo(3_000)
    const places = await filled(names)
    const collector = await places.collect(list([5, 6], 4))
    const inOrder = [5, 6].flatMap((partition) =>
      names
        .map((name) => ({ ...name, ...hashPositionOf(name) }))
        .filter((name) => name.partition === partition)
        .toSorted((a, b) => a.position - b.position),
    )
    expect(collector?.names().map(({ key }) => key)).toEqual(inOrder.slice(0, 5).map(({ key }) => key))
    const whole = { kind: 'digests', lists: [{ partition: 5, from: 0, to: 2 ** 32, entries: [] }] } as const
    expect(collector?.bound(whole)).toMatchObject({ lists: [{ to: inOrder[4]?.position }] })
  })

  test('keys written and erased during the walk and after it: are found, and not found', async () => {
    const places = new PositionIndex()
    await places.fill(list([0]), async (offer) => {
      places.note(written(nameAt(1)))
      offer(7, 'k1')
      offer(7, 'k2')
      places.note(erased(nameAt(2)))
    })
    places.note(written(nameAt(3)))
    expect(await found(places, transfer(namesTo(5)))).toEqual(['k1', 'k3'])
    places.note(erased(nameAt(3)))
    places.note(written(nameAt(2)))
    expect(await found(places, transfer(namesTo(5)))).toEqual(['k1', 'k2'])
  })

  test('a look during a walk: waits for it', async () => {
    const places = new PositionIndex()
    const filling = places.fill(list([0]), async (offer) => {
      await nextTurn()
      offer(7, 'k1')
    })
    expect(await found(places, transfer([nameAt(1)]))).toEqual(['k1'])
    await filling
  })

  test('a walk that fails: leaves nothing, and its error', async () => {
    const places = new PositionIndex()
    const filling = places.fill(list([0]), async (offer) => {
      offer(7, 'k1')
      throw new Error('the disk is gone')
    })
    await expect(filling).rejects.toThrow('the disk is gone')
    expect(await found(places, transfer([nameAt(1)]))).toBeUndefined()
  })

  test.for([
    { around: [3, 2], next: 1, last: 4 },
    { around: [254, 255], next: 0, last: 253 },
  ])('more keys than are kept: the partitions that come next are, $around', async ({ around, next, last }) => {
    const places = await filled(namesTo(20_000), { around, keysMax: 10_000 })
    const all = namesTo(20_000).filter((name) => hashPositionOf(name).partition === next)
    expect((await found(places, list([next])))?.toSorted()).toEqual(all.map(({ key }) => key).toSorted())
    expect(await found(places, list([last]))).toBeUndefined()
  })
})
