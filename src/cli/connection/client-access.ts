/**
 * Clients with rights of their own on the command line: the list that `quorate serve` reads, and what commands send over HTTP.
 */
import { readFileSync } from 'node:fs'
import type { ClientAccess } from '../../runtime/access/client-table.ts'
import { UsageError } from '../terminal/failure.ts'

/** The content of a file for `--clients`; what it says is for the node to check. Throws `UsageError`. */
export function readClients(file: string): readonly ClientAccess[] {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as readonly ClientAccess[]
  } catch (error) {
    // The message of a mistake in JSON shows what stands around it, which may be a secret.
    const why = error instanceof SyntaxError ? 'it is not JSON' : (error as Error).message
    throw new UsageError(`--clients cannot be read: ${why}.`)
  }
}

/** The headers with which a command asks the HTTP side of a node that has `clients`. */
export function httpCredentials(): Readonly<Record<string, string>> {
  const sent = process.env['QUORATE_HTTP_CLIENT']
  return sent === undefined ? {} : { authorization: `Bearer ${sent}` }
}

export const HTTP_CLIENT_NOTE = `If the replicas have --clients, set QUORATE_HTTP_CLIENT to the NAME:SECRET of one with the right`
