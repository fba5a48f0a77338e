/**
 * Turns upgrade requests into links, whichever HTTP server received them: admission, handshake, link.
 *
 * Unauthenticated sockets get no further than admission (admission.ts). Requests with an `Origin` header are refused
 * whatever they can prove, since a browser connects to any address for any page, and members do not send that header.
 * The caller passes in the sockets, and closes the acceptor.
 */
import { createServer, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { LinkAdmission } from './admission.ts'
import { CLOSE } from './close-codes.ts'
import { Connection, type ConnectionHandlers } from './connection.ts'
import { acceptEncryption, asksForEncryption, channelOf } from './encryption.ts'
import { ListenerHandshake, type HandshakeSide } from './handshake.ts'
import { isMissing, resolveLimits } from './limits.ts'
import type { Link, LinkHandlers, ListenOptions, TransportLimits, TransportOptions } from './transport.ts'
import { upgrader, type Upgrade } from './websocket.ts'
import { meantOf } from './key-id.ts'

export interface AcceptorOptions extends TransportOptions, Pick<ListenOptions, 'clients'> {
  readonly handlers: LinkHandlers
}

export class Acceptor {
  readonly #options: AcceptorOptions
  readonly #limits: TransportLimits
  readonly #upgrade: Upgrade
  readonly #admission: LinkAdmission
  readonly #connections = new Set<Connection>()
  readonly #links = new Set<Link>()
  #closing: Promise<void> | undefined
  #whenEmpty: (() => void) | undefined

  constructor(options: AcceptorOptions) {
    this.#options = options
    this.#limits = resolveLimits(options.limits)
    this.#upgrade = upgrader(this.#limits)
    this.#admission = new LinkAdmission(this.#limits)
  }

  /** Starts the handshake deadline. Call it once for each socket, before `upgraded`. */
  enter(socket: Socket): void {
    this.#admission.enter(socket)
  }

  upgraded(request: IncomingMessage, socket: Socket, head: Buffer): void {
    socket.on('error', () => socket.destroy())
    const { secret, encrypt } = this.#options
    if (request.headers.origin !== undefined) {
      socket.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n')
    } else if (asksForEncryption(request) && !isMissing(secret) && encrypt !== false) {
      this.#encrypt(request, socket)
    } else {
      const isPlain = !(socket instanceof TLSSocket) && !isMissing(secret) && encrypt !== false
      const encryption = encrypt === true ? 'required' : 'wanted'
      this.#connect({ request, socket, head }, socket, isPlain ? { encryption } : {})
    }
  }

  /** The upgrade is repeated inside the TLS session, and yields the WebSocket. */
  #encrypt(request: IncomingMessage, raw: Socket): void {
    this.#admission.advanced(raw)
    const inside = createServer((_request, response) => response.writeHead(426, { connection: 'close' }).end())
    inside.on('clientError', () => raw.destroy())
    inside.on('upgrade', (again, socket, head) => {
      const encrypted = socket as TLSSocket
      this.#connect({ request: again, socket: encrypted, head }, raw, { channel: channelOf(encrypted) })
    })
    const secretFor = (keyId: string): string =>
      this.#options.clients?.(keyId)?.secret ?? (meantOf(this.#options.secret, keyId) as string)
    inside.emit('connection', acceptEncryption(request, raw, secretFor))
  }

  /** @param raw The socket that was admitted, below any encryption. */
  #connect(
    upgrade: { readonly request: IncomingMessage; readonly socket: Socket; readonly head: Buffer },
    raw: Socket,
    side: Pick<HandshakeSide, 'encryption' | 'channel'>,
  ): void {
    this.#upgrade(upgrade, (ws) => {
      const { local, secret, clients, faults } = this.#options
      const connection = new Connection({
        ws,
        socket: upgrade.socket,
        handshake: new ListenerHandshake({ local, secret, clients, ...side }),
        localId: local.id,
        isEncrypted: side.channel !== undefined,
        limits: this.#limits,
        faults,
        handlers: this.#connectionHandlers(raw),
      })
      this.#connections.add(connection)
      this.#admission.upgraded(raw, connection)
    })
  }

  /** Ends all links with 1001, and waits until they are gone. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#admission.close()
    for (const connection of this.#connections) connection.close(CLOSE.goingAway, 'the replica closes')
    if (this.#connections.size > 0) await new Promise<void>((resolve) => (this.#whenEmpty = resolve))
  }

  #connectionHandlers(socket: Socket): ConnectionHandlers {
    const { handlers } = this.#options
    return {
      advanced: () => this.#admission.advanced(socket),
      admit: () => this.#closing === undefined && this.#links.size < this.#limits.linksMax,
      up: (link) => {
        this.#admission.leave(socket)
        this.#links.add(link)
        handlers.up(link)
      },
      frame: (link, bytes) => handlers.frame(link, bytes),
      ended: (connection, end) => {
        this.#connections.delete(connection)
        this.#links.delete(connection)
        if (this.#connections.size === 0) this.#whenEmpty?.()
        if (connection.wasUp) handlers.down(connection, end)
      },
    }
  }
}
