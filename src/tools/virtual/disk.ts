/** The disk of a virtual machine: its data directories, none of which is in the file system. */
import { resolve, sep } from 'node:path'
import { invalid } from '../../core/base/errors.ts'
import type { Random } from '../../core/base/random.ts'
import type { RecordChange } from '../../core/model/records/record.ts'
import { refuse } from '../../runtime/storage/disk/level-directory.ts'
import type { Disk, Owner, Storage, StorageIdentity } from '../../runtime/storage/storage.ts'
import { SimDisk, type DiskCopy } from '../sim/world/disk.ts'
import { currentProcess, type VirtualProcess } from './process.ts'
import { VirtualStorage } from './storage.ts'

/** @internal */
export interface VirtualDirectory {
  readonly identity: StorageIdentity
  readonly records: SimDisk
  isOpen: boolean
}

export class VirtualDisk implements Disk {
  /** The duration of a flush. */
  flushMs = 1
  /** @internal The duration of the flush that begins now, for a disk whose flushes differ. */
  nextFlushMs: () => number = () => this.flushMs
  /** Whether so little space is left that replicas refuse writes. */
  isFull = false
  /** @internal The disk is also full for a directory that has taken more changes than this. */
  changesMax = Infinity
  /** Whether each change is checked against the invariants of a replica (sim/world/audit.ts). */
  isAudited = true
  /** @internal Told of each change before a directory takes it. */
  onChange: ((change: RecordChange, directory: VirtualDirectory) => void) | undefined
  readonly #random: Random
  readonly #directories = new Map<string, VirtualDirectory>()

  constructor(random: Random) {
    this.#random = random
  }

  has(directory: string): boolean {
    return this.#directories.has(resolve(directory))
  }

  /** @internal The durable records of a directory and of those below it, by the path of each. */
  contents(parent: string): ReadonlyMap<string, DiskCopy> {
    const within = [...this.#directories].filter(([name]) => `${name}${sep}`.startsWith(`${resolve(parent)}${sep}`))
    return new Map(within.map(([name, { records }]) => [name, records.copy()]))
  }

  /** Deletes a directory and those below it, as a lost disk would. */
  remove(directory: string): void {
    for (const name of this.#closedWithin(directory)) this.#directories.delete(name)
  }

  /** Copies the durable records of a directory, as a snapshot of the volume would. */
  copy({ from, to }: { readonly from: string; readonly to: string }): void {
    const source = this.#directories.get(resolve(from))
    if (source === undefined) throw invalid(`there is no data directory ${from} on this virtual disk`)
    const records = new SimDisk(this.#random)
    records.restore(source.records.copy())
    this.remove(to)
    this.#directories.set(resolve(to), { identity: source.identity, records, isOpen: false })
  }

  async setAside(directory: string): Promise<string> {
    let number = 1
    while (this.has(`${directory}.older-copy-${number}`)) number++
    const to = resolve(`${directory}.older-copy-${number}`)
    this.copy({ from: directory, to })
    this.remove(directory)
    return to
  }

  setAsideFrom(directory: string): readonly string[] {
    return [...this.#directories.keys()].filter((name) => name.startsWith(`${resolve(directory)}.older-copy-`))
  }

  async inspect(directory: string): Promise<Storage> {
    const identity = this.#directories.get(resolve(directory))?.identity
    if (identity === undefined) throw refuse(`There is no data directory ${directory}.`)
    return this.open({ directory, ...identity, randomIdentity: () => identity.incarnation })
  }

  async erase(directory: string): Promise<void> {
    this.remove(directory)
  }

  async open(options: Owner & { readonly directory: string }): Promise<Storage> {
    const owner = currentProcess() as VirtualProcess
    const directory = this.#claim(options)
    const release = (): void => {
      storage.abandon()
      directory.records.crash()
      directory.isOpen = false
    }
    const { scheduler } = owner.hardware
    const storage = new VirtualStorage({
      identity: directory.identity,
      disk: directory.records,
      isFull: () => this.isFull || directory.records.staged > this.changesMax,
      isAudited: this.isAudited,
      onChange: (change) => this.onChange?.(change, directory),
      flushed: () =>
        new Promise((done) =>
          scheduler.at(scheduler.nowUs + Math.ceil(this.nextFlushMs() * 1_000), () => owner.dispatch('io', done)),
        ),
      onClosed: () => {
        if (owner.releases.delete(release)) directory.isOpen = false
      },
    })
    if (owner.isDead) release()
    else owner.releases.add(release)
    return storage
  }

  #claim({
    directory: name,
    clusterId,
    replicaId,
    randomIdentity,
  }: Owner & { readonly directory: string }): VirtualDirectory {
    const directory = this.#directories.get(resolve(name)) ?? {
      identity: { clusterId, replicaId, incarnation: randomIdentity() },
      records: new SimDisk(this.#random),
      isOpen: false,
    }
    const { identity } = directory
    if (directory.isOpen) throw inUse(name)
    if (identity.clusterId !== clusterId || identity.replicaId !== replicaId) {
      throw refuse(
        `The data directory ${name} belongs to replica ${identity.replicaId} of cluster ${identity.clusterId}.`,
      )
    }
    directory.isOpen = true
    this.#directories.set(resolve(name), directory)
    return directory
  }

  #closedWithin(parent: string): readonly string[] {
    const within = [...this.#directories].filter(([name]) => `${name}${sep}`.startsWith(`${resolve(parent)}${sep}`))
    for (const [name, { isOpen }] of within) if (isOpen) throw inUse(name)
    return within.map(([name]) => name)
  }
}

function inUse(directory: string): Error {
  return refuse(`The data directory ${directory} is in use. Close its node, or crash its machine.`)
}
