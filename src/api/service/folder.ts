/**
 * One data folder for any number of processes on a machine, such as the workers of node:cluster.
 *
 * The process that holds the folder's lock runs its replica. The others are its clients, and one of them takes over when the lock
 * is released. A lone store that has been given no secret uses the one in its folder.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { fromHere } from '../../runtime/mesh.ts'
import { lockDirectory, type DirectoryLock } from '../../runtime/storage/disk/directory-lock.ts'
import { log } from '../../runtime/telemetry/log.ts'
import { discoverAndConnect, type FleetClientOptions } from '../discovery/connect.ts'
import { JOIN_MS, type FleetOptions } from '../discovery/fleet-options.ts'
import { openAlone } from '../discovery/alone.ts'
import { drawsSecret } from '../discovery/loopback.ts'
import { joinCluster } from '../discovery/fleet-process.ts'
import type { Client } from '../node/client.ts'
import { pickCore } from '../node/node-options.ts'
import type { Node } from '../node/node.ts'
import type { NodeHost } from '../node/node-host.ts'
import { prepareFolder } from '../node/default-folder.ts'
import { drawSecret, readAddress, readSecret, writeAddress } from './folder-access.ts'
import { withoutUndefined } from './replica-settings.ts'
import { performance, sleep } from '../../runtime/system/timers.ts'

export interface FolderOptions extends Partial<FleetOptions> {
  readonly dataDir: string
  readonly onFatal: (error: QuorateError) => void
}

/** The interval at which the other processes try the lock. */
const POLL_MS = 100
const WARN_MS = 2_000

/** `handOver` says how the replica closes. */
export async function openFolder(options: FolderOptions, handOver: NodeHost['handOver']): Promise<Node | Client> {
  const { dataDir, joinMs = JOIN_MS, signal } = options
  await prepareFolder(dataDir)
  let warnsAtMs = performance.now() + WARN_MS
  for (const endsAtMs = performance.now() + joinMs; ; await sleep(POLL_MS)) {
    if (signal?.aborted === true)
      throw new QuorateError('QUORATE_ABORTED', 'the signal was aborted before the store had opened')
    const lock = await lockDirectory(dataDir)
    if (lock !== undefined) return host(() => withSecret(options, drawSecret), lock, handOver)
    const admitted = await withSecret(options, readSecret)
    const client = await follow(admitted)
    if (!(client instanceof QuorateError)) return standBy(client, admitted, handOver)
    // The other process may have drawn the secret in the meantime.
    if (admitted.secret !== (await withSecret(options, readSecret)).secret) continue
    if (performance.now() >= warnsAtMs) {
      warnsAtMs = Infinity
      log(options.logger, 'warn', `quorate: waiting for the process that has opened ${dataDir}: ${client.message}`)
    }
    if (client.code === 'QUORATE_UNAVAILABLE' && performance.now() < endsAtMs) continue
    const message = `another process has opened ${dataDir}, and this one cannot use its replica: ${client.message}`
    throw new QuorateError(client.code, message, { cause: client })
  }
}

async function withSecret(
  options: FolderOptions,
  secretIn: (folder: string) => Promise<string | undefined>,
): Promise<FolderOptions> {
  if (options.discover !== undefined || !drawsSecret(options)) return options
  return { ...options, secret: await secretIn(options.dataDir) }
}

async function host(
  optionsOf: () => FolderOptions | Promise<FolderOptions>,
  lock: DirectoryLock,
  handOver: NodeHost['handOver'],
): Promise<Node> {
  let released: Promise<void> | undefined
  const release = (): Promise<void> => (released ??= lock.release())
  let node: Node | undefined
  try {
    const options = await optionsOf()
    const { discover, cluster, size, dataDir } = options
    const store = discover === undefined ? await openAtLastPort(options) : await joinCluster({ ...options, discover })
    node = store
    store.closeHooks.onClosed.push(release)
    await writeAddress(dataDir, { ...withoutUndefined({ cluster, size }), url: fromHere(store.url) })
    store.host.handOver = handOver
    return store
  } catch (error) {
    await node?.close()
    await release()
    throw error
  }
}

/** Reuses the last port, so that clients only have to redial. */
async function openAtLastPort(options: FolderOptions): Promise<Node> {
  const last = options.listen === undefined ? await readAddress(options.dataDir) : undefined
  if (last === undefined || last.url === '') return openAlone(options)
  return openAlone({ ...options, listen: { port: Number(new URL(last.url).port) } }).catch((error: unknown) => {
    const { syscall } = (errorFrom(error).cause ?? {}) as NodeJS.ErrnoException
    if (syscall !== 'listen') throw error
    return openAlone(options)
  })
}

/** Connects as a client. Returns the error if the replica is unreachable. */
async function follow(options: FolderOptions): Promise<Client | QuorateError> {
  const { dataDir, discover, secret, encrypt, tls, transport, zone } = options
  // A handover of the only replica to another process is not worth a log line.
  const logger = discover === undefined ? undefined : options.logger
  const address = await readAddress(dataDir)
  if (address === undefined) return new QuorateError('QUORATE_UNAVAILABLE', 'it has not started yet')
  const meant = withoutUndefined({ cluster: address.cluster, size: address.size })
  const atAddress = async (): Promise<readonly string[]> => [(await readAddress(dataDir))?.url ?? address.url]
  const client: FleetClientOptions = {
    ...meant,
    ...pickCore(options),
    ...withoutUndefined({ secret, encrypt, logger, zone, tls: tls?.ca === undefined ? undefined : { ca: tls.ca } }),
    // Certificates are issued for the name in `discover`. A process that it does not list has no address.
    discover: !address.url.startsWith('ws:') ? (discover ?? atAddress) : atAddress,
    transport: { backoffMsMin: POLL_MS / 4, backoffMsMax: POLL_MS, ...transport },
  }
  return discoverAndConnect(client, { awaitsReturn: true }).catch((error: unknown) => {
    if (error instanceof QuorateError) return error
    throw error
  })
}

function standBy(store: Client, options: FolderOptions, handOver: NodeHost['handOver']): Client {
  const stop = new AbortController()
  const { signal } = stop
  const hosting = (async (): Promise<Node | undefined> => {
    while (await sleep(POLL_MS, true, { signal, ref: false }).catch(() => false)) {
      const lock = await lockDirectory(options.dataDir)
      if (lock !== undefined) return host(() => ({ ...options, signal }), lock, handOver)
    }
    return undefined
  })().catch((error: unknown) => {
    const { message } = errorFrom(error)
    const fatal = error instanceof QuorateError ? error : new QuorateError('QUORATE_STORAGE', message, { cause: error })
    if (!signal.aborted) options.onFatal(fatal)
    return undefined
  })
  store.closeHooks.onClosing.push(() => stop.abort())
  store.closeHooks.onClosed.push(async () => (await hosting)?.close())
  return store
}
