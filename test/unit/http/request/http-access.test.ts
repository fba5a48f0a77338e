/** The HTTP side of a node with clients: they need their secret, and have their rights. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startHttp, type HttpSide } from '../../../../src/http/http-server.ts'
import { openNode, type Node } from '../../../../src/index.ts'
import { ask } from '../../../support/http.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const clients = [
  { name: 'shop', secret: 'a secret: of the shop', may: ['read flags/*', 'write carts/eu*'] },
  { name: 'ops', secret: 'a secret of operations', may: ['write *'] },
]
let node: Node
let http: HttpSide

beforeAll(async () => {
  node = await openNode({ id: 'a', secret: 'a secret of the cluster', clients })
  http = await startHttp({ store: node })
  await node.map('flags').set('dark', true)
  await node.map('carts').set('us', 1)
})

afterAll(async () => {
  await http.close()
  await node.close()
})

test('the names of large and busy keys: are in no answer about the state, whoever asks', async () => {
  await node.map('carts').set('a-name-to-keep', 'x'.repeat(1_000))
  const reading = setInterval(() => void node.map('carts').get('a-name-to-keep'), 100)
  const [large, busy] = await Promise.all([node.largeKeys(), node.busyKeys()])
  clearInterval(reading)
  expect([large.keys[0]?.key, busy.keys[0]?.key]).toEqual(['a-name-to-keep', 'a-name-to-keep'])
  for (const path of ['/metrics', '/ready', '/report', '/status', '/cluster']) {
    for (const headers of [{}, SHOP, OPS])
      expect((await ask(`${http.url}${path}`, { headers })).text).not.toContain('a-name-to-keep')
  }
  expect((await ask(`${http.url}/metrics`, { headers: OPS })).text).toContain(
    'quorate_keyspace_keys{keyspace="carts"} 2',
  )
})

const bearer = (text: string): Record<string, string> => ({ authorization: `Bearer ${text}` })
const SHOP = bearer('shop:a secret: of the shop')
const OPS = { authorization: `Basic ${Buffer.from('ops:a secret of operations').toString('base64')}` }

test.for([
  ['GET', '/map/flags/dark', SHOP, 200],
  ['GET', '/kv/flags/dark', SHOP, 200],
  ['HEAD', '/map/flags/dark', SHOP, 200],
  ['GET', '/map/flags?prefix=d', SHOP, 200],
  ['PUT', '/map/flags/dark', SHOP, 403],
  ['PUT', '/kv/flags/dark', SHOP, 403],
  ['DELETE', '/map/flags/dark', SHOP, 403],
  ['DELETE', '/map/flags?drop=flags', SHOP, 403],
  ['PATCH', '/map/flags', SHOP, 403],
  ['DELETE', '/kv/carts?drop=carts', SHOP, 403],
  ['PUT', '/map/carts/eu-1', SHOP, 200],
  ['GET', '/map/carts/us', SHOP, 403],
  ['GET', '/map/carts', SHOP, 403],
  ['GET', '/map/carts?prefix=eu', SHOP, 200],
  ['GET', '/watch/carts/us', SHOP, 403],
  ['GET', '/copy/carts/us', SHOP, 403],
  ['GET', '/metrics', SHOP, 200],
  ['GET', '/status', SHOP, 403],
  ['GET', '/events', SHOP, 403],
  ['GET', '/cluster', SHOP, 403],
  ['POST', '/repair', SHOP, 403],
  ['GET', '/', SHOP, 403],
  ['GET', '/', OPS, 200],
  ['GET', '/status', OPS, 200],
  ['POST', '/repair', OPS, 200],
  ['GET', '/ready', {}, 200],
  ['GET', '/status', {}, 401],
  ['GET', '/map/flags/dark', {}, 401],
  ['GET', '/map/flags/dark', bearer('shop:a secret of operations'), 401],
  ['GET', '/map/flags/dark', bearer('nobody:a secret of operations'), 401],
  ['GET', '/map/flags/dark', bearer('a secret of the cluster'), 401],
  ['GET', '/status', { ...OPS, host: 'shop.example.com' }, 200],
  ['GET', '/ready', { host: 'shop.example.com' }, 403],
  ['GET', '/status', { ...OPS, origin: 'http://elsewhere.example.com' }, 403],
] as const)('%s %s: as %o gets %i', async ([method, path, headers, status]) => {
  const said = await ask(`${http.url}${path}`, { method, headers, ...(method === 'PUT' && { body: '1' }) })
  expect(said.status).toBe(status)
  if (status === 401) expect(said.headers['www-authenticate']).toMatch(/^Basic/)
})

test('a keyspace that is new: who may write only a part of it does not register it', async () => {
  node.setClients([{ name: 'shop', secret: 'a secret: of the shop', may: ['write new/eu*'] }])
  const put = { method: 'PUT', headers: SHOP, body: '1' }
  const refused = await ask(`${http.url}/map/new/eu?mode=cp`, put)
  expect(refused).toMatchObject({ status: 403, json: { code: 'QUORATE_FORBIDDEN', outcome: 'none' } })
  expect(await node.registered('new')).toBeUndefined()
  await node.map('new').set('us', 1)
  expect(await ask(`${http.url}/map/new/eu`, put)).toMatchObject({ status: 200 })
  await node.dropKeyspace('new')
  expect(await ask(`${http.url}/map/new/eu`, put)).toMatchObject({ status: 403 })
})
