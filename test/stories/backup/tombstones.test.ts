/** The tombstones that a backup saves for registers, also where its scan finds a proposal that is never chosen. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { BackupKeyspace, type KeyCopy } from '../../../src/api/backup/backup.ts'
import type { KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import type { RegisterRecord } from '../../../src/core/model/records/record.ts'
import type { ReplicatedMap, Store } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { Fleet, REPLICAS, type MachineName, type ReplicaId } from '../../search/programs/fleet.ts'

const LED = { mode: 'cp', leader: true } as const

const accountsIn = (store: Store): ReplicatedMap<string> => store.map<string>('accounts', { mode: 'cp' })

async function backupOf(store: Store): Promise<BackupKeyspace> {
  const [definition] = await store.listKeyspaces()
  return new BackupKeyspace(store, definition as KeyspaceDefinition)
}

async function copiesOf(keyspace: BackupKeyspace): Promise<readonly KeyCopy[]> {
  const copies: KeyCopy[] = []
  for await (const copy of keyspace.copies('')) copies.push(copy)
  return copies
}

/** Only replica a accepts a round with an update and these further calls. */
async function proposeInVain(fleet: Fleet, more: (map: ReplicatedMap<string>) => Promise<unknown>[]): Promise<void> {
  const { world } = fleet
  const map = accountsIn(fleet.store('a'))
  const cutBetweenPhases = (): string => {
    world.network.partition(['a'], ['b', 'c'])
    return 'lost'
  }
  await world.machine('a').run(() => Promise.allSettled([map.update('k', cutBetweenPhases), ...more(map)]))
}

test.for<[string, Parameters<typeof proposeInVain>[1]]>([
  ['one write', () => []],
  ['several writes', (map) => [map.set('k', 'lost'), map.set('k', 'lost')]],
  ['writes and a delete', (map) => [map.set('k', 'lost'), map.delete('k')]],
])('%s, which the scan finds and the read does not: the restore keeps a later write', async ([, more]) => {
  const value = await runVirtual({ seed: 1 }, async (world) => {
    const fleet = await Fleet.start(world)
    const client = fleet.store('client')
    await accountsIn(client).set('other', 'x')
    await accountsIn(fleet.store('a')).get('other')
    await proposeInVain(fleet, more)

    // The scan is answered by a and b. Then a stops, and the read is answered by b and c.
    const keyspace = await backupOf(client)
    world.network.slow({ from: 'c', to: 'client', delayMs: 300 })
    world.network.slow({ from: 'a', to: 'client', delayMs: 100 })
    const saving = copiesOf(keyspace)
    await sleep(80)
    world.machine('a').pause()
    const copies = await saving
    expect(copies, 'the scan has found the key').toContainEqual(expect.objectContaining({ key: 'k' }))

    await accountsIn(client).set('k', 'later')
    for (const copy of copies) await keyspace.restore(copy)
    return accountsIn(client).get('k')
  })
  expect(value).toBe('later')
})

test('values that were deleted or have expired, over several pages: are saved with the revision of the delete', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `k${String(at).padStart(3, '0')}`)
  const saved = await runVirtual({ seed: 1 }, async (world) => {
    const client = (await Fleet.start(world)).store('client')
    const map = accountsIn(client)
    await Promise.all(keys.map((key, at) => map.set(key, 'x', at % 3 === 0 ? { ttlMs: 100 } : {})))
    await Promise.all(keys.filter((_, at) => at % 3 === 1).map((key) => map.delete(key)))
    await sleep(200)
    const copies = await copiesOf(await backupOf(client))
    return copies.map(({ key, record }) => {
      const { value, revision } = (record as RegisterRecord).state
      return [key, value === null, revision]
    })
  })
  expect(saved).toEqual(keys.map((key, at) => (at % 3 === 2 ? [key, false, 1] : [key, true, 2])))
})

test('a leader proposes a write and a delete in vain, and stops: the restore keeps a later write', async () => {
  const value = await runVirtual({ seed: 1 }, async (world) => {
    const fleet = await Fleet.start(world)
    const ledIn = (name: MachineName): ReplicatedMap<string> => fleet.store(name).map<string>('accounts', LED)
    await ledIn('client').delete('k')
    const leader = fleet.store('client').keyspace('accounts', LED).leader?.id as ReplicaId
    const others = REPLICAS.filter((id) => id !== leader)
    const keyspace = await backupOf(fleet.store('client'))

    world.network.slow({ from: others[0] as ReplicaId, to: 'client', delayMs: 20 })
    const map = ledIn(leader)
    const cut = (): string => {
      world.network.partition([leader], others)
      return 'lost'
    }
    // The last two calls wait for the round of the first, and share the next.
    void world.machine(leader).run(() => Promise.allSettled([map.delete('k'), map.update('k', cut), map.delete('k')]))
    await sleep(50)
    const saving = copiesOf(keyspace)
    await sleep(500)
    world.machine(leader).crash()
    const copies = await saving
    expect(copies, 'the scan has found the key').toContainEqual(expect.objectContaining({ key: 'k' }))

    await ledIn('client').set('k', 'later', { timeoutMs: 60_000 })
    for (const copy of copies) await keyspace.restore(copy)
    return ledIn('client').get('k')
  })
  expect(value).toBe('later')
})
