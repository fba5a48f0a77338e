/** Every route and stream against no secret, a wrong one, too few rights, and rights that are taken away meanwhile. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { startHttp, type HttpSide } from '../../../src/http/http-server.ts'
import { connect, openNode, type Node, type QuorateError } from '../../../src/index.ts'
import { ask } from '../../support/http.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const secret = 'a secret of the cluster'
const few = { name: 'few', secret: 'a secret of few rights', may: ['read flags/*'] }
const all = { name: 'all', secret: 'a secret of all rights', may: ['write *'] }
let node: Node
let http: HttpSide

beforeAll(async () => {
  node = await openNode({ id: 'a', secret })
  http = await startHttp({ store: node, secret })
  await Promise.all([node.map('payroll').set('k', 1), node.map('flags').set('k', 1)])
  node.campaign('takeover')
})
beforeEach(() => node.setClients([few, all]))
afterAll(() => http.close().then(() => node.close()))

const sending = (token: string | undefined): Record<string, string> =>
  token === undefined ? {} : { authorization: `Bearer ${token}` }
const [FEW, ALL] = [few, all].map((client) => `${client.name}:${client.secret}`)
const STREAMS = ['/events', '/cluster/events', '/watch/payroll', '/watch/payroll/k']
const KEYS = ['kv', 'map'].flatMap((part) => [
  ...['GET', 'PATCH', 'DELETE'].map((method) => `${method} /${part}/payroll?drop=payroll`),
  ...['GET', 'PUT', 'DELETE'].map((method) => `${method} /${part}/payroll/k`),
])
const READS = ['/', '/status', '/report', '/cluster', '/copy/payroll/k', ...STREAMS].map((path) => `GET ${path}`)

test.for([...READS, ...KEYS, 'POST /map/payroll/k', 'POST /repair', 'POST /admin/kill'])(
  '%s: is refused, and changes nothing',
  async (route) => {
    const [method = '', path = ''] = route.split(' ')
    const statuses: number[] = []
    for (const token of [undefined, 'a wrong secret', `all:${few.secret}`, FEW]) {
      const body = method.startsWith('P') ? { body: '2' } : {}
      statuses.push((await ask(`${http.url}${path}`, { method, headers: sending(token), ...body })).status)
    }
    expect([statuses, await node.map('payroll').get('k')]).toEqual([[401, 401, 401, 403], 1])
  },
)

test.for([
  ['few', FEW, ['flags']],
  ['the cluster', secret, ['flags', 'payroll', 'takeover']],
] as const)('a scrape by %s: names only what it has a right to', async ([, token, names]) => {
  const { status, text } = await ask(`${http.url}/metrics`, { headers: sending(token) })
  expect([status, ['flags', 'payroll', 'takeover'].filter((name) => text.includes(name))]).toEqual([200, names])
  expect(text).toMatch(/^quorate_quorum_margin\{keyspace=/m)
})

test('a probe without a secret: learns why the process is not ready, and no name', async () => {
  await using alone = await openNode({ id: 'a', secret, peers: { b: 'ws://127.0.0.1:1' } })
  const side = await startHttp({ store: alone, secret })
  const [{ status, json }, scrape] = [await ask(`${side.url}/ready`), await ask(`${side.url}/metrics`)]
  await side.close()
  expect([scrape.status, (await ask(`${http.url}/metrics`)).status], 'without clients, and with').toEqual([200, 401])
  expect([status, json?.['reason']]).toEqual([503, expect.stringContaining('too few replicas can be reached')])
})

const CHANGES = [
  ['is removed', [few]],
  ['loses the right', [{ ...all, may: few.may }]],
  ['gets another secret', [{ ...all, secret: 'a new secret of all rights' }]],
] as const

test.for(STREAMS.flatMap((path) => CHANGES.map(([what, clients]) => [path, what, clients] as const)))(
  '%s of a client that %s: ends, and that of the cluster goes on',
  async ([path, , clients]) => {
    const [revoked, kept] = await Promise.all(
      [ALL, secret].map((token) => fetch(`${http.url}${path}`, { headers: sending(token) })),
    )
    const ended = (response: Response | undefined): Promise<string> =>
      (response as Response).text().then(
        () => 'ended',
        () => 'ended',
      )
    const ends = [ended(revoked), ended(kept).then(() => 'the other one ended')]
    expect([revoked?.status, kept?.status]).toEqual([200, 200])
    node.setClients(clients)
    await ends[0]
    expect(await Promise.race([ends[1], new Promise((resolve) => setTimeout(resolve, 100, 'goes on'))])).toBe('goes on')
  },
)

test('HTTP beyond loopback without a secret: clients of the cluster are told, until it has clients', async () => {
  await using open = await openNode({ id: 'a', secret })
  const side = await startHttp({ store: open, host: '0.0.0.0' })
  const isTold = async (): Promise<boolean | undefined> => {
    await using client = await connect({ replicas: { a: open.url }, secret })
    return client.settingsOfReplicas.get('a')?.isHttpOpen
  }
  expect(await isTold()).toBe(true)
  open.setClients([few])
  expect(await isTold()).toBe(false)
  await side.close()
})

test.for(
  [
    all,
    { clients: [all] },
    [[all]],
    [all.secret],
    [{ [all.secret]: all.may }],
    [{ ...all, name: all.secret }],
    [{ ...all, name: all.secret.replaceAll(' ', '-'), secret: 'all' }],
    [{ ...all, may: all.secret }],
    [{ ...all, may: [all] }],
  ].map((clients) => ({ clients })),
)('clients of a wrong shape (%#): are refused, and no secret is shown', ({ clients }) => {
  expect(() => node.setClients(clients as never)).toThrow(/^(?!.*a.secret.of)/)
})

test.for([
  ['the quorums', { r: 1 }, undefined],
  ['n', { n: 1 }, 'QUORATE_FORBIDDEN'],
  ['n and the quorums', { n: 1, r: 1 }, 'QUORATE_FORBIDDEN'],
] as const)('a client that may write changes %s: HTTP and the library decide alike', async ([what, wanted, code]) => {
  await using client = await connect({ replicas: { a: node.url }, secret: all.secret })
  const alterAt = async (path: string, name: string): Promise<unknown> => {
    const request = { method: 'PATCH', headers: sending(ALL), body: JSON.stringify(wanted) }
    return (await ask(`${http.url}/${path}/${name}`, request)).json?.['code']
  }
  const doors = [
    (name: string) =>
      client.alterKeyspace(name, wanted).then(
        () => undefined,
        (error: QuorateError) => error.code,
      ),
    (name: string) => alterAt('map', name),
    (name: string) => alterAt('kv', name),
  ]
  for (const [at, alter] of doors.entries()) {
    const name = `${what.replaceAll(' ', '-')}-${at}`
    await node.map(name).set('k', 1)
    expect(await alter(name)).toBe(code)
    expect((await node.registeredKeyspaces()).find((other) => other.name === name)?.n).toBe(3)
  }
})
