/**
 * The commands of a client, and command lines that make no sense.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startLocalCluster, type LocalCluster } from '../../../src/api/local-cluster.ts'
import type { Node } from '../../../src/api/node/node.ts'
import { prepareNode } from '../../../src/api/node/open-node.ts'
import { openNode } from '../../../src/api/open.ts'
import { LinkFaults } from '../../../src/runtime/transport/faults.ts'
import { startHttp, type HttpSide } from '../../../src/http/http-server.ts'
import { quorate, quorateLines, type Run } from '../../support/cli.ts'

let cluster: LocalCluster
let http: HttpSide
let env: Readonly<Record<string, string>>

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3 })
  const status = (): object => ({ ...cluster.store.status(), members: cluster.urls })
  http = await startHttp({ store: cluster.store, status })
  const replicas = Object.entries(cluster.urls).map(([id, url]) => `${id}=${url}`)
  env = { QUORATE_REPLICAS: replicas.join(',') }
})

afterAll(async () => {
  await http.close()
  await cluster.close()
})

const run = (...args: readonly string[]): Promise<Run> => quorate(args, { env })
const json = ({ stdout }: Run): unknown => JSON.parse(stdout)

describe('words that users expect', () => {
  test.for([
    ['\uFEFF{"limit":5}\r\n', 0, { limit: 5 }],
    ['two\nlines\n', 0, 'two\nlines'],
    [undefined, 0, '-'],
    ['', 1, 'before'],
  ] as const)('set with a dash and the input %j', async ([input, code, value]) => {
    await run('set', 'piped', 'app', 'before')
    const ended = await quorate(['set', 'piped', 'app', '-'], { env, ...(input !== undefined && { input }) })
    expect([ended.code, json(await run('get', 'piped', 'app'))]).toEqual([code, value])
  })

  test('--r and --w: mean --read and --write', async () => {
    await run('set', 'short-flags', 'key', '1')
    expect(await run('alter', 'short-flags', '--r', '1', '--w=3')).toMatchObject({ code: 0 })
    expect(json(await run('set', 'short-flags', 'key', '2', '--json'))).toMatchObject({ receipt: { level: '3' } })
  })
})

describe('variables', () => {
  test('empty ones: count as unset', async () => {
    const empty = { QUORATE_SECRET: '', QUORATE_DISCOVER: ' ', QUORATE_DEBUG: '' }
    expect(await quorate(['status'], { env: { ...env, ...empty } })).toMatchObject({ code: 0 })
  })

  test('a misspelt setting of a replica: is refused', async () => {
    const refused = await quorate(['serve', '--id', 'a'], { env: { QUORATE_DAAT: 'data' } })
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('did you mean QUORATE_DATA?')])
  })

  test('QUORATE_DISCOVER beside QUORATE_REPLICAS: is only warned of', async () => {
    const { code, stderr } = await quorate(['status'], { env: { ...env, QUORATE_DISCOVER: 'ws://127.0.0.1:1' } })
    expect([code, stderr]).toEqual([0, expect.stringContaining('QUORATE_DISCOVER is not used')])
  })

  test('QUORATE_CLUSTER_ID: names the cluster of a command', async () => {
    const refused = await quorate(['status'], { env: { ...env, QUORATE_CLUSTER_ID: 'another' } })
    expect(refused.stderr).toContain('QUORATE_UNAUTHORIZED')
  })

  test('QUORATE_DISCOVER with --cluster-id: is refused', async () => {
    const refused = await quorate(['status', '--cluster-id', 'shop'], { env: { QUORATE_DISCOVER: 'ws://127.0.0.1:1' } })
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('not --cluster-id')])
  })
})

describe('registers', () => {
  test('put, get, compare-and-set, delete, scan: with the revision', async () => {
    const first = await run('put', 'accounts', 'bob', '10', '--mode', 'cp', '--if-revision', '0')
    expect(first).toMatchObject({ code: 0, stderr: '' })
    expect(first.stdout).toMatch(/^ok: revision 1, on [23] of 3 replicas in [\d.]+ ms\n$/)
    expect(await run('get', 'accounts', 'bob')).toMatchObject({ code: 0, stdout: '10\n' })
    expect(json(await run('put', 'accounts', 'bob', '20', '--if-revision', '1', '--json'))).toMatchObject({
      revision: 2,
    })
    const late = await run('put', 'accounts', 'bob', '30', '--if-revision', '1')
    expect(late).toMatchObject({ code: 1, stdout: '' })
    expect(late.stderr).toMatch(/QUORATE_CONDITION_FAILED.*revision 2/)
    expect(json(await run('get', 'accounts', 'bob', '--level', 'stale', '--json'))).toMatchObject({ value: 20 })
    expect(await run('scan', 'accounts')).toMatchObject({ code: 0, stdout: 'bob\t20\n' })
    expect((await run('delete', 'accounts', 'bob', '--if-revision', '2')).code).toBe(0)
    expect(await run('get', 'accounts', 'bob')).toMatchObject({ code: 1, stdout: '' })
  })

  test('what is for other keyspaces: is refused', async () => {
    await run('put', 'accounts', 'eve', '1', '--mode', 'cp')
    for (const args of [
      ['get', 'accounts', 'eve', '--level', 'local-quorum'],
      ['put', 'accounts', 'eve', '2', '--level', 'all'],
      ['put', 'accounts', 'eve', '2', '--context', 'AQIA'],
      ['put', 'accounts', 'eve', '2', '--mode', 'ap'],
      ['set', 'accounts', 'eve', '2', '--mode', 'ap'],
      ['put', 'carts', 'eve', '2', '--if-revision', '0'],
      ['put', 'carts', 'eve', '2', '--mode', 'quick'],
    ]) {
      expect((await run(...args)).code, args.join(' ')).not.toBe(0)
    }
  })
})

test('add, remove, get, scan, delete: values with a type', async () => {
  expect((await run('add', 'likes', 'post', '2', '--type', 'counter')).stdout).toMatch(/^ok: on [23] of 3 replicas/)
  await run('add', 'likes', 'post', '--', '-3')
  expect(await run('get', 'likes', 'post')).toMatchObject({ code: 0, stdout: '-1\n' })
  await run('add', 'tags', 'post', 'new', '--type', 'set')
  await run('add', 'tags', 'post', 'db')
  await run('remove', 'tags', 'post', 'new')
  expect(await run('scan', 'tags')).toMatchObject({ code: 0, stdout: 'post\t["db"]\n' })
  await run('delete', 'tags', 'post')
  expect((await run('get', 'tags', 'post')).code).toBe(1)
  const refused = await run('add', 'nowhere', 'post', '1')
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('--type counter, set or map')])
})

test('delete with a prefix: all such keys, of maps and of keyspaces with a type; a prefix and a key are one too many', async () => {
  for (const key of ['guest-1', 'guest-2', 'user-1']) await run('set', 'visits', key, '1')
  await run('add', 'hits', 'guest-1', '1', '--type', 'counter')
  expect((await run('delete', 'visits', 'guest-1', '--prefix', 'guest-')).code).toBe(2)
  expect(await run('delete', 'visits')).toMatchObject({ code: 2, stdout: '' })
  expect(await run('delete', 'visits', '--prefix', 'guest-')).toMatchObject({
    code: 0,
    stdout: 'ok: deleted 2 entries\n',
  })
  expect(json(await run('delete', 'hits', '--prefix', '', '--json'))).toEqual({ deleted: 1 })
  expect((await run('scan', 'visits')).stdout).toBe('user-1\t1\n')
  expect((await run('delete', 'nowhere', '--prefix', 'a')).code).toBe(1)
})

test('set, set, get, delete: the last value, and none', async () => {
  expect((await run('set', 'prices', 'milk', '1.19')).stdout).toMatch(/^ok: on [23] of 3 replicas in [\d.]+ ms\n$/)
  await run('set', 'prices', 'milk', '1.29', '--ttl-ms', '3600000')
  expect(await run('get', 'prices', 'milk')).toMatchObject({ code: 0, stdout: '1.29\n' })
  await run('delete', 'prices', 'milk')
  expect((await run('get', 'prices', 'milk')).code).toBe(1)
  expect((await run('set', 'stock', 'milk', '5', '--mode', 'cp')).code).toBe(0)
  expect(json(await run('get', 'stock', 'milk', '--json'))).toMatchObject({ value: 5, revision: 1 })
  expect((await run('set', 'stock', 'milk', '6', '--mode', 'cp', '--ttl-ms', '3600000')).code).toBe(0)
  expect(json(await run('get', 'stock', 'milk', '--json'))).toMatchObject({ expiresAt: expect.any(String) as string })
  const mismatch = await run('set', 'prices', 'milk', '1.39', '--mode', 'cp')
  expect(mismatch).toMatchObject({ code: 1, stdout: '' })
  expect(mismatch.stderr).toContain('QUORATE_KEYSPACE_MISMATCH')
})

describe('watch', () => {
  test('prints what is there, then changes; goes on from a cursor', async () => {
    const flags = cluster.store.map('watched-flags')
    await flags.set('dark-mode', true)
    await flags.set('theme', 'blue')
    const first = await quorateLines(3, ['watch', 'watched-flags', '--json'], { env })
    const told = first.stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>)
    expect(told).toMatchObject([
      { kind: 'set', key: 'dark-mode', value: true },
      { kind: 'set', key: 'theme', value: 'blue' },
      { kind: 'synced' },
    ])
    await flags.delete('theme')
    const since = String(told[2]?.['cursor'])
    const later = await quorateLines(1, ['watch', 'watched-flags', '--since', since], { env })
    expect(later.stdout).toBe('theme\tdeleted\n')
    expect((await quorateLines(1, ['watch', 'watched-flags', 'dark-mode'], { env })).stdout).toBe('dark-mode\ttrue\n')
  })

  test('what cannot be watched: is refused', async () => {
    expect((await run('watch', 'never-heard-of')).stderr).toContain('keyspace never-heard-of is not registered')
    expect((await run('watch')).stderr).toContain('KEYSPACE is missing')
    expect((await run('watch', 'watched-flags', '--since', 'x')).stderr).toContain('not a cursor')
  })
})

describe('keys', () => {
  test('put, get, delete: what is written is printed as JSON, and gone when it is deleted', async () => {
    const put = await run('put', 'carts', 'alice', '["milk","tea"]')
    expect(put).toMatchObject({ code: 0, stderr: '' })
    expect(put.stdout).toMatch(/^ok: on [23] of 3 replicas in [\d.]+ ms\n$/)
    expect(await run('get', 'carts', 'alice')).toMatchObject({ code: 0, stdout: '["milk","tea"]\n', stderr: '' })
    expect(json(await run('get', 'carts', 'alice', '--level', 'a and (b or c)', '--json'))).toMatchObject({
      receipt: { level: 'a and (b or c)', strict: true, reached: 2 },
    })
    expect(json(await run('get', 'carts', 'alice', '--level', 'all', '--json'))).toMatchObject({
      found: true,
      value: ['milk', 'tea'],
      receipt: { level: '3', reached: 3 },
    })
    expect((await run('delete', 'carts', 'alice')).code).toBe(0)
    const gone = await run('get', 'carts', 'alice')
    expect(gone).toMatchObject({ code: 1, stdout: '' })
    expect(gone.stderr).toMatch(/^quorate: not found: key "alice" in keyspace carts was deleted\. [^\n]+\n$/)
  })

  test('a value that is not JSON is a string; one that begins with a dash goes behind --', async () => {
    await Promise.all([run('put', 'plain', 'a', 'hello there'), run('put', 'plain', 'b', '--', '-5')])
    expect((await run('get', 'plain', 'a')).stdout).toBe('"hello there"\n')
    expect((await run('get', 'plain', 'b')).stdout).toBe('-5\n')
  })

  test('a value that would lose something is refused; one that JSON has no word for is shown', async () => {
    for (const value of ['369553424691494913', '{"id":369553424691494913}', '{"a":1,"a":2}', '"\\ud800"']) {
      const refused = await run('put', 'whole', 'a', value)
      expect(refused).toMatchObject({ code: 1, stdout: '' })
      expect(refused.stderr).toMatch(/^quorate: QUORATE_INVALID_OPTION: /)
    }
    await cluster.store.keyspace('whole').put('b', [new Map([[new Date(0), 2n ** 70n]]), NaN, Buffer.from('hi')])
    const shown = '[[["1970-01-01T00:00:00.000Z","1180591620717411303424"]],"NaN","aGk="]'
    expect((await run('get', 'whole', 'b')).stdout).toBe(`${shown}\n`)
    expect((await run('scan', 'whole')).stdout).toBe(`b\t${shown}\n`)
    expect(json(await run('get', 'whole', 'b', '--json'))).toMatchObject({ value: JSON.parse(shown) as unknown })
  })

  test('siblings are all shown, with what makes them one', async () => {
    await run('put', 'sib', 'x', '1')
    await run('put', 'sib', 'x', '2')
    const { code, stdout, stderr } = await run('get', 'sib', 'x')
    expect(code).toBe(0)
    expect(stdout.trim().split('\n').toSorted()).toEqual(['1', '2'])
    const context = /--context (\S+)\n$/.exec(stderr)?.[1] ?? ''
    expect((await run('put', 'sib', 'x', '3', '--context', context)).code).toBe(0)
    expect(await run('get', 'sib', 'x')).toMatchObject({ stdout: '3\n', stderr: '' })
  })

  test('not found: with --json the result is printed too, and no keyspace is made by reading', async () => {
    await cluster.store.keyspace('known').put('x', 1)
    const never = await run('get', 'known', 'y', '--json')
    expect(never.code).toBe(1)
    expect(json(never)).toMatchObject({ found: false, deleted: false, siblings: [] })
    expect(json(await run('get', 'unknown', 'y', '--json'))).toMatchObject({ found: false })
    expect((await run('get', 'unknown', 'y')).stderr).toContain('keyspace unknown is not registered')
    expect((await run('scan', 'unknown')).code).toBe(1)
    expect(await cluster.store.registered('unknown')).toBeUndefined()
  })

  test('scan lists in key order, as text and as lines of JSON', async () => {
    const keyspace = cluster.store.keyspace<number>('list')
    for (const key of ['b', 'a', 'c', 'x']) await keyspace.put(key, key.charCodeAt(0))
    expect((await run('scan', 'list', '--limit', '2')).stdout).toBe('a\t97\nb\t98\n')
    expect((await run('scan', 'list', '--reverse', '--before', 'x', '--limit', '2')).stdout).toBe('c\t99\nb\t98\n')
    const { stdout } = await run('scan', 'list', '--after', 'b', '--json')
    const rows = stdout
      .trim()
      .split('\n')
      .map((row) => JSON.parse(row) as { key: string; value: number })
    expect(rows.map(({ key, value }) => [key, value])).toEqual([
      ['c', 99],
      ['x', 120],
    ])
  })

  test('keys and values with control characters: stay in their line, and command no terminal', async () => {
    const key = 'a\tb\n\u001B[31m\u009B31m'
    await run('set', 'odd', key, 'x\u009B31m')
    const line = String.raw`"a\tb\n\u001b[31m\u009b31m"` + '\t' + String.raw`"x\u009b31m"` + '\n'
    expect((await run('scan', 'odd')).stdout).toBe(line)
    expect((await quorateLines(1, ['watch', 'odd'], { env })).stdout).toBe(line)
    expect(json(await run('get', 'odd', key, '--json'))).toMatchObject({ value: 'x\u009B31m' })
    const missing = await run('get', 'odd', '\u001B[31m')
    expect(missing.stderr).toMatch(/^quorate: not found: [^\p{Cc}]+ quorate set odd KEY VALUE\.\n$/u)
  })

  test('status says who can be reached, and finds the cluster by the port of its HTTP', async () => {
    const { code, stdout } = await quorate(['status', '--port', String(http.port)])
    expect(code).toBe(0)
    expect(stdout).toContain('3 of 3 replicas reachable')
    expect(json(await run('status', '--json'))).toMatchObject({
      role: 'client',
      replicas: { a: { state: 'reachable' } },
    })
  })

  test('repair: each replica named exchanges with the others; what answers without a replica refuses', async () => {
    const side = await startHttp({ store: cluster.node('a') })
    try {
      await cluster.store.keyspace('repaired').put('x', 1)
      const { code, stdout } = await quorate(['repair', '--http', side.url])
      expect(code).toBe(0)
      expect(stdout).toMatch(/b {2}done, \d+ differed/)
      expect(json(await quorate(['repair', '--port', String(side.port), '--json']))).toMatchObject({
        http: `http://127.0.0.1:${side.port}`,
        replicas: { b: { outcome: 'done' }, c: { outcome: 'done' } },
      })
      const elsewhere = { env: { QUORATE_DISCOVER: 'shop:7101' } }
      expect(await quorate(['repair', '--port', String(side.port)], elsewhere)).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('QUORATE_DISCOVER is not used') as string,
      })
      expect((await quorate(['repair', '--port', String(http.port), '--json'], elsewhere)).stdout).toContain(
        'which QUORATE_DISCOVER does not name',
      )
      expect((await quorate(['repair', '--http', http.url])).stderr).toContain('this process has no replica')
      expect((await quorate(['repair', '--port', String(http.port)])).stderr).toContain('is not quorate start')
    } finally {
      await side.close()
    }
    expect((await quorate(['repair', '--http', side.url])).stderr).toContain(`no response from ${side.url}`)
  })

  test('--cluster-id: reaches a cluster of that name, and no other', async () => {
    const node = await openNode({ id: 'a', clusterId: 'second' })
    try {
      const replica = ['--replica', `a=${node.url}`]
      const there = [...replica, '--cluster-id', 'second']
      for (const args of [['put', 'k', 'x', '1'], ['get', 'k', 'x'], ['scan', 'k'], ['delete', 'k', 'x'], ['status']]) {
        expect(await quorate([...args, ...there]), args.join(' ')).toMatchObject({ code: 0, stderr: '' })
      }
      const { code, stderr } = await quorate(['get', 'k', 'x', ...replica])
      expect(code).toBe(1)
      expect(stderr).toMatch(/QUORATE_UNAUTHORIZED.*cluster/)
    } finally {
      await node.close()
    }
  })

  test('status: says why a replica cannot be reached', async () => {
    const node = await openNode({ id: 'a', peers: { b: 'ws://127.0.0.1:1' } })
    try {
      const replicas = ['--replica', `a=${node.url}`, '--replica', 'b=ws://127.0.0.1:1', '--timeout', '2000']
      const { code, stdout } = await quorate(['status', ...replicas])
      expect(code).toBe(0)
      expect(stdout).toMatch(/a {2}reachable/)
      expect(stdout).toMatch(/b {2}unreachable .*connection refused: nothing listens on 127\.0\.0\.1:1/)
      expect(stdout).toContain('warning: no majority can be reached')
    } finally {
      await node.close()
    }
  })

  test('replicas may be named one by one', async () => {
    const named = Object.entries(cluster.urls).flatMap(([id, url]) => ['--replica', `${id}=${url}`])
    expect((await quorate(['put', 'named', 'x', '1', ...named])).code).toBe(0)
  })
})

describe('what fails says one line and what to do:', () => {
  test.for([
    [2, [], 'no command is given', 'quorate start'],
    [2, ['repair', '--http', 'here'], '--http is "here"', 'http://host:port'],
    [2, ['strat'], 'unknown command "strat"', 'Did you mean quorate start?'],
    [2, ['frobnicate'], 'unknown command', '--help'],
    [2, ['get', 'carts', 'x', '--levle', 'one'], 'unknown option --levle', 'did you mean --level?'],
    [2, ['put', 'carts', 'x', '-5'], 'unknown option -5', '--'],
    [2, ['get', 'carts'], 'KEY is missing', 'quorate get --help'],
    [2, ['put', 'carts', 'x', 'a', 'b'], 'unexpected argument "b"', 'quote'],
    [2, ['start', '--replicas', 'many'], '--replicas is "many"', 'from 1 to 26'],
    [2, ['start', '--replicas', '27'], '--replicas is "27"', 'from 1 to 26'],
    [2, ['start', '--port', '70000'], '--port is "70000"', 'from 1 to'],
    [2, ['start', '--data'], "'--data <value>' argument missing", '--help'],
    [2, ['serve', '--id', 'a'], '--listen is missing', 'quorate serve --help'],
    [2, ['serve', '--cluster', 'shop', '--size', '3'], '--discover is missing', 'addresses of the replicas'],
    [
      2,
      ['serve', '--cluster', 'shop', '--size', '3', '--discover', 's:1', '--id', 'a'],
      '--discover takes no --id',
      'leave',
    ],
    [2, ['serve', '--id', 'a', '--listen', '0', '--wait'], '--wait is for a replica', 'quorate serve --help'],
    [1, ['serve', '--cluster', 'shop', '--size', '3', '--discover', 'shop'], 'QUORATE_INVALID_OPTION', 'shop:7101'],
    [2, ['serve', '--id', 'a', '--listen', 'here'], '"here"', '127.0.0.1:7101'],
    [2, ['serve', '--id', 'a', '--listen', '1', '--peer', 'b'], '"b"', 'b=ws://host:port'],
    [2, ['get', 'a', 'b', '--replica', 'a=http://x'], '"a=http://x"', 'ws://'],
    [2, ['get', 'a', 'b', '--port', '1', '--replica', 'ws://127.0.0.1:1'], '--replica takes no --port', 'leave'],
    [2, ['get', 'a', 'b', '--port', '1'], '--port and QUORATE_REPLICAS', 'leave'],
    [2, ['repair', '--port', '1', '--http', 'http://127.0.0.1:1'], '--http takes no --port', 'leave'],
    [2, ['serve', '--id', 'a', '--listen', '0', '--http-name', 'a'], '--http-name needs --http', '--help'],
    [2, ['get', 'a', 'b', '--replica', 'a='], '"a="', 'ws://'],
    [2, ['status', '--replica', 'a=ws://my host:1'], 'replica a in --replica is "ws://my host:1"', 'ws://host:port'],
    [2, ['serve', '--id', 'a', '--listen', '1', '--peer', 'b=ws://h:port'], 'replica b in --peer', 'ws://host:port'],
    [1, ['status', '--cluster-id', 'another'], 'QUORATE_UNAUTHORIZED', 'cluster'],
    [1, ['serve', '--id', 'a b', '--listen', '0'], 'QUORATE_INVALID_OPTION', 'letters'],
    [1, ['serve', '--id', 'a', '--listen', '0.0.0.0:0', '--memory'], 'QUORATE_INVALID_OPTION', 'secret'],
    [1, ['get', 'carts', 'x', '--level', 'most'], 'QUORATE_INVALID_OPTION', 'quorum, all'],
    [1, ['get', 'carts', ''], 'QUORATE_INVALID_OPTION', 'not empty'],
    [1, ['get', 'no keyspace', 'x'], 'QUORATE_INVALID_OPTION', 'letters'],
    [1, ['put', 'carts', 'x', '{milk'], 'QUORATE_INVALID_OPTION', 'quote it'],
    [1, ['put', 'carts', 'x', '1', '--context', 'mine'], 'QUORATE_INVALID_OPTION', 'unchanged'],
    [
      1,
      ['get', 'carts', 'x', '--replica', 'a=ws://127.0.0.1:1', '--timeout', '300'],
      'QUORATE_UNAVAILABLE',
      'replicas run',
    ],
  ] as const)('exit code %i for %j', async ([code, args, said, advice]) => {
    await cluster.store.keyspace('carts').put('x', 1)
    const failed = await quorate(args, { env })
    expect(failed.stderr).toMatch(/^quorate: [^\n]+\n$/)
    expect(failed.stderr).toContain(said)
    expect(failed.stderr).toContain(advice)
    expect(failed).toMatchObject({ code, stdout: '' })
  })

  test('no cluster on the port', async () => {
    const { code, stderr } = await quorate(['get', 'carts', 'x', '--port', '9'])
    expect(code).toBe(1)
    expect(stderr).toMatch(
      /^quorate: QUORATE_UNAVAILABLE: no cluster answers at http:\/\/127\.0\.0\.1:9[^\n]+quorate start[^\n]+\n$/,
    )
  })

  test('a retry that fails before its write is sent: is in doubt', async () => {
    await run('put', 'untyped', 'x', '1')
    const { stdout } = await run('add', 'untyped', 'x', '1', '--operation', 'a-b-c', '--json')
    expect(JSON.parse(stdout)).toMatchObject({ error: { outcome: 'unknown', operation: 'a-b-c' } })
  })

  test('with --json the error is printed as JSON as well', async () => {
    const { code, stdout } = await run('get', 'carts', 'x', '--level', 'most', '--json')
    expect(code).toBe(1)
    expect(JSON.parse(stdout)).toMatchObject({ error: { code: 'QUORATE_INVALID_OPTION', outcome: 'none' } })
    expect((await quorate(['--json'])).stdout).toContain('no command is given')
    const repair = await quorate(['repair', '--port', '9', '--json'])
    expect(JSON.parse(repair.stdout)).toMatchObject({ error: { code: 'QUORATE_UNAVAILABLE' } })
  })
})

describe('a write without an answer', () => {
  /** Cuts off every client as soon as the key is stored. */
  class NoAnswers extends LinkFaults {
    node: Node | undefined
    override get quiet(): boolean {
      return false
    }
    override isCut(): boolean {
      return (this.node?.copy('late', 'k')?.values.length ?? 0) > 0
    }
  }

  test.for([
    ['set', /The write may have happened\. Repeat the same command: it replaces the value\.$/],
    ['put', /The write may have happened\. Retry with --operation \S+: the write is then applied at most once\.$/],
  ] as const)('of quorate %s: says how to repeat it', async ([command, advice]) => {
    const faults = new NoAnswers()
    const node = await prepareNode({ id: 'a' }, faults)
    try {
      await node.map('late').set('other', 1)
      faults.node = node
      const args = [command, 'late', 'k', '1', '--replica', `a=${node.url}`, '--timeout', '1000']
      const { code, stderr } = await quorate(args)
      expect(code).toBe(1)
      expect(stderr.trim()).toMatch(advice)
    } finally {
      await node.close()
    }
  })
})

describe('help', () => {
  test('--help lists every command, and each command has its own', async () => {
    const { code, stdout } = await quorate(['--help'])
    expect(code).toBe(0)
    const names = [...stdout.matchAll(/^ {2}([a-z]+) /gm)].map(([, name = '']) => name)
    expect(names).toEqual(expect.arrayContaining(['start', 'serve', 'get', 'put', 'delete', 'scan', 'status']))
    // Each is a process of its own.
    const helps = await Promise.all(names.map((name) => quorate([name, '--help'])))
    expect(helps.map((help) => /^quorate ([a-z]+)/.exec(help.stdout)?.[1])).toEqual(names)
    for (const help of helps) {
      expect(help).toMatchObject({ code: 0, stderr: '' })
      expect(help.stdout).toMatch(/^quorate [a-z]+[^]*Options:[^]*--json[^]*Examples:/)
      expect(help.stdout.split('\n').filter((line) => line.length > 130 && !line.startsWith(' '))).toEqual([])
    }
  })

  test('-h, -v, and --json before the command: as usual', async () => {
    const [help, helpOfGet, version] = await Promise.all([quorate(['-h']), quorate(['get', '-h']), quorate(['-v'])])
    expect(help).toEqual(await quorate(['--help']))
    expect(helpOfGet).toEqual(await quorate(['help', 'get']))
    expect(JSON.parse((await quorate(['--json', '--version'])).stdout)).toEqual({ version: version.stdout.trim() })
  })

  test('--version is the version of the package', async () => {
    expect((await quorate(['--version'])).stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
  })
})

describe('alter', () => {
  test('changes the quorums, and says what they are; bad ones are refused', async () => {
    await run('set', 'tuned', 'k', 'v')
    expect(await run('alter', 'tuned', '--read', '1', '--write', 'all')).toMatchObject({
      code: 0,
      stdout: 'ok: changed tuned: reads 1, writes 3\n',
    })
    const again = await run('alter', 'tuned', '--read', '1', '--json')
    expect([again.code, json(again)]).toMatchObject([0, { changed: false, definition: { read: '1', write: '3' } }])
    expect((await run('alter', 'tuned', '--sloppy', 'no')).stdout).toMatch(/writes 3, sloppy no\n$/)
    expect((await run('get', 'tuned', 'k')).stdout).toBe('"v"\n')
    const refused = await Promise.all([
      run('alter', 'tuned'),
      run('alter', 'tuned', '--sloppy', 'perhaps'),
      run('alter', 'tuned', '--phase1', '2'),
      run('alter', 'unheard', '--read', '1'),
    ])
    expect(refused.map(({ code }) => code)).toEqual([2, 2, 1, 1])
    const messages = [/nothing to change/, /use yes or no/, /"phase1" is not an option/, /not registered/]
    refused.forEach(({ stderr }, i) => expect(stderr).toMatch(messages[i] as RegExp))
  })
})

describe('drop', () => {
  test('only with the name repeated, or typed on a terminal', async () => {
    await run('set', 'passing', 'k', 'v')
    for (const args of [[], ['--confirm', 'carts'], ['--confirm', '']]) {
      const refused = await run('drop', 'passing', ...args)
      expect(refused).toMatchObject({ code: 2, stdout: '' })
      expect(refused.stderr).toMatch(/--confirm is .*repeat the name, (as --confirm )?passing/)
    }
    expect((await run('get', 'passing', 'k')).stdout).toBe('"v"\n')
    expect(await run('drop', 'passing', '--confirm', 'passing')).toMatchObject({
      code: 0,
      stdout: 'ok: dropped passing\n',
    })
    expect((await run('get', 'passing', 'k')).stderr).toContain('keyspace passing is not registered')
    const again = await run('drop', 'passing', '--confirm', 'passing', '--json')
    expect([again.code, json(again)]).toEqual([1, { dropped: false, waiting: [] }])
  })
})

test('watch of a keyspace that cannot be looked up: is unavailable, as for a watcher of the library', async () => {
  await using weakened = await startLocalCluster({ replicas: 3 })
  await Promise.all([weakened.kill('b'), weakened.kill('c')])
  const { code, stderr } = await quorate(['watch', 'unknown', '--replica', `a=${weakened.urls['a']}`])
  expect([code, stderr]).toEqual([1, expect.stringContaining('QUORATE_UNAVAILABLE: watch in unknown')])
})
