/** Sends the same call to an AP and a CP keyspace, through the HTTP API of one replica. */
import type { Level } from '../../core/model/quorum/level.ts'
import { startCredentials } from '../connection/http-credentials.ts'

export interface Question {
  /** `write` is blind; `replace` reads first and replaces what it saw; `merge` makes one value of all siblings. */
  readonly kind: 'write' | 'read' | 'replace' | 'merge'
  readonly key: string
  readonly value?: string
  /** For the AP keyspace; registers have no level. */
  readonly level: Level
  readonly timeoutMs: number
}

/** The result in one keyspace. */
export interface SideAnswer {
  readonly ok: boolean
  /** 0 if there was no response. */
  readonly status: number
  /** The latency, as the caller saw it. */
  readonly ms: number
  /** The body of the response: a receipt, an entry, or an error with its code and outcome. */
  readonly answer: Readonly<Record<string, unknown>>
  /** The value that a merge made of the siblings. */
  readonly merged?: string
}

export interface BothAnswers {
  readonly ap: SideAnswer
  readonly cp: SideAnswer
}

/** Added to the timeout of the call. After that the replica is frozen or down. */
const GRACE_MS = 500
const CONTEXT = 'x-quorate-context'
const SILENT = {
  code: 'QUORATE_TIMEOUT',
  outcome: 'unknown',
  message: 'the replica did not respond: it is frozen, stopped or starting',
}
const NOT_RUNNING = {
  code: 'QUORATE_UNAVAILABLE',
  outcome: 'none',
  message: 'the replica is not running, so it received nothing',
}

export async function askBoth(
  http: string,
  keyspaces: { readonly ap: string; readonly cp: string },
  question: Question,
): Promise<BothAnswers> {
  const { key, timeoutMs } = question
  const urlIn = (keyspace: string): string => `${http}/kv/${keyspace}/${encodeURIComponent(key)}`
  const apUrl = `${urlIn(keyspaces.ap)}?level=${question.level}&timeoutMs=${timeoutMs}`
  const cpUrl = `${urlIn(keyspaces.cp)}?timeoutMs=${timeoutMs}`
  const [ap, cp] = await Promise.all([askAp(apUrl, question), askCp(cpUrl, question)])
  return { ap, cp }
}

async function askAp(url: string, { kind, value, timeoutMs }: Question): Promise<SideAnswer> {
  const limitMs = timeoutMs + GRACE_MS
  if (kind === 'read') return ask(url, { limitMs })
  if (kind === 'write') return ask(url, { limitMs, value })
  const read = await readContext(url, limitMs)
  if (!read.ok) return read
  const { context, siblings } = read.answer
  const headers = { [CONTEXT]: String(context) }
  if (kind === 'replace') return ask(url, { limitMs, value, headers })
  const merged = mergedOf(siblings)
  return { ...(await ask(url, { limitMs, value: merged, headers })), merged }
}

/**
 * Reads the context for a write. If the level is unavailable, one replica's copy will do: the write then fails too, with an error
 * that states what a write needs.
 */
async function readContext(url: string, limitMs: number): Promise<SideAnswer> {
  const read = await ask(url, { limitMs })
  if (read.ok || read.status === 0) return read
  const one = new URL(url)
  one.searchParams.set('level', 'one')
  return ask(one.href, { limitMs })
}

async function askCp(url: string, { kind, value, timeoutMs }: Question): Promise<SideAnswer> {
  const limitMs = timeoutMs + GRACE_MS
  // Registers have no siblings to merge.
  if (kind === 'read' || kind === 'merge') return ask(url, { limitMs })
  return ask(url, { limitMs, value })
}

/** The values of all siblings, in an order that does not depend on the replica. */
function mergedOf(siblings: unknown): string {
  const parts = Array.isArray(siblings) ? siblings.flatMap((sibling) => String(sibling).split(' + ')) : []
  return [...new Set(parts)].toSorted().join(' + ')
}

async function ask(
  url: string,
  { limitMs, value, headers = {} }: { limitMs: number; value?: string | undefined; headers?: Record<string, string> },
): Promise<SideAnswer> {
  const startedAtMs = performance.now()
  const write = value === undefined ? {} : { method: 'PUT', body: JSON.stringify(value) }
  try {
    const response = await fetch(url, {
      ...write,
      headers: { ...headers, ...startCredentials(url) },
      signal: AbortSignal.timeout(limitMs),
    })
    const answer = (await response.json()) as Readonly<Record<string, unknown>>
    const ms = performance.now() - startedAtMs
    // A missing key is a successful read.
    const ok = response.ok || (response.status === 404 && value === undefined)
    return { ok, status: response.status, ms, answer }
  } catch (error) {
    const cause = error instanceof Error ? (error.cause as { readonly code?: unknown } | undefined) : undefined
    const answer = cause?.code === 'ECONNREFUSED' ? NOT_RUNNING : SILENT
    return { ok: false, status: 0, ms: performance.now() - startedAtMs, answer }
  }
}
