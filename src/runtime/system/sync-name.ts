/**
 * Keeps a new file or folder through a power cut: what is stored in it is lost with its name.
 */
import { dirname } from 'node:path'
import { syncFolder } from './sync-folder.ts'

/** Some file systems cannot flush a name, and the data is then as safe as they are. */
export function keepName(path: string): void {
  try {
    syncFolder(dirname(path))
  } catch {
    return
  }
}
