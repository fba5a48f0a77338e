/** Calls that share their messages or leave out values give the same results as those that do not. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MapOptions, QuorateError } from '../../../src/index.ts'
import { inRack } from '../../support/rack.ts'

const numbers = (length: number, from = 0): number[] => Array.from({ length }, (_, at) => from + at)

test('a burst of changes of one set and one map of fields: has the effect of its order', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const set = rack.node('a').map<number>('sets', { type: 'set' })
    const fields = rack.node('a').map<number>('fields', { type: 'map' })
    await Promise.all([set.add('k', -1), fields.set('k', 'first', -1)])
    const [inSet, inFields] = [new Set([-1]), new Map([['first', -1]])]
    const changes = numbers(900).flatMap((at) => {
      const [element, adds] = [(at * 7) % 101, Math.floor(at / 60) % 3 !== 1]
      if (adds) inSet.add(element)
      else inSet.delete(element)
      if (adds) inFields.set(`${element}`, at)
      else inFields.delete(`${element}`)
      return adds
        ? [set.add('k', element), fields.set('k', `${element}`, at)]
        : [set.remove('k', element), fields.remove('k', `${element}`)]
    })
    await Promise.all(changes)
    expect(await rack.node('b').map('sets', { type: 'set' }).get('k')).toEqual(inSet)
    expect(await rack.node('b').map('fields', { type: 'map' }).get('k')).toEqual(Object.fromEntries(inFields))
  }))

test('additions and removals in turn, as the first calls of a handle: share their writes', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const set = rack.node('a').map<number>('sets', { type: 'set' })
    const other = rack.node('b').map<number>('sets', { type: 'set' })
    await Promise.all(numbers(500).map((at) => other.add('k', at)))
    const before = rack.sentBytes
    await Promise.all(numbers(500).flatMap((at) => [set.add('k', 500 + at), set.remove('k', at)]))
    // A write for each change would send the set 1,000 times.
    expect(rack.sentBytes - before).toBeLessThan(1_000_000)
    expect(await other.get('k')).toEqual(new Set(numbers(500, 500)))
  }))

test('many changes of two fields, also as the first calls of a handle: are folded, and do not wait in turn', () =>
  inRack({}, async (rack) => {
    rack.spread(20)
    await rack.named('abc')
    const fields = rack.node('a').map<number>('fields', { type: 'map' })
    for (const key of ['first', 'second']) {
      const beganAtMs = performance.now()
      await Promise.all(numbers(200).flatMap((at) => [fields.set(key, 'x', at), fields.set(key, 'y', at)]))
      expect(performance.now() - beganAtMs).toBeLessThan(20 * 20)
      expect(await fields.get(key)).toEqual({ x: 199, y: 199 })
    }
  }))

test('many clears at once: share the calls that a store may have in flight', () =>
  inRack({ inFlightMax: 2_048 }, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map<number>('cache')
    for (const part of numbers(6)) await map.setMany(numbers(1_500).map((at) => [`${part}/${at}`, at]))
    const cleared = await Promise.all(numbers(6).map((part) => map.clear({ prefix: `${part}/` })))
    expect(cleared).toEqual(numbers(6).map(() => 1_500))
  }))

test('additions that together exceed the size of a value: only those fail that do not fit', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const set = rack.node('a').map<string>('sets', { type: 'set' })
    await set.add('k', 'x'.repeat(2 ** 20 - 20_000))
    const added = ['first', 'a', 'y'.repeat(30_000), 'b'].map((value) =>
      set.add('k', value).then(
        () => 'ok',
        ({ code }: QuorateError) => code,
      ),
    )
    expect(await Promise.all(added)).toEqual(['ok', 'ok', 'QUORATE_LIMIT', 'ok'])
    expect((await set.get('k')).size).toBe(4)
  }))

test('additions just before a drain: are stored', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const set = rack.node('a').map<number>('sets', { type: 'set' })
    await set.add('k', -1)
    const added = rack.machine('a').run(() => Promise.all(numbers(20).map((at) => set.add('k', at))))
    await Promise.all([rack.stop('a'), added])
    expect((await rack.node('b').map('sets', { type: 'set' }).get('k')).size).toBe(21)
  }))

test.for<MapOptions>([{}, { conflicts: 'lww' }, { mode: 'cp' }])(
  'has of a client in %j: fetches no value, and repairs with the whole one',
  (options) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      const [old, value] = ['o', 'n'].map((letter) => letter.repeat(200_000))
      const writer = rack.node('a').map('files', options)
      const client = (await rack.client('f', 'abc')).map('files', options)
      await writer.set('file', old)
      await sleep(15_000)
      await client.get('file')
      const before = rack.sentBytes
      expect([await client.has('file'), await client.has('none')]).toEqual([true, false])
      expect(rack.sentBytes - before).toBeLessThan(10_000)
      for (const at of numbers(12)) {
        // Each write ends before the last replica has it, so the replicas that the client asks can differ.
        rack.delay('ab', 'c', 300)
        await writer.set(`new ${at}`, value)
        if (at === 0) rack.cutLink('b', 'f')
        expect(await client.has(`new ${at}`)).toBe(true)
        expect(await rack.node('c').map('files', options).get(`new ${at}`)).toBe(value)
      }
    }),
)

test('a slow reader of many keys: gets no value that was replaced long before', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map<string>('flags')
    const fill = (value: string): Promise<unknown> => map.setMany(numbers(600, 1_000).map((at) => [`${at}`, value]))
    await fill('old')
    const values: unknown[] = []
    for await (const { value } of map.watch()) {
      if (values.push(value) === 600) break
      if (values.length === 20) await fill('new').then(() => sleep(500))
    }
    expect(values.filter((value) => value === 'old').length).toBeLessThan(40)
  }))
