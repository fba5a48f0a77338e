/** A node whose code is about to violate an invariant stops with a code, and nothing of that step is stored or sent. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { EMPTY_RECORD } from '../../../src/core/model/records/dotted-record.ts'
import { Proposal } from '../../../src/core/registers/proposal.ts'
import { connect, openNode, type Node, type QuorateError, type Store } from '../../../src/index.ts'
import { SoleSibling } from '../../../src/runtime/fast-path/sole-sibling.ts'
import { StateInPlace } from '../../../src/runtime/fast-path/state-in-place.ts'
import { RecordTable } from '../../../src/runtime/storage/disk/record-cache.ts'
import { VirtualStorage } from '../../../src/tools/virtual/storage.ts'
import { matching } from '../../unit/core/matching.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const URL = 'ws://127.0.0.1:7311'

afterEach(() => vi.restoreAllMocks())

interface Alone {
  readonly node: Node
  readonly client: Store
  readonly fatal: QuorateError[]
}

async function alone(dataDir: string): Promise<Alone> {
  const fatal: QuorateError[] = []
  const onFatal = (error: QuorateError): void => void fatal.push(error)
  const node = await openNode({ id: 'a', listen: { port: 7311 }, dataDir, onFatal })
  const client = await connect({ replicas: { a: URL } })
  onTestFinished(async () => {
    await client.close()
    await node.close()
  })
  return { node, client, fatal }
}

/** Starts the node again, and reads the key. */
async function stored(
  { node, client, fatal }: Alone,
  rule: string,
  dataDir: string,
  mode: 'ap' | 'cp',
): Promise<unknown> {
  await sleep(100)
  expect(fatal).toMatchObject([{ code: 'QUORATE_INVARIANT', outcome: 'unknown', message: matching(rule) }])
  await expect(node.map('m', { mode }).get('k')).rejects.toMatchObject({ code: 'QUORATE_CLOSED' })
  vi.restoreAllMocks()
  await Promise.all([client.close(), node.close()])
  const again = await alone(dataDir)
  return again.node.map('m', { mode }).get('k')
}

test('a dot on the fast path that is not above those of its actor: stops the coordinating replica', async () => {
  const urls = { a: URL, b: 'ws://127.0.0.1:7312' }
  const onFatal = vi.fn<(error: QuorateError) => void>()
  const nodes = await Promise.all([
    openNode({ id: 'a', listen: { port: 7311 }, peers: { b: urls.b }, onFatal }),
    openNode({ id: 'b', listen: { port: 7312 }, peers: { a: urls.a }, onFatal }),
  ])
  const client = await connect({ replicas: urls })
  onTestFinished(async () => void (await Promise.all([client, ...nodes].map((store) => store.close()))))
  const map = client.map('m')
  await map.set('k', 1)
  await sleep(1_000)
  const seen = vi.spyOn(SoleSibling.prototype, 'seenUpTo')
  // The first question is whether the write was revoked.
  seen.mockReturnValueOnce(0).mockReturnValue(100)
  await expect(map.set('k', 2)).rejects.toMatchObject({ outcome: 'unknown' })
  expect(onFatal.mock.calls).toMatchObject([[{ code: 'QUORATE_INVARIANT', message: matching('a dot is above all') }]])
  expect(await map.get('k', { level: 'one' })).toBe(1)
})

test('an acceptance on the fast path that lowers a promise: stops the node', async () => {
  const one = await alone('promises')
  const map = one.client.map('m', { mode: 'cp' })
  await map.set('k', 1)
  await sleep(1_000)
  vi.spyOn(StateInPlace.prototype, 'promised', 'get')
    .mockReturnValue({ counter: 2 ** 50, proposer: 1, step: 0 })
    .mockReturnValueOnce({ counter: 1, proposer: 1, step: 0 })
  await expect(map.set('k', 2)).rejects.toMatchObject({ outcome: 'unknown' })
  expect(await stored(one, 'a promise never falls', 'promises', 'cp')).toBe(1)
})

test('a promise that is violated before any write: stops the node, and is not taken for a damaged record', async () => {
  const one = await alone('ballots')
  const map = one.client.map('m', { mode: 'cp' })
  await map.set('k', 1)
  const read = Reflect.get(VirtualStorage.prototype, 'read')
  vi.spyOn(VirtualStorage.prototype, 'read').mockImplementation(function (this: VirtualStorage, keyspace, key) {
    const record = read.call(this, keyspace, key)
    return record?.kind === 'register' ? { ...record, accepted: { ...record.accepted, counter: 2 ** 50 } } : record
  })
  await expect(map.set('k', 2)).rejects.toMatchObject({ outcome: 'none' })
  expect(await stored(one, 'never above the promised one', 'ballots', 'cp')).toBe(1)
})

test('a round that lowers the revision: stops the node, and is not taken for the error of one call', async () => {
  const one = await alone('revisions')
  const map = one.node.map('m', { mode: 'cp' })
  await map.set('k', 1)
  const receive = Reflect.get(Proposal.prototype, 'receive')
  vi.spyOn(Proposal.prototype, 'receive').mockImplementation(function (this: Proposal, position, answer, turn) {
    if (answer.kind !== 'promised') return receive.call(this, position, answer, turn)
    let revision = 0
    const state = Object.defineProperty({ ...answer.state }, 'revision', { get: () => (revision += 10) })
    receive.call(this, position, { ...answer, state }, turn)
  })
  await expect(map.set('k', 2)).rejects.toMatchObject({ code: 'QUORATE_CLOSED' })
  expect(await stored(one, 'revisions and fencing tokens never fall', 'revisions', 'cp')).toBe(1)
})

test('a record that does not cover the one before: stops a node in virtual time', async () => {
  const one = await alone('audit')
  const map = one.node.map('m')
  await map.set('k', 1)
  await map.set('k', 2)
  const stage = Reflect.get(VirtualStorage.prototype, 'stage')
  vi.spyOn(VirtualStorage.prototype, 'stage').mockImplementation(function (this: VirtualStorage, change) {
    stage.call(this, change.record?.kind === 'dotted' ? { ...change, record: EMPTY_RECORD } : change)
  })
  await expect(map.delete('k')).rejects.toMatchObject({ code: 'QUORATE_CLOSED' })
  expect(await stored(one, 'covers the one that it replaces', 'audit', 'ap')).toBe(2)
})

test('such a record on the fast path: stops it too', async () => {
  const one = await alone('fast-audit')
  const map = one.node.map('m')
  await map.set('k', 1)
  await map.set('k', 2)
  vi.spyOn(RecordTable.prototype, 'peek').mockReturnValue(EMPTY_RECORD)
  await expect(map.set('k', 3)).rejects.toMatchObject({ code: 'QUORATE_CLOSED' })
  expect(await stored(one, 'covers the one that it replaces', 'fast-audit', 'ap')).toBe(2)
})
