/**
 * Clients with rights of their own on the command line: what commands send over HTTP.
 */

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
