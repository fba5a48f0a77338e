/**
 * Authenticates and authorizes HTTP requests. The `clients` of a node also apply to its HTTP server.
 *
 * Clients send a bearer token `NAME:SECRET`, or user and password, which browsers prompt for. The node makes the calls with its
 * own full rights, so each request is checked here.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { QuorateError } from '../../core/base/errors.ts'
import type { Rights } from '../../core/model/options/rights.ts'
import type { ClientTable, KnownClient } from '../../runtime/access/client-table.ts'
import { whyForbidden, type Caller } from '../../runtime/access/granted-rights.ts'
import type { Store } from '../../api/node/store.ts'
import { parseAddress, type RequestAddress } from './address.ts'
import type { HttpLimits } from './http-limits.ts'
import { timeoutIn } from './kv-request.ts'
import { knowsSecret, sentIn } from './secret-guard.ts'
import type { Node } from '../../api/node/node.ts'
import { usedOf, type Secret } from '../../runtime/transport/key-id.ts'

/** `everything` if no authentication is required, or with the secret of the HTTP server. `nothing` for an unknown sender. */
export type Sender = 'everything' | 'nothing' | KnownClient

interface Asked extends Pick<RequestAddress, 'parts' | 'query'> {
  readonly method: string
  readonly rights: Rights
}

const readsAll = ({ rights }: Asked): string | undefined => (rights.hasAll('read') ? undefined : 'read *')
const writesAll = ({ rights }: Asked): string | undefined => (rights.hasAll('write') ? undefined : 'write *')

function usesKeys({ parts, query, method, rights }: Asked): string | undefined {
  const [, keyspace = '', key] = parts
  const inKeyspace = rights.in(keyspace)
  if (key === undefined && (method === 'DELETE' || method === 'PATCH')) return inKeyspace.toRegister()
  if (key === undefined) return inKeyspace.toReadFrom(query.get('prefix') ?? '')
  return method === 'GET' || method === 'HEAD' ? inKeyspace.toRead(key) : inKeyspace.toWrite(key)
}

/** Returns the missing right, by the first segment of the path. Unlisted paths need `write *`. */
const NEEDS: Readonly<Record<string, (asked: Asked) => string | undefined>> = {
  kv: usesKeys,
  map: usesKeys,
  watch: usesKeys,
  copy: usesKeys,
  ready: () => undefined,
  metrics: () => undefined,
  page: () => undefined,
  '': readsAll,
  status: readsAll,
  report: readsAll,
  events: readsAll,
  cluster: readsAll,
}

interface NodeParts {
  readonly clients?: ClientTable | undefined
  readonly httpHooks?: Node['httpHooks']
}

export class HttpAccess {
  readonly #store: Store & NodeParts
  readonly #secret: Secret | undefined
  /** Keyspaces that are known to be registered. */
  readonly #registered = new Set<string>()
  readonly #isExposed: boolean
  /** Open streams, and running requests of clients. */
  readonly #open = new Set<ServerResponse>()

  /**
   * @param secret the secret that gives full access
   * @param isExposed whether other machines can reach this server
   */
  constructor(store: Store, secret: Secret | undefined, isExposed = false) {
    this.#store = store
    this.#secret = secret
    this.#isExposed = isExposed
    this.#store.httpHooks?.clientListeners.add(this.#review)
    this.#review()
  }

  get hasClients(): boolean {
    return this.#store.clients !== undefined
  }

  /** A secret that the other processes of the cluster have too. */
  get sharedSecret(): string | undefined {
    return usedOf(this.#store.httpHooks?.links.secret) ?? usedOf(this.#secret)
  }

  close(): void {
    this.#store.httpHooks?.clientListeners.delete(this.#review)
  }

  /** Ends the response as soon as its sender loses the right to it. */
  follow(response: ServerResponse): void {
    if (this.#open.has(response) || response.destroyed) return
    this.#open.add(response)
    response.once('close', () => this.#open.delete(response))
  }

  readonly #review = (): void => {
    const { httpHooks, clients } = this.#store
    if (this.#isExposed && httpHooks !== undefined)
      httpHooks.settings.isHttpOpen = this.#secret === undefined && clients === undefined
    for (const response of this.#open) {
      const { method = 'GET', url = '/' } = response.req
      const sender = this.senderOf(response.req)
      const isAllowed =
        typeof sender === 'object' ? lackOf(sender, method, parseAddress(url)) === undefined : sender === 'everything'
      if (!isAllowed) response.destroy()
    }
  }

  /** A keyspace was dropped. */
  forget(keyspace: string): void {
    this.#registered.delete(keyspace)
  }

  senderOf(request: IncomingMessage): Sender {
    const { clients } = this.#store
    if (this.#secret !== undefined ? knowsSecret(request, this.#secret) : clients === undefined) return 'everything'
    const [, name, secret] = /^([^:]+):([^]+)$/.exec(sentIn(request) ?? '') ?? []
    return (name !== undefined && secret !== undefined && clients?.named(name, secret)) || 'nothing'
  }

  /** The sender, for a call whose rights depend on its body. It is `undefined` if it may do everything. */
  callerOf(request: IncomingMessage): Caller | undefined {
    const sender = this.senderOf(request)
    if (sender === 'everything') return undefined
    // The client can have been removed since its request was checked.
    if (sender === 'nothing') throw new QuorateError('QUORATE_UNAUTHORIZED', 'the client is no longer known')
    return {
      check: (keyspace, what, needs) => {
        const lacks = needs(sender.rights.in(keyspace))
        if (lacks !== undefined) throw forbidden(sender, what, lacks)
      },
    }
  }

  /** Throws `QUORATE_FORBIDDEN` if the client may not make this request. */
  async check(client: KnownClient, method: string, address: RequestAddress, limits: HttpLimits): Promise<void> {
    const { rights } = client
    const { path, parts } = address
    const lacks = lackOf(client, method, address)
    if (lacks !== undefined) throw forbidden(client, `${method} ${path}`, lacks)
    if (method !== 'PUT' && method !== 'POST') return
    const [, keyspace = ''] = parts
    const lacksAll = rights.in(keyspace).toRegister()
    if (lacksAll === undefined || this.#registered.has(keyspace)) return
    if ((await this.#store.registeredFor(keyspace, { timeoutMs: timeoutIn(address.query, limits) })) === undefined) {
      throw forbidden(client, `${keyspace} is not registered yet, and ${method} ${path} would do so`, lacksAll)
    }
    this.#registered.add(keyspace)
  }
}

function lackOf({ rights }: KnownClient, method: string, { parts, query }: RequestAddress): string | undefined {
  const [first = ''] = parts
  return ((Object.hasOwn(NEEDS, first) && NEEDS[first]) || writesAll)({ parts, query, method, rights })
}

function forbidden({ name }: KnownClient, what: string, lacks: string): QuorateError {
  return new QuorateError('QUORATE_FORBIDDEN', `${what}: ${whyForbidden(name, lacks)}; nothing was done`)
}
