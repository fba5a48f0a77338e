/** Makes the name of a new file or directory durable. Otherwise a power cut can lose the name, and the content with it. */
import { dirname } from 'node:path'
import { syncFolderAsync } from './sync-folder.ts'

/** Errors of file systems that cannot flush a directory, and of unreadable directories. Nothing more can be done for these. */
const IMPOSSIBLE: ReadonlySet<unknown> = new Set(['EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF', 'EISDIR', 'EACCES', 'EPERM'])

/** Rejects if the flush has failed. */
export async function keepName(path: string, syncFolder: typeof syncFolderAsync = syncFolderAsync): Promise<void> {
  try {
    await syncFolder(dirname(path))
  } catch (error) {
    if (!IMPOSSIBLE.has((error as NodeJS.ErrnoException).code)) throw error
  }
}
