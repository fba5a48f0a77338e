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
import { warnOfShortSecret } from '../../runtime/access/short-secret.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { askForLayout, rejectionOf, type LayoutQueryPlan } from '../../runtime/membership/layout-query.ts'
import { FIRST_START_BEATS } from '../../runtime/membership/removed-founders.ts'
import { replacementsFor } from '../../runtime/membership/take-over.ts'
import { randomId, linkOptionsOf, type LinkOptions } from '../../runtime/membership/temporary-link.ts'
import type { Mesh } from '../../runtime/mesh.ts'
import { fileSystem } from '../../runtime/storage/disk/file-system.ts'
import { MemoryStorage } from '../../runtime/storage/memory/memory-storage.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import { reportUncaught } from '../../runtime/system/uncaught-errors.ts'
import { log } from '../../runtime/telemetry/log.ts'
import { PATH } from '../../runtime/transport/address.ts'
import type { LinkFaults } from '../../runtime/transport/faults.ts'
import type { LinkIdentity, Network } from '../../runtime/transport/transport.ts'
import { assumedLayout, firstLayoutOf, memberOf, newPeers, urlOf, urlsOf, type QueryIdentity } from './first-layout.ts'
import { warn, type Reopened } from './lifecycle.ts'
import { CLUSTER_ID, checkNode, pickCore, type NodeOptions, type ReplicaSlot } from './node-options.ts'
import { Node } from './node.ts'
import { Wiring, type WiringConfig } from './wiring.ts'

/** Internal settings for discovery and tests. */
interface HostSettings {
  /** WebSockets by default. Another network defines the meaning of `listen` and of the peers' addresses. */
  readonly network?: Network | undefined
  readonly slot?: ReplicaSlot | undefined
  /** The layout and addresses, if members have already reported them. */
  readonly reported?: ReportedLayout | undefined
}

/** Opens a node that has an id, and connects it to its peers. */
export async function openNamed(given: NodeOptions, hosting: HostSettings = {}): Promise<Node> {
  checkNode(given)
  const options = withAdvertise(given)
  const { network, slot, reported } = hosting
  const node = await prepareNode(options, undefined, network, { slot, reported })
  const limits = resolveCore(pickCore(options))
  const { layout } = node.membership
  const mayBootstrap = !node.isBound && reported === undefined && layout.number === 0 && layout.members.length > 1
  try {
    node.dialPeers({})
    const waitMs = mayBootstrap ? FIRST_START_BEATS * limits.heartbeatMs : 0
    const failure = await node.meet(waitMs).catch(errorFrom)
    const asking = (): LayoutQueryPlan => ({
      ...queryIdentityOf(options, linkOptionsOf({ ...options, network }, limits)),
      urls: Object.values(urlsOf(options.peers ?? {})),
    })
    const other =
      mayBootstrap && node.isRefused ? await askForLayout(asking(), ownCluster(options.id, layout)) : undefined
    if (other !== undefined) {
      await node.close()
      return await openNamed(options, { ...hosting, reported: other })
    }
    if (failure !== undefined) throw failure
    if (node.isBound && slot === undefined) await addMissingPeers(node, options)
    return node
  } catch (error) {
    await node.close()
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
async function addMissingPeers(node: Node, options: NodeOptions): Promise<void> {
  const { layout } = node.membership
  const coming = newPeers(options, layout)
  const adding = (async (): Promise<void> => {
    for (const [id, peer] of coming) {
      const { zone } = memberOf(id, peer)
      await node.memberChanges.add(id, { url: urlOf(peer), ...(zone !== '' && { zone }) }, { probesAddress: false })
    }
  })().catch((error: unknown) => warn(error as QuorateError, options))
  const warnIfApart = (): void => {
    if (!node.isRefused) return
    warn(
      invalid(`peers of ${node.id} were started before it, as a cluster of their own: start them again without data`),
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
export async function prepareNode(
  options: NodeOptions,
  faults?: LinkFaults,
  network?: Network,
  { slot, reported }: Omit<HostSettings, 'network'> = {},
): Promise<Node> {
  const limits = resolveCore(pickCore(options))
  assumedLayout(options)
  const clients = clientsOf(options)
  const storage = await openStorage(options)
  let node: Node | undefined
  try {
    const links = linkOptionsOf({ ...options, network, faults }, limits)
    const known = await identityOf(options, {
      storage,
      limits,
      asking: queryIdentityOf(options, links),
      slot,
      reported,
    })
    node = assemble(options, { ...known, links, limits, storage, clients, slot })
    await node.wiring.mesh.listen(listenAddressOf(options))
    return node
  } catch (error) {
    await (node ?? storage).close()
    throw error
  }
}

/** Opens a node that serves calls as a client, until `attachReplica` gives it a replica. */
export function openWithoutReplica(
  options: NodeOptions,
  hosting: { slot: ReplicaSlot; reported: ReportedLayout },
): Node {
  const { slot, reported } = hosting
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
    slot,
    links: linkOptionsOf(options, limits),
    clients: clientsOf(options),
  }
  const node = assemble(options, { ...parts, urls: reported.urls, storage: undefined })
  node.dialPeers({})
  return node
}

/** Gives a node without a replica the one that these options describe. Throws as `openNamed` does. */
export async function attachReplica(
  node: Node,
  options: NodeOptions,
  { slot, reported, network }: HostSettings,
): Promise<void> {
  const { wiring, lifecycle } = node
  const checkOpen = (): void => {
    if (lifecycle.isClosing || lifecycle.isDraining)
      throw new QuorateError('QUORATE_CLOSED', 'the store is closing', { retry: 'safe' })
  }
  const storage = await openStorage(options)
  try {
    const asking = { ...queryIdentityOf(options, wiring.mesh.links), checkOpen }
    const { urls, ...known } = await identityOf(options, { storage, limits: wiring.limits, asking, slot, reported })
    checkOpen()
    wiring.attach({ ...known, advertise: options.advertise }, storage)
    lifecycle.attached(storage, (before) => reopen(options, before))
    wiring.mesh.dialAll(urls)
  } catch (error) {
    await storage.close()
    throw error
  }
  await wiring.mesh.listen(listenAddressOf(options), network)
}

function clientsOf({ clients, secret }: NodeOptions): ClientTable | undefined {
  const table = clients === undefined ? undefined : new ClientTable(clients, secret)
  warnOfShortSecret(secret)
  return table
}

function assemble(
  options: NodeOptions,
  { urls, ...parts }: Identified & Pick<WiringConfig, 'links' | 'limits' | 'storage' | 'clients' | 'slot'>,
): Node {
  const { zone = '', advertise, logger } = options
  // The first tick runs inside the wiring's constructor.
  const made: { node?: Node } = {}
  const onFatal = (error: QuorateError): void => {
    const { node } = made
    // Close at once: `open()` overrides `close` to hand over first.
    if (node !== undefined) Node.prototype.close.call(node).catch(() => {})
    reportFatal({ ...options, id: node?.id ?? options.id }, error)
  }
  const onRefused = (error: QuorateError | undefined): void => {
    if (error === undefined) return
    if (options.onFatal === undefined) warn(error, options)
    else onFatal(error)
  }
  const wiring = new Wiring({
    ...parts,
    dataDir: options.dataDir,
    advertise,
    logger,
    zone,
    onFatal,
    onOlderCopy: () => void made.node?.beginAnew().catch((error: unknown) => onFatal(cannotSetAside(error))),
    onIdInUse: (member) => onRefused(made.node?.refusedBy(member)),
    onReplaced: (successor) => onRefused(made.node?.replacedBy(successor)),
    onRemoved: () => onRefused(made.node?.removed()),
  })
  const { storage, slot } = parts
  made.node = new Node({ urls, wiring, storage, reopen: (before) => reopen(options, before), slot, logger, onFatal })
  return made.node
}

async function reopen(options: NodeOptions, before: Storage): Promise<Reopened> {
  const { disk = fileSystem } = currentSystem()
  await before.close()
  const directory = options.dataDir === undefined ? undefined : await disk.setAside(options.dataDir)
  return { storage: await openStorage(options), directory }
}

function reportFatal({ id, onFatal = reportUncaught, logger }: NodeOptions, error: QuorateError): void {
  log(logger, 'error', `quorate ${id}: ${error.message}`)
  try {
    onFatal(error)
  } catch (thrown) {
    reportUncaught(thrown)
  }
}

function listenAddressOf({ server, path = PATH, listen = {} }: NodeOptions): Parameters<Mesh['listen']>[0] {
  const { host = '127.0.0.1', port = 0 } = listen
  return { host, port, shared: server && { server, path } }
}

interface IdentityParts {
  readonly storage: Storage
  readonly limits: ResolvedCore
  readonly asking: QueryIdentity
  readonly slot: ReplicaSlot | undefined
  readonly reported: ReportedLayout | undefined
}

type Identified = Pick<WiringConfig, 'identity' | 'replacements' | 'membership'> & Pick<ReportedLayout, 'urls'>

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
    if (later === undefined || !hasChanged(later)) throw error
    return later
  })
  if ('layout' in replacements) return identityOf(options, { ...around, reported: replacements })
  const known = new ProcessReplacements(membership, [...readReplacements(storage.own()), ...replacements])
  const replacementNumber = known.numberOf(indexOf(membership, id))
  return { identity: replacementNumber === 0 ? first : { ...first, replacementNumber }, replacements, membership, urls }
}

async function openStorage(options: NodeOptions): Promise<Storage> {
  const { disk = fileSystem } = currentSystem()
  const { id: replicaId, clusterId = CLUSTER_ID, dataDir, cacheBytesMax } = options
  if (dataDir === undefined) return new MemoryStorage({ identity: { clusterId, replicaId, incarnation: randomId() } })
  return disk.open({ directory: dataDir, clusterId, replicaId, randomIdentity: randomId, cacheBytesMax })
}

function cannotSetAside(cause: unknown): QuorateError {
  const why = errorFrom(cause).message
  const message = `the data of this replica is an older copy and cannot be moved away, so the replica stops: ${why}`
  return new QuorateError('QUORATE_STORAGE', message, { cause })
}
