/**
 * Busy keys: those that have changed just before a session. The session compares them by name, and searches the trees without them.
 *
 * A key whose write is under way differs down to its leaf, and to list a leaf a disk has to walk over all keys. The initiator knows the
 * names of such keys from its change log. Both replicas subtract them from their hashes, so whatever else differs is still found.
 */
import { append } from '../base/append.ts'
import type { ChangeLog } from '../base/change-log.ts'
import {
  CHILDREN,
  hashPositionOf,
  itemOf,
  rangeOf,
  withoutHash,
  type HashTree,
  type KeyName,
  type PositionRange,
} from '../model/hash-tree/hash-tree.ts'
import { BUSY_MAX, recordSizeBytes } from '../model/hash-tree/session-message.ts'
import { ABSENT, digestOf } from '../model/records/merge.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'

/** Returns `undefined` for a damaged record too. */
export type ReadRecord = (name: KeyName) => StoredRecord | undefined

export type TreeView = Pick<HashTree, 'hasChildren' | 'childSums'>

/** A tree without the records of these keys, given their present digests. It is valid until the next write. */
export function treeWithout(tree: HashTree, names: readonly KeyName[], digests: readonly number[]): TreeView {
  const items = names.flatMap((name, at) => {
    const digest = digests[at] as number
    return digest === ABSENT ? [] : [{ ...hashPositionOf(name), hash: itemOf(name, digest) }]
  })
  if (items.length === 0) return tree
  const childSums = (node: number): number[] => {
    const { partition, from, to } = rangeOf(node)
    const sums = tree.childSums(node)
    for (const item of items) {
      if (item.partition !== partition || item.position < from || item.position >= to) continue
      const child = Math.floor((CHILDREN * (item.position - from)) / (to - from))
      sums[child] = withoutHash(sums[child] as number, item.hash)
    }
    return sums
  }
  return { hasChildren: (node) => tree.hasChildren(node), childSums }
}

/** A session hashes the keys of so many changes in one turn: a few milliseconds. */
const CHANGES_MAX = 4_096

interface ChangedKey extends KeyName {
  readonly copies: number
}

export interface BusySource {
  /** The keys that have changed lately, each once, and the latest last. */
  readonly changed: () => readonly ChangedKey[]
  readonly read: ReadRecord
}

interface ChangingKey {
  readonly name: KeyName
  readonly copies: number
  readonly position: number
  /** Higher for a later change. */
  readonly order: number
}

/** The busy keys of one session. */
export class BusyKeys {
  readonly #source: BusySource
  /** Filled once a difference is found. */
  #byPartition: Map<number, ChangingKey[]> | undefined
  /** The digest of each key when it was last named in a request. */
  readonly #asked = new Map<KeyName, number>()
  /** The keys that have to be transferred, each with its n. */
  readonly #differing = new Map<KeyName, number>()

  constructor(source: BusySource = { changed: () => [], read: () => undefined }) {
    this.#source = source
  }

  get hasDiffering(): boolean {
    return this.#differing.size > 0
  }

  /** The latest busy keys below these nodes, for a request, and the tree without them. */
  ask(
    tree: HashTree,
    { copies, nodes }: { readonly copies: number; readonly nodes: readonly number[] },
  ): { readonly names: readonly KeyName[]; readonly view: TreeView } {
    const below = nodes.flatMap((node) => this.#within(copies, rangeOf(node)))
    const names = below
      .toSorted((a, b) => b.order - a.order)
      .slice(0, BUSY_MAX)
      .map(({ name }) => name)
    const digests = this.#digestsOf(names)
    names.forEach((name, at) => this.#asked.set(name, digests[at] as number))
    return { names, view: treeWithout(tree, names, digests) }
  }

  /**
   * Takes the peer's digests of the keys of a request, and returns the tree without those keys. A key needs no transfer if the peer has
   * a state that it has had here during the session.
   */
  answered(
    tree: HashTree,
    { copies, busy = [] }: { readonly copies: number; readonly busy?: readonly KeyName[] },
    theirs: readonly number[] = [],
  ): TreeView {
    const digests = this.#digestsOf(busy)
    busy.forEach((name, at) => {
      if (theirs[at] === digests[at] || theirs[at] === this.#asked.get(name)) this.#differing.delete(name)
      else this.#differing.set(name, copies)
    })
    return treeWithout(tree, busy, digests)
  }

  /** The lists of this range were compared, which covers its busy keys too. */
  listed(copies: number, range: PositionRange): void {
    if (this.hasDiffering) for (const { name } of this.#within(copies, range)) this.#differing.delete(name)
  }

  /** Begins a transfer of keys that differ. The last record may exceed the size. */
  take(sizeBytesMax: number): {
    readonly copies: number
    readonly busy: readonly KeyName[]
    readonly offered: readonly RecordWrite[]
  } {
    const [copies = 0] = this.#differing.values()
    const busy: KeyName[] = []
    const offered: RecordWrite[] = []
    let sizeBytes = 0
    for (const [name, itsCopies] of this.#differing) {
      if (itsCopies !== copies || busy.length === BUSY_MAX || sizeBytes > sizeBytesMax) break
      this.#differing.delete(name)
      busy.push(name)
      const record = this.#source.read(name)
      if (record === undefined) continue
      offered.push({ ...name, record })
      sizeBytes += recordSizeBytes({ ...name, record })
    }
    return { copies, busy, offered }
  }

  /** The answer to a transfer had no room for these keys. */
  again(copies: number, names: readonly KeyName[]): void {
    for (const name of names) this.#differing.set(name, copies)
  }

  #digestsOf(names: readonly KeyName[]): readonly number[] {
    return names.map((name) => digestOf(this.#source.read(name)))
  }

  #within(copies: number, { partition, from, to }: PositionRange): readonly ChangingKey[] {
    const keys = (this.#byPartition ??= byPartition(this.#source)).get(partition) ?? []
    return keys.filter((key) => key.copies === copies && key.position >= from && key.position < to)
  }
}

function byPartition({ changed }: BusySource): Map<number, ChangingKey[]> {
  const keys = new Map<number, ChangingKey[]>()
  for (const [order, { keyspace, key, copies }] of changed().entries()) {
    const name = { keyspace, key }
    const { partition, position } = hashPositionOf(name)
    append(keys, partition, { name, copies, position, order })
  }
  return keys
}

/** The latest keys that have changed after a position of the log. `copiesOf` returns `undefined` for a keyspace that was dropped. */
export function recentChanges(
  log: ChangeLog,
  since: number,
  copiesOf: (keyspace: number) => number | undefined,
): readonly ChangedKey[] {
  const changed: ChangedKey[] = []
  log.eachKey(Math.max(since, log.last - CHANGES_MAX), (keyspace, key) => {
    const copies = copiesOf(keyspace)
    if (copies !== undefined) changed.push({ keyspace, key, copies })
    return true
  })
  return changed
}
