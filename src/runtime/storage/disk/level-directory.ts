/**
 * Opens a data directory, after checking its owner and its integrity.
 *
 * A replica that forgets its promises breaks every quorum that it was part of. So a directory that belongs to another
 * replica, is incomplete or is corrupt is refused before anything in it changes, and only an empty one becomes a new
 * incarnation. The remedy for any refusal is the same: move the directory away, so that the replica starts empty as a
 * new incarnation and recovers from the others. That needs the others to be serving, so it is done one directory at a
 * time.
 */
import type { ClassicLevel } from 'classic-level'
import { constants } from 'node:fs'
import { access, chmod, readdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { invalid, QuorateError } from '../../../core/base/errors.ts'
import { invariant } from '../../../core/base/invariant.ts'
import { shown, isError } from '../../../core/base/shape.ts'
import { Malformed } from '../../codec/bytes.ts'
import { workerHint } from '../../system/cluster-worker.ts'
import { makeDirectory } from '../../system/make-directory.ts'
import type { Owner } from '../storage.ts'
import type { CommitLogFile } from './commit-log-file.ts'
import { recoverLogs } from './commit-log.ts'
import { lockDirectory, type DirectoryLock } from './directory-lock.ts'
import { checkFiles } from './level-check.ts'
import { isOfTheSystem } from './own-files.ts'
import { FORMAT, META_KEY, metaValue, openMeta, type Database, type Meta } from './level-format.ts'

/** Without an owner, any replica's data is accepted for reading, and a directory without data is refused. */
export interface DirectoryOptions extends Partial<Owner> {
  readonly directory: string
}

/** The files that LevelDB leaves if it is stopped before it has created a database. */
const BEFORE_FIRST_WRITE = /^(CURRENT|LOCK|LOG|LOG\.old|MANIFEST-000001|000001\.dbtmp)$/

/** The size of each of LevelDB's two write buffers, and of a table in level 0. A start after a crash replays as much. */
const WRITE_BUFFER_BYTES = 4 * 1024 * 1024

/**
 * LevelDB maps each open table into memory, where all that was read of it counts as resident. These are the lowest values that it
 * accepts: 64 tables beside ten other files.
 */
const OPEN_FILES_MAX = 74
const TABLE_BYTES = 1024 * 1024

const START_OVER =
  'Leave it in place until the other replicas run (`quorate status`). Then move it away, and never the directories of two ' +
  'replicas at a time: this one starts empty, and recovers its data from the others. Writes that only damaged ' +
  'directories contain are lost. Do not restore an older copy: it lacks promises that this replica has ' +
  'made since.'

export interface OpenDirectory {
  readonly database: Database
  readonly meta: Meta
  /** The commit log, empty. */
  readonly log: CommitLogFile
  /** Released once the database is closed. */
  readonly lock: DirectoryLock
}

/** Throws `QUORATE_INVALID_OPTION` for a value that names no directory, such as an empty environment variable. */
export function checkDataDir(dataDir: unknown): void {
  if (dataDir === undefined || (typeof dataDir === 'string' && dataDir !== '')) return
  throw invalid(`dataDir is ${shown(dataDir)}: give the path of a directory, or leave it out`)
}

/** Opens the database and makes sure that it is this replica's, and that nothing else uses it. */
export async function openDirectory(options: DirectoryOptions): Promise<OpenDirectory> {
  const { directory } = options
  const Level = await loadLevel()
  if (options.clusterId === undefined) await checkData(directory)
  await prepare(directory)
  const lock = await lockOrRefuse(directory)
  try {
    return { lock, ...(await openLocked(Level, options)) }
  } catch (error) {
    await lock.release()
    throw error
  }
}

async function openLocked(Level: typeof ClassicLevel, options: DirectoryOptions): Promise<Omit<OpenDirectory, 'lock'>> {
  const { directory } = options
  const fresh = await isFresh(directory)
  if (fresh) await makePrivate(directory)
  const database = await open(Level, directory, { fresh })
  try {
    const meta = await identify(database, options)
    return { database, meta, log: await recoverLogs({ directory, database, meta }) }
  } catch (error) {
    await database.close()
    throw error instanceof QuorateError ? error : refuse(whyNotOpen(directory, error), error)
  }
}

export function refuse(message: string, cause?: unknown): QuorateError {
  return new QuorateError('QUORATE_STORAGE', message, { cause })
}

/** Locks a directory against everything else that honours the lock. Throws `QUORATE_STORAGE` if it is in use. */
export async function lockOrRefuse(directory: string): Promise<DirectoryLock> {
  let lock: DirectoryLock | undefined
  try {
    lock = await lockDirectory(directory)
  } catch (error) {
    throw refuse(unusable(directory, error), error)
  }
  if (lock === undefined) throw refuse(inUse(directory))
  return lock
}

function inUse(directory: string): string {
  return (
    `The data directory ${directory} is in use by another process, or by another node in this one. ` +
    'Stop it, or name another directory. Under hot reload use `open()`, which gives the running store again.' +
    workerHint()
  )
}

/**
 * Loads LevelDB, which is a native module. Only a data directory needs it, so a replica in memory also runs where it
 * cannot be loaded: from a bundle, or on a platform without a build of it.
 */
async function loadLevel(): Promise<typeof ClassicLevel> {
  try {
    const { ClassicLevel: Level } = await import('classic-level')
    return Level
  } catch (error) {
    const [reason] = (error as Error).message.split('\n')
    if ((error as NodeJS.ErrnoException).code === 'ERR_DLOPEN_DISABLED')
      throw refuse(`dataDir needs the native module of the package classic-level (${reason}). ${PERMISSIONS}`, error)
    throw refuse(
      `dataDir needs the native module of the package classic-level, which cannot be loaded (${reason}). ` +
        'If this program is a bundle, keep the package out of it (esbuild: --external:classic-level; Next.js: ' +
        "serverExternalPackages: ['quorate']; Vite: ssr.external) and install it " +
        'beside the bundle. A replica with `memory` (--memory) needs no such module.',
      error,
    )
  }
}

/** Refuses a directory without data, before anything is created there. */
async function checkData(directory: string): Promise<void> {
  const names = await readdir(directory).catch((): string[] => [])
  if (!names.includes('CURRENT')) throw refuse(noData(directory))
}

/** Makes sure that there is a directory and that this process may work in it. */
async function prepare(directory: string): Promise<void> {
  try {
    await makeDirectory(resolve(directory))
    await access(directory, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw refuse(unusable(directory, error), error)
    throw refuse(`${directory} is not a directory. Name one for the data.`)
  }
}

const PERMISSIONS =
  'A replica with a disk needs fsync, which the model disables: run without --permission, or connect as a client.'

/** Explains the system error for a data directory that cannot be created or written. */
export function unusable(directory: string, error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  switch (code) {
    case 'EEXIST':
    case 'ENOTDIR':
      return `${directory} is not a directory, or is inside something that is not a directory. Name another for the data.`
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return `This process is not allowed to write to the data directory ${directory}. Change its owner, or name another.`
    case 'ERR_ACCESS_DENIED':
      return `The permission model of Node.js keeps this process from the data directory ${directory} (${message}). ${PERMISSIONS}`
    default:
      return `The data directory ${directory} cannot be used (${message}). Name another.`
  }
}

/** LevelDB makes its files readable for all. Only the owner can change a directory, and a volume may have another. */
async function makePrivate(directory: string): Promise<void> {
  await chmod(directory, 0o700).catch(() => {})
}

/** Whether nothing was ever stored here. Refuses a directory that is neither empty nor a complete database. */
async function isFresh(directory: string): Promise<boolean> {
  const names = (await readdir(directory)).filter((name) => !isOfTheSystem(name))
  if (names.every((name) => BEFORE_FIRST_WRITE.test(name))) return true
  if (!names.includes('CURRENT')) {
    const others = names.filter((name) => !BEFORE_FIRST_WRITE.test(name)).slice(0, 3)
    throw refuse(
      `The data directory ${directory} is not empty and contains no complete database (${others.join(', ')}). ` +
        'Move your own files out, or name an empty directory for the data. If this one held a replica, a part of it is missing. ' +
        START_OVER,
    )
  }
  return false
}

async function open(
  Level: typeof ClassicLevel,
  directory: string,
  { fresh }: { readonly fresh: boolean },
): Promise<Database> {
  try {
    if (!fresh) await checkFiles(directory)
    // Constructed only now, since a database opens itself at once.
    const database: Database = new Level(directory, {
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
      createIfMissing: fresh,
      // An application that wants smaller values compresses them once, before three replicas send and store them.
      // Uncompressed records are faster to read, and a flipped bit harms one record instead of a block.
      compression: false,
      writeBufferSize: WRITE_BUFFER_BYTES,
      maxOpenFiles: OPEN_FILES_MAX,
      maxFileSize: TABLE_BYTES,
    })
    await database.open()
    return database
  } catch (error) {
    throw error instanceof QuorateError ? error : refuse(whyNotOpen(directory, error), error)
  }
}

function damaged(directory: string, damage: string): string {
  return `The data directory ${directory} is damaged: ${damage}. ${START_OVER}`
}

function whyNotOpen(directory: string, error: unknown): string {
  if (error instanceof Malformed) return damaged(directory, error.message)
  const cause = isError((error as Error).cause) ? ((error as Error).cause as Error) : (error as Error)
  const { code } = cause as NodeJS.ErrnoException
  if (code === 'LEVEL_LOCKED') return inUse(directory)
  if (code === 'LEVEL_CORRUPTION') return damaged(directory, cause.message)
  // A full disk or too many open files: nothing is wrong with the data.
  return `The data directory ${directory} cannot be opened (${cause.message}). Remove the cause and start again.`
}

/**
 * Reads the identity record, or writes it if there is none yet. A replica raises an earlier format to the present one. Without an
 * owner the data is only read, and stays open to the release that wrote it.
 */
async function identify(database: Database, options: DirectoryOptions): Promise<Meta> {
  const { directory, clusterId, replicaId, randomIdentity } = options
  const value = database.getSync(META_KEY)
  if (value === undefined) {
    const first = await database.keys({ limit: 1 }).all()
    if (first.length > 0) {
      throw refuse(`The data directory ${directory} contains a LevelDB database of another program. Name another.`)
    }
    if (clusterId === undefined || replicaId === undefined || randomIdentity === undefined)
      throw refuse(noData(directory))
    const incarnation = randomIdentity()
    invariant(
      Number.isSafeInteger(incarnation) && incarnation >= 1 && incarnation < 2 ** 52,
      'an incarnation is an actor',
    )
    const meta: Meta = { format: FORMAT, clusterId, replicaId, incarnation }
    await database.batch([{ type: 'put', key: META_KEY, value: metaValue(meta) }], { sync: true })
    return meta
  }
  const meta = readMeta(value, directory)
  if (![1, 2, FORMAT].includes(meta.format)) {
    throw refuse(
      `The data directory ${directory} is in format ${meta.format}; this version reads formats 1 to ${FORMAT}. ` +
        'Use the version that wrote it, or name another directory.',
    )
  }
  if (clusterId === undefined || replicaId === undefined) return meta
  if (meta.clusterId !== clusterId || meta.replicaId !== replicaId) {
    throw refuse(
      `The data directory ${directory} belongs to replica "${meta.replicaId}" of cluster "${meta.clusterId}", ` +
        `not to "${replicaId}" of "${clusterId}". It can also come from another cluster of that name. ` +
        "Use this replica's own directory, or an empty one.",
    )
  }
  return { ...meta, format: FORMAT }
}

function noData(directory: string): string {
  return `The directory ${directory} contains no data of a replica.`
}

function readMeta(value: Buffer, directory: string): Meta {
  try {
    return openMeta(value)
  } catch (error) {
    throw refuse(damaged(directory, 'its identity cannot be read'), error)
  }
}
