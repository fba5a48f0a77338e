/** `openNode` and `connect`: with the ids and addresses of the replicas, or with discovery. */
import { checkObject } from '../core/base/shape.ts'
import { discoverAndConnect, type FleetClientOptions } from './discovery/connect.ts'
import { usesDiscovery, type FleetOptions } from './discovery/fleet-options.ts'
import { joinCluster } from './discovery/fleet-process.ts'
import { connect as connectTo, type Client, type ClientOptions } from './node/client.ts'
import type { NodeOptions } from './node/node-options.ts'
import { Node } from './node/node.ts'
import { openNamed } from './node/open-node.ts'
import { opening } from './node/opening.ts'

/**
 * Starts a replica and a coordinator in this process: opens the storage, listens, and connects to the peers. It does not wait for
 * unreachable peers, and at most two heartbeats (2 seconds) for one that does not respond.
 *
 * With `discover` instead of `id` and `peers`, the process finds the others and chooses its own id. The call resolves once they
 * have agreed, and a majority is reachable. A member that restarts on its data waits at most 20 heartbeats for that majority.
 *
 * Throws `QUORATE_INVALID_OPTION` for invalid options, a port in use, or an id under which another process runs, and
 * `QUORATE_STORAGE` for a data directory that belongs to another replica, is in use, or is damaged. With `discover` also
 * `QUORATE_UNAVAILABLE` if the cluster is full or the others are not found in time, and `QUORATE_ABORTED`.
 */
export function openNode(options: NodeOptions | FleetOptions): Promise<Node> {
  return opening(options, (given) => {
    checkObject(given, 'the argument with the options of a node')
    return usesDiscovery(given) ? joinCluster(given) : openNamed(given).then((host) => Node.over(host))
  })
}

/**
 * Connects to a cluster without storing data. Waits briefly for all replicas, then up to `timeoutMs` for at least one.
 *
 * With `discover` in place of `replicas` it finds them first.
 *
 * Throws `QUORATE_UNAVAILABLE` if no replica answers, with the reason for each, `QUORATE_UNAUTHORIZED` or
 * `QUORATE_PROTOCOL` if the replicas refuse this client, and `QUORATE_INVALID_OPTION` for invalid options.
 */
export function connect(options: ClientOptions | FleetClientOptions): Promise<Client> {
  return opening(options, (given) => {
    checkObject(given, 'the argument with the options of a client')
    return usesDiscovery(given) ? discoverAndConnect(given) : connectTo(given)
  })
}
