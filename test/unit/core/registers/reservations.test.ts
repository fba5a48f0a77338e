/** Reserved ballots, with real coordinators and replicas whose messages are delivered one round trip at a time. */
import { describe, expect, test } from 'vitest'
import { BALLOT_COUNTER_MAX, isSameBallot, NO_BALLOT } from '../../../../src/core/base/ballot.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { definitionFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import { resolveKeyspace } from '../../../../src/core/model/options/options.ts'
import { takeOver } from '../../../../src/core/model/paxos/acceptor.ts'
import { BallotSource } from '../../../../src/core/model/paxos/ballot-source.ts'
import type { RegisterChange } from '../../../../src/core/model/paxos/change.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import { stampOf } from '../../../../src/core/model/records/hybrid-time.ts'
import type { RegisterRecord } from '../../../../src/core/model/records/record.ts'
import { isDead } from '../../../../src/core/model/records/tombstone.ts'
import type { Answer, Request } from '../../../../src/core/protocol/message.ts'
import type { Step, Now } from '../../../../src/core/protocol/step.ts'
import { RESERVATION_MS, RESERVED_BYTES_MAX } from '../../../../src/core/registers/reservations.ts'
import type { Call, ChangeCall } from '../../../../src/core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import { HostedCoordinator, HostedReplica, membersNamed, MemoryDisk, sentBy, WALL_MS } from '../host.ts'

const MEMBERSHIP = membersNamed()
const [A, B, C] = [0, 1, 2]
const ALL = [A, B, C]
const CLIENT_ADDRESS = 1_000

class Cluster {
  readonly acceptors = ALL.map(
    (index) => new HostedReplica(new MemoryDisk(), { index, membership: MEMBERSHIP, monoMs: 0, wallMs: 0 }),
  )
  readonly clients: Client[] = []
  readonly keyspace: ReturnType<typeof resolveKeyspace>
  nowMs = 1_000

  constructor(quorums: { readonly phase1?: number; readonly phase2?: number } = {}) {
    this.keyspace = resolveKeyspace('accounts', { mode: 'cp', ...quorums }, MEMBERSHIP)
    for (const acceptor of this.acceptors) acceptor.register(this.keyspace.definition)
  }

  client(aheadMs = 0, reservesEagerly = false): Client {
    const client = new Client(this, aheadMs, reservesEagerly)
    this.clients.push(client)
    return client
  }

  /** A client that has written 1 and 2, and holds a reservation. */
  writer(): Client {
    const client = this.client()
    for (const value of [1, 2]) client.run(set(value))
    if (this.reservedAt().length < ALL.length) throw new Error('the key is not reserved')
    return client
  }

  wait(ms: number): void {
    for (const untilMs = this.nowMs + ms; this.nowMs < untilMs;) {
      this.nowMs = Math.min(untilMs, this.nowMs + 100)
      for (const client of this.clients) client.tick()
    }
  }

  placeOf(key = 'k'): string {
    return `${definitionFingerprint(this.keyspace.definition)} ${key}`
  }

  record(at: number, key = 'k'): RegisterRecord {
    return this.acceptors[at]?.disk.stored.get(this.placeOf(key)) as RegisterRecord
  }

  /** The acceptors that have promised more than they have accepted. */
  reservedAt(key = 'k'): number[] {
    return ALL.filter((at) => !isSameBallot(this.record(at, key).promised, this.record(at, key).accepted))
  }
}

interface Ended {
  readonly trips: number
  readonly value?: number | undefined
  readonly error?: Error
}

class Client extends HostedCoordinator {
  /** Requests that have not been delivered. */
  outbox: { readonly to: number; readonly request: Request }[] = []
  result: unknown
  readonly #cluster: Cluster
  readonly #keyspace: Keyspace
  readonly #aheadMs: number

  constructor(cluster: Cluster, aheadMs: number, reservesEagerly: boolean) {
    super({ membership: MEMBERSHIP, random: new Random(cluster.clients.length + 1), reservesEagerly })
    this.#cluster = cluster
    this.#aheadMs = aheadMs
    this.#keyspace = this.coordinator.keyspace(cluster.keyspace)
    this.linkAll(ALL, true)
  }

  override get now(): Now {
    return { monoMs: this.#cluster.nowMs, wallMs: WALL_MS + this.#cluster.nowMs + this.#aheadMs }
  }

  linkAll(replicas: readonly number[], isUp: boolean): void {
    for (const replica of replicas) this.link(replica, isUp)
  }

  protected override endTurn(step: Step, now: Now): void {
    super.endTurn(step, now)
    for (const { result } of step.replies) this.result = result
    for (const { to, message } of sentBy(step)) {
      const letter = { to, request: message as Request }
      if (message.kind === 'ping') this.deliver(letter)
      else this.outbox.push(letter)
    }
  }

  deliver({ to, request }: Client['outbox'][number]): void {
    const answers = this.#cluster.acceptors[to]?.receive(request, CLIENT_ADDRESS, this.now).messages ?? []
    for (const answer of answers) this.receive(answer as Answer, to)
  }

  /** One round trip. Requests to other acceptors are lost. */
  trip(reached: readonly number[] = ALL): void {
    this.#cluster.nowMs += 1
    for (const letter of this.outbox.splice(0)) if (reached.includes(letter.to)) this.deliver(letter)
  }

  begin(change: RegisterChange | 'read', more: Partial<ChangeCall> = {}): void {
    const on = { keyspace: this.#keyspace, key: more.key ?? 'k', tag: 0 }
    const call: Call =
      change === 'read' ? { kind: 'register-get', stale: false, ...on } : { kind: 'change', change, ...on, ...more }
    this.result = undefined
    this.call(call)
  }

  finish(reached: readonly number[] = ALL): Ended {
    let trips = 0
    while (this.result === undefined) {
      if (this.outbox.length === 0) this.#cluster.wait(1)
      else {
        trips++
        this.trip(reached)
      }
    }
    if (this.result instanceof Error) return { trips, error: this.result }
    return { trips, value: (this.result as { readonly value?: Uint8Array | null }).value?.[0] }
  }

  run(change: RegisterChange | 'read', more: Partial<ChangeCall> = {}): Ended {
    this.begin(change, more)
    return this.finish()
  }
}

function set(value: number, ifRevision?: number): RegisterChange & { readonly kind: 'set' } {
  return { kind: 'set', value: Uint8Array.of(value), ifRevision }
}

const INCREMENT: RegisterChange = { kind: 'update', change: ({ value }) => Uint8Array.of((value?.[0] ?? 0) + 1) }

describe('round trips', () => {
  test('a sole writer: takes one from its third write on, and for its own reads', () => {
    const writer = new Cluster().client()
    const calls = [set(1), set(2), set(3), 'read', INCREMENT, 'read', set(9, 4)] as const
    expect(calls.map((call) => writer.run(call).trips)).toEqual([2, 2, 1, 1, 1, 1, 1])
  })

  test('a key that was written once, or at long intervals: is read by others in one', () => {
    const cluster = new Cluster()
    const [writer, reader] = [cluster.client(), cluster.client()]
    for (const value of [1, 2]) {
      writer.run(set(value))
      expect(reader.run('read')).toEqual({ trips: 1, value })
      cluster.wait(RESERVATION_MS + 1)
    }
  })

  test('a reader of a reserved key: needs one round, after which the key is not reserved for a while', () => {
    const cluster = new Cluster()
    const [writer, reader] = [cluster.writer(), cluster.client()]
    expect(reader.run('read')).toEqual({ trips: 3, value: 2 })
    for (const value of [3, 4, 5]) {
      expect([writer.run(set(value)).trips, reader.run('read')]).toEqual([2, { trips: 1, value }])
    }
    cluster.wait(RESERVATION_MS + 1)
    expect([6, 7, 8].map((value) => writer.run(set(value)).trips)).toEqual([2, 2, 1])
  })

  test('another writer, and then the overtaken one: take two each', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    for (let i = 0; i < 100; i++) writer.run(INCREMENT)
    expect(other.run(INCREMENT)).toEqual({ trips: 2, value: 103 })
    expect(writer.run(INCREMENT)).toEqual({ trips: 2, value: 104 })
  })

  test('a writer whose clock is an hour behind: is preempted once, and then knows the skew but for a few milliseconds', () => {
    const cluster = new Cluster()
    const [fast, slow] = [cluster.client(), cluster.client(-3_600_000)]
    const trips = ['k', 'l', 'm'].map((key) => {
      cluster.wait(1_000)
      fast.run(set(1), { key })
      cluster.wait(key === 'k' ? 0 : 20)
      return slow.run(set(2), { key }).trips
    })
    expect(trips[0]).toBeGreaterThan(2)
    expect(trips.slice(1)).toEqual([2, 2])
  })

  test.for([
    { phase1: 1, phase2: 3, trips: 1 },
    { phase1: 3, phase2: 1, trips: 2 },
  ])('quorums of $phase1 and $phase2: $trips', ({ trips, ...quorums }) => {
    const writer = new Cluster(quorums).client()
    expect([1, 2, 3].map((value) => writer.run(set(value)).trips)).toEqual([2, 2, trips])
  })
})

describe('which rounds reserve', () => {
  test('an eager proposer, as in simulations: with its first write, but with no round of a read', () => {
    const cluster = new Cluster()
    cluster.client(0, true).run(set(1))
    expect(cluster.reservedAt()).toEqual(ALL)
    cluster.client(0, true).run('read')
    expect(cluster.reservedAt()).toEqual([])
  })

  test('one after a lost round: does not, even for an eager proposer', () => {
    const cluster = new Cluster()
    const writer = cluster.client(0, true)
    writer.run(set(1))
    cluster.client(1_000).run(set(2))
    expect([writer.run(INCREMENT).value, cluster.reservedAt()]).toEqual([3, []])
  })
})

describe('late answers', () => {
  test('a promise that arrives again in phase 2 of a round without a reservation: is no refusal', () => {
    const client = new Cluster().client()
    client.begin(set(1))
    const prepares = [...client.outbox]
    client.trip()
    const { id, round } = (client.outbox[0] as Client['outbox'][number]).request as { id: number; round: number }
    const promised = { kind: 'promised', id, round, accepted: NO_BALLOT, state: UNWRITTEN } as const
    for (const { to } of prepares) client.receive(promised, to)
    expect(client.finish()).toEqual({ trips: 1, value: 1 })
  })

  test('an acceptance and a refusal with a promise: the next round builds on the accepted state, and adds once', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client(1)]
    other.linkAll([A], false)
    other.begin(set(7))
    other.trip([B])
    other.cancel()
    writer.begin(INCREMENT)
    expect(writer.finish([A, B]).value).toBe(3)
    expect(cluster.client().run('read').value).toBe(3)
  })
})

describe('a kept state that is out of date', () => {
  function overtaken(): Client {
    const cluster = new Cluster()
    const writer = cluster.writer()
    cluster.client().run(set(7))
    return writer
  }

  test('a condition that holds only for it: fails', () => {
    const failure = { code: 'QUORATE_CONDITION_FAILED', outcome: 'none', current: { revision: 3 } }
    expect(overtaken().run(set(9, 2)).error).toMatchObject(failure)
  })

  test('a condition that fails only for it: holds', () => {
    expect(overtaken().run(set(9, 3))).toEqual({ trips: 2, value: 9 })
  })

  test('an error that a function throws for it: does not reach the caller', () => {
    const seen: unknown[] = []
    const change: RegisterChange = {
      kind: 'update',
      change: ({ value }) => {
        if (seen.push(value?.[0]) === 1) throw new Error('out of date')
        return Uint8Array.of(8)
      },
    }
    expect([overtaken().run(change), seen]).toEqual([{ trips: 2, value: 8 }, [2, 7]])
  })

  test('a fencing token that passes only for it: is refused', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    cluster.client().run(set(7), { token: 5 })
    expect(writer.run(set(9), { token: 4 }).error).toMatchObject({ code: 'QUORATE_FENCED' })
  })

  test('a restore by another process: is built upon', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    cluster.client().run({ kind: 'restore', value: Uint8Array.of(50), revision: 40 })
    expect(writer.run(INCREMENT)).toEqual({ trips: 2, value: 51 })
  })

  test('a retry that another proposer has applied: is not applied again, and reports no value made from it', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    const operation = { op: 77, at: stampOf(WALL_MS + 2_000), coordinatingIncarnation: 0 }
    other.run(set(7))
    other.run(INCREMENT, { operation })
    let runs = 0
    const counted: RegisterChange = { kind: 'update', change: () => Uint8Array.of(++runs) }
    expect([writer.run(counted, { operation }), runs]).toEqual([{ trips: 2, value: undefined }, 0])
    expect(other.run('read').value).toBe(8)
  })

  test('an acceptor that missed the other write and accepts it: does not hide that write', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    other.begin(set(7))
    other.finish([B, C])
    writer.begin(INCREMENT)
    expect(writer.finish([A, B]).value).toBe(8)
  })
})

describe('partial writes', () => {
  test.for(['another process', 'the writer'])(
    'an abandoned one that a read by %s missed: never takes effect',
    (who) => {
      const cluster = new Cluster()
      const writer = cluster.writer()
      writer.begin(set(3))
      writer.trip([A])
      writer.cancel()
      const reader = who === 'the writer' ? writer : cluster.client()
      reader.linkAll([A], false)
      expect(reader.run('read').value).toBe(2)
      const later = cluster.client()
      later.linkAll([C], false)
      expect(later.run('read').value).toBe(2)
    },
  )

  test('an abandoned one of another process, beside a reservation: is not ignored by the holder', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    other.linkAll([C], false)
    other.begin(set(7))
    other.trip()
    other.trip([A])
    other.cancel()
    writer.linkAll([A], false)
    expect(writer.run('read').value).toBe(2)
    expect(other.run('read').value).toBe(2)
  })

  test('after an abandoned one: the next write has another ballot', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    writer.begin(set(3))
    writer.trip([A])
    writer.cancel()
    const abandoned = cluster.record(A).accepted
    writer.run(set(4))
    expect(cluster.record(B).accepted.counter).toBeGreaterThan(abandoned.counter)
  })

  test('one that another proposer completes: is applied once', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    writer.begin(INCREMENT)
    const late = writer.outbox.filter(({ to }) => to !== A)
    writer.trip([A])
    other.linkAll([C], false)
    expect(other.run(INCREMENT).value).toBe(4)
    writer.outbox.push(...late)
    expect(writer.finish().value).toBe(3)
    expect(other.run('read').value).toBe(4)
  })

  test('one refusal with a promise, and no other answer: is no quorum for the next round', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    other.linkAll([C], false)
    other.begin(set(7))
    other.trip([A])
    other.cancel()
    writer.begin(INCREMENT)
    writer.trip([A])
    expect(writer.outbox).toEqual([])
  })

  test('an acceptor that got the state by anti-entropy first: still promises the next ballot', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    writer.begin(set(3))
    const late = writer.outbox.filter(({ to }) => to === B)
    writer.trip([A])
    cluster.acceptors[B]?.disk.stored.set(cluster.placeOf(), takeOver(cluster.record(B), cluster.record(A)))
    writer.outbox.push(...late)
    expect(writer.finish().value).toBe(3)
    expect(cluster.record(B)).toEqual(cluster.record(A))
  })

  test('an acceptor that missed a write: gets the whole state, and promises', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    writer.begin(set(3))
    writer.finish([A, B])
    writer.begin(set(4))
    expect(writer.finish([C, B])).toEqual({ trips: 2, value: 4 })
    expect(cluster.record(C)).toEqual(cluster.record(B))
  })
})

describe('the end of a reservation', () => {
  test.for(['time', 'close'])('by %s: other processes read in one round trip again', (how) => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    cluster.wait(RESERVATION_MS - 1_000)
    expect(writer.outbox).toEqual([])
    if (how === 'time') cluster.wait(2_000)
    else writer.close()
    writer.trip()
    expect(cluster.client().run('read')).toEqual({ trips: 1, value: 2 })
  })

  test('after its release: the next write has another ballot', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    cluster.wait(RESERVATION_MS + 1_000)
    writer.trip()
    writer.run(set(3))
    expect(cluster.client().run('read').value).toBe(3)
  })

  test('a release after the write of another process: changes nothing', () => {
    const cluster = new Cluster()
    const [writer, other] = [cluster.writer(), cluster.client()]
    other.run(set(7))
    cluster.wait(RESERVATION_MS + 1_000)
    writer.trip()
    expect(other.run('read')).toEqual({ trips: 1, value: 7 })
  })

  test('a delete: leaves a tombstone that can be collected', () => {
    const cluster = new Cluster()
    expect(cluster.writer().run({ kind: 'set', value: null, ifRevision: undefined }).trips).toBe(1)
    expect(ALL.map((at) => isDead(cluster.record(at), 0))).toEqual([true, true, true])
  })

  test('a value that has expired meanwhile: is not built upon', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    writer.run(set(5), { ttlMs: 100 })
    cluster.wait(200)
    expect(writer.run(INCREMENT)).toEqual({ trips: 1, value: 1 })
  })

  test('a new recovery epoch: the next write runs phase 1', () => {
    const writer = new Cluster().writer()
    writer.coordinator.peers.learn([A, 1])
    writer.begin(set(3))
    expect(writer.outbox.map(({ request }) => request.kind)).toEqual(['prepare', 'prepare'])
  })

  test('the stored bound of promises, from which recovery takes its floor: covers the next ballot', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    cluster.wait(10_000)
    writer.run(set(3))
    const bound = cluster.acceptors[A]?.disk.read(0, '/promised') as { readonly at: number }
    expect(bound.at).toBeGreaterThanOrEqual(cluster.record(A).promised.counter)
  })

  test('full disks: refuse its write, and the key can still be read', () => {
    const cluster = new Cluster()
    const writer = cluster.writer()
    for (const acceptor of cluster.acceptors) acceptor.disk.full = true
    expect(writer.run(set(3)).error).toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    expect(cluster.client().run('read').value).toBe(2)
    expect(writer.run(set(3)).error).toMatchObject({ outcome: 'none' })
  })

  test('more bytes than the table holds: further keys are not reserved', () => {
    const cluster = new Cluster()
    const writer = cluster.client()
    const large = { ...set(0), value: new Uint8Array(RESERVED_BYTES_MAX / 16) }
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`)
    const trips = [0, 1, 2, 3].map(() => keys.filter((key) => writer.run(large, { key }).trips === 1).length)
    expect(trips).toEqual([0, 0, 15, 15])
    expect(keys.filter((key) => cluster.reservedAt(key).length > 0)).toHaveLength(15)
  })
})

test('a clock that jumps back and forth, also by millennia: ballots rise, and stay in their range', () => {
  const source = new BallotSource(1)
  const counters = [WALL_MS, 0, 8e15, -5, WALL_MS, 8e15].map((wallMs) => {
    source.setClock(wallMs)
    const ballot = source.next(1_000)
    source.observe(ballot)
    return ballot.counter
  })
  expect(counters).toEqual([...new Set(counters)].toSorted((a, b) => a - b))
  expect(counters.at(-1)).toBeLessThan(0.51 * BALLOT_COUNTER_MAX)
})
