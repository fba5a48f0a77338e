/**
 * Watching keys with server-sent events: `GET /watch/:name/:key`, and `GET /watch/:name` for all keys or those with `?prefix=`.
 *
 * Each event has a change as JSON, and its cursor as `id`. Browsers send the last one as `Last-Event-ID` when they reconnect, and
 * so resume without a gap; other clients can pass it as `?since=`. A slow client gets the latest value of each key, and one that
 * reads nothing for two heartbeats is disconnected.
 *
 * `EventSource` gives up for good at any status but 200, and reconnects after a stream has ended. So transient errors, such as
 * too few replicas or a map that does not exist yet, are sent to it in a stream that then ends.
 */
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import { QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import type { ReplicatedMap } from '../../api/maps/map.ts'
import type { Store } from '../../api/node/store.ts'
import { forWatcher, type ChangesOptions } from '../../api/keyspaces/watch.ts'
import { checkQuery } from '../request/address.ts'
import { jsonAnswer, type Answer } from '../request/answer.ts'
import type { AnyTyped } from '../json/typed-change.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import { valueText } from '../json/json-text.ts'
import { levelOf, type KeyRequest } from '../request/kv-request.ts'
import { endStream } from '../request/event-streams.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'

type Changes = ReturnType<(ReplicatedMap | AnyTyped)['changes']>

/** The time that the response head waits for an error, which would arrive instead of the first change. */
const HEAD_MS = 100
const TRANSIENT: ReadonlySet<unknown> = new Set<ErrorCode>([
  'QUORATE_UNAVAILABLE',
  'QUORATE_TIMEOUT',
  'QUORATE_OVERLOADED',
  'QUORATE_PREEMPTED',
  'QUORATE_CLOSED',
  'QUORATE_ABORTED',
  'QUORATE_KEYSPACE_DROPPED',
])

interface Watching {
  readonly changes: Changes
  readonly first: Awaited<ReturnType<Changes['next']>>
}

type WatchRequest = Omit<KeyRequest, 'body' | 'signal'>

export class WatchRoutes {
  readonly #store: Store
  readonly #limits: HttpLimits
  /** Aborted when the stream ends. */
  readonly #watchers = new Map<ServerResponse, AbortController>()
  #isClosed = false

  constructor(store: Store, limits: HttpLimits) {
    this.#store = store
    this.#limits = limits
  }

  /** Takes over the response until either side ends it, unless the request is invalid. `begin` sends the response head. */
  async open(request: WatchRequest, response: ServerResponse, begin: () => void): Promise<Answer | undefined> {
    const { keyspace, key, query, headers } = request
    checkQuery(query, key === '' ? ['prefix', 'since', 'level'] : ['since', 'level'])
    const isEventSource = headers.accept?.includes('text/event-stream') === true || 'last-event-id' in headers
    const ending = new AbortController()
    response.once('close', () => {
      this.#watchers.delete(response)
      ending.abort()
    })
    const definition = this.#admit(response, ending).then(() => forWatcher(keyspace, this.#store.registered(keyspace)))
    const watching = definition.then(
      (found) => found && this.#watch(found, { ...optionsOf(request), signal: ending.signal }),
    )
    const early = watching.catch((error: unknown) => errorFrom(error))
    if (!isEventSource && (await definition) === undefined) return jsonAnswer(404, { reason: 'no-such-map' })
    const failure = await Promise.race([early, pause(HEAD_MS, undefined, { ref: false })])
    if (failure instanceof Error && !(isEventSource && TRANSIENT.has((failure as QuorateError).code))) throw failure
    begin()
    // The response to a HEAD request has already ended.
    if (!response.writableEnded) void this.#stream(response, watching, ending.signal)
    return undefined
  }

  close(): void {
    this.#isClosed = true
    for (const [response, ending] of this.#watchers) {
      ending.abort()
      if (response.headersSent) endStream(response)
    }
  }

  async #admit(response: ServerResponse, ending: AbortController): Promise<void> {
    const { streamsMax } = this.#limits
    if (this.#isClosed) throw new QuorateError('QUORATE_CLOSED', 'the HTTP server is closed')
    if (this.#watchers.size >= streamsMax) {
      throw new QuorateError('QUORATE_OVERLOADED', `${streamsMax} keys are watched already: close one`, {
        retry: 'safe',
      })
    }
    this.#watchers.set(response, ending)
  }

  async #watch(definition: KeyspaceDefinition, options: ChangesOptions): Promise<Watching> {
    const changes = (this.#store.typedAs(definition) ?? this.#store.forRequests.map(definition.name)).changes(options)
    return { changes, first: await changes.next() }
  }

  async #stream(response: ServerResponse, watching: Promise<Watching | undefined>, signal: AbortSignal): Promise<void> {
    const heartbeat = this.#beat(response)
    response.write('retry: 1000\n\n')
    try {
      if (signal.aborted) return
      const { changes, first } = (await watching) ?? {}
      if (changes === undefined || first === undefined) return void response.write(': no such map yet\n\n')
      for (let next = first; next.done !== true && !signal.aborted; next = await changes.next()) {
        const { cursor, ...change } = next.value
        if (!response.write(`id: ${cursor}\ndata: ${valueText(change)}\n\n`)) await once(response, 'drain', { signal })
      }
    } catch (error) {
      if (!signal.aborted) response.write(`data: ${valueText({ kind: 'failed', error: errorFrom(error) })}\n\n`)
    } finally {
      clearInterval(heartbeat)
      response.end()
    }
  }

  /** Comments keep the connection alive. A client that reads nothing between two of them is disconnected. */
  #beat(response: ServerResponse): NodeJS.Timeout {
    let isStalled = false
    const beat = (): void => {
      if (response.writableNeedDrain && isStalled) response.destroy()
      isStalled = response.writableNeedDrain
      if (!isStalled && !response.writableEnded) response.write(': still here\n\n')
    }
    return setInterval(beat, this.#limits.heartbeatMs).unref()
  }
}

function optionsOf({ key, query, headers }: Pick<KeyRequest, 'key' | 'query' | 'headers'>): ChangesOptions {
  const prefix = query.get('prefix')
  const level = query.get('level')
  const since = headers['last-event-id'] ?? query.get('since')
  return {
    ...(key !== '' && { key }),
    ...(prefix !== undefined && { prefix }),
    ...(level !== undefined && { level: levelOf(level) }),
    ...(since !== undefined && { since: String(since) }),
  }
}
