/** `openNode` and `connect`: with the ids and addresses of the replicas, or with discovery. */
import { checkObject } from '../core/base/shape.ts'
import { emitWarning } from '../runtime/system/log-output.ts'
import { log } from '../runtime/telemetry/log.ts'
import { discoverAndConnect, type FleetClientOptions } from './discovery/connect.ts'
import { planOf, usesDiscovery, type FleetOptions, type JoinPlan } from './discovery/fleet-options.ts'
import { joinCluster } from './discovery/fleet-process.ts'
import { connect as connectTo, type Client, type ClientOptions } from './node/client.ts'
import { inDefaultFolder } from './node/default-folder.ts'
import { isOnLoopback } from './discovery/loopback.ts'
import { checkNode, type NodeOptions } from './node/node-options.ts'
import { Node } from './node/node.ts'
import { openNamed } from './node/open-node.ts'
import { opening } from './node/opening.ts'

/**
 * Starts a node in this process: a replica that stores data, and a coordinator that runs your calls. The function opens the
 * storage, listens for connections, and connects to the other replicas (`peers`). It does not wait for a peer that is
 * unreachable. If a peer does not respond, the function waits for two heartbeats, or for 2 seconds if that is shorter.
 *
 * Without `dataDir`, a replica whose addresses are all on loopback keeps its data in memory, and any other in the folder `.quorate`.
 *
 * With `discover` in place of `id` and `peers`, the process finds the other processes and chooses its own id. The call then
 * resolves once the processes have agreed on the members of the cluster and a majority is reachable. A member that restarts with
 * its data waits for that majority for at most 20 heartbeats, and then opens without it.
 *
 * `openNode` throws these errors:
 *
 * - `QUORATE_INVALID_OPTION` if an option is invalid, the port is in use, or another process runs under the same id.
 * - `QUORATE_STORAGE` if the data directory belongs to another replica, is in use, or is damaged.
 * - `QUORATE_UNAVAILABLE`, with `discover`, if the cluster is full or the other processes are not found in time. A new replica
 *   with `join` or `process` also gets this error if the members do not accept it in time.
 * - `QUORATE_ABORTED`, with `discover`, if the `signal` is aborted.
 */
export function openNode(options: NodeOptions | FleetOptions): Promise<Node> {
  return opening(options, (given) => {
    checkObject(given, 'the argument with the options of a node')
    return startNode(given)
  })
}

/** @internal As `openNode`. `onWarning` is for a host without a logger. */
export async function startNode(given: NodeOptions | FleetOptions, onWarning?: JoinPlan['onWarning']): Promise<Node> {
  const start = (options: typeof given): Promise<Node> =>
    usesDiscovery(options) ? joinCluster(options, onWarning) : openNamed(options).then((host) => Node.over(host))
  // Invalid options leave no folder behind.
  if (usesDiscovery(given)) planOf(given)
  else checkNode(given)
  if (given.dataDir === undefined && !(given.memory ?? isOnLoopback(given)))
    return inDefaultFolder('id' in given ? given.id : undefined, (dataDir) => start({ ...given, dataDir }))
  warnOfUnused(given)
  return start(given)
}

function warnOfUnused({ cacheBytesMax, dataDir, logger }: NodeOptions | FleetOptions): void {
  if (cacheBytesMax === undefined || dataDir !== undefined) return
  const warning = 'cacheBytesMax is not used: without a dataDir, all data is in memory'
  if (logger === undefined) emitWarning(warning, 'QuorateWarning')
  else log(logger, 'warn', `quorate: ${warning}`)
}

/**
 * Connects to a cluster as a client, which makes calls but stores no data. Give the addresses of the replicas in `replicas`, or
 * let the client find them with `discover`. Once a majority of the replicas has answered, the function waits only briefly for the
 * rest. Without a majority, it waits up to `timeoutMs`, and then connects if at least one replica has answered.
 *
 * `connect` throws these errors:
 *
 * - `QUORATE_UNAVAILABLE` if no replica answers. The error gives the reason for each replica. With `discover`, the client must
 *   also find the addresses of a majority of the replicas.
 * - `QUORATE_UNAUTHORIZED` or `QUORATE_PROTOCOL` if the replicas refuse this client.
 * - `QUORATE_INVALID_OPTION` if an option is invalid.
 */
export function connect(options: ClientOptions | FleetClientOptions): Promise<Client> {
  return opening(options, (given) => {
    checkObject(given, 'the argument with the options of a client')
    return usesDiscovery(given) ? discoverAndConnect(given) : connectTo(given)
  })
}
