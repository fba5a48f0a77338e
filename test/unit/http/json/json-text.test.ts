/**
 * Values that JSON has no word for are shown all the same.
 */
import { expect, test } from 'vitest'
import { jsonText, valueText } from '../../../../src/http/json/json-text.ts'
import { serveCluster } from '../../../support/http.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

test.for([
  ['a big integer', 2n ** 80n, '"1208925819614629174706176"'],
  ['bytes', new Uint8Array([1, 2, 255]), '"AQL/"'],
  ['a buffer, which spells itself out', Buffer.from('hi'), '"aGk="'],
  ['a set', new Set(['a', 1]), '["a",1]'],
  ['a map', new Map([['a', 1]]), '{"a":1}'],
  ['a date', new Date(0), '"1970-01-01T00:00:00.000Z"'],
  ['what is in them', { list: [1n, new Set([new Uint8Array([0])])] }, '{"list":["1",["AA=="]]}'],
  ['a map by number', new Map([[1, 'a']]), '{"1":"a"}'],
  ['a map by date', new Map([[new Date(0), 1]]), '[["1970-01-01T00:00:00.000Z",1]]'],
  [
    'a map whose keys look alike',
    new Map<unknown, unknown>([
      [1, 'a'],
      ['1', 'b'],
    ]),
    '[[1,"a"],["1","b"]]',
  ],
  ['a typed array', new BigInt64Array([1n, -2n]), '["1","-2"]'],
  ['a buffer of any kind', [new ArrayBuffer(1), new DataView(new ArrayBuffer(1))], '["AA==","AA=="]'],
  ['an error', new TypeError('no'), '{"name":"TypeError","message":"no"}'],
  ['an expression', /a/g, '"/a/g"'],
  ['nothing', undefined, 'null'],
  ['plain data', { a: [null, true, 'x'] }, '{"a":[null,true,"x"]}'],
] as const)('jsonText: %s', ([, value, text]) => {
  expect(jsonText(value)).toBe(text)
})

test('valueText: numbers that JSON has no word for are told apart', () => {
  const values = [NaN, Infinity, -Infinity, 1, new Float64Array([NaN])]
  expect(valueText(values)).toBe('["NaN","Infinity","-Infinity",1,["NaN"]]')
  expect(jsonText(values)).toBe('[null,null,null,1,[null]]')
})

test('jsonText: over HTTP, a value that an application stored as more than JSON is shown', async () => {
  const { cluster, http, close } = await serveCluster()
  try {
    await cluster.store.keyspace('rich').put('x', { big: 7n, bytes: new Uint8Array([1]) })
    const response = await fetch(`${http.url}/kv/rich/x`)
    expect(await response.json()).toMatchObject({ value: { big: '7', bytes: 'AQ==' } })
    const scan = await fetch(`${http.url}/kv/rich`)
    expect(await scan.json()).toMatchObject({ entries: [{ key: 'x', value: { big: '7' } }] })
  } finally {
    await close()
  }
})
