/** Connects a client by discovery: finds the replicas first, and again whenever it has lost all of them. */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { resolveCore } from '../../core/model/options/options.ts'
import { ClientSearch, type Discovered } from '../../core/fleet/client-search.ts'
import { linkOptionsOf } from '../../runtime/membership/temporary-link.ts'
import { decided } from '../../runtime/system/until.ts'
import { askingFor, checkCertificates } from '../../runtime/transport/certificates.ts'
import { connect, type Client, type ClientOptions } from '../node/client.ts'
import { CLUSTER_ID, pickCore } from '../node/node-options.ts'
import { nameIn, type Discover } from './finder.ts'
import { checkDiscovery, randomName } from './fleet-options.ts'
import { PeerSearch } from './peer-search.ts'
import { performance } from '../../runtime/system/timers.ts'

/** The options of a client that discovers the replicas. */
export interface FleetClientOptions extends Omit<ClientOptions, 'replicas' | 'clusterId'> {
  /** The addresses of the processes, as for `openNode`. A function is called with an empty string. */
  readonly discover: Discover
  /** The name of the cluster. `quorate` by default. */
  readonly cluster?: string | undefined
  /** The `size` of the cluster. A client does not need it. */
  readonly size?: number | undefined
}

/** `FleetClientOptions` with a required cluster name and size. */
export interface FindOptions extends FleetClientOptions {
  readonly cluster: string
  readonly size: number
}

/** Throws what `connect` throws, and `QUORATE_UNAVAILABLE` if no majority is found within `timeoutMs`. */
export async function discoverAndConnect(
  options: FleetClientOptions,
  { awaitsReturn = false }: { readonly awaitsReturn?: boolean } = {},
): Promise<Client> {
  const { cluster = CLUSTER_ID, discover, size: _size, ...rest } = options
  checkDiscovery(options)
  const beside = ['replicas', 'clusterId'].find((name) => name in rest)
  if (beside !== undefined) throw invalid(`${beside} and discover exclude each other: leave one of them out`)
  const limits = resolveCore(pickCore(options))
  const { heartbeatMs, timeoutMs } = limits
  checkCertificates(rest.tls, ['ca'])
  const tls = askingFor(nameIn(discover), rest.tls)
  const config = {
    name: rest.id ?? randomName(),
    clusterId: cluster,
    links: linkOptionsOf({ ...rest, tls }, limits),
    silentMs: 10 * heartbeatMs,
    discover,
    heartbeatMs,
  }
  const find = async (signal?: AbortSignal): Promise<Discovered> => {
    const search = new PeerSearch(config)
    const machine = new ClientSearch({ heartbeatMs, timeoutMs }, performance.now())
    try {
      const result = await decided(() => {
        signal?.throwIfAborted()
        return machine.next(search.sighting(), { nowMs: performance.now(), quietMs: search.quietMs })
      })
      if (result instanceof QuorateError) throw result
      return result
    } finally {
      await search.close()
    }
  }
  const reported = await find()
  const client = await connect(
    { ...rest, ...(tls && { tls }), clusterId: cluster, replicas: reported.urls },
    reported,
    { awaitsReturn, bootstrapNumber: reported.bootstrapNumber },
  )
  // A failed search is ignored: calls report unreachable replicas anyway.
  void client.rediscoverWith((signal) => find(signal).catch(() => undefined), {
    everyMs: heartbeatMs,
    logger: rest.logger,
  })
  return client
}
