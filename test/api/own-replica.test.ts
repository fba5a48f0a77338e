/** A lone node and its own replica: bursts of writes are spread over turns, and keep their order and their durability. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { Changes } from '../../src/core/replica/changes.ts'
import { openNode, type Node, type ReplicatedMap } from '../../src/index.ts'
import { runVirtual } from '../../src/tools/virtual/world.ts'

const OPTIONS = { id: 'a', listen: { port: 7001 } } as const
const ON_DISK = { ...OPTIONS, dataDir: 'data' } as const
const KEYS = Array.from({ length: 1_000 }, (_, at) => `k${at}`)
const PAIRS = KEYS.map((key) => [key, 1] as const)

afterEach(() => void vi.restoreAllMocks())

function alone(
  options: typeof OPTIONS,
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
    const written = map.setMany(PAIRS)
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
