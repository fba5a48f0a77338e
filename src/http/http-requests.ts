/**
 * Answers HTTP requests about a store, at whichever server they come in: status, metrics, events, keys and a page.
 *
 * Pages of other sites are refused (request/request-guard.ts), and everything that it holds for a client is bounded
 * (request/http-limits.ts). The caller closes it before the store.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { invalid } from '../core/base/errors.ts'
import { errorFrom } from '../core/base/shape.ts'
import { onAbort } from '../runtime/system/abort-signals.ts'
import type { Store } from '../api/node/store.ts'
import { checkQuery, parseAddress, type RequestAddress } from './request/address.ts'
import {
  compressedBody,
  errorAnswer,
  jsonAnswer,
  notThere,
  readyAnswer,
  textAnswer,
  wrongMethod,
  type Answer,
} from './request/answer.ts'
import { Bodies } from './request/body.ts'
import { ClusterRoutes } from './dashboard/cluster-routes.ts'
import type { ClusterView } from './dashboard/cluster-view.ts'
import { ClusterWatch } from './dashboard/cluster-watch.ts'
import { copyAnswer } from './routes/copy-route.ts'
import { alterAnswer } from './routes/alter-route.ts'
import { dropAnswer } from './routes/drop-route.ts'
import { EventStreams } from './request/event-streams.ts'
import { frontPage } from './routes/front-page.ts'
import { HttpAccess } from './request/http-access.ts'
import { resolveHttpLimits, type HttpLimits } from './request/http-limits.ts'
import { KvRoutes } from './routes/kv-routes.ts'
import { MapRoutes } from './routes/map-routes.ts'
import { pageFile, wantsPage } from './dashboard/page-files.ts'
import { METRICS_TYPE, metricsText } from './routes/prometheus.ts'
import { answerRepair } from './routes/repair-route.ts'
import { reportOf } from './routes/report.ts'
import { checkRequest } from './request/request-guard.ts'
import { askForSecret } from './request/secret-guard.ts'
import { WatchRoutes } from './routes/watch-routes.ts'
import { visibleHealth } from './routes/visible-health.ts'
import type { Health } from '../api/status/health.ts'

export interface RequestOptions {
  readonly store: Store
  /** Names in the `Host` header that mean this server, besides `localhost` and addresses. */
  readonly hostNames: readonly string[]
  /** What requests have to send. Nothing by default. */
  readonly secret?: string | readonly string[] | undefined
  /** Whether `/ready` and `/metrics` need no `secret`, as at a port of its own. False by default. */
  readonly isProbed?: boolean
  /** Whether other machines can reach it. False by default. */
  readonly isExposed?: boolean
  /** What `GET /status` shows. `store.status()` by default. */
  readonly status?: () => object
  /** What the page shows. This process alone by default. */
  readonly cluster?: ClusterView
  readonly limits?: Partial<HttpLimits>
  /** What stands before each path. Nothing by default. */
  readonly path?: string
}

/** What a method may be used for, by the first part of the path and how many parts there are. */
const METHODS: Readonly<Record<string, readonly string[]>> = {
  '/1': ['GET', 'HEAD'],
  'status/1': ['GET', 'HEAD'],
  'ready/1': ['GET', 'HEAD'],
  'report/1': ['GET', 'HEAD'],
  'metrics/1': ['GET', 'HEAD'],
  'events/1': ['GET', 'HEAD'],
  'page/2': ['GET', 'HEAD'],
  'cluster/1': ['GET', 'HEAD'],
  'cluster/2': ['GET', 'HEAD'],
  'admin/2': ['POST'],
  'copy/3': ['GET', 'HEAD'],
  'repair/1': ['POST'],
  'kv/2': ['GET', 'HEAD', 'PATCH', 'DELETE'],
  'kv/3': ['GET', 'HEAD', 'PUT', 'DELETE'],
  'map/2': ['GET', 'HEAD', 'PATCH', 'DELETE'],
  'map/3': ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'],
  'watch/2': ['GET', 'HEAD'],
  'watch/3': ['GET', 'HEAD'],
}

const HEADERS: Readonly<Record<string, string>> = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
}

const COMMON = Object.entries(HEADERS).flat()

export class HttpRequests {
  readonly #options: RequestOptions
  readonly #access: HttpAccess
  readonly #streams: EventStreams
  readonly #bodies: Bodies
  /** By the first part of their paths. */
  readonly #keys: { readonly kv: KvRoutes; readonly map: MapRoutes }
  readonly #watch: WatchRoutes
  readonly #cluster: ClusterRoutes
  /** By connection, since they cost as much as the call: aborted when it is closed. */
  readonly #signals = new WeakMap<Socket, AbortSignal>()
  readonly #limits: HttpLimits
  readonly #stopObserving: () => void

  constructor(options: RequestOptions) {
    const { store } = options
    const limits = resolveHttpLimits(options.limits)
    this.#options = options
    this.#access = new HttpAccess(store, options.secret, options.isExposed)
    this.#streams = new EventStreams(limits, (tell) => store.observe(tell))
    const self = { id: store.id, report: async () => reportOf(store) }
    this.#cluster = new ClusterRoutes(options.cluster ?? new ClusterWatch({ sources: [self] }), limits)
    this.#bodies = new Bodies(limits)
    this.#keys = { kv: new KvRoutes(store, limits), map: new MapRoutes(store, limits) }
    this.#watch = new WatchRoutes(store, limits)
    this.#limits = limits
    this.#stopObserving = store.observe((notice) => {
      if (notice.kind !== 'dropped') return
      for (const known of [this.#access, this.#keys.kv, this.#keys.map]) known.forget(notice.keyspace)
    })
  }

  /** Ends all streams. */
  close(): void {
    this.#stopObserving()
    this.#access.close()
    this.#streams.close()
    this.#watch.close()
    this.#cluster.close()
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.on('error', () => {})
    try {
      this.#send(request, response, await this.#answer(request, response))
    } catch (error) {
      // The answer cannot be sent, or a stream had begun: this request ends, and no other.
      if (response.headersSent) response.destroy()
      else this.#send(request, response, lastResort(error))
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<Answer | undefined> {
    try {
      const { secret, hostNames, isProbed } = this.#options
      const sender = this.#access.senderOf(request)
      const isOpen =
        sender === 'nothing'
          ? isProbed === true && isProbe(request, !this.#access.hasClients)
          : secret === undefined && sender === 'everything'
      if (sender === 'nothing' && !isOpen) return askForSecret()
      checkRequest(request, isOpen ? hostNames : undefined)
      const address = parseAddress(request.url ?? '/')
      if (typeof sender === 'object' || address.parts[0] === 'watch') this.#access.follow(response)
      if (typeof sender === 'object') await this.#access.check(sender, request.method ?? 'GET', address)
      if (response.destroyed) return undefined
      return await this.#route(request, address, response)
    } catch (error) {
      if (response.headersSent) throw error
      return errorAnswer(error)
    }
  }

  #send(request: IncomingMessage, response: ServerResponse, answer: Answer | undefined): void {
    if (answer === undefined || response.destroyed) return
    const { status, body } = answer
    response.writeHead(status, headersOf(answer))
    response.end(request.method === 'HEAD' ? undefined : body)
  }

  /** Gives nothing back where the response has been taken over. */
  #route(
    request: IncomingMessage,
    address: RequestAddress,
    response: ServerResponse,
  ): Promise<Answer | undefined> | Answer | undefined {
    const { path, parts, query } = address
    const page = `${parts[0]}/${parts.length}`
    const allowed = Object.hasOwn(METHODS, page) ? METHODS[page] : undefined
    if (allowed === undefined) {
      if (!isOfKeys(parts[0]) || parts.length < 3) return notThere(path)
      throw invalid('a key is one segment of the path: write its slashes as %2F')
    }
    const { method = 'GET' } = request
    if (!allowed.includes(method)) return wrongMethod(method, allowed)
    const compressed =
      method === 'PUT' || method === 'POST' || method === 'PATCH' ? compressedBody(request.headers) : undefined
    if (compressed !== undefined) return compressed
    if (isOfKeys(parts[0])) return this.#routeKey(this.#keys[parts[0]], { request, address, method })
    const [first, name = '', key = ''] = parts
    if (first === 'watch') {
      const asked = { keyspace: name, key, query, headers: request.headers }
      return this.#watch.open(asked, response, () => this.#openStream(response, method, () => {}))
    }
    checkQuery(query, [])
    switch (first) {
      case 'admin':
        return this.#cluster.pull(name, () => this.#bodies.json(request))
      case 'cluster':
        return this.#answerCluster(name, { path, response, method })
      case 'page':
        return pageFile(name) ?? notThere(path)
      case 'copy':
        return copyAnswer(this.#options.store, { keyspace: name, key })
      default:
        return this.#answerStore(first, { request, response, method })
    }
  }

  #answerStore(
    page: string | undefined,
    { request, response, method }: { request: IncomingMessage; response: ServerResponse; method: string },
  ): Promise<Answer | undefined> | Answer | undefined {
    const { store, status = () => store.status(), path = '' } = this.#options
    const { accept, host = '' } = request.headers
    const health = (): Health => visibleHealth(store.health(), this.#access.senderOf(request))
    switch (page) {
      case 'status':
        return jsonAnswer(200, status())
      case 'ready':
        return readyAnswer(health())
      case 'report':
        return jsonAnswer(200, reportOf(store))
      case 'metrics':
        return { ...textAnswer(metricsText(store.status(), health())), contentType: METRICS_TYPE }
      case 'events':
        this.#streams.checkRoom()
        return this.#openStream(response, method, () => this.#streams.open(response))
      case 'repair':
        return answerRepair(store, response, HEADERS)
      default:
        return (
          (wantsPage(accept) && pageFile('index.html')) ||
          textAnswer(frontPage(store.status(), `http://${host}${path}`))
        )
    }
  }

  #answerCluster(
    name: string,
    { path, response, method }: { path: string; response: ServerResponse; method: string },
  ): Promise<Answer> | Answer | undefined {
    if (name === '') return this.#cluster.state()
    if (name !== 'events') return notThere(path)
    this.#cluster.checkRoom()
    return this.#openStream(response, method, () => this.#cluster.stream(response))
  }

  #routeKey(
    routes: KvRoutes | MapRoutes,
    call: {
      readonly request: IncomingMessage
      readonly address: RequestAddress
      readonly method: string
    },
  ): Promise<Answer> {
    const { request, address, method } = call
    const { parts, query } = address
    const [, keyspace = '', key = ''] = parts
    const { headers } = request
    const body = (): Promise<unknown> => this.#bodies.json(request)
    const asked = { keyspace, key, query, headers, signal: this.#signalOf(request.socket), body }
    if (parts.length === 2 && method === 'DELETE') return dropAnswer(this.#options.store, asked, this.#limits)
    if (parts.length === 2 && method === 'PATCH') return alterAnswer(this.#options.store, asked, this.#limits)
    if (parts.length === 2) return routes.scan(asked)
    if (method === 'PUT') return routes.put(asked)
    if (method === 'POST') return this.#keys.map.post(asked)
    return method === 'DELETE' ? routes.delete(asked) : routes.get(asked)
  }

  #signalOf(socket: Socket): AbortSignal {
    const known = this.#signals.get(socket)
    if (known !== undefined) return known
    const controller = new AbortController()
    socket.once('close', () => controller.abort())
    // Somebody always listens, or else each call would begin and end to listen to an `EventTarget`, which takes long.
    onAbort(controller.signal, () => {})
    this.#signals.set(socket, controller.signal)
    return controller.signal
  }

  #openStream(response: ServerResponse, method: string, open: () => void): undefined {
    this.#access.follow(response)
    // It ends with the connection. In chunks, each event would take three writes to the socket.
    response.removeHeader('transfer-encoding')
    response.writeHead(200, { ...HEADERS, 'content-type': 'text/event-stream', connection: 'close' })
    if (method === 'HEAD') response.end()
    else open()
    return undefined
  }
}

/** Names and values in turn: an object of them would take longer to make than the rest of the answer's head. */
function headersOf({ body, contentType, headers }: Answer): string[] {
  const list = [...COMMON, 'content-type', contentType, 'content-length', String(Buffer.byteLength(body))]
  for (const [name, value] of Object.entries(headers)) {
    const at = list.indexOf(name)
    if (at < 0) list.push(name, value)
    else list[at + 1] = value
  }
  return list
}

/** Probes have no secret. Nor have scrapes where the only one is that of the cluster, which gives all rights. */
function isProbe({ url = '' }: IncomingMessage, isScrapeOpen: boolean): boolean {
  return (!isScrapeOpen ? /^\/ready(?:\?|$)/ : /^\/(?:ready|metrics)(?:\?|$)/).test(url)
}

/** Whether paths that begin so are about keys. */
function isOfKeys(part: string | undefined): part is 'kv' | 'map' {
  return part === 'kv' || part === 'map'
}

/** For an answer that cannot be made: of plain text alone, so that nothing about it can fail. */
function lastResort(error: unknown): Answer {
  const { message } = errorFrom(error)
  const body = `${JSON.stringify({ code: 'QUORATE_PROTOCOL', message, outcome: 'unknown', retry: 'no' })}\n`
  return { status: 500, body, contentType: 'application/json', headers: {} }
}
