/** Nodes at a path of an HTTP server that belongs to the application. */
import { once } from 'node:events'
import { createServer, request as openRequest, type IncomingMessage, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterEach, expect, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { matching } from '../../unit/core/matching.ts'
import { connect, openNode, type Node, type NodeOptions } from '../../../src/index.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const secret = 'a secret of the tests'
const open: { close(): unknown }[] = []
const servers: Server[] = []

afterEach(async () => {
  for (const one of open.splice(0).toReversed()) await one.close()
  for (const server of servers.splice(0)) {
    server.closeAllConnections()
    server.close()
  }
})

/** An application that answers every request. */
async function application(): Promise<Server> {
  const server = createServer((request, response) => void echo(request).then((said) => response.end(said)))
  servers.push(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

async function echo(request: IncomingMessage): Promise<string> {
  return `${request.method} ${request.url} ${await text(request)}`
}

async function nodeAt(server: Server, options: Partial<NodeOptions> = {}): Promise<Node> {
  const node = await openNode({ id: 'a', server, secret, memory: true, ...options })
  open.push(node)
  return node
}

function addressOf(server: Server): string {
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function ask(server: Server, headers: Record<string, string> = {}, body = ''): Promise<string> {
  const request = openRequest(`http://${addressOf(server)}/orders`, { method: 'POST', headers, agent: false })
  request.end(body)
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return text(response)
}

/** What a WebSocket of the application brings first. */
async function chat(server: Server): Promise<string> {
  const ws = new WebSocket(`ws://${addressOf(server)}/chat`)
  const [said] = (await once(ws, 'message')) as [Buffer]
  ws.terminate()
  return said.toString()
}

test('nodes at servers of the application: clients use them, and the application answers as before', async () => {
  const [first, second] = [await application(), await application()]
  const [a, b] = [`ws://${addressOf(first)}/quorate`, `ws://${addressOf(second)}/quorate`]
  const node = await nodeAt(first, { peers: { b } })
  await nodeAt(second, { id: 'b', peers: { a } })
  expect(node.url).toBe(a)
  const client = await connect({ replicas: { a, b }, secret })
  open.push(client)
  await client.map('carts').set('alice', ['milk'], { level: 'all' })
  expect(await node.map('carts').get('alice')).toEqual(['milk'])
  expect(await ask(first, {}, 'tea')).toBe('POST /orders tea')
})

test.for([['before'], ['after']])(
  'a package for WebSockets that refuses other paths, added %s the node: both work',
  async ([when]) => {
    const server = await application()
    const addChat = (): void => {
      const chats = new WebSocketServer({ server, path: '/chat' })
      chats.on('connection', (ws) => ws.send('welcome'))
    }
    if (when === 'before') addChat()
    await nodeAt(server)
    if (when === 'after') addChat()
    const client = await connect({ replicas: { a: `ws://${addressOf(server)}/quorate` }, secret })
    open.push(client)
    await client.map('carts').set('alice', ['milk'])
    expect(await chat(server)).toBe('welcome')
  },
)

test('a request that offers another protocol: the application answers it as usual, with its body', async () => {
  const server = await application()
  await nodeAt(server)
  const offer = { connection: 'upgrade, http2-settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABkAAQAAP__' }
  expect(await ask(server, { ...offer, 'content-length': '3' }, 'tea')).toBe('POST /orders tea')
})

test('a node that closes: its path is free, and the server runs on', async () => {
  const server = await application()
  const node = await nodeAt(server)
  const taken = openNode({ id: 'b', server, secret })
  await expect(taken).rejects.toMatchObject({
    code: 'QUORATE_INVALID_OPTION',
    message: matching(/path \/quorate is taken by another node/),
  })
  await nodeAt(server, { id: 'b', path: '/other' })
  await node.close()
  await nodeAt(server)
  expect(await ask(server)).toBe('POST /orders ')
})

test('a server that begins to listen later: the node has its path, and then its address', async () => {
  const server = createServer()
  servers.push(server)
  const node = await nodeAt(server, { path: '/internal/store' })
  expect(node.url).toBe('/internal/store')
  await once(server.listen(0, '127.0.0.1'), 'listening')
  expect(node.url).toBe(`ws://${addressOf(server)}/internal/store`)
  const client = await connect({ replicas: { a: node.url }, secret })
  open.push(client)
  expect(await client.map('carts').get('alice')).toBeUndefined()
})

test('a second server that passes its upgrades on, as Fastify has for localhost: leads to the node too', async () => {
  const [main, second] = [createServer().listen(0), createServer().listen(0)]
  second.on('upgrade', main.emit.bind(main, 'upgrade'))
  await Promise.all([once(main, 'listening'), once(second, 'listening')])
  const shared = { secret: 'a secret of this cluster' }
  await using node = await openNode({ id: 'a', server: main, ...shared })
  const url = `ws://127.0.0.1:${(second.address() as AddressInfo).port}/quorate`
  await using client = await connect({ replicas: { [node.id]: url }, ...shared })
  expect(await client.map('carts').has('alice')).toBe(false)
  for (const server of [main, second]) server.close()
})
