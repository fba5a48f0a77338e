/**
 * Hash trees (Merkle trees) over the records of a replica, updated with every write.
 *
 * A record has a *hash position*: the partition of its key and a 32-bit *position*, which is a hash of key and
 * keyspace. Its *leaf hash* covers its hash position and its causal state. The hash of a node is the sum of the leaf
 * hashes below it, modulo 2^52. So a write costs two additions however large the store is, and replicas whose trees
 * have different depths can still compare. Only the lowest level and the partitions are stored; the levels between are
 * added up on demand.
 *
 * Sums of hashes can be forged by choosing the records (Wagner, "A Generalized Birthday Problem", 2002). Members are
 * authenticated and trusted, and the hashed dots and operation numbers are chosen by replicas and coordinators, not by
 * clients. Accidental differences cancel with probability 2^-52; reads then still repair the key. Unlike XOR, a sum
 * also shows a record that was counted twice.
 *
 * There is one tree for each n among the keyspaces, since a partition has other replicas with another n.
 *
 * docs/internals/anti-entropy.md compares alternatives. With a million keys one difference
 * costs 1.5 kB and four round trips, and a thousand differences cost 160 bytes each beside their records.
 *
 * The caller reports each write once, with the digest that the key had before.
 */
import { Digest, finish, hashTwice, type HashPair } from '../../base/hash.ts'
import { invariant } from '../../base/invariant.ts'
import { ABSENT } from '../records/merge.ts'
import { PARTITIONS } from '../membership/placement.ts'

/** Leaf hashes and sums are below this. */
const MODULUS = 2 ** 52
/** Each level of the tree adds this many bits of the position. */
const CHILD_BITS = 3
export const CHILDREN: number = 2 ** CHILD_BITS
const PARTITION_BITS = 8
const POSITION_BITS = 32
/** Node numbers have at most this many bits below the leading one, so they fit a 31-bit integer. */
const NODE_BITS_MAX = 29

/** Adds the hashes of two disjoint sets of records. */
export function addHashes(a: number, b: number): number {
  const sum = a + b
  return sum >= MODULUS ? sum - MODULUS : sum
}

/** The hash of a set of records without a part of them. */
export function withoutHash(sum: number, part: number): number {
  return addHashes(sum, MODULUS - part)
}

/**
 * The 32-bit form in which hashes travel below the root. It depends on the id of the request, so two different hashes
 * that look equal in one message (a chance of 2^-32) differ in the next.
 */
export function shortHash(digest: number, salt: number): number {
  const short = new Digest()
  short.add(digest)
  short.add(salt)
  return short.value() >>> 0
}

/** Records of one partition with positions from `from` up to, but not including, `to`. */
export interface PositionRange {
  readonly partition: number
  readonly from: number
  /** At most 2^32. */
  readonly to: number
}

export interface KeyName {
  readonly keyspace: number
  readonly key: string
}

/**
 * A key whose hashes are known. The lowest bits of `hash` are its partition, and `seededHash` is its position there. Several
 * records can share a position.
 */
export interface HashedKey extends Readonly<HashPair> {
  readonly keyspace: number
}

/** The seed from which the keys of a keyspace get their positions. */
export function seedOf(keyspace: number): number {
  return keyspace ^ Math.floor(keyspace / 2 ** 32)
}

/** The leaf hash of a record. */
export function itemOf({ keyspace, key }: KeyName, digest: number): number {
  const { hash, seededHash } = hashTwice(key, seedOf(keyspace))
  return mix(hash, seededHash, digest)
}

/**
 * Both halves depend on the whole hash position and the whole digest. The inputs are hashes already, so a few steps are
 * enough. The lowest bits of the key's hash are the partition; the other bits distinguish keys with equal positions.
 */
function mix(hash: number, position: number, digest: number): number {
  const low = digest | 0
  const high = Math.floor(digest / 2 ** 32) | 0
  const left = finish((finish(hash + low) ^ position) + Math.imul(high, 0x9e3779b1))
  const right = finish((finish(position ^ low) + high) ^ hash)
  return (left & 0xfffff) * 2 ** 32 + right
}

/**
 * Nodes are numbered like those of a heap: a leading one, the partition, then `CHILD_BITS` of the position for each
 * level. The node of a partition is 256 plus its number.
 */
export function partitionNode(partition: number): number {
  return PARTITIONS + partition
}

/** The first child of a node. Its siblings have the following numbers. */
export function firstChild(node: number): number {
  return node * CHILDREN
}

function bitsOf(node: number): number {
  return 31 - Math.clz32(node)
}

/** Whether this is a valid node number at any depth. */
export function isNode(node: number): boolean {
  if (!Number.isInteger(node) || node < PARTITIONS || node >= 2 ** (NODE_BITS_MAX + 1)) return false
  return (bitsOf(node) - PARTITION_BITS) % CHILD_BITS === 0
}

/** The range of hash positions below a node. */
export function rangeOf(node: number): PositionRange {
  const below = bitsOf(node) - PARTITION_BITS
  const width = 2 ** POSITION_BITS / (1 << below)
  const from = (node & ((1 << below) - 1)) * width
  return { partition: (node >>> below) & (PARTITIONS - 1), from, to: from + width }
}

/** A write as the tree sees it. `ABSENT` stands for no record. */
export interface HashChange extends KeyName {
  readonly before: number
  readonly after: number
}

export interface TreePart {
  readonly sum: number
  /** The number of records. */
  readonly count: number
}

/** With 512 leaves in each of 256 partitions a tree takes 1.5 MB, and with a million records a leaf holds eight. */
const LEAF_BITS = 9

export class HashTree {
  readonly #leafBits: number
  readonly #roots = new Float64Array(PARTITIONS)
  readonly #counts = new Uint32Array(PARTITIONS)
  /**
   * The lowest level, partition by partition. The system commits a page only when it is written, so small replicas use
   * little memory.
   */
  readonly #leafSums: Float64Array
  readonly #leafCounts: Uint32Array

  /** @param leafBits The depth of this tree in bits, a multiple of `CHILD_BITS`. Peers may use another depth. */
  constructor(leafBits: number = LEAF_BITS) {
    const deepest = NODE_BITS_MAX - PARTITION_BITS
    invariant(leafBits > 0 && leafBits <= deepest && leafBits % CHILD_BITS === 0, 'a tree has whole levels')
    this.#leafBits = leafBits
    this.#leafSums = new Float64Array(PARTITIONS * 2 ** leafBits)
    this.#leafCounts = new Uint32Array(PARTITIONS * 2 ** leafBits)
  }

  update(change: HashChange): void {
    const { before, after } = change
    if (before !== after) this.updateAt(hashTwice(change.key, seedOf(change.keyspace)), before, after)
  }

  /** `update` for a key whose hashes are known. */
  updateAt({ hash, seededHash: position }: Readonly<HashPair>, before: number, after: number): void {
    const partition = hash & (PARTITIONS - 1)
    const removed = before === ABSENT ? 0 : MODULUS - mix(hash, position, before)
    const added = after === ABSENT ? 0 : mix(hash, position, after)
    const difference = addHashes(removed, added)
    const leaf = (partition << this.#leafBits) | (position >>> (POSITION_BITS - this.#leafBits))
    this.#leafSums[leaf] = addHashes(this.#leafSums[leaf] as number, difference)
    this.#roots[partition] = addHashes(this.#roots[partition] as number, difference)
    if (before !== ABSENT && after !== ABSENT) return
    const more = after === ABSENT ? -1 : 1
    this.#leafCounts[leaf] = (this.#leafCounts[leaf] as number) + more
    this.#counts[partition] = (this.#counts[partition] as number) + more
  }

  /** The number, hash and count of each leaf that has records, in one flat list. */
  leaves(): readonly number[] {
    const leaves: number[] = []
    for (let partition = 0; partition < PARTITIONS; partition++) {
      if (this.#counts[partition] === 0) continue
      for (let leaf = partition << this.#leafBits; leaf < (partition + 1) << this.#leafBits; leaf++) {
        const count = this.#leafCounts[leaf] as number
        if (count > 0) leaves.push(leaf, this.#leafSums[leaf] as number, count)
      }
    }
    return leaves
  }

  /** Fills an empty leaf with what `leaves` listed for a tree of the same depth. */
  fillLeaf(leaf: number, { sum, count }: TreePart): void {
    const partition = leaf >>> this.#leafBits
    this.#leafSums[leaf] = sum
    this.#leafCounts[leaf] = count
    this.#roots[partition] = addHashes(this.#roots[partition] as number, sum)
    this.#counts[partition] = (this.#counts[partition] as number) + count
  }

  /** The hash of several partitions together. */
  total(partitions: readonly number[]): number {
    let sum = 0
    for (const partition of partitions) sum = addHashes(sum, this.#roots[partition] as number)
    return sum
  }

  /** The hash of each of these partitions. */
  roots(partitions: readonly number[]): number[] {
    return partitions.map((partition) => this.#roots[partition] as number)
  }

  /** Whether the tree has hashes for the node's children. */
  hasChildren(node: number): boolean {
    return bitsOf(node) - PARTITION_BITS < this.#leafBits
  }

  /** The number of records below a node. For a node below the lowest level it is the number in the whole leaf. */
  countBelow(node: number): number {
    return this.#part(node).count
  }

  /** The hashes of a node's children. The caller checks `hasChildren` first. */
  childSums(node: number): number[] {
    const first = firstChild(node)
    const sums: number[] = []
    for (let child = first; child < first + CHILDREN; child++) sums.push(this.#part(child).sum)
    return sums
  }

  #part(node: number): TreePart {
    const depth = bitsOf(node) - PARTITION_BITS
    const below = Math.min(depth, this.#leafBits)
    const prefix = (node >>> (depth - below)) & ((1 << below) - 1)
    const partition = (node >>> depth) & (PARTITIONS - 1)
    if (below === 0) return { sum: this.#roots[partition] as number, count: this.#counts[partition] as number }
    const width = 1 << (this.#leafBits - below)
    const first = (partition << this.#leafBits) + prefix * width
    let sum = 0
    let count = 0
    for (let leaf = first; leaf < first + width; leaf++) {
      sum = addHashes(sum, this.#leafSums[leaf] as number)
      count += this.#leafCounts[leaf] as number
    }
    return { sum, count }
  }
}

/** The hash trees of a replica, one for each n among its keyspaces. */
export class HashTrees {
  readonly #trees = new Map<number, HashTree>()
  readonly #copiesOf: (keyspace: number) => number | undefined
  readonly #leafBits: number | undefined
  /** The tree of the last update. Consecutive writes mostly go to the same keyspace. */
  #last: { readonly keyspace: number; readonly tree: HashTree } | undefined

  /**
   * @param copiesOf Returns n of a keyspace, or `undefined` for the replica's own records, which are not compared.
   * The owner calls `clear` before the answer for a keyspace changes.
   */
  constructor(copiesOf: (keyspace: number) => number | undefined, leafBits?: number) {
    this.#copiesOf = copiesOf
    this.#leafBits = leafBits
  }

  /** A hash of what determines the trees besides the records: their depth, and the tree of each keyspace. */
  shapeOf(keyspaces: readonly number[]): number {
    const shape = new Digest()
    shape.add(this.#leafBits ?? LEAF_BITS)
    for (const keyspace of keyspaces.toSorted((a, b) => a - b)) shape.addAll([keyspace, this.#copiesOf(keyspace) ?? 0])
    return shape.value()
  }

  /** Removes all hashes. */
  clear(): void {
    this.#trees.clear()
    this.#last = undefined
  }

  update(change: HashChange): void {
    this.#treeFor(change.keyspace)?.update(change)
  }

  /** `update` for a key whose hashes are known. */
  updateAt(key: HashedKey, before: number, after: number): void {
    this.#treeFor(key.keyspace)?.updateAt(key, before, after)
  }

  #treeFor(keyspace: number): HashTree | undefined {
    if (this.#last?.keyspace === keyspace) return this.#last.tree
    const copies = this.#copiesOf(keyspace)
    if (copies === undefined) return undefined
    this.#last = { keyspace, tree: this.treeOf(copies) }
    return this.#last.tree
  }

  /** Whether the records of this keyspace belong to the tree for this n. */
  holds(keyspace: number, { copies }: { readonly copies: number }): boolean {
    return this.#copiesOf(keyspace) === copies
  }

  /** The tree for keyspaces with this n, created if there is none. */
  treeOf(copies: number): HashTree {
    let tree = this.#trees.get(copies)
    if (tree === undefined) this.#trees.set(copies, (tree = new HashTree(this.#leafBits)))
    return tree
  }

  /** The values of n that have trees, in ascending order. */
  copies(): number[] {
    return [...this.#trees.keys()].toSorted((a, b) => a - b)
  }
}

/** The hash position of a record in 32 bits, signed: its partition, and the top 24 bits of its position. */
export function positionHash(keyspace: number, key: string): number {
  const { hash, seededHash } = hashTwice(key, seedOf(keyspace))
  return positionHashOf(hash, seededHash)
}

/** `positionHash` from both hashes of a hash position. */
export function positionHashOf(hash: number, position: number): number {
  return (hash << (POSITION_BITS - PARTITION_BITS)) | (position >>> PARTITION_BITS)
}

/** The partition of the key that has this `positionHash`. */
export function partitionIn(hash: number): number {
  return hash >>> (POSITION_BITS - PARTITION_BITS)
}

export function partitionAt({ hash }: Readonly<HashPair>): number {
  return hash & (PARTITIONS - 1)
}

/** The partition and position of a record. */
export function hashPositionOf({ keyspace, key }: KeyName): { readonly partition: number; readonly position: number } {
  const hashes = hashTwice(key, seedOf(keyspace))
  return { partition: partitionAt(hashes), position: hashes.seededHash >>> 0 }
}
