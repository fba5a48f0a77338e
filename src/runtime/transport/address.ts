/**
 * Validates replica addresses from applications and command lines, before anything is dialed.
 *
 * An address often comes from an environment variable, so a missing one is reported like any other mistake.
 */
import { Server as HttpServer } from 'node:http'
import { Server as HttpsServer } from 'node:https'
import { invalid } from '../../core/base/errors.ts'
import { redactAddress } from '../../core/base/redact.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import { checkFields } from '../../core/model/options/options.ts'

/** The problem with an address, as the rest of a sentence; `undefined` if it can be dialed. */
export function addressProblem(url: unknown): string | undefined {
  if (url === undefined || url === null || url === '') {
    return `is ${url === '' ? 'empty' : String(url)}: give an address such as ws://host:port`
  }
  const parsed = typeof url === 'string' && URL.canParse(url) ? new URL(url) : undefined
  if (parsed !== undefined && /^wss?:$/.test(parsed.protocol)) {
    const fits = parsed.hostname !== '' && parsed.hash === '' && parsed.port !== '0'
    if (fits) return undefined
  }
  const meant = typeof url === 'string' ? suggestion(url) : undefined
  return `is ${shown(typeof url === 'string' ? redactAddress(url) : url)}: ${meant === undefined ? 'it must look like ws://host:port' : `did you mean ${meant}?`}`
}

/** The address with a WebSocket scheme, if only the scheme is wrong. */
function suggestion(url: string): string | undefined {
  const [, scheme, rest = ''] = /^(?:(https?):\/\/)?([^\s/@#]+:\d{1,5}\/?)$/i.exec(url) ?? []
  const meant = `${scheme?.toLowerCase() === 'https' ? 'wss' : 'ws'}://${rest}`
  return rest !== '' && addressProblem(meant) === undefined ? meant : undefined
}

/**
 * Throws `QUORATE_INVALID_OPTION` for an address that cannot be dialed. `option` names the option in the message:
 * `peers` or `replicas`.
 */
export function checkAddresses(replicas: unknown, option: string): void {
  checkObject(replicas, option)
  for (const [id, address] of Object.entries(replicas) as [string, unknown][]) {
    const isNested = typeof address === 'object' && address !== null
    const problem = addressProblem(isNested ? (address as { readonly url?: unknown }).url : address)
    if (problem !== undefined) throw invalid(`${option}.${id}${isNested ? '.url' : ''} ${problem}`)
    if (isNested) checkFields(address, ['url', 'zone'], `${option}.${id}`)
  }
}

/** Throws `QUORATE_INVALID_OPTION` for an invalid listen address. Omitted fields have defaults. */
export function checkListenAt(listen: unknown): void {
  if (listen === undefined) return
  checkObject(listen, 'listen')
  checkFields(listen, ['host', 'port'], 'listen')
  const { host, port } = listen as { readonly host?: unknown; readonly port?: unknown }
  if (host !== undefined && (typeof host !== 'string' || !/^[^\s/]+$/.test(host))) {
    throw invalid(`listen.host is ${shown(host)}: give a name or an address of this machine, such as 127.0.0.1`)
  }
  if (port !== undefined && !(Number.isInteger(port) && (port as number) >= 0 && (port as number) <= 65_535)) {
    throw invalid(`listen.port is ${shown(port)}: give a whole number from 0 to 65535; 0 picks a free port`)
  }
}

/** The default path of a node and its HTTP routes on an application's server. */
export const PATH = '/quorate'

/** Throws `QUORATE_INVALID_OPTION` for an application server that cannot be shared, and for a path without a server. */
export function checkShared(given: {
  readonly server?: unknown
  readonly path?: unknown
  readonly listen?: unknown
}): void {
  const { server, path, listen } = given
  if (server === undefined) {
    if (path === undefined) return
    throw invalid(
      'path is only for a node with a `server` of the application: leave it out, or give the server too. The folder for the data is `dataDir`',
    )
  }
  if (listen !== undefined) {
    throw invalid('listen and server exclude each other: a node has a port of its own, or a path of a server')
  }
  if (!(server instanceof HttpServer || server instanceof HttpsServer)) {
    const hint = typeof server === 'function' ? '. For an Express application, that is what `app.listen` returns' : ''
    throw invalid(`server is ${shown(server)}: give the server of node:http or node:https${hint}`)
  }
  if (path !== undefined && (typeof path !== 'string' || !/^(?:\/[\w.~-]+)+$/.test(path))) {
    throw invalid(`path is ${shown(path)}: give one such as /quorate, without a slash at its end`)
  }
}

/** Throws `QUORATE_INVALID_OPTION` for a cluster id that no handshake can carry. */
export function checkClusterId(clusterId: unknown): void {
  if (typeof clusterId === 'string' && clusterId !== '' && clusterId.length <= 256) return
  throw invalid(`clusterId is ${shown(clusterId)}: give 1 to 256 characters, the same for all replicas and clients`)
}

const NO_LISTENER = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EADDRNOTAVAIL'])

/** Whether the problem of a dialer proves that no process listens at its address. */
export function provesNoListener(problem: Error | undefined): boolean {
  return NO_LISTENER.has((problem?.cause as NodeJS.ErrnoException | undefined)?.code ?? '')
}
