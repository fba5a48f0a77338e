/**
 * Knows which disks had each write when it was acknowledged, and which of them the run has destroyed. It reads the virtual disks
 * themselves, and takes no receipt's word. The memory of a process without a data directory counts as a disk that ends with it.
 */
import path from 'node:path'
import type { StoredRecord } from '../../src/core/model/records/record.ts'
import { QuorateError } from '../../src/index.ts'
import type { Pod, Pods } from './platform/pods.ts'
import { valuesIn, valuesOf, type Operation } from './history.ts'

/** What the run has done to the copies of a write. */
export interface Fate {
  /** The disks that answer for it. For a delete, those on which it removed a value. */
  keepers: Set<string>
  /** The number of disks that acknowledged it. */
  copies: number
  isDurable: boolean
  /** The copies that were destroyed while too few others existed. */
  losses: number
  destroyedAtMs: number
  outvotedAtMs: number
  /** Whether a disk that had it was put back to a snapshot. */
  isRolledBack?: boolean
  /** The earlier writes whose place it took on a disk. */
  replaced: readonly Operation[]
}

/** A data directory, or the memory of a process. */
export interface Place {
  readonly disk: string
  readonly pod: Pod
  readonly directory: string | undefined
  readonly isSetAside: boolean
  /** `undefined` for the memory of a process whose replica is not open. */
  readonly has: (write: Operation) => boolean | undefined
}

const VALUES = new WeakMap<StoredRecord, readonly string[]>()

function valuesOfRecord(key: string, record: StoredRecord): readonly string[] {
  const known = VALUES.get(record)
  if (known !== undefined) return known
  const versions = record.kind === 'dotted' ? record.siblings : [record.kind === 'lww' ? record : record.state]
  const values = versions.flatMap(({ value }) =>
    value === null ? [] : [`<${key}>`, ...valuesIn(Buffer.from(value).toString('latin1'))],
  )
  VALUES.set(record, values)
  return values
}

function isInMemory({ node, machine }: Pod, { map, key, value }: Operation): boolean | undefined {
  try {
    return machine.run(() => node?.copy(map, key))?.values.some((one) => valuesOf(key, one).includes(value as string))
  } catch (error) {
    if (error instanceof QuorateError && error.code === 'QUORATE_CLOSED') return undefined
    throw error
  }
}

const disksWith = (places: readonly Place[], write: Operation): Set<string> =>
  new Set(places.filter(({ has }) => has(write)).map(({ disk }) => disk))

const isOnDisk = ({ directory }: Place): boolean => directory !== undefined

export class Ledger {
  readonly fates = new Map<Operation, Fate>()
  readonly #pods: Pods

  constructor(pods: Pods) {
    this.#pods = pods
  }

  /** Every place that can hold a write now, also the volumes that no pod uses. */
  places(): readonly Place[] {
    const pods = this.#pods
    return [...new Map(pods.all.map((pod) => [pod.machine, pod])).values()].flatMap((pod) => {
      const root = pods.dataOf(pod)
      const places = [...pod.machine.disk.contents(path.dirname(root))].map(([directory, { safe }]): Place => {
        const values = new Set<unknown>()
        for (const shelf of safe.values())
          for (const { key, record } of shelf.values())
            for (const value of valuesOfRecord(key, record as StoredRecord)) values.add(value)
        const isSetAside = directory !== root && directory !== path.join(root, 'replica')
        return { disk: pod.machine.name, pod, directory, isSetAside, has: ({ value }) => values.has(value) }
      })
      if (pods.hasDisk(pod) || pod.isGone) return places
      const has: Place['has'] = (write) => isInMemory(pod, write)
      return [...places, { disk: memoryOf(pod), pod, directory: undefined, isSetAside: false, has }]
    })
  }

  /** Call it as a write begins, and its result once the write is acknowledged. */
  begin(write: Operation): () => void {
    const earlier = [...this.fates.keys()].filter(({ key, value }) => key === write.key && value !== null)
    // A write does not reach data that is set aside, so it replaces nothing there.
    const before = earlier.length === 0 ? [] : this.places().filter(({ isSetAside }) => !isSetAside)
    const held = earlier.map((other) => [other, disksWith(before, other)] as const)
    const fate: Fate = {
      keepers: new Set(),
      copies: 0,
      isDurable: false,
      losses: 0,
      destroyedAtMs: Infinity,
      outvotedAtMs: Infinity,
      replaced: [],
    }
    this.fates.set(write, fate)
    return () => {
      const places = this.places()
      const changed = ([other, disks]: (typeof held)[number]): Place[] =>
        places.filter(
          ({ disk, has, isSetAside }) =>
            !isSetAside && disks.has(disk) && has(other) === false && (write.value === null || has(write)),
        )
      const holders = write.value === null ? held.flatMap(changed) : places.filter(({ has }) => has(write))
      fate.replaced = held.filter((one) => changed(one).length > 0).map(([other]) => other)
      fate.isDurable = holders.some(isOnDisk)
      fate.keepers = new Set((fate.isDurable ? holders.filter(isOnDisk) : holders).map(({ disk }) => disk))
      fate.copies = fate.keepers.size
    }
  }

  /** A disk ends whose process could have passed all its writes on. The disks that have them now answer for them. */
  release(disk: string, destroy: () => void): void {
    destroy()
    const others = this.places().filter((place) => place.disk !== disk && !place.pod.isGone)
    for (const [write, fate] of this.fates) {
      if (!fate.keepers.delete(disk)) continue
      const heirs = write.value === null ? others.map((place) => place.disk) : disksWith(others, write)
      for (const heir of heirs) fate.keepers.add(heir)
    }
  }

  /** The run destroys a disk by calling `destroy`, which may leave an older copy on it. */
  destroy(disk: string, destroy: () => void): void {
    const before = this.places().filter((place) => place.disk === disk)
    // A process erases its data after a handover.
    if (before.length === 0) return this.release(disk, destroy)
    destroy()
    const isMemory = !before.some(isOnDisk)
    const after = this.places().filter((place) => !isMemory || place.disk !== disk)
    const left = after.filter((place) => place.disk === disk)
    const { nowMs } = this.#pods
    for (const [write, fate] of this.fates) {
      if ((isMemory && fate.isDurable) || left.some(({ has }) => has(write))) continue
      const wasKeeper = fate.keepers.delete(disk)
      // A tombstone cannot be told from a record that has moved, so every disk may have had it.
      if (write.value !== null && !(isMemory && wasKeeper) && before.every(({ has }) => has(write) === false)) continue
      const inUse = after.filter(
        (place) => !place.isSetAside && !place.pod.isGone && (isOnDisk(place) || !fate.isDurable),
      )
      const others = disksWith(inUse, write)
      fate.isRolledBack ||= left.length > 0
      if (left.length > 0) fate.outvotedAtMs = Math.min(fate.outvotedAtMs, nowMs)
      if (others.size >= Math.max(2, fate.copies)) {
        fate.keepers = others
        continue
      }
      if (++fate.losses > 1 || (others.size < 2 && !wasKeeper)) fate.outvotedAtMs = Math.min(fate.outvotedAtMs, nowMs)
      const hasKeeper = [...disksWith(after, write)].some((other) => fate.keepers.has(other))
      if (fate.keepers.size === 0 || (!hasKeeper && others.size === 0 && fate.losses >= Math.min(2, fate.copies)))
        fate.destroyedAtMs = Math.min(fate.destroyedAtMs, nowMs)
    }
  }
}

export const memoryOf = ({ name }: Pod): string => `the memory of ${name}`
