/** The faults of a simulated test, by hand and by the seed. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Node } from '../../../../src/api/node/node.ts'
import type { QuorateError } from '../../../../src/index.ts'
import { explore, type Faults } from '../../../../src/tools/testing/index.ts'

const FEW = { runs: 3 } as const
const CP = { mode: 'cp' } as const

const endOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    ({ code, outcome }: QuorateError) => `${code} ${outcome}`,
  )

test('a partition that is noticed: the small side is refused without delay, for as long as it lasts', async () => {
  await explore(FEW, async ({ nodes: [a, b], faults, clock }) => {
    await a.map('seats', CP).set('1a', 'alice')
    faults.partition(['a'], { noticed: true })
    for (const span of [0, '11s', '1h'] as const) {
      if (span !== 0) await clock.advance(span)
      const before = Date.now()
      expect(await endOf(a.map('seats', CP).set('1a', 'eve'))).toBe('QUORATE_UNAVAILABLE none')
      expect(Date.now() - before).toBeLessThan(5)
      await b.map('seats', CP).set('1a', 'bob')
    }
    await faults.heal()
    expect(await a.map('seats', CP).get('1a')).toBe('bob')
  })
})

test('a silent partition: the first write times out, and a later one is refused', async () => {
  await explore(FEW, async ({ nodes: [a], faults }) => {
    const seats = a.map('seats', CP)
    await seats.set('1a', 'alice')
    faults.partition(['a'], ['b', 'c'])
    expect(await endOf(seats.set('1a', 'eve'))).toBe('QUORATE_TIMEOUT none')
    expect(await endOf(seats.set('1a', 'eve'))).toBe('QUORATE_UNAVAILABLE none')
  })
})

test('a cut and a slow link: have one direction, add up, and end with heal', async () => {
  await explore(FEW, async ({ nodes: [a, b], faults, clock }) => {
    faults.cut({ from: 'a', to: 'b' })
    faults.slow({ from: 'a', to: 'c', delayMs: 300 })
    await clock.advance('3s')
    expect([a.status().replicas['b']?.state, b.status().replicas['a']?.state]).toEqual(['one-way', 'unreachable'])
    const before = Date.now()
    await a.map('notes').set('k', 1)
    expect(Date.now() - before).toBeGreaterThanOrEqual(300)
    await faults.heal()
    expect(await a.map('notes').get('k', { level: 'all' })).toBe(1)
  })
})

test('a pause: stops the timers of the service on that node, and its lock goes to another', async () => {
  await explore(FEW, async ({ nodes: [a, b], faults, clock }) => {
    let woke = false
    const held = endOf(a.withLock('l', () => sleep(2_000).then(() => (woke = true))))
    await clock.advance('1s')
    faults.pause('a')
    await clock.advance('1m')
    await b.withLock('l', () => {})
    expect(woke).toBe(false)
    faults.resume('a')
    expect([await held, woke]).toEqual(['QUORATE_FENCED unknown', true])
  })
})

test('a kill: ends calls and code of the process; after a restart handles work, over the same disk', async () => {
  await explore({ replicas: 1, runs: 3 }, async ({ nodes: [a], faults, clock }) => {
    const notes = a.map('notes', CP)
    const seen: string[] = []
    await notes.set('k', 'kept')
    await a.onStart(() => void seen.push('started'))
    const code = endOf(a.run(() => sleep(100).finally(() => seen.push('went on'))))
    const call = endOf(notes.set('other', 1))
    faults.kill('a')
    expect([await code, await call]).toEqual(['QUORATE_UNAVAILABLE unknown', 'QUORATE_UNAVAILABLE unknown'])
    expect(await endOf(notes.get('k'))).toBe('QUORATE_UNAVAILABLE none')
    expect(await endOf(notes.keys().next())).toBe('QUORATE_UNAVAILABLE none')
    await faults.restart('a')
    await clock.advance('1s')
    expect([await notes.get('k'), seen, a instanceof Node]).toEqual(['kept', ['started', 'started'], true])
  })
})

test('faults by the seed: are of every kind, end with the work, and lose no acknowledged update', async () => {
  const told = new Set<string>()
  for (let seed = 1; seed <= 25; seed++) {
    const explored = explore(
      { seed: `${seed}:${Array.from({ length: 40 }, (_, at) => at + 1).join()}` },
      async ({ nodes, faults }) => {
        const ends: string[] = []
        const add = async (node: Node): Promise<void> => {
          const counts = node.map<number>('counts', CP)
          for (let at = 0; at < 4; at++) ends.push(await endOf(counts.update('k', (count = 0) => count + 1)))
        }
        await faults.during(() => Promise.all(nodes.map(add)))
        for (const node of nodes) {
          const count = (await node.map<number>('counts', CP).get('k')) ?? 0
          expect(count).toBeGreaterThanOrEqual(ends.filter((end) => end === 'ok').length)
          expect(count).toBeLessThanOrEqual(ends.filter((end) => !end.endsWith('none')).length)
        }
        throw new Error('tell the faults')
      },
    )
    const message = await explored.then(String, (error: Error) => error.message)
    expect(message).toMatch(/^tell the faults/)
    for (const [, kind = ''] of message.matchAll(/#\d+ .*?(paused|killed|partition|cut|slow)/g)) told.add(kind)
  }
  expect([...told].toSorted()).toEqual(['cut', 'killed', 'partition', 'paused', 'slow'])
})

test.for<readonly [(faults: Faults) => unknown, RegExp]>([
  [(faults) => faults.pause('z'), /there is no node "z": use a, b, c/],
  [(faults) => faults.resume('a'), /node a is running, and has to be paused/],
  [(faults) => faults.restart('a'), /node a is running, and has to be killed/],
  [(faults) => faults.partition(['a', 'b', 'c']), /needs two sides/],
  [(faults) => faults.partition(['a'], ['a', 'b']), /each node on one of them/],
  [(faults) => faults.partition('a' as never), /a group is "a"/],
  [(faults) => faults.partition(['a'], { notice: true } as never), /"notice" is not an option/],
  [(faults) => faults.cut({ from: 'a', to: 'a' }), /both a/],
  [(faults) => faults.cut(undefined as never), /give an object/],
  [(faults) => faults.slow({ from: 'a', to: 'b', delayMs: -1 }), /delayMs is -1/],
  [(faults) => faults.during(5 as never), /the work is 5/],
])('an invalid fault %#: gives QUORATE_INVALID_OPTION', async ([call, message]) => {
  await explore({ runs: 1 }, async ({ faults }) => {
    const error = await (async () => call(faults))().catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION', message: expect.stringMatching(message) as unknown })
  })
})
