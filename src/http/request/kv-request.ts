/** The parts of a keyspace request that can be parsed without the store. */
import type { IncomingHttpHeaders } from 'node:http'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { CallOptions, RangeOptions } from '../../api/calls/call-options.ts'
import { checkQuery, numberIn } from './address.ts'
import type { HttpLimits } from './http-limits.ts'

export const CONTEXT_HEADER = 'x-quorate-context'
export const OPERATION_HEADER = 'x-quorate-operation'

export interface KvRequest {
  readonly keyspace: string
  readonly query: ReadonlyMap<string, string>
  readonly headers: IncomingHttpHeaders
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal
  /** The body as JSON. */
  readonly body: () => Promise<unknown>
}

export interface KeyRequest extends KvRequest {
  readonly key: string
}

/** The query parameters of every request for a key. */
export const KEY_QUERY: readonly string[] = ['level', 'timeoutMs']
export const GET_QUERY: readonly string[] = [...KEY_QUERY, 'maxStaleMs']
/** The query parameters of a scan. */
export const SCAN_QUERY: readonly string[] = ['prefix', 'after', 'before', 'reverse', 'limit', ...KEY_QUERY]
const ENTRIES = 100
const ENTRIES_MAX = 1_000

/** The call options of a request. `known` are its allowed query parameters. */
export function callOptionsOf(
  { query, signal }: KvRequest,
  known: readonly string[],
  limits: Pick<HttpLimits, 'timeoutMsMax'>,
): CallOptions & { readonly level?: Level; readonly maxStaleMs?: number } {
  checkQuery(query, known)
  const level = query.get('level')
  const timeoutMs = timeoutIn(query, limits)
  const maxStaleMs = numberIn(query, 'maxStaleMs', { min: 0, max: Number.MAX_SAFE_INTEGER })
  return {
    signal,
    ...(maxStaleMs !== undefined && { maxStaleMs }),
    ...(level !== undefined && { level: levelOf(level) }),
    ...(timeoutMs !== undefined && { timeoutMs }),
  }
}

/** The timeout and the signal of a request, for the steps before its call. */
export function waitOf({ query, signal }: KvRequest, limits: Pick<HttpLimits, 'timeoutMsMax'>): CallOptions {
  return { signal, timeoutMs: timeoutIn(query, limits) }
}

export function timeoutIn(
  query: ReadonlyMap<string, string>,
  { timeoutMsMax }: Pick<HttpLimits, 'timeoutMsMax'>,
): number | undefined {
  return numberIn(query, 'timeoutMs', { min: 1, max: timeoutMsMax })
}

/** The time to live of a write. */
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

/** The requested page of a scan. */
export function rangeOf({ query }: KvRequest): RangeOptions & { readonly limit: number } {
  const limit = numberIn(query, 'limit', { min: 1, max: ENTRIES_MAX }) ?? ENTRIES
  const reverse = query.get('reverse') ?? 'false'
  if (reverse !== 'true' && reverse !== 'false') throw invalid(`reverse is ${shown(reverse)}: use true or false`)
  return {
    prefix: query.get('prefix'),
    after: query.get('after'),
    before: query.get('before'),
    reverse: reverse === 'true',
    limit,
  }
}

/** A number of replicas, or a name or an expression that the core checks. */
export function levelOf(text: string): Level {
  return /^\d+$/.test(text) ? Number(text) : text
}
