/**
 * Files of JSON: those of `quorate export` and of other programs and stores.
 */
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { JsonLines } from '../../../../src/cli/transfer/json-lines.ts'
import { read } from '../../../support/transfer-files.ts'

const base64 = (bytes: string | Uint8Array): string => Buffer.from(bytes).toString('base64')

test('values of every kind: written as lines, they are read back equal', async () => {
  const values = {
    a: ['milk', null, { b: 1.5 }],
    b: new Map<unknown, unknown>([[1, new Set(['x'])]]),
    c: -0,
    d: [undefined, NaN],
    e: Buffer.from([255]),
    f: 12345678901234567890n,
    g: new Date(5),
    h: { __proto__: null, x: 1 },
  }
  const lines = new JsonLines()
  const text = Object.entries(values).map(([key, value]) =>
    lines.add(key, [{ value, deleted: false, expiresAt: undefined }]),
  )
  expect(text[0]).toBe('{"key":"a","value":["milk",null,{"b":1.5}]}\n')
  expect((await read(text.join(''))).entries).toStrictEqual(values)
})

test('etcdctl get -w json: keys and values are decoded, and bytes stay bytes', async () => {
  const kvs = [
    { key: base64('foo'), create_revision: 2, mod_revision: 3, version: 1, value: base64('bär') },
    { key: base64('a/b'), value: base64(Uint8Array.of(255)) },
    { key: base64('empty') },
  ]
  const header = '"header":{"cluster_id":14841639068965178418,"revision":13}'
  const text = `{${header},"kvs":${JSON.stringify(kvs)},"count":3}\n`
  const entries = { foo: 'bär', 'a/b': Buffer.from([255]), empty: '' }
  expect(await read(text)).toMatchObject({ entries, problem: undefined })
  const spaced = JSON.stringify({ kvs }, undefined, 2)
  expect(await read(spaced)).toMatchObject({ entries, lines: [3, 10, 14], problem: undefined })
  const cut = await read(text.slice(0, text.indexOf('"version"')))
  expect(cut.problem).toMatch(/^line 1: the file ends before its JSON does/)
  expect((await read(`{"kvs":[{"key":"${base64(Uint8Array.of(255))}"}]}`)).notes).toEqual([
    '1 from line 1: keys that are not UTF-8',
  ])
})

test('consul kv export: keys are texts, values are decoded', async () => {
  const pairs = [
    { key: 'a}"', flags: 0, value: base64('1') },
    { key: 'b', flags: 0, value: '' },
  ]
  const text = JSON.stringify(pairs, undefined, '\t').replace('"flags": 0', '"flags": 18446744073709551615')
  expect(await read(text)).toMatchObject({ entries: { 'a}"': '1', b: '' }, lines: [2, 7], problem: undefined })
  expect((await read(text.replace(base64('1'), 'x'))).problem).toMatch(
    /^line 2: no entry as consul kv export writes it/,
  )
})

test('an export of DynamoDB: attributes become values, under the keys of the table', async () => {
  const item = {
    Id: { N: '103' },
    Lang: { S: 'de' },
    Big: { N: '12345678901234567890' },
    Tags: { SS: ['a'] },
    Raw: { B: base64(Uint8Array.of(255)) },
    More: { M: { list: { L: [{ BOOL: false }, { NULL: true }, { N: '-1.5' }] } } },
  }
  const file = gzipSync(`${JSON.stringify({ Item: item })}\n`)
  const value = {
    Id: 103,
    Lang: 'de',
    Big: 12345678901234567890n,
    Tags: new Set(['a']),
    Raw: Buffer.from([255]),
    More: { list: [false, null, -1.5] },
  }
  // Concatenated files are one.
  const both = Buffer.concat([file, gzipSync('{"Item":{"Id":{"N":"9"}}}\n')])
  expect(await read(both, { key: ['Id'] })).toEqual({
    entries: { 103: value, 9: { Id: 9 } },
    lines: [1, 2],
    problem: undefined,
  })
  expect((await read(file, { key: ['Id', 'Lang'] })).entries).toEqual({ '103/de': value })
  expect((await read(file)).problem).toMatch(/^line 1: name the partition key.*Id, Lang/)
  expect((await read('{"Item":{"Id":{"X":"9"}}}', { key: ['Id'] })).problem).toMatch(/^line 1: no item.*"X"/)
})

test('objects of other programs, in lines or a list: are whole values under the field that --key names', async () => {
  const entries = { 7: { id: 7, a: 'x' } }
  for (const text of ['{"id":7,"a":"x"}\n', '[{"id":7,"a":"x"}]']) {
    expect((await read(text, { key: ['id'] })).entries, text).toEqual(entries)
  }
})

const LINE = '{"key":"a","value":1}\n'

test.each<readonly [string, string | Uint8Array, RegExp]>([
  ['a line that is cut off', `${LINE}\n{"key":"b","va`, /^line 3: the file ends in the middle/],
  ['a line that is no JSON', `${LINE}{"key":b}\n${LINE}`, /^line 2: no valid JSON/],
  [
    'a number with more digits than a double has',
    `${LINE}{"key":"b","value":12345678901234567890}\n`,
    /^line 2: .*digits/,
  ],
  [
    'a compressed file that is cut off',
    gzipSync(LINE.repeat(100)).subarray(0, 30),
    /^line \d+: the compressed file is cut/,
  ],
  ['an unknown field', `${LINE}{"key":"b","value":1,"owner":5}\n`, /^line 2: unknown field "owner"/],
  ['no value', `${LINE}{"key":"b"}\n`, /^line 2: "value" is missing/],
  ['no key', `${LINE}{"id":"b"}\n`, /^line 2: "key" is missing.*found: id/],
  ['a time that is none', `${LINE}{"key":"b","value":1,"expiresAt":"soon"}\n`, /^line 2: "expiresAt" is "soon"/],
])('%s: what comes before is read, and line and cause are named', async (name, content, problem) => {
  const found = await read(content)
  expect(found.problem).toMatch(problem)
  if (!name.includes('compressed')) expect(found.entries).toEqual({ a: 1 })
})

test.for([
  ['header', '{"header":{"revision":1},"id":"a"}', { header: { revision: 1 }, id: 'a' }],
  ['Item', '{"Item":"Pencil","id":"a"}', { Item: 'Pencil', id: 'a' }],
  ['key, before flags', '[{"key":"k","flags":1,"id":"a"}]', { key: 'k', flags: 1, id: 'a' }],
] as const)('objects whose first field is %s: are whole values', async ([, text, value]) => {
  expect(await read(text, { key: ['id'] })).toEqual({ entries: { a: value }, lines: [1], problem: undefined })
})

test.for([
  ['{"header":{"revision":1},"id":"a"}', /^line 1: no answer of etcdctl .*"id"/],
  ['[{"key":"a","flags":0,"value":""},\n{"key":"b","flags":0,"value":"","owner":1}]', /^line 2: unknown field "owner"/],
  ['[{"key":"a","value":1}\n{"key":"b","value":1}]', /^line 2: no valid JSON/],
  ['[{"key":"a","value":[1 2]}]', /^line 1: no valid JSON/],
  ['[\n{"key":"a","value":12345678901234567890}]', /^line 2: .*digits/],
  [`[\n{"key":"a","value":"${'x'.repeat(2 ** 21)}`, /^line 2: the entry .* more than 1048576 characters/],
  [`${LINE}{"key":"a","value":"${'x'.repeat(2 ** 23)}`, /^line 2: the line .* more than 4194304 characters/],
] as const)('a file that only begins like a format (%#): is refused', async ([text, problem]) => {
  expect((await read(text)).problem).toMatch(problem)
})

test.for([
  ['[1,\n{"key":"a","value":"b"},[2],null]', ['3 from line 1: elements that are not objects']],
  ['[{"key":"a","flags":7,"value":"Yg=="}]', ['1 from line 1: flags of Consul']],
  [
    '{"kvs":[{"key":"YQ==","value":"Yg=="},{"key":"Yg==","lease":2868127417790673418}],"more":true}',
    [
      '1 from line 1: keys with a lease, whose end is not in the file: copy the keys of the running etcd with examples/migrate/etcd.mjs',
      '1 from line 1: the keys of etcd beyond the --limit with which the file was made',
    ],
  ],
] as const)('what is left out of %s: is counted', async ([text, notes]) => {
  expect(await read(text)).toMatchObject({ entries: { a: 'b' }, notes, problem: undefined })
})

test('a file without a byte is an empty export, and one of blanks is refused', async () => {
  expect(await read('')).toEqual({ entries: {}, lines: [], problem: undefined })
  expect((await read(`${'\n'.repeat(300_000)}${LINE}`)).entries).toEqual({ a: 1 })
  expect((await read('\n \n')).problem).toMatch(/is empty$/)
})

test('texts in a list: stay as they are, a byte-order mark and half a character among them', async () => {
  const entries = { '\uFEFFa': '\uFEFF', a: 'x\uFEFF\n\uFEFF', b: `${'é'.repeat(32_768)}\uFEFF`, c: '\uD800' }
  const text = JSON.stringify(Object.entries(entries).map(([key, value]) => ({ key, value })))
  expect((await read(text)).entries).toEqual(entries)
})

const PEOPLE = [
  { key: 'a', value: { name: 'Zoë\n', tags: ['x', { deep: [] }] } },
  { key: 'b', value: 2 },
]

test.for<[string, string, readonly number[]]>([
  ['two spaces', PEOPLE.map((entry) => JSON.stringify(entry, undefined, 2)).join('\n'), [1, 13]],
  [
    'tabs, on Windows',
    `\uFEFF${PEOPLE.map((entry) => JSON.stringify(entry, undefined, '\t')).join('\n\n')}\n`.replaceAll('\n', '\r\n'),
    [1, 14],
  ],
  ['only the second', `${JSON.stringify(PEOPLE[0])}\n${JSON.stringify(PEOPLE[1], undefined, 1)}`, [1, 2]],
])(
  'objects that follow each other, indented by %s: are imported, each with its first line',
  async ([, text, lines]) => {
    expect(await read(text)).toEqual({ entries: { a: PEOPLE[0]?.value, b: 2 }, lines, problem: undefined })
    expect((await read(text, { key: ['key'] })).entries).toEqual({ a: PEOPLE[0], b: PEOPLE[1] })
  },
)

test.for([
  ['{\n  "key": "b",\n  "value": [', /^line 7: the file ends before its JSON does/],
  ['{\n  "key": "b"\n  "value": 2\n}', /^line 5: no valid JSON/],
  ['{\n  "key": "b",\n  "value": 12345678901234567890\n}', /^line 5: .*12345678901234567890/],
] as const)(
  'an indented object, and then %j: the first is imported, and the fault is named',
  async ([rest, problem]) => {
    const found = await read(`{\n  "key": "a",\n  "value": 1\n}\n${rest}`)
    expect(found.entries).toEqual({ a: 1 })
    expect(found.problem).toMatch(problem)
  },
)

test.for([
  ['PK\u0003\u0004\u0014\0\u0006\0', /is a ZIP archive, or a spreadsheet such as \.xlsx.*save it as CSV$/],
  ['\u00d0\u00cf\u0011\u00e0\u00a1\u00b1\u001a\u00e1', /such as \.xls: save it as CSV$/],
  ['SQLite format 3\0', /is a database of SQLite/],
  ['(\u00b5/\u00fd', /is compressed with zstd/],
] as const)('a file that begins with %j: is named for what it is, also with an encoding', async ([head, problem]) => {
  const bytes = Buffer.from(`${head}\u00ff\u00fe,\n`.repeat(4), 'latin1')
  for (const options of [{}, { encoding: 'windows-1252' }])
    expect((await read(bytes, options)).problem).toMatch(problem)
})
