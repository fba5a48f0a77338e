/** Data directories in the file system, which is where they are outside a virtual world. */
import { existsSync } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import path from 'node:path'
import type { Disk } from '../storage.ts'
import { openLevelStorage } from './level-storage.ts'
import { erase, setAside, setAsideFrom } from './set-aside.ts'

/** A directory that is only read is scanned once, so a cache would not help. */
const INSPECTION_CACHE_BYTES = 1_048_576

export const fileSystem: Disk = {
  open: openLevelStorage,
  has: existsSync,
  setAside,
  setAsideFrom,
  inspect: (directory) => openLevelStorage({ directory, cacheBytesMax: INSPECTION_CACHE_BYTES }),
  erase,
  sizeOf,
}

/** Files that vanish meanwhile count as empty. */
async function sizeOf(directory: string): Promise<number> {
  const names = await readdir(directory, { recursive: true }).catch((): string[] => [])
  const files = await Promise.all(names.map((name) => stat(path.join(directory, name)).catch(() => ({ size: 0 }))))
  return files.reduce((sum, { size }) => sum + size, 0)
}
