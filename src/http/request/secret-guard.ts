/**
 * The secret in a request: a bearer token, or the password of basic authentication. Browsers prompt for the password, and then
 * send it with every request of a page, including event streams.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { QuorateError } from '../../core/base/errors.ts'
import { jsonAnswer, type Answer } from './answer.ts'
import { isToken, tokenFor } from './route-token.ts'
import { allOf, type Secret } from '../../runtime/transport/key-id.ts'

/** Whether the request has the secret, or the token of its route. Compares hashes, since a constant-time comparison needs equal lengths. */
export function knowsSecret(request: IncomingMessage, secret: Secret): boolean {
  const sent = sentIn(request)
  const isBearer = /^bearer /i.test(request.headers.authorization ?? '')
  const given = isBearer ? sent : /^[^:]*:([^]*)$/.exec(sent ?? '')?.[1]
  if (given === undefined) return false
  const isGiven = (one: string): boolean => timingSafeEqual(hashOf(given), hashOf(one))
  return allOf(secret).some((one) => isGiven(one) || (isToken(given) && isGiven(tokenFor(request.url ?? '/', one))))
}

/** The bearer token, or user and password with a colon between them. */
export function sentIn({ headers }: IncomingMessage): string | undefined {
  const [, scheme = '', sent = ''] = /^(bearer|basic) +(.+)$/i.exec(headers.authorization ?? '') ?? []
  if (scheme === '') return undefined
  return scheme.toLowerCase() === 'bearer' ? sent : Buffer.from(sent, 'base64').toString()
}

function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

export function askForSecret(): Answer {
  const message =
    'the request has no valid secret: send it as a bearer token, or as a password; clients of the node send NAME:SECRET'
  return jsonAnswer(401, new QuorateError('QUORATE_UNAUTHORIZED', message), {
    'www-authenticate': 'Basic realm="quorate"',
  })
}
