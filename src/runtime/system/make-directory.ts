/**
 * Creates a directory and its missing parents, which only their owner may enter, and flushes their names to disk.
 */
import { mkdir, stat } from 'node:fs/promises'
import { keepName } from './sync-name.ts'
import path from 'node:path'

/** Rejects with `EEXIST` if a file has the name. Node's `recursive` option is not used because it never returns under `/proc`. */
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
    await mkdir(directory, 0o700)
    await keepName(directory)
  } catch (error) {
    const isThere = (error as NodeJS.ErrnoException).code === 'EEXIST' && (await stat(directory)).isDirectory()
    if (!isThere) throw error
  }
}
