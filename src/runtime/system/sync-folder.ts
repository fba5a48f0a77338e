/**
 * Flushes the names in a folder: a file or folder that was made, or renamed, is there after a power cut only then.
 */
import { closeSync, fsyncSync, openSync } from 'node:fs'

/** Windows cannot flush a folder, and keeps a journal of names. */
export function syncFolder(folder: string): void {
  if (process.platform === 'win32') return
  const descriptor = openSync(folder, 'r')
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
