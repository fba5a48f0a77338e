/** Transactions on real replicas: several keys at once or none, through the leader and other processes. */
import { describe, expect, test } from 'vitest'
import type { CpKeyspace } from '../../../src/index.ts'
import { errorOf, listOf, sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ replicas: 3, valueBytesMax: 4_096 })
let keyspaces = 0

/** The same keyspace through all processes: one of them leads. */
function everywhere<V>(name = `accounts-${++keyspaces}`): readonly CpKeyspace<V>[] {
  return cluster().ids.map((id) => cluster().node(id).keyspace<V>(name, { mode: 'cp', leader: true }))
}

async function sumOf(accounts: CpKeyspace<number>, keys: readonly string[]): Promise<number> {
  const values = await accounts.transact(keys, () => undefined)
  return values.reduce<number>((sum, value) => sum + (value ?? 0), 0)
}

describe('transactions', () => {
  test('a transfer: changes both keys, each process sees it, and revisions rise', async () => {
    for (const accounts of everywhere<number>()) {
      await accounts.put('a', 100)
      await accounts.delete('b')
      const { revision } = await accounts.get('a')
      expect(await accounts.transact(['a', 'b'], ([a = 0, b = 0]) => [a - 10, b + 10])).toEqual([90, 10])
      expect(await accounts.get('a')).toMatchObject({ value: 90, revision: revision + 1 })
      expect(await accounts.get('b')).toMatchObject({ value: 10 })
    }
  })

  test('undefined deletes a key; nothing at all changes nothing', async () => {
    for (const files of everywhere<string>()) {
      await files.put('old', 'text')
      expect(await files.transact(['old', 'new'], ([old]) => [undefined, old])).toEqual([undefined, 'text'])
      expect(await files.get('old')).toMatchObject({ found: false, revision: 0 })
      const { revision } = await files.get('new')
      expect(await files.transact(['new', 'old'], () => undefined)).toEqual(['text', undefined])
      expect(await files.get('new')).toMatchObject({ value: 'text', revision })
      expect(await files.transact(['new'], async () => Promise.resolve(['one key']))).toEqual(['one key'])
      expect(await files.get('new')).toMatchObject({ value: 'one key' })
    }
  })

  test('many transfers and single changes at once: the sum stays, and each is applied once', async () => {
    const handles = everywhere<number>()
    const keys = ['a', 'b', 'c', 'd', 'e']
    const transfers = Array.from({ length: 45 }, async (_, i) => {
      const accounts = handles[i % 3] as CpKeyspace<number>
      const [from, to] = [keys[i % 5] as string, keys[(i + 1 + (i % 4)) % 5] as string]
      const change = ([one = 0, other = 0, count = 0]: (number | undefined)[]): number[] => [
        one - i,
        other + i,
        count + 1,
      ]
      const later = async (values: (number | undefined)[]): Promise<number[]> => Promise.resolve(change(values))
      await accounts.transact([from, to, `count-${i % 3}`], i % 7 === 0 ? later : change, { timeoutMs: 60_000 })
      if (i % 10 === 0) expect(await sumOf(accounts, keys)).toBe(0)
    })
    const touches = keys.map((key, i) => handles[i % 3]?.update(key, (value = 0) => value, { timeoutMs: 60_000 }))
    await Promise.all([...transfers, ...touches])
    expect(await sumOf(handles[0] as CpKeyspace<number>, keys)).toBe(0)
    expect(await sumOf(handles[1] as CpKeyspace<number>, ['count-0', 'count-1', 'count-2'])).toBe(45)
  })

  test('a scan right after a transaction: lists the new keys, and none of the leader', async () => {
    for (const accounts of everywhere<number>()) {
      const key = `k${Math.random()}`
      await accounts.transact([key, 'b'], () => [1, 2])
      const listed = await listOf(accounts.scan())
      expect(listed.map(({ key: name }) => name)).toContain(key)
      expect(listed.every(({ entry }) => typeof entry.value === 'number')).toBe(true)
    }
  })

  test('an error of the function: rejects, and nothing is changed', async () => {
    for (const accounts of everywhere<number>()) {
      await accounts.put('a', 1)
      const failing = accounts.transact(['a', 'b'], () => {
        throw new Error('too little money')
      })
      await expect(failing).rejects.toThrow('too little money')
      for (const made of [[1], 'ab', [1, 2, 3], [1, () => 1]]) {
        const error = await errorOf(accounts.transact(['a', 'b'], () => made as never))
        expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
      }
      expect(await accounts.get('a')).toMatchObject({ value: 1 })
      expect(await accounts.get('b')).toMatchObject({ found: false })
    }
  })

  test('bad input: is refused with the reason', async () => {
    const [accounts] = everywhere<unknown>()
    const same = (values: unknown[]): unknown[] => values
    for (const keys of [[], ['a', 'a'], ['a', ''], 'ab', [1], Array.from({ length: 65 }, (_, i) => `k${i}`)]) {
      const error = await errorOf(accounts?.transact(keys as string[], same) as Promise<unknown>)
      expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
    }
    for (const sizeBytes of [2_000, 2_047, 4_000]) {
      const large = Buffer.alloc(sizeBytes)
      const error = await errorOf(accounts?.transact(['a', 'b'], () => [large, large]) as Promise<unknown>)
      expect(error).toMatchObject({ code: 'QUORATE_LIMIT', outcome: 'none' })
    }
    const single = cluster().node('a').keyspace('single', { mode: 'cp' })
    expect(await errorOf(single.transact(['a', 'b'], same))).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
    const map = cluster().node('a').map('plain')
    expect(await errorOf(map.transact(['a', 'b'], same))).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  })
})
