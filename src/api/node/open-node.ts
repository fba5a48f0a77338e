/**
 * Opens a node that has an id: opens its storage, determines its layout and identity, listens, and dials the other members.
 */
import { QuorateError, invalid } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { indexOf, membershipFor } from '../../core/model/membership/membership.ts'
import { ProcessReplacements, readReplacements } from '../../core/model/membership/process-replacements.ts'
import { resolveCore, type ResolvedCore } from '../../core/model/options/options.ts'
import { GROWTH_MS, hasChanged, ownCluster, type ReportedLayout } from '../../core/reconfiguration/entry.ts'
import { ClientTable } from '../../runtime/access/client-table.ts'
import { askForLayout, askMembers, rejectionOf, type LayoutQueryPlan } from '../../runtime/membership/layout-query.ts'
import { FIRST_START_BEATS } from '../../runtime/membership/removed-founders.ts'
import { replacementsFor } from '../../runtime/membership/take-over.ts'
import { randomId, linkOptionsOf, type LinkOptions } from '../../runtime/membership/temporary-link.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import type { LinkFaults } from '../../runtime/transport/faults.ts'
import type { LinkIdentity, Network } from '../../runtime/transport/transport.ts'
import { assumedLayout, firstLayoutOf, memberOf, newPeers, urlOf, urlsOf, type QueryIdentity } from './first-layout.ts'
import { NodeHost, openStorage, type HostMode, type Identified } from './node-host.ts'
import { warn } from './notices.ts'
import { CLUSTER_ID, checkNode, pickCore, type NodeOptions, type ReplicaSlot } from './node-options.ts'
import { Node } from './node.ts'
import { setTimeout } from '../../runtime/system/timers.ts'

/** Internal settings for discovery and tests. */
interface HostSettings {
  /** WebSockets by default. Another network defines the meaning of `listen` and of the peers' addresses. */
  readonly network?: Network | undefined
  /** `named` by default. */
  readonly mode?: HostMode
  /** The layout and addresses, if members have already reported them. */
  readonly reported?: ReportedLayout | undefined
  /** As in `WiringConfig`. */
  readonly standsForFleet?: boolean
}

/** Opens a node that has an id, and connects it to its peers. */
export async function openNamed(given: NodeOptions, hosting: HostSettings = {}): Promise<NodeHost> {
  checkNode(given)
  const options = withAdvertise(given)
  const { network, reported } = hosting
  const host = await startHost(options, { ...hosting, meets: true })
  const limits = resolveCore(pickCore(options))
  const { layout } = host.wiring.membership
  const mayBootstrap = !host.isBound && reported === undefined && layout.number === 0 && layout.members.length > 1
  try {
    host.dial()
    const waitMs = mayBootstrap ? FIRST_START_BEATS * limits.heartbeatMs : 0
    const failure = await host.meet(waitMs).catch(errorFrom)
    const asking = (): LayoutQueryPlan => ({
      ...queryIdentityOf(options, linkOptionsOf({ ...options, network }, limits)),
      urls: Object.values(urlsOf(options.peers ?? {})),
    })
    const other =
      mayBootstrap && host.isRefused ? await askMembers(asking(), ownCluster(options.id, layout)) : undefined
    if (other !== undefined && !(other instanceof QuorateError)) {
      await host.close()
      return await openNamed(options, { ...hosting, reported: other })
    }
    if (failure !== undefined) throw failure
    if (host.isBound && host.mode.kind === 'named') await addMissingPeers(host, options)
    return host
  } catch (error) {
    await host.close()
    throw error
  }
}

/** A replica that joins has to advertise an address. A fixed `listen` address will do. */
function withAdvertise(options: NodeOptions): NodeOptions {
  const { join, advertise, listen, tls } = options
  const { host = '127.0.0.1', port = 0 } = listen ?? {}
  if (join === undefined || advertise !== undefined || port === 0 || host === '0.0.0.0' || host === '::') return options
  return {
    ...options,
    advertise: `${tls?.cert === undefined ? 'ws' : 'wss'}://${host.includes(':') ? `[${host}]` : host}:${port}`,
  }
}

/**
 * Adds the `peers` that are not members yet. Waits for that only if no other member has to agree. Peers that start at the same
 * time may briefly answer as a new cluster (`ownCluster`).
 */
async function addMissingPeers(host: NodeHost, options: NodeOptions): Promise<void> {
  const { layout } = host.wiring.membership
  const coming = newPeers(options, layout)
  const adding = (async (): Promise<void> => {
    for (const [id, peer] of coming) {
      const { zone } = memberOf(id, peer)
      await host.wiring.changes.add(id, { url: urlOf(peer), ...(zone !== '' && { zone }) }, { probesAddress: false })
    }
  })().catch((error: unknown) => warn(error as QuorateError, options))
  const warnIfApart = (): void => {
    if (!host.isRefused) return
    warn(
      invalid(
        `peers of ${options.id} were started before it, as a cluster of their own: start them again without data`,
      ),
      options,
    )
  }
  if (coming.length > 0) setTimeout(warnIfApart, 2 * GROWTH_MS).unref()
  if (layout.now.holders.length === 1) await adding
}

function queryIdentityOf({ id, clusterId = CLUSTER_ID }: NodeOptions, links: LinkOptions): QueryIdentity {
  return { identity: { clusterId, id, incarnation: randomId() }, links }
}

/** Opens a node that listens but does not dial yet. `faults` are injected into everything that it sends. */
export async function prepareNode(options: NodeOptions, faults?: LinkFaults, network?: Network): Promise<Node> {
  return Node.over(await startHost(options, { faults, network, meets: false }))
}

/** As `prepareNode`, for a program whose maps may count on the members and zones of a larger fleet. */
export async function prepareStandIn(options: NodeOptions): Promise<Node> {
  return Node.over(await startHost(options, { meets: false, standsForFleet: true }))
}

async function startHost(
  options: NodeOptions,
  settings: HostSettings & { readonly faults?: LinkFaults | undefined; readonly meets: boolean },
): Promise<NodeHost> {
  const { mode = { kind: 'named' }, reported, network, faults, meets, standsForFleet } = settings
  const limits = resolveCore(pickCore(options))
  assumedLayout(options)
  const clients = clientsOf(options)
  const storage = await openStorage(options)
  let host: NodeHost | undefined
  try {
    const links = linkOptionsOf({ ...options, network, faults }, limits)
    const asking = queryIdentityOf(options, links)
    const known = await identityOf(options, { storage, limits, asking, slot: mode.slot, reported })
    host = new NodeHost({ ...known, mode, options, links, limits, storage, clients, standsForFleet })
    await host.start({ meets })
    return host
  } catch (error) {
    await (host ?? storage).close()
    throw error
  }
}

/** Opens a node that serves calls as a client, until `attachReplica` gives it a replica. */
export async function openWithoutReplica(
  options: NodeOptions,
  { mode, reported }: { mode: Extract<HostMode, { kind: 'fleet' }>; reported: ReportedLayout },
): Promise<NodeHost> {
  const { slot } = mode
  const { id, clusterId = CLUSTER_ID } = options
  const limits = resolveCore(pickCore(options))
  const membership = membershipFor(reported.layout)
  const numbered = slot.bootstrapNumber === 0 ? {} : { bootstrapNumber: slot.bootstrapNumber }
  const identity = {
    clusterId,
    id,
    role: 'client',
    incarnation: randomId(),
    epoch: membership.epoch,
    ...numbered,
  } as const
  const parts = {
    identity,
    membership,
    limits,
    links: linkOptionsOf(options, limits),
    clients: clientsOf(options),
  }
  const host = new NodeHost({ ...parts, mode, options, urls: reported.urls, storage: undefined })
  await host.start({ meets: false })
  host.dial()
  return host
}

/** Gives a node without a replica the one that these options describe. Throws as `openNamed` does. */
export async function attachReplica(
  host: NodeHost,
  options: NodeOptions,
  { reported, network }: HostSettings,
): Promise<void> {
  const { wiring } = host
  const { slot } = host.mode
  const checkOpen = (): void => {
    if (host.hasReached('leaving')) throw new QuorateError('QUORATE_CLOSED', 'the store is closing', { retry: 'safe' })
  }
  const storage = await openStorage(options)
  try {
    const asking = { ...queryIdentityOf(options, wiring.mesh.links), checkOpen }
    const known = await identityOf(options, { storage, limits: wiring.limits, asking, slot, reported })
    checkOpen()
    host.attach(options, known, storage)
  } catch (error) {
    await storage.close()
    throw error
  }
  await host.listen(network)
}

function clientsOf({ clients, secret }: NodeOptions): ClientTable | undefined {
  return clients === undefined ? undefined : new ClientTable(clients, secret)
}

interface IdentityParts {
  readonly storage: Storage
  readonly limits: ResolvedCore
  readonly asking: QueryIdentity
  readonly slot: ReplicaSlot | undefined
  readonly reported: ReportedLayout | undefined
}

/** Determines the identity of this process. A new or replacing process asks the members first. */
async function identityOf(options: NodeOptions, around: IdentityParts): Promise<Identified> {
  const { storage, limits, asking, slot, reported } = around
  const { id, clusterId = CLUSTER_ID, process = id, advertise: url } = options
  const { layout, urls } = await firstLayoutOf(options, {
    own: storage.own(),
    reported,
    asking,
    hasDrawnId: slot !== undefined,
  })
  const membership = membershipFor(layout)
  const { incarnation } = storage.identity
  const bootstrapNumber = slot?.bootstrapNumber ?? 0
  const first: LinkIdentity = {
    clusterId,
    id,
    role: 'node',
    incarnation,
    epoch: membership.epoch,
    ...(bootstrapNumber !== 0 && { bootstrapNumber }),
  }
  const { [id]: _own, ...peers } = urls
  const plan = {
    links: asking.links,
    checkOpen: asking.checkOpen,
    identity: first,
    membership,
    process,
    url,
    peers,
    heartbeatMs: limits.heartbeatMs,
  }
  const replacements = await replacementsFor(storage, plan).catch(async (error: unknown) => {
    const isOutdated = reported === undefined && rejectionOf(error) === 'other-members'
    const later = isOutdated ? await askForLayout({ ...asking, urls: Object.values(peers) }) : undefined
    if (later instanceof QuorateError) throw later
    if (later === undefined || !hasChanged(later)) throw error
    return later
  })
  if ('layout' in replacements) return identityOf(options, { ...around, reported: replacements })
  const known = new ProcessReplacements(membership, [...readReplacements(storage.own()), ...replacements])
  const replacementNumber = known.numberOf(indexOf(membership, id))
  return { identity: replacementNumber === 0 ? first : { ...first, replacementNumber }, replacements, membership, urls }
}
