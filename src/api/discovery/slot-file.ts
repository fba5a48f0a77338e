/**
 * The data directory of a process without an id: `place.json`, which names its slot, beside the directory of the replica.
 *
 * The file is written before the replica first opens, and becomes binding once the replica has reached a majority. Until then no
 * call relies on the data.
 */
import { existsSync } from 'node:fs'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import type { ClusterLayout } from '../../core/model/membership/layout.ts'
import { isSuperseded, type Slot } from '../../core/fleet/slot-choice.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { randomId } from '../../runtime/membership/temporary-link.ts'
import { fileSystem } from '../../runtime/storage/disk/file-system.ts'
import type { Disk } from '../../runtime/storage/storage.ts'
import { makeDirectory } from '../../runtime/system/make-directory.ts'
import { keepName } from '../../runtime/system/sync-name.ts'

interface StoredSlot extends Omit<Slot, 'processName' | 'bootstrapNumber'> {
  readonly cluster: string
  readonly process: string
  /** The bootstrap number. */
  readonly founding: number
  /** The directories that were set aside, and are deleted once this process is ready. */
  readonly obsolete?: readonly Obsolete[]
  /** Whether the replica's directory was there before this slot was chosen. */
  readonly hasOtherData?: boolean
}

interface Obsolete extends Pick<StoredSlot, 'founding' | 'chosenIn'> {
  readonly name: string
}

/** The directory of the records. */
export function replicaDirectory(dataDir: string): string {
  return path.join(dataDir, 'replica')
}

export class SlotFolder {
  readonly #dataDir: string
  readonly #cluster: string
  readonly #file: string
  readonly #replica: string
  readonly #disk: Disk
  #obsolete: readonly Obsolete[] = []
  #hasOtherData = false

  constructor({ dataDir, cluster }: Readonly<Record<'dataDir' | 'cluster', string>>) {
    this.#dataDir = dataDir
    this.#cluster = cluster
    this.#file = path.join(dataDir, 'place.json')
    this.#replica = replicaDirectory(dataDir)
    this.#disk = currentSystem().disk ?? fileSystem
  }

  /** Throws `QUORATE_STORAGE` if the file is unreadable, and `QUORATE_INVALID_OPTION` if it is of another cluster. */
  async read(): Promise<Slot | undefined> {
    const dataDir = this.#dataDir
    let stored: StoredSlot
    try {
      stored = JSON.parse(await readFile(this.#file, 'utf8')) as StoredSlot
    } catch (thrown) {
      const cause = errorFrom(thrown) as NodeJS.ErrnoException
      this.#hasOtherData = this.#disk.has(this.#replica)
      if (cause.code === 'ENOENT' && !existsSync(path.join(dataDir, 'CURRENT'))) return undefined
      if (cause.code === 'ENOENT')
        throw invalid(`${dataDir} has the data of a replica with an id: give that \`id\`, or name another directory`)
      const message = `${this.#file} cannot be read (${cause.message}). Move ${dataDir} away: the replica then begins without data, and recovers from the others.`
      throw new QuorateError('QUORATE_STORAGE', message, { cause })
    }
    const { cluster, obsolete = [], hasOtherData = false, process: processName, founding, ...slot } = stored
    if (cluster !== this.#cluster)
      throw invalid(`${dataDir} belongs to cluster ${cluster}, not to ${this.#cluster}: name another directory`)
    this.#obsolete = obsolete
    this.#hasOtherData = hasOtherData
    return { ...slot, processName, bootstrapNumber: founding }
  }

  /** Throws `QUORATE_STORAGE`. */
  async write({ processName, bootstrapNumber, ...slot }: Slot): Promise<void> {
    const file = this.#file
    const stored: StoredSlot = {
      cluster: this.#cluster,
      process: processName,
      founding: bootstrapNumber,
      ...slot,
      ...(this.#obsolete.length > 0 && { obsolete: this.#obsolete }),
      ...(this.#hasOtherData && !slot.isSettled && { hasOtherData: true }),
    }
    try {
      await makeDirectory(path.resolve(this.#dataDir))
      await writeFile(`${file}.new`, `${JSON.stringify(stored, undefined, 2)}\n`, { flush: true })
      await rename(`${file}.new`, file)
      await keepName(file)
    } catch (thrown) {
      const cause = errorFrom(thrown)
      const message = `The data directory ${this.#dataDir} cannot be used (${cause.message}).`
      throw new QuorateError('QUORATE_STORAGE', message, { cause })
    }
  }

  /** Throws if another process uses the data. Containers that share a volume notice each other only through LevelDB's lock. */
  async checkUnused({ id }: Slot): Promise<void> {
    if (!this.#disk.has(this.#replica)) return
    const owner = { clusterId: this.#cluster, replicaId: id, randomIdentity: randomId }
    await (await this.#disk.open({ directory: this.#replica, ...owner })).close()
  }

  /** Gives the slot up, and moves its data out of the way. Returns where that is now. */
  async discard(obsolete?: Slot): Promise<string | undefined> {
    const aside = this.#disk.has(this.#replica) ? await this.#disk.setAside(this.#replica) : undefined
    if (aside !== undefined && obsolete !== undefined) {
      const { bootstrapNumber, chosenIn = 0 } = obsolete
      this.#obsolete = [...this.#obsolete, { name: path.basename(aside), founding: bootstrapNumber, chosenIn }]
    }
    this.#hasOtherData = false
    await rm(this.#file, { force: true })
    return aside
  }

  /** Gives up a slot whose replica has never served, and deletes what it has stored. */
  async abandon(): Promise<void> {
    const isOwn = !this.#hasOtherData
    const aside = await this.discard()
    if (aside !== undefined && isOwn) await this.#disk.erase(aside)
  }

  /** The members have taken all keys. Only the note stays that this folder must not start a cluster. */
  async vacate(slot: Slot, layout: ClusterLayout): Promise<void> {
    await this.write({ ...slot, isOut: true })
    await this.#disk.erase(this.#replica)
    await this.eraseObsolete({ ...slot, isOut: true }, layout)
  }

  /** Directories of another cluster stay, and so do those from before a forced recovery. */
  async eraseObsolete(slot: Slot, layout: ClusterLayout): Promise<void> {
    if (this.#obsolete.length === 0) return
    for (const one of this.#obsolete) {
      if (one.founding !== slot.bootstrapNumber || !isSuperseded(one, layout)) continue
      await this.#disk.erase(path.join(this.#dataDir, path.basename(one.name)))
    }
    this.#obsolete = []
    await this.write(slot)
  }

  async sizeBytes(): Promise<number> {
    return (await this.#disk.sizeOf?.(this.#replica)) ?? 0
  }
}
