/**
 * The responses of routes, and the mapping of errors to HTTP: the status gives the kind of failure, and the body is the error as
 * JSON, with its code and the outcome of the operation.
 */
import type { IncomingHttpHeaders } from 'node:http'
import { ofRetry, invalid, QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import type { Health } from '../../api/status/health.ts'
import { jsonText, valueText } from '../json/json-text.ts'

export interface Answer {
  readonly status: number
  readonly body: string
  readonly contentType: string
  readonly headers: Readonly<Record<string, string>>
}

const STATUS: Readonly<Record<ErrorCode, number>> = {
  QUORATE_INVALID_OPTION: 400,
  QUORATE_QUORUMS_DISJOINT: 400,
  QUORATE_UNAUTHORIZED: 403,
  QUORATE_FORBIDDEN: 403,
  QUORATE_KEYSPACE_MISMATCH: 409,
  QUORATE_NOT_LEADER: 409,
  QUORATE_CONDITION_FAILED: 409,
  QUORATE_FENCED: 409,
  QUORATE_KEYSPACE_DROPPED: 410,
  QUORATE_LIMIT: 413,
  QUORATE_PROTOCOL: 500,
  QUORATE_STORAGE: 500,
  QUORATE_INVARIANT: 500,
  QUORATE_UNAVAILABLE: 503,
  QUORATE_TIMEOUT: 503,
  QUORATE_PREEMPTED: 503,
  QUORATE_OVERLOADED: 503,
  QUORATE_ABORTED: 503,
  QUORATE_CLOSED: 503,
}

export function jsonAnswer(status: number, data: unknown, headers: Readonly<Record<string, string>> = {}): Answer {
  return { status, body: `${jsonText(data)}\n`, contentType: 'application/json', headers }
}

/** For data that contains stored values: see `valueText`. */
export function valueAnswer(
  status: number,
  data: unknown,
  headers: Readonly<Record<string, string>> = {},
  stored?: readonly unknown[],
): Answer {
  return { status, body: `${valueText(data, stored)}\n`, contentType: 'application/json', headers }
}

/** The readiness probe: 200, or 503 with the reason. */
export function readyAnswer({ ready, obstacles }: Pick<Health, 'ready' | 'obstacles'>): Answer {
  if (ready) return jsonAnswer(200, { ready })
  const reason = obstacles.map(({ message }) => message).join('; ')
  return jsonAnswer(503, { ready, reason, obstacles })
}

/** A page of entries, with the key after which the next page starts. Pass one entry more than `limit`, to detect the last page. */
export async function pageAnswer(
  entries: AsyncIterable<{ readonly key: string; readonly text: string }>,
  { limit, charsMax }: { readonly limit: number; readonly charsMax: number },
): Promise<Answer> {
  const texts: string[] = []
  let chars = 0
  let last: string | undefined
  let next: string | undefined
  for await (const { key, text } of entries) {
    if (texts.length === limit || chars > charsMax) {
      next = last
      break
    }
    texts.push(text)
    chars += text.length
    last = key
  }
  const tail = next === undefined ? '' : `,"next":${JSON.stringify(next)}`
  const body = `{"entries":[${texts.join(',')}]${tail}}\n`
  return { status: 200, body, contentType: 'application/json', headers: {} }
}

export function textAnswer(body: string): Answer {
  return { status: 200, body, contentType: 'text/plain; charset=utf-8', headers: {} }
}

/**
 * Any error as a response. An unexpected one shows only its message, and no stack.
 * @param operation of a write that is a retry
 */
export function errorAnswer(thrown: unknown, operation?: string): Answer {
  if (!(thrown instanceof QuorateError)) {
    const { message } = errorFrom(thrown)
    return jsonAnswer(500, { code: 'QUORATE_PROTOCOL', message, outcome: 'unknown', retry: 'no' })
  }
  const headers: Readonly<Record<string, string>> =
    thrown.retry === 'safe' || (operation !== undefined && thrown.retry === 'same-operation')
      ? { 'retry-after': secondsUntilRetry(thrown) }
      : {}
  const error = ofRetry(thrown, operation) as QuorateError
  try {
    return valueAnswer(STATUS[error.code], error, headers)
  } catch {
    // The key's current value cannot be shown as JSON, so it is omitted.
    return jsonAnswer(STATUS[error.code], { ...error.toJSON(), current: undefined }, headers)
  }
}

/** The header takes whole seconds. */
function secondsUntilRetry({ retryAfterMs = 0 }: QuorateError): string {
  return String(Math.max(1, Math.ceil(retryAfterMs / 1_000)))
}

/** 404 for an unknown path. */
export function notThere(path: string): Answer {
  return jsonAnswer(404, invalid(`${path} does not exist: GET / lists the paths`))
}

const COMPRESSED = /\b(?:gzip|deflate|compress|br|zstd)\b/i

/** 415 if the headers announce a compressed body; `undefined` otherwise. */
export function compressedBody({ 'content-encoding': encoding = '' }: IncomingHttpHeaders): Answer | undefined {
  if (!COMPRESSED.test(encoding)) return undefined
  const error = invalid(`the body is compressed (content-encoding: ${encoding}): send it uncompressed`)
  return jsonAnswer(415, error, { 'accept-encoding': 'identity' })
}

/** 405 for a path that does not support the method. */
export function wrongMethod(method: string, allowed: readonly string[]): Answer {
  const allow = allowed.join(', ')
  return jsonAnswer(405, invalid(`${method} is not allowed for this path: use ${allow}`), { allow })
}
