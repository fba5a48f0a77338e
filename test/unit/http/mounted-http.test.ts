/** The HTTP side at a server of the application: who may use it, and what stays the application's. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { mountHttp, type MountedHttp, type MountOptions } from '../../../src/http/mounted-http.ts'
import { openNode, type Node } from '../../../src/index.ts'
import { matching } from '../core/matching.ts'
import { ask } from '../../support/http.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const secret = 'a secret for requests'
const bearer = { authorization: `Bearer ${secret}` }
let server: Server
let node: Node
let http: MountedHttp
let home: string

beforeAll(async () => {
  server = createServer((request, response) => response.end(`application ${request.url}`))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  home = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  node = await openNode({ id: 'a', server, secret: 'a secret of the cluster' })
  http = mountHttp({ store: node, server, secret })
})

afterAll(async () => {
  http.close()
  await node.close()
  server.close()
})

test('keys, with the secret and under any host name: as at a port of its own', async () => {
  const headers = { ...bearer, host: 'shop.example.com' }
  const put = await ask(`${home}/quorate/map/carts/alice`, { method: 'PUT', headers, body: '["milk"]' })
  expect(put.status).toBe(200)
  expect(await ask(`${home}/quorate/map/carts/alice`, { headers })).toMatchObject({ status: 200, json: ['milk'] })
  expect(await node.map('carts').get('alice')).toEqual(['milk'])
})

test.for([
  ['none', {}],
  ['another one', { authorization: 'Bearer a secret for others' }],
  ['that of the cluster', { authorization: 'Bearer a secret of the cluster' }],
  ['a scheme that is not known', { authorization: `Digest ${secret}` }],
  ['a password without a user', { authorization: `Basic ${Buffer.from(secret).toString('base64')}` }],
] as const)('a request with %s for a secret: 401, and nothing is told', async ([, headers]) => {
  const refused = await ask(`${home}/quorate/status`, { headers })
  expect(refused).toMatchObject({ status: 401, json: { code: 'QUORATE_UNAUTHORIZED', outcome: 'none' } })
  expect(refused.headers['www-authenticate']).toMatch(/^Basic/)
})

test('a browser: it sends the secret as a password, and finds the parts of the page below the path', async () => {
  const basic = { authorization: `Basic ${Buffer.from(`me:${secret}`).toString('base64')}`, accept: 'text/html' }
  expect(await ask(`${home}/quorate`, { headers: basic })).toMatchObject({
    status: 308,
    headers: { location: '/quorate/' },
  })
  const page = await ask(`${home}/quorate/`, { headers: basic })
  // A browser does not send the fragment of a link.
  const parts = [...page.text.matchAll(/(?:src|href)="([^":#]*)(?:#[^"]*)?"/g)].map(([, part = '']) => part)
  expect(parts).toContain('page/main.js')
  for (const part of parts) {
    expect(await ask(`${home}/quorate/${part}`, { headers: basic })).toMatchObject({ status: 200 })
  }
  const foreign = { ...basic, origin: 'http://elsewhere.example.com' }
  expect(await ask(`${home}/quorate/status`, { headers: foreign })).toMatchObject({ status: 403 })
})

test('other paths: stay the application’s, also those that only begin alike', async () => {
  for (const path of ['/', '/quorates', '/map/carts/alice']) {
    expect((await ask(`${home}${path}`)).text).toBe(`application ${path}`)
  }
})

test('a path that is taken, and free again once it is closed', async () => {
  expect(() => mountHttp({ store: node, server, secret })).toThrow(/path \/quorate is taken/)
  const other = mountHttp({ store: node, server, secret, path: '/other' })
  expect((await ask(`${home}/other/ready`, { headers: bearer })).json).toEqual({ ready: true })
  other.close()
  expect((await ask(`${home}/other/ready`)).text).toBe('application /other/ready')
})

test.for([
  ['no store', { store: undefined }, /store is missing/],
  ['no server', { server: undefined }, /server is missing/],
  ['no secret', { secret: undefined }, /secret is too short, or missing/],
  ['a short secret', { secret: 'short' }, /secret is too short/],
  ['a misspelt option', { pth: '/x' }, /"pth" is not an option/],
] as const)('%s: is refused', ([, wrong, message]) => {
  const options = { store: node, server, secret, path: '/wrong', ...wrong } as unknown as MountOptions
  expect(() => mountHttp(options)).toThrow(
    expect.objectContaining({ code: 'QUORATE_INVALID_OPTION', message: matching(message) }) as Error,
  )
})
