/**
 * The page and its parts: files beside this one, read once and given out by name. Nothing else can be asked for.
 */
import { readFileSync } from 'node:fs'
import { QuorateError } from '../../core/base/errors.ts'
import type { Answer } from '../request/answer.ts'

const FILES: Readonly<Record<string, string>> = {
  'index.html': 'text/html; charset=utf-8',
  'style.css': 'text/css; charset=utf-8',
  'story.css': 'text/css; charset=utf-8',
  'actions.js': 'text/javascript; charset=utf-8',
  'chart.js': 'text/javascript; charset=utf-8',
  'colours.js': 'text/javascript; charset=utf-8',
  'connection.js': 'text/javascript; charset=utf-8',
  'dom.js': 'text/javascript; charset=utf-8',
  'events.js': 'text/javascript; charset=utf-8',
  'health.js': 'text/javascript; charset=utf-8',
  'lane.js': 'text/javascript; charset=utf-8',
  'leader.js': 'text/javascript; charset=utf-8',
  'main.js': 'text/javascript; charset=utf-8',
  'menu.js': 'text/javascript; charset=utf-8',
  'picture.js': 'text/javascript; charset=utf-8',
  'places.js': 'text/javascript; charset=utf-8',
  'reach.js': 'text/javascript; charset=utf-8',
  'sides.js': 'text/javascript; charset=utf-8',
  'story.js': 'text/javascript; charset=utf-8',
  'summary.js': 'text/javascript; charset=utf-8',
  'traffic.js': 'text/javascript; charset=utf-8',
  'values.js': 'text/javascript; charset=utf-8',
}

/** Pages can only load scripts from this server, and only connect to it. */
const PAGE_POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const read = new Map<string, string>()

/** Nothing for a name that there is not. */
export function pageFile(name: string): Answer | undefined {
  const contentType = Object.hasOwn(FILES, name) ? FILES[name] : undefined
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

/** Whether the request comes from a browser, and not from a shell. */
export function wantsPage(accept: string | undefined): boolean {
  return accept?.includes('text/html') === true
}
