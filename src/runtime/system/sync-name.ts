/**
 * Keeps a new file or folder through a power cut: what is stored in it is lost with its name.
 */
import { dirname } from 'node:path'
import { syncFolder } from './sync-folder.ts'

/** Of file systems that cannot flush a folder, and of folders that may not be read. The data is then as safe as they are. */
const IMPOSSIBLE: ReadonlySet<unknown> = new Set(['EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF', 'EISDIR', 'EACCES', 'EPERM'])

/** Throws if the flush has failed. */
export function keepName(path: string): void {
  try {
    syncFolder(dirname(path))
  } catch (error) {
    if (!IMPOSSIBLE.has((error as NodeJS.ErrnoException).code)) throw error
  }
}
