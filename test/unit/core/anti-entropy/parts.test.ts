/** A replica that gets many records while it serves clients: it merges them in parts, and loses none. */
import { expect, test } from 'vitest'
import { ChangeLog } from '../../../../src/core/base/change-log.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { AntiEntropy } from '../../../../src/core/anti-entropy/anti-entropy.ts'
import { indexOver, lookUpIn, takeNamed } from '../../../../src/core/model/hash-tree/record-lookup.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { LocalMessage, ToReplica } from '../../../../src/core/protocol/message.ts'
import { isSessionAnswer } from '../../../../src/core/protocol/message-kinds.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { Step, type Now } from '../../../../src/core/protocol/step.ts'
import type { SessionRequest } from '../../../../src/core/model/hash-tree/session-message.ts'
import { MessageAge } from '../../../../src/core/tombstones/message-age.ts'

const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 2, read: '1', write: '2', conflicts: 'lww' }
const KEYSPACE = definitionFingerprint(CARTS)
const RECORDS = 3_000
/** What a call may have to wait for. */
const MERGES_MAX = 64

class Replica {
  readonly records = new Map<string, RecordWrite>()
  readonly exchange: AntiEntropy
  /** The most records that were merged in one step. */
  mergedAtOnce = 0
  #merged = 0

  constructor(index: number, records: readonly RecordWrite[]) {
    for (const write of records) this.records.set(write.key, write)
    this.exchange = new AntiEntropy(
      { random: new Random(index + 1), usable: () => true, asOf: () => 0 },
      {
        index,
        membership: membershipOf(['a', 'b'].map((id) => ({ id, zone: '' }))),
        options: resolveCore({ exchangeMs: 1_000, heartbeatMs: 1_000 }),
        definitions: new Map([[KEYSPACE, CARTS]]),
        isConfirmed: () => true,
        dropped: () => [],
        messageAge: new MessageAge(1, { horizonMs: 0, heartbeatMs: 1_000 }),
        recovery: { sessionEnded: () => {} },
        standing: { mayAnswerSessions: true },
        changes: new ChangeLog(),
        read: () => undefined,
        merge: (write) => {
          this.#merged++
          this.exchange.maintenance.note(write, this.records.get(write.key)?.record)
          this.records.set(write.key, write)
          return undefined
        },
      },
    )
  }

  /** One step, and the look-ups that it wants. Returns the messages for the other replica. */
  act(now: Now, run: (step: Step) => void): LocalMessage[] {
    const step = new Step()
    this.#merged = 0
    run(step)
    this.mergedAtOnce = Math.max(this.mergedAtOnce, this.#merged)
    const messages = [...step.messages]
    for (const { request } of step.scans) {
      this.exchange.paged(request, { entries: [...this.records.values()], done: true }, now)
    }
    for (const effect of step.lookups) {
      const { lookup } = effect
      const found =
        lookup.kind === 'named'
          ? takeNamed(
              lookup,
              lookup.names.map(({ key }) => this.records.get(key)?.record),
            )
          : lookUpIn(indexOver(this.records.values()), lookup)
      messages.push(...this.act(now, (then) => this.exchange.lookupDone(effect, found, now, then)))
    }
    return messages
  }

  receive(message: ToReplica, peer: number, now: Now): LocalMessage[] {
    return this.act(now, (step) => {
      if (isSessionAnswer(message)) this.exchange.answered(message, peer, now, step)
      else this.exchange.asked(message as SessionRequest, { from: peer, peer }, now, step)
    })
  }
}

test.each([
  ['while clients are served: in parts', true],
  ['while nobody is served: all of a message at once', false],
])('a replica without its data gets the records of another, %s', (_, isServing) => {
  const records = Array.from({ length: RECORDS }, (_record, i) => {
    return { keyspace: KEYSPACE, key: `key-${i}`, record: { kind: 'lww', op: 1, at: 1, value: null } } as const
  })
  const replicas = [new Replica(0, records), new Replica(1, [])] as const
  const shares: number[] = []
  for (let monoMs = 0; replicas[1].records.size < RECORDS && monoMs < 60_000; monoMs++) {
    const now = { monoMs, wallMs: 2 ** 43 + monoMs }
    for (const [index, replica] of replicas.entries()) {
      if (isServing) replica.exchange.clientServed(monoMs)
      let sent = replica.act(now, (step) => replica.exchange.tick(now, step))
      for (let to = 1 - index; sent.length > 0; to = 1 - to) {
        sent = sent.flatMap((message) => (replicas[to] as Replica).receive(message as ToReplica, 1 - to, now))
      }
    }
    const { running } = replicas[1].exchange
    if (running !== undefined) shares.push(running.share)
  }
  expect(replicas[1].records.size).toBe(RECORDS)
  const { mergedAtOnce } = replicas[1]
  if (isServing) expect(mergedAtOnce).toBe(MERGES_MAX)
  else expect(mergedAtOnce).toBeGreaterThan(MERGES_MAX)
  // It tells how far it is.
  expect(shares.every((share) => share >= 0 && share <= 1)).toBe(true)
  if (isServing) expect(new Set(shares).size).toBeGreaterThan(2)
})
