/** Backups, exports and restores of a map with transactions. The commands run in a virtual world, on real files. */
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { BackupKeyspace } from '../../../src/api/backup/backup.ts'
import type { Command } from '../../../src/cli/terminal/command.ts'
import { backupCommand } from '../../../src/cli/transfer/backup.ts'
import { exportCommand } from '../../../src/cli/transfer/export.ts'
import { repeated } from '../../../src/cli/transfer/outgoing.ts'
import { restoreCommand } from '../../../src/cli/transfer/restore.ts'
import { Spool } from '../../../src/cli/transfer/spool.ts'
import { decodeValue } from '../../../src/api/values/value-codec.ts'
import type { RegisterRecord } from '../../../src/core/model/records/record.ts'
import {
  startLocalCluster,
  type KeyspaceDefinition,
  type LocalCluster,
  type ReplicatedMap,
  type Store,
} from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { listOf } from '../../support/clusters.ts'
import { runCommand, type Ran } from '../../support/run-command.ts'
import { fileOf } from '../../support/transfer-files.ts'

const LED = { mode: 'cp', leader: true } as const
const ledgerOf = (store: Store): ReplicatedMap<number> => store.map('ledger', LED)
const accounts = (length: number): string[] => Array.from({ length }, (_, at) => `a-${String(at).padStart(4, '0')}`)
const total = (balances: readonly number[]): number => balances.reduce((sum, balance) => sum + balance, 0)
const sumIn = async ({ store }: LocalCluster): Promise<number> => total(await listOf(ledgerOf(store).values()))
const leaderIn = ({ store }: LocalCluster): string => store.keyspace('ledger', LED).leader?.id as string

type Start = (options?: Parameters<typeof startLocalCluster>[0]) => Promise<LocalCluster>

function inWorld(story: (start: Start) => Promise<void>): Promise<void> {
  return runVirtual({ seed: 1 }, async () => {
    const clusters: LocalCluster[] = []
    await story(async (options) => {
      clusters.push(await startLocalCluster({ replicas: 3, ...options }))
      return clusters.at(-1) as LocalCluster
    })
    await Promise.all(clusters.map((cluster) => cluster.close()))
  })
}

async function succeeds(command: Command, cluster: LocalCluster, ...args: readonly string[]): Promise<Ran> {
  const ran = await runCommand(command, cluster, args)
  expect(ran.code, ran.stderr).toBe(0)
  return ran
}

/** Moves money from the first accounts to the last ones while the work runs. Every fifth transfer closes an account. */
async function besideTransfers<T>(
  { store }: LocalCluster,
  names: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  const stop = new AbortController()
  let count = 0
  const pay = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      const at = count++
      const keys = [names[at % 100] as string, names.at(-1 - (at % 100)) as string]
      await ledgerOf(store).transact(keys, ([from = 0, to = 0]) =>
        at % 5 === 0 ? [undefined, from + to] : [from - 1, to + 1],
      )
    }
  }
  const paying = Array.from({ length: 8 }, pay)
  try {
    return await work()
  } finally {
    stop.abort()
    await Promise.all(paying)
    expect(count).toBeGreaterThan(16)
  }
}

describe('beside transfers', () => {
  const names = accounts(2_500)
  const opened = async (start: Start): Promise<LocalCluster> => {
    const cluster = await start()
    await ledgerOf(cluster.store).setMany(names.map((name) => [name, 100]))
    return cluster
  }

  test('a backup: has each key once, and adds up after a restore and after its repetition', () =>
    inWorld(async (start) => {
      const [source, target, file] = [await opened(start), await start(), fileOf('')]
      const { stdout } = await besideTransfers(source, names, () => succeeds(backupCommand, source, file))
      expect(stdout).toContain('saved 2500 entries')
      for (let times = 0; times < 2; times++) {
        expect(await succeeds(restoreCommand, target, file)).toMatchObject({
          stdout: 'restored 2500 entries\n',
          stderr: '',
        })
        expect(await sumIn(target)).toBe(250_000)
      }
    }))

  test('an export: is in key order, and adds up', () =>
    inWorld(async (start) => {
      const [source, file] = [await opened(start), fileOf('')]
      await besideTransfers(source, names, () => succeeds(exportCommand, source, 'ledger', file))
      const lines = readFileSync(file, 'utf8').trim().split('\n')
      const entries = lines.map((line) => JSON.parse(line) as { key: string; value: number })
      const keys = entries.map(({ key }) => key)
      expect(keys).toEqual([...new Set(keys)].toSorted())
      expect(total(entries.map(({ value }) => value))).toBe(250_000)
    }))
})

describe('a backup that loses its tail', () => {
  const names = accounts(12)

  /** Reads four keys at a time, and runs `between` after each step. */
  async function gather(
    { store }: LocalCluster,
    between: (spool: Spool) => Promise<void>,
  ): Promise<{ doubt?: string; balances: number[] }> {
    const spool = new Spool()
    const keyspace = new BackupKeyspace(store, (await store.registered('ledger')) as KeyspaceDefinition)
    const step = <T>(run: () => Promise<T>): Promise<T> => between(spool).then(() => repeated(run))
    const gathered = await keyspace.gatherInto({ store: spool, repeated: step }, { pageKeys: 4 })
    const values = (await listOf(spool.pages())).flat().map(({ record }) => (record as RegisterRecord).state.value)
    return { ...gathered, balances: values.flatMap((value) => (value === null ? [] : (decodeValue(value) as number))) }
  }

  async function restartLeader(cluster: LocalCluster): Promise<void> {
    await ledgerOf(cluster.store).get('a', { timeoutMs: 30_000 })
    const id = leaderIn(cluster)
    await cluster.kill(id)
    await cluster.restart(id)
    await ledgerOf(cluster.store).get('a', { timeoutMs: 30_000 })
  }

  test.for([0, 600_000])('an account is closed unseen, %i ms before it goes on: the copies add up', (pauseMs) =>
    inWorld(async (start) => {
      const cluster = await start({ horizonMs: 120_000, hintAgeMsMax: 60_000 })
      const ledger = ledgerOf(cluster.store)
      await ledger.setMany(names.map((name) => [name, 100]))
      let isDone = false
      const gathered = await gather(cluster, async (spool) => {
        if (isDone || (await spool.keysIn({ after: '', through: undefined })).length === 0) return
        isDone = true
        await restartLeader(cluster)
        await ledger.transact(['a-0000', 'a-0011'], ([from = 0, to = 0]) => [undefined, from + to])
        // The journal keeps a tombstone until its slot is used again.
        for (let at = 0; at < 8; at++) await ledger.transact(['a-0010', 'a-0011'], (same) => same).then(() => sleep(50))
        await sleep(pauseMs)
      })
      expect(gathered.doubt).toBeUndefined()
      expect([gathered.balances.length, total(gathered.balances)]).toEqual([11, 1_200])
    }),
  )

  test('before every step: it still has all keys, and says that they may be torn', () =>
    inWorld(async (start) => {
      const cluster = await start()
      await ledgerOf(cluster.store).setMany(names.map((name) => [name, 100]))
      const { doubt, balances } = await gather(cluster, () => sleep(61_000))
      expect(doubt).toContain('too often')
      expect(balances).toHaveLength(12)
    }))
})

describe('a restore of transactions', () => {
  const pay = ({ store }: LocalCluster, id: number | string): Promise<unknown> =>
    ledgerOf(store).transact([`event/${id}`, 'balance'], ([seen, balance = 0]) => (seen ? undefined : [1, balance + 1]))
  const stateOf = async ({ store }: LocalCluster): Promise<readonly [events: number, balance: number | undefined]> => [
    total(await listOf(ledgerOf(store).values({ prefix: 'event/' }))),
    await ledgerOf(store).get('balance'),
  ]

  async function saved(start: Start, payments = 20): Promise<{ source: LocalCluster; file: string }> {
    const [source, file] = [await start(), fileOf('')]
    await Promise.all(Array.from({ length: payments }, (_, id) => pay(source, id)))
    await source.store.map('other').set('k', 1)
    await succeeds(backupCommand, source, file)
    await sleep(1_000)
    return { source, file }
  }

  test('into its own cluster, which has gone on: changes nothing, and succeeds', () =>
    inWorld(async (start) => {
      const { source, file } = await saved(start)
      await pay(source, 'later')
      expect((await succeeds(restoreCommand, source, file)).stdout).toContain('1 of them met a newer write')
      expect(await stateOf(source)).toEqual([21, 21])
    }))

  test.for([1, 20, 50])(
    'after %i early payments: leaves the map as it is, each time, and restores the others',
    (early) =>
      inWorld(async (start) => {
        const [{ file }, target] = [await saved(start), await start()]
        for (let id = 0; id < early; id++) await pay(target, `early-${id}`)
        for (let times = 0; times < 2; times++) {
          const { code, stderr, data } = await runCommand(restoreCommand, target, [file])
          expect([code, stderr]).toEqual([1, expect.stringContaining('Map ledger was left as it is: "balance"')])
          expect(data).toMatchObject({ clashes: [{ name: 'ledger', key: 'balance', isTorn: false }] })
          expect(await stateOf(target)).toEqual([early, early])
        }
        expect(await target.store.map('other').get('k')).toBe(1)
        await target.store.dropKeyspace('ledger')
        await succeeds(restoreCommand, target, file)
        expect(await stateOf(target)).toEqual([20, 20])
      }),
  )

  test('beside transactions on other keys: succeeds, and again after the ledger has gone on', () =>
    inWorld(async (start) => {
      const [{ file }, target] = [await saved(start), await start()]
      await ledgerOf(target.store).transact(['x', 'y'], () => [1, 2])
      await succeeds(restoreCommand, target, file)
      await pay(target, 'later')
      await succeeds(restoreCommand, target, file)
      expect(await stateOf(target)).toEqual([21, 21])
    }))

  test('a saved payment is booked again in its midst: says that the map may be torn', () =>
    inWorld(async (start) => {
      const [{ file }, target] = [await saved(start, 3_000), await start()]
      const restoring = runCommand(restoreCommand, target, [file])
      while ((await target.store.registered('ledger')) === undefined) await sleep(1)
      while ((await ledgerOf(target.store).get('balance')) === undefined) await sleep(1)
      await pay(target, 999)
      const { code, stderr } = await restoring
      expect(await stateOf(target)).toEqual([3_000, 3_001])
      expect([code, stderr]).toEqual([
        1,
        expect.stringContaining('may now hold parts of transactions, since "event/999"'),
      ])
    }))

  test('a backup of a restored ledger: is guarded like the first', () =>
    inWorld(async (start) => {
      const [{ file }, second, third] = [await saved(start), await start(), await start()]
      await succeeds(restoreCommand, second, file)
      await succeeds(backupCommand, second, file)
      await ledgerOf(third.store).set('balance', 0)
      expect(await runCommand(restoreCommand, third, [file])).toMatchObject({ code: 1 })
    }))

  test('a backup that does not say whether they are whole: is restored, with a remark', () =>
    inWorld(async (start) => {
      const [{ file }, target] = [await saved(start), await start()]
      writeFileSync(file, readFileSync(file, 'utf8').replace(',"transactions":true', ''))
      expect((await succeeds(restoreCommand, target, file)).stderr).toContain('may hold parts of transactions')
      expect(await stateOf(target)).toEqual([20, 20])
    }))
})

test('a map at local-quorum: is saved, exported and restored by a command without a zone', () =>
  inWorld(async (start) => {
    const shape = { replicas: 6, zones: ['eu', 'eu', 'eu', 'us', 'us', 'us'] }
    const [source, target, file] = [await start(shape), await start(shape), fileOf('')]
    const options = { n: 6, read: 'local-quorum', write: 'local-quorum' } as const
    await source.node('a').map('carts', options).set('k', 1)
    await sleep(100)
    await succeeds(exportCommand, source, 'carts', file)
    await succeeds(backupCommand, source, file)
    await succeeds(restoreCommand, target, file)
    await sleep(100)
    for (const id of ['a', 'f']) expect(await target.node(id).map('carts', options).get('k')).toBe(1)
  }))
