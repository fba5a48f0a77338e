/** Which row of a CSV file is its header: captions, footers, files that were joined or sorted, and entries that name the key. */
import { expect, test } from 'vitest'
import { read } from '../../../support/transfer-files.ts'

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
  ['SKU,from,to\nname,sku,price\nApple,a,1\n', 2, 1],
  ['sku,all\nName,SKU\nApple,a\n', 2, 1],
  ['SKU,all\nDate,2027\nsku,2026\na,5\n', 3, 1],
  ['SKU,all\n2026,sku\n5,a\n', 2, 1],
  ['SKU,from,to\nDate,2027,2028\nname,line1,sku\nApple,x,a\n', 3, 1],
  ['Sorted by,sku\nsku,price@store\na,1\n', 2, 1],
  [`Sorted by,sku\n${'Shop,north\n'.repeat(29)}sku,name\na,Apple\n`, 31, 1],
  ['Sorted by,sku\nsku;name;price, net\na;Apple;1,5\n', 2, 1],
] as const)(
  'a caption that names the key, case %#: is refused until the header is named',
  async ([text, line, caption]) => {
    const { entries, problem } = await read(text, { key: ['sku'] })
    expect(entries).toEqual({})
    expect(problem).toMatch(`line ${line}: this row and line ${caption} both name the key`)
    expect(problem).toMatch(
      `give --header-line ${caption}. If the rows above it are a caption, give --header-line ${line}`,
    )
    const named = await read(text, { key: ['sku'], headerLine: line })
    expect([Object.keys(named.entries), named.problem]).toEqual([['a'], undefined])
  },
)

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

test('a row that is cut off, with the title of the key within a word: is not taken for a header', async () => {
  expect((await read('id,a,b\n1,x,y\n2,David', { key: ['id'] })).problem).toMatch(/cells are missing$/)
})

test.for([
  ['the two titles in another order', 'key,value\na,1\nvalue,key\n2,b\n', ['a', 'value', '2']],
  ['the two titles in another case', 'key,value\na,1\nKey,Value\n', ['a', 'Key']],
  ['the title of the only column', 'key\na\nkey\nb\n', ['a', 'key', 'b']],
  ['the key `key`', 'key,value\na,1\nkey,x\n', ['a', 'key']],
  ['other titles', 'key,name\na,x\nkey,cost\nb,2\n', ['a', 'key', 'b']],
  ['a title that has a digit', 'key,name,city\n1,x,y\nline1,key,name\n', ['1', 'line1']],
  ['two titles beside empty columns', 'key,label,,\na,x,,\nlabel,Key,,\nb,y,,\n', ['a', 'label', 'b']],
  ['other titles below key and value', 'key,value\n\nname,key\nApple,a\n', ['name', 'Apple']],
  ['other titles below pairs', 'key,value\na,1\nname,key\nApple,b\n', ['a', 'name', 'Apple']],
  ['a year as a title, below numbers', 'n,key\n1,a\n2027,key\n2,b\n', ['a', 'key', 'b']],
  ['the title of the key as a value', 'key,en\na,OK\nb,Key\n', ['a', 'b']],
] as const)('a row with %s: is refused until --header-line makes it an entry', async ([, text, keys]) => {
  const { entries, problem } = await read(text)
  expect(entries).toEqual({})
  expect(problem).toMatch(/^line 3: .* joined, import them one by one\. .* --header-line 1\. /)
  const named = await read(text, { headerLine: 1 })
  expect([new Set(Object.keys(named.entries)), named.problem]).toEqual([new Set(keys), undefined])
  expect(named.notes).toEqual([expect.stringMatching(/line 3: rows that resemble the titles/)])
})

test.for(['item,name,price', 'item,price,name', '\uFEFFitem,cost,label'])(
  'a further header %j without the title of the key: is no entry, unless --header-line says so',
  async (header) => {
    const text = `key,name,price\na,x,1\n${header}\nb,y,2\n`
    expect(await read(text)).toMatchObject({
      lines: [],
      problem: expect.stringMatching(/^line 3: this row can be a further header\. .* --header-line 1$/) as string,
    })
    expect((await read(text, { headerLine: 1 })).lines).toEqual([2, 3, 4])
  },
)

test('a file whose header was sorted to its end: is refused', async () => {
  expect((await read('Zoe Lee,1,\nkey,x,y\n')).problem).toMatch(/^line 2: .* line 1 can be an entry/)
})

test.for([
  ['keys of several words and no values', 'key,de\nSave file,\nOpen file,\n'],
  ['a subtotal above rows that are not full', `key,en,de\na,x,y\nsubtotal,x,y\n${'k,x,\n'.repeat(4)}`],
  ['the titles of some ticked boxes', 'key,admin,editor,viewer\nbob,admin,editor,\n'],
] as const)('a table with %s: is read whole', async ([, text]) => {
  const { lines, problem } = await read(text)
  expect([lines.length, problem]).toEqual([text.split('\n').length - 2, undefined])
})

test('a footer whose last row is faulty: gives none of its rows as an entry', async () => {
  const { lines, problem } = await read('key,name,stock\na,x,1\nTotal,,1\nGenerated by ERP\n')
  expect(lines).toEqual([2])
  expect(problem).toMatch(/^line 4: .* it is a footer/)
})

test('a survey that repeats the titles of ticked boxes: is read whole', async () => {
  expect(await read('key,Red,Blue\nr1,Red,Blue\n')).toMatchObject({ lines: [2], problem: undefined })
})

test('a doubt below a repeated header: is settled by the first header, which keeps all rows', async () => {
  const text = 'key,en\na,OK\nkey,en\nb,Key\n'
  expect((await read(text)).problem).toMatch(/^line 4: .* give --header-line 1$/)
  expect(Object.keys((await read(text, { headerLine: 1 })).entries)).toEqual(['a', 'b'])
})

test.for([1, 20_000])(
  'files of %i rows that were joined with their captions: give no caption as an entry',
  async (count) => {
    const file = `Sales,,\nMonth,May,\n\nkey,name,stock\n${'a,Apple,1\n'.repeat(count)}`
    const { entries, problem } = await read(file + file)
    expect(Object.keys(entries)).toEqual(count === 1 ? [] : ['a'])
    expect(problem).toMatch(`line ${count + 6}: this row can be a caption, like line 2. If files were joined`)
  },
)

test.for([
  ['a caption, and its header on each page', 'Sales,\nkey,value\na,1\nkey,value\nb,2\n'],
  ['its delimiter, and an empty cell above a repeated header', 'sep=;\nkey;value\na;\nkey;value\nb;2\n'],
  ['empty columns beside a repeated title', 'key,,\na,,\nkey,,\nb,,\n'],
  ['its delimiter above a list', 'sep=;\nkey;\na;\nb;\n'],
  ['a full caption above an empty row', 'Last change,May\n,\nkey,value\na,1\nb,2\n'],
  ['a caption with a label', 'Date:,2027-01-05,\nkey,name,stock\na,x,1\nb,y,2\n'],
  ['empty rows around its header', 'Month,May,\n,,\nkey,name,stock\n,,\na,x,1\nb,y,2\n'],
  ['an empty row above its last entry', 'key,value\na,1\n\nb,2\n'],
  ['doubled line ends and an empty last value', 'key,value\r\r\na,1\r\r\nb,\r\r\n'],
  ['a caption with nothing above the key', 'Month,May,\nname,stock,key\nx,1,a\ny,2,b\n'],
  ['a caption that is wider than its list', 'Report,2027\nkey\na\nb\n'],
] as const)('a file with %s: is read whole', async ([, text]) => {
  const { entries, problem } = await read(text)
  expect([Object.keys(entries), problem]).toEqual([['a', 'b'], undefined])
})

test('a file with a caption that is cut off: gives all entries above the fault', async () => {
  const { entries, problem } = await read('Sales\nMay\nkey,value\na,1\nb,2\nc')
  expect(entries).toEqual({ a: '1', b: '2' })
  expect(problem).toMatch(/^line 6: .* cut off/)
})

test('large entries above a footer: are not held back with it', async () => {
  const { lines, problem } = await read(`key,value\na,${'x'.repeat(5000)}\nb,2\nGenerated by ERP,\n`)
  expect(lines).toEqual([2])
  expect(problem).toMatch(/^line 4: .* footer/)
})

test('files with byte-order marks and quoted titles that were joined: are refused with that cause', async () => {
  const { problem } = await read('\uFEFF"key","value"\r\n"a","1"\r\n'.repeat(2))
  expect(problem).toMatch(/^line 3: a byte-order mark .* joined/)
})

test.for([
  ['a list without a header', 'apple\nkey\nlemon\n', 2],
  ['a table without a header', 'a,1\nb,key\n3,lemon\n', 2],
  ['a table that was sorted with its header', 'a,1\nb,2\nkey,value\nlemon,3\n', 3],
  ['such a table with empty cells', 'a,1,\nb,,\nkey,x,y\nlemon,1,2\n', 3],
  ['such a table with keys alone', 'a,\nkey,value\nlemon,\n', 2],
  ['such a table with doubled line ends', 'a,1\r\r\nkey,value\r\r\nlemon,3\r\r\n', 3],
  ['such a table with a key alone at its top', 'a,,\nkey,x,y\nlemon,1,2\n', 2],
  ['such a table in the order of a locale', 'ann,,\nKey,x,y\nlemon,1,2\n', 2],
  ['such a table with a short row', 'a,1\nkey,x,y\nlemon,1,2\n', 2],
  ['such a table with names', 'Ann Lee,1,\nkey,x,y\nlemon,1,2\n', 2],
  ['a table with an unused column, and no header', 'Zoe Lee,1,2,\nkey,x,y,z\nlemon,1,2,3\n', 2],
  ['settings in groups without a header', 'host,db\n\nkey,secret\nlemon,3\n', 3],
  ['such a table with a cell of two lines', 'a,"1\n2"\nkey,value\nlemon,3\n', 3],
] as const)('%s: loses no row, unless --header-line calls it a caption', async ([, text, line]) => {
  const { lines, problem } = await read(text)
  expect(lines).toEqual([])
  expect(problem).toMatch(`line ${line}: this row names the key, but line 1 can be an entry`)
  expect(problem).toMatch(`give --header-line ${line}. Otherwise add a header`)
  expect(Object.keys((await read(text, { headerLine: line })).entries)).toEqual(['lemon'])
})

test.for([
  ['a footer', 'Generated by ERP,,\n', 3],
  ['a footer of two rows', 'Source: ERP,,\nPrinted:,2027-01-10,\n', 3],
  ['a row of totals', 'Total,1,1\n', 3],
  ['totals and an average', 'Total,,1\nAverage,,1\n', 3],
  ['a footer above totals', 'Generated by ERP,,\nTotal,,1\n', 3],
  ['a word below an empty row', ',,\nConfidential,,\n', 4],
  ['a label with its value, below an empty row', '\nRecords:,1,\n', 4],
  ['the caption of a second file', 'Sales in May,,\nkey,name,stock\nb,y,2\n', 3],
] as const)('%s: is no entry, unless --header-line says so', async ([, rows, line]) => {
  const text = `key,name,stock\na,x,1\n${rows}`
  const { lines, problem } = await read(text)
  expect(lines).toEqual([])
  expect(problem).toMatch(new RegExp(`^line ${line}: .* footer or a caption: .* entry, give --header-line 1$`))
  expect((await read(text, { headerLine: 1 })).lines).toContain(line)
})

test.for([
  ['footer', 'Generated by ERP,,\n'],
  ['second caption', 'Month,June,\nkey,name,stock\nb,y,2\n'],
] as const)('--header-line below a caption: makes no entry of a %s', async ([, rows]) => {
  const { lines, problem } = await read(`Month,May,\nkey,name,stock\na,x,1\n${rows}`, { headerLine: 2 })
  expect(lines).toEqual([])
  expect(problem).toMatch(/^line 4: .* remove the lines above line 2, and give --header-line 1$/)
})

test.for([
  ['one such cell', 'a,1,\nb,password|token|key|secret,\n'],
  ['two such cells', 'a,token|key|secret,\nb,pin;key;otp;x,\nb,pin|key|otp,\n'],
] as const)('the title of the key between other separators, in an export with %s: is no header', async ([, rows]) => {
  const { entries, problem } = await read(`key,value,*:json\n${rows}`)
  expect([Object.keys(entries), problem]).toEqual([['a', 'b'], undefined])
})

test.for(['', ','])('such a cell in another file, with %j after it: loses no row', async (end) => {
  const text = `key,value\na,1\nb,password|key|pin|otp${end}\n`
  expect((await read(text)).problem).toMatch(/^line 3: .* different separators\. .* entry, give --header-line 1\./)
  expect((await read(text, { headerLine: 1 })).entries).toEqual({ a: '1', b: 'password|key|pin|otp' })
})

test.for([
  ['in a list', 'key\nOslo\nNew York\n'],
  ['above a full row', 'key,name\nNew York,\nOslo,x\n'],
  ['below others of its kind', 'key,name\nOslo,x\nNew York,y\nNew York,\n'],
  ['in an export', 'key,value,*:json\nOslo,x,\nNew York,,\n'],
] as const)('a key of several words without a value, %s: is no footer', async ([, text]) => {
  const { entries, problem } = await read(text)
  expect([Object.keys(entries).toSorted(), problem]).toEqual([['New York', 'Oslo'], undefined])
})

test('a large file that was joined to one with other titles: stops before the rows that can be its caption', async () => {
  const rows = Array.from({ length: 40_000 }, (_, at) => `k${at},${at}\n`).join('')
  const { lines, problem } = await read(`key,stock\n${rows}key,2027\nb,2\n`)
  expect(lines.length).toBe(40_000 - 30)
  expect(problem).toMatch(/^line 40002: .* joined, .* give --header-line 1$/)
})

test.for([
  ['in a repeated header', 'key,value\na,1\n\nkey,value\nb,2\nc,3\n'],
  ['in a repeated header without its types', 'key,n:number\na,1\n\nkey,n\nb,2\nc,3\n'],
  ['after a number', 'n,key,by\n1,a,name\n2,b,key\n3,c,name\n'],
  ['beside a mail address', 'key,by,mail\na,key,ann@x.test\nb,key,bob@x.test\nc,name,cy@x.test\n'],
  ['in an export', 'key,value,*:json\na,1,\n\nb,key,\nc,3,\n'],
] as const)('the title of the key %s: is no second header', async ([, text]) => {
  const { entries, problem } = await read(text)
  expect({ keys: Object.keys(entries), problem }).toEqual({ keys: ['a', 'b', 'c'], problem: undefined })
})

test.for([
  ['after a key with digits', 'id,name,state\nu1,Ann,WA\nuu,Cy,WA\nu2,Bob,ID\n', 3],
  ['after a year below others', 'id,name,country\n2001,Ann,US\n2002,Budi,ID\n', 2],
  ['after the number of its row', '#,state,id\n1,ID,bo\n', 1],
  ['after a number in the first entry', 'id,name,country\n1,Budi,ID\n', 1],
  ['before a key with digits, far down', `name,country,id\n${'Ann,US,u1\n'.repeat(30)}Budi,ID,u2\n`, 31],
] as const)('ID as a value %s: is imported, with a note', async ([, text, count]) => {
  const { lines, problem, notes } = await read(text, { key: ['id'] })
  expect(notes).toEqual([expect.stringMatching(`line ${count + 1}: rows that resemble the titles`)])
  expect([lines.length, problem]).toEqual([count, undefined])
})
