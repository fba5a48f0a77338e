/**
 * The options of a node, and their validation.
 */
import type { Server } from 'node:http'
import { invalid, type QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { checkId } from '../../core/model/membership/membership.ts'
import { CORE_FIELDS, checkFields, type CoreOptions } from '../../core/model/options/options.ts'
import type { FleetInputs } from '../../core/fleet/fleet-steward.ts'
import type { ClientAccess } from '../../runtime/access/client-table.ts'
import { checkDataDir } from '../../runtime/storage/disk/level-directory.ts'
import { checkLogger, type Logger } from '../../runtime/telemetry/log.ts'
import {
  addressProblem,
  checkAddresses,
  checkClusterId,
  checkListenAt,
  checkShared,
} from '../../runtime/transport/address.ts'
import { checkAdvertised } from '../../runtime/transport/advertised.ts'
import { checkCertificates, type Certificates } from '../../runtime/transport/certificates.ts'
import { checkSecret } from '../../runtime/transport/limits.ts'
import type { TransportLimits } from '../../runtime/transport/transport.ts'
import type { Peer } from './first-layout.ts'
import type { FormerReplica, OlderCopy } from '../../core/offers/earlier-data.ts'

export interface NodeOptions extends CoreOptions {
  /**
   * The name of this replica, which must be the same at every start. It can contain letters, digits, dots, dashes and
   * underscores. `openNode` needs either `id` or `discover`.
   */
  readonly id: string
  /**
   * A new name for this process, if it replaces a process that will not return. Start the new process without data and with
   * `advertise`. The other replicas then accept it, and refuse the earlier process from then on. Give the same name at every
   * later start. The `id` by default.
   */
  readonly process?: string | undefined
  /**
   * The address on which to listen for members and clients. 127.0.0.1 and a free port by default. A host other than loopback
   * needs a `secret`. Excludes `server`.
   */
  readonly listen?: { readonly host?: string | undefined; readonly port?: number | undefined } | undefined
  /**
   * An HTTP or HTTPS server of the application, for a node without a port of its own. None by default. Needs a `secret`, and
   * excludes `listen`.
   *
   * Members and clients connect to its `path`, such as `ws://host:port/quorate`. All other requests and WebSockets
   * still reach the application. A node with an `id` can be opened before the server listens. A node with `discover`
   * waits up to two seconds for the server to listen. Closing the node leaves the server running.
   */
  readonly server?: Server | undefined
  /** The path on the `server`. `/quorate` by default. Nodes that share a server need different paths. */
  readonly path?: string | undefined
  /**
   * The address at which members and clients reach this replica, such as `ws://10.0.0.4:7101`. Without it, they use the address
   * in their own configuration. None by default.
   *
   * With this option, the replica can restart at another address, and the other processes learn the new address by themselves. A
   * host other than loopback needs a `secret`.
   */
  readonly advertise?: string | undefined
  /**
   * The addresses of the other replicas, by id. Without `peers` or `join`, a new replica forms a cluster of one. If a peer
   * advertises another address, that address is tried first. None by default.
   *
   * The replicas of a new cluster must all list each other, with the same zones. If a node that already has data restarts with an
   * additional peer, that peer is added to the cluster. Start the new peer afterwards.
   */
  readonly peers?: Readonly<Record<string, Peer>> | undefined
  /**
   * The address of any member of a running cluster, or several. None by default. The replica then becomes a member, and
   * serves calls at once. It gets keys once `setMembers` has named it, which can happen before or after it starts. The
   * option needs `advertise`, or a port in `listen`.
   */
  readonly join?: string | readonly string[] | undefined
  /**
   * Whether this replica waits to be added to the running cluster of its `peers`, by `addMember` or `setMembers`. False by
   * default. Needs `advertise`.
   */
  readonly joins?: boolean | undefined
  /**
   * The directory in which the replica stores its data. `.quorate` by default. A replica with an `id` uses `.quorate/ID`. With `openNode`, a
   * replica whose addresses are all on loopback keeps its data in memory by default.
   */
  readonly dataDir?: string | undefined
  /** Whether the replica keeps its data only in memory, and so loses it when the process ends. Excludes `dataDir`. False by default. */
  readonly memory?: boolean | undefined
  /**
   * The size of the cache for recently used records of `dataDir`, in bytes. It must be at least 1 MiB. Reading a record that is
   * not in the cache blocks the process until the disk answers. Without a data directory, the option has no effect. 24 MiB by
   * default.
   */
  readonly cacheBytesMax?: number | undefined
  /**
   * The zone of this replica, for placement and for levels such as `local-quorum`. None by default. Zones have an
   * effect once every member has one.
   */
  readonly zone?: string | undefined
  /**
   * The secret that all members and clients share: at least 16 random characters. Without a secret, only loopback addresses are
   * allowed. None by default.
   *
   * With a list, the process uses the first secret and accepts all of them, so that you can rotate the secret one process at a
   * time.
   */
  readonly secret?: string | readonly string[] | undefined
  /**
   * Clients that have their own secret and rights. Give all nodes the same list. Without the list, every client uses the `secret`
   * and has full access. None by default.
   *
   * A listed client connects with its own secret, and never counts as a member. A call for which it has no right fails with
   * `QUORATE_FORBIDDEN`. The option needs a `secret`, and `setClients` replaces the list.
   */
  readonly clients?: readonly ClientAccess[] | undefined
  /**
   * Whether links are encrypted, with a key derived from the `secret`. Only links to other machines by default.
   *
   * `true` encrypts all links, and refuses processes that do not encrypt. `false` encrypts none.
   */
  readonly encrypt?: boolean | undefined
  /**
   * Certificates for connections over `wss://`. With `key` and `cert`, the node accepts only `wss://`, and `setSecureContext` can
   * replace the certificates later. Without certificates, `encrypt` decides which links are encrypted with the `secret`. None by
   * default.
   */
  readonly tls?: Certificates | undefined
  /** The name that separates clusters on the same machines. `quorate` by default. */
  readonly clusterId?: string | undefined
  /** The limits of the WebSocket links. */
  readonly transport?: { readonly [Name in keyof TransportLimits]?: number | undefined } | undefined
  /**
   * Receives a log line for events such as a lost majority, a full disk, or a replica that goes down or returns. Without a
   * logger, `open()` writes warnings and errors to stderr. None by default.
   */
  readonly logger?: Logger | undefined
  /**
   * Called once if the storage fails or quorate finds a bug in itself. The replica has then stopped for good, and the outcome of
   * calls in flight is unknown. Without this function, the error is an uncaught exception, which ends the process.
   *
   * It is also called if the other replicas refuse this process, because the process was replaced or another process runs under
   * its id. Without this function, a refusal is an uncaught exception with `open()`. With `openNode`, the replica stops, and only
   * logs the refusal or emits a process warning.
   *
   * With `discover`, a refused process joins again instead. The function is then called if the cluster stops in favour of another
   * cluster with the same name.
   */
  readonly onFatal?: ((error: QuorateError) => void) | undefined
}

export const NODE_FIELDS: readonly string[] = [
  'id',
  'process',
  'listen',
  'server',
  'path',
  'advertise',
  'peers',
  'join',
  'joins',
  'dataDir',
  'memory',
  'cacheBytesMax',
  'zone',
  'secret',
  'clients',
  'encrypt',
  'tls',
  'clusterId',
  'transport',
  'logger',
  'onFatal',
  ...CORE_FIELDS,
]

export const CLUSTER_ID = 'quorate'

/** The replica slot of a process that has not been given its id. */
export interface ReplicaSlot extends Pick<FleetInputs, 'bootstrapNumber' | 'silentMs' | 'presence'> {
  /** @internal Tells whether this process has run a replica of this cluster over the data with this incarnation. */
  readonly formerOf?: (incarnation: number) => FormerReplica | undefined
  /** @internal Is awaited before an older copy is set aside, and again once it is merged. */
  readonly noteOlderCopy?: (copy: OlderCopy) => Promise<void> | undefined
  /** @internal As in `MeshConfig`. */
  readonly onOtherData?: (url: string) => void
}

/** Throws `QUORATE_INVALID_OPTION` for invalid options. */
export function checkNode(options: NodeOptions): void {
  checkFields(options, NODE_FIELDS, 'a node')
  if ((options.id as unknown) === undefined) {
    throw invalid('id is missing: name this replica, give `discover`, or use `open()`, which needs neither')
  }
  checkLogger(options.logger)
  checkListenAt(options.listen)
  checkShared(options)
  checkCertificates(options.tls)
  if (options.server !== undefined && options.tls?.cert !== undefined) {
    throw invalid('tls.cert is for a port of the node; a `server` of the application has its own certificate')
  }
  checkAdvertised(options.advertise, options.secret)
  if (options.process !== undefined) checkId(options.process, 'the name of a process')
  if (options.peers !== undefined) checkAddresses(options.peers, 'peers')
  if (options.join !== undefined) checkJoin(options.join)
  if (options.clusterId !== undefined) checkClusterId(options.clusterId)
  checkSecret(options.secret)
  checkDataDir(options.dataDir)
  checkMemory(options)
  checkCacheBytes(options.cacheBytesMax)
  const { onFatal } = options
  if (onFatal !== undefined && typeof onFatal !== 'function') {
    throw invalid(`onFatal is ${shown(onFatal)}: give a function`)
  }
}

export function checkMemory({ memory, dataDir }: Pick<NodeOptions, 'memory' | 'dataDir'>): void {
  if (memory !== undefined && typeof memory !== 'boolean')
    throw invalid(`memory is ${shown(memory)}: use true or false`)
  if (memory === true && dataDir !== undefined)
    throw invalid('memory (QUORATE_MEMORY) takes no dataDir (QUORATE_DATA): leave one of them out')
}

/** A smaller cache would start a checkpoint after every few writes. */
const CACHE_BYTES_MIN = 1024 * 1024

function checkCacheBytes(bytes: unknown): void {
  if (bytes === undefined || (Number.isSafeInteger(bytes) && (bytes as number) >= CACHE_BYTES_MIN)) return
  throw invalid(`cacheBytesMax is ${shown(bytes)}: give a whole number of bytes, at least ${CACHE_BYTES_MIN}`)
}

function checkJoin(join: unknown): void {
  const urls: readonly unknown[] = [join].flat()
  const problem =
    urls.length === 0 ? 'is empty' : urls.map((url) => addressProblem(url)).find((one) => one !== undefined)
  if (problem !== undefined) throw invalid(`join ${problem}`)
}

/** Picks the core's options from those of a node or client. */
export function pickCore(options: CoreOptions): CoreOptions {
  const core = CORE_FIELDS.map((name) => [name, options[name as keyof CoreOptions]] as const)
  return Object.fromEntries(core.filter(([, value]) => value !== undefined))
}
