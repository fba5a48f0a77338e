/** Maps over HTTP: plain values, without causal contexts. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ask, put, serveCluster, type Served } from '../../support/http.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

let served: Served
let map: string

beforeAll(async () => {
  served = await serveCluster()
  map = `${served.http.url}/map`
})

afterAll(() => served.close())

const remove = (url: string): Promise<Response> => fetch(url, { method: 'DELETE' })

test.for([
  ['PUT', 'map/held-1/k', 200],
  ['PUT', 'kv/held-2/k', 200],
  ['PUT', 'map/held-3/k?mode=cp', 409],
  ['POST', 'map/held-4/k?type=counter', 409],
] as const)('%s /%s before the first call of the program: the map gets the options of its handle', async (row) => {
  const [method, path, status] = row
  const node = served.cluster.node('a')
  const held = node.map(path.split('/')[1] as string, { r: 1, w: 3 })
  const said = await ask(`${served.http.url}/${path}`, { method, body: '{"add":1}' })
  expect([said.status, (await held.set('own', 1)).level]).toEqual([status, '3'])
  expect(node.health()).toMatchObject({ ready: true, warnings: [] })
})

describe.for(['', '?mode=cp'])('a map made with "%s"', (mode) => {
  const name = mode === '' ? 'carts' : 'accounts'

  test('set, set, get: the last value itself; set, delete, get: 404', async () => {
    const url = `${map}/${name}/alice`
    await put(`${url}${mode}`, ['milk'])
    expect((await put(url, ['tea'])).json).toMatchObject({ receipt: { reached: expect.any(Number) as number } })
    const read = await fetch(url)
    expect([read.status, await read.text()]).toEqual([200, '["tea"]\n'])
    expect((await remove(url)).status).toBe(200)
    expect(await ask(url)).toMatchObject({ status: 404, json: { reason: 'no-such-key' } })
  })

  test('entries: in order, by page', async () => {
    for (const key of ['list-c', 'list-a', 'list-b']) await put(`${map}/${name}/${key}${mode}`, key)
    const first = await ask(`${map}/${name}?prefix=list&limit=2`)
    expect(first.json).toEqual({
      entries: [
        { key: 'list-a', value: 'list-a' },
        { key: 'list-b', value: 'list-b' },
      ],
      next: 'list-b',
    })
    const rest = await ask(`${map}/${name}?prefix=list&after=list-b`)
    expect(rest.json).toEqual({ entries: [{ key: 'list-c', value: 'list-c' }] })
    const last = await ask(`${map}/${name}?prefix=list&reverse=true&before=list-c&limit=1`)
    expect(last.json).toEqual({ entries: [{ key: 'list-b', value: 'list-b' }], next: 'list-b' })
    const records = await ask(`${map.replace(/map$/, 'kv')}/${name}?prefix=list&reverse=true&before=list-c&limit=1`)
    expect(records.json).toMatchObject({ entries: [{ key: 'list-b' }] })
    expect((await ask(`${map}/${name}?reverse=yes`)).status).toBe(400)
  })
})

test('siblings of a keyspace: a PUT to the map replaces them all', async () => {
  const kv = `${served.http.url}/kv/seats/12a`
  await Promise.all([put(kv, 'bob'), put(kv, 'eve')])
  await put(`${map}/seats/12a`, 'zoe')
  expect((await ask(`${kv}?level=all`)).json).toMatchObject({ value: 'zoe', siblings: ['zoe'] })
})

test.for(['ap', 'cp'])('?maxStaleMs in %s: may miss the write of another process, and not its own', async (mode) => {
  const url = `${map}/bounded-${mode}/k`
  const read = async (): Promise<unknown> => (await ask(`${url}?maxStaleMs=60000`)).json
  await put(`${url}?mode=${mode}`, 1)
  await read()
  await served.cluster.node('c').map(`bounded-${mode}`).set('k', 2)
  expect(await read()).toBe(1)
  await put(url, 3)
  expect(await read()).toBe(3)
})

describe('types', () => {
  const change = (path: string, body: unknown, headers = {}): ReturnType<typeof ask> => {
    return ask(`${map}/${path}`, { method: 'POST', body: JSON.stringify(body), headers })
  }

  test('POST adds and removes; GET, DELETE and the list of entries are as for other maps', async () => {
    expect((await change('likes/post?type=counter', { add: 2 })).json).toMatchObject({ receipt: {} })
    await change('likes/post', { add: -3 })
    expect((await ask(`${map}/likes/post`)).text).toBe('-1\n')
    await change('tags/post?type=set', { add: 'new' })
    await change('tags/post', { add: { id: 1 } })
    await change('tags/post', { remove: 'new' })
    expect((await ask(`${map}/tags`)).json).toEqual({ entries: [{ key: 'post', value: [{ id: 1 }] }] })
    await change('profiles/al?type=map', { add: { age: 30 } })
    await change('profiles/al', { add: { name: 'Al' } })
    await change('profiles/al', { remove: 'age' })
    expect((await ask(`${map}/profiles/al`)).json).toEqual({ name: 'Al' })
    expect((await remove(`${map}/profiles/al`)).status).toBe(200)
    expect(await ask(`${map}/profiles/al`)).toMatchObject({ status: 404, json: { reason: 'no-such-key' } })
  })

  test('with an operation, a change counts once', async () => {
    const operation = await served.cluster.store.map('once', { type: 'counter' }).operation('k')
    for (let i = 0; i < 3; i++) await change('once/k', { add: 1 }, { 'x-quorate-operation': operation })
    expect((await ask(`${map}/once/k`)).text).toBe('1\n')
  })

  test('what does not fit the type: is refused, with what to do', async () => {
    await put(`${map}/untyped/x`, 1)
    await change('votes/x?type=counter', { add: 1 })
    await change('fields/x?type=map', { add: { a: 1 } })
    const refused = [
      [change('votes/x?type=set', { add: 1 }), 409, /type is "counter" in the cluster/],
      [change('votes/x?type=list', { add: 1 }), 400, /use counter, set, map/],
      [change('votes/x', { add: 1.5 }), 400, /use a whole number/],
      [change('votes/x', { remove: 1 }), 400, /add a negative number/],
      [change('votes/x', { add: 1, remove: 2 }), 400, /is not a change/],
      [change('fields/x', { add: { a: 1, b: 2 } }), 400, /an object with one field/],
      [change('untyped/x', { add: 1 }), 409, /have no type: write them whole/],
      [change('nowhere/x', { add: 1 }), 404, /name its type/],
      [put(`${map}/votes/x`, 1), 400, /change them with POST/],
      [ask(`${served.http.url}/kv/votes/x`), 409, /have the type counter/],
    ] as const
    for (const [call, status, message] of refused) {
      const { json, ...said } = await call
      expect([said.status, json?.['message']]).toEqual([status, expect.stringMatching(message)])
    }
  })
})

test('?mode=cp for a map with mode ap: is a mismatch, and nothing is written', async () => {
  await put(`${map}/plain/x`, 1)
  const refused = { status: 409, json: { code: 'QUORATE_KEYSPACE_MISMATCH', outcome: 'none' } }
  expect(await put(`${map}/plain/x?mode=cp`, 2)).toMatchObject(refused)
  expect(await put(`${map}/plain/x?mode=cp`, 2)).toMatchObject(refused)
  expect((await ask(`${map}/plain/x`)).text).toBe('1\n')
})

test('?mode=cp for registers with other options: is a PUT like any other', async () => {
  const led = served.cluster.store.map('led', { mode: 'cp', leader: true })
  await led.set('x', 1)
  expect((await put(`${map}/led/x?mode=cp`, 2)).status).toBe(200)
  expect(await led.get('x')).toBe(2)
})

test.for<[string, string, number]>([
  ['a map that is not there', 'nothing/here', 404],
  ['an unknown option', 'carts/alice?lvl=one', 400],
  ['a key in two parts', 'carts/a/b', 400],
  ['a negative bound', 'carts/alice?maxStaleMs=-1', 400],
  ['a bound at level one', 'carts/alice?maxStaleMs=5&level=one', 400],
  ['an unknown level', 'carts/alice?level=most', 400],
])('%s: is a clear answer', async ([, path, status]) => {
  expect((await ask(`${map}/${path}`)).status).toBe(status)
})

test('DELETE of a name drops the keyspace, if the name is repeated; requests for it find a new one', async () => {
  const url = `${map}/passing`
  const kv = `${served.http.url}/kv/passing`
  await put(`${url}/k`, 'before')
  expect((await ask(`${kv}/k`)).json).toMatchObject({ value: 'before' })
  const [missing, other] = [await ask(url, { method: 'DELETE' }), await ask(`${url}?drop=carts`, { method: 'DELETE' })]
  const message = expect.stringContaining('repeat its name as ?drop=passing') as string
  expect([missing, other]).toMatchObject([
    { status: 400, json: { code: 'QUORATE_INVALID_OPTION', message } },
    { status: 400, json: { message } },
  ])
  expect((await ask(`${url}/k`)).json).toBe('before')
  const dropped = await ask(`${url}?drop=passing`, { method: 'DELETE' })
  expect(dropped).toMatchObject({ status: 200, json: { dropped: true, waiting: [] } })
  expect(await ask(`${url}/k`)).toMatchObject({ status: 404, json: { reason: 'no-such-map' } })
  expect(await ask(`${kv}/k`)).toMatchObject({ status: 404, json: { reason: 'no-such-keyspace' } })
  expect(await ask(`${kv}?drop=passing`, { method: 'DELETE' })).toMatchObject({ status: 404 })
  // Of the other kind, which was known for the name before.
  await put(`${url}/k?mode=cp`, 'after')
  expect((await ask(`${kv}/k`)).json).toMatchObject({ value: 'after', revision: 1 })
})

test('PATCH of a name changes the options of the keyspace', async () => {
  const url = `${map}/tuned`
  await put(`${url}/k`, 'v')
  const changed = await ask(url, { method: 'PATCH', body: '{"r":1,"w":3}' })
  expect(changed).toMatchObject({ status: 200, json: { changed: true, definition: { read: '1', write: '3' } } })
  const refused = await Promise.all(['{"n":4}', '[]', '{"r":9}'].map((body) => ask(url, { method: 'PATCH', body })))
  expect(refused.map(({ status }) => status)).toEqual([400, 400, 400])
  expect(await ask(`${url}/k`)).toMatchObject({ status: 200 })
})
