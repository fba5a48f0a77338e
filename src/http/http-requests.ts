/**
 * Routes the HTTP requests for a store, on any server: status, metrics, events, keys and the dashboard.
 *
 * Cross-site requests are refused (request/request-guard.ts), and the memory for each client is bounded (request/http-limits.ts).
 * Close it before the store.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Store } from '../api/node/store.ts'
import type { Health } from '../api/status/health.ts'
import { invalid } from '../core/base/errors.ts'
import { errorFrom } from '../core/base/shape.ts'
import { onAbort } from '../runtime/system/abort-signals.ts'
import type { ClusterView } from './dashboard/cluster-view.ts'
import { ClusterWatch } from './dashboard/cluster-watch.ts'
import { pageFile } from './dashboard/page-files.ts'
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
import { EventStreams } from './request/event-streams.ts'
import { HttpAccess } from './request/http-access.ts'
import { resolveHttpLimits, type HttpLimits } from './request/http-limits.ts'
import { OPERATION_HEADER, type KeyRequest } from './request/kv-request.ts'
import { checkRequest } from './request/request-guard.ts'
import { askForSecret } from './request/secret-guard.ts'
import { copyAnswer, alterAnswer, dropAnswer, answerRepair } from './routes/admin-routes.ts'
import { frontPage } from './routes/front-page.ts'
import { KvRoutes } from './routes/kv-routes.ts'
import { MapRoutes } from './routes/map-routes.ts'
import { METRICS_TYPE, metricsText } from './routes/prometheus.ts'
import { refreshSizes, reportOf } from './routes/report.ts'
import { Pseudonyms, visibleHealth } from './routes/visible-health.ts'
import { WatchRoutes } from './routes/watch-routes.ts'

export interface RequestOptions {
  readonly store: Store
  /** Names in the `Host` header that mean this server, besides `localhost` and addresses. */
  readonly hostNames: readonly string[]
  /** The secret that requests have to send. None by default. */
  readonly secret?: string | readonly string[] | undefined
  /** Whether `/ready` and `/metrics` need no `secret`, as on a dedicated port. False by default. */
  readonly isProbed?: boolean | undefined
  /** Whether other machines can reach it. False by default. */
  readonly isExposed?: boolean | undefined
  /** The body of `GET /status`. `store.status()` by default. */
  readonly status?: (() => object) | undefined
  /** The source of the dashboard. Only this process by default. */
  readonly cluster?: ClusterView | undefined
  readonly limits?: { readonly [Name in keyof HttpLimits]?: number | undefined } | undefined
  /** The prefix of all paths. None by default. */
  readonly path?: string | undefined
}

/** A request whose sender has been checked. */
interface Routed {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly address: RequestAddress
}

/** Returns `undefined` if it has taken over the response. */
type Handler = (routed: Routed) => Promise<Answer | undefined> | Answer | undefined

/** Handlers by method. That of `GET` also serves `HEAD`. */
type Route = Readonly<Record<string, Handler>>

const HEADERS: Readonly<Record<string, string>> = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
}

const COMMON = Object.entries(HEADERS).flat()

export class HttpRequests {
  readonly #options: RequestOptions
  readonly #store: Store
  readonly #access: HttpAccess
  readonly #pseudonyms: Pseudonyms
  readonly #streams: EventStreams
  readonly #bodies: Bodies
  /** By the first segment of their paths. */
  readonly #keys: { readonly kv: KvRoutes; readonly map: MapRoutes }
  readonly #watch: WatchRoutes
  readonly #cluster: ClusterView
  readonly #clusterStreams: EventStreams
  /** One signal for each connection, aborted when it closes. A signal for each request would cost as much as the call. */
  readonly #signals = new WeakMap<Socket, AbortSignal>()
  readonly #limits: HttpLimits
  readonly #stopObserving: () => void
  /** By the first segment of the path and the number of segments. request/http-access.ts has the rights that each needs. */
  readonly #routes: Readonly<Record<string, Route>> = {
    '/1': { GET: ({ request }) => this.#frontPage(request) },
    'status/1': { GET: () => jsonAnswer(200, this.#options.status?.() ?? this.#store.status()) },
    'ready/1': { GET: ({ request }) => readyAnswer(this.#healthFor(request)) },
    'report/1': { GET: async () => jsonAnswer(200, await reportOf(this.#store)) },
    'metrics/1': { GET: ({ request }) => this.#metrics(request) },
    'events/1': { GET: (routed) => this.#stream(routed, this.#streams, []) },
    'page/2': { GET: ({ address: { path, parts } }) => pageFile(parts[1] ?? '') ?? notThere(path) },
    'cluster/1': { GET: async () => jsonAnswer(200, await this.#cluster.poll()) },
    'cluster/2': { GET: (routed) => this.#clusterEvents(routed) },
    'admin/2': { POST: (routed) => this.#admin(routed) },
    'copy/3': { GET: (routed) => copyAnswer(this.#store, this.#keyRequest(routed)) },
    'repair/1': { POST: ({ response }) => answerRepair(this.#store, response, HEADERS) },
    'kv/2': this.#keyspaceRoute('kv'),
    'kv/3': {
      GET: (routed) => this.#keys.kv.get(this.#keyRequest(routed)),
      PUT: (routed) => this.#keys.kv.put(this.#keyRequest(routed)),
      DELETE: (routed) => this.#keys.kv.delete(this.#keyRequest(routed)),
    },
    'map/2': this.#keyspaceRoute('map'),
    'map/3': {
      GET: (routed) => this.#keys.map.get(this.#keyRequest(routed)),
      PUT: (routed) => this.#keys.map.put(this.#keyRequest(routed)),
      POST: (routed) => this.#keys.map.post(this.#keyRequest(routed)),
      DELETE: (routed) => this.#keys.map.delete(this.#keyRequest(routed)),
    },
    'watch/2': { GET: (routed) => this.#watchKeys(routed) },
    'watch/3': { GET: (routed) => this.#watchKeys(routed) },
  }

  constructor(options: RequestOptions) {
    const { store } = options
    const limits = resolveHttpLimits(options.limits)
    this.#options = options
    this.#store = store
    this.#access = new HttpAccess(store, options.secret, options.isExposed)
    this.#pseudonyms = new Pseudonyms(this.#access.sharedSecret)
    this.#streams = new EventStreams(limits, (emit) => store.observe(emit))
    const self = { id: store.id, report: () => reportOf(store) }
    this.#cluster = options.cluster ?? new ClusterWatch({ sources: [self] })
    this.#clusterStreams = new EventStreams(limits, (emit) => this.#cluster.watch(emit))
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
    this.#clusterStreams.close()
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.on('error', () => {})
    try {
      this.#send(request, response, await this.#answer(request, response))
    } catch (error) {
      // The answer cannot be sent, or a stream has already begun. Only this request fails.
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
      if (typeof sender === 'object') await this.#access.check(sender, request.method ?? 'GET', address, this.#limits)
      if (response.destroyed) return undefined
      return await this.#route({ request, response, address })
    } catch (error) {
      if (response.headersSent) throw error
      const operation = request.headers[OPERATION_HEADER]?.toString() ?? ''
      const isRetry = operation !== '' && request.method !== 'GET' && request.method !== 'HEAD'
      return errorAnswer(error, isRetry ? operation : undefined)
    }
  }

  #send(request: IncomingMessage, response: ServerResponse, answer: Answer | undefined): void {
    if (answer === undefined || response.destroyed) return
    const { status, body } = answer
    response.writeHead(status, headersOf(answer))
    response.end(request.method === 'HEAD' ? undefined : body)
  }

  #route(routed: Routed): ReturnType<Handler> {
    const { path, parts, query } = routed.address
    const { method = 'GET', headers } = routed.request
    const isOfKeys = parts[0] === 'kv' || parts[0] === 'map'
    const route = this.#routes[`${parts[0]}/${parts.length}`]
    if (route === undefined) {
      if (!isOfKeys || parts.length < 3) return notThere(path)
      throw invalid('a key is one segment of the path: write its slashes as %2F')
    }
    const handler = route[method === 'HEAD' ? 'GET' : method]
    if (handler === undefined) {
      return wrongMethod(
        method,
        Object.keys(route).flatMap((name) => (name === 'GET' ? [name, 'HEAD'] : name)),
      )
    }
    const compressed = method === 'PUT' || method === 'POST' || method === 'PATCH' ? compressedBody(headers) : undefined
    if (compressed !== undefined) return compressed
    if (!isOfKeys && parts[0] !== 'watch') checkQuery(query, [])
    return handler(routed)
  }

  #keyspaceRoute(first: 'kv' | 'map'): Route {
    return {
      GET: (routed) => this.#keys[first].scan(this.#keyRequest(routed)),
      PATCH: (routed) =>
        alterAnswer(this.#store, this.#keyRequest(routed), this.#limits, this.#access.callerOf(routed.request)),
      DELETE: (routed) => dropAnswer(this.#store, this.#keyRequest(routed), this.#limits),
    }
  }

  #keyRequest({ request, address: { parts, query } }: Routed): KeyRequest {
    const [, keyspace = '', key = ''] = parts
    const body = (): Promise<unknown> => this.#bodies.json(request)
    return { keyspace, key, query, headers: request.headers, signal: this.#signalOf(request.socket), body }
  }

  #healthFor(request: IncomingMessage): Health {
    return visibleHealth(this.#store.health(), this.#access.senderOf(request), this.#pseudonyms)
  }

  async #metrics(request: IncomingMessage): Promise<Answer> {
    await refreshSizes(this.#store)
    return { ...textAnswer(metricsText(this.#store.status(), this.#healthFor(request))), contentType: METRICS_TYPE }
  }

  /** A browser gets the dashboard, and a shell gets text. */
  #frontPage({ headers: { accept, host = '' } }: IncomingMessage): Answer | undefined {
    if (accept?.includes('text/html') === true) return pageFile('index.html')
    return textAnswer(frontPage(this.#store.status(), `http://${host}${this.#options.path ?? ''}`))
  }

  #watchKeys(routed: Routed): Promise<Answer | undefined> {
    return this.#watch.open(this.#keyRequest(routed), routed.response, () => this.#beginStream(routed))
  }

  async #clusterEvents(routed: Routed): Promise<Answer | undefined> {
    const { path, parts } = routed.address
    if (parts[1] === '') return jsonAnswer(200, await this.#cluster.poll())
    if (parts[1] !== 'events') return notThere(path)
    return this.#stream(routed, this.#clusterStreams, this.#cluster.recent())
  }

  /** Runs an action of the explorer. */
  async #admin({
    request,
    address: {
      parts: [, name = ''],
    },
  }: Routed): Promise<Answer> {
    const action = this.#cluster.actions?.(name)
    if (action === undefined) return notThere(`/admin/${name}`)
    return jsonAnswer(200, await action(await this.#bodies.json(request)))
  }

  #stream(routed: Routed, streams: EventStreams, recent: readonly object[]): undefined {
    streams.checkRoom()
    this.#beginStream(routed)
    if (routed.request.method !== 'HEAD') streams.open(routed.response, recent)
    return undefined
  }

  #signalOf(socket: Socket): AbortSignal {
    const known = this.#signals.get(socket)
    if (known !== undefined) return known
    const controller = new AbortController()
    socket.once('close', () => controller.abort())
    // A permanent listener saves each call from adding and removing one, which is slow on an `EventTarget`.
    onAbort(controller.signal, () => {})
    this.#signals.set(socket, controller.signal)
    return controller.signal
  }

  #beginStream({ request, response }: Routed): void {
    this.#access.follow(response)
    // The stream ends with the connection. With chunked encoding each event would take three writes to the socket.
    response.removeHeader('transfer-encoding')
    response.writeHead(200, { ...HEADERS, 'content-type': 'text/event-stream', connection: 'close' })
    if (request.method === 'HEAD') response.end()
  }
}

/** A flat list of names and values, because building an object would take longer than the rest of the response head. */
function headersOf({ body, contentType, headers }: Answer): string[] {
  const list = [...COMMON, 'content-type', contentType, 'content-length', String(Buffer.byteLength(body))]
  for (const [name, value] of Object.entries(headers)) {
    const at = list.indexOf(name)
    if (at < 0) list.push(name, value)
    else list[at + 1] = value
  }
  return list
}

/** Probes send no secret. Nor do scrapes if the only secret is that of the cluster, which gives full access. */
function isProbe({ url = '' }: IncomingMessage, isScrapeOpen: boolean): boolean {
  return (isScrapeOpen ? /^\/(?:ready|metrics)(?:\?|$)/ : /^\/ready(?:\?|$)/).test(url)
}

/** The response if building another one has failed. It uses only strings, so that it cannot fail itself. */
function lastResort(error: unknown): Answer {
  const { message } = errorFrom(error)
  const body = `${JSON.stringify({ code: 'QUORATE_PROTOCOL', message, outcome: 'unknown', retry: 'no' })}\n`
  return { status: 500, body, contentType: 'application/json', headers: {} }
}
