/** Tells a replica that only its own machine can reach, such as one of a test, from one that is deployed. */
import { isLoopback, isMissing } from '../../runtime/transport/limits.ts'
import type { FleetOptions } from './fleet-options.ts'
import { urlOf } from '../node/first-layout.ts'
import type { NodeOptions } from '../node/node-options.ts'

/** Whether all addresses in these valid options are on loopback. Without a secret, no other is ever allowed. */
export function isOnLoopback(options: Partial<NodeOptions & FleetOptions>): boolean {
  const { secret, server, listen, advertise = [], peers = {}, join = [], discover = [] } = options
  if (isMissing(secret)) return true
  if (server !== undefined || typeof discover === 'function') return false
  const urls = [
    advertise,
    Object.values(peers).map(urlOf),
    join,
    typeof discover === 'string' ? `ws://${discover}` : discover,
  ]
  return isLoopback(listen?.host ?? 'localhost') && urls.flat().every(isLoopbackUrl)
}

export function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && isLoopback(new URL(url).hostname.replace(/^\[(.*)\]$/, '$1'))
}
