/** Tells a replica that only its own machine can reach, such as one of a test, from one that is deployed. */
import { isLoopback, isMissing } from '../../runtime/transport/limits.ts'
import type { Discover } from './finder.ts'
import { hostOf } from './own-addresses.ts'
import { urlOf } from '../node/first-layout.ts'
import type { NodeOptions } from '../node/node-options.ts'

export type Addressed = Partial<NodeOptions> & { readonly discover?: Discover | undefined }

/** Whether all addresses in these valid options are on loopback. Without a secret, no other is ever allowed. */
export function isOnLoopback(options: Addressed): boolean {
  const { secret, server, listen, advertise = [], peers = {}, join = [] } = options
  if (isMissing(secret)) return true
  const urls = [advertise, Object.values(peers).map(urlOf), join].flat()
  const bound = server?.address()
  const host =
    server === undefined ? (listen?.host ?? 'localhost') : typeof bound === 'object' ? bound?.address : undefined
  return isLoopback(host ?? '') && urls.every(isLoopbackUrl) && discoversOnLoopback(options)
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
