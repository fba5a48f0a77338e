/**
 * `GET /copy/:keyspace/:key`: what the replica in this process holds of a key, whatever the others have.
 */
import type { Copy } from '../../api/node/local-copy.ts'
import { invalid } from '../../core/base/errors.ts'
import type { Store } from '../../api/node/store.ts'
import { jsonAnswer, valueAnswer, type Answer } from '../request/answer.ts'

interface Holder {
  copy(keyspace: string, key: string): Copy | undefined
}

/** Throws `QUORATE_INVALID_OPTION` where there is no replica. */
export function copyAnswer(
  store: Store,
  { keyspace, key }: { readonly keyspace: string; readonly key: string },
): Answer {
  if (!holds(store)) throw invalid('this process has no replica: send the request to a replica')
  const copy = store.copy(keyspace, key)
  return copy === undefined ? jsonAnswer(404, { reason: 'no-such-keyspace' }) : valueAnswer(200, copy)
}

function holds(store: object): store is Holder {
  return 'copy' in store
}
