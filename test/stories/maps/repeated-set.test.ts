/** A map repeats a set whose coordinating replica has stopped, and the first attempt turns up later. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, type QuorateError, type ReplicatedMap } from '../../../src/index.ts'
import { inRack, KEYS, urlOf, type Rack } from '../../support/rack.ts'

type Carts = ReplicatedMap<string[]>

const WITH_RESOLVE = { resolve: (siblings: string[][]): string[] => siblings.flat() }
const HANDLES = [
  ['with resolve', WITH_RESOLVE],
  ['without resolve', {}],
] as const

function withClient(options: object, story: (rack: Rack, carts: Carts) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(2_000)
    const client = await rack.machine('f').run(() => connect({ replicas: { a: urlOf('a') } }))
    const carts = client.map<string[]>('carts', options)
    await carts.set('first', [])
    await rack.machine('f').run(() => story(rack, carts))
  })
}

test.for(HANDLES.flatMap((handle) => (['set', 'delete'] as const).map((verb) => [verb, ...handle] as const)))(
  'a first request to %s, %s, arrives after later sets: undoes none of them',
  ([verb, , options]) =>
    withClient(options, async (rack, carts) => {
      const deliver = rack.holdBack('f', 'c')
      const first = Promise.all(KEYS.map((key) => (verb === 'set' ? carts.set(key, ['milk']) : carts.delete(key))))
      await sleep(5)
      rack.resetConnections('f', 'c')
      await first
      const other = rack.node('a').map<string[]>('carts', options)
      await Promise.all(KEYS.map((key) => other.set(key, ['tea'], { level: 'all' })))
      expect(deliver()).toBeGreaterThan(0)
      await sleep(20_000)
      expect([...(await other.getMany(KEYS, { level: 'all' })).values()]).toEqual(KEYS.map(() => ['tea']))
    }),
)

test.for(HANDLES)('a first copy %s returns with its replica: no replica keeps it', ([, options]) =>
  withClient(options, async (rack, carts) => {
    rack.machine('c').disk.flushMs = 20
    rack.delay('c', 'f', 100)
    setTimeout(() => rack.crash('c'), 60)
    await Promise.all(KEYS.map((key) => carts.set(key, ['milk'])))
    rack.heal()
    await rack.named('c', 'abc')
    await sleep(20_000)
    for (const name of 'abc')
      expect(KEYS.map((key) => rack.node(name).copy('carts', key)?.values)).toEqual(KEYS.map(() => [['milk']]))
  }),
)

test('a repetition with resolve that cannot end: does not invite a retry', () =>
  withClient(WITH_RESOLVE, async (rack, carts) => {
    for (const name of 'abc') rack.machine(name).disk.flushMs = 20
    setTimeout(() => rack.crash('bc'), 10)
    const errors = await Promise.all(KEYS.map((key) => carts.set(key, ['milk']).catch((error: QuorateError) => error)))
    const inDoubt = (errors as QuorateError[]).filter(({ outcome }) => outcome !== 'none')
    expect(new Set(inDoubt.map(({ retry }) => retry))).toEqual(new Set(['no']))
  }))

test.for(HANDLES)('sets of one key %s meet 120 crashes: its context stops growing', ([, options]) =>
  withClient(options, async (rack, carts) => {
    const errors: QuorateError[] = []
    for (let round = 0; round < 120; round++) {
      const name = 'abc'[round % 3] as string
      setTimeout(() => rack.crash(name), 1.2)
      await carts.set('alice', ['milk']).catch((error: QuorateError) => errors.push(error))
      await sleep(10)
      await rack.named(name, 'abc')
      await sleep(3_000)
    }
    const { context } = await rack.node('a').keyspace('carts').get('alice')
    expect(context.length).toBeGreaterThan(600)
    expect(context.length).toBeLessThan(1_000)
    expect(new Set(errors.map(({ retry }) => retry))).toEqual(new Set(options === WITH_RESOLVE ? ['no'] : []))
  }),
)
