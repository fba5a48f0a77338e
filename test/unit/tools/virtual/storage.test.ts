/** The virtual disk keeps the contract of storages, and loses in a crash what a real one may lose. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Storage } from '../../../../src/runtime/storage/storage.ts'
import type { Machine } from '../../../../src/tools/virtual/world.ts'
import { committed, KEYSPACE, lww, range } from '../../../support/contract/storage-model.ts'
import { storageContract } from '../../../support/contract/storage.ts'
import { inOneWorld, world } from '../../../support/virtual-world.ts'

inOneWorld()

let directories = 0

function openOn(machine: Machine, directory: string, replicaId = 'a'): Promise<Storage> {
  return machine.run(() => machine.disk.open({ directory, clusterId: 'cluster', replicaId, randomIdentity: () => 7 }))
}

storageContract('virtual', async () => {
  const directory = `data-${++directories}`
  // A storage takes any record in place of any other. Only a replica must not ask it to.
  world().machine().disk.isAudited = false
  const reopen = (): Promise<Storage> => openOn(world().machine(), directory)
  return { storage: await reopen(), reopen, dispose: async () => {} }
})

test('a crash: keeps what was committed, a prefix of the running flush, and nothing after it', async () => {
  const machine = world().machine('crashing')
  machine.disk.flushMs = 10
  const kept = new Set<string>()
  for (let round = 0; round < 20; round++) {
    const storage = await openOn(machine, `round-${round}`)
    const stage = (key: string): void => storage.stage({ keyspace: KEYSPACE, key, record: lww(1, key) })
    stage('a')
    await committed(storage)
    for (const key of ['b', 'c']) stage(key)
    storage.commit(() => kept.add('a commit of a dead process ended'))
    stage('d')
    await sleep(5)
    machine.crash()
    stage('e')
    await sleep(20)
    const { entries } = await (await openOn(machine, `round-${round}`)).scan(range({}))
    kept.add(entries.map(({ key }) => key).join(''))
  }
  expect([...kept].toSorted()).toEqual(['a', 'ab', 'abc'])
})

test("a directory that is in use, or another replica's: is refused", async () => {
  const machine = world().machine()
  const storage = await openOn(machine, 'taken')
  await expect(openOn(machine, 'taken')).rejects.toThrow('is in use')
  expect(() => machine.disk.remove('taken')).toThrow('is in use')
  await storage.close()
  await expect(openOn(machine, 'taken', 'b')).rejects.toThrow('belongs to replica a')
})
