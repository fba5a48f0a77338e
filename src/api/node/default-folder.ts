/** The folder of a replica that has been given none. */
import { constants, existsSync } from 'node:fs'
import { access, readdir, stat, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { checkId } from '../../core/model/membership/membership.ts'
import { lockOrRefuse, unusable } from '../../runtime/storage/disk/level-directory.ts'
import { makeDirectory } from '../../runtime/system/make-directory.ts'
import type { Node } from './node.ts'

const FOLDER = '.quorate'
/** Next.js and Nitro empty these for each build, and the standalone server of Next.js runs inside the first. */
const BUILD_FOLDERS: ReadonlySet<string> = new Set(['.next', '.output'])

/** The project whose next build erases this folder, if there is one. */
export function erasingProjectOf(folder: string): string | undefined {
  const names = folder.split(path.sep)
  const at = names.findIndex((name) => BUILD_FOLDERS.has(name))
  return at < 0 ? undefined : [...names.slice(0, at), ''].join(path.sep)
}

/** In the working directory, or in the project if a build erases that directory. Data that is there already stays in use. */
export function defaultFolder(id?: string): string {
  const here = process.cwd()
  return path.join(existsSync(FOLDER) ? here : (erasingProjectOf(here) ?? here), FOLDER, id ?? '')
}

/** Throws `QUORATE_STORAGE`, and `QUORATE_INVALID_OPTION` if the folder has other data. */
export async function prepareDefaultFolder(id: string | undefined): Promise<void> {
  if (id !== undefined) checkId(id, 'a replica id')
  await checkFolder(defaultFolder(), id)
  await prepareFolder(defaultFolder())
}

/** Opens a replica that has the folder to itself. The storage of one without an id locks only a subfolder, and only later. */
export async function inDefaultFolder(id: string | undefined, open: (dataDir: string) => Promise<Node>): Promise<Node> {
  await prepareDefaultFolder(id)
  const dataDir = defaultFolder(id)
  if (id !== undefined) return open(dataDir)
  const lock = await lockOrRefuse(dataDir)
  try {
    const node = await open(dataDir)
    node.closeHooks.onClosed.push(() => lock.release())
    return node
  } catch (error) {
    await lock.release()
    throw error
  }
}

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
