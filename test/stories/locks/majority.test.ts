/** Locks and maps with a leader need a majority, and nothing else. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, openNode, type QuorateError } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { inRack, urlOf } from '../../support/rack.ts'

test.each(['abc', 'abcde'])(
  'the far processes %s ask for a free lock at once: one has it after six round trips, and the others follow',
  (names) =>
    inRack({}, async (rack) => {
      rack.spread(300)
      await rack.named(names)
      for (let round = 0; round < 5; round++) {
        await sleep(5_000)
        const beganAtMs = performance.now()
        const take = (name: string): Promise<number> =>
          rack.node(name).withLock('job', () => performance.now() - beganAtMs, { timeoutMs: names.length * 1_500 })
        expect(Math.min(...(await Promise.all(names.split('').map(take))))).toBeLessThan(6 * 300)
      }
    }),
)

test.each([false, true])(
  'a voter has forgotten a held lock, with a later one: %s; it grants the lease again',
  (hasLater) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      const first = await rack.node('a').withLock('migration', async ({ token }) => {
        if (hasLater) await rack.node('b').withLock('other', () => {})
        if (hasLater) await rack.node('b').withLock('other', () => {})
        rack.cutOff('c')
        await sleep(90_000)
        rack.heal()
        await sleep(30_000)
        rack.crash('b')
        await sleep(10_000)
        await expect(rack.node('c').withLock('migration', () => {}, { timeoutMs: 5_000 })).rejects.toThrow(/timed out/)
        return token
      })
      expect(await rack.node('c').withLock('migration', ({ token }) => token, { timeoutMs: 500 })).toBeGreaterThan(
        first,
      )
    }),
)

test('a map with a leader, with each link broken in turn: serves every process, and applies each update once', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const ids = ['a', 'b', 'c']
    const replicas = Object.fromEntries(ids.map((id) => [id, urlOf(id)]))
    const nodes = await Promise.all(
      ids.map((id, at) => {
        const { [id]: _own, ...peers } = replicas
        return world.machine(id).run(() => openNode({ id, peers, listen: { port: 7_100 + at } }))
      }),
    )
    const client = await world.machine('x').run(() => connect({ replicas }))
    const maps = [...nodes, client].map((store) => store.map<number>('seats', { mode: 'cp', leader: true }))
    let count = 0
    const updateAll = async (): Promise<void> => {
      await Promise.all(maps.map((map) => map.update('sold', (sold = 0) => sold + 1)))
      count += maps.length
      for (const map of maps) expect(await map.get('sold')).toBe(count)
    }
    await updateAll()
    for (const [from = '', to = ''] of ['ab', 'ac', 'bc', 'xa', 'xb', 'xc']) {
      world.network.cut({ from, to })
      world.network.cut({ from: to, to: from })
      await updateAll()
      await sleep(4_000)
      await updateAll()
      world.network.heal()
      await sleep(10_000)
    }
  }))

test.for([true, false])(
  'a store is closed while a call asks for a lock, with wait: %s; the call ends at once',
  (wait) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      await sleep(3_000)
      rack.cutOff('a')
      const store = rack.node('a')
      const ends: string[] = []
      for (let call = 0; call < 6; call++)
        store.withLock('job', () => {}, { wait, timeoutMs: 60_000 }).catch(({ code }: QuorateError) => ends.push(code))
      await sleep(100)
      await store.close()
      expect(ends).toEqual(Array.from({ length: 6 }, () => 'QUORATE_CLOSED'))
    }),
)
