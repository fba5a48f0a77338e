/** What is left of a keyspace on several disks, as it is merged for a backup. */
import { expect, test } from 'vitest'
import type { Ballot } from '../../../../src/core/base/ballot.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'
import { encodeEntry } from '../../../../src/core/model/paxos/journal.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import { slotKey } from '../../../../src/core/model/records/journal-key.ts'
import type { RegisterRecord, StoredRecord } from '../../../../src/core/model/records/record.ts'
import { UNWRITTEN, withChange } from '../../../../src/core/model/paxos/register-state.ts'
import { definitionsIn, SurvivingKeyspace } from '../../../../src/api/backup/offline-backup.ts'
import { MemoryStorage } from '../../../../src/runtime/storage/memory/memory-storage.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const QUORUMS = { n: 3, read: '2', write: '2' }
const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', ...QUORUMS, conflicts: 'siblings' }
const ORDERS: KeyspaceDefinition = { name: 'orders', mode: 'cp', ...QUORUMS, conflicts: 'registers', leader: true }

type Records = Readonly<Record<string, StoredRecord>>

async function mergedFrom(definition: KeyspaceDefinition, disks: readonly Records[]): Promise<unknown[]> {
  const storages = disks.map((records, i) => {
    const storage = new MemoryStorage({ identity: { clusterId: 'c', replicaId: `r${i}`, incarnation: i + 1 } })
    const keyspace = definitionFingerprint(definition)
    for (const [key, record] of Object.entries(records)) storage.stage({ keyspace, key, record })
    return storage
  })
  const copies: unknown[] = []
  for await (const { key, record } of new SurvivingKeyspace(storages, definition).copies('')) {
    const values = record.kind === 'dotted' ? record.siblings : record.kind === 'register' ? [record.state] : [record]
    copies.push([key, ...values.map(({ value }) => value?.[0])])
  }
  return copies
}

const write = (actor: number, value: number): StoredRecord => {
  return deltaOf({ op: value, at: value, value: Uint8Array.of(value), context: EMPTY_CONTEXT }, { actor, counter: 1 })
}
const ballot = (step: number): Ballot => ({ counter: 1, proposer: 1, step })
const register = (value: Uint8Array, step: number): RegisterRecord => {
  const state = withChange(UNWRITTEN, value, { op: step, at: step })
  return { kind: 'register', promised: ballot(step), accepted: ballot(step), state }
}

test('siblings: what any of the disks has is there, in the order of the keys', async () => {
  const disks = [{ b: write(1, 1), c: write(1, 2) }, { a: write(2, 3), b: write(2, 4) }, {}]
  expect(await mergedFrom(CARTS, disks)).toEqual([
    ['a', 3],
    ['b', 1, 4],
    ['c', 2],
  ])
})

test('registers: the copy that was accepted last, with committed transactions that no register has yet', async () => {
  const change = (value: number) => ({ value: Uint8Array.of(value), revision: 5, token: 0, applied: [9, 9, 5] })
  const changes = new Map([
    ['a', change(7)],
    ['b', change(8)],
    ['new', change(9)],
  ])
  const journal = register(encodeEntry({ ballot: ballot(5), changes }), 6)
  const disks = [
    { a: register(Uint8Array.of(1), 2), b: register(Uint8Array.of(2), 9), [slotKey(0)]: journal },
    { a: register(Uint8Array.of(3), 4), c: register(Uint8Array.of(4), 1) },
  ]
  expect(await mergedFrom(ORDERS, disks)).toEqual([
    ['a', 7],
    ['b', 2],
    ['c', 4],
    ['new', 9],
  ])
})

test('a keyspace that one of the disks knows to be dropped: stays so, and a later one of the name is there', () => {
  const own = (key: string, fields: readonly unknown[]) => {
    const value = new TextEncoder().encode(JSON.stringify(fields))
    return { keyspace: 0, key, record: { kind: 'lww', op: 1, at: 1, value } } as const
  }
  const fields = ['ap', 3, '2', '2', 'siblings']
  const away = [
    own('carts', ['carts', ...fields]),
    own('users', ['users', ...fields]),
    own('other', ['other', ...fields]),
  ]
  const told = [own('carts', ['carts', 1]), own('users', ['users', ...fields, 1]), own('gone', ['gone', 4])]
  const found = [
    { ...CARTS, name: 'other' },
    { ...CARTS, name: 'users', drops: 1 },
  ]
  expect(definitionsIn([...away, ...told])).toEqual(found)
  expect(definitionsIn([...told, ...away])).toEqual(found)
})
