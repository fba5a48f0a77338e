/**
 * `quorate export` and `quorate import` on a real cluster.
 */
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { exportCommand } from '../../../../src/cli/transfer/export.ts'
import { importCommand } from '../../../../src/cli/transfer/import.ts'
import { startLocalCluster, type LocalCluster } from '../../../../src/index.ts'
import { sharedCli } from '../../../support/built-cli.ts'
import { fileOf } from '../../../support/transfer-files.ts'
import { runCommand, type Ran } from '../../../support/run-command.ts'

let cluster: LocalCluster

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3 })
})

afterAll(() => cluster.close())

function run(name: 'import' | 'export', ...args: readonly string[]): Promise<Ran> {
  return runCommand(name === 'import' ? importCommand : exportCommand, cluster, args)
}

async function exported(name: string, ending: string): Promise<string> {
  const file = fileOf('old', ending)
  expect(await run('export', name, file)).toMatchObject({ code: 0 })
  expect(readdirSync(path.dirname(file)).filter((other) => other.endsWith('.part'))).toEqual([])
  const bytes = readFileSync(file)
  return (ending.endsWith('.gz') ? gunzipSync(bytes) : bytes).toString()
}

test('export, import, export: the same file, with siblings, deletes beside them, and expiry', async () => {
  const carts = cluster.store.keyspace('carts')
  const expires = { ttlMs: 3_600_000 }
  await carts.put('alice', ['milk'], expires)
  await carts.put('bob', 1)
  await carts.put('bob', new Map([[1, 2n]]), expires)
  const { context } = await carts.get('bob')
  await carts.delete('carl')
  await carts.put('carl', 'x')
  const { context: ofNothing } = await carts.get('dora')
  await carts.put('dora', 'outranked by the delete, as a map shows it')
  await carts.delete('dora', { context: ofNothing })
  await carts.put('deleted', 1, {})
  await carts.delete('deleted', { context: (await carts.get('deleted')).context })
  const first = await exported('carts', '.jsonl.gz')
  expect(first.split('\n')).toHaveLength(4)

  const file = fileOf(first)
  for (const name of ['copy', 'copy', 'carts']) {
    expect(await run('import', name, file)).toMatchObject({
      code: 0,
      stdout: `imported 3 entries into ${name}\n`,
      stderr: '',
    })
    expect(await exported(name, '.jsonl'), name).toBe(first)
  }
  const copy = await cluster.store.keyspace('copy').get('bob')
  expect(new Set(copy.siblings)).toEqual(new Set([1, new Map([[1, 2n]])]))
  expect((await carts.get('bob')).context).not.toBe(context)
})

test('registers: are exported, and imported with --mode cp', async () => {
  await cluster.store.map('stock', { mode: 'cp' }).setMany({ milk: 5, tea: { left: 2 } })
  const text = await exported('stock', '.jsonl')
  expect(text).toBe('{"key":"milk","value":5}\n{"key":"tea","value":{"left":2}}\n')
  expect((await run('import', 'stock2', fileOf(text), '--mode', 'cp')).code).toBe(0)
  expect(await exported('stock2', '.jsonl')).toBe(text)
})

test.for([
  ['a CP map', ['--mode', 'cp'], {}],
  ['a map with lww', [], { conflicts: 'lww' }],
  ['a map with siblings', [], {}],
] as const)('siblings into %s: each key reads as in the exported map', async ([kind, flags, options]) => {
  const name = kind.replaceAll(' ', '-')
  if (flags.length === 0) await cluster.store.map(name, options).set('deleted', 'before')
  const entries = {
    two: [{ value: 1 }, { value: 2 }],
    deleted: [{ value: 1 }, { deleted: true }],
    expired: [{ value: 1 }, { value: 2, expiresAt: '2001-01-01T00:00:00Z' }],
    written: [{ deleted: true }, { value: 3 }],
  }
  const text = Object.entries(entries).map(([key, siblings]) => JSON.stringify({ key, siblings }))
  const { code, stderr } = await run('import', name, fileOf(text.join('\n')), ...flags)
  expect([code, /got the version with the highest rank.*\(4, from line/.test(stderr)]).toEqual([
    0,
    !kind.endsWith('siblings'),
  ])
  expect([...(await cluster.store.map(name).getMany(Object.keys(entries)))]).toEqual([
    ['two', 2],
    ['written', 3],
  ])
})

test.for([
  ['counter', '{"key":"post","value":8}', '{"key":"post","value":3}'],
  ['set', '{"key":"post","value":["old","new"]}', '{"key":"post","value":["new","other"]}'],
  ['map', '{"key":"al","value":{"age":30,"name":"Al"}}', '{"key":"al","value":{"age":31}}'],
] as const)(
  'a keyspace with type %s: comes back, twice as well, and takes the value of another file',
  async ([type, line, next]) => {
    const name = `typed-${type}`
    const [file, other] = [fileOf(line, 'jsonl'), fileOf(next, 'jsonl')]
    expect(await run('import', name, file, '--type', type)).toMatchObject({ code: 0 })
    expect(await run('import', name, file)).toMatchObject({ code: 0 })
    expect(await exported(name, 'jsonl')).toBe(`${line}\n`)
    expect(await run('import', name, other)).toMatchObject({ code: 0 })
    expect(await exported(name, 'jsonl')).toBe(`${next}\n`)
    const wrong = await run('import', name, fileOf('{"key":"post","value":"text"}', 'jsonl'))
    expect(wrong).toMatchObject({ code: 1, stderr: expect.stringContaining(`is not a value of a ${type}`) as string })
  },
)

test('CSV: of siblings the last one is written, and standard error tells what is missing', async () => {
  const notes = cluster.store.keyspace('notes')
  await notes.put('a', { text: 'old' })
  await notes.put('a', { text: '=1+1' })
  const csv = await run('export', 'notes', '-', '--format', 'csv')
  expect(csv).toMatchObject({ code: 0, stdout: `\uFEFFkey,text,*:json\na,'=1+1,\n` })
  expect(csv.stderr).toMatch(/^Not in the file: .* of 1 entry/)
})

test('two entries with one key: the later one stays', async () => {
  const lines = Array.from({ length: 50 }, (_, at) => `{"key":"same","value":${at}}\n`)
  await run('import', 'twice', fileOf(lines.join('')))
  expect(await cluster.store.map('twice').get('same')).toBe(49)
})

test('an entry that has expired: is counted, and not written', async () => {
  const file = fileOf('{"key":"a","value":1,"expiresAt":"2001-01-01T00:00:00Z"}\n{"key":"b","value":2}\n')
  const { stdout } = await run('import', 'old', file, '--json')
  expect(JSON.parse(stdout)).toEqual({ imported: 1, expired: 1 })
  expect(await cluster.store.map('old').has('a')).toBe(false)
})

test.each<readonly [string, string, RegExp]>([
  [
    'a value past the limit',
    `{"key":"a","value":1}\n{"key":"b","value":"${'x'.repeat(2 ** 20)}"}\n`,
    /QUORATE_LIMIT: line 2, key "b": .*1 entry/,
  ],
  ['a file that is cut off', '{"key":"a","value":1}\n{"key":"b","v', /line 2: the file ends in the middle.*1 entry/],
  ['no column for the key', 'id\n5\n', /line 1: no column .*--key/],
])('%s: is told with its line, and with what was imported', async (name, content, message) => {
  const { code, stdout, stderr } = await run('import', 'partly', fileOf(content))
  expect({ code, stdout }, name).toEqual({ code: 1, stdout: '' })
  expect(stderr).toMatch(message)
  expect(stderr.trim()).not.toContain('\n')
})

test('an import that fails: has the outcome none only before its first entry', async () => {
  const outcomeOf = async (text: string): Promise<unknown> =>
    (await run('import', 'halves', fileOf(text, '.jsonl'))).data
  expect(await outcomeOf('{"key":"a",')).toMatchObject({ error: { outcome: 'none' } })
  expect(await outcomeOf('{"key":"a","value":1}\n{"key":"b",')).toMatchObject({ error: { outcome: 'unknown' } })
  expect(await cluster.store.map('halves').get('a')).toBe(1)
})

test('a caption that names the key: is refused, and left out with --header-line', async () => {
  const words = ['import', 'captioned', fileOf('Sorted by,sku\nsku,name\na,Apple\n'), '--key', 'sku'] as const
  expect((await run(...words)).stderr).toMatch(/give --header-line 1\. .* give --header-line 2/)
  expect((await run(...words, '--header-line', '0')).code).toBe(2)
  expect((await run(...words, '--header-line', '2')).stdout).toBe('imported 1 entry into captioned\n')
  expect(await cluster.store.map('captioned').get('a')).toEqual({ sku: 'a', name: 'Apple' })
})

test('wrong options and names: are refused', async () => {
  const file = fileOf('key\na\n')
  expect((await run('import', 'x', file, '--decimal', ';')).code).toBe(2)
  expect((await run('import', 'x', file, '--encoding', 'latin-9000')).code).toBe(2)
  expect((await run('export', 'x', file, '--format', 'xml')).code).toBe(2)
  expect((await run('import', 'x', `${file}.none`)).stderr).toMatch(/cannot be read: ENOENT/)
  expect((await run('export', 'nothing', '-')).stderr).toMatch(/keyspace nothing is not registered/)
  expect((await run('export', 'stock', path.join(file, 'x'))).stderr).toMatch(/cannot be written: ENOTDIR/)
})

test('rows that share a key, however far apart: are counted, with the first line', async () => {
  const rows = Array.from({ length: 1_000 }, (_, at) => `k${at % 998},${at}\n`)
  const ran = await run('import', 'twice', fileOf(`key,value\n${rows.join('')}`, '.csv'))
  expect(JSON.stringify(ran)).toContain('the same key as an earlier one, and replace it (2, from line 1000)')
})

test.for([
  ...['3600', '01/02/2090', '2090-01-31', '2090-01-31T12:00:00', '2090-02-30T12:00:00Z', 'in 5'].map(
    (text) => [text, 1] as const,
  ),
  ...['2090-01-31T12:00:00.000Z', '2090-01-31 23:00:00-05', 'Tue, 31 Jan 2090 12:00:00 GMT'].map(
    (text) => [text, 0] as const,
  ),
])('the expiry %s: gives exit code %i', async ([expiresAt, code]) => {
  expect(
    await run('import', 'times', fileOf(JSON.stringify({ key: 'k', value: 1, expiresAt }), '.jsonl')),
  ).toMatchObject({ code })
})

test.for([
  ['a line of objects', () => `{"key":"a","value":[${'{},'.repeat(10_000_000)}0]}\n`],
  ['a shorter one', () => `{"key":"a","value":[${'{},'.repeat(3_000_000)}0]}\n`],
  ['a line of text', () => `{"key":"a","value":"€${'x'.repeat(15_000_000)}"}\n`],
  ['a cell of objects', () => `key,value:json\na,"[${'{},'.repeat(2_700_000)}0]"\n`],
  ['a cell of line ends', () => `key,value\na,"${'\n'.repeat(8_000_000)}"\n`],
] as const)('%s that is far too large: is refused within a heap of 160 MB', async ([, text]) => {
  const command = [sharedCli(), 'import', 'large', fileOf(text(), '.txt'), '--replica', cluster.urls['a'] as string]
  await expect(promisify(execFile)(process.execPath, ['--max-old-space-size=160', ...command])).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/line [12]/) as unknown,
  })
})

test.for([
  ['numbers', (at: number) => at],
  ['objects', (at: number) => ({ name: `user ${at}`, tags: [] })],
] as const)(
  'an indented object of 30 MB of %s, as one entry: is refused within a heap of 128 MB',
  async ([, valueOf]) => {
    const entries = Array.from({ length: 1_500_000 }, (_, at) => [`key-${at}`, valueOf(at)])
    const text = `${JSON.stringify(Object.fromEntries(entries), undefined, 1).slice(0, 30e6)}}`
    const command = [
      sharedCli(),
      'import',
      'large',
      fileOf(text, '.json'),
      '--key',
      'name',
      '--replica',
      cluster.urls['a'] as string,
    ]
    await expect(promisify(execFile)(process.execPath, ['--max-old-space-size=128', ...command])).rejects.toMatchObject(
      {
        code: 1,
        stderr: expect.stringMatching('line 1') as unknown,
      },
    )
  },
)

test('a formula behind a line end: begins no line of a CSV file, and comes back', async () => {
  const entries = { '\n=1': '\n=2', b: 'text\n@SUM(1)', c: ' =3' }
  await cluster.store.map('formulas').setMany(entries)
  const text = await exported('formulas', '.csv')
  expect(text.replace(`"'\n=1"`, '')).not.toMatch(/(^|,)"? *[=@]/m)
  await run('import', 'formulas-again', fileOf(text, '.csv'))
  expect(Object.fromEntries(await cluster.store.map('formulas-again').getMany(Object.keys(entries)))).toEqual(entries)
})

test('an export of a map that a weak read has created: leaves its quorums to its owner', async () => {
  await cluster.node('a').map('unowned', { level: 'one' }).get('k')
  expect(await exported('unowned', '.jsonl')).toBe('')
  expect(await cluster.node('b').map('unowned', { r: 1, w: 1 }).set('k', 1)).toMatchObject({ level: '1' })
})
