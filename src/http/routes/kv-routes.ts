/**
 * Keys over HTTP: one path for each key, JSON for values, and the causal context in a header of requests and responses.
 *
 * `GET /kv/:keyspace/:key` answers 200 with the stored value. With several siblings `conflict` is true, `siblings` lists them,
 * and `value` is omitted. Without a value it answers 404 with a `reason`. A PUT or DELETE that sends the context of such a
 * response in `x-quorate-context` replaces what that reader saw. Without a context, a PUT is a blind write and creates a sibling,
 * and a DELETE reads the key first. A failed write returns its `operation`: a retry with it in `x-quorate-operation` applies at
 * most once.
 *
 * Keyspaces are used as registered. Only a PUT registers a new one: with the defaults, or with `?mode=cp` as registers, which
 * register-routes.ts handles.
 */
import type { CallOptions, PutOptions } from '../../api/calls/call-options.ts'
import type { ApKeyspace } from '../../api/keyspaces/ap-keyspace.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { Entry, Put } from '../../api/keyspaces/entry.ts'
import type { Store } from '../../api/node/store.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import { entryText } from '../json/json-text.ts'
import { jsonAnswer, valueAnswer, pageAnswer, type Answer } from '../request/answer.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import {
  callOptionsOf,
  CONTEXT_HEADER,
  GET_QUERY,
  KEY_QUERY,
  modeOf,
  OPERATION_HEADER,
  rangeOf,
  SCAN_QUERY,
  waitOf,
  ttlIn,
  type KeyRequest,
  type KvRequest,
} from '../request/kv-request.ts'
import { deleteRegister, getRegister, putRegister, scanRegisters } from './register-routes.ts'

export class KvRoutes {
  readonly #store: Store
  readonly #limits: HttpLimits
  /** Keyspaces that are known to be registered. */
  readonly #registered = new Map<string, ApKeyspace | CpKeyspace>()

  constructor(store: Store, limits: HttpLimits) {
    this.#store = store
    this.#limits = limits
  }

  /** A keyspace was dropped. */
  forget(name: string): void {
    this.#registered.delete(name)
  }

  async get(request: KeyRequest): Promise<Answer> {
    const keyspace = await this.#existing(request)
    if (keyspace?.mode === 'cp') return getRegister(keyspace, this.#bounded(request))
    const options = this.#callOptions(request, GET_QUERY)
    if (keyspace === undefined) return noSuchKeyspace()
    return entryAnswer(await keyspace.get(request.key, options))
  }

  async put(request: KeyRequest): Promise<Answer> {
    const { keyspace: name } = request
    const mode = modeOf(request)
    if ((await this.#existing(request)) === undefined)
      await this.#store.createAsHeld(name, waitOf(request, this.#limits))
    const keyspace = await this.#existing(request)
    if (keyspace?.mode === 'cp') return putRegister(keyspace, this.#bounded(request))
    if (mode === 'cp') {
      const registers = this.#store.forRequests.keyspace(name, { mode: 'cp' })
      const answer = await putRegister(registers, this.#bounded(request))
      this.#registered.set(name, registers)
      return answer
    }
    return this.#putValue(keyspace ?? this.#store.forRequests.keyspace(name), request)
  }

  async delete(request: KeyRequest): Promise<Answer> {
    const keyspace = await this.#existing(request)
    if (keyspace?.mode === 'cp') return deleteRegister(keyspace, this.#bounded(request))
    const options = this.#putOptions(request)
    if (keyspace === undefined) return noSuchKeyspace()
    return putAnswer(await keyspace.deleteCurrent(request.key, options))
  }

  /** A page of a keyspace in key order. `next` is the `after` of the following page, or in reverse its `before`. */
  async scan(request: KvRequest): Promise<Answer> {
    const { limit, ...from } = rangeOf(request)
    const range = { ...from, limit: limit + 1 }
    const keyspace = await this.#existing(request)
    if (keyspace?.mode === 'cp') return this.#page(scanRegisters(keyspace, this.#bounded(request), range), limit)
    const options = this.#callOptions(request, SCAN_QUERY)
    if (keyspace === undefined) return noSuchKeyspace()
    return this.#page(textsOf(keyspace.scan({ ...options, ...range })), limit)
  }

  #page(entries: AsyncIterable<{ readonly key: string; readonly text: string }>, limit: number): Promise<Answer> {
    return pageAnswer(entries, { limit, charsMax: this.#limits.answerBytesMax })
  }

  async #putValue(keyspace: ApKeyspace, request: KeyRequest): Promise<Answer> {
    const options = this.#putOptions(request)
    const put = await keyspace.put(request.key, await request.body(), options)
    this.#registered.set(request.keyspace, keyspace)
    return putAnswer(put)
  }

  async #existing(request: KvRequest): Promise<ApKeyspace | CpKeyspace | undefined> {
    const { keyspace: name } = request
    const known = this.#registered.get(name)
    if (known !== undefined) return known
    const keyspace = await this.#store.adoptFor(name, waitOf(request, this.#limits))
    if (keyspace !== undefined) this.#registered.set(name, keyspace)
    return keyspace
  }

  #bounded<Request extends KvRequest>(request: Request): Request & { readonly timeoutMsMax: number } {
    return { ...request, timeoutMsMax: this.#limits.timeoutMsMax }
  }

  #callOptions(request: KvRequest, known: readonly string[]): CallOptions & { readonly level?: Level } {
    return callOptionsOf(request, known, this.#limits)
  }

  #putOptions(request: KeyRequest): PutOptions {
    const context = request.headers[CONTEXT_HEADER]
    const operation = request.headers[OPERATION_HEADER]
    const ttlMs = ttlIn(request.query)
    return {
      ...this.#callOptions(request, ['mode', 'ttlMs', ...KEY_QUERY]),
      ...(ttlMs !== undefined && { ttlMs }),
      ...(context !== undefined && { context: String(context) }),
      ...(operation !== undefined && { operation: String(operation) }),
    }
  }
}

async function* textsOf(
  entries: AsyncIterable<{ readonly key: string; readonly entry: Entry<unknown> }>,
): AsyncGenerator<{ readonly key: string; readonly text: string }> {
  for await (const { key, entry } of entries) yield { key, text: entryText(key, () => dataOf(entry)) }
}

/** The body has the same context as the header, since a client may copy either one into its next request. */
function dataOf(result: Entry<unknown> | Put): Record<string, unknown> & { readonly context: string } {
  return { ...result.toJSON(), context: result.headerContext }
}

function entryAnswer(entry: Entry<unknown>): Answer {
  const data = dataOf(entry)
  const headers = { [CONTEXT_HEADER]: data.context }
  if (entry.found) return valueAnswer(200, data, headers, [data['value'], data['siblings']])
  return jsonAnswer(404, { reason: entry.deleted ? 'deleted' : 'never-written', ...data }, headers)
}

function putAnswer(put: Put): Answer {
  const data = dataOf(put)
  return jsonAnswer(200, data, { [CONTEXT_HEADER]: data.context })
}

function noSuchKeyspace(): Answer {
  const nothing = { found: false, deleted: false, conflict: false, siblings: [] }
  return jsonAnswer(404, { reason: 'no-such-keyspace', ...nothing })
}
