/** Encrypted links: what others can read, who agrees on what, and that nobody between can undo it. */
import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { afterEach, describe, expect, test } from 'vitest'
import { encryptedConnection } from '../../../../src/runtime/transport/encryption.ts'
import { matching } from '../../../unit/core/matching.ts'
import { relayTo } from '../../../support/relay.ts'
import { closeAll, startDialer, startListener, until, type Watched } from '../../../support/transport.ts'
import type { Dialer, DialOptions, Listener, ListenOptions } from '../../../../src/runtime/transport/transport.ts'

const secret = 'a secret of the tests'
const NEEDLE = 'milk, tea and bread'

const relays: { close(): void }[] = []
const sockets: Socket[] = []

afterEach(async () => {
  await closeAll()
  for (const socket of sockets.splice(0)) socket.destroy()
  for (const relay of relays.splice(0)) relay.close()
})

interface Relay {
  readonly port: number
  /** Whether these bytes went through, in either direction. */
  saw(text: string): boolean
}

/** Somebody between the two, who reads everything and may change it. */
async function startRelay(to: Listener, change = (bytes: Buffer): Buffer => bytes): Promise<Relay> {
  const seen: Buffer[] = []
  const relay = await relayTo(to.port, (bytes) => {
    seen.push(bytes)
    return change(bytes)
  })
  relays.push(relay)
  return { port: relay.port, saw: (text) => Buffer.concat(seen).includes(text) }
}

interface Pair {
  readonly listener: Watched<Listener>
  readonly dialer: Watched<Dialer>
  readonly relay: Relay
}

async function startThrough(
  options: {
    readonly listener?: Partial<ListenOptions>
    readonly dialer?: Partial<DialOptions>
    readonly host?: string
  },
  change?: (bytes: Buffer) => Buffer,
): Promise<Pair> {
  const listener = await startListener({ secret, ...options.listener })
  const relay = await startRelay(listener.subject, change)
  const url = `ws://${options.host ?? '127.0.0.1'}:${relay.port}`
  const dialer = startDialer(relay, { secret, url, ...options.dialer })
  return { listener, dialer, relay }
}

/** Sends in both directions, and tells whether somebody between could read it. */
async function isReadable({ listener, dialer, relay }: Pair): Promise<boolean> {
  listener.watcher.onFrame = (link, bytes) => link.send(Uint8Array.from(bytes))
  const link = await dialer.watcher.next('up')
  expect(link.send(Buffer.from(NEEDLE))).toBe(true)
  expect((await dialer.watcher.next('frame')).toString()).toBe(NEEDLE)
  return relay.saw(NEEDLE)
}

/** Where this machine is reached as another one would be. */
const ELSEWHERE = '0.0.0.0'

describe('who encrypts', () => {
  test.for([
    { dialer: undefined, listener: undefined, host: '127.0.0.1', readable: true },
    { dialer: undefined, listener: undefined, host: ELSEWHERE, readable: false },
    { dialer: undefined, listener: true, host: '127.0.0.1', readable: false },
    { dialer: true, listener: undefined, host: '127.0.0.1', readable: false },
    { dialer: true, listener: true, host: ELSEWHERE, readable: false },
    { dialer: undefined, listener: false, host: ELSEWHERE, readable: true },
    { dialer: false, listener: undefined, host: ELSEWHERE, readable: true },
  ])('dialer $dialer, listener $listener at $host: readable is $readable', async (row) => {
    const { dialer, listener, host, readable } = row
    const pair = await startThrough({ dialer: { encrypt: dialer }, listener: { encrypt: listener }, host })
    expect(await isReadable(pair)).toBe(readable)
  })

  test.for([
    { dialer: true, listener: false },
    { dialer: false, listener: true },
  ])('dialer $dialer, listener $listener: refused, and the error says why', async ({ dialer, listener }) => {
    const pair = await startThrough({ dialer: { encrypt: dialer }, listener: { encrypt: listener } })
    const refused = await pair.dialer.watcher.next('refused')
    expect(refused).toMatchObject({ code: 'QUORATE_UNAUTHORIZED', message: matching('compare `encrypt`') })
    expect(pair.listener.watcher.counts.up).toBe(0)
  })
})

test('another secret: refused at once', async () => {
  const pair = await startThrough({ dialer: { encrypt: true, secret: 'another secret of the tests' } })
  const refused = await pair.dialer.watcher.next('refused')
  expect(refused).toMatchObject({ code: 'QUORATE_UNAUTHORIZED', message: matching('different secrets') })
})

test('a listener whose TLS has no pre-shared keys: refused, certificates are named, and no plain link is tried', async () => {
  const requests: string[] = []
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}))
    socket.once('data', (request) => {
      requests.push(request.toString())
      socket.write(
        'HTTP/1.1 101 Yes\r\nconnection: upgrade\r\nupgrade: websocket\r\nquorate-encryption: tls-psk\r\n\r\n',
      )
      new TLSSocket(socket, { isServer: true }).on('error', () => {})
    })
  })
  relays.push(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const refused = await startDialer({ port }, { secret, url: `ws://${ELSEWHERE}:${port}` }).watcher.next('refused')
  expect(refused.code).toBe('QUORATE_UNAUTHORIZED')
  expect(refused.message).toMatch(/its runtime has no TLS with pre-shared keys.*certificates \(`tls`\)/)
  expect(requests.filter((request) => !request.includes('tls-psk'))).toEqual([])
})

test('somebody between who hides that the listener encrypts: there is no link, instead of a plain one', async () => {
  const hide = (bytes: Buffer): Buffer =>
    Buffer.from(bytes.toString('latin1').replaceAll('quorate-encryption', 'quorate-encryptiox'), 'latin1')
  const pair = await startThrough({ host: ELSEWHERE }, hide)
  const refused = await pair.dialer.watcher.next('refused')
  expect(refused).toMatchObject({ code: 'QUORATE_UNAUTHORIZED', message: matching('encrypted links') })
  await until(() => pair.dialer.watcher.counts.refused > 1)
  expect([pair.listener.watcher.counts.up, pair.dialer.watcher.counts.up]).toEqual([0, 0])
})

/** The server's share of a key exchange, from the ServerHello with which these bytes begin (RFC 8446, 4.1.3 and 4.2.8). */
function keyShareIn(hello: Buffer): string | undefined {
  const [SESSION_ID_AT, KEY_SHARE] = [43, 51]
  const extensionsAt = SESSION_ID_AT + 1 + hello.readUInt8(SESSION_ID_AT) + 3
  const end = extensionsAt + 2 + hello.readUInt16BE(extensionsAt)
  for (let at = extensionsAt + 2; at < end; at += 4 + hello.readUInt16BE(at + 2)) {
    if (hello.readUInt16BE(at) === KEY_SHARE) return hello.toString('hex', at + 8, at + 4 + hello.readUInt16BE(at + 2))
  }
  return undefined
}

/** `getEphemeralKeyInfo` says nothing about the hybrid exchange of Node.js 24, so this reads the handshake itself. */
async function keyShareOf(listener: Listener): Promise<string | undefined> {
  const answered: Buffer[] = []
  const relay = await relayTo(listener.port, (bytes, direction) => {
    if (direction === 'back') answered.push(bytes)
    return bytes
  })
  relays.push(relay)
  const { createConnection } = encryptedConnection(`ws://127.0.0.1:${relay.port}`, secret)
  const open = createConnection as unknown as (
    options: object,
    done: (error: Error | null, socket: TLSSocket) => void,
  ) => void
  const socket = await new Promise<TLSSocket>((resolve, reject) => {
    open({}, (error, encrypted) => (error === null ? resolve(encrypted) : reject(error)))
  })
  sockets.push(socket)
  expect(socket.getProtocol()).toBe('TLSv1.3')
  const bytes = Buffer.concat(answered)
  return keyShareIn(bytes.subarray(bytes.indexOf('\r\n\r\n') + 4))
}

test('the key of the encryption: made anew for each connection', async () => {
  const { subject } = await startListener({ secret })
  const shares = [await keyShareOf(subject), await keyShareOf(subject)]
  expect(shares).toEqual([matching(/^[0-9a-f]{64,}$/), matching(/^[0-9a-f]{64,}$/)])
  expect(shares[0]).not.toBe(shares[1])
})
