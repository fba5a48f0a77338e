/**
 * What the store and its commands send in place of the secret, since HTTP is not encrypted. A token opens only the paths that begin
 * with one segment, such as `/report`, and gives no way into the links between processes.
 */
import { createHmac } from 'node:crypto'
import { parseAddress } from './address.ts'

const PREFIX = 'quorate-token.'

export function isToken(sent: string): boolean {
  return sent.startsWith(PREFIX)
}

/** `target` is the path of a request, with or without its query. */
export function tokenFor(target: string, secret: string): string {
  const [route = ''] = parseAddress(target).parts
  return PREFIX + createHmac('sha256', secret).update(`quorate http ${route}`).digest('base64url')
}

/** The headers that admit a request to this address. */
export function tokenHeaders(url: string | URL, secret: string | undefined): Readonly<Record<string, string>> {
  return secret === undefined ? {} : { authorization: `Bearer ${tokenFor(new URL(url).pathname, secret)}` }
}
