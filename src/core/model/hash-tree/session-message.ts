/**
 * The messages of an anti-entropy session, their sizes, and the checks that they have to pass.
 *
 * The replica that began the session sends requests. The other answers each from its current state alone and keeps
 * nothing between them. An answer repeats the `id` of its request; ids are never reused. `copies` is n of the
 * keyspaces concerned. `compare` carries full hashes; all other messages carry the 32-bit form, salted with the id of
 * the request (`shortHash`).
 *
 * The codec checks types and whole numbers. The checks here reject nodes and ranges that do not exist or were not
 * asked for, unsorted lists, and answers without progress, which could keep a session going for ever. A wrong hash is
 * not detected, and costs as much as a real difference.
 */
import type { RecordWrite, StoredRecord, Version } from '../records/record.ts'
import { CHILDREN, type KeyName, type PositionRange, firstChild, isNode, hashPositionOf, rangeOf } from './hash-tree.ts'

/** All records of a range as pairs `position, hash`, in ascending order. Leaf hashes at the same position are added. */
export interface RangeList extends PositionRange {
  readonly entries: readonly number[]
}

interface Numbered {
  readonly id: number
}

/** Begins a session: for each n the hash of all partitions that both replicas hold. */
export interface Compare extends Numbered {
  readonly kind: 'compare'
  readonly roots: readonly { readonly copies: number; readonly sum: number }[]
  /** A hash of the sender's confirmed definitions. If it differs, both sides send their definitions. */
  readonly known: number
}

/**
 * For each n with different hashes, the hash of every shared partition in ascending order. Empty if the replicas are
 * equal.
 */
export interface Compared extends Numbered {
  readonly kind: 'compared'
  readonly trees: readonly { readonly copies: number; readonly hashes: readonly number[] }[]
  /** The responder's hash of its confirmed definitions. */
  readonly known: number
}

/** Asks where these nodes differ. */
export interface Descend extends Numbered {
  readonly kind: 'descend'
  readonly copies: number
  readonly nodes: readonly number[]
  /** The hashes of the children of each node, node after node. */
  readonly hashes: readonly number[]
  /** Keys that the hashes of this request and of its answer leave out (anti-entropy/busy-keys.ts). */
  readonly busy?: readonly KeyName[]
}

/** Asks for the records in these ranges. */
export interface List extends Numbered {
  readonly kind: 'list'
  readonly copies: number
  readonly ranges: readonly PositionRange[]
}

/**
 * The differences below the requested nodes: hashes of the next level for large parts, and lists of records for small
 * ones.
 */
export interface Differing extends Numbered {
  readonly kind: 'differing'
  readonly nodes: readonly number[]
  readonly hashes: readonly number[]
  readonly lists: readonly RangeList[]
  /** Ranges that differ and did not fit into this answer. */
  readonly left: readonly PositionRange[]
  /** The number of requested nodes that this answer covers. */
  readonly done: number
  /** The digest of each busy key of the request. */
  readonly digests?: readonly number[]
}

/** Record transfer in both directions: merge the offered records, and send those at the wanted hash positions. */
export interface Transfer extends Numbered {
  readonly kind: 'transfer'
  readonly copies: number
  readonly offered: readonly RecordWrite[]
  /** Pairs `partition, position`. */
  readonly wanted: readonly number[]
  /** The number of records already received at the first wanted position. */
  readonly skip: number
  /** The receiver's clock, as reported before the offered records were read. Old records are refused. */
  readonly asOf: number
  /** Keys that are wanted by name, in place of hash positions. */
  readonly busy?: readonly KeyName[]
}

/** The offered records are durable. Contains the wanted records, except those that equal an offered one. */
export interface Transferred extends Numbered {
  readonly kind: 'transferred'
  readonly records: readonly RecordWrite[]
  /** The number of complete wanted positions or keys, and of records covered at the next one. */
  readonly done: number
  readonly skip: number
}

/** The request was refused: it is invalid, the records are too old, or the replica is not ready for sessions. */
export interface Declined extends Numbered {
  readonly kind: 'declined'
}

export type SessionRequest = Compare | Descend | List | Transfer
export type SessionAnswer = Compared | Differing | Transferred | Declined

/** The most busy keys in one request. Both replicas read their records without yielding. */
export const BUSY_MAX = 32

/** Kind and id. */
const HEAD = 1 + 8
const DIGEST = 8
const SHORT_HASH = 4
const COUNT = 2
const NODE = 4
/** Partition, first and last position. */
const RANGE = 1 + 4 + 4
const HASH_POSITION = 1 + 4
const ENTRY = 4 + SHORT_HASH

/** The size of a message on the wire, without its share of the frame. */
export function messageSizeBytes(message: SessionRequest | SessionAnswer): number {
  switch (message.kind) {
    case 'compare':
      return HEAD + DIGEST + 1 + message.roots.length * (1 + DIGEST)
    case 'compared':
      return totalOf(message.trees, ({ hashes }) => 1 + COUNT + SHORT_HASH * hashes.length, HEAD + DIGEST + 1)
    case 'descend':
      return HEAD + 1 + COUNT + message.nodes.length * (NODE + CHILDREN * SHORT_HASH) + busySizeBytes(message)
    case 'list':
      return HEAD + 1 + COUNT + RANGE * message.ranges.length
    case 'differing': {
      const nodes = HEAD + COUNT + message.nodes.length * (NODE + CHILDREN * SHORT_HASH)
      const lists = totalOf(message.lists, ({ entries }) => RANGE + COUNT + (ENTRY * entries.length) / 2, COUNT)
      const digests = message.digests === undefined ? 0 : COUNT + DIGEST * message.digests.length
      return nodes + lists + COUNT + RANGE * message.left.length + COUNT + digests
    }
    case 'transfer':
      return (
        totalOf(message.offered, recordSizeBytes, HEAD + 1 + 2 * COUNT + 4 + 8) +
        (HASH_POSITION * message.wanted.length) / 2 +
        busySizeBytes(message)
      )
    case 'transferred':
      return totalOf(message.records, recordSizeBytes, HEAD + 2 * COUNT + 4)
    case 'declined':
      return HEAD
  }
}

function busySizeBytes({ busy }: Descend | Transfer): number {
  return busy === undefined ? 0 : totalOf(busy, ({ key }) => 8 + 2 + utf8Bytes(key), COUNT)
}

function totalOf<Of>(list: readonly Of[], size: (of: Of) => number, first: number): number {
  let total = first
  for (const of of list) total += size(of)
  return total
}

/** The size of a record with its keyspace and key. */
export function recordSizeBytes({ key, record }: RecordWrite): number {
  const proposal = record.kind === 'dotted' ? record.proposal : undefined
  const proposalBytes = proposal === undefined ? 0 : 1 + 8 + 8 + stateSizeBytes(proposal.record)
  return 8 + 2 + utf8Bytes(key) + proposalBytes + stateSizeBytes(record)
}

function valueSizeBytes(value: Uint8Array | null): number {
  return value === null ? 0 : 4 + value.length
}

function stateSizeBytes(record: StoredRecord): number {
  const version = ({ by, value, expires }: Pick<Version, 'by' | 'value' | 'expires'>): number =>
    8 + 8 + 1 + (by === undefined ? 0 : 1 + by.length) + (expires === undefined ? 0 : 8) + valueSizeBytes(value)
  if (record.kind === 'lww') return 1 + version(record)
  if (record.kind === 'register') {
    const { operations, proposers } = record.state
    return 1 + 4 * 8 + 2 * COUNT + 8 * (operations.length + proposers.length) + version(record.state)
  }
  const { vector, cloud } = record.context
  const context = 2 * COUNT + 8 * (vector.length + cloud.length)
  return totalOf(record.siblings, (sibling) => 8 + 8 + version(sibling), 1 + context + COUNT)
}

/** Keys are well-formed, so the two halves of a surrogate pair take four bytes together. */
function utf8Bytes(text: string): number {
  let bytes = 0
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit < 0x80) bytes += 1
    else if (unit < 0x800 || (unit >= 0xd800 && unit < 0xe000)) bytes += 2
    else bytes += 3
  }
  return bytes
}

/** The partitions that two replicas share, for each n. */
export type Shared = (copies: number) => readonly number[]

/** The largest number of nodes, ranges or hash positions in one message. */
const LISTED_MAX = 65_536

export function isSoundRequest(question: SessionRequest, shared: Shared): boolean {
  switch (question.kind) {
    case 'compare':
      return (
        isWhole(question.known) &&
        question.roots.length <= LISTED_MAX &&
        question.roots.every(({ sum }) => isWhole(sum))
      )
    case 'descend':
      return areNodes(question, new Set(shared(question.copies))) && areBusyKeys(question, shared)
    case 'list': {
      const partitions = new Set(shared(question.copies))
      return question.ranges.length <= LISTED_MAX && question.ranges.every((range) => isRange(range, partitions))
    }
    case 'transfer':
      return isSoundTransfer(question, new Set(shared(question.copies))) && areBusyKeys(question, shared)
  }
}

export function isSoundAnswer(answer: SessionAnswer, question: SessionRequest, shared: Shared): boolean {
  switch (answer.kind) {
    case 'compared':
      return question.kind === 'compare' && isSoundCompared(answer, shared)
    case 'differing':
      return isSoundDiffering(answer, question, shared)
    case 'transferred':
      return question.kind === 'transfer' && isSoundTraded(answer, question)
    case 'declined':
      return true
  }
}

function areBusyKeys({ busy = [], copies }: Descend | Transfer, shared: Shared): boolean {
  return busy.length <= BUSY_MAX && busy.every((name) => shared(copies).includes(hashPositionOf(name).partition))
}

function isWhole(number: number): boolean {
  return Number.isSafeInteger(number) && number >= 0
}

function isRange({ partition, from, to }: PositionRange, partitions: ReadonlySet<number>): boolean {
  return partitions.has(partition) && isWhole(from) && isWhole(to) && from < to && to <= 2 ** 32
}

type Nodes = Pick<Descend, 'nodes' | 'hashes'>

function areNodes({ nodes, hashes }: Nodes, partitions: ReadonlySet<number>): boolean {
  if (nodes.length > LISTED_MAX || hashes.length !== CHILDREN * nodes.length || !hashes.every(isWhole)) return false
  return nodes.every((node) => isNode(node) && isNode(firstChild(node)) && partitions.has(rangeOf(node).partition))
}

function isSoundTransfer({ wanted, skip, offered, copies, asOf }: Transfer, partitions: ReadonlySet<number>): boolean {
  if (wanted.length > 2 * LISTED_MAX || wanted.length % 2 !== 0 || !isWhole(skip) || !isWhole(copies)) return false
  if (!isWhole(asOf)) return false
  for (let i = 0; i < wanted.length; i += 2) {
    const from = wanted[i + 1] as number
    if (!isRange({ partition: wanted[i] as number, from, to: from + 1 }, partitions)) return false
  }
  return offered.every((write) => partitions.has(hashPositionOf(write).partition))
}

function isSoundCompared({ trees, known }: Compared, shared: Shared): boolean {
  if (!isWhole(known)) return false
  const seen = new Set(trees.map(({ copies }) => copies))
  if (seen.size !== trees.length) return false
  return trees.every(({ copies, hashes }) => hashes.length > 0 && hashes.length === shared(copies).length)
}

function isSoundDiffering(answer: Differing, question: SessionRequest, shared: Shared): boolean {
  const { lists, left, done } = answer
  let asked: readonly PositionRange[]
  if (question.kind === 'descend') {
    const { nodes } = question
    if (!areNodes(answer, new Set(shared(question.copies))) || !isWhole(done) || done > nodes.length) return false
    if ((done === 0 && nodes.length > 0) || answer.digests?.length !== question.busy?.length) return false
    const parents = new Set(nodes)
    if (!answer.nodes.every((node) => parents.has(Math.floor(node / CHILDREN)))) return false
    asked = nodes.map(rangeOf)
  } else if (question.kind === 'list') {
    if (answer.nodes.length > 0 || answer.hashes.length > 0 || lists.length === 0) return false
    asked = question.ranges
  } else {
    return false
  }
  const within = isInOneOf(asked)
  return lists.every((list) => isInOrder(list) && within(list)) && left.every((range) => within(range))
}

/** A request and its answer can each have thousands of ranges, so this uses binary search. */
function isInOneOf(ranges: readonly PositionRange[]): (range: PositionRange) => boolean {
  const sorted = ranges.toSorted((a, b) => a.partition - b.partition || a.from - b.from)
  // The furthest end of each range and the earlier ones of its partition.
  const reach = new Float64Array(sorted.length)
  sorted.forEach(({ partition, to }, i) => {
    reach[i] = sorted[i - 1]?.partition === partition ? Math.max(to, reach[i - 1] as number) : to
  })
  return ({ partition, from, to }) => {
    let [low, high] = [0, sorted.length]
    while (low < high) {
      const middle = (low + high) >> 1
      const other = sorted[middle] as PositionRange
      if ((other.partition - partition || other.from - from) <= 0) low = middle + 1
      else high = middle
    }
    return sorted[low - 1]?.partition === partition && from < to && to <= (reach[low - 1] as number)
  }
}

function isInOrder({ from, to, entries }: RangeList): boolean {
  let next = from
  for (let i = 0; i < entries.length; i += 2) {
    const position = entries[i] as number
    if (!isWhole(position) || position < next || position >= to || !isWhole(entries[i + 1] ?? NaN)) return false
    next = position + 1
  }
  return true
}

/** Only records of wanted positions are accepted, and each answer has to cover at least one more record or position. */
function isSoundTraded({ records, done, skip }: Transferred, { wanted, skip: before, busy }: Transfer): boolean {
  if (busy !== undefined) {
    const isNamed = ({ keyspace, key }: KeyName): boolean =>
      busy.some((name) => name.keyspace === keyspace && name.key === key)
    return done > 0 && done <= busy.length && records.every(isNamed)
  }
  const positions = wanted.length / 2
  if (!isWhole(done) || done > positions || !isWhole(skip)) return false
  if (positions > 0 && done === 0 && skip <= before) return false
  const asked = new Set<number>()
  for (let i = 0; i < wanted.length; i += 2) asked.add((wanted[i] as number) * 2 ** 32 + (wanted[i + 1] as number))
  return records.every((write) => {
    const { partition, position } = hashPositionOf(write)
    return asked.has(partition * 2 ** 32 + position)
  })
}
