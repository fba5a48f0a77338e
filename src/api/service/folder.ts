/**
 * One data folder for any number of processes of a machine, such as the workers of node:cluster.
 *
 * The process that has the folder's lock runs its replica. The others are clients of it, and one of them runs it when the lock is free.
 */
import { constants } from 'node:fs'
import { access, readFile, rename, stat, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { lockDirectory, type DirectoryLock } from '../../runtime/storage/disk/directory-lock.ts'
import { unusable } from '../../runtime/storage/disk/level-directory.ts'
import { makeDirectory } from '../../runtime/system/make-directory.ts'
import { connectFound, type FleetClientOptions } from '../discovery/connect.ts'
import { JOIN_MS, joinCluster, openAlone, type FleetOptions } from '../discovery/join.ts'
import type { Client } from '../node/client.ts'
import { pickCore, type Node } from '../node/node.ts'
import type { Store } from '../node/store.ts'
import { fromHere } from '../node/wiring.ts'
import { withoutUndefined } from './replica-settings.ts'

export interface FolderOptions extends Partial<FleetOptions> {
  readonly dataDir: string
  readonly onFatal: (error: QuorateError) => void
}

/** A store, and what ends this process's part in it. */
export interface OpenStore {
  readonly store: Store
  readonly end: () => Promise<void>
}

/** What the process with the replica tells the others, in `address.json`. */
interface Address {
  readonly url: string
  readonly cluster?: string
  readonly size?: number
}

/** How often the others try the lock. */
const LOOK_MS = 100

/** Makes the folder, which git then ignores. Throws `QUORATE_STORAGE`. */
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

/** `leave` closes the replica. */
export async function openFolder(options: FolderOptions, leave: (node: Node) => Promise<void>): Promise<OpenStore> {
  const { dataDir, joinMs = JOIN_MS, signal } = options
  await prepareFolder(dataDir)
  for (const endsAtMs = performance.now() + joinMs; ; await delay(LOOK_MS)) {
    if (signal?.aborted === true) throw new QuorateError('QUORATE_ABORTED', 'the process was told not to open')
    const lock = await lockDirectory(dataDir)
    if (lock !== undefined) return host(options, lock, leave)
    const client = await follow(options)
    if (!(client instanceof QuorateError)) return standBy(client, options, leave)
    if (client.code === 'QUORATE_UNAVAILABLE' && performance.now() < endsAtMs) continue
    const message = `another process has opened ${dataDir}, and this one cannot use its replica: ${client.message}`
    throw new QuorateError(client.code, message, { cause: client })
  }
}

async function host(
  options: FolderOptions,
  lock: DirectoryLock,
  leave: (node: Node) => Promise<void>,
): Promise<OpenStore> {
  const leaveAndRelease = async (store: Node): Promise<void> => {
    try {
      await leave(store)
    } finally {
      await lock.release()
    }
  }
  let node: Node | undefined
  try {
    const { discover, cluster, size, dataDir } = options
    const store = discover === undefined ? await atLastPort(options) : await joinCluster({ ...options, discover })
    node = store
    await writeAddress(dataDir, { ...withoutUndefined({ cluster, size }), url: fromHere(store.url) })
    return { store, end: () => leaveAndRelease(store) }
  } catch (error) {
    await node?.close()
    await lock.release()
    throw error
  }
}

/** Clients of the replica then only have to dial again. */
async function atLastPort(options: FolderOptions): Promise<Node> {
  const last = options.listen === undefined ? await readAddress(options.dataDir) : undefined
  if (last === undefined) return openAlone(options)
  return openAlone({ ...options, listen: { port: Number(new URL(last.url).port) } }).catch((error: unknown) => {
    const { syscall } = (errorFrom(error).cause ?? {}) as NodeJS.ErrnoException
    if (syscall !== 'listen') throw error
    return openAlone(options)
  })
}

/** Gives the error if the replica cannot be reached. */
async function follow(options: FolderOptions): Promise<Client | QuorateError> {
  const { dataDir, discover, secret, encrypt, tls, transport } = options
  // That the only replica passes to another process is no event.
  const logger = discover === undefined ? undefined : options.logger
  const address = await readAddress(dataDir)
  if (address === undefined) return new QuorateError('QUORATE_UNAVAILABLE', 'it has not started yet')
  const { url: _, ...meant } = address
  const client: FleetClientOptions = {
    ...meant,
    ...pickCore(options),
    ...withoutUndefined({ secret, encrypt, logger, tls: tls?.ca === undefined ? undefined : { ca: tls.ca } }),
    discover: discover ?? (async () => [(await readAddress(dataDir))?.url ?? address.url]),
    transport: { backoffMsMin: LOOK_MS / 4, backoffMsMax: LOOK_MS, ...transport },
  }
  return connectFound(client, { awaitsReturn: true }).catch((error: unknown) => {
    if (error instanceof QuorateError) return error
    throw error
  })
}

function standBy(store: Client, options: FolderOptions, leave: (node: Node) => Promise<void>): OpenStore {
  const stop = new AbortController()
  const { signal } = stop
  const hosting = (async (): Promise<OpenStore | undefined> => {
    while (await delay(LOOK_MS, true, { signal, ref: false }).catch(() => false)) {
      const lock = await lockDirectory(options.dataDir)
      if (lock !== undefined) return host({ ...options, signal }, lock, leave)
    }
    return undefined
  })().catch((error: unknown) => {
    const { message } = errorFrom(error)
    const fatal = error instanceof QuorateError ? error : new QuorateError('QUORATE_STORAGE', message, { cause: error })
    if (!signal.aborted) options.onFatal(fatal)
    return undefined
  })
  const end = async (): Promise<void> => {
    stop.abort()
    await closeClient()
    await (await hosting)?.end()
  }
  const closeClient = store.close.bind(store)
  return { store, end }
}

function fileIn(folder: string): string {
  return path.join(folder, 'address.json')
}

/** The file is only a hint, so one that cannot be read is none. */
async function readAddress(folder: string): Promise<Address | undefined> {
  try {
    const address = JSON.parse(await readFile(fileIn(folder), 'utf8')) as Address
    return URL.canParse(address.url) ? address : undefined
  } catch {
    return undefined
  }
}

async function writeAddress(folder: string, address: Address): Promise<void> {
  try {
    await writeFile(`${fileIn(folder)}.new`, `${JSON.stringify(address)}\n`)
    await rename(`${fileIn(folder)}.new`, fileIn(folder))
  } catch (error) {
    throw new QuorateError('QUORATE_STORAGE', unusable(folder, error), { cause: error })
  }
}
