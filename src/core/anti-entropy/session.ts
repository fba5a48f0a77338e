/**
 * The initiator of an anti-entropy session. Two replicas find the records that differ in their common partitions, and
 * both merge them.
 *
 * The session compares the root hashes, then descends the hash tree (Merkle tree) where they differ, two levels per round
 * trip. Small subtrees are listed. At each hash position that differs, this side sends its records and requests the
 * peer's. It has as many requests in flight as its window allows. The search runs only so far ahead of the transfers
 * that they do not wait for it, so memory does not grow with the difference. Busy keys take no part in the search, and
 * those that differ are transferred by name after it (busy-keys.ts).
 *
 * An unanswered request is repeated unchanged; requests are idempotent. Writes continue on both sides meanwhile. They
 * can cause an unnecessary transfer, or leave a key to the next session, but never undo a merge.
 *
 * The host merges `merges` before the next call, performs the lookup in `lookup`, sends `question`, and calls `tick` by
 * `wakeAt`. It may pass answers on while a lookup is under way.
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
import { messageSizeBytes, recordSizeBytes } from '../model/hash-tree/session-message.ts'
import type {
  Compared,
  Differing,
  SessionAnswer,
  SessionRequest,
  RangeList,
  Transferred,
} from '../model/hash-tree/session-message.ts'
import { childrenThatDiffer, isListed, nodesIn, type SessionLimits } from './session-responder.ts'
import type { Found, FoundHashes, FoundRecords, Lookup } from '../model/hash-tree/record-lookup.ts'
import type { SharedPartitions } from './shared-partitions.ts'
import { OpenRequests, type RequestTiming } from './open-requests.ts'
import { TransferQueue, type TransferPositions } from './transfer-queue.ts'
import { BusyKeys, type BusySource } from './busy-keys.ts'

/**
 * `done`: no more differences were found. `silent`: the peer did not answer in time. `declined`: the peer refused.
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

/** @internal */
export interface SessionConfig extends RequestTiming {
  readonly hashTrees: HashTrees
  readonly sharing: SharedPartitions
  /** The index of the other replica. */
  readonly peer: number
  readonly limits: SessionLimits
  /** Returns an id that no earlier request to this peer had. */
  readonly nextId: () => number
  /** The hash of the confirmed definitions. */
  readonly definitionsHash: () => number
  /** Attempts for one request. */
  readonly attemptsMax: number
  /** A lower bound of the peer's clock at `sinceMs`. */
  readonly asOf: (sinceMs: number, nowMs: number) => number
  /** Records are refused if their answer takes longer than this. */
  readonly ageMsMax: number
  /** Whether clients are being served. Never, by default. */
  readonly isServing?: (nowMs: number) => boolean
  /** Omitted if no key is compared by name. */
  readonly busy?: BusySource | undefined
}

interface AwaitedAnswer<Of> {
  readonly copies: number
  readonly of: Of
}

/** Lists from the peer, with the id of their request, which salts their hashes. */
interface Listed {
  readonly copies: number
  readonly salt: number
  readonly lists: readonly RangeList[]
}

/** A transfer, and the time at which its records were read. */
interface Reading {
  readonly batch: TransferPositions
  readonly sinceMs: number
}

/** Positions per transfer. Few enough that requesting the rest again costs little. */
const BATCH_MAX = 256
/** The size of an entry in a list. */
const ENTRY_BYTES = 8
/**
 * Nodes per message while clients are served. Both replicas compare a message's nodes in one go, which delays calls.
 */
const NODES_SERVING = 128
/** The root of a partition counts as so many of them, since its children are summed from all its leaves. */
const ROOT_NODES = 4

/** @internal */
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
  /** The remaining work: nodes to compare, ranges to request, lists to compare, and records to transfer. */
  readonly #nodes: AwaitedAnswer<number>[] = []
  readonly #ranges: AwaitedAnswer<PositionRange>[] = []
  readonly #lists: Listed[] = []
  readonly #transfers = new TransferQueue()
  readonly #busy: BusyKeys
  readonly #open: OpenRequests
  /** What the current lookup is for: to be compared with lists of the peer, or to be offered. */
  #comparing: Listed | undefined = undefined
  #reading: Reading | undefined = undefined
  /** The open requests that descend or list. */
  #searches = 0
  /** Guesses from earlier messages: the ranges that fit into an answer, the differences in it, and the bytes at a position. */
  #rangesPerList = Infinity
  #foundPerSearch = Infinity
  readonly #wantedBytes = new Map<number, number>()
  #offeredBytes: number | undefined = undefined
  #isEnded = false
  /** The number of partitions that differed at the start. */
  #differingAtFirst = 0

  constructor(config: SessionConfig) {
    this.#config = config
    this.#busy = new BusyKeys(config.busy)
    this.#open = new OpenRequests(config)
    this.#shared = (copies) => config.sharing.of(copies, { peer: config.peer })
  }

  /** Progress from 0 to 1: the share of the initially differing partitions that are done. */
  get share(): number {
    if (this.#isEnded) return 1
    const { questions } = this.#open
    const asked = questions.flatMap((question) => (question.kind === 'list' ? question.ranges : []))
    const ranges = [...this.#ranges.map(({ of }) => of), ...asked]
    const nodes = [
      ...this.#nodes.map(({ of }) => of),
      ...questions.flatMap((question) => (question.kind === 'descend' ? question.nodes : [])),
    ]
    const lists = [...this.#lists, ...(this.#comparing === undefined ? [] : [this.#comparing])].flatMap(
      (of) => of.lists,
    )
    const left = new Set([...ranges, ...nodes.map(rangeOf), ...lists].map(({ partition }) => partition))
    for (const partition of this.#transfers.partitions()) left.add(partition)
    for (const { partition } of this.#reading?.batch.entries ?? []) left.add(partition)
    return this.#differingAtFirst === 0 ? 0 : Math.max(0, 1 - left.size / this.#differingAtFirst)
  }

  /** Whether the first request has no answer yet. */
  get isComparing(): boolean {
    return this.#differingAtFirst === 0
  }

  begin(nowMs: number, step: SessionStep): void {
    const { hashTrees, definitionsHash } = this.#config
    const roots: { copies: number; sum: number }[] = []
    for (const copies of hashTrees.copies()) {
      const partitions = this.#shared(copies)
      if (partitions.length > 0) roots.push({ copies, sum: hashTrees.treeOf(copies).total(partitions) })
    }
    const question = { kind: 'compare', id: this.#config.nextId(), roots, known: definitionsHash() } as const
    this.#open.add(question, { answerBytes: 0, nowMs })
    this.tick(nowMs, step)
  }

  /** Handles an answer. Duplicates and answers to earlier requests are ignored. */
  answered(answer: SessionAnswer, nowMs: number, step: SessionStep): void {
    const sizeBytes = messageSizeBytes(answer)
    const request = this.#isEnded ? undefined : this.#open.answered({ id: answer.id, sizeBytes }, nowMs)
    if (request === undefined) return this.tick(nowMs, step)
    const { question, askedAtMs } = request
    if (answer.kind === 'declined') return this.#end('declined', step)
    if (!isSoundAnswer(answer, question, this.#shared)) return this.#end('bad-answer', step)
    if (answer.kind === 'transferred' && nowMs - askedAtMs > this.#config.ageMsMax) return this.#end('silent', step)
    this.progress.receivedBytes += sizeBytes
    this.progress.rounds++
    if (answer.kind === 'compared') this.#compared(answer)
    else if (answer.kind === 'differing') this.#differing(answer, question)
    else this.#transferred(answer, question, step)
    this.tick(nowMs, step)
  }

  /** The host has finished the lookup. */
  lookupDone(found: Found, nowMs: number, step: SessionStep): void {
    if (this.#isEnded) return
    if (found.kind === 'digests') this.#compareLists(found)
    else if (this.#reading !== undefined) {
      this.#offeredBytes = averaged(this.#offeredBytes, found)
      this.#askTransfer(this.#reading, found, nowMs)
      this.#reading = undefined
    }
    this.tick(nowMs, step)
  }

  /** Begins at most one piece of work, and sends at most one request. */
  tick(nowMs: number, step: SessionStep): void {
    if (this.#isEnded) return
    if (this.#canBegin) this.#beginNext(nowMs, step)
    else if (this.#open.isEmpty && !this.#isLookingUp) return this.#end('done', step)
    const due = this.#open.takeDue(nowMs)
    if (due !== undefined) {
      if (due.attempts > this.#config.attemptsMax) return this.#end('silent', step)
      this.progress.sentBytes += due.sizeBytes
      step.question = due.question
    }
    step.wakeAt = this.#canBegin ? nowMs : this.#open.wakeAtMs
  }

  #end(outcome: SessionOutcome, step: SessionStep): void {
    this.#isEnded = true
    step.outcome = outcome
  }

  get #isLookingUp(): boolean {
    return this.#comparing !== undefined || this.#reading !== undefined
  }

  /** Without open requests and a lookup, it is true unless all work is done. */
  get #canBegin(): boolean {
    if (this.#isLookingUp || !this.#open.hasRoom) return false
    return this.#transfers.length + this.#lists.length > 0 || this.#maySearch || this.#hasOnlyBusyKeys
  }

  get #hasOnlyBusyKeys(): boolean {
    const searching = this.#nodes.length + this.#ranges.length + this.#searches + this.#lists.length
    return searching + this.#transfers.length === 0 && this.#busy.hasDiffering
  }

  /** Whether the window has room in the next two round trips, beyond the queued positions and what this many searches may find. */
  #needs(searches: number): boolean {
    const { window, limits } = this.#config
    const positionBytes = Math.max(this.#offeredBytes ?? 0, ...this.#wantedBytes.values()) || limits.sizeBytesMax
    const found = Math.min(limits.entriesMax, this.#foundPerSearch)
    return (this.#transfers.length + searches * found) * positionBytes <= 2 * window.sizeBytes
  }

  #beginNext(nowMs: number, step: SessionStep): void {
    const listed = this.#needs(0) ? this.#lists.pop() : undefined
    if (listed !== undefined) {
      const { copies, salt, lists } = (this.#comparing = listed)
      const ranges = lists.map(({ partition, from, to }) => ({ partition, from, to }))
      step.lookup = { kind: 'digests', copies, ranges, salt, entriesMax: this.#config.limits.entriesMax }
    } else if (this.#maySearch) {
      this.#searches++
      this.#open.add(this.#nextSearch(nowMs), { answerBytes: ENTRY_BYTES * this.#config.limits.entriesMax, nowMs })
    } else if (this.#hasOnlyBusyKeys) this.#transferBusyKeys(nowMs)
    else this.#transfer(nowMs, step)
  }

  #transferBusyKeys(nowMs: number): void {
    const { limits, window, nextId, asOf } = this.#config
    const keys = this.#busy.take(Math.min(limits.sizeBytesMax, window.messageBytes))
    const question = { kind: 'transfer', id: nextId(), ...keys, wanted: [], skip: 0, asOf: asOf(nowMs, nowMs) } as const
    this.progress.offered += keys.offered.length
    this.#open.add(question, { answerBytes: messageSizeBytes(question), nowMs })
  }

  get #maySearch(): boolean {
    return this.#ranges.length + this.#nodes.length > 0 && this.#needs(this.#searches)
  }

  #nextSearch(nowMs: number): SessionRequest {
    const { hashTrees, limits, nextId } = this.#config
    const [id, isServing] = [nextId(), this.#config.isServing?.(nowMs) === true]
    const countMax = Math.min(nodesIn(limits), isServing ? NODES_SERVING : Infinity)
    if (this.#ranges.length > 0) {
      const { copies, all } = lastOf(this.#ranges, Math.min(countMax, this.#rangesPerList))
      return { kind: 'list', id, copies, ranges: all }
    }
    const { copies, all } = lastOf(this.#nodes, countMax, (node) =>
      isServing && node === partitionNode(rangeOf(node).partition) ? ROOT_NODES : 1,
    )
    const { names, view } = this.#busy.ask(hashTrees.treeOf(copies), { copies, nodes: all })
    const hashes = all.flatMap((node) => view.childSums(node).map((sum) => shortHash(sum, id)))
    return { kind: 'descend', id, copies, nodes: all, hashes, ...(names.length > 0 && { busy: names }) }
  }

  #transfer(nowMs: number, step: SessionStep): void {
    const { window, limits } = this.#config
    const sizeBytesMax = Math.min(window.isUrgent ? Infinity : limits.sizeBytesMax, window.messageBytes)
    // The peer would fill a large answer to an urgent copy, so that begins with one position.
    const guessBytes = window.isUrgent ? (this.#offeredBytes ?? sizeBytesMax) : 0
    // A peer that takes one request at a time sizes its answers itself.
    const positionBytes = window.sizeBytes === 0 ? 0 : (this.#wantedBytes.get(this.#transfers.copies) ?? guessBytes)
    const batch = this.#transfers.take(Math.min(BATCH_MAX, Math.floor(sizeBytesMax / positionBytes)))
    const { copies, offers, skip } = batch
    if (offers.length === 0)
      return this.#askTransfer({ batch, sinceMs: nowMs }, { records: [], done: 0, skip: 0 }, nowMs)
    this.#reading = { batch, sinceMs: nowMs }
    step.lookup = { kind: 'records', copies, places: offers, skip, sizeBytesMax }
  }

  #askTransfer({ batch, sinceMs }: Reading, found: Omit<FoundRecords, 'kind'>, nowMs: number): void {
    const { window, nextId, asOf } = this.#config
    const { copies } = batch
    const { wanted, skip } = this.#transfers.taken(batch, found)
    const positionBytes = this.#wantedBytes.get(copies)
    // Records of an unknown size get the window to themselves.
    const expectedBytes = positionBytes === undefined ? window.sizeBytes : (positionBytes * wanted.length) / 2
    const answerBytes =
      wanted.length === 0 ? 0 : Math.min(expectedBytes, Math.max(window.messageBytes, positionBytes ?? Infinity))
    const what = { copies, offered: found.records, wanted, skip, asOf: asOf(sinceMs, nowMs) }
    this.progress.offered += found.records.length
    this.#open.add({ kind: 'transfer', id: nextId(), ...what }, { answerBytes, nowMs })
  }

  /** A node whose hash differs between the replicas. */
  #differs(copies: number, node: number): void {
    const tree = this.#config.hashTrees.treeOf(copies)
    if (isListed(tree, node)) this.#ranges.push({ copies, of: rangeOf(node) })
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

  #differing({ id, nodes, hashes, lists, left, done, digests }: Differing, question: SessionRequest): void {
    if (question.kind !== 'descend' && question.kind !== 'list') return
    const { copies } = question
    this.#searches--
    if (question.kind === 'list') this.#listed(lists)
    const tree = this.#busy.answered(this.#config.hashTrees.treeOf(copies), question, digests)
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

  #listed(lists: readonly RangeList[]): void {
    const entries = lists.reduce((sum, list) => sum + list.entries.length / 2, 0)
    this.#rangesPerList = Math.max(
      1,
      Math.floor((lists.length * this.#config.limits.entriesMax) / Math.max(1, entries)),
    )
  }

  /** Compares the peer's lists with the local ones. Parts that the lookup did not reach are queued again. */
  #compareLists(found: FoundHashes): void {
    const { copies, salt, lists } = this.#comparing ?? { copies: 0, salt: 0, lists: [] }
    this.#comparing = undefined
    const before = this.progress.differing
    const rest = lists.slice(found.lists.length)
    for (const [i, own] of found.lists.entries()) {
      const their = lists[i]
      if (their === undefined) break
      this.progress.differing += this.#transfers.compare(copies, own, their)
      this.#busy.listed(copies, own)
      if (own.to < their.to) rest.push(after(their, own.to))
    }
    this.#foundPerSearch = this.progress.differing - before
    if (rest.length > 0) this.#lists.push({ copies, salt, lists: rest })
  }

  #transferred({ records, done, skip }: Transferred, question: SessionRequest, step: SessionStep): void {
    if (question.kind !== 'transfer') return
    const { copies, wanted, busy } = question
    if (busy !== undefined) {
      this.progress.differing += done
      this.#busy.again(copies, busy.slice(done))
    }
    if (wanted.length > 0) this.#wantedBytes.set(copies, averaged(this.#wantedBytes.get(copies), { records, done }))
    step.merges = records.filter(({ keyspace }) => this.#config.hashTrees.holds(keyspace, { copies }))
    this.progress.received += records.length
    this.#transfers.again(copies, wanted.slice(2 * done), skip)
  }
}

/** The moving average of the bytes at a hash position, after another transfer. */
function averaged(before: number | undefined, { records, done }: Pick<Transferred, 'records' | 'done'>): number {
  const sizeBytes = records.reduce((sum, write) => sum + recordSizeBytes(write), 0) / Math.max(1, done)
  return before === undefined ? sizeBytes : before + (sizeBytes - before) / 8
}

/** Removes entries with the same tree number from the end of a list, until they count as `countMax`. */
function lastOf<Of>(
  list: AwaitedAnswer<Of>[],
  countMax: number,
  countOf: (of: Of) => number = () => 1,
): { readonly copies: number; readonly all: Of[] } {
  const copies = (list.at(-1) as AwaitedAnswer<Of>).copies
  const all: Of[] = []
  for (let count = 0; count < countMax && list.at(-1)?.copies === copies;) {
    const { of } = list.pop() as AwaitedAnswer<Of>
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
