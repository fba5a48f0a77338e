/**
 * Registers over HTTP: the keys of a keyspace with mode `cp`, under the same paths as other keys.
 *
 * `GET` answers 200 with value and revision, the revision also in `x-quorate-revision`, or 404; `?level=stale` asks one replica.
 * `PUT` and `DELETE` take `?ifRevision=`, where 0 means that the key must not exist, and answer 409 with the current state on a
 * mismatch. The minority side of a partition answers 503. There are no contexts.
 */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { ChangeOptions, LookOptions, RangeOptions } from '../../api/calls/call-options.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { Changed, Register } from '../../api/keyspaces/register.ts'
import { numberIn } from '../request/address.ts'
import { jsonAnswer, valueAnswer, type Answer } from '../request/answer.ts'
import { entryText } from '../json/json-text.ts'
import {
  callOptionsOf,
  ttlIn,
  CONTEXT_HEADER,
  GET_QUERY,
  OPERATION_HEADER,
  type KeyRequest,
  type KvRequest,
} from '../request/kv-request.ts'

const REVISION_HEADER = 'x-quorate-revision'
const CHANGE_QUERY = ['mode', 'ifRevision', 'ttlMs', 'timeoutMs']
const SCAN_QUERY = ['prefix', 'after', 'before', 'reverse', 'limit', 'timeoutMs']

interface RegisterRequest extends KeyRequest {
  readonly timeoutMsMax: number
}

export async function getRegister(keyspace: CpKeyspace, request: RegisterRequest): Promise<Answer> {
  const { query, key } = request
  const asked = callOptionsOf(request, GET_QUERY, request)
  const level = query.get('level') ?? 'linearizable'
  if (level !== 'linearizable' && level !== 'stale') {
    throw invalid(`level is ${shown(level)}: registers are read 'linearizable' or 'stale'`)
  }
  const options: LookOptions = { ...asked, level }
  const register = await keyspace.get(key, options)
  const headers = { [REVISION_HEADER]: String(register.revision) }
  return register.found
    ? valueAnswer(200, register, headers)
    : jsonAnswer(404, { reason: 'no-such-key', ...register }, headers)
}

export async function putRegister(keyspace: CpKeyspace, request: RegisterRequest): Promise<Answer> {
  const options = changeOptions(request)
  return changedAnswer(await keyspace.put(request.key, await request.body(), options))
}

export async function deleteRegister(keyspace: CpKeyspace, request: RegisterRequest): Promise<Answer> {
  return changedAnswer(await keyspace.delete(request.key, changeOptions(request)))
}

/** Yields the entries of a keyspace as JSON texts. */
export async function* scanRegisters(
  keyspace: CpKeyspace,
  request: KvRequest & { readonly timeoutMsMax: number },
  range: RangeOptions,
): AsyncGenerator<{ readonly key: string; readonly text: string }> {
  const options = callOptionsOf(request, SCAN_QUERY, request)
  for await (const { key, entry } of keyspace.scan({ ...options, ...range })) {
    yield { key, text: entryText(key, () => entryData(entry)) }
  }
}

function entryData({ found, value, revision, expiresAt }: Register<unknown>): object {
  return { found, value, revision, expiresAt }
}

function changedAnswer({ revision, receipt }: Changed): Answer {
  return jsonAnswer(200, { revision, receipt }, { [REVISION_HEADER]: String(revision) })
}

function changeOptions(request: RegisterRequest): ChangeOptions {
  const { query, headers } = request
  const options = callOptionsOf(request, CHANGE_QUERY, request)
  if (headers[CONTEXT_HEADER] !== undefined) {
    throw invalid(`registers have no contexts: leave out ${CONTEXT_HEADER}, and use ?ifRevision=`)
  }
  const ifRevision = numberIn(query, 'ifRevision', { min: 0, max: Number.MAX_SAFE_INTEGER })
  const ttlMs = ttlIn(query)
  const operation = headers[OPERATION_HEADER]
  return {
    ...options,
    ...(ifRevision !== undefined && { ifRevision }),
    ...(ttlMs !== undefined && { ttlMs }),
    ...(operation !== undefined && { operation: String(operation) }),
  }
}
