/** Moves a data directory out of the way without changing anything in it, finds such directories, and deletes them. */
import { readdirSync } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { removeFile, renameFile } from '../../system/busy-files.ts'
import { lockOrRefuse, refuse } from './level-directory.ts'
import { foreignIn } from './own-files.ts'

const NAMES_MAX = 1_000

/**
 * Renames the directory to the first free name of `….older-copy-1` and so on, and returns it. Throws `QUORATE_STORAGE`
 * if the directory is in use, if there is no free name, or without the right to rename.
 */
export async function setAside(directory: string): Promise<string> {
  const from = resolve(directory)
  const lock = await lockOrRefuse(from)
  try {
    return await renameAside(from)
  } finally {
    await lock.release()
  }
}

/** The directories that `setAside` has made of this one. */
export function setAsideFrom(directory: string): readonly string[] {
  const from = resolve(directory)
  try {
    const all = readdirSync(dirname(from)).map((name) => join(dirname(from), name))
    return all.filter((other) => other !== from && other.replace(/\.older-copy-\d+$/, '') === from)
  } catch {
    // A process that may not list the parent has not renamed anything in it.
    return []
  }
}

/**
 * Deletes the data in a directory. It is renamed first, so that a crash leaves nothing that looks like damaged data. Files of the user
 * stay, in `….other-files-1` and so on.
 */
export async function erase(directory: string): Promise<void> {
  const first = resolve(directory).replace(/\.older-copy-\d+$/, '')
  const doomed = `${first}.older-copy-erased`
  const clear = async (): Promise<void> => {
    if (!(await isThere(doomed))) return
    const foreign = await foreignIn(doomed)
    if (foreign.length === 0) return removeFile(doomed)
    for (const name of await readdir(doomed)) if (!foreign.includes(name)) await removeFile(join(doomed, name))
    await renameAside(doomed, `${first}.other-files`)
  }
  await clear()
  if (await isThere(directory)) await renameFile({ from: directory, to: doomed })
  await clear()
}

async function renameAside(from: string, stem = `${from}.older-copy`): Promise<string> {
  for (let number = 1; number <= NAMES_MAX; number++) {
    const to = `${stem}-${number}`
    if (await isThere(to)) continue
    try {
      await renameFile({ from, to })
      return to
    } catch (error) {
      throw refuse(
        `${from} cannot be moved to ${to} (${(error as Error).message}). Move it away and start again.`,
        error,
      )
    }
  }
  throw refuse(`There are ${NAMES_MAX} older copies beside ${from}. Move some of them away and start again.`)
}

async function isThere(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  )
}
