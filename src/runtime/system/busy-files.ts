/**
 * Renames and deletes files that another program may have open for a moment.
 *
 * On Windows, and on folders that Windows shares, a virus scanner or an indexer opens each new file. Meanwhile the file and its
 * folder can be neither renamed nor deleted.
 */
import { rename, rm } from 'node:fs/promises'
import { sleep } from './timers.ts'

const IN_USE: ReadonlySet<unknown> = new Set(['EPERM', 'EACCES', 'EBUSY'])
/** The pauses between the attempts add up to about three seconds. */
const PAUSES_MS = [10, 20, 50, 100, 200, 400, 800, 1_600]

export function renameFile({ from, to }: { readonly from: string; readonly to: string }): Promise<void> {
  return onceFree(() => rename(from, to))
}

/** Deletes a file, or a folder with all that is in it. A missing one is no error. */
export function removeFile(file: string): Promise<void> {
  return onceFree(() => rm(file, { recursive: true, force: true }))
}

async function onceFree(change: () => Promise<void>): Promise<void> {
  for (const pauseMs of PAUSES_MS) {
    try {
      return await change()
    } catch (error) {
      if (!IN_USE.has((error as NodeJS.ErrnoException).code)) throw error
    }
    await sleep(pauseMs)
  }
  return change()
}
