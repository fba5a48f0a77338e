/**
 * The initiator of an anti-entropy session. Two replicas find the records that differ in their common partitions, and
 * both merge them.
 *
 * The session sends one request at a time. It compares the root hashes, then descends the hash tree (Merkle tree) where
 * they differ, two levels per round trip. Small subtrees are listed. At each hash position that differs, this side
 * sends its records and requests the peer's. Records are transferred before the search continues, so memory does not
 * grow with the difference.
 *
 * An unanswered request is repeated unchanged; requests are idempotent. Writes continue on both sides meanwhile. They
 * can cause an unnecessary transfer, or leave a key to the next session, but never undo a merge.
 *
 * The host merges `merges` before the next call, performs the lookup in `lookup`, sends `question`, and calls `tick` by
 * `wakeAt`. After each call one of them is set, or `outcome` is.
 */
import type { RecordWrite } from '../model/records/record.ts'
import {
  shortHash,
  CHILDREN,
  partitionNode,
  rangeOf,
  type HashTrees,
  type PositionRange,
} from '../model/hash-tree/hash-tree.ts'
import { isSoundAnswer } from '../model/hash-tree/session-message.ts'
import { messageSizeBytes } from '../model/hash-tree/session-message.ts'
import type {
  Compared,
  Differing,
  SessionAnswer,
  SessionRequest,
  RangeList,
  Transferred,
} from '../model/hash-tree/session-message.ts'
import { childrenThatDiffer, isSmall, nodesIn, type SessionLimits } from './session-responder.ts'
import type { Found, FoundHashes, Lookup } from '../model/hash-tree/record-lookup.ts'
import type { SharedPartitions } from './shared-partitions.ts'
import { TransferQueue } from './transfer-queue.ts'

/**
 * `done`: no more differences were found. `silent`: the peer did not answer. `declined`: the peer refused.
 * `bad-answer`: an answer failed the checks. The next session starts over with what still differs.
 */
export type SessionOutcome = 'done' | 'silent' | 'declined' | 'bad-answer'

/** The effects that the session wants from its host. The host clears them. */
export class SessionStep {
  question: SessionRequest | undefined = undefined
  lookup: Lookup | undefined = undefined
  merges: readonly RecordWrite[] = []
  wakeAt: number = Infinity
  outcome: SessionOutcome | undefined = undefined

  clear(): void {
    this.question = this.lookup = this.outcome = undefined
    this.merges = []
    this.wakeAt = Infinity
  }
}

/** Counters of a session. */
export interface SessionProgress {
  rounds: number
  sentBytes: number
  receivedBytes: number
  /** Hash positions that differ. */
  differing: number
  /** Records sent and received. */
  offered: number
  received: number
}

export interface SessionConfig {
  readonly hashTrees: HashTrees
  readonly sharing: SharedPartitions
  /** The index of the other replica. */
  readonly peer: number
  readonly limits: SessionLimits
  /** Returns an id that no earlier request to this peer had. */
  readonly nextId: () => number
  /** The hash of the confirmed definitions. */
  readonly definitionsHash: () => number
  /** A request is repeated after this time without an answer. */
  readonly timeoutMs: number
  /** Attempts for one request. */
  readonly attemptsMax: number
  /** A lower bound of the peer's clock at `sinceMs`. */
  readonly asOf: (sinceMs: number, nowMs: number) => number
  /** Records are refused if their answer takes longer than this. */
  readonly ageMsMax: number
  /** Whether clients are being served. Never, by default. */
  readonly isServing?: (nowMs: number) => boolean
  /** The rate limit: the earliest time for the next request, given the size of the last round trip. */
  readonly pace: (sizeBytes: number, nowMs: number) => number
}

interface Pending<Of> {
  readonly copies: number
  readonly of: Of
}

/** Lists from the peer, with the id of their request, which salts their hashes. */
interface Listed {
  readonly copies: number
  readonly salt: number
  readonly lists: readonly RangeList[]
}

/** The search pauses once this many hash positions wait for transfer. */
const TRANSFERS_QUEUED_MAX = 4_096
/**
 * Nodes per message while clients are served. Both replicas compare a message's nodes in one go, which delays calls.
 */
const NODES_SERVING = 128
/** The root of a partition counts as so many of them, since its children are summed from all its leaves. */
const ROOT_NODES = 4

export class AntiEntropySession {
  readonly progress: SessionProgress = {
    rounds: 0,
    sentBytes: 0,
    receivedBytes: 0,
    differing: 0,
    offered: 0,
    received: 0,
  }
  readonly #config: SessionConfig
  readonly #shared: (copies: number) => readonly number[]
  /** The remaining work. Transfers come first, then lists to compare, ranges to request, and nodes to compare. */
  readonly #nodes: Pending<number>[] = []
  readonly #ranges: Pending<PositionRange>[] = []
  readonly #lists: Listed[] = []
  readonly #transfers = new TransferQueue()
  #question: SessionRequest | undefined = undefined
  #lookup: Lookup | undefined = undefined
  /** The lists of the peer that the current lookup is compared with. */
  #comparing: Listed | undefined = undefined
  #attempts = 0
  /** The times at which the request was created and its offered records were read. */
  #askedAtMs = -Infinity
  #readAtMs = -Infinity
  /** The time of the next transmission of the request. */
  #dueAt = Infinity
  #roundBytes = 0
  #isEnded = false
  /** The number of partitions that differed at the start. */
  #differingAtFirst = 0

  constructor(config: SessionConfig) {
    this.#config = config
    this.#shared = (copies) => config.sharing.of(copies, { peer: config.peer })
  }

  /** Progress from 0 to 1: the share of the initially differing partitions that are done. */
  get share(): number {
    if (this.#isEnded) return 1
    const question = this.#question
    const asked = question?.kind === 'list' ? question.ranges : []
    const ranges = [...this.#ranges.map(({ of }) => of), ...asked]
    const nodes = [...this.#nodes.map(({ of }) => of), ...(question?.kind === 'descend' ? question.nodes : [])]
    const lists = [...this.#lists, ...(this.#comparing === undefined ? [] : [this.#comparing])].flatMap(
      (of) => of.lists,
    )
    const left = new Set([...ranges, ...nodes.map(rangeOf), ...lists].map(({ partition }) => partition))
    for (const partition of this.#transfers.partitions()) left.add(partition)
    return this.#differingAtFirst === 0 ? 0 : Math.max(0, 1 - left.size / this.#differingAtFirst)
  }

  begin(nowMs: number, step: SessionStep): void {
    const { hashTrees, definitionsHash } = this.#config
    const roots: { copies: number; sum: number }[] = []
    for (const copies of hashTrees.copies()) {
      const partitions = this.#shared(copies)
      if (partitions.length > 0) roots.push({ copies, sum: hashTrees.treeOf(copies).total(partitions) })
    }
    this.#ask({ kind: 'compare', id: this.#config.nextId(), roots, known: definitionsHash() }, nowMs, step)
  }

  /** Handles an answer. Duplicates and answers to earlier requests are ignored. */
  answered(answer: SessionAnswer, nowMs: number, step: SessionStep): void {
    const question = this.#question
    if (this.#isEnded || question === undefined || this.#attempts === 0 || answer.id !== question.id) {
      step.wakeAt = this.#dueAt
      return
    }
    if (answer.kind === 'declined') return this.#end('declined', step)
    if (!isSoundAnswer(answer, question, this.#shared)) return this.#end('bad-answer', step)
    if (answer.kind === 'transferred' && nowMs - this.#askedAtMs > this.#config.ageMsMax)
      return this.#end('silent', step)
    const size = messageSizeBytes(answer)
    this.progress.receivedBytes += size
    this.#roundBytes += size
    this.progress.rounds++
    this.#question = undefined
    this.#dueAt = Infinity
    if (answer.kind === 'compared') this.#compared(answer)
    else if (answer.kind === 'differing') this.#differing(answer, question)
    else this.#transferred(answer, question, step)
    this.#next(nowMs, step)
  }

  /** The host has finished the lookup. */
  lookupDone(found: Found, nowMs: number, step: SessionStep): void {
    const lookup = this.#lookup
    if (this.#isEnded || lookup === undefined) return
    this.#lookup = undefined
    if (found.kind === 'digests') {
      this.#compareLists(found)
      this.#next(nowMs, step)
    } else {
      const { copies } = lookup
      const { wanted, skip } = this.#transfers.taken(found)
      this.progress.offered += found.records.length
      const asOf = this.#config.asOf(this.#readAtMs, nowMs)
      const what = { copies, offered: found.records, wanted, skip, asOf }
      this.#ask({ kind: 'transfer', id: this.#config.nextId(), ...what }, nowMs, step)
    }
  }

  tick(nowMs: number, step: SessionStep): void {
    if (this.#question !== undefined && nowMs >= this.#dueAt) this.#send(this.#question, nowMs, step)
    else step.wakeAt = this.#dueAt
  }

  #ask(question: SessionRequest, nowMs: number, step: SessionStep): void {
    this.#question = question
    this.#attempts = 0
    this.#askedAtMs = nowMs
    this.#dueAt = Math.max(nowMs, this.#config.pace(this.#roundBytes, nowMs))
    this.#roundBytes = 0
    this.tick(nowMs, step)
  }

  #send(question: SessionRequest, nowMs: number, step: SessionStep): void {
    const { attemptsMax, timeoutMs } = this.#config
    if (this.#attempts >= attemptsMax) return this.#end('silent', step)
    this.#attempts++
    const size = messageSizeBytes(question)
    this.progress.sentBytes += size
    this.#roundBytes += size
    this.#dueAt = nowMs + timeoutMs
    step.question = question
    step.wakeAt = this.#dueAt
  }

  #end(outcome: SessionOutcome, step: SessionStep): void {
    this.#isEnded = true
    this.#question = this.#lookup = undefined
    this.#dueAt = Infinity
    step.outcome = outcome
  }

  #next(nowMs: number, step: SessionStep): void {
    if (this.#lists.length > 0 && this.#transfers.length < TRANSFERS_QUEUED_MAX) {
      const listed = this.#lists.pop() as Listed
      const { copies, salt, lists } = listed
      this.#comparing = listed
      const ranges = lists.map(({ partition, from, to }) => ({ partition, from, to }))
      this.#lookUp({ kind: 'digests', copies, ranges, salt, entriesMax: this.#config.limits.entriesMax }, step)
    } else if (this.#transfers.length > 0) {
      this.#transfer(nowMs, step)
    } else if (this.#ranges.length > 0) {
      const { copies, all } = lastOf(this.#ranges, this.#nodesAt(nowMs))
      this.#ask({ kind: 'list', id: this.#config.nextId(), copies, ranges: all }, nowMs, step)
    } else if (this.#nodes.length > 0) {
      const isServing = this.#config.isServing?.(nowMs) === true
      const { copies, all } = lastOf(this.#nodes, this.#nodesAt(nowMs), (node) =>
        isServing && node === partitionNode(rangeOf(node).partition) ? ROOT_NODES : 1,
      )
      const tree = this.#config.hashTrees.treeOf(copies)
      const id = this.#config.nextId()
      const hashes = all.flatMap((node) => tree.childSums(node).map((sum) => shortHash(sum, id)))
      this.#ask({ kind: 'descend', id, copies, nodes: all, hashes }, nowMs, step)
    } else {
      this.#end('done', step)
    }
  }

  /** The number of nodes or ranges in one request. */
  #nodesAt(nowMs: number): number {
    const { limits, isServing } = this.#config
    return Math.min(nodesIn(limits), isServing?.(nowMs) === true ? NODES_SERVING : Infinity)
  }

  #transfer(nowMs: number, step: SessionStep): void {
    const { copies, offers, skip } = this.#transfers.take()
    if (offers.length > 0) {
      const { sizeBytesMax } = this.#config.limits
      this.#readAtMs = nowMs
      this.#lookUp({ kind: 'records', copies, places: offers, skip, sizeBytesMax }, step)
      return
    }
    const taken = this.#transfers.taken({ done: 0, skip: 0 })
    const asOf = this.#config.asOf(nowMs, nowMs)
    this.#ask({ kind: 'transfer', id: this.#config.nextId(), copies, offered: [], asOf, ...taken }, nowMs, step)
  }

  #lookUp(lookup: Lookup, step: SessionStep): void {
    this.#lookup = step.lookup = lookup
  }

  /** A node whose hash differs between the replicas. */
  #differs(copies: number, node: number): void {
    const tree = this.#config.hashTrees.treeOf(copies)
    if (isSmall(tree, node)) this.#ranges.push({ copies, of: rangeOf(node) })
    else this.#nodes.push({ copies, of: node })
  }

  #compared({ id, trees }: Compared): void {
    for (const { copies, hashes } of trees) {
      const partitions = this.#shared(copies)
      const own = this.#config.hashTrees.treeOf(copies).roots(partitions)
      partitions.forEach((partition, i) => {
        if (shortHash(own[i] as number, id) === hashes[i]) return
        this.#differingAtFirst++
        this.#differs(copies, partitionNode(partition))
      })
    }
  }

  #differing({ id, nodes, hashes, lists, left, done }: Differing, question: SessionRequest): void {
    if (question.kind !== 'descend' && question.kind !== 'list') return
    const { copies } = question
    const tree = this.#config.hashTrees.treeOf(copies)
    if (question.kind === 'descend') {
      for (const node of question.nodes.slice(done)) this.#nodes.push({ copies, of: node })
    }
    nodes.forEach((node, i) => {
      const theirs = { hashes, at: CHILDREN * i, salt: id }
      for (const child of childrenThatDiffer(tree, node, theirs)) this.#differs(copies, child)
    })
    for (const range of left) this.#ranges.push({ copies, of: range })
    if (lists.length > 0) this.#lists.push({ copies, salt: id, lists })
  }

  /** Compares the peer's lists with the local ones. Parts that the lookup did not reach are queued again. */
  #compareLists(found: FoundHashes): void {
    const { copies, salt, lists } = this.#comparing ?? { copies: 0, salt: 0, lists: [] }
    this.#comparing = undefined
    const rest = lists.slice(found.lists.length)
    for (const [i, own] of found.lists.entries()) {
      const their = lists[i]
      if (their === undefined) break
      this.progress.differing += this.#transfers.compare(copies, own, their)
      if (own.to < their.to) rest.push(after(their, own.to))
    }
    if (rest.length > 0) this.#lists.push({ copies, salt, lists: rest })
  }

  #transferred({ records, done, skip }: Transferred, question: SessionRequest, step: SessionStep): void {
    if (question.kind !== 'transfer') return
    const { copies, wanted } = question
    step.merges = records.filter(({ keyspace }) => this.#config.hashTrees.holds(keyspace, { copies }))
    this.progress.received += records.length
    this.#transfers.again(copies, wanted.slice(2 * done), skip)
  }
}

/** Removes entries with the same n from the end of a list, until they count as `countMax`. */
function lastOf<Of>(
  list: Pending<Of>[],
  countMax: number,
  countOf: (of: Of) => number = () => 1,
): { readonly copies: number; readonly all: Of[] } {
  const copies = (list.at(-1) as Pending<Of>).copies
  const all: Of[] = []
  for (let count = 0; count < countMax && list.at(-1)?.copies === copies;) {
    const { of } = list.pop() as Pending<Of>
    all.push(of)
    count += countOf(of)
  }
  return { copies, all }
}

/** The part of a list that begins at a position. */
function after({ partition, to, entries }: RangeList, from: number): RangeList {
  let first = 0
  while (first < entries.length && (entries[first] as number) < from) first += 2
  return { partition, from, to, entries: entries.slice(first) }
}
