/** Keeps the last copy of each key, and lists them in key order. What exceeds a buffer goes to a private temporary database. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import type { KeyCopy, KeyRange } from '../../api/backup/saved-registers.ts'
import type { CopyStore } from '../../api/backup/whole-copies.ts'
import { QuorateError } from '../../core/base/errors.ts'
import { compareKeys } from '../../core/base/key-order.ts'
import { ByteReader, ByteWriter } from '../../runtime/codec/bytes.ts'
import { readRecord, RECORD_LIMITS, writeRecord } from '../../runtime/codec/record-codec.ts'
import type { SavedKey } from './backup-file.ts'
import { removeOnStop } from './leftovers.ts'

const BUFFER_BYTES = 16 * 1024 * 1024
/** What an entry of the buffer takes beside its key and record. */
const ENTRY_BYTES = 200
const PAGE_ENTRIES = 4_096
const PAGE_BYTES = 4 * 1024 * 1024
/** LevelDB maps each open file into memory. These are the least values that it takes. */
const SMALL = { maxOpenFiles: 74, maxFileSize: 1024 * 1024 } as const

export class Spool implements CopyStore {
  readonly #bufferBytesMax: number
  readonly #writer = new ByteWriter()
  readonly #buffer = new Map<string, Buffer>()
  #bytes = 0
  #database: ClassicLevel<string, Buffer> | undefined
  #folder: { readonly path: string; readonly keep: () => void } | undefined

  constructor(bufferBytesMax: number = BUFFER_BYTES) {
    this.#bufferBytesMax = bufferBytesMax
  }

  /** `line` is that of a copy in its file. */
  async put(copies: readonly (KeyCopy & { readonly line?: number })[]): Promise<void> {
    for (const { key, record, line = 0 } of copies) {
      this.#writer.reset()
      this.#writer.float64(line)
      writeRecord(this.#writer, record)
      const bytes = Buffer.from(this.#writer.view())
      this.#buffer.set(key, bytes)
      this.#bytes += ENTRY_BYTES + 2 * key.length + bytes.length
    }
    if (this.#bytes > this.#bufferBytesMax) await this.#spill()
  }

  async keysIn({ after, through }: KeyRange): Promise<readonly string[]> {
    const isInside = (key: string): boolean =>
      compareKeys(key, after) > 0 && (through === undefined || compareKeys(key, through) <= 0)
    if (this.#database === undefined) return [...this.#buffer.keys()].filter(isInside)
    await this.#spill()
    return this.#database.keys({ gt: after, ...(through !== undefined && { lte: through }) }).all()
  }

  async *pages(): AsyncGenerator<readonly SavedKey[]> {
    if (this.#database === undefined) {
      const sorted = [...this.#buffer].toSorted(([a], [b]) => compareKeys(a, b))
      for (let at = 0; at < sorted.length; at += PAGE_ENTRIES) yield sorted.slice(at, at + PAGE_ENTRIES).map(copyIn)
      return
    }
    await this.#spill()
    const entries = this.#database.iterator({ highWaterMarkBytes: PAGE_BYTES })
    try {
      for (let page = await entries.nextv(PAGE_ENTRIES); page.length > 0; page = await entries.nextv(PAGE_ENTRIES))
        yield page.map(copyIn)
    } finally {
      await entries.close()
    }
  }

  /** Discards all copies. */
  async close(): Promise<void> {
    const [database, folder] = [this.#database, this.#folder]
    this.#database = this.#folder = undefined
    this.#buffer.clear()
    await database?.close()
    if (folder !== undefined) await rm(folder.path, { recursive: true, force: true })
    folder?.keep()
  }

  async #spill(): Promise<void> {
    try {
      const batch = (this.#database ??= await this.#open()).batch()
      for (const [key, bytes] of this.#buffer) batch.put(key, bytes)
      await batch.write()
    } catch (error) {
      const message = `a map with a leader is sorted in ${tmpdir()}, which cannot be written (${(error as Error).message}): name another folder in TMPDIR`
      throw new QuorateError('QUORATE_STORAGE', message, { cause: error })
    }
    this.#buffer.clear()
    this.#bytes = 0
  }

  async #open(): Promise<ClassicLevel<string, Buffer>> {
    const { ClassicLevel: Level } = await import('classic-level')
    const path = await mkdtemp(join(tmpdir(), 'quorate-spool-'))
    this.#folder = { path, keep: removeOnStop(path) }
    const database = new Level<string, Buffer>(path, { ...SMALL, valueEncoding: 'buffer' })
    await database.open()
    return database
  }
}

function copyIn([key, bytes]: readonly [string, Buffer]): SavedKey {
  const reader = new ByteReader(bytes)
  const line = reader.float64()
  return { key, record: readRecord(reader, RECORD_LIMITS), line, chars: bytes.length }
}
