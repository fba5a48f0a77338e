/**
 * The HTTP server of a node, or of any process with a store, on its own port. http-requests.ts handles the requests.
 *
 * It listens on loopback by default. Requests are authenticated only with a `secret`, or if the node has clients. Close it before
 * the store.
 */
import { createServer, type Server } from 'node:http'
import type { Duplex } from 'node:stream'
import { invalid, QuorateError } from '../core/base/errors.ts'
import type { Store } from '../api/node/store.ts'
import { isLoopback } from '../runtime/transport/limits.ts'
import { bindPort, releasePort } from '../runtime/transport/server-port.ts'
import type { ClusterView } from './dashboard/cluster-view.ts'
import { resolveHttpLimits, type HttpLimits } from './request/http-limits.ts'
import { HttpRequests } from './http-requests.ts'

export interface HttpOptions {
  readonly store: Store
  /** 127.0.0.1 by default. */
  readonly host?: string | undefined
  /** A free one by default. */
  readonly port?: number | undefined
  /**
   * Names in the `Host` header that mean this server, besides `localhost`, addresses, and `host` itself. None by default.
   *
   * Other names are refused, to prevent DNS rebinding.
   */
  readonly hostNames?: readonly string[] | undefined
  /** The secret that requests have to send, except probes and scrapes. None by default. */
  readonly secret?: string | readonly string[] | undefined
  /** The body of `GET /status`. `store.status()` by default. */
  readonly status?: (() => object) | undefined
  /** The source of the dashboard. Only this process by default. */
  readonly cluster?: ClusterView | undefined
  readonly limits?: { readonly [Name in keyof HttpLimits]?: number | undefined } | undefined
}

export interface HttpSide {
  readonly url: string
  readonly port: number
  /** Ends event streams, briefly lets running requests finish, and frees the port. Can be called twice. */
  close(): Promise<void>
}

/** Starts the server. Rejects with `QUORATE_INVALID_OPTION` for invalid options, including a port in use. */
export async function startHttp(options: HttpOptions): Promise<HttpSide> {
  const { host = '127.0.0.1', port = 0 } = options
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw invalid(`the port of the HTTP server is ${String(port)}: use 0 to 65535`)
  }
  const side = new HttpServer({ ...options, host, port })
  await side.start()
  return side
}

const CLOSE_MS = 2_000
const CHECK_MS = 1_000
class HttpServer implements HttpSide {
  port = 0
  readonly #host: string
  readonly #options: HttpOptions & { readonly host: string; readonly port: number }
  readonly #server: Server
  readonly #requests: HttpRequests
  #closing: Promise<void> | undefined

  constructor(options: HttpOptions & { readonly host: string; readonly port: number }) {
    const { host, hostNames = [] } = options
    this.#options = options
    this.#host = host
    this.#requests = new HttpRequests({
      ...options,
      hostNames: [host, ...hostNames],
      isProbed: true,
      isExposed: !isLoopback(host),
    })
    const { headMsMax, connectionsMax, timeoutMsMax, heartbeatMs } = resolveHttpLimits(options.limits)
    const times = { headersTimeout: headMsMax, requestTimeout: 3 * headMsMax, connectionsCheckingInterval: CHECK_MS }
    this.#server = createServer(times, (request, response) => void this.#requests.serve(request, response))
    this.#server.maxConnections = connectionsMax
    // An idle connection is closed once neither a call nor the heartbeat interval can explain the silence.
    this.#server.timeout = Math.max(timeoutMsMax, 2 * heartbeatMs) + CHECK_MS
    this.#server.on('clientError', refuseGarbage)
  }

  get url(): string {
    return `http://${this.#host.includes(':') ? `[${this.#host}]` : this.#host}:${this.port}`
  }

  async start(): Promise<void> {
    const { host, port } = this.#options
    try {
      this.port = await bindPort(this.#server, { host, port })
    } catch (error) {
      this.#requests.close()
      throw error
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const late = setTimeout(() => this.#server.closeAllConnections(), CLOSE_MS)
    const released = releasePort(this.#server, { host: this.#host, port: this.port })
    this.#requests.close()
    this.#server.closeIdleConnections()
    await released
    clearTimeout(late)
  }
}

const GARBAGE: Readonly<Record<string, readonly [status: string, error: QuorateError]>> = {
  HPE_HEADER_OVERFLOW: [
    '431 Request Header Fields Too Large',
    new QuorateError('QUORATE_LIMIT', 'the headers of the request are too large'),
  ],
  ERR_HTTP_REQUEST_TIMEOUT: [
    '408 Request Timeout',
    new QuorateError('QUORATE_TIMEOUT', 'the request was not received in time'),
  ],
}

/** Answers a malformed, oversized or slow request with an error, and closes its connection. */
function refuseGarbage(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  const [status, said] = GARBAGE[error.code ?? ''] ?? ['400 Bad Request', invalid('this is not an HTTP request')]
  const body = `${JSON.stringify(said)}\n`
  const head = `HTTP/1.1 ${status}\r\ncontent-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n`
  socket.end(`${head}connection: close\r\n\r\n${body}`, () => socket.destroy())
}
