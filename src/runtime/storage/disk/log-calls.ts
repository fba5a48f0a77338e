/** The system calls of a commit log. They run on the flush threads, or in the runtime's thread pool where there are none. */
import { close, constants, fdatasync, open, writev } from 'node:fs'
import { promisify } from 'node:util'
import { syncFolderAsync } from '../../system/sync-folder.ts'
import { FlushThreads } from './flush-threads.ts'

export interface LogCalls {
  readonly open: (path: string, flags: number) => Promise<number>
  /** Resolves to the number of bytes written, which may be less than all. */
  readonly write: (descriptor: number, buffers: readonly Buffer[], position: number) => Promise<number>
  readonly flush: (descriptor: number) => Promise<unknown>
  readonly close: (descriptor: number) => Promise<unknown>
  readonly syncFolder: (folder: string) => Promise<void>
  /** Has to be called once, after all other calls have ended. */
  readonly release: () => Promise<void>
}

const IN_POOL: LogCalls = {
  open: promisify(open),
  write: (descriptor, buffers, position) =>
    new Promise((resolve, reject) => {
      writev(descriptor, buffers, position, (error, written) => (error === null ? resolve(written) : reject(error)))
    }),
  flush: promisify(fdatasync),
  close: promisify(close),
  syncFolder: syncFolderAsync,
  release: async () => {},
}

export async function acquireLogCalls(): Promise<LogCalls> {
  const threads = await FlushThreads.acquire()
  if (threads === undefined) return IN_POOL
  return {
    open: (path, flags) => threads.run(['open', path, flags]),
    write: (descriptor, buffers, position) => threads.run(['write', descriptor, buffers, position]),
    flush: (descriptor) => threads.run(['fdatasync', descriptor]),
    close: (descriptor) => threads.run(['close', descriptor]),
    syncFolder: async (folder) => {
      if (process.platform === 'win32') return
      const descriptor = await threads.run(['open', folder, constants.O_RDONLY])
      try {
        await threads.run(['fsync', descriptor])
      } finally {
        await threads.run(['close', descriptor])
      }
    },
    release: () => threads.release(),
  }
}
