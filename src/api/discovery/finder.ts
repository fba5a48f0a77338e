/** Resolves the option `discover` to addresses that can be dialed. */
import { lookup } from 'node:dns/promises'
import { isIP, isIPv6 } from 'node:net'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { redactAddress } from '../../core/base/redact.ts'
import { errorFrom, shown } from '../../core/base/shape.ts'
import { addressProblem } from '../../runtime/transport/address.ts'
import { isLoopback } from '../../runtime/transport/limits.ts'
import { canListenAt, hostOf, onInterfaces } from './own-addresses.ts'
import { searchSrv } from './search-list.ts'

/**
 * A name with a port, such as `shop:7101`, that resolves to the processes; an SRV name, which begins with an underscore; a list
 * of addresses; or a function that receives the address of this process and returns such a list.
 */
export type Discover = string | readonly string[] | ((url: string) => readonly string[] | Promise<readonly string[]>)

const NAME = /^([^\s:/@#?]+):(\d{1,5})((?:\/[\w.~-]+)*)$/
const SERVICE = /^_[^\s:/]+$/
const FORMS = "a name with a port such as 'shop:7101', an array of addresses such as ['ws://host:7101'], or a function"
/** Enough for the largest cluster during two overlapping rollouts. */
const URLS_MAX = 128

/** Throws `QUORATE_INVALID_OPTION`. */
export function checkDiscover(discover: unknown): void {
  if (typeof discover === 'function') return
  if (typeof discover === 'string') {
    const port = Number(NAME.exec(discover)?.[2] ?? 0)
    if (SERVICE.test(discover) || (port > 0 && port <= 65_535)) return
    throw invalid(`discover is ${shown(redactAddress(discover))}: give ${FORMS}`)
  }
  if (!Array.isArray(discover) || discover.length === 0) throw invalid(`discover is ${shown(discover)}: give ${FORMS}`)
  checkUrls(discover, 'discover')
}

function checkUrls(urls: unknown, what: string): readonly string[] {
  if (!Array.isArray(urls)) throw invalid(`${what} gave ${shown(urls)}: it has to give a list of addresses`)
  for (const url of urls as readonly unknown[]) {
    const problem = addressProblem(url)
    if (problem !== undefined) throw invalid(`an address in ${what} ${problem}`)
  }
  return urls as readonly string[]
}

/** The name that certificates have to match: the host, or the domain of the SRV records (RFC 6125, 6.2.1). */
export function nameIn(discover: unknown): string | undefined {
  if (typeof discover !== 'string') return undefined
  return (SERVICE.test(discover) ? discover.replace(/^(?:_[^.]*\.)+/, '') : NAME.exec(discover)?.[1])?.replace(
    /\.$/,
    '',
  )
}

/** A failed lookup may succeed later, so this throws only for what will not: a `discover` that gives unusable addresses. */
export async function find(discover: Discover, seeker: LocalEndpoint): Promise<FoundAddresses> {
  const found = await findAsGiven(discover, seeker).catch((error: unknown): FoundAddresses => {
    if (error instanceof QuorateError) throw error
    const { code, message } = errorFrom(error) as NodeJS.ErrnoException
    const what = typeof discover === 'function' ? '`discover` failed' : `${String(discover)} does not resolve`
    return { urls: [], expected: [], problem: `${what}: ${code ?? message}` }
  })
  const { path = '' } = seeker
  const withPath = (url: string): string =>
    path !== '' && new URL(url).pathname === '/' ? url.replace(/\/?$/, path) : url
  const [urls, expected] = [found.urls.slice(0, URLS_MAX).map(withPath), found.expected.map(withPath)]
  const areHere = await Promise.all(urls.map(async (url) => !expected.includes(url) && isOwnHost(hostOf(url))))
  return { ...found, urls, expected, here: urls.filter((_, at) => areHere[at]) }
}

async function isOwnHost(host: string): Promise<boolean> {
  return onInterfaces([host]).length > 0 || (isLoopback(host) && canListenAt(host))
}

interface LocalEndpoint {
  /** The address of this process. */
  readonly self: string
  readonly isSecure: boolean
  /** The path for addresses without one, if the processes share a server of the application. */
  readonly path?: string | undefined
}

export interface FoundAddresses {
  readonly urls: readonly string[]
  /** Those that DNS gives for other machines. */
  readonly expected: readonly string[]
  /** Those of this machine, where a refused connection is no firewall's. */
  readonly here?: readonly string[]
  readonly problem?: string
}

async function findAsGiven(discover: Discover, { self, isSecure }: LocalEndpoint): Promise<FoundAddresses> {
  if (typeof discover === 'function') {
    const urls = checkUrls(await discover(self), 'what `discover` returned')
    return { urls, expected: [], ...(urls.length === 0 && { problem: '`discover` returned no address' }) }
  }
  if (typeof discover !== 'string') {
    const parts = await Promise.all(discover.map((url) => expanded(url, discover.length === 1)))
    return { urls: parts.flatMap(({ urls }) => urls), expected: parts.flatMap(({ expected }) => expected) }
  }
  const scheme = isSecure ? 'wss' : 'ws'
  const [, name = '', port = '', path = ''] = NAME.exec(discover) ?? []
  const urls = SERVICE.test(discover)
    ? (await searchSrv(discover)).map((record) => `${scheme}://${record.name}:${record.port}`)
    : (await hostsOf(name)).map((host) => `${scheme}://${host}:${port}${path}`)
  const own = onInterfaces(urls.map(hostOf))
  return { urls, expected: urls.filter((url) => !own.includes(hostOf(url))) }
}

/** As they are written in a URL. */
async function hostsOf(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { all: true })
  return [...new Set(found.map(({ address }) => (isIPv6(address) ? `[${address}]` : address)))]
}

/**
 * A host name in an address stands for all its machines. It is kept if it names one machine among other addresses, since that
 * machine may get another address.
 */
async function expanded(url: string, isOnly: boolean): Promise<FoundAddresses> {
  const name = hostOf(url)
  if (isIP(name) !== 0 || isLoopback(name)) return { urls: [url], expected: [] }
  const hosts = await (isOnly ? hostsOf(name) : hostsOf(name).catch(() => []))
  const isShared = [true, false].some((isSix) => hosts.filter((host) => host.startsWith('[') === isSix).length > 1)
  if (url.startsWith('wss:') && isShared) {
    throw invalid(
      `${url} stands for several machines, whose certificates need the name: give discover as ${new URL(url).host}`,
    )
  }
  if (url.startsWith('wss:') || !(isShared || isOnly)) return { urls: [url], expected: [] }
  const urls = hosts.map((hostname) => Object.assign(new URL(url), { hostname }).href.replace(/\/$/, ''))
  const areOwn = await Promise.all(urls.map((one) => canListenAt(hostOf(one))))
  return { urls, expected: urls.filter((_, at) => areOwn[at] !== true) }
}
