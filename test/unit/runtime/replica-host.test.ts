/** What becomes of a replica whose machine throws: it goes on where nothing was promised, and stops where it was. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { QuorateError } from '../../../src/core/base/errors.ts'
import type { LocalMessage, Request } from '../../../src/core/protocol/message.ts'
import type { RecordWrite } from '../../../src/core/model/records/record.ts'
import type { Replica } from '../../../src/core/replica/replica.ts'
import type { Step } from '../../../src/core/protocol/step.ts'
import { ReplicaHost } from '../../../src/runtime/replica-host.ts'
import { ReadBudget } from '../../../src/runtime/storage/disk/read-budget.ts'
import { MemoryStorage } from '../../../src/runtime/storage/memory/memory-storage.ts'
import type { Storage } from '../../../src/runtime/storage/storage.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const NOW = { monoMs: 1, wallMs: 1 }
const WRITE: RecordWrite = { keyspace: 1, key: 'k', record: { kind: 'lww', op: 1, at: 1, value: null } }
const READ: Request = { kind: 'read', id: 5, round: 0, keyspace: 1, key: 'k', digest: false }
const VOTE: Request = {
  kind: 'vote',
  id: 6,
  round: 0,
  group: 'g',
  proposer: 1,
  generation: 1,
  holder: 'a',
  leaseMs: 50,
}

type StorageClass = new (...options: ConstructorParameters<typeof MemoryStorage>) => Storage

/** As if it were on a disk, whose flushes the test ends. */
class SlowStorage extends (MemoryStorage as StorageClass) {
  override readonly durable = true
  readonly flushes: ((error?: Error) => void)[] = []

  override commit(done: (error?: Error) => void): void {
    this.flushes.push(done)
  }
}

const IDENTITY = { identity: { clusterId: 'c', replicaId: 'a', incarnation: 1 } }

/** A host over a machine that does this with every request. */
function hostOf<Kept extends Storage = Storage>(
  receive: (request: Request, step: Step) => void,
  storage: Kept = new MemoryStorage(IDENTITY) as Storage as Kept,
  processOf: (peer: number) => string = String,
): {
  readonly host: ReplicaHost
  readonly storage: Kept
  readonly sent: LocalMessage[]
  readonly onFatal: (error: QuorateError) => void
} {
  const sent: LocalMessage[] = []
  const onFatal = vi.fn<(error: QuorateError) => void>()
  const replica = {
    receive: (request: Request, _from: number, _now: unknown, step: Step) => receive(request, step),
    definitionOf: () => ({}),
    recordsOf: (keyspace: number) => keyspace,
    readNow: () => WRITE.record,
    close: () => {},
    forget: () => sent.push(PONG),
    tick: (_now: unknown, step: Step) => step.send(1, PONG),
    scanned: (_effect: unknown, { entries }: { entries: readonly RecordWrite[] }, _now: unknown, step: Step) =>
      step.send(0, { kind: 'scan-page', id: 5, round: 0, entries, done: true }),
    lookupDone: (_effect: unknown, _found: unknown, _now: unknown, step: Step) => step.send(1, PONG),
  }
  const host = new ReplicaHost({
    localIndex: 0,
    processOf,
    heartbeatMs: 1_000,
    replica: replica as unknown as Replica,
    storage,
    deliver: (_, message) => void sent.push(message),
    resume: () => NOW,
    settle: () => {},
    onNotice: () => {},
    onFatal,
  })
  return { host, storage, sent, onFatal }
}

const PONG: LocalMessage = { kind: 'pong', sentAt: 0, clock: 0, incarnation: 1, run: 1 }

function fail(): never {
  throw new TypeError('nobody thought of it')
}

test('a request that throws before anything is written: is refused, and the next one is served', () => {
  let isBroken = true
  const { host, sent, onFatal } = hostOf((request, step) => {
    if (isBroken) fail()
    step.send(0, { kind: 'written', id: (request as { id: number }).id, round: 0 })
  })
  host.receive(READ, 0, NOW)
  isBroken = false
  host.receive(READ, 0, NOW)
  expect(sent).toMatchObject([
    { kind: 'refused', id: 5, code: 'storage-damaged' },
    { kind: 'written', id: 5 },
  ])
  expect(onFatal).not.toHaveBeenCalled()
})

test('a request that throws after something was written: stops the replica, and nothing of it is stored or sent', () => {
  const { host, storage, sent, onFatal } = hostOf((_, step) => {
    step.writes.push(WRITE)
    step.send(0, { kind: 'written', id: 5, round: 0 })
    fail()
  })
  host.receive(READ, 0, NOW)
  host.receive(READ, 0, NOW)
  host.endTurn()
  expect(sent).toEqual([])
  expect(storage.read(1, 'k')).toBeUndefined()
  expect(onFatal).toHaveBeenCalledOnce()
  expect(onFatal).toHaveBeenCalledWith(expect.objectContaining({ code: 'QUORATE_STORAGE', outcome: 'unknown' }))
})

test('a vote that throws: stops the replica, which cannot be sure of it any more', () => {
  const { host, sent, onFatal } = hostOf(fail)
  host.receive(VOTE, 0, NOW)
  expect(sent).toEqual([])
  expect(onFatal).toHaveBeenCalledOnce()
})

/** What leaves before the flush, and after it. */
async function around(
  act: (host: ReplicaHost) => void,
  receive: (request: Request, step: Step) => void = () => {},
): Promise<{ readonly before: LocalMessage[]; readonly after: LocalMessage[] }> {
  const { host, storage, sent } = hostOf(receive, new SlowStorage(IDENTITY))
  act(host)
  host.endTurn()
  await vi.waitUntil(() => storage.flushes.length > 0 || sent.length > 0)
  const before = [...sent]
  for (const done of storage.flushes) done()
  return { before, after: sent.slice(before.length) }
}

test.for([
  {
    what: 'a write',
    act: (host: ReplicaHost) => host.receive(READ, 0, NOW),
    receive: (_: Request, step: Step) => {
      step.writes.push(WRITE)
      step.send(0, { kind: 'written', id: 5, round: 0 })
    },
  },
  { what: 'a tick', act: (host: ReplicaHost) => host.tick(NOW) },
  {
    what: 'a scan',
    act: (host: ReplicaHost) => host.receive(READ, 0, NOW),
    receive: (_: Request, step: Step) => {
      step.scans.push({
        to: 0,
        request: { kind: 'scan', id: 5, round: 0, keyspace: 1, prefix: '', after: '', limit: 9 },
      })
    },
  },
  {
    what: 'a look',
    act: (host: ReplicaHost) => host.receive(READ, 0, NOW),
    receive: (_: Request, step: Step) => {
      const lookup = { kind: 'records', copies: 3, places: [], skip: 0, sizeBytesMax: 1 } as const
      step.lookups.push({ id: 1, keyspaces: [1], lookup })
    },
  },
])('$what on a disk: what it shows leaves after the flush', async ({ act, receive }) => {
  const { before, after } = await around(act, receive)
  expect(before).toEqual([])
  expect(after).toHaveLength(1)
})

test('an offer that throws before any write: gets no receipt, and the replica goes on', () => {
  const { host, sent, onFatal } = hostOf(fail)
  host.receive({ kind: 'offer', id: 5, keyspace: 1, source: 'member', seen: [], asOf: 0, entries: [] }, 1, NOW)
  expect(sent).toEqual([])
  expect(onFatal).not.toHaveBeenCalled()
})

test('a flush that fails: its answers never leave, and the replica stops', () => {
  const { host, storage, sent, onFatal } = hostOf((_, step) => {
    step.writes.push(WRITE)
    step.send(0, { kind: 'written', id: 5, round: 0 })
  }, new SlowStorage(IDENTITY))
  host.receive(READ, 0, NOW)
  host.endTurn()
  storage.flushes[0]?.(new Error('no space'))
  expect(sent).toEqual([])
  expect(onFatal).toHaveBeenCalledOnce()
})

/** The first read of each key counts as a millisecond. */
class ColdStorage extends (MemoryStorage as StorageClass) {
  readonly cached = new Set(['warm'])
  override readonly diskReads = new ReadBudget((_, key) => this.cached.has(key))

  override read(_keyspace: number, key: string): undefined {
    if (!this.cached.has(key)) this.diskReads.spend(1)
    this.cached.add(key)
  }
}

function acknowledge(request: Request, step: Step): void {
  step.send(0, { kind: 'accepted', id: (request as { id: number }).id, round: 0 })
}

test('no time left for the disk: only warm reads of other senders pass, and a closed link is forgotten last', async () => {
  const { host, storage, sent } = hostOf(acknowledge, new ColdStorage(IDENTITY))
  storage.diskReads.spend(5)
  host.receive({ ...READ, id: 1 }, 7, NOW)
  host.receive({ ...READ, id: 2, key: 'warm' }, 7, NOW)
  host.forget(7)
  host.receive({ ...READ, id: 3, key: 'warm' }, 8, NOW)
  expect([host.readNow(1, 'warm', NOW), host.readNow(1, 'cold', NOW)]).toEqual([WRITE.record, null])
  host.receive({ ...READ, id: 4 }, 0, NOW)
  expect(host.readNow(1, 'warm', NOW)).toBeNull()
  while (host.held > 0) await nextTurn()
  expect(sent).toMatchObject([{ id: 3 }, { id: 1 }, { id: 2 }, PONG, { id: 4 }])
})

test('messages that wait at a close: are served, except those of a process that was replaced', () => {
  const processes = ['a', 'b', 'c']
  const { host, storage, sent } = hostOf(acknowledge, new ColdStorage(IDENTITY), (peer) => String(processes[peer]))
  storage.diskReads.spend(5)
  for (const peer of [1, 2]) host.receive({ ...READ, id: peer }, peer, NOW, peer)
  processes[1] = 'successor'
  host.close()
  expect(sent).toMatchObject([{ id: 2 }])
})

test('a message with 40 cold keys: they are loaded over several turns, before the replica gets it', async () => {
  const { host, storage, sent } = hostOf(acknowledge, new ColdStorage(IDENTITY))
  const keys = Array.from({ length: 40 }, (_, n) => `k${n}`)
  host.receive({ kind: 'read-keys', id: 1, round: 0, keyspace: 1, keys }, 7, NOW)
  while (sent.length === 0) {
    const before = storage.cached.size
    await nextTurn()
    expect(storage.cached.size - before).toBeLessThanOrEqual(5)
  }
  expect(storage.cached.size).toBe(41)
})
