/** How commands prove themselves to the HTTP server of a replica. None of them sends the secret of the cluster. */
import { environment, secretIn, secretOf } from '../../api/service/environment.ts'
import { tokenHeaders } from '../../http/request/route-token.ts'
import { allOf, usedOf } from '../../runtime/transport/key-id.ts'

const NAME_AND_SECRET = /^[\w.-]{1,64}:.{16,}$/s

/** The headers for a request to this address: the credentials of a client, or else a token. */
export function httpCredentials(url: string | URL): Readonly<Record<string, string>> {
  const secret = secretOf(environment())
  const client = secretIn(environment(), 'QUORATE_HTTP_CLIENT')
  const isOfClient = client !== undefined && NAME_AND_SECRET.test(client) && !allOf(secret).includes(client)
  return isOfClient ? { authorization: `Bearer ${client}` } : tokenHeaders(url, client ?? usedOf(secret))
}

/** The headers for the processes of `quorate start`, which have no clients. */
export function startCredentials(url: string | URL): Readonly<Record<string, string>> {
  return tokenHeaders(url, secretIn(environment(), 'QUORATE_SECRET'))
}

export function openHttpWarning(id: string): string {
  return `anyone who reaches the HTTP server of ${id} can read, write and drop keyspaces: start it without --no-http-auth`
}

export const HTTP_CLIENT_NOTE = `If the cluster has a secret, set QUORATE_SECRET: the command sends a token in its place.
Or set QUORATE_HTTP_CLIENT to the NAME:SECRET of a client with the right`
