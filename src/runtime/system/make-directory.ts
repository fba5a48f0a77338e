/**
 * Makes a directory and what is missing above it.
 */
import { mkdir, stat } from 'node:fs/promises'
import path from 'node:path'

/** Node's own way, `recursive`, never returns under `/proc`: a directory is missing there that cannot be made. */
export async function makeDirectory(directory: string): Promise<void> {
  const parent = path.dirname(directory)
  try {
    return await makeOne(directory)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || parent === directory) throw error
  }
  await makeDirectory(parent)
  await makeOne(directory)
}

async function makeOne(directory: string): Promise<void> {
  try {
    await mkdir(directory)
  } catch (error) {
    const isThere = (error as NodeJS.ErrnoException).code === 'EEXIST' && (await stat(directory)).isDirectory()
    if (!isThere) throw error
  }
}
