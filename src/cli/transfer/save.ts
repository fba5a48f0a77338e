/** Saves an export or backup atomically: the file replaces an older one only once it is complete and on disk. */
import { randomBytes } from 'node:crypto'
import { createWriteStream, type Stats } from 'node:fs'
import { open, realpath, rm, stat } from 'node:fs/promises'
import type { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { QuorateError } from '../../core/base/errors.ts'
import { renameFile } from '../../runtime/system/busy-files.ts'
import { syncHandle } from '../../runtime/system/sync-folder.ts'
import { keepName } from '../../runtime/system/sync-name.ts'
import { removeOnStop } from './leftovers.ts'

/** Compresses it if the name ends with `.gz`. A symbolic link is followed; a pipe or device is written directly. A new file is private. */
export async function save(source: Readable, file: string): Promise<void> {
  const write = (target: Writable): Promise<void> =>
    /\.gz$/i.test(file) ? pipeline(source, createGzip(), target) : pipeline(source, target)
  try {
    const before = await stat(file).catch(() => undefined)
    if (before === undefined) await replace(file, undefined, write)
    else if (before.isFile()) await replace(await realpath(file), before, write)
    else await write(createWriteStream(file))
  } catch (error) {
    if (error instanceof QuorateError) throw error
    throw new QuorateError('QUORATE_STORAGE', `${file} cannot be written: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

async function replace(
  file: string,
  before: Stats | undefined,
  write: (target: Writable) => Promise<void>,
): Promise<void> {
  const part = `${file}.${randomBytes(4).toString('hex')}.part`
  const keep = removeOnStop(part)
  try {
    const handle = await open(part, 'wx', 0o600)
    try {
      await write(createWriteStream(part, { flags: 'r+' }))
      if (before !== undefined) {
        // Only root can change the owner.
        await handle.chown(before.uid, before.gid).catch(() => {})
        await handle.chmod(before.mode)
      }
      await syncHandle(handle)
    } finally {
      await handle.close()
    }
    await renameFile({ from: part, to: file })
    await keepName(file)
  } catch (error) {
    await rm(part, { force: true }).catch(() => {})
    throw error
  } finally {
    keep()
  }
}
