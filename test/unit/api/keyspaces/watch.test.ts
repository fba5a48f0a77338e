/** Watching keys of real clusters: maps and keyspaces, slow readers, cursors, and replicas that fail. */
import { describe, expect, test, vi } from 'vitest'
import type { ChangesOptions, LocalCluster, MapEvent, MapOptions, WatchOptions } from '../../../../src/index.ts'
import { PATIENTLY } from '../../../support/patience.ts'
import { caughtUp, errorOf, ownClusters, sharedCluster } from '../../../support/clusters.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ timeoutMs: 60_000 })
const ownCluster = ownClusters({ heartbeatMs: 500 })

let maps = 0
const freshName = (): string => `watched-${++maps}`

/** What a watcher is told, gathered until the signal ends it. */
function gather<T>(watch: (options: Pick<WatchOptions, 'signal'>) => AsyncIterable<T>): {
  told: T[]
  end: () => Promise<void>
} {
  const told: T[] = []
  const ending = new AbortController()
  const run = (async () => {
    for await (const one of watch({ signal: ending.signal })) told.push(one)
  })()
  run.catch(() => {})
  return {
    told,
    end: () => {
      ending.abort()
      return run
    },
  }
}

const texts = (told: readonly MapEvent<number>[]): readonly string[] =>
  told.map(({ kind, key, value }) => (kind === 'set' ? `${key}=${value}` : `${key} deleted`))

const KINDS: readonly MapOptions<number>[] = [{}, { conflicts: 'lww' }, { mode: 'cp' }, { mode: 'cp', leader: true }]

describe.for(KINDS)('a map with %o', (options) => {
  test('its watchers: get the present state, then each change, through a node and a client', async () => {
    const name = freshName()
    const map = cluster().store.map<number>(name, options)
    await map.set('a', 1)
    await map.set('b', 1)
    await map.delete('b')
    const all = gather((signal) => map.watch(signal))
    const one = gather((signal) =>
      cluster()
        .node('b')
        .map<number>(name, options)
        .watch({ key: 'new', ...signal }),
    )
    await vi.waitFor(() => expect([texts(all.told), texts(one.told)]).toEqual([['a=1'], ['new deleted']]), PATIENTLY)
    await map.set('new', 1)
    await vi.waitFor(() => expect(texts(one.told)).toEqual(['new deleted', 'new=1']), PATIENTLY)
    await map.delete('a')
    const changed = ['a=1', 'new=1', 'a deleted']
    await vi.waitFor(() => expect([texts(all.told), texts(one.told).length]).toEqual([changed, 2]), PATIENTLY)
    await Promise.all([all.end(), one.end()])
  })

  test('a slow reader: gets the last value, and not all in between', async () => {
    const map = cluster().store.map<number>(freshName(), options)
    await map.set('k', 0)
    const told: (number | undefined)[] = []
    for await (const { value } of map.watch({ prefix: 'k' })) {
      told.push(value)
      if (value === 0) for (let i = 1; i <= 20; i++) await map.set('k', i)
      if (value === 20) break
    }
    expect(told.length).toBeLessThan(20)
    expect(told).toEqual(told.toSorted((a, b) => Number(a) - Number(b)))
  })
})

describe('keyspaces', () => {
  test('watch: gives entries and registers', async () => {
    const carts = cluster().store.keyspace<number>(freshName())
    await carts.put('k', 1)
    await carts.put('k', 2)
    for await (const { kind, entry } of carts.watch({ key: 'k' })) {
      expect([kind, entry.siblings.length]).toEqual(['set', 2])
      break
    }
    const flags = cluster().store.keyspace<number>(freshName(), { mode: 'cp' })
    await flags.put('k', 1)
    for await (const { kind, entry } of flags.watch({ key: 'k' })) {
      expect([kind, entry.value, entry.revision]).toEqual(['set', 1, 1])
      break
    }
  })

  test('a value that ends: is told as deleted when its time is over', async () => {
    const map = cluster().store.map<number>(freshName())
    await map.set('k', 1, { ttlMs: 300 })
    const { told, end } = gather((signal) => map.watch({ key: 'k', ...signal }))
    await vi.waitFor(() => expect(texts(told).at(-1)).toBe('k deleted'), PATIENTLY)
    await end()
  })
})

/** Everything up to the first mark or change that the test waits for. */
async function collect<T extends { readonly kind: string }>(
  changes: AsyncIterable<T>,
  isLast: (one: T) => boolean,
): Promise<T[]> {
  const told: T[] = []
  for await (const one of changes) {
    told.push(one)
    if (isLast(one)) break
  }
  return told
}

const shown = (told: readonly object[]): readonly string[] =>
  told.map((one) => {
    const { kind, key, value } = one as { kind: string; key?: string; value?: unknown }
    return key === undefined ? kind : `${kind} ${key} ${String(value)}`
  })

async function restart(own: LocalCluster, id: string): Promise<void> {
  await own.kill(id)
  await own.restart(id)
}

describe('cursors', () => {
  test('since: goes on where the last one stopped, through another process', async () => {
    const name = freshName()
    const map = cluster().store.map<number>(name)
    await map.setMany({ a: 1, b: 1 })
    const before = await collect(map.changes(), ({ kind }) => kind === 'synced')
    expect(shown(before)).toEqual(['set a 1', 'set b 1', 'synced'])
    await map.set('b', 2)
    await map.delete('a')
    const since = before.at(-1)?.cursor as string
    const later = cluster().node('c').map<number>(name).changes({ since })
    const after = await collect(later, (one) => 'key' in one && one.key === 'a')
    expect(shown(after)).toEqual(['set b 2', 'delete a undefined'])
    // In the middle of the present state, what was told is not told again.
    const half = before[0]?.cursor as string
    const rest = await collect(map.changes({ since: half }), ({ kind }) => kind === 'synced')
    expect(shown(rest)).toEqual(['set b 2', 'synced'])
  })

  test('replicas that were all restarted: there is a gap, with the present state after it', async () => {
    const own = await ownCluster()
    const map = own.store.map<number>('flags')
    await map.set('a', 1)
    const before = await collect(map.changes(), ({ kind }) => kind === 'synced')
    for (const id of own.ids) await restart(own, id)
    await map.set('b', 1)
    const since = before.at(-1)?.cursor as string
    const after = await collect(map.changes({ since }), ({ kind }) => kind === 'synced')
    expect(shown(after)[0]).toBe('gap')
    expect(shown(after)).toContain('set b 1')
  })

  test.for([
    ['text that is no cursor', { since: 'x!' }, 'which is not a cursor'],
    ['other text', { since: 'aaaa' }, 'not a cursor of this version'],
    ['both a key and a prefix', { key: 'a', prefix: 'b' }, 'give key or prefix, not both'],
    ['an empty key', { key: '' }, 'a key is a string that is not empty'],
    ['an unknown option', { keys: ['a'] }, 'keys'],
  ] satisfies readonly [string, object, string][])('%s: is refused', async ([, options, why]) => {
    const map = cluster().store.map<number>(freshName())
    const error = await errorOf(map.changes(options as ChangesOptions).next())
    expect([error.code, error.message]).toEqual(['QUORATE_INVALID_OPTION', expect.stringContaining(why)])
  })

  test('a cursor of another keyspace, key or cluster: is refused', async () => {
    const [a, b] = [freshName(), freshName()]
    const mark = await collect(cluster().store.map<number>(a).changes({ prefix: 'x' }), () => true)
    const since = mark[0]?.cursor as string
    const other = await ownCluster({ secret: 'the secret of another cluster', replicas: 1 })
    const errors = [
      await errorOf(cluster().store.map(b).changes({ prefix: 'x', since }).next()),
      await errorOf(cluster().store.map(a).changes({ prefix: 'y', since }).next()),
      await errorOf(cluster().store.map(a).changes({ key: 'x', since }).next()),
    ]
    expect(errors.map(({ message }) => message)).toEqual([
      `changes in ${b}: since is a cursor of keyspace ${a}, and not of ${b}`,
      `changes in ${a}: since is a cursor for prefix "x": watch the same with it`,
      `changes in ${a}: since is a cursor for prefix "x": watch the same with it`,
    ])
    expect(other.ids).toEqual(['a'])
  })
})

describe('failures', () => {
  test('replicas that are restarted one after the other: no acknowledged change is missed', async () => {
    const own = await ownCluster({ dataDir: 'watch' })
    const map = own.store.map<number>('flags')
    const { told, end } = gather((signal) => map.watch(signal))
    let last = 0
    for (const id of own.ids) {
      await map.set('k', ++last)
      await own.kill(id)
      await map.set('k', ++last)
      await vi.waitFor(() => expect(texts(told).at(-1)).toBe(`k=${last}`), PATIENTLY)
      await own.restart(id)
      await caughtUp(own, id)
    }
    await map.delete('k')
    await vi.waitFor(() => expect(texts(told).at(-1)).toBe('k deleted'), PATIENTLY)
    const values = told.slice(0, -1).map(({ value }) => Number(value))
    expect(values).toEqual(values.toSorted((a, b) => a - b))
    await end()
  })

  test('a store that closes: ends its watchers with an error', async () => {
    const own = await ownCluster({ replicas: 1 })
    const watcher = own.store.map<number>('flags').watch({ key: 'k' })
    await watcher.next()
    const next = errorOf(watcher.next())
    await own.close()
    expect((await next).code).toBe('QUORATE_CLOSED')
  })
})
