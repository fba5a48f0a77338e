/**
 * Values of every kind on real replicas: a value comes back as it was, by the library and over HTTP, or it is refused
 * with a code; and one that cannot be read any more is a matter of its own key.
 */
import { inspect, isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { Packr } from 'msgpackr'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { startHttp, type HttpSide } from '../../../src/http/http-server.ts'
import { startLocalCluster, type CpKeyspace, type LocalCluster } from '../../../src/index.ts'
import { holds } from '../../support/property.ts'
import { ask } from '../../support/http.ts'

/** Bytes that take the place of a value, as another version of the library may have written them. */
class Raw {
  readonly bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }
}

vi.mock(import('../../../src/api/values/value-codec.ts'), async (original) => {
  const codec = await original()
  return {
    ...codec,
    encodeValue: (value, bytesMax) => (value instanceof Raw ? value.bytes : codec.encodeValue(value, bytesMax)),
  }
})

/** A Map by date, as it was stored before: no reader could ever make anything of it. */
const unreadable = new Raw(new Packr({ useRecords: false, moreTypes: true }).pack(new Map([[new Date(0), 1.19]])))

let cluster: LocalCluster
let http: HttpSide

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3, timeoutMs: 20_000 })
  http = await startHttp({ store: cluster.node('a') })
})

afterAll(async () => {
  await http.close()
  await cluster.close()
})

/** What fast-check draws, the same in every run. */
async function drawn<T>(arbitrary: fc.Arbitrary<T>, numRuns: number): Promise<Map<string, T>> {
  const values = new Map<string, T>()
  await holds(
    fc.property(arbitrary, (value) => void values.set(`k${values.size}`, value)),
    { numRuns },
  )
  return values
}

const ANYTHING = fc.anything({
  maxDepth: 3,
  withBigInt: true,
  withBoxedValues: true,
  withDate: true,
  withMap: true,
  withNullPrototype: true,
  withObjectString: true,
  withSet: true,
  withSparseArray: true,
  withTypedArray: true,
})

test('anything, by the library: comes back as it was or is refused, and HTTP can show it', async () => {
  const values = await drawn(ANYTHING, 400)
  const anything = cluster.store.keyspace('anything')
  const { results: puts, errors } = await anything.putMany(values)
  expect(puts.size).toBeGreaterThan(100)
  for (const { code } of errors.values()) expect(code).toBe('QUORATE_INVALID_OPTION')
  const { results } = await anything.getMany([...puts.keys()])
  for (const [key, entry] of results) {
    const value = values.get(key)
    expect(isDeepStrictEqual(entry.value, value), inspect(value, { depth: 9 })).toBe(true)
  }
  expect(results.size).toBe(puts.size)
  const { json } = await ask(`${http.url}/kv/anything?limit=1000`)
  expect(json?.['entries']).toHaveLength(puts.size)
})

test('any JSON, over HTTP: comes back as it was or is refused', async () => {
  const numbers = fc.bigInt({ min: -(2n ** 70n), max: 2n ** 70n }).map((integer) => `{"id":${integer}}`)
  let refused = 0
  for (const [key, body] of await drawn(fc.oneof(fc.json(), numbers), 80)) {
    const url = `${http.url}/kv/json/${key}`
    const { status, json } = await ask(url, { method: 'PUT', body })
    if (status === 200) {
      const { text } = await ask(url)
      // Of minus zero JSON shows the zero.
      const shown = JSON.stringify(JSON.parse(body))
      expect(text).toContain(`"value":${shown},`)
      if (body.startsWith('{"id":')) expect(shown).toBe(body)
      continue
    }
    refused++
    expect(json).toMatchObject({ code: 'QUORATE_INVALID_OPTION', outcome: 'none' })
  }
  expect(refused).toBeGreaterThan(5)
})

test.for([
  ['an integer with too many digits', '{"id":369553424691494913}', 400],
  ['a field that is there twice', '{"a":1,"a":2}', 400],
  ['half of a surrogate pair', '["\\ud800"]', 400],
  ['half of a pair in a name', '{"\\udc00":1}', 400],
  ['10,000 levels', '['.repeat(10_000) + ']'.repeat(10_000), 400],
  ['a field __proto__', '{"__proto__":{"a":1}}', 200],
] as const)('over HTTP, %s: is taken whole, or refused', async ([, body, expected]) => {
  for (const mode of ['ap', 'cp']) {
    const url = `${http.url}/kv/${mode}/x`
    const { status } = await ask(`${url}?mode=${mode}`, { method: 'PUT', body })
    expect(status).toBe(expected)
    if (expected === 200) expect((await ask(url)).text).toContain(`"value":${body}`)
  }
})

describe('a value that cannot be decoded', () => {
  const told = { code: 'QUORATE_STORAGE', outcome: 'none' }

  test('of an AP keyspace: fails its own key, and no scan, list or page', async () => {
    const prices = cluster.store.keyspace('prices')
    await prices.putMany([
      ['a', 1],
      ['milk', unreadable],
      ['z', 2],
    ])
    const entry = await prices.get('milk')
    expect(() => entry.value).toThrow(expect.objectContaining(told))
    await expect(prices.update('milk', () => 2)).rejects.toMatchObject(told)
    const keys: string[] = []
    for await (const { key } of prices.scan()) keys.push(key)
    expect(keys).toEqual(['a', 'milk', 'z'])
    expect((await prices.getMany(keys)).results.get('z')?.value).toBe(2)
    expect(await ask(`${http.url}/kv/prices/milk`)).toMatchObject({ status: 500, json: told })
    const { json } = await ask(`${http.url}/kv/prices`)
    expect(json).toMatchObject({ entries: [{ value: 1 }, { key: 'milk', found: true, error: told }, { value: 2 }] })
    await prices.put('milk', 3, { context: entry.context })
    expect((await prices.get('milk')).value).toBe(3)
  })

  test('of a CP keyspace: fails its own key, and no scan, list or page', async () => {
    const prices: CpKeyspace = cluster.store.keyspace('registers', { mode: 'cp' })
    await prices.put('a', 1)
    await prices.put('milk', unreadable)
    await prices.put('z', 2)
    await expect(prices.get('milk')).rejects.toMatchObject(told)
    await expect(prices.update('milk', () => 2)).rejects.toMatchObject(told)
    await expect(prices.put('milk', 2, { ifRevision: 9 })).rejects.toMatchObject({ code: 'QUORATE_CONDITION_FAILED' })
    const { results, errors } = await prices.getMany(['a', 'milk', 'z'])
    expect([...results.keys()]).toEqual(['a', 'z'])
    expect(errors.get('milk')).toMatchObject(told)
    const seen = new Map<string, () => unknown>()
    for await (const { key, entry } of prices.scan()) seen.set(key, () => entry.value)
    expect([...seen.keys()]).toEqual(['a', 'milk', 'z'])
    expect(seen.get('milk')).toThrow(expect.objectContaining(told))
    expect(seen.get('z')?.()).toBe(2)
    expect(await ask(`${http.url}/kv/registers/milk`)).toMatchObject({ status: 500, json: told })
    const { json } = await ask(`${http.url}/kv/registers`)
    expect(json).toMatchObject({ entries: [{ value: 1 }, { key: 'milk', found: true, error: told }, { value: 2 }] })
    await prices.put('milk', 3)
    expect((await prices.get('milk')).value).toBe(3)
  })
})
