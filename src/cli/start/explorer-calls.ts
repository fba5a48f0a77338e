/**
 * The same question to an AP and a CP keyspace through one replica, as a user of its HTTP side would ask.
 */
import type { Level } from '../../core/model/quorum/level.ts'

export interface Question {
  /** `write` is blind; `replace` reads first and replaces what it saw; `merge` makes one value of all siblings. */
  readonly kind: 'write' | 'read' | 'replace' | 'merge'
  readonly key: string
  readonly value?: string
  /** Of the AP keyspace; registers have none. */
  readonly level: Level
  readonly timeoutMs: number
}

/** What came of it on one side. */
export interface SideAnswer {
  readonly ok: boolean
  /** 0 where there was no answer at all. */
  readonly status: number
  /** From asking to answer, as the asker saw it. */
  readonly ms: number
  /** As the HTTP side gives it: a receipt, an entry, or an error with its code and outcome. */
  readonly answer: Readonly<Record<string, unknown>>
  /** The value that a merge made of the siblings. */
  readonly merged?: string
}

export interface BothAnswers {
  readonly ap: SideAnswer
  readonly cp: SideAnswer
}

/** A little longer than the call itself may take: then the replica is frozen or gone. */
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
  const place = (keyspace: string): string => `${http}/kv/${keyspace}/${encodeURIComponent(key)}`
  const apUrl = `${place(keyspaces.ap)}?level=${question.level}&timeoutMs=${timeoutMs}`
  const cpUrl = `${place(keyspaces.cp)}?timeoutMs=${timeoutMs}`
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
 * Reads what the write replaces. If the level is out of reach, the copy of one replica does: the write is then refused itself,
 * and its error tells what a write needs.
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
  // There is never anything to merge.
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
  const write = value === undefined ? {} : { method: 'PUT', body: JSON.stringify(value), headers }
  try {
    const response = await fetch(url, { ...write, signal: AbortSignal.timeout(limitMs) })
    const answer = (await response.json()) as Readonly<Record<string, unknown>>
    const ms = performance.now() - startedAtMs
    // Nothing there is an answer as good as any.
    const ok = response.ok || (response.status === 404 && value === undefined)
    return { ok, status: response.status, ms, answer }
  } catch (error) {
    const cause = error instanceof Error ? (error.cause as { readonly code?: unknown } | undefined) : undefined
    const answer = cause?.code === 'ECONNREFUSED' ? NOT_RUNNING : SILENT
    return { ok: false, status: 0, ms: performance.now() - startedAtMs, answer }
  }
}
