/**
 * CSV files as people, spreadsheets and Windows save them: the same entries, or a message that names line and cause.
 */
import { describe, expect, test } from 'vitest'
import { CsvText } from '../../../../src/cli/transfer/csv-text.ts'
import { holds } from '../../../support/property.ts'
import * as fc from 'fast-check'
import { read, type Options } from '../../../support/transfer-files.ts'

const CLEAN = 'key,name,price\nalice,"Ä ""x""\nsecond",1.5\nbob,B,1200.25\n'
const ENTRIES = { alice: { name: 'Ä "x"\nsecond', price: 1.5 }, bob: { name: 'B', price: 1200.25 } }
const withCommas = CLEAN.replaceAll(',', ';').replaceAll('.', ',')
const number = ['price']

test.each<readonly [string, string | Uint8Array, Options]>([
  ['as it is', CLEAN, {}],
  ['a byte-order mark', `\uFEFF${CLEAN}`, {}],
  ['UTF-16', Buffer.from(`\uFEFF${CLEAN}`, 'utf16le'), {}],
  ['a code page that is named', Buffer.from(CLEAN, 'latin1'), { encoding: 'windows-1252' }],
  ['CRLF', CLEAN.replaceAll(/\n(?!second)/g, '\r\n'), {}],
  ['CR', CLEAN.replaceAll(/\n(?!second)/g, '\r'), {}],
  ['semicolons and decimal commas', withCommas, {}],
  ['thousands in groups', withCommas.replace('1200,25', '1.200,25'), {}],
  ['tabs', CLEAN.replaceAll(',', '\t'), {}],
  ['a title above and empty rows', `Price list;;\n;;\n${withCommas}\n;;\n  \n`, {}],
  ['a named separator', `sep=;\n${withCommas}`, {}],
  ['titles in capitals', CLEAN.replace('key', 'KEY'), {}],
  ['a space after each comma', CLEAN.replaceAll(',', ', '), {}],
  ['no line end at the end', CLEAN.trimEnd(), {}],
])('a file with %s: gives the same entries', async (_, content, options) => {
  expect(await read(content, { number, ...options })).toMatchObject({ entries: ENTRIES, problem: undefined })
})

describe('problems', () => {
  test.each<readonly [string, string | Uint8Array, RegExp, Options]>([
    ['cut off in a row', 'key,a,b\nx,1,2\ny,1', /^line 3: the row has 2 of 3 cells/, {}],
    ['cut off in a quoted cell', 'key,a\nx,1\n\ny,"1\n2\n', /^line 4: the file ends within a cell/, {}],
    ['another encoding', Buffer.from('key,a\nx,1\ny,\u00e4\n', 'latin1'), /^line 3: .*--encoding windows-1252/, {}],
    [
      'a row of delimiters without end',
      `key,a\nx,1\ny${','.repeat(600_000)}`,
      /^line 3: the row has more than 16384 cells/,
      {},
    ],
    [
      'a cell without end',
      `key,a\nx,"${'x\n'.repeat(2 ** 20)}`,
      /^line 2: the row .* more than 1048576 characters/,
      {},
    ],
    ['no column for the key', 'id,a\nx,1\n', /^line 1: no column has the title "key".*--key.*"id", "a"/, {}],
    ['two columns of one name', 'key,a,a\nx,1,2\n', /^line 1: two columns have the title "a"/, {}],
    ['a cell without a column', 'key,a\nx,1,2\n', /^line 2: "2" is in a column without a title/, {}],
    ['a row without a key', 'key,a\nx,1\n,2\n', /^line 3: "key" is missing/, {}],
    [
      'a number that could be two',
      'key;price\nx;1.234\n',
      /^line 2: .*"1.234" could be 1.234 or 1234.*--decimal/,
      { number },
    ],
    [
      'a text among numbers',
      'key,price\nx,about 5\n',
      /^line 2: column "price": "about 5" is not a number/,
      { number },
    ],
    ['a number with too many digits', 'key,price\nx,12345678901234567890\n', /^line 2: .*more digits/, { number }],
    ['an unknown column of numbers', 'key,a\nx,1\n', /^line 1: no column has the title "price"/, { number }],
  ])('%s: is refused with line and cause', async (_, content, problem, options) => {
    expect((await read(content, options)).problem).toMatch(problem)
  })
})

test('--decimal says what 1.234 is', async () => {
  const file = 'key;value\nx;1.234\n'
  expect((await read(file, { number: ['value'], decimal: ',' })).entries).toEqual({ x: 1234 })
  expect((await read(file, { number: ['value'], decimal: '.' })).entries).toEqual({ x: 1.234 })
})

test('--key: the column is the key and stays a field; several are joined', async () => {
  const file = 'id,lang\n7,de\n'
  expect((await read(file, { key: ['id'] })).entries).toEqual({ 7: { id: '7', lang: 'de' } })
  expect((await read(file, { key: ['id', 'lang'] })).entries).toEqual({ '7/de': { id: '7', lang: 'de' } })
  const slashed = 'id,lang\n7,d/e\n'
  expect((await read(slashed, { key: ['id', 'lang'] })).entries).toHaveProperty(['7/d/e'])
  expect((await read(slashed, { key: ['lang', 'id'] })).problem).toMatch(/^line 2: "lang" is "d\/e".*--key-separator/)
  expect((await read(slashed, { key: ['lang', 'id'], keySeparator: '#' })).entries).toHaveProperty(['d/e#7'])
})

function csvOf(values: readonly (readonly [string, unknown])[]): string {
  const csv = new CsvText()
  const rows = values.map(([key, value]) => csv.add(key, [{ value, deleted: false, expiresAt: undefined }]) ?? '')
  return rows.join('') + csv.end()
}

test('a text that a spreadsheet would take for a formula: is written and read as a text', async () => {
  const entries = { '=k': { a: '=1+1', b: "'=x" }, b: { a: '@x', b: '-5' }, c: { a: '+49', b: "'quoted'" } }
  const text = csvOf(Object.entries(entries))
  expect(text).toBe(`\uFEFFkey,a,b,*:json\n'=k,'=1+1,''=x,\nb,'@x,'-5,\nc,'+49,'quoted',\n`)
  expect((await read(text)).entries).toEqual(entries)
})

test('a field that the first entries lack: is kept', async () => {
  const entries = Array.from(
    { length: 250 },
    (_, at) => [`k${at}`, at < 240 ? { a: at } : { a: 'x', b: [at] }] as const,
  )
  expect((await read(csvOf(entries))).entries).toEqual(Object.fromEntries(entries))
})

test.for([' ', '\n', '\uFEFF', '\0a'])('the key %j with an empty value: is read back', async (key) => {
  const entries = { [key]: {}, b: {} }
  expect(await read(csvOf(Object.entries(entries)))).toMatchObject({ entries, problem: undefined })
})

test('more fields than a spreadsheet has columns: are written within those, and read back from wider exports too', async () => {
  const names = Array.from({ length: 17_000 }, (_, at) => `f${at}`)
  const value = Object.fromEntries(names.map((name) => [name, 'x']))
  const text = csvOf([['a', value]])
  expect(text.slice(0, text.indexOf('\n')).split(',')).toHaveLength(16_384)
  const wider = `key,${names.join()},*:json\na,${'x,'.repeat(names.length)}\n`
  for (const file of [text, wider]) expect((await read(file)).entries).toEqual({ a: value })
})

test('any JSON values: written as CSV, they are read back', async () => {
  const name = fc.constantFrom('key', 'value', '*', 'a', 'A', 'a:number', '=b', ' c', 'c')
  const text = fc.oneof(
    fc.string({ unit: 'grapheme', maxLength: 5 }),
    fc.constantFrom('=1', "'=1", 'a\r\nb', '\t', ' x', '1,5', '', ' ', 'key', 'value', 'a|key|b|c|d|e'),
  )
  const scalar = fc.oneof(
    text,
    fc.double({ noNaN: true, noDefaultInfinity: true }).map((n) => n + 0),
    fc.constant(null),
  )
  const value = fc.oneof(
    scalar,
    fc.array(scalar, { maxLength: 2 }),
    fc.dictionary(name, scalar, { maxKeys: 3, noNullPrototype: true }),
  )
  const key = fc.constantFrom('k', '=k', '"', ';', "'-", 'a b', 'ä', ' ', '\uFEFF', 'key', 'Total', 'sep=;')
  const entries = fc.uniqueArray(fc.tuple(key, value), {
    selector: ([one]) => one,
    minLength: 1,
  })
  await holds(
    fc.property(entries, async (given) => {
      expect(await read(csvOf(given))).toMatchObject({ entries: Object.fromEntries(given), problem: undefined })
    }),
  )
})

test('line ends in quoted cells: stay as they are, and count as lines', async () => {
  const found = await read('key,value\r\n"a\nb",1\r\n"a\r\nb",2\r\n"a\rb",3\r\n')
  expect(found).toEqual({ entries: { 'a\nb': '1', 'a\r\nb': '2', 'a\rb': '3' }, lines: [2, 4, 6], problem: undefined })
})

test('rows above the titles, and a row of totals above further entries: are told', async () => {
  expect((await read('Stock\nMay\nkey,value\na,1\nTotal,1\nb,2\n')).notes).toEqual([
    '2 from line 1: rows above the titles are left out',
    '1 from line 5: rows that resemble totals are imported as entries',
  ])
})

test('a first title in brackets: is read with --format csv', async () => {
  expect((await read('[n],key\n1,a\n', { format: 'csv' })).entries).toEqual({ a: { '[n]': '1' } })
})
