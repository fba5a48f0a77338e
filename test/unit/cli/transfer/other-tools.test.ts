/** Files as other tools write them: each gives what the clean file gives, or a message that names the cause. */
import { expect, test } from 'vitest'
import { read } from '../../../support/transfer-files.ts'

const ID = '65a1b2c3d4e5f60718293a40'
const REDIS = '{"db":0,"key":"s","ttl":3600,"type":"string","value":"x","size":1}\n'

test.for([
  ['titles in capitals', 'Key,Value\r\na,x\r\n', { a: 'x' }, undefined],
  ['an export of objects with a field Value', 'key,Value,*:json\na,x,\n', { a: { Value: 'x' } }, undefined],
  ['apostrophes of another program', "key,value\n'+49 30,'=x\n", { "'+49 30": "'=x" }, undefined],
  ['an export with the text \\N', 'key,value,*:json\na,\\N,\nkey,value,\n', { a: '\\N', key: 'value' }, undefined],
  [
    'a repeated header',
    'key,value\na,x\n\uFEFFkey,value\nb,y\n',
    { a: 'x', b: 'y' },
    /1 from line 3: rows that repeat/,
  ],
  ['a second header in another order', 'key,n,m\na,1,\nn,m,Key\n2,,b\n', { a: { n: '1' }, b: { n: '2' } }, /repeat/],
  ['\\N in quotes', 'key,n,m\n"\\N",,"\\N"\n', { '\\N': { m: '\\N' } }, undefined],
  ['two exports', 'key,n:number,*:json\na,1,\nkey,value,*:json\nb,y,\n', { a: { n: 1 }, b: 'y' }, /repeat/],
  ['one object', '{"alice":5,"bob":[1,{"c":"}"}]}\n', { alice: 5, bob: [1, { c: '}' }] }, /one object/],
  [
    'one indented object',
    '{\n  "a": null,\n  "b": {\n    "key": 1\n  }\n}\n',
    { a: null, b: { key: 1 } },
    /one object/,
  ],
] as const)('%s: is read as meant', async ([, text, entries, note]) => {
  const found = await read(text)
  expect([found.entries, found.problem]).toEqual([entries, undefined])
  expect(found.notes?.join('\n') ?? 'none').toMatch(note ?? /^none$/)
})

test('one object that is larger than any entry: is read in pieces', async () => {
  const entries = Object.fromEntries(Array.from({ length: 30_000 }, (_, at) => [`k${at}`, 'x'.repeat(50)]))
  const found = await read(JSON.stringify(entries))
  expect([found.lines.length, found.entries['k29999'], found.problem]).toEqual([30_000, 'x'.repeat(50), undefined])
})

test('--format object: takes an object with a field that is named key', async () => {
  expect(await read('{"key":"a","id":1}', { format: 'object' })).toMatchObject({ entries: { key: 'a', id: 1 } })
})

test('mongoexport in its canonical format: keeps an integer beyond 2^53', async () => {
  const line = `{"_id":{"$oid":"${ID}"},"n":{"$numberLong":"9007199254740993"}}\n`
  expect((await read(line, { key: ['_id'] })).entries).toEqual({
    [ID]: { _id: { $oid: ID }, n: { $numberLong: '9007199254740993' } },
  })
})

test.for([
  [{ $oid: ID }, ID],
  [{ $numberLong: '9007199254740993' }, '9007199254740993'],
  [{ $binary: { base64: 'ASNFZ4mrTe+BI0VniavN7w==', subType: '04' } }, '01234567-89ab-4def-8123-456789abcdef'],
] as const)('mongoexport with the id %j', async ([id, key]) => {
  const document = { _id: id, n: 1 }
  expect((await read(JSON.stringify(document), { key: ['_id'] })).entries).toEqual({ [key]: document })
})

test.for([
  ['lines of objects', `{"name":"${'x'.repeat(300_000)}"}\n{"name":"b"}\n`, /name it with --key/],
  ['JSON below a comment', '// May\n{"key":"a","value":1}', /no JSON, which begins in line 2/],
  ['one record', '{"name":"a","_id":1}', /--key _id/],
  ['a cut-off object', '{"a":1,"b":', /cut off/],
  ['redis-dump', REDIS, /dump of Redis: .*examples\/migrate\/redis.mjs/],
  ['redis-dump-load', '{"s":{"type":"string","value":"x","ttl":5}}', /dump of Redis/],
  ['commands of Redis', '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nx\r\n', /commands of Redis/],
  ['a snapshot of Redis', 'REDIS0011 and more bytes', /snapshot of Redis/],
  ['values with a ttl', '{"key":"a","value":1,"ttl":60}', /"ttl", which is not read as its expiry/],
  ['etcdctl without -w json', '/config/a\nx\n/config/b\ny\n', /-w json/],
  [
    'etcdctl through jq',
    '{"key":"YQ==","create_revision":2,"mod_revision":2,"value":"eA=="}',
    /base64: import the unchanged/,
  ],
  ['version 2 of etcd', '{"action":"get","node":{"dir":true}}', /version 2 of etcd/],
] as const)('%s: is refused with its cause, and nothing is read', async ([, text, problem]) => {
  expect(await read(text)).toMatchObject({ lines: [], problem: expect.stringMatching(problem) as string })
})

test('a dump of Redis with --key: is stored whole, with a note', async () => {
  expect((await read(REDIS, { key: ['key'] })).notes?.join()).toMatch(/stored whole.*dump of Redis/)
})

test.for([
  ['\\N', 'a\t\\N\n', { a: '' }, { a: '\\N' }],
  ['an escape', 'a\tx\\ny\\\\n\n', { a: 'x\ny\\n' }, { a: 'x\\ny\\\\n' }],
  ['a quoted cell', 'a\t"Heroes"\n', { a: '"Heroes"' }, { a: 'Heroes' }],
  ['quotes in two rows', 'a\t"open\nb\t27 inch"\n', { a: '"open', b: '27 inch"' }, { a: 'open\nb\t27 inch' }],
] as const)(
  'tabs and %s: the file is refused until a flag says whether it is a dump or CSV',
  async ([, rows, dump, csv]) => {
    const text = `key\tvalue\n${rows}`
    expect(await read(text)).toMatchObject({
      lines: [],
      problem: expect.stringMatching(/^line 2: .*--format csv.*--format dump/) as string,
    })
    expect((await read(text, { format: 'dump' })).entries).toEqual(dump)
    expect((await read(text, { format: 'csv' })).entries).toEqual(csv)
  },
)

test('mongoexport in its canonical format: gives the keys, numbers and dates of its default one', async () => {
  const canonical = {
    _id: { $date: { $numberLong: '1577836800500' } },
    n: [{ $numberInt: '1' }, { $numberDouble: '2.5' }],
    at: { $date: { $numberLong: '1577836800000' } },
  }
  const relaxed = { _id: { $date: '2020-01-01T00:00:00.5Z' }, n: [1, 2.5], at: { $date: '2020-01-01T00:00:00Z' } }
  for (const document of [canonical, relaxed])
    expect((await read(JSON.stringify(document), { key: ['_id'] })).entries).toEqual({
      '2020-01-01T00:00:00.5Z': relaxed,
    })
})

test('UTF-16 without a byte-order mark: is refused with the flag that reads it', async () => {
  const bytes = Buffer.from('key,value\na,ä\n', 'utf16le')
  expect((await read(bytes)).problem).toContain('--encoding utf-16le')
  expect((await read(bytes, { encoding: 'utf-16le' })).entries).toEqual({ a: 'ä' })
})

test('windows-1252: has the euro sign', async () => {
  expect((await read(Buffer.from('key,value\na,\u0080\n', 'latin1'), { encoding: 'windows-1252' })).entries).toEqual({
    a: '€',
  })
})

test.for([
  ['key|value\na|"x"\\n\n', { entries: { a: '"x"\n' }, problem: undefined }],
  ['"key","value"\n"a",\\N\n', { entries: { a: '' }, problem: undefined }],
  [
    'key\tvalue\na\tx\\\ny\\\tz\n',
    { entries: {}, problem: expect.stringMatching(/^line 2: a backslash escapes/) as string },
  ],
  [
    '"key","value"\n"a","C:\\\\new"\n',
    { entries: {}, problem: expect.stringMatching(/^line 2: a backslash escapes/) as string },
  ],
] as const)('the dump %j', async ([text, found]) => {
  expect(await read(text, { format: 'dump' })).toMatchObject(found)
})

test.for(['\n', '\r\n', '\r'])('empty lines that end with %j: count as lines', async (end) => {
  expect((await read(['', 'key,value', '', '', 'a,1', 'b,2', '', 'c,3'].join(end))).lines).toEqual([5, 6, 8])
})
