/**
 * `DELETE /map/:name?drop=:name`, or the same under `/kv`: drops a keyspace with all its keys.
 *
 * The query repeats the name, because the path alone is also that of a key whose name was left empty by mistake.
 */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { Store } from '../../api/node/store.ts'
import { jsonAnswer, type Answer } from '../request/answer.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import { callOptionsOf, type KvRequest } from '../request/kv-request.ts'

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
