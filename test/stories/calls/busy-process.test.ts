/**
 * A program that makes calls between pieces of synchronous work. Each call has the present time, and the whole loop counts as a
 * pause of the process. Its machine is paused meanwhile, so the calls are all that runs on it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { MapOptions, QuorateError, Store } from '../../../src/index.ts'
import { inRack, KEYS, type Rack } from '../../support/rack.ts'

const MAPS: readonly MapOptions<number>[] = [{}, { conflicts: 'lww' }, { mode: 'cp' }, { mode: 'cp', leader: true }]
const PATIENT = { timeoutMs: 60_000 }

/** The process that is busy. */
interface Busy {
  readonly store: Store
  readonly rack: Rack
  /** Makes each call after `workMs` of work, all in one turn of the event loop. Gives their results, or the codes of their errors. */
  readonly loop: (workMs: number, calls: readonly (() => Promise<unknown>)[]) => Promise<unknown[]>
}

function asBusy(name: 'a' | 'f', options: MapOptions<number>, story: (busy: Busy) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    await rack.named('abc')
    const store = name === 'a' ? rack.node('a') : await rack.client(name, 'abc')
    const machine = rack.machine(name)
    await store.map('m', options).setMany(KEYS.map((key) => [key, 0]))
    await sleep(5_000)
    const loop: Busy['loop'] = async (workMs, calls) => {
      const results: Promise<unknown>[] = []
      machine.pause()
      for (const call of calls) {
        await sleep(workMs)
        results.push(machine.run(call).catch(({ code }: QuorateError) => code))
      }
      machine.resume()
      return Promise.all(results)
    }
    await story({ store, rack, loop })
  })
}

describe.for([
  ['a replica', 'a'],
  ['a client', 'f'],
] as const)('%s', ([, name]) => {
  test.for(MAPS)('a later call has its whole time to live: %j', (options) =>
    asBusy(name, options, async ({ store, loop }) => {
      const map = store.map('m', options)
      await loop(1_500, [() => map.get('other'), () => map.set('k', 1, { ttlMs: 1_000 })])
      await sleep(500)
      expect(await map.get('k')).toBe(1)
      await sleep(600)
      expect(await map.get('k')).toBeUndefined()
    }),
  )

  test.for(MAPS)('a later call has its whole timeout, and an earlier one has used up its own: %j', (options) =>
    asBusy(name, options, async ({ store, loop }) => {
      const map = store.map('m', options)
      const calls = ['early', 'late'].map((key) => () => map.set(key, 1, { timeoutMs: 1_000 }).then(() => 'ok'))
      expect(await loop(1_200, calls)).toEqual(['QUORATE_TIMEOUT', 'ok'])
    }),
  )

  // The other processes close the links of one that is silent for 10 s.
  test.for(MAPS.flatMap((options) => [120, 400, 800].map((workMs) => ({ ...options, workMs }))))(
    'no call of a long loop finds a healthy replica unreachable: %j',
    ({ workMs, ...options }) =>
      asBusy(name, options, async ({ store, loop }) => {
        const map = store.map('m', options)
        const calls = KEYS.map(
          (key, at) => () => (at % 2 ? map.get(key, PATIENT) : map.set(key, 1, PATIENT).then(() => 0)),
        )
        expect(await loop(workMs, calls)).toEqual(KEYS.map(() => 0))
      }),
  )

  test.for([120, 400])('updates at the level one add up with those of another process, after %i ms each', (workMs) =>
    asBusy(name, {}, async ({ store, rack, loop }) => {
      const [busy, other] = [store.map<number>('m'), rack.node('b').map<number>('m')]
      const plusOne = (count = 0): number => count + 1
      const calls = KEYS.map((key) => () => busy.update(key, plusOne, { ...PATIENT, level: 'one' }))
      await Promise.all([loop(workMs, calls), ...KEYS.map((key) => other.update(key, plusOne))])
      await sleep(5_000)
      expect([...(await other.getMany(KEYS)).values()]).toEqual(KEYS.map(() => 2))
    }),
  )
})

test('a write at the level one wins over one that another process has made earlier in the loop', () =>
  asBusy('a', { conflicts: 'lww' }, async ({ store, rack, loop }) => {
    const busy = store.map('m', { conflicts: 'lww' })
    const other = rack.node('b').map('m', { conflicts: 'lww' })
    const earlier = sleep(400).then(() => other.set('k', 'earlier', { level: 'one' }))
    await loop(300, [() => busy.get('other'), () => busy.set('k', 'later', { level: 'one' })])
    await earlier
    expect(await other.get('k', { level: 'all' })).toBe('later')
  }))

test('the first reads of a map outlast the new connections of a long loop', () =>
  asBusy('f', {}, async ({ store, loop }) => {
    const calls = KEYS.map((key) => () => store.map('new').get(key, PATIENT))
    expect(await loop(600, calls)).toEqual(KEYS.map(() => undefined))
  }))
