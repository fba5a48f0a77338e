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
  ['an entry of the two titles', 'key,value\nvalue,key\nb,2\n', { value: 'key', b: '2' }, /resemble the titles/],
  ['a list of words with its title', 'key\nkey\nKey\n', { key: {}, Key: {} }, /resemble the titles/],
  ['\\N in quotes', 'key,n,m\n"\\N",,"\\N"\n', { '\\N': { m: '\\N' } }, undefined],
  ['two exports', 'key,n:number,*:json\na,1,\nkey,value,*:json\nb,y,\n', { a: { n: 1 }, b: 'y' }, /repeat/],
  ['a key that is named key', 'key,value\nkey,x\n', { key: 'x' }, undefined],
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

test.for([
  ['Sorted by,sku\n\nsku,name\na,Apple\n', 3, 1],
  ['SKU,"two\nlines"\r\nDate,2027-01-01\r\n,\r\nsku,amount\r\na,5\r\n', 5, 1],
  ['Sorted by,sku\r\r\nsku,name\r\r\na,Apple\r\r\n', 3, 1],
  ['Report\nsku\n\nsku,name,price\na,Apple,1\n', 4, 2],
  ['Sorted by,sku\nsku,name\na,Apple\n', 2, 1],
  ['Sorted by,sku\nDate,2027-01-01\nName,SKU\nApple,a\n', 3, 1],
  ['SKU,all\nname,sku\nApple,a\n', 2, 1],
  ['sku,all\nsku,name\na,Apple\n', 2, 1],
  ['SKU,all,Date,2027-01-01\nname,sku,size,price\nApple,a,1,2\n', 2, 1],
  ['Sorted by,sku\nsku,2026\na,5\n', 2, 1],
  ['Sorted by,sku,asc\nsku,2025,2026\na,1,2\n', 2, 1],
  ['SKU\nsku;name\na;Apple\n', 2, 1],
  ['Shop,north,Sorted by,sku\nsku,name,size,price\na,Apple,1,2\n', 2, 1],
] as const)('a caption that names the key, %j: is refused until the header is named', async ([text, line, caption]) => {
  const { entries, problem } = await read(text, { key: ['sku'] })
  expect(entries).toEqual({})
  expect(problem).toMatch(`line ${line}: this row and line ${caption} both name the key`)
  expect(problem).toMatch(`give --header-line ${caption} or --header-line ${line}`)
  const named = await read(text, { key: ['sku'], headerLine: line })
  expect([Object.keys(named.entries), named.problem]).toEqual([['a'], undefined])
})

test('--header-line: keeps an entry that has the title of the key, and finds a header below any caption', async () => {
  expect((await read('name,label\nname,Full name\n', { key: ['name'], headerLine: 1 })).entries).toEqual({
    name: { name: 'name', label: 'Full name' },
  })
  expect((await read(`${'note\n'.repeat(40)}key;value\na;1\n`, { headerLine: 41 })).entries).toEqual({ a: '1' })
})

test.for([
  [2, /^line 2: no column has the title "key".* found: "a", "1"$/],
  [9, /^line 9: no column has the title "key".* found: nothing$/],
] as const)('--header-line %i, which has no titles: is refused', async ([headerLine, problem]) => {
  const found = await read('key,value\na,1\n', { headerLine })
  expect(found.entries).toEqual({})
  expect(found.problem).toMatch(problem)
})

test.for([
  ['another delimiter', 'Products, sku, prices\nsku;name\na;Apple\n', /^line 2: .* give --header-line 2$/],
  ['a bracket', '[Confidential] stock\nsku,name\na,Apple\n', /^line 1: no valid JSON/],
] as const)('a caption with %s: is left out with --header-line', async ([, text, problem]) => {
  expect((await read(text, { key: ['sku'] })).problem).toMatch(problem)
  expect((await read(text, { key: ['sku'], headerLine: 2 })).entries).toEqual({ a: { sku: 'a', name: 'Apple' } })
})

test.for([undefined, 2])(
  'a caption with a stray quote, and --header-line %s: is named as the cause',
  async (headerLine) => {
    const { problem } = await read('Screens of 27"\nkey,value\na,1\n', { ...(headerLine && { headerLine }) })
    expect(problem).toMatch(/^line 1: an unquoted cell contains a quote/)
  },
)

test('the title of the key as a key beside a number: is an entry', async () => {
  const { entries, problem } = await read('count,word\n9,the\n3,word\n', { key: ['word'] })
  expect([Object.keys(entries), problem]).toEqual([['the', 'word'], undefined])
})

test('a row that is cut off, with the title of the key within a word: is not taken for a header', async () => {
  expect((await read('id,a,b\n1,x,y\n2,David', { key: ['id'] })).problem).toMatch(/cells are missing$/)
})

test('a header below a long caption that names the key: gets a note', async () => {
  const { notes } = await read(`Sorted by,sku\n${'Shop,north\n'.repeat(40)}sku,name\na,Apple\n`, { key: ['sku'] })
  expect(notes).toEqual([expect.stringMatching(/line 42: rows that resemble .* --header-line/)])
})

test('a joined file whose header has other titles: gets a note', async () => {
  const rows = Array.from({ length: 40 }, (_, at) => `k${at},x\n`).join('')
  expect((await read(`key,name\n${rows}key,cost\nb,2\n`)).notes).toEqual([
    expect.stringMatching(/line 42: rows that resemble/),
  ])
})

test.for([
  ['in a row without a blank one before it', 'key,value\na,"1\n2"\nb,key\nc,3\n'],
  ['in a file with a blank line after each row', 'key,value\r\r\na,1\r\r\nb,key\r\r\nc,3\r\r\n'],
  ['in a repeated header', 'key,value\na,1\n\nkey,value\nb,key\nc,3\n'],
  ['as a value after a blank line', 'key,en\na,OK\n,\nb,Key\nc,Value\n'],
  ['in a repeated header without its types', 'key,n:number\na,1\n\nkey,n\nb,2\nc,3\n'],
  ['in the first entry of a wide table', 'key,name,sorted by\na,A,key\nb,B,name\nc,C,name\n'],
  ['beside a number, with the key in the second column', 'n,key,by\n1,a,name\n2,b,key\n3,c,name\n'],
  ['beside a mail address', 'mail,key,by\nann@x.test,a,name\nbob@x.test,b,key\ncy@x.test,c,name\n'],
  ['in an export', 'key,value,*:json\na,1,\n\nb,key,\nc,3,\n'],
] as const)('the title of the key %s: is no second header', async ([, text]) => {
  const { entries, problem } = await read(text)
  expect({ keys: Object.keys(entries), problem }).toEqual({ keys: ['a', 'b', 'c'], problem: undefined })
})
