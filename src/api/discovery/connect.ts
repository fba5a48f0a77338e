/** Connects a client by discovery: finds the replicas first, and again whenever it has lost all of them. */
import { setTimeout as delay } from 'node:timers/promises'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { resolveCore } from '../../core/model/options/options.ts'
import { largestFirst, reasonsOf, refusalOfAll } from '../../core/reconfiguration/sighting.ts'
import { holderIds } from '../../core/reconfiguration/slot-choice.ts'
import { linkOptionsOf } from '../../runtime/membership/temporary-link.ts'
import { POLL_MS } from '../../runtime/system/until.ts'
import { askingFor, checkCertificates } from '../../runtime/transport/certificates.ts'
import { connect, type Client, type ClientOptions, type Discovered } from '../node/client.ts'
import { CLUSTER_ID, pickCore } from '../node/node-options.ts'
import { nameIn, type Discover } from './finder.ts'
import { checkDiscovery, randomName } from './fleet-options.ts'
import { PeerSearch } from './peer-search.ts'

/** The options of a client that discovers the replicas. */
export interface FleetClientOptions extends Omit<ClientOptions, 'replicas' | 'zone' | 'clusterId'> {
  /** The addresses of the processes, as for `openNode`. A function is called with an empty string. */
  readonly discover: Discover
  /** The name of the cluster. `quorate` by default. */
  readonly cluster?: string
  /** The `size` of the cluster. A client does not need it. */
  readonly size?: number
}

/** These options with a required cluster name and size. */
export interface FindOptions extends FleetClientOptions {
  readonly cluster: string
  readonly size: number
}

/** Heartbeats to wait for the other replicas once a majority is found. */
const GRACE_BEATS = 1

/** Throws what `connect` throws, and `QUORATE_UNAVAILABLE` if no majority is found within `timeoutMs`. */
export async function discoverAndConnect(
  options: FleetClientOptions,
  { awaitsReturn = false }: { readonly awaitsReturn?: boolean } = {},
): Promise<Client> {
  const { cluster = CLUSTER_ID, discover, size: _size, ...rest } = options
  checkDiscovery(options)
  const beside = ['replicas', 'zone', 'clusterId'].find((name) => name in rest)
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
    try {
      return await found(search, { heartbeatMs, timeoutMs, signal })
    } finally {
      await search.close()
    }
  }
  const reported = await find()
  const client = await connect(
    { ...rest, ...(tls && { tls }), clusterId: cluster, replicas: reported.urls },
    reported,
    { awaitsReturn, founding: reported.founding },
  )
  // A failed search is ignored: calls report unreachable replicas anyway.
  void client.rediscoverWith((signal) => find(signal).catch(() => undefined), heartbeatMs)
  return client
}

async function found(
  search: PeerSearch,
  about: { readonly heartbeatMs: number; readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
): Promise<Discovered> {
  const { heartbeatMs, timeoutMs, signal } = about
  const startedAtMs = performance.now()
  let enoughAtMs = Infinity
  for (;;) {
    const sighting = search.sighting()
    const nowMs = performance.now()
    const [cluster] = largestFirst(sighting.clusters.filter(({ layout }) => layout.fleet?.hasYielded !== true))
    const peers = { ...cluster?.reported, ...cluster?.answering }
    const ids = cluster === undefined ? [] : holderIds(cluster.layout)
    const count = ids.filter((id) => id in peers).length
    if (2 * count > ids.length) enoughAtMs = Math.min(enoughAtMs, nowMs)
    // The first answer may come from a stray cluster at a reused address.
    const isEarly = nowMs - startedAtMs < heartbeatMs / 2 && sighting.probes.some(({ answer }) => answer === 'silence')
    if (
      cluster !== undefined &&
      !isEarly &&
      (count === ids.length || nowMs - enoughAtMs >= GRACE_BEATS * heartbeatMs)
    ) {
      const { layout, founding } = cluster
      const [anywhere = ''] = Object.values(peers)
      // A replica that was not found gets any address. The others will report the right one.
      return { layout, founding, urls: { ...Object.fromEntries(ids.map((id) => [id, anywhere])), ...peers } }
    }
    const there = cluster === undefined ? 'no replica answers' : `${count} of ${ids.length} replicas were found`
    const why = [there, sighting.problem, reasonsOf(sighting.probes)].filter(Boolean).join('; ')
    const code = refusalOfAll(sighting, { heartbeatMs, nowMs })
    if (code !== undefined) throw new QuorateError(code, `all replicas refuse this client: ${why}`)
    if (nowMs - startedAtMs >= timeoutMs) {
      throw new QuorateError('QUORATE_UNAVAILABLE', `no majority was found within ${timeoutMs} ms: ${why}`, {
        retry: 'safe',
      })
    }
    await delay(POLL_MS, undefined, { signal })
  }
}
