/**
 * Chooses the listen address of a process without an id: the configured one, or the first discovered address that belongs to this
 * machine and is free. So containers need no individual settings, and several processes on one machine can share theirs.
 */
import { once } from 'node:events'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import type { RememberedAddresses } from '../../core/fleet/slot-choice.ts'
import type { LinkOptions } from '../../runtime/membership/temporary-link.ts'
import type { Listener, ListenOptions, SharedServer } from '../../runtime/transport/transport.ts'
import type { FoundAddresses } from './finder.ts'
import { addressAmong, hostOf, isWildcard, nearestAddress } from './own-addresses.ts'

export interface BindPlan extends Pick<ListenOptions, 'local' | 'handlers'> {
  readonly links: LinkOptions
  readonly listen: { readonly host?: string | undefined; readonly port?: number | undefined } | undefined
  readonly advertise: string | undefined
  readonly shared: SharedServer | undefined
}

/** The listen address of this process, and the URL that it advertises. */
export interface ListenAddress {
  readonly host: string
  readonly port: number
  readonly url: string
}

/** `areAllTaken` if all addresses belong to this machine and are in use. */
type Binding =
  | { readonly listener: Listener; readonly site: ListenAddress }
  | { readonly why: string; readonly areAllTaken: boolean }

const LOOPBACK = '127.0.0.1'
/** Without a limit, an application that listens only after opening its node would deadlock. */
const LISTEN_MS = 2_000

/** `found` is omitted for a `discover` function, which is asked afterwards. */
export async function bindAddress(plan: BindPlan, found: FoundAddresses | undefined): Promise<Binding> {
  const { listen, advertise, shared } = plan
  const { urls = [], problem } = found ?? {}
  if (shared === undefined && listen === undefined && found !== undefined) return atListedAddress(plan, found)
  const { host = LOOPBACK, port = 0 } = shared === undefined ? (listen ?? {}) : await addressOf(shared)
  // Which of its addresses the others use shows only in the list.
  if (problem !== undefined && advertise === undefined && isWildcard(host)) return { why: problem, areAllTaken: false }
  return listenAt({ host, port, shared }, plan, (url) => advertise ?? discoveredAs(url, urls))
}

/** The earlier address of a process. A pod that was created anew has another one, which is in the network of the members. */
export function candidatesFrom(
  { own, others }: RememberedAddresses,
  { isListEmpty }: { readonly isListEmpty: boolean },
): readonly string[] {
  const host = isListEmpty ? addressAmong([own, ...others].map(hostOf)) : undefined
  return host === undefined ? [own] : [own, own.replace(hostOf(own), host)]
}

async function atListedAddress(plan: BindPlan, { urls, problem }: FoundAddresses): Promise<Binding> {
  let inUse = 0
  for (const url of urls) {
    try {
      return await listenAt(
        { host: hostOf(url), port: Number(new URL(url).port) || 80 },
        plan,
        () => plan.advertise ?? url,
      )
    } catch (error) {
      const code = codeOf(error)
      if (code === undefined) throw error
      if (code === 'EADDRINUSE') inUse++
    }
  }
  if (problem !== undefined) return { why: problem, areAllTaken: false }
  const areAllTaken = inUse > 0 && inUse === urls.length
  const what = areAllTaken ? 'all addresses are in use' : 'none of the addresses belongs to this machine, or is free'
  return { why: `${what}: ${urls.join(', ')}. Give \`listen\` for another one, or connect as a client`, areAllTaken }
}

async function addressOf({ server }: SharedServer): Promise<Pick<ListenAddress, 'host' | 'port'>> {
  if (!server.listening) await once(server, 'listening', { signal: AbortSignal.timeout(LISTEN_MS) }).catch(() => {})
  const address = server.address()
  if (address === null || typeof address === 'string') {
    throw invalid('the others cannot reach this process, since `server` listens at no port: call its listen first')
  }
  return { host: address.address, port: address.port }
}

/** The system's error code if an address is unavailable; `undefined` for any other error. */
function codeOf(error: unknown): string | undefined {
  if (!(error instanceof QuorateError)) return undefined
  const code = (error.cause as NodeJS.ErrnoException | undefined)?.code ?? ''
  return ['EADDRINUSE', 'EADDRNOTAVAIL', 'ENOTFOUND', 'EAI_AGAIN'].includes(code) ? code : undefined
}

async function listenAt(
  at: Pick<ListenOptions, 'host' | 'port' | 'shared'>,
  { links, local, handlers }: BindPlan,
  advertised: (url: string) => string,
): Promise<Binding> {
  const listener = await links.network.listen({ ...links, ...at, local, handlers })
  return { listener, site: { host: at.host, port: listener.port, url: advertised(listener.url) } }
}

/** A process that listens on all interfaces advertises the address that is listed for it, or else the nearest to those that are. */
function discoveredAs(url: string, listed: readonly string[]): string {
  const at = new URL(url)
  if (!isWildcard(hostOf(url))) return url
  const samePort = listed.filter((other) => new URL(other).port === at.port)
  const host = nearestAddress({ own: samePort.map(hostOf), all: listed.map(hostOf), hasIPv6: hostOf(url) === '::' })
  return `${at.protocol}//${host.includes(':') ? `[${host}]` : host}:${at.port}${at.pathname === '/' ? '' : at.pathname}`
}
