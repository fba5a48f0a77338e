/** Calls of one turn travel as batches, and still behave as calls of their own. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, startLocalCluster, type LocalCluster, type QuorateError, type Store } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { callChannel, type CallMessage } from '../../../src/runtime/telemetry/channels.ts'

const CALLERS = ['client', 'embedded'] as const

function withStore(
  caller: (typeof CALLERS)[number],
  program: (store: Store, cluster: LocalCluster) => Promise<void>,
): Promise<void> {
  return runVirtual({ seed: 1 }, async () => {
    const cluster = await startLocalCluster()
    const store = caller === 'client' ? await connect({ replicas: cluster.urls }) : cluster.node('a')
    await store.map('users').set('open', 0)
    await sleep(1_000)
    await program(store, cluster)
  })
}

test.for(CALLERS)('writes of one key with different options, from a %s: apply in the order of the calls', (caller) =>
  withStore(caller, async (store) => {
    const users = store.map<number>('users')
    const options = [undefined, { level: 'all' }, undefined, { ttlMs: 60_000 }, { level: 'all' }, undefined] as const
    for (let count = 2; count <= options.length; count++) {
      const key = `k${count}`
      await Promise.all(options.slice(0, count).map((option, value) => users.set(key, value, option)))
      expect(await users.get(key)).toBe(count - 1)
    }
  }),
)

test('a read before a write and one after it, in one turn of a node: see the old value and the new one', () =>
  withStore('embedded', async (store) => {
    const users = store.map<string>('users')
    await users.set('k', 'old', { level: 'all' })
    const [before, , after] = await Promise.all([
      users.get('k', { level: 'one' }),
      users.set('k', 'new'),
      users.get('k', { level: 'one' }),
    ])
    expect([before, after]).toEqual(['old', 'new'])
  }))

test.for(CALLERS)('one call of a batch is aborted, from a %s: the others succeed', (caller) =>
  withStore(caller, async (store) => {
    const users = store.map<number>('users')
    const controller = new AbortController()
    const calls = [0, 1, 2].map((i) => users.set(`k${i}`, i, i === 1 ? { signal: controller.signal } : undefined))
    controller.abort()
    const ends = await Promise.all(
      calls.map((call) =>
        call.then(
          () => 'set',
          (error: unknown) => (error as QuorateError).code,
        ),
      ),
    )
    expect(ends).toEqual(['set', 'QUORATE_ABORTED', 'set'])
  }),
)

test.for(CALLERS)('many keys of all sorts, with a replica away and back, from a %s: each has its own value', (caller) =>
  withStore(caller, async (store, cluster) => {
    const users = store.map<string>('users')
    const keys = Array.from({ length: 300 }, (_, i) => (i % 7 === 0 ? `ключ ${i}` : `key ${i}`))
    const valueOf = (i: number, round: number): string => `${round} ${i}`.padEnd(i % 50 === 0 ? 40_000 : 0, '.')
    await users.setMany(keys.map((key, i) => [key, valueOf(i, 1)]))
    await cluster.kill('b')
    await users.setMany(keys.flatMap((key, i) => (i % 3 === 0 ? [[key, valueOf(i, 2)] as const] : [])))
    await Promise.all(keys.filter((_, i) => i % 5 === 0).map((key) => users.delete(key)))
    await cluster.restart('b')
    const found = await users.getMany([...keys, 'absent'])
    expect([...found]).toEqual(keys.flatMap((key, i) => (i % 5 === 0 ? [] : [[key, valueOf(i, i % 3 === 0 ? 2 : 1)]])))
    expect(found.errors.size).toBe(0)
  }),
)

test('a read at one of a local key: heeds expiry and sessions, and is counted', () =>
  withStore('embedded', async (store, cluster) => {
    const users = store.map<string>('users')
    const levels: unknown[] = []
    const count = (message: unknown): number => levels.push((message as CallMessage)['quorate.level'])
    subscribe(callChannel.name, count)
    await users.set('brief', 'x', { ttlMs: 100 })
    expect((await users.details('brief', { level: 'one' })).receipt.toJSON()).toMatchObject({
      level: '1',
      reached: 1,
      ms: 0,
    })
    await sleep(200)
    expect(await users.get('brief', { level: 'one' })).toBeUndefined()

    await users.set('k', 'old', { level: 'all' })
    const session = store.session()
    cluster.partition(['a'], ['b', 'c'])
    await cluster.node('b').map('users').with(session).set('k', 'new')
    expect(await users.get('k', { level: 'one' })).toBe('old')
    await expect(users.with(session).get('k', { level: 'one', timeoutMs: 200 })).rejects.toMatchObject({
      code: 'QUORATE_TIMEOUT',
    })
    unsubscribe(callChannel.name, count)
    expect(levels.filter((level) => level === '1')).toHaveLength(3)
  }))
