/**
 * The configuration of the `ws` package on both sides: binary messages only.
 *
 * Compression is off, since it costs more than it saves and lets a small frame expand. `ws` disables Nagle's algorithm
 * by itself. Automatic pongs are off, because injected faults must be able to suppress them: connection.ts answers
 * pings. The caller owns the returned sockets and handles their errors.
 */
import type { ClientRequest, IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { nameAskedFor, type Certificates } from './certificates.ts'
import { CHECKSUM_BYTES } from './checksum.ts'
import { CLOSE } from './close-codes.ts'
import type { EncryptedConnection } from './encryption.ts'
import type { TransportLimits } from './transport.ts'
import { userAgentOf } from './user-agent.ts'
import { WebSocket, WebSocketServer } from './ws.ts'
import { SEGMENT_HEAD_BYTES } from './segments.ts'

/** The time that a closed connection waits for the peer's close frame. */
const CLOSE_MS = 1000

/** `closeTimeout` is an option of `ws` that its types do not know. */
interface SharedOptions {
  readonly perMessageDeflate: false
  readonly autoPong: false
  readonly maxPayload: number
  readonly skipUTF8Validation: true
  readonly closeTimeout: number
}

function sharedOptions({ frameBytesMax }: TransportLimits): SharedOptions {
  return {
    perMessageDeflate: false,
    autoPong: false,
    maxPayload: frameBytesMax + SEGMENT_HEAD_BYTES + CHECKSUM_BYTES,
    // Text frames are refused anyway.
    skipUTF8Validation: true,
    closeTimeout: CLOSE_MS,
  }
}

/**
 * Starts to connect. Masking guards old web proxies against pages in browsers; between members it only costs time, so
 * the mask stays zero and `ws` then leaves the bytes alone, which also lets several links share one frame.
 */
export function openWebSocket(
  url: string,
  limits: TransportLimits,
  {
    tls,
    under,
    by,
    advanced = () => {},
  }: {
    readonly tls?: Certificates | undefined
    readonly under?: EncryptedConnection | undefined
    /** The id of this process. */
    readonly by: string
    /** Called after each round trip that precedes the upgrade. */
    readonly advanced?: () => void
  },
): WebSocket {
  const headers = { 'user-agent': userAgentOf(by) }
  const finishRequest = (request: ClientRequest): void => {
    request.once('socket', (socket) => {
      if (under === undefined) socket.once('connect', advanced).once('secureConnect', advanced)
      else advanced()
    })
    request.end()
  }
  const shared = { ...sharedOptions(limits), headers, finishRequest, followRedirects: false, generateMask: () => {} }
  const [ca, name] = [tls?.ca, nameAskedFor(tls)]
  const byName = name !== undefined && {
    checkServerIdentity: (host: string, certificate: PeerCertificate) =>
      checkServerIdentity(host, certificate) && checkServerIdentity(name, certificate),
  }
  // The types of `ws` have another signature for it than `node:tls`, to which it is passed on.
  const options = { ...shared, ...(ca && { ca }), ...(byName as object) }
  if (under === undefined) return new WebSocket(url, options)
  const ws = new WebSocket(url, { ...options, createConnection: under.createConnection })
  ws.once('close', () => under.abort())
  return ws
}

/** Turns an upgrade request into a WebSocket, or closes it. */
export type Upgrade = (
  request: { readonly request: IncomingMessage; readonly socket: Duplex; readonly head: Buffer },
  done: (ws: WebSocket) => void,
) => void

export function upgrader(limits: TransportLimits): Upgrade {
  const server = new WebSocketServer({ ...sharedOptions(limits), noServer: true, clientTracking: false })
  return ({ request, socket, head }, done) => server.handleUpgrade(request, socket, head, done)
}

/** The close code for a protocol error found by `ws`. */
export function closeCodeOf(error: Error & { readonly code?: unknown }): number {
  switch (error.code) {
    case 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH':
    case 'WS_ERR_UNSUPPORTED_DATA_PAYLOAD_LENGTH':
      return CLOSE.tooLarge
    case 'WS_ERR_TOO_MANY_BUFFERED_PARTS':
      return CLOSE.policy
    case 'WS_ERR_INVALID_UTF8':
      return CLOSE.notText
    default:
      return typeof error.code === 'string' && error.code.startsWith('WS_ERR_') ? CLOSE.malformed : CLOSE.broken
  }
}
