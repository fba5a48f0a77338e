/**
 * Takes over the upgrades and requests of one path on the application's HTTP server, and leaves the rest to it.
 *
 * An `upgrade` listener is not enough. Node passes every upgrade to all listeners, and most WebSocket packages answer
 * those of other paths with an error, on the same socket. So the event is intercepted before any listener sees it,
 * whichever was added first. Also, once there is a listener, Node treats every request with an `Upgrade` header as an
 * upgrade, including those that the application would answer normally, such as `Upgrade: h2c` from curl and Java. These
 * are handed back to it.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { invalid } from '../../core/base/errors.ts'
import type { SharedServer } from './transport.ts'

export type TakeUpgrade = (request: IncomingMessage, socket: Socket, head: Buffer) => void
export type TakeRequest = (request: IncomingMessage, response: ServerResponse) => void

/** Whether a request is an upgrade. Not every runtime has it. */
interface ChoosesUpgrades {
  shouldUpgradeCallback?: (request: IncomingMessage) => boolean
}

const CLAIMS = new WeakMap<Server, Claims>()

/**
 * Passes upgrades of this path to `take`, until the returned function is called. Throws `QUORATE_INVALID_OPTION` if
 * another node has the path.
 */
export function claimPath({ server, path }: SharedServer, take: TakeUpgrade): () => void {
  const claims = claimsAt(server)
  return claims.add(claims.upgrades, path, take)
}

/** Like `claimPath`, for requests to this path and all below it. */
export function claimRequests({ server, path }: SharedServer, take: TakeRequest): () => void {
  const claims = claimsAt(server)
  return claims.add(claims.requests, path, take)
}

function claimsAt(server: Server): Claims {
  const claims = CLAIMS.get(server) ?? new Claims(server)
  CLAIMS.set(server, claims)
  return claims
}

/** The paths that are taken at one server. */
class Claims {
  readonly #server: Server & ChoosesUpgrades
  readonly upgrades = new Map<string, TakeUpgrade>()
  readonly requests = new Map<string, TakeRequest>()
  /** Undoes the changes to the server. */
  #restore: (() => void) | undefined

  constructor(server: Server) {
    this.#server = server
  }

  add<Take>(paths: Map<string, Take>, path: string, take: Take): () => void {
    if (paths.has(path)) {
      throw invalid(`path ${path} is taken by another node at the same server: give each node a path of its own`)
    }
    paths.set(path, take)
    this.#restore ??= this.#intercept()
    return () => {
      if (paths.get(path) !== take) return
      paths.delete(path)
      if (this.upgrades.size + this.requests.size > 0) return
      this.#restore?.()
      this.#restore = undefined
    }
  }

  #taker({ url = '' }: IncomingMessage): TakeUpgrade | undefined {
    const [path = ''] = url.split('?', 1)
    return this.upgrades.get(path) ?? this.upgrades.get(path.replace(/\/$/, ''))
  }

  #takerOfRequest({ url = '' }: IncomingMessage): TakeRequest | undefined {
    for (const [path, take] of this.requests) {
      if (url.startsWith(path) && /^[/?]?$/.test(url.charAt(path.length))) return take
    }
    return undefined
  }

  /**
   * Returns false to leave an upgrade to the other listeners. Also registered as a listener: Node emits upgrades only
   * on servers that have one, and Fastify forwards those of its second address through an `emit` that it bound earlier.
   */
  readonly #takeUpgrade = (request: IncomingMessage, socket: Socket, head: Buffer): boolean => {
    const take = this.#taker(request)
    if (take !== undefined) take(request, socket, head)
    else if (this.#hasOtherListeners) return false
    else answerAsUsual(this.#server, request, socket, head)
    return true
  }

  #intercept(): () => void {
    const server = this.#server
    const before = Object.getOwnPropertyDescriptor(server, 'emit')
    const emit = server.emit.bind(server) as (event: string, ...rest: unknown[]) => boolean
    const choose = server.shouldUpgradeCallback?.bind(server)
    const intercepted = (event: string, ...rest: unknown[]): boolean => {
      if (event === 'request') {
        const [request, response] = rest as [IncomingMessage, ServerResponse]
        const takeRequest = this.#takerOfRequest(request)
        if (takeRequest === undefined) return emit(event, ...rest)
        takeRequest(request, response)
        return true
      }
      if (event === 'upgrade' && this.#takeUpgrade(...(rest as Parameters<TakeUpgrade>))) return true
      return emit(event, ...rest)
    }
    server.emit = intercepted as Server['emit']
    server.on('upgrade', this.#takeUpgrade)
    const chosen = (request: IncomingMessage): boolean =>
      this.#taker(request) !== undefined || (this.#hasOtherListeners && choose?.(request) === true)
    if (choose !== undefined) server.shouldUpgradeCallback = chosen
    return () => {
      server.off('upgrade', this.#takeUpgrade)
      if (server.shouldUpgradeCallback === chosen && choose !== undefined) server.shouldUpgradeCallback = choose
      // Another package may have wrapped `emit` since. Without paths this wrapper only forwards events.
      if (server.emit !== intercepted) return
      if (before === undefined) Reflect.deleteProperty(server, 'emit')
      else Object.defineProperty(server, 'emit', before)
    }
  }

  get #hasOtherListeners(): boolean {
    return this.#server.listeners('upgrade').some((listener) => !Object.is(listener, this.#takeUpgrade))
  }
}

/** Headers that concern the upgrade alone (RFC 9110, 7.8, and RFC 7540, 3.2.1). */
const OF_UPGRADE = /^(?:connection|upgrade|http2-settings)$/i

/** Replays the request without its upgrade headers. Its body may still be in transit. */
function answerAsUsual(server: Server, request: IncomingMessage, socket: Socket, head: Buffer): void {
  const { method = 'GET', url = '/', httpVersion, rawHeaders } = request
  const lines = [`${method} ${url} HTTP/${httpVersion}`]
  for (let i = 0; i < rawHeaders.length; i += 2) {
    if (!OF_UPGRADE.test(rawHeaders[i] as string)) lines.push(`${rawHeaders[i]}: ${rawHeaders[i + 1]}`)
  }
  const again = Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head])
  server.emit(server instanceof TlsServer ? 'secureConnection' : 'connection', socket)
  socket.emit('data', again)
}
