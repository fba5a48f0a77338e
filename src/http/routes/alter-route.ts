/**
 * `PATCH /map/:name`, or the same under `/kv`: changes the options of a keyspace. The body has the new ones, as
 * `store.alterKeyspace` takes them.
 */
import type { AlterOptions } from '../../core/model/options/alter-options.ts'
import type { Store } from '../../api/node/store.ts'
import { jsonAnswer, type Answer } from '../request/answer.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import { callOptionsOf, type KvRequest } from '../request/kv-request.ts'

export async function alterAnswer(store: Store, request: KvRequest, limits: HttpLimits): Promise<Answer> {
  const options = callOptionsOf(request, ['timeoutMs'], limits)
  const { changed, definition } = await store.alterKeyspace(
    request.keyspace,
    (await request.body()) as AlterOptions,
    options,
  )
  return jsonAnswer(200, { changed, definition })
}
