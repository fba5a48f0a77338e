/**
 * The data directory of a process without an id: `place.json`, which names its slot, beside the directory of the replica.
 *
 * The file is written before the replica first opens, and becomes binding once the replica has reached a majority. Until then no
 * call relies on the data. core/fleet/folder-state.ts says what a process makes of the file. Once a process has been a member the file stays, so that its folder never starts another cluster.
 */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import type { Departed } from '../../core/fleet/departure.ts'
import type { RecordWrite } from '../../core/model/records/record.ts'
import { registeredIn } from '../../core/registry/registered-keyspaces.ts'
import type { FormerReplica, OlderCopy } from '../../core/offers/earlier-data.ts'
import { readSelf } from '../../core/recovery/boot-counter.ts'
import { folderOf, givenUpSlot, vacated, withoutData, type Slot } from '../../core/fleet/folder-state.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { randomId } from '../../runtime/membership/temporary-link.ts'
import { fileSystem } from '../../runtime/storage/disk/file-system.ts'
import type { Disk } from '../../runtime/storage/storage.ts'
import { makeDirectory } from '../../runtime/system/make-directory.ts'
import { removeFile } from '../../runtime/system/busy-files.ts'
import { replaceFile } from '../../runtime/system/replace-file.ts'
import { unusable } from '../../runtime/storage/disk/level-directory.ts'

interface StoredSlot extends Omit<Slot, 'processName' | 'bootstrapNumber'> {
  readonly cluster: string
  readonly process: string
  /** The bootstrap number. */
  readonly founding: number
  /** The replicas that this folder has had before. Omitted if it has never belonged to a cluster. */
  readonly former?: readonly Former[]
  /** The older copies of this slot. They become former replicas when it is given up. */
  readonly olderCopies?: readonly OlderCopy[]
  /** 0.4.0 lists the directories here that it is about to delete. They are kept. */
  readonly obsolete?: unknown
  /** Whether the replica's directory was there before this slot was chosen. */
  readonly hasOtherData?: boolean
}

interface Former extends FormerReplica, Pick<StoredSlot, 'founding'> {
  readonly incarnation: number
}

/** The content of the file `synced`. It changes with every stop, so it is no part of `place.json`, for which tools like nodemon watch. */
type SyncedBoot = Readonly<Record<'incarnation' | 'bootCounter', number>>

/** The directory of the records. */
export function replicaDirectory(dataDir: string): string {
  return path.join(dataDir, 'replica')
}

/** The notes after a snapshot of this incarnation was put back. It may have taken further writes, which the cluster has never had. */
function withRunAgain(notes: readonly Former[], incarnation: number): readonly Former[] {
  return notes.map((one) =>
    one.incarnation === incarnation ? { ...one, isHandedOver: false, mayHaveForked: true } : one,
  )
}

export class SlotFolder {
  readonly #dataDir: string
  readonly #cluster: string
  readonly #file: string
  readonly #syncFile: string
  readonly #replica: string
  readonly #disk: Disk
  #former: readonly Former[] | undefined
  #olderCopies: readonly OlderCopy[] = []
  #hasOtherData = false
  /** The slot that the file has, or will have after `#writing`. */
  #slot: Slot | undefined
  #writing: Promise<unknown> = Promise.resolve()

  constructor({ dataDir, cluster }: Readonly<Record<'dataDir' | 'cluster', string>>) {
    this.#dataDir = dataDir
    this.#cluster = cluster
    this.#file = path.join(dataDir, 'place.json')
    this.#syncFile = path.join(dataDir, 'synced')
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
    const { cluster, former, olderCopies = [], obsolete: _, hasOtherData = false, process, founding, ...slot } = stored
    if (cluster !== this.#cluster)
      throw invalid(`${dataDir} belongs to cluster ${cluster}, not to ${this.#cluster}: name another directory`)
    this.#former = former
    this.#olderCopies = olderCopies
    this.#hasOtherData = hasOtherData
    this.#slot = { ...slot, processName: process, bootstrapNumber: founding }
    return this.#slot
  }

  /** As `read`, for a process that is about to start. Notes a loss first, since each attempt to start leaves an empty directory. */
  async resume(): Promise<Slot | undefined> {
    const slot = await this.read()
    if (slot === undefined || this.#disk.has(this.#replica)) return slot
    const emptied = withoutData(slot)
    if (emptied !== slot) await this.write(emptied)
    return emptied
  }

  /** Throws `QUORATE_STORAGE`. */
  async write(whole: Slot): Promise<void> {
    const { processName, bootstrapNumber, ...slot } = whole
    const stored: StoredSlot = {
      cluster: this.#cluster,
      process: processName,
      founding: bootstrapNumber,
      ...slot,
      ...(this.#former && { former: this.#former }),
      ...(this.#olderCopies.length > 0 && { olderCopies: this.#olderCopies }),
      ...(this.#hasOtherData && folderOf(whole).writes === 'none' && { hasOtherData: true }),
    }
    const written = this.#writing.then(() => this.#replace(this.#file, `${JSON.stringify(stored, undefined, 2)}\n`))
    this.#slot = whole
    this.#writing = written.catch(() => {})
    await written
  }

  /**
   * The replica that follows an older copy cannot keep this note: it may lose the slot before it has heard of its predecessor, and its
   * data ends with the slot. Throws `QUORATE_STORAGE`.
   */
  async noteOlderCopy(copy: OlderCopy): Promise<void> {
    this.#olderCopies = [...this.#olderCopies.filter(({ incarnation }) => incarnation !== copy.incarnation), copy]
    if (!copy.isMerged) this.#former &&= withRunAgain(this.#former, copy.incarnation)
    if (this.#slot !== undefined) await this.write(this.#slot)
  }

  /**
   * Notes that the other replicas have all writes of the replica that has just closed, or with `undefined` that it runs again. Throws
   * `QUORATE_STORAGE`.
   */
  async noteSync(boot: SyncedBoot | undefined): Promise<void> {
    if (boot !== undefined) await this.#replace(this.#syncFile, JSON.stringify(boot))
    else if (existsSync(this.#syncFile)) await this.#replace(this.#syncFile, '{}')
  }

  /** An unreadable note counts as none. */
  async #syncedBoot(): Promise<Partial<SyncedBoot>> {
    try {
      return { ...(JSON.parse(await readFile(this.#syncFile, 'utf8')) as SyncedBoot) }
    } catch {
      return {}
    }
  }

  async #replace(file: string, text: string): Promise<void> {
    try {
      await makeDirectory(path.resolve(this.#dataDir))
      await replaceFile(file, text)
    } catch (cause) {
      throw new QuorateError('QUORATE_STORAGE', unusable(this.#dataDir, cause), { cause })
    }
  }

  /** Throws if another process uses the data. Containers that share a volume notice each other only through LevelDB's lock. */
  async checkUnused(slot: Slot): Promise<void> {
    await this.ownRecords(slot)
  }

  /** Reads the records that the replica keeps about itself. Throws if a process uses the data. */
  async ownRecords({ id }: Slot): Promise<{ readonly own: readonly RecordWrite[]; readonly incarnation: number }> {
    if (!this.#disk.has(this.#replica)) return { own: [], incarnation: 0 }
    const owner = { clusterId: this.#cluster, replicaId: id, randomIdentity: randomId }
    const storage = await this.#disk.open({ directory: this.#replica, ...owner })
    const own = storage.own()
    await storage.close()
    return { own, incarnation: storage.identity.incarnation }
  }

  /** What this folder has noted of its earlier data in the cluster with this bootstrap number. The first note counts. */
  formerOf({
    incarnation,
    bootstrapNumber,
  }: Readonly<Record<'incarnation' | 'bootstrapNumber', number>>): FormerReplica | undefined {
    return this.#former?.find((one) => one.incarnation === incarnation && one.founding === bootstrapNumber)
  }

  /** Gives the slot up, and sets its data aside. Returns where that is now. Throws if another process uses the data. */
  async discard(slot: Slot): Promise<string | undefined> {
    const { bootstrapNumber: founding, chosenIn = 0 } = slot
    const { own, incarnation: present } = await this.ownRecords(slot)
    const [self] = own.flatMap((write) => readSelf(write) ?? [])
    // Data without a keyspace has no record.
    const hasRecords = own.some((write) => registeredIn(write) !== undefined)
    // The start that the members have refused can have raised the boot counter once.
    const { incarnation: synced, bootCounter = -Infinity } = await this.#syncedBoot()
    const isSynced = synced === present && (self?.bootCounter ?? Infinity) <= bootCounter + 1
    const { writes } = folderOf(slot, isSynced)
    const earlier = this.#disk.setAsideFrom(this.#replica).length > 0 ? (this.#former ?? []) : []
    const noted = { founding, chosenIn, mayHaveForked: true }
    const olderCopies: Former[] = [
      ...this.#olderCopies.map(({ incarnation, isMerged }) => ({ ...noted, incarnation, isHandedOver: isMerged })),
      ...(self?.past ?? []).map((incarnation) => ({ ...noted, incarnation, isHandedOver: false })),
    ]
    const former = withRunAgain(writes === 'local' ? earlier : [...earlier, ...olderCopies], present)
    const mayHaveForked = slot.hasServedAlone === true
    const last = { ...noted, incarnation: present, isHandedOver: writes === 'shared', mayHaveForked }
    this.#former = hasRecords && writes !== 'local' ? [...former, last] : former
    this.#olderCopies = []
    await this.write(givenUpSlot(slot))
    if (!hasRecords) await this.#disk.erase(this.#replica)
    return this.#setAside()
  }

  /** Gives up a slot whose replica has not opened. It may have taken writes for a moment, so its records are set aside too. */
  async abandon(slot: Slot): Promise<void> {
    const wasMember = this.#former !== undefined
    if (this.#hasOtherData) await this.#setAside()
    const aside = await this.discard(slot)
    if (!wasMember && aside === undefined) await this.forget()
  }

  /** The cluster of this folder has never had a majority, so the folder can start another. */
  async forget(): Promise<void> {
    await this.#setAside()
    this.#former = undefined
    this.#olderCopies = []
    this.#slot = undefined
    await removeFile(this.#file)
  }

  async #setAside(): Promise<string | undefined> {
    this.#hasOtherData = false
    return this.#disk.has(this.#replica) ? this.#disk.setAside(this.#replica) : undefined
  }

  /** The members have taken all keys. The note stays that this folder must not start a cluster. */
  async vacate(slot: Slot, { data }: Departed): Promise<void> {
    await this.write(vacated(slot, { isHandedOver: data !== undefined }))
    if (data === 'needless') await this.#disk.erase(this.#replica)
  }

  async sizeBytes(): Promise<number> {
    return (await this.#disk.sizeOf?.(this.#replica)) ?? 0
  }
}
