/**
 * A service's own tests in Jest without any configuration. Jest runs them in a realm of their own, with other classes
 * than those of Node.js, and has no `import()`.
 */
const { mkdirSync, mkdtempSync, rmSync, writeFileSync } = require('node:fs')
const { createServer } = require('node:http')
const { tmpdir } = require('node:os')
const path = require('node:path')
const { connect, openNode, QuorateError, startLocalCluster } = require('quorate')
const { mountHttp } = require('quorate/http')
const { exports: subpaths } = require('quorate/package.json')
const { parseQuorums } = require('quorate/quorum')
const { once } = require('quorate/schedule')

const SECRET = 'a secret of the tests'
const VALUES = {
  object: { name: 'Alice', cart: ['milk', { tea: 2 }], nothing: null, missing: undefined },
  date: new Date(1_700_000_000_000),
  buffer: Buffer.from('bytes'),
  bytes: new Uint8Array([1, 2, 3]),
  floats: new Float64Array([0.5]),
  arrayBuffer: new Uint8Array([1, 2, 3]).buffer,
  map: new Map([[1, { at: new Date(0) }]]),
  set: new Set(['a', 1]),
  nested: { at: new Date(0), bytes: Buffer.from([1]), raw: new Uint8Array([1]), tags: new Set(['a']), big: 2n ** 70n },
  expression: /a+/g,
  error: new RangeError('too far'),
}
const MODES = {
  siblings: {},
  lww: { conflicts: 'lww' },
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
}

// As in the other tests with real sockets and disks, which share a machine.
jest.setTimeout(60_000)

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-jest-'))
let cluster
let store

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3 })
  store = cluster.store
})

afterAll(async () => {
  await cluster.close()
  rmSync(folder, { recursive: true })
})

test.each(Object.keys(subpaths))('require: %s has exports', (subpath) => {
  expect(Object.keys(require(path.posix.join('quorate', subpath)))).not.toEqual([])
})

test.each(Object.keys(MODES))('a map of %s: values come back strictly equal', async (name) => {
  const map = store.map(name, MODES[name])
  await map.setMany(Object.entries(VALUES))
  for (const [key, value] of Object.entries(VALUES)) expect([key, await map.get(key)]).toStrictEqual([key, value])
  await map.update('object', async (before) => ({ ...before, name: 'Bob' }), name === 'lww' ? { level: 'one' } : {})
  expect(await map.get('object')).toStrictEqual({ ...VALUES.object, name: 'Bob' })
  await map.delete('date')
  const keys = []
  for await (const key of map.keys()) keys.push(key)
  expect(keys).toHaveLength(Object.keys(VALUES).length - 1)
})

test('values that Node.js made: come back equal', async () => {
  const map = store.map('cloned')
  for (const key of ['object', 'date', 'map', 'set']) {
    await map.set(key, structuredClone(VALUES[key]))
    expect(await map.get(key)).toStrictEqual(VALUES[key])
  }
  await map.set('text', new TextEncoder().encode('abc'))
  expect(await map.get('text')).toStrictEqual(new Uint8Array([97, 98, 99]))
  await map.setMany(structuredClone([['pair', 1]]))
  expect(await map.get('pair', structuredClone({ level: 'all' }))).toBe(1)
})

test('counters, sets and maps: take changes', async () => {
  const likes = store.map('likes', { type: 'counter' })
  await likes.add('post', 2)
  expect(await likes.get('post')).toBe(2)
  const tags = store.map('tags', { type: 'set' })
  await tags.add('post', 'new')
  expect(await tags.get('post')).toStrictEqual(new Set(['new']))
  const profiles = store.map('profiles', { type: 'map' })
  await profiles.set('alice', 'seen', VALUES.date)
  await profiles.set('alice', 'photo', VALUES.buffer)
  expect(await profiles.get('alice')).toStrictEqual({ seen: VALUES.date, photo: VALUES.buffer })
})

test('watch: tells a value, and ends by its signal', async () => {
  const flags = store.map('flags')
  await flags.set('dark', { since: VALUES.date })
  const stop = new AbortController()
  const seen = []
  for await (const { value } of flags.watch({ key: 'dark', signal: stop.signal })) {
    if (seen.push(value) === 1) await flags.set('dark', false)
    else stop.abort()
  }
  expect(seen).toStrictEqual([{ since: VALUES.date }, false])
})

test('locks and jobs: run their work', async () => {
  expect(await store.withLock('nightly', () => Promise.resolve('done'))).toBe('done')
  let job
  await new Promise((resolve) => (job = once(store, 'tick', { every: 1000 }, resolve)))
  await job.close()
})

test('errors: are of one class in all subpaths, and have their codes', async () => {
  expect(() => parseQuorums({ read: '2 of (' })).toThrow(QuorateError)
  const refused = store.map('carts').set('alice', () => {})
  await expect(refused).rejects.toBeInstanceOf(Error)
  await expect(refused).rejects.toMatchObject({ name: 'QuorateError', code: 'QUORATE_INVALID_OPTION' })
  const aborted = store.map('carts').get('alice', { signal: AbortSignal.abort() })
  await expect(aborted).rejects.toMatchObject({ code: 'QUORATE_ABORTED' })
})

test('dataDir: keeps values, and what is wrong with one is told', async () => {
  const options = { id: 'a', listen: { port: 0 }, dataDir: path.join(folder, 'a') }
  const first = await openNode(options)
  await first.map('notes').setMany(Object.entries(VALUES))
  await expect(openNode(options)).rejects.toThrow(/is in use/)
  await first.close()
  const second = await openNode(options)
  for (const [key, value] of Object.entries(VALUES)) expect(await second.map('notes').get(key)).toStrictEqual(value)
  await second.close()
  mkdirSync(path.join(folder, 'b'))
  writeFileSync(path.join(folder, 'b', 'file'), '')
  const below = openNode({ ...options, dataDir: path.join(folder, 'b', 'file', 'data') })
  await expect(below).rejects.toMatchObject({ code: 'QUORATE_STORAGE' })
})

test('fake timers: calls end under them, and afterwards', async () => {
  const node = await openNode({ id: 'a', dataDir: path.join(folder, 'faked') })
  jest.useFakeTimers()
  await Promise.all([store.map('faked').set('k', 1), node.map('faked').update('k', () => 1)])
  jest.useRealTimers()
  await Promise.all([store.map('faked').set('k', 2), node.map('faked').set('k', 2)])
  expect([await store.map('faked').get('k'), await node.map('faked').get('k')]).toEqual([2, 2])
  await node.close()
})

test("an application's server: carries an encrypted link, the HTTP API and the page", async () => {
  const server = createServer()
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = `127.0.0.1:${server.address().port}/quorate`
  const node = await openNode({ id: 'a', server, secret: SECRET })
  const mounted = mountHttp({ store: node, server, secret: `not ${SECRET}` })
  const client = await connect({ replicas: { a: `ws://${address}` }, secret: SECRET, encrypt: true })
  await client.map('notes').set('first', { bytes: VALUES.buffer, tags: VALUES.set })
  const headers = { authorization: `Bearer not ${SECRET}`, connection: 'close' }
  const note = await fetch(`http://${address}/map/notes/first`, { headers })
  expect(await note.json()).toEqual({ bytes: 'Ynl0ZXM=', tags: ['a', 1] })
  const page = await fetch(`http://${address}/`, { headers: { ...headers, accept: 'text/html' } })
  expect(await page.text()).toContain('<html')
  mounted.close()
  await client.close()
  await node.close()
  await new Promise((resolve) => server.close(resolve))
})
