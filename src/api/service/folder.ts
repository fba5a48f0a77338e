/**
 * One data folder for any number of processes on a machine, such as the workers of node:cluster.
 *
 * The process that holds the folder's lock runs its replica. The others are its clients, and one of them takes over when the lock
 * is released.
 */
import { constants, existsSync } from 'node:fs'
import { access, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { fromHere } from '../../runtime/mesh.ts'
import { lockDirectory, type DirectoryLock } from '../../runtime/storage/disk/directory-lock.ts'
import { unusable } from '../../runtime/storage/disk/level-directory.ts'
import { makeDirectory } from '../../runtime/system/make-directory.ts'
import { replaceFile } from '../../runtime/system/replace-file.ts'
import { log } from '../../runtime/telemetry/log.ts'
import { discoverAndConnect, type FleetClientOptions } from '../discovery/connect.ts'
import { JOIN_MS, type FleetOptions } from '../discovery/fleet-options.ts'
import { openAlone } from '../discovery/alone.ts'
import { joinCluster } from '../discovery/fleet-process.ts'
import type { Client } from '../node/client.ts'
import { pickCore } from '../node/node-options.ts'
import type { Node } from '../node/node.ts'
import type { NodeHost } from '../node/node-host.ts'
import { withoutUndefined } from './replica-settings.ts'
import path from 'node:path'
import { performance, sleep } from '../../runtime/system/timers.ts'

export interface FolderOptions extends Partial<FleetOptions> {
  readonly dataDir: string
  readonly onFatal: (error: QuorateError) => void
}

/** The content of `address.json`, which the process with the replica writes for the others. */
interface Address {
  readonly url: string
  readonly cluster?: string
  readonly size?: number
}

/** The interval at which the other processes try the lock. */
const POLL_MS = 100
const WARN_MS = 2_000

/** Creates the folder, with a `.gitignore`. Throws `QUORATE_STORAGE`. */
export async function prepareFolder(folder: string): Promise<void> {
  try {
    const isNew = await stat(folder).then(
      () => false,
      () => true,
    )
    await makeDirectory(folder)
    await access(folder, constants.R_OK | constants.W_OK | constants.X_OK)
    if (isNew) await writeFile(path.join(folder, '.gitignore'), '*\n')
  } catch (error) {
    throw new QuorateError('QUORATE_STORAGE', unusable(folder, error), { cause: error })
  }
}

/**
 * A folder has either the data of a store without an id, or a subfolder for each id. Throws if it is of the other kind, since it
 * would seem empty.
 */
export async function checkFolder(folder: string, id: string | undefined): Promise<void> {
  const names = await readdir(folder).catch((): string[] => [])
  const isNameless = names.includes('place.json')
  const named = isNameless
    ? []
    : names.filter((name) => !name.startsWith('replica') && existsSync(path.join(folder, name, 'CURRENT')))
  if (id === undefined ? named.length === 0 : !isNameless) return
  const has = id === undefined ? `replica ${named.join(', ')}: give that id` : 'a store without an id: leave the id out'
  throw invalid(`${folder} has the data of ${has}, or name another folder with QUORATE_DATA`)
}

/** `handOver` says how the replica closes. */
export async function openFolder(options: FolderOptions, handOver: NodeHost['handOver']): Promise<Node | Client> {
  const { dataDir, joinMs = JOIN_MS, signal } = options
  await prepareFolder(dataDir)
  let warnsAtMs = performance.now() + WARN_MS
  for (const endsAtMs = performance.now() + joinMs; ; await sleep(POLL_MS)) {
    if (signal?.aborted === true)
      throw new QuorateError('QUORATE_ABORTED', 'the signal was aborted before the store had opened')
    const lock = await lockDirectory(dataDir)
    if (lock !== undefined) return host(options, lock, handOver)
    const client = await follow(options)
    if (!(client instanceof QuorateError)) return standBy(client, options, handOver)
    if (performance.now() >= warnsAtMs) {
      warnsAtMs = Infinity
      log(options.logger, 'warn', `quorate: waiting for the process that has opened ${dataDir}: ${client.message}`)
    }
    if (client.code === 'QUORATE_UNAVAILABLE' && performance.now() < endsAtMs) continue
    const message = `another process has opened ${dataDir}, and this one cannot use its replica: ${client.message}`
    throw new QuorateError(client.code, message, { cause: client })
  }
}

async function host(options: FolderOptions, lock: DirectoryLock, handOver: NodeHost['handOver']): Promise<Node> {
  let released: Promise<void> | undefined
  const release = (): Promise<void> => (released ??= lock.release())
  let node: Node | undefined
  try {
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
      if (lock !== undefined) return host({ ...options, signal }, lock, handOver)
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

function fileIn(folder: string): string {
  return path.join(folder, 'address.json')
}

async function identityOf(folder: string): Promise<string> {
  const { dev, ino } = await stat(folder, { bigint: true })
  return `${dev}:${ino}`
}

/**
 * The file is only a hint, so an unreadable one is ignored. So is that in a copied folder, which points to the original's
 * replica.
 */
async function readAddress(folder: string): Promise<Address | undefined> {
  try {
    const address = JSON.parse(await readFile(fileIn(folder), 'utf8')) as Address & { readonly folder: string }
    return (address.url === '' || URL.canParse(address.url)) && address.folder === (await identityOf(folder))
      ? address
      : undefined
  } catch {
    return undefined
  }
}

async function writeAddress(folder: string, address: Address): Promise<void> {
  try {
    await replaceFile(fileIn(folder), `${JSON.stringify({ ...address, folder: await identityOf(folder) })}\n`)
  } catch (error) {
    throw new QuorateError('QUORATE_STORAGE', unusable(folder, error), { cause: error })
  }
}
