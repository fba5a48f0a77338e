/**
 * Watching keys over HTTP, as server-sent events: `GET /watch/:name/:key`, and `GET /watch/:name` for all keys or those with
 * `?prefix=`.
 *
 * Each event has a change as JSON, and its cursor as `id`. Browsers send the last one back as `Last-Event-ID` when they
 * reconnect, so they go on without a gap; other clients can give it as `?since=`. A client that reads slowly gets the latest
 * value of each key, and one that reads nothing for two heartbeats is disconnected.
 */
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import type { ReplicatedMap } from '../../api/maps/map.ts'
import type { Store } from '../../api/node/store.ts'
import type { ChangesOptions } from '../../api/keyspaces/watch.ts'
import { checkQuery } from '../request/address.ts'
import { jsonAnswer, type Answer } from '../request/answer.ts'
import type { AnyTyped } from '../json/typed-change.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import { valueText } from '../json/json-text.ts'
import type { KeyRequest } from '../request/kv-request.ts'

type Changes = ReturnType<(ReplicatedMap | AnyTyped)['changes']>

interface Watching {
  readonly changes: Changes
  readonly first: Awaited<ReturnType<Changes['next']>>
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal
}

export class WatchRoutes {
  readonly #store: Store
  readonly #limits: HttpLimits
  readonly #watchers = new Set<ServerResponse>()

  constructor(store: Store, limits: HttpLimits) {
    this.#store = store
    this.#limits = limits
  }

  /**
   * Takes over the response until either side ends it, unless there is something wrong with the request. `begin` sends its
   * head.
   */
  async open(
    request: Omit<KeyRequest, 'body' | 'signal'>,
    response: ServerResponse,
    begin: () => void,
  ): Promise<Answer | undefined> {
    const { keyspace: name, key } = request
    checkQuery(request.query, key === '' ? ['prefix', 'since'] : ['since'])
    this.#checkRoom()
    const definition = await this.#store.registered(name)
    if (definition === undefined) return jsonAnswer(404, { reason: 'no-such-map' })
    const ending = new AbortController()
    response.once('close', () => ending.abort())
    const values = this.#store.typedAs(definition) ?? this.#store.map(name)
    const changes = values.changes({ ...optionsOf(request), signal: ending.signal })
    // Errors of the request come with the first change, and need a status of their own.
    const first = await changes.next()
    this.#checkRoom()
    this.#watchers.add(response)
    response.once('close', () => this.#watchers.delete(response))
    begin()
    // Nothing follows the head that a HEAD asks for.
    if (!response.writableEnded) void this.#tell(response, { changes, first, signal: ending.signal })
    return undefined
  }

  close(): void {
    for (const response of this.#watchers) response.end()
  }

  #checkRoom(): void {
    const { streamsMax } = this.#limits
    if (this.#watchers.size < streamsMax) return
    throw new QuorateError('QUORATE_OVERLOADED', `${streamsMax} keys are watched already: close one`, { retry: 'safe' })
  }

  async #tell(response: ServerResponse, { changes, first, signal }: Watching): Promise<void> {
    const heartbeat = this.#beat(response)
    response.write('retry: 1000\n\n')
    try {
      for (let next = first; next.done !== true; next = await changes.next()) {
        const { cursor, ...change } = next.value
        if (!response.write(`id: ${cursor}\ndata: ${valueText(change)}\n\n`)) await once(response, 'drain', { signal })
      }
    } catch (error) {
      if (!response.destroyed) response.write(`data: ${valueText({ kind: 'failed', error: errorFrom(error) })}\n\n`)
    } finally {
      clearInterval(heartbeat)
      response.end()
    }
  }

  /** Comments keep the connection alive. A client that takes nothing between two of them has gone. */
  #beat(response: ServerResponse): NodeJS.Timeout {
    let isStalled = false
    const beat = (): void => {
      if (response.writableNeedDrain && isStalled) response.destroy()
      isStalled = response.writableNeedDrain
      if (!isStalled) response.write(': still here\n\n')
    }
    return setInterval(beat, this.#limits.heartbeatMs).unref()
  }
}

function optionsOf({ key, query, headers }: Pick<KeyRequest, 'key' | 'query' | 'headers'>): ChangesOptions {
  const prefix = query.get('prefix')
  const since = headers['last-event-id'] ?? query.get('since')
  return {
    ...(key !== '' && { key }),
    ...(prefix !== undefined && { prefix }),
    ...(since !== undefined && { since: String(since) }),
  }
}
