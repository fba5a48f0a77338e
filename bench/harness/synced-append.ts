/**
 * What the disk takes to make one write durable: an append to a file and a flush, as a durable replica does it.
 */
import { open, type FileHandle } from 'node:fs/promises'
import path from 'node:path'
import { removeDirectory, temporaryDirectory } from '../../src/tools/bench/harness/cluster.ts'
import { oneByOne } from './load.ts'
import type { Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import { keyAt, VALUE } from './cells.ts'

export interface SyncedDisk {
  /**
   * One record per append, one after the other; or three at once to files of their own, until two are done, as three
   * replicas on one disk need.
   */
  measure(options: { readonly files: 1 | 3; readonly forMs: number }): Promise<Latencies>
  close(): Promise<void>
}

export async function openSyncedDisk(): Promise<SyncedDisk> {
  const directory = await temporaryDirectory()
  const files = await Promise.all(['a', 'b', 'c'].map((name) => open(path.join(directory, name), 'a')))
  return {
    measure: ({ files: count, forMs }) => {
      const used = files.slice(0, count)
      return oneByOne((_, turn) => appendToAll(used, `${keyAt(turn)}${VALUE}`), { forMs, warm: 5 })
    },
    close: async () => {
      await Promise.all(files.map((file) => file.close()))
      await removeDirectory(directory)
    },
  }
}

/** Ends when most of the files have the record on disk. */
function appendToAll(files: readonly FileHandle[], record: string): Promise<void> {
  const required = Math.floor(files.length / 2) + 1
  let done = 0
  return new Promise((resolve, reject) => {
    const append = async (file: FileHandle): Promise<void> => {
      await file.write(record)
      await file.datasync()
      if (++done === required) resolve()
    }
    for (const file of files) append(file).catch(reject)
  })
}
