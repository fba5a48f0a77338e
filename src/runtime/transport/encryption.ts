/**
 * Encrypts links with a key that both sides derive from their secret: TLS 1.3 with a pre-shared key.
 *
 *     dialer                                                        listener
 *     GET, upgrade: websocket, quorate-encryption: tls-psk   -->
 *                                                            <--    101, quorate-encryption: tls-psk
 *     TLS                                                    <->
 *     the WebSocket, as on a plain link                      <->
 *
 * It begins as a WebSocket, so it passes through proxies and application servers. A listener that cannot encrypt
 * answers without the header, and the dialer retries with a plain link. An attacker can strip the header too.
 * So both sides also state in their introductions, which the proofs cover, whether they want encryption, and neither
 * accepts a plain link if both do (handshake.ts).
 *
 * Recorded traffic stays secret even if the key leaks: all suites of TLS 1.3 add a Diffie-Hellman key exchange. Node
 * supports those with SHA-256 for pre-shared keys.
 */
import { createHash, hkdfSync, randomBytes } from 'node:crypto'
import { request as openRequest, type IncomingMessage } from 'node:http'
import type { createConnection, Socket } from 'node:net'
import {
  connect,
  createSecureContext,
  TLSSocket,
  type PSKCallbackNegotation,
  type SecureContextOptions,
  type TLSSocketOptions,
} from 'node:tls'
import { keyIdOf } from './key-id.ts'

const HEADER = 'quorate-encryption'
const METHOD = 'tls-psk'
/** Without authorities, so that no certificate is taken in place of the key. */
const SUITE: SecureContextOptions = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256',
  ca: [],
}
const KEY_BYTES = 32
/** Followed by the key id of the secret (key-id.ts). */
const IDENTITY = 'quorate'

/** The peer answers, but does not encrypt links. */
export class CannotEncrypt extends Error {}

/** The peer derives a different key. */
export class OtherKey extends Error {}

/**
 * One side's TLS ignores pre-shared keys, as in Bun and Deno. There is no fallback to a plain link, since neither side
 * has chosen one.
 */
export class NoSharedKeys extends Error {
  constructor(runtime: string, options?: ErrorOptions) {
    super(
      `${runtime} has no TLS with pre-shared keys, by which the \`secret\` encrypts links (Bun and Deno lack them); ` +
        'give the replicas certificates (`tls`) and wss:// addresses, or set `encrypt: false` in a network that you trust',
      options,
    )
  }
}

/** The alerts of a listener that expected a certificate. One with a different key rejects our binder instead. */
const NO_CERTIFICATE = /_ALERT_(?:HANDSHAKE_FAILURE|INTERNAL_ERROR|ACCESS_DENIED)$/

function keyOf(secret: string): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', 'quorate link encryption', KEY_BYTES))
}

/** The channel binding of this TLS connection (RFC 9266), which makes proofs useless on any other. */
export function channelOf(socket: TLSSocket): Buffer {
  return socket.exportKeyingMaterial(KEY_BYTES, 'EXPORTER-Channel-Binding', Buffer.alloc(0))
}

/** Whether an upgrade request asks for encryption. */
export function asksForEncryption({ headers }: IncomingMessage): boolean {
  return headers[HEADER] === METHOD
}

/** Appended to the key of a WebSocket, to show that it was understood (RFC 6455, 1.3). */
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

/** Accepts the request and starts TLS on the socket. The caller reads from the result; errors destroy the socket. */
export function acceptEncryption(
  request: IncomingMessage,
  socket: Socket,
  secretFor: (keyId: string) => string,
): TLSSocket {
  const accept = createHash('sha1').update(`${request.headers['sec-websocket-key']}${WEBSOCKET_GUID}`).digest('base64')
  socket.write(
    'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n' +
      `sec-websocket-accept: ${accept}\r\n${HEADER}: ${METHOD}\r\n\r\n`,
  )
  // The timeouts of the application's server do not apply to links.
  socket.setTimeout(0)
  const options: TLSSocketOptions & { readonly pskCallback: (socket: TLSSocket, identity: string) => Buffer } = {
    isServer: true,
    secureContext: createSecureContext(SUITE),
    pskCallback: (_socket, identity) => keyOf(secretFor(identity.slice(IDENTITY.length + 1))),
  }
  const encrypted = new TLSSocket(socket, options)
  encrypted.on('error', () => socket.destroy())
  return encrypted
}

type Connected = (error: Error | null, socket?: Socket) => void

/** The connection under an encrypted WebSocket, for `ws`. */
export interface EncryptedConnection {
  readonly createConnection: typeof createConnection
  /** Abandons a connection that has not become a WebSocket. */
  abort(): void
}

/**
 * Fails with `CannotEncrypt`, `NoSharedKeys`, `OtherKey`, or a network error.
 *
 * @param how `advanced`: called when TCP has connected, and when the peer has agreed to encrypt
 */
export function encryptedConnection(
  url: string,
  secret: string,
  { advanced = () => {} }: { readonly advanced?: () => void } = {},
): EncryptedConnection {
  const identity = `${IDENTITY}:${keyIdOf(secret)}`
  const headers = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': randomBytes(16).toString('base64'),
    [HEADER]: METHOD,
  }
  let raw: Socket | undefined
  let request: ReturnType<typeof openRequest> | undefined
  const open = (_options: unknown, done: Connected): void => {
    request = openRequest(url.replace(/^ws:/i, 'http:'), { headers, agent: false })
    request.on('error', done)
    request.once('socket', (socket) => socket.once('connect', advanced))
    request.once('response', ({ statusCode }) => {
      request?.destroy()
      done(new Error(`Unexpected server response: ${statusCode}`))
    })
    request.once('upgrade', (response, socket) => {
      raw = socket
      if (response.headers[HEADER] === METHOD) {
        advanced()
        secure(socket, { psk: keyOf(secret), identity }, done)
      } else {
        socket.destroy()
        done(new CannotEncrypt('the other side does not encrypt links'))
      }
    })
    request.end()
  }
  const abort = (): void => {
    request?.destroy()
    raw?.destroy()
  }
  // `ws` hands it on to `http.request`, which also takes the socket from a callback.
  return { createConnection: open as unknown as typeof createConnection, abort }
}

function secure(socket: Socket, key: PSKCallbackNegotation, done: Connected): void {
  socket.on('error', () => {})
  let isKeyUsed = false
  const encrypted = connect({
    ...SUITE,
    socket,
    pskCallback: () => {
      isKeyUsed = true
      return key
    },
    // There is no certificate; the key authenticates the peer.
    checkServerIdentity: () => undefined,
  })
  const failed = (error: NodeJS.ErrnoException): void => {
    socket.destroy()
    done(error.code?.startsWith('ERR_SSL_') === true ? whyNoTls(error, { isKeyUsed }) : error)
  }
  encrypted.once('error', failed)
  encrypted.once('secureConnect', () => {
    if (!isKeyUsed) return void encrypted.destroy(new NoSharedKeys('this runtime'))
    encrypted.off('error', failed)
    done(null, encrypted)
  })
}

function whyNoTls(cause: NodeJS.ErrnoException, { isKeyUsed }: { readonly isKeyUsed: boolean }): Error {
  if (!isKeyUsed) return new NoSharedKeys('this runtime', { cause })
  if (NO_CERTIFICATE.test(cause.code ?? '')) return new NoSharedKeys('its runtime', { cause })
  return new OtherKey('the key is another', { cause })
}
