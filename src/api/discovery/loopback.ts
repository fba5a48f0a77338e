/** Tells a replica that only its own machine can reach, such as one of a test, from one that is deployed. */
import { isLoopback, isMissing } from '../../runtime/transport/limits.ts'
import type { Discover } from './finder.ts'
import { hostOf } from './own-addresses.ts'
import { urlOf } from '../node/first-layout.ts'
import type { NodeOptions } from '../node/node-options.ts'

export type Addressed = Partial<NodeOptions> & { readonly discover?: Discover | undefined }

/** Whether no other machine can reach a replica with these valid options. Without a secret, only loopback is ever allowed. */
export function isOnLoopback(options: Addressed): boolean {
  const { secret, server, listen, advertise = [], peers = {}, join = [], discover } = options
  if (isMissing(secret)) return true
  // A proxy can lead from other machines to a port on loopback.
  const urls = [advertise, Object.values(peers).map(urlOf), join, Array.isArray(discover) ? discover : []].flat()
  if (!urls.every(isLoopbackUrl)) return false
  const bound = server?.address()
  if (server !== undefined) return typeof bound === 'object' && isLoopback(bound?.address ?? '')
  return listen?.host === undefined ? discoversOnLoopback(options) : isLoopback(listen.host)
}

/** Whether discovery can give only addresses on loopback. */
export function discoversOnLoopback({ secret, discover = [] }: Addressed): boolean {
  if (typeof discover === 'function') return isMissing(secret)
  return (typeof discover === 'string' ? [`ws://${discover}`] : discover).every(isLoopbackUrl)
}

function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && isLoopback(hostOf(url))
}

/** Whether a store without `id` and `discover` draws its own secret. One that listens for other machines needs one that they know. */
export function drawsSecret({ secret, listen, clients }: Addressed): boolean {
  return isMissing(secret) && clients === undefined && isLoopback(listen?.host ?? 'localhost')
}
