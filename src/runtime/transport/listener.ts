/**
 * The endpoint to which members and clients connect: a port that only upgrades to WebSocket, or a path on the
 * application's server (shared-server.ts). acceptor.ts handles the sockets.
 *
 * The caller closes the listener; until then a port of its own keeps the process alive.
 */
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { Acceptor } from './acceptor.ts'
import type { Certificates } from './certificates.ts'
import { checkListen, resolveLimits } from './limits.ts'
import { bindPort, releasePort } from './server-port.ts'
import { claimPath } from './shared-server.ts'
import type { Listener, ListenOptions, SharedServer } from './transport.ts'

/**
 * Resolves once it listens. Rejects with `QUORATE_INVALID_OPTION` for invalid options, for an address or path that is
 * taken, and for one that other machines can reach when there is no secret.
 */
export async function listen(options: ListenOptions): Promise<Listener> {
  checkListen(options)
  if (options.shared !== undefined) return new PathListener(options, options.shared)
  const listener = new PortListener(options)
  await listener.start()
  return listener
}

/** The accept queue is large, since all clients reconnect at once after a restart. */
const BACKLOG = 1_024

/** Holds the acceptor, which can be replaced while the address stays bound. */
abstract class BaseListener implements Listener {
  abstract readonly host: string
  abstract readonly port: number
  abstract readonly url: string
  #acceptor: Acceptor

  constructor(options: ListenOptions) {
    this.#acceptor = new Acceptor(options)
  }

  protected get acceptor(): Acceptor {
    return this.#acceptor
  }

  async replaceHandlers(options: ListenOptions): Promise<Listener> {
    const before = this.#acceptor
    this.#acceptor = new Acceptor(options)
    await before.close()
    return this
  }

  abstract close(): Promise<void>
}

class PortListener extends BaseListener {
  readonly host: string
  port = 0
  readonly #options: ListenOptions
  readonly #server: Server
  #closing: Promise<void> | undefined

  constructor(options: ListenOptions) {
    super(options)
    this.host = options.host
    this.#options = options
    const tls = options.tls?.()
    this.#server = tls?.cert === undefined ? createServer(answerUpgradeRequired) : secureServer(tls, options)
    // Before any byte is read, so that slow senders are covered from the start. TLS has its own deadline.
    const accepted = this.#server instanceof TlsServer ? 'secureConnection' : 'connection'
    this.#server.on(accepted, (socket: Socket) => this.acceptor.enter(socket))
    this.#server.on('clientError', (_error, socket) => socket.destroy())
    this.#server.on('upgrade', (request, socket, head) => this.acceptor.upgraded(request, socket as Socket, head))
  }

  get url(): string {
    return `${this.#server instanceof TlsServer ? 'wss' : 'ws'}://${inUrl(this.host)}:${this.port}`
  }

  renew(certificates: Certificates): void {
    if (this.#server instanceof TlsServer) this.#server.setSecureContext(certificates)
  }

  async start(): Promise<void> {
    const { host, port } = this.#options
    this.port = await bindPort(this.#server, { host, port, backlog: BACKLOG })
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await Promise.all([releasePort(this.#server, this), this.acceptor.close()])
  }
}

const answerUpgradeRequired: RequestListener = (_request, response) => {
  response.writeHead(426, { connection: 'close', 'content-type': 'text/plain' })
  response.end('This port speaks the protocol of quorate over WebSocket.\n')
}

function secureServer({ key, cert }: Certificates, { limits }: ListenOptions): Server {
  const { handshakeMsMax } = resolveLimits(limits)
  return createSecureServer({ key, cert, handshakeTimeout: handshakeMsMax }, answerUpgradeRequired)
}

/** The application owns the server, and may start and close it at any time. */
class PathListener extends BaseListener {
  readonly #shared: SharedServer
  readonly #release: () => void

  constructor(options: ListenOptions, shared: SharedServer) {
    super(options)
    this.#shared = shared
    this.#release = claimPath(shared, (request, socket, head) => {
      this.acceptor.enter(socket)
      this.acceptor.upgraded(request, socket, head)
    })
  }

  get host(): string {
    return this.#address?.address ?? ''
  }

  get port(): number {
    return this.#address?.port ?? 0
  }

  get url(): string {
    const { server, path } = this.#shared
    const scheme = server instanceof TlsServer ? 'wss' : 'ws'
    return this.port === 0 ? path : `${scheme}://${inUrl(this.host)}:${this.port}${path}`
  }

  /** `undefined` unless the server listens on a port. */
  get #address(): AddressInfo | undefined {
    const address = this.#shared.server.address()
    return address === null || typeof address === 'string' ? undefined : address
  }

  async close(): Promise<void> {
    this.#release()
    await this.acceptor.close()
  }
}

function inUrl(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}
