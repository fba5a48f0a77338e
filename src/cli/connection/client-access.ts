/**
 * Clients with rights of their own on the command line: the list that `quorate serve` reads, and what commands send over HTTP.
 */
import type { ClientAccess } from '../../runtime/access/client-table.ts'
import { UsageError } from '../terminal/failure.ts'
import { readText } from '../../runtime/system/text-file.ts'

/** The content of a file for `--clients`; what it says is for the node to check. Throws `UsageError`. */
export async function readClients(file: string): Promise<readonly ClientAccess[]> {
  let text = ''
  try {
    text = await readText(file, { charsMax: 16 * 2 ** 20 })
    return JSON.parse(text) as readonly ClientAccess[]
  } catch (error) {
    const { message } = error as Error
    // The message of a mistake in JSON shows what stands around it, which may be a secret.
    const why = error instanceof SyntaxError ? `${placeIn(text, message)}it is not JSON` : message
    throw new UsageError(`--clients cannot be read: ${why}.`)
  }
}

function placeIn(text: string, message: string): string {
  const [, position] = / at position (\d+)(?: \(.*\))?$/.exec(message) ?? []
  return position === undefined ? '' : `line ${text.slice(0, Number(position)).split('\n').length}: `
}

/** The headers with which a command asks the HTTP side of a node that has `clients` or `--http-auth`. */
export function httpCredentials(otherwise?: string): Readonly<Record<string, string>> {
  const sent = process.env['QUORATE_HTTP_CLIENT'] ?? otherwise
  return sent === undefined ? {} : { authorization: `Bearer ${sent}` }
}

export function openHttpWarning(id: string): string {
  return `anybody who reaches the HTTP side of ${id} can read, write and drop keyspaces: start it with --http-auth or --clients`
}

export const HTTP_CLIENT_NOTE = `With --http-auth at the replicas, set QUORATE_HTTP_CLIENT to the secret of the cluster.
If the replicas have --clients, set QUORATE_HTTP_CLIENT to the NAME:SECRET of one with the right`
