/**
 * A request for a keyspace, as far as it can be understood without the store.
 */
import type { IncomingHttpHeaders } from 'node:http'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { CallOptions } from '../../api/calls/call-options.ts'
import { checkQuery, numberIn } from './address.ts'
import type { HttpLimits } from './http-limits.ts'

export const CONTEXT_HEADER = 'x-quorate-context'
export const OPERATION_HEADER = 'x-quorate-operation'

export interface KvRequest {
  readonly keyspace: string
  readonly query: ReadonlyMap<string, string>
  readonly headers: IncomingHttpHeaders
  /** Aborted when the client goes away. */
  readonly signal: AbortSignal
  /** The body as JSON. */
  readonly body: () => Promise<unknown>
}

export interface KeyRequest extends KvRequest {
  readonly key: string
}

/** What every request about a key may say in its query. */
export const KEY_QUERY: readonly string[] = ['level', 'timeoutMs']
/** The same for a request that lists entries. */
export const SCAN_QUERY: readonly string[] = ['prefix', 'after', 'limit', ...KEY_QUERY]
const ENTRIES = 100
const ENTRIES_MAX = 1_000

/** The options of the call that a request asks for. `known` are the names that its query may have. */
export function callOptionsOf(
  { query, signal }: KvRequest,
  known: readonly string[],
  { timeoutMsMax }: Pick<HttpLimits, 'timeoutMsMax'>,
): CallOptions & { readonly level?: Level } {
  checkQuery(query, known)
  const level = query.get('level')
  const timeoutMs = numberIn(query, 'timeoutMs', { min: 1, max: timeoutMsMax })
  return {
    signal,
    ...(level !== undefined && { level: levelOf(level) }),
    ...(timeoutMs !== undefined && { timeoutMs }),
  }
}

/** How long the value of a write stays. */
export function ttlIn(query: ReadonlyMap<string, string>): number | 'keep' | undefined {
  if (query.get('ttlMs') === 'keep') return 'keep'
  return numberIn(query, 'ttlMs', { min: 1, max: Number.MAX_SAFE_INTEGER })
}

/** The mode of a keyspace that the request may create. */
export function modeOf({ query }: KvRequest): 'ap' | 'cp' {
  const mode = query.get('mode') ?? 'ap'
  if (mode === 'ap' || mode === 'cp') return mode
  throw invalid(`mode is ${shown(mode)}: use ap or cp`)
}

/** Which page of a keyspace is asked for. */
export function rangeOf({ query }: KvRequest): {
  readonly prefix: string
  readonly after: string
  readonly limit: number
} {
  const limit = numberIn(query, 'limit', { min: 1, max: ENTRIES_MAX }) ?? ENTRIES
  return { prefix: query.get('prefix') ?? '', after: query.get('after') ?? '', limit }
}

/** A number of replicas, or a word or an expression that the core checks. */
function levelOf(text: string): Level {
  return /^\d+$/.test(text) ? Number(text) : text
}
