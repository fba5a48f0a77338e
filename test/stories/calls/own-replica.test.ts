/** A lone node and its own replica: bursts of writes are spread over turns, and keep their order and their durability. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { Unpackr } from 'msgpackr'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { Coordinator } from '../../../src/core/coordinator/coordinator.ts'
import { positionHash } from '../../../src/core/model/hash-tree/hash-tree.ts'
import { Changes } from '../../../src/core/replica/changes.ts'
import { openNode, type Node, type ReplicatedMap } from '../../../src/index.ts'
import { currentSystem } from '../../../src/runtime/host-system.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

const OPTIONS = { id: 'a', listen: { port: 7001 } } as const
const ON_DISK = { ...OPTIONS, dataDir: 'data' } as const
const KEYS = Array.from({ length: 1_000 }, (_, at) => `k${at}`)
const PAIRS = KEYS.map((key) => [key, 1] as const)

afterEach(() => void vi.restoreAllMocks())

function alone(
  options: typeof OPTIONS & { readonly inFlightMax?: number },
  program: (map: ReplicatedMap<number>, node: Node) => Promise<void>,
): Promise<void> {
  return runVirtual({ seed: 1 }, (world) =>
    world.machine('a').run(async () => {
      const node = await openNode(options)
      const map = node.map<number>('things')
      await map.set('opened', 0)
      await sleep(1_000)
      await program(map, node)
    }),
  )
}

test.for([OPTIONS, ON_DISK])('a burst of sets, %j: takes the fast path, a part in each turn', (options) =>
  alone(options, async (map) => {
    const wrote = vi.spyOn(Changes.prototype, 'wroteInPlace')
    const written = Promise.all(KEYS.map((key) => map.set(key, 1)))
    await nextTurn()
    expect(wrote.mock.calls.length).toBeLessThanOrEqual(512)
    await written
    expect(wrote).toHaveBeenCalledTimes(KEYS.length)
  }),
)

test.for([OPTIONS, ON_DISK])('calls behind a burst, %j: do not overtake it', (options) =>
  alone(options, async (map) => {
    const written = map.setMany(PAIRS)
    await nextTurn()
    const [read, listed] = await Promise.all([
      map.get('k999'),
      map.keys({ prefix: 'k997' }).next(),
      map.delete('k998'),
      written,
    ])
    expect([read, listed.value, await map.get('k998')]).toEqual([1, 'k997', undefined])
  }),
)

test('a close behind a burst: stores all of it', () =>
  alone(ON_DISK, async (map, node) => {
    await Promise.allSettled([map.setMany(PAIRS), node.close()])
    const again = await openNode(ON_DISK)
    expect((await again.map('things').getMany(KEYS)).size).toBe(KEYS.length)
  }))

describe.for([{ mode: 'ap' }, { mode: 'ap', conflicts: 'lww' }, { mode: 'cp' }] as const)(
  'a large setMany, %j',
  (kind) => {
    const opened = async <V>(node: Node): Promise<ReplicatedMap<V>> => {
      const map = node.map<V>('large', kind)
      await map.get('none')
      return map
    }

    test('beside calls of other keys: starts a part in each turn, with the values that it was given', () =>
      alone(OPTIONS, async (_, node) => {
        const map = await opened<number[]>(node)
        const calls = vi.spyOn(Coordinator.prototype, 'call')
        const value = [1]
        const written = Promise.all([map.setMany(KEYS.map((key) => [key, value])), map.get('other')])
        value.push(2)
        for (let turn = 0; turn < 4; turn++) await nextTurn()
        expect(calls.mock.calls.length).toBeGreaterThan(1)
        expect(calls.mock.calls.length).toBeLessThan(KEYS.length / 4)
        await written
        expect([...(await map.getMany(KEYS)).values()]).toEqual(KEYS.map(() => [1]))
      }))

    test.for([true, false])('with the keyspace open, %s: comes before later writes of its keys', (isOpen) =>
      alone(OPTIONS, async (_, node) => {
        const map = isOpen ? await opened<number>(node) : node.map<number>('large', kind)
        const again = KEYS.slice(800).map((key) => [key, 2] as const)
        await Promise.all([map.setMany(PAIRS.slice(500)), map.setMany(again), map.set('k999', 3)])
        expect([...(await map.getMany(['k799', 'k998', 'k999'])).values()]).toEqual([1, 2, 3])
      }),
    )

    test('of more keys than run at a time: comes before later calls of its last keys', () =>
      alone({ ...OPTIONS, inFlightMax: 800 }, async (_, node) => {
        const map = await opened<number>(node)
        const again = KEYS.slice(700, 900).map((key) => [key, 2] as const)
        const [{ results }, read] = await Promise.all([
          map.setMany(PAIRS),
          map.get('k997'),
          map.setMany(again.toReversed()),
          map.delete('k999'),
          map.update('k998', (value = 0) => value + 10, 'conflicts' in kind ? { level: 'one' } : {}),
          map.set('k700', 3),
        ])
        const last = await Promise.all(['k700', 'k899', 'k998', 'k999'].map((key) => map.get(key)))
        expect([results.size, read, ...last]).toEqual([KEYS.length, 1, 3, 2, 11, undefined])
      }))

    test('before a drain: succeeds, and is refused after it', () =>
      alone({ ...ON_DISK, inFlightMax: 400 }, async (_, node) => {
        const map = await opened<number>(node)
        const [{ results }] = await Promise.all([map.setMany(PAIRS), node.drain()])
        expect(results.size).toBe(KEYS.length)
        await expect(map.setMany(PAIRS)).rejects.toMatchObject({ code: 'QUORATE_CLOSED', outcome: 'none' })
      }))

    test('aborted before its start: writes nothing', () =>
      alone(OPTIONS, async (_, node) => {
        const map = await opened<number>(node)
        const stop = new AbortController()
        const written = map.setMany(PAIRS, { signal: stop.signal })
        stop.abort()
        await expect(written).rejects.toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'none' })
        expect((await map.getMany(KEYS)).size).toBe(0)
      }))
  },
)

test('too many calls behind a large setMany: do not take its places', () =>
  alone({ ...ON_DISK, inFlightMax: 400 }, async (map) => {
    const written = map.setMany(PAIRS.slice(0, 200))
    const later = await Promise.allSettled(KEYS.slice(600).map((key) => map.set(key, 1)))
    expect((await written).results.size).toBe(200)
    expect(later.filter(({ status }) => status === 'rejected')).toHaveLength(200)
  }))

test('the release of a lock behind a large setMany: comes after the start of its writes', () =>
  alone(OPTIONS, async (map, node) => {
    const calls = vi.spyOn(Coordinator.prototype, 'call')
    const [written] = await node.withLock('job', async () => [map.setMany(PAIRS)])
    expect(calls.mock.calls.filter(([{ kind }]) => kind === 'put')).toHaveLength(KEYS.length)
    await written
  }))

test('writes of a large setMany: wait for a tenth of their timeout at most', () =>
  alone(OPTIONS, async (map) => {
    const calls = vi.spyOn(Coordinator.prototype, 'call')
    const written = map.setMany(PAIRS, { timeoutMs: 200 })
    const system = currentSystem()
    const late = vi.spyOn(system, 'monotonicMs').mockReturnValue(system.monotonicMs() + 21)
    await nextTurn()
    late.mockRestore()
    expect(calls).toHaveBeenCalledTimes(KEYS.length)
    await written
  }))

test('a setMany of few large values: comes before a later delete of its last key', () =>
  alone(OPTIONS, async (_, node) => {
    const map = node.map('things')
    await map.get('none')
    await Promise.all([
      map.setMany(KEYS.slice(0, 30).map((key) => [key, Buffer.alloc(200_000)] as const)),
      map.delete('k29'),
    ])
    expect([await map.has('k28'), await map.has('k29')]).toEqual([true, false])
  }))

test('a scan right behind a large setMany: finds its last key', () =>
  alone(OPTIONS, async (map) => {
    const [, listed] = await Promise.all([map.setMany(PAIRS), map.keys({ prefix: 'k999' }).next()])
    expect(listed.value).toBe('k999')
  }))

test('a large setMany in a keyspace that cannot be opened: has the error of a set', () =>
  alone(OPTIONS, async (_, node) => {
    const map = node.map('things', { mode: 'cp' })
    const [one] = await Promise.allSettled([map.set('k', 1)])
    const { code } = (one as PromiseRejectedResult).reason as { readonly code: string }
    await expect(map.setMany(PAIRS)).rejects.toMatchObject({ code, outcome: 'none' })
  }))

test.for([OPTIONS, ON_DISK])('keys whose hashes lie close together, %j: can be set twice', (options) =>
  alone(options, async (map) => {
    const wrote = vi.spyOn(Changes.prototype, 'wroteInPlace')
    await map.set('first', 0)
    const keyspace = wrote.mock.calls[0]?.[0].keyspace as number
    const keys: string[] = []
    for (let at = 0; keys.length < 400; at++) if (positionHash(keyspace, `k${at}`) >>> 24 === 0) keys.push(`k${at}`)
    for (const value of [1, 2]) await map.setMany(keys.map((key) => [key, value]))
    expect([...(await map.getMany(keys)).values()]).toEqual(keys.map(() => 2))
  }),
)

test('a read of very many keys that needs no message: lets the event loop turn', () =>
  alone(OPTIONS, async (map) => {
    const read = map.getMany(Array.from({ length: 5_000 }, (_, at) => `k${at}`))
    expect(await Promise.race([read, nextTurn('turn')])).toBe('turn')
    expect((await read).errors.size).toBe(0)
  }))

test('a crash right after a set: does not lose it', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const machine = world.machine('a')
    machine.disk.flushMs = 50
    const node = await machine.run(() => openNode(ON_DISK))
    for (const key of ['first', 'second', 'last']) await machine.run(() => node.map('things').set(key, 1))
    machine.crash()
    const again = await machine.run(() => openNode(ON_DISK))
    expect(await machine.run(() => again.map('things').get('last'))).toBe(1)
  }))

test.for([{}, { level: 'one' }, { mode: 'cp', level: 'stale' }, { mode: 'cp', leader: true }] as const)(
  'a loop that polls a map with %j: lets a callback of the process change the key',
  (options) =>
    alone(OPTIONS, async (_, node) => {
      const flags = node.map<boolean>('flags', options)
      await flags.set('done', false)
      const written = nextTurn().then(() => flags.set('done', true))
      let polls = 0
      while (polls < 20_000 && (await flags.get('done')) === false) polls++
      await written
      expect(polls).toBeLessThan(20_000)
    }),
)

test('a getMany of 10 MB: decodes a part of the values in each turn', () =>
  alone(OPTIONS, async (_, node) => {
    const pages = node.map<string>('pages')
    await pages.setMany(KEYS.map((key) => [key, key.padEnd(10_000)]))
    const decoded = vi.spyOn(Unpackr.prototype, 'unpack')
    const reading = pages.getMany(KEYS)
    let most = 0
    for (let turns = 0; turns < 100; turns++) {
      await nextTurn()
      most = Math.max(most, decoded.mock.calls.length)
      decoded.mockClear()
    }
    expect([...(await reading).values()].map((page) => page.trimEnd())).toEqual(KEYS)
    expect(most).toBeGreaterThan(0)
    expect(most).toBeLessThanOrEqual(250)
  }))
