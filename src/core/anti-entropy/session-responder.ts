/**
 * The answering side of an anti-entropy session.
 *
 * It keeps no state between requests: each answer depends only on the request and the stored records. So lost messages,
 * duplicates and restarts on either side cost one more request. Limits bound the cost of a request, and the answer says
 * how far it got.
 *
 * The host carries out a plan in this order: merge the offered records with the checks of a write, carry out the
 * lookup, and send the answer once the writes are durable.
 */
import { digestOf } from '../model/records/merge.ts'
import type { RecordWrite } from '../model/records/record.ts'
import {
  shortHash,
  CHILDREN,
  firstChild,
  rangeOf,
  type HashTrees,
  type HashTree,
  type PositionRange,
} from '../model/hash-tree/hash-tree.ts'
import { isSoundRequest } from '../model/hash-tree/session-message.ts'
import type {
  Compare,
  Descend,
  Differing,
  SessionAnswer,
  List,
  SessionRequest,
  Transfer,
} from '../model/hash-tree/session-message.ts'
import type { Found, FoundHashes, Lookup, NamedLookup } from '../model/hash-tree/record-lookup.ts'
import type { SharedPartitions } from './shared-partitions.ts'
import { treeWithout, type ReadRecord, type TreeView } from './busy-keys.ts'

export interface SessionLimits {
  /** The approximate size of the largest message. A single record may exceed it. */
  readonly sizeBytesMax: number
  /** The number of positions in the lists of one answer. */
  readonly entriesMax: number
}

export const SESSION_LIMITS: SessionLimits = { sizeBytesMax: 65_536, entriesMax: 1_024 }

/**
 * Parts with at most this many records are listed at once, which takes fewer bytes than the hashes of the levels
 * below.
 */
const LIST_AT = 8

/** Whether the records below a node are listed instead of compared further. */
export function isListed(tree: HashTree, node: number): boolean {
  return !tree.hasChildren(node) || tree.countBelow(node) <= LIST_AT
}

/** The number of nodes that fit into a message of this size. */
export function nodesIn({ sizeBytesMax }: SessionLimits): number {
  return Math.max(CHILDREN, Math.floor(sizeBytesMax / (4 + 4 * CHILDREN)))
}

/** An answer that is ready, or that needs the result of a lookup first. */
export type AnswerPlan =
  | { readonly kind: 'ready'; readonly merges: readonly RecordWrite[]; readonly answer: SessionAnswer }
  | {
      readonly kind: 'lookup'
      readonly merges: readonly RecordWrite[]
      readonly lookup: Lookup | NamedLookup
      readonly answerWith: (found: Found) => SessionAnswer
    }

export interface ResponderConfig {
  readonly hashTrees: HashTrees
  readonly sharing: SharedPartitions
  readonly limits: SessionLimits
  /** The hash of the confirmed definitions. */
  readonly definitionsHash: () => number
  /** @internal Reads busy keys. Without it they count as absent, and are found as differences. */
  readonly read?: ReadRecord
}

const NONE: readonly RecordWrite[] = []

export class SessionResponder {
  readonly #hashTrees: HashTrees
  readonly #sharing: SharedPartitions
  readonly #limits: SessionLimits
  readonly #definitionsHash: () => number
  readonly #read: ReadRecord | undefined

  constructor({ hashTrees, sharing, limits, definitionsHash, read }: ResponderConfig) {
    this.#read = read
    this.#hashTrees = hashTrees
    this.#sharing = sharing
    this.#limits = limits
    this.#definitionsHash = definitionsHash
  }

  /** Plans the answer to a request of the replica with index `peer`. */
  plan(question: SessionRequest, peer: number): AnswerPlan {
    const shared = (copies: number): readonly number[] => this.#sharing.of(copies, { peer })
    if (!isSoundRequest(question, shared)) return ready({ kind: 'declined', id: question.id })
    switch (question.kind) {
      case 'compare':
        return this.#compare(question, shared)
      case 'descend':
        return this.#descend(question)
      case 'list':
        return this.#list(question, { nodes: [], hashes: [], ranges: question.ranges, done: 0 })
      case 'transfer':
        return this.#transfer(question)
    }
  }

  #compare({ id, roots }: Compare, shared: (copies: number) => readonly number[]): AnswerPlan {
    const theirs = new Map(roots.map(({ copies, sum }) => [copies, sum]))
    const trees: { copies: number; hashes: readonly number[] }[] = []
    for (const copies of new Set([...theirs.keys(), ...this.#hashTrees.copies()])) {
      const partitions = shared(copies)
      if (partitions.length === 0) continue
      const tree = this.#hashTrees.treeOf(copies)
      if (tree.total(partitions) === (theirs.get(copies) ?? 0)) continue
      trees.push({ copies, hashes: tree.roots(partitions).map((sum) => shortHash(sum, id)) })
    }
    return ready({ kind: 'compared', id, trees, known: this.#definitionsHash() })
  }

  #descend(question: Descend): AnswerPlan {
    const tree = this.#hashTrees.treeOf(question.copies)
    const digests = question.busy?.map((name) =>
      digestOf(this.#hashTrees.holds(name.keyspace, question) ? this.#read?.(name) : undefined),
    )
    const view = treeWithout(tree, question.busy ?? [], digests ?? [])
    const nodesMax = nodesIn(this.#limits)
    const nodes: number[] = []
    const hashes: number[] = []
    const ranges: PositionRange[] = []
    let done = 0
    for (const node of question.nodes) {
      // Leaves room for all children of the node.
      if (done > 0 && nodes.length + ranges.length + CHILDREN > nodesMax) break
      for (const child of childrenThatDiffer(view, node, {
        hashes: question.hashes,
        at: CHILDREN * done,
        salt: question.id,
      })) {
        if (isListed(tree, child)) {
          ranges.push(rangeOf(child))
        } else {
          nodes.push(child)
          for (const sum of view.childSums(child)) hashes.push(shortHash(sum, question.id))
        }
      }
      done++
    }
    return this.#list(question, { nodes, hashes, ranges, done, ...(digests && { digests }) })
  }

  #list({ id, copies }: Descend | List, draft: Draft): AnswerPlan {
    const { ranges, ...known } = draft
    if (ranges.length === 0) return ready({ kind: 'differing', id, ...known, lists: [], left: [] })
    return {
      kind: 'lookup',
      merges: NONE,
      lookup: { kind: 'digests', copies, ranges, entriesMax: this.#limits.entriesMax, salt: id },
      answerWith: (found): Differing => {
        const { lists } = found as FoundHashes
        return { kind: 'differing', id, ...known, lists, left: beyond(ranges, lists) }
      },
    }
  }

  #transfer({ id, copies, offered, wanted, skip, busy }: Transfer): AnswerPlan {
    const merges = offered.filter(({ keyspace }) => this.#hashTrees.holds(keyspace, { copies }))
    const { sizeBytesMax } = this.#limits
    if (wanted.length === 0 && busy === undefined)
      return { ...ready({ kind: 'transferred', id, records: NONE, done: 0, skip: 0 }), merges }
    return {
      kind: 'lookup',
      merges,
      lookup:
        busy === undefined
          ? { kind: 'records', copies, places: wanted, skip, sizeBytesMax }
          : { kind: 'named', names: busy, sizeBytesMax },
      answerWith: (found): SessionAnswer => {
        if (found.kind !== 'records') return { kind: 'declined', id }
        const known = new Map(offered.map((write) => [nameOf(write), digestOf(write.record)]))
        const records = found.records.filter(
          (write) =>
            this.#hashTrees.holds(write.keyspace, { copies }) && known.get(nameOf(write)) !== digestOf(write.record),
        )
        return { kind: 'transferred', id, records, done: found.done, skip: found.skip }
      },
    }
  }
}

interface Draft {
  readonly nodes: readonly number[]
  readonly hashes: readonly number[]
  readonly ranges: readonly PositionRange[]
  readonly done: number
  readonly digests?: readonly number[]
}

/**
 * The children of a node whose hashes differ from `theirs`. If this tree ends at the node, the node itself, which is
 * then listed.
 * @internal
 */
export function childrenThatDiffer(
  tree: TreeView,
  node: number,
  theirs: { readonly hashes: readonly number[]; readonly at: number; readonly salt: number },
): number[] {
  if (!tree.hasChildren(node)) return [node]
  const differing: number[] = []
  tree.childSums(node).forEach((sum, i) => {
    if (shortHash(sum, theirs.salt) !== theirs.hashes[theirs.at + i]) differing.push(firstChild(node) + i)
  })
  return differing
}

/** The parts of the ranges that the lists do not cover. */
function beyond(ranges: readonly PositionRange[], lists: readonly PositionRange[]): PositionRange[] {
  const left = ranges.slice(lists.length)
  const last = lists.at(-1)
  const range = ranges[lists.length - 1]
  if (last === undefined || range === undefined || last.to >= range.to) return left
  return [{ partition: range.partition, from: last.to, to: range.to }, ...left]
}

function ready(answer: SessionAnswer): AnswerPlan {
  return { kind: 'ready', merges: NONE, answer }
}

function nameOf({ keyspace, key }: RecordWrite): string {
  return `${keyspace}/${key}`
}
