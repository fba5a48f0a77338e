/**
 * Routes for operators: altering and dropping a keyspace, reading one replica's copy of a key, and repair.
 */
import type { ServerResponse } from 'node:http'
import type { Node } from '../../api/node/node.ts'
import type { Store } from '../../api/node/store.ts'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { AlterOptions } from '../../core/model/options/alter-options.ts'
import type { Caller } from '../../runtime/access/granted-rights.ts'
import { jsonText } from '../json/json-text.ts'
import { valueAnswer, errorAnswer, jsonAnswer, type Answer } from '../request/answer.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import { callOptionsOf, type KeyRequest, type KvRequest } from '../request/kv-request.ts'

/** `PATCH /map/:name` or `/kv/:name`. The body has the new options, as for `store.alterKeyspace`. */
export async function alterAnswer(
  store: Store,
  request: KvRequest,
  limits: HttpLimits,
  sender: Caller | undefined,
): Promise<Answer> {
  const options = callOptionsOf(request, ['timeoutMs'], limits)
  const wanted = (await request.body()) as AlterOptions
  return jsonAnswer(200, await store.alterFor(sender, request.keyspace, wanted, options))
}

/**
 * `DELETE /map/:name?drop=:name` or `/kv/:name?drop=:name`. The query repeats the name, because the path alone could also result
 * from a key that was left empty by mistake.
 */
export async function dropAnswer(store: Store, request: KvRequest, limits: HttpLimits): Promise<Answer> {
  const { keyspace: name, query } = request
  const options = callOptionsOf(request, ['drop', 'timeoutMs'], limits)
  const repeated = query.get('drop')
  if (repeated !== name) {
    const given = repeated === undefined ? 'drop is missing' : `drop is ${shown(repeated)}`
    throw invalid(`${given}: to drop ${name} with all its keys, repeat its name as ?drop=${name}`)
  }
  const { dropped, waiting } = await store.dropKeyspace(name, options)
  return dropped ? jsonAnswer(200, { dropped, waiting }) : jsonAnswer(404, { reason: 'no-such-keyspace' })
}

/** `GET /copy/:keyspace/:key`: the local replica's copy of a key. Throws `QUORATE_INVALID_OPTION` on a client. */
export function copyAnswer(store: Store, { keyspace, key }: KeyRequest): Answer {
  if (!isNode(store)) throw invalid('this process has no replica: send the request to a replica')
  const copy = store.copy(keyspace, key)
  return copy === undefined ? jsonAnswer(404, { reason: 'no-such-keyspace' }) : valueAnswer(200, copy)
}

/**
 * `POST /repair`: runs anti-entropy with all other replicas. Streams lines of JSON: `{"kind":"progress",…}`, and then
 * `{"kind":"done",…}` or `{"kind":"failed",…}`. The caller can disconnect at any time. Throws `QUORATE_INVALID_OPTION` on a client.
 */
export async function answerRepair(
  store: Store,
  response: ServerResponse,
  headers: Readonly<Record<string, string>>,
): Promise<undefined> {
  if (!isNode(store)) throw invalid('this process has no replica: send the request to each replica')
  const controller = new AbortController()
  response.once('close', () => controller.abort())
  response.writeHead(200, { ...headers, 'content-type': 'application/x-ndjson' })
  const write = (line: unknown): void => void response.write(`${jsonText(line)}\n`)
  try {
    // Progress lines are dropped for a slow reader.
    const replicas = await store.repair({
      signal: controller.signal,
      onProgress: (progress) => {
        if (response.writableLength === 0) write({ kind: 'progress', ...progress })
      },
    })
    write({ kind: 'done', replicas })
  } catch (error) {
    write({ kind: 'failed', ...(JSON.parse(errorAnswer(error).body) as object) })
  }
  response.end()
  return undefined
}

function isNode(store: Store): store is Node {
  return 'repair' in store
}
