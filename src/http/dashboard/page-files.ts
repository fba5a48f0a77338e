/** The static files of the dashboard, read once and served by name. No other file can be requested. */
import { readFileSync } from 'node:fs'
import { QuorateError } from '../../core/base/errors.ts'
import type { Answer } from '../request/answer.ts'

const SCRIPTS =
  'actions advice chart colours connection dom events health lane leader main ' +
  'menu picture places quorum reach sides story summary traffic values'

/** Content types by file name. */
const FILES: ReadonlyMap<string, string> = new Map([
  ['index.html', 'text/html; charset=utf-8'],
  ['style.css', 'text/css; charset=utf-8'],
  ['story.css', 'text/css; charset=utf-8'],
  ...SCRIPTS.split(' ').map((name) => [`${name}.js`, 'text/javascript; charset=utf-8'] as const),
])

/** Pages can only load scripts from this server, and only connect to it. */
const PAGE_POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const read = new Map<string, string>()

/** `undefined` for an unknown name. */
export function pageFile(name: string): Answer | undefined {
  const contentType = FILES.get(name)
  if (contentType === undefined) return undefined
  let body = read.get(name)
  if (body === undefined) {
    body = textOf(name)
    read.set(name, body)
  }
  return { status: 200, body, contentType, headers: { 'content-security-policy': PAGE_POLICY } }
}

function textOf(name: string): string {
  try {
    return readFileSync(new URL(`./page/${name}`, import.meta.url), 'utf8')
  } catch (cause) {
    const message = 'The files of the dashboard are missing. Run quorate from the installed package, not from a bundle.'
    throw new QuorateError('QUORATE_STORAGE', message, { cause })
  }
}
