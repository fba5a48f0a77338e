/** Flushes a directory. A created or renamed entry survives a power cut only after that. */
import { closeSync, fsync, fsyncSync, openSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'

/** Windows cannot flush a directory, and journals its entries instead. */
export function syncFolder(folder: string): void {
  if (process.platform === 'win32') return
  const descriptor = openSync(folder, 'r')
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

/** The same on the thread pool. A busy disk can take seconds, for which a replica would miss its heartbeats. */
export async function syncFolderAsync(folder: string): Promise<void> {
  if (process.platform === 'win32') return
  const handle = await open(folder, 'r')
  try {
    await syncHandle(handle)
  } finally {
    await handle.close()
  }
}

/** As `handle.sync()`, which the file system of Yarn's Plug'n'Play does not implement. */
export function syncHandle({ fd }: FileHandle): Promise<void> {
  return new Promise((resolve, reject) => fsync(fd, (error) => (error === null ? resolve() : reject(error))))
}
