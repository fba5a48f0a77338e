/**
 * A replica that holds records in a map and finds them by walking all of it, and a link that does to messages whatever
 * a network may do. Two kinds of keyspace, with 2 and with 3 copies.
 */
import type { Random } from '../../../../src/core/base/random.ts'
import { compareKeys } from '../../../../src/core/base/key-order.ts'
import { digestOf, mergeRecords } from '../../../../src/core/model/records/merge.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import type { RecordWrite, StoredRecord } from '../../../../src/core/model/records/record.ts'
import {
  HashTrees,
  hashPositionOf,
  type HashChange,
  type KeyName,
  type PositionRange,
} from '../../../../src/core/model/hash-tree/hash-tree.ts'
import { AntiEntropySession, SessionStep, type SessionOutcome } from '../../../../src/core/anti-entropy/session.ts'
import type { SessionAnswer, SessionRequest } from '../../../../src/core/model/hash-tree/session-message.ts'
import { SessionResponder, type SessionLimits } from '../../../../src/core/anti-entropy/session-responder.ts'
import { CopyWindow } from '../../../../src/core/peers/copy-window.ts'
import {
  lookUpIn,
  takeNamed,
  type Found,
  type RecordIndex,
} from '../../../../src/core/model/hash-tree/record-lookup.ts'
import { SharedPartitions } from '../../../../src/core/anti-entropy/shared-partitions.ts'

/** A keyspace of `siblings` with 3 copies, one of `lww` with 2, and what is the replica's own. */
export const SIBLINGS = 1_000
export const LWW = 2 ** 40 + 2_000
const OWN = 0

function copiesOf(keyspace: number): number | undefined {
  if (keyspace === OWN) return undefined
  return keyspace === SIBLINGS ? 3 : 2
}

export const MEMBERSHIP = membershipOf(['a', 'b', 'c', 'd', 'e'].map((id) => ({ id, zone: '' })))

/** How a write reaches the digests. Any other than the right one is a mistake that a test has to notice. */
export type TreeMaintenance = (hashTrees: HashTrees, change: HashChange) => void

export const RIGHT: TreeMaintenance = (hashTrees, change) => hashTrees.update(change)

export class ModelReplica implements RecordIndex {
  readonly hashTrees: HashTrees
  readonly records = new Map<string, RecordWrite>()
  readonly #upkeep: TreeMaintenance

  constructor(options: { readonly leafBits?: number; readonly upkeep?: TreeMaintenance } = {}) {
    this.hashTrees = new HashTrees(copiesOf, options.leafBits)
    this.#upkeep = options.upkeep ?? RIGHT
  }

  merge({ keyspace, key, record }: RecordWrite): void {
    const name = `${keyspace}/${key}`
    const before = this.records.get(name)?.record
    const after = mergeRecords(before, record) as StoredRecord
    this.records.set(name, { keyspace, key, record: after })
    this.#upkeep(this.hashTrees, { keyspace, key, before: digestOf(before), after: digestOf(after) })
  }

  readonly read = ({ keyspace, key }: KeyName): StoredRecord | undefined =>
    this.records.get(`${keyspace}/${key}`)?.record

  walk(copies: number, range: PositionRange, visit: (position: number, write: RecordWrite) => boolean): void {
    const { partition, from, to } = range
    const found = [...this.records.values()]
      .filter(({ keyspace }) => copiesOf(keyspace) === copies)
      .map((write) => ({ write, place: hashPositionOf(write) }))
      .filter(({ place }) => place.partition === partition && place.position >= from && place.position < to)
      .toSorted(
        (x, y) =>
          x.place.position - y.place.position ||
          x.write.keyspace - y.write.keyspace ||
          compareKeys(x.write.key, y.write.key),
      )
    for (const { write, place } of found) if (!visit(place.position, write)) return
  }
}

export interface Talk {
  readonly asks: ModelReplica
  readonly answers: ModelReplica
  /** Their places in the membership. */
  readonly indexes: readonly [number, number]
  readonly limits: SessionLimits
  /** What the link does with each message, and in which order they arrive. None: it does no harm. */
  readonly network?: { readonly random: Random; readonly loss: number; readonly doubles: number }
  /** Called between any two events: writes that come meanwhile. */
  readonly meanwhile?: () => void
  readonly pace?: (sizeBytes: number, nowMs: number) => number
  readonly isServing?: boolean
  /** The keys that have changed lately at the initiator. */
  readonly busy?: readonly KeyName[]
}

export interface Said {
  readonly exchange: AntiEntropySession
  readonly outcome: SessionOutcome
  readonly questions: readonly SessionRequest[]
  readonly answers: readonly SessionAnswer[]
  readonly tookMs: number
}

type Message = SessionRequest | SessionAnswer

/** Ids go on from exchange to exchange, as those of a process do. */
let ids = 0

/** One exchange from beginning to end, over a link that loses, doubles and reorders. */
export function talk({ asks, answers, indexes: [self, peer], limits, ...how }: Talk): Said {
  const { network, meanwhile, pace, isServing = false, busy = [] } = how
  const responder = new SessionResponder({
    hashTrees: answers.hashTrees,
    sharing: new SharedPartitions(MEMBERSHIP, peer),
    limits,
    definitionsHash: () => 0,
    read: answers.read,
  })
  const exchange = new AntiEntropySession({
    hashTrees: asks.hashTrees,
    sharing: new SharedPartitions(MEMBERSHIP, self),
    peer,
    limits,
    nextId: () => ++ids,
    definitionsHash: () => 0,
    asOf: () => 0,
    ageMsMax: Infinity,
    window: new CopyWindow(),
    timeoutMs: 100,
    attemptsMax: 40,
    busy: {
      changed: () => busy.map((name) => ({ ...name, copies: copiesOf(name.keyspace) as number })),
      read: asks.read,
    },
    isServing: () => isServing,
    pace: pace ?? ((_, nowMs) => nowMs),
  })
  const asked: SessionRequest[] = []
  const answered: SessionAnswer[] = []
  const found: Found[] = []
  const link: Message[] = []
  const send = (message: Message): void => {
    if (network?.random.chance(network.loss) === true) return
    link.push(message)
    if (network?.random.chance(network.doubles) === true) link.push(message)
  }
  const arrive = (): Message => link.splice(network?.random.below(link.length) ?? 0, 1)[0] as Message
  const step = new SessionStep()
  let nowMs = 0
  exchange.begin(nowMs, step)
  for (let event = 0; event < 100_000; event++) {
    meanwhile?.()
    for (const write of step.merges) asks.merge(write)
    const { question, lookup, outcome, wakeAt } = step
    if (outcome !== undefined) return { exchange, outcome, questions: asked, answers: answered, tookMs: nowMs }
    step.clear()
    if (question !== undefined) {
      asked.push(question)
      send(question)
    }
    if (lookup !== undefined) found.push(lookUpIn(asks, lookup))
    // Answers can arrive during a lookup.
    if (found.length > 0 && (link.length === 0 || network?.random.chance(0.5) !== true)) {
      exchange.lookupDone(found.pop() as Found, nowMs, step)
    } else if (link.length === 0 || wakeAt <= nowMs) {
      nowMs = Math.max(nowMs, wakeAt)
      exchange.tick(nowMs, step)
    } else {
      const message = arrive()
      if (isAnswer(message)) {
        exchange.answered(message, nowMs, step)
      } else {
        const answer = answerOf(responder, answers, { question: message, from: self })
        answered.push(answer)
        send(answer)
        step.wakeAt = wakeAt
      }
    }
  }
  throw new Error('the exchange goes on for ever')
}

/** As a host does it: merges first, then the look. */
export function answerOf(
  responder: SessionResponder,
  replica: ModelReplica,
  { question, from }: { readonly question: SessionRequest; readonly from: number },
): SessionAnswer {
  const plan = responder.plan(question, from)
  for (const write of plan.merges) replica.merge(write)
  if (plan.kind === 'ready') return plan.answer
  const { lookup } = plan
  return plan.answerWith(
    lookup.kind === 'named' ? takeNamed(lookup, lookup.names.map(replica.read)) : lookUpIn(replica, lookup),
  )
}

function isAnswer(message: Message): message is SessionAnswer {
  return ['compared', 'differing', 'transferred', 'declined'].includes(message.kind)
}

/** The causal state of everything in the partitions that two replicas share, as text. */
export function sharedState(replica: ModelReplica, [self, peer]: readonly [number, number]): string[] {
  const sharing = new SharedPartitions(MEMBERSHIP, self)
  const state: string[] = []
  for (const write of replica.records.values()) {
    const copies = copiesOf(write.keyspace)
    if (copies === undefined || !sharing.of(copies, { peer }).includes(hashPositionOf(write).partition)) continue
    const { keyspace, key, record } = write
    state.push(JSON.stringify([keyspace, key, record], (_, value: unknown) => (value === undefined ? null : value)))
  }
  return state.toSorted()
}
