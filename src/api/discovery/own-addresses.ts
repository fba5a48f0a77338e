/** The addresses of this machine. */
import { createServer } from 'node:net'
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os'

export function hostOf(url: string): string {
  return new URL(url).hostname.replaceAll(/[[\]]/g, '')
}

export function isWildcard(host: string | undefined): boolean {
  return host === '0.0.0.0' || host === '::'
}

function interfaces(): readonly NetworkInterfaceInfo[] {
  return Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
}

/** Those of these hosts that an interface of this machine has. */
export function onInterfaces(hosts: readonly string[]): readonly string[] {
  const own = new Set(['localhost', ...interfaces().map(({ address }) => address)])
  return hosts.filter((host) => own.has(host))
}

/** Whether this machine can listen there. Unlike its interfaces, this covers the whole loopback range. */
export function canListenAt(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen({ host, port: 0, exclusive: true }, () => server.close(() => resolve(true)))
  })
}

/**
 * The first of `own` that belongs to this machine. Without one, the external address that shares the longest prefix with one of
 * `all`, since DNS may not list this process yet.
 */
export function nearestAddress(
  hosts: Readonly<Record<'own' | 'all', readonly string[]>> & { readonly hasIPv6: boolean },
): string {
  const isUsable = (host: string): boolean => hosts.hasIPv6 || !host.includes(':')
  const [listed] = onInterfaces(hosts.own.filter(isUsable))
  const external = interfaces().filter(
    ({ internal, address }) => !internal && isUsable(address) && !address.startsWith('fe80'),
  )
  const nearness = ({ address, family }: NetworkInterfaceInfo): number =>
    2 * Math.max(0, ...hosts.all.map((host) => sharedParts(address, host))) + Number(family === 'IPv4')
  return listed ?? external.toSorted((a, b) => nearness(b) - nearness(a))[0]?.address ?? '127.0.0.1'
}

/** The address of this machine that begins with the same two numbers as one of these, if there is exactly one. */
export function addressAmong(hosts: readonly string[]): string | undefined {
  const near = interfaces().filter(({ address }) => hosts.some((host) => sharedParts(address, host) >= 2))
  return near.length === 1 ? near[0]?.address : undefined
}

function sharedParts(...addresses: readonly [string, string]): number {
  const [one = [], other = []] = addresses.map((address) => address.split(/[.:]/))
  const differing = one.findIndex((part, at) => part !== other[at])
  return differing < 0 ? one.length : differing
}
