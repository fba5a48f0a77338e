/** Backups of a ledger on real processes: while its leader is killed, and beside a leader of the previous release. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { afterAll, expect, test, type TestContext } from 'vitest'
import { backupCommand } from '../../../src/cli/transfer/backup.ts'
import { restoreCommand } from '../../../src/cli/transfer/restore.ts'
import type { Client, ReplicatedMap } from '../../../src/index.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { listOf } from '../../support/clusters.ts'
import { until } from '../../support/patience.ts'
import { runCommand, type Ran } from '../../support/run-command.ts'
import { Cluster } from './cluster.ts'
import { PREVIOUS, unpacked } from './released.ts'
import { killAll, urlsOf } from './replica.ts'

const LED = { mode: 'cp', leader: true, timeoutMs: 30_000 } as const
const NAMES = Array.from({ length: 6_000 }, (_, at) => `account-${String(at).padStart(4, '0')}`)

afterAll(killAll)

class Bank {
  transfers = 0
  readonly cluster: Cluster
  readonly client: Client
  readonly ledger: ReplicatedMap<number>

  constructor(cluster: Cluster, client: Client) {
    this.cluster = cluster
    this.client = client
    this.ledger = client.map('ledger', LED)
  }

  static async start(main: string, context: TestContext): Promise<Bank> {
    const cluster = await Cluster.start({ main, ids: ['a', 'b', 'c'] })
    context.onTestFinished(() => cluster.close())
    const bank = new Bank(cluster, await cluster.client('app', { timeoutMs: 30_000 }))
    await bank.ledger.setMany(NAMES.map((name) => [name, 100]))
    return bank
  }

  async run(command: typeof backupCommand): Promise<Ran> {
    const urls = urlsOf(await this.cluster.proxies.portsFor('command'))
    return runCommand(command, { urls }, [this.cluster.file('backup'), '--timeout', '30000'])
  }

  async besideTransfers<T>(work: () => Promise<T>): Promise<T> {
    const stop = new AbortController()
    const pay = async (): Promise<void> => {
      while (!stop.signal.aborted) {
        const at = this.transfers++ % 300
        await this.ledger.transact([NAMES[at], NAMES.at(-1 - at)] as string[], ([from = 0, to = 0]) => [
          from - 1,
          to + 1,
        ])
      }
    }
    const paying = Promise.all(Array.from({ length: 8 }, pay))
    try {
      return await work()
    } finally {
      stop.abort()
      await paying
    }
  }

  async restoredSum(): Promise<number> {
    await this.client.dropKeyspace('ledger')
    const { code, stderr } = await this.run(restoreCommand)
    assert.equal(code, 0, stderr)
    return (await listOf(this.client.map<number>('ledger', LED).values())).reduce((sum, balance) => sum + balance, 0)
  }
}

test('the leader is killed during a backup: the restored accounts add up', async (context) => {
  const bank = await Bank.start(sharedCli(), context)
  const { code, stderr } = await bank.besideTransfers(async () => {
    const saving = bank.run(backupCommand)
    await until(() => bank.transfers > 100)
    await bank.cluster.kill(bank.client.keyspace('ledger', LED).leader?.id as string)
    return saving
  })
  expect(code, stderr).toBe(0)
  await bank.cluster.up()
  expect(await bank.restoredSum()).toBe(100 * NAMES.length)
})

test('a leader of the previous release: a backup beside transfers is written and exits with 1, and one at rest is whole', async (context) => {
  const bank = await Bank.start((await unpacked(PREVIOUS)).main, context)
  const { code, stderr } = await bank.besideTransfers(() => bank.run(backupCommand))
  expect([code, stderr]).toEqual([1, expect.stringContaining('may hold parts of transactions of ledger')])
  expect(readFileSync(bank.cluster.file('backup'), 'utf8')).toContain(`{"end":${NAMES.length}}`)
  expect(await bank.run(backupCommand)).toMatchObject({ code: 0 })
  expect(await bank.restoredSum()).toBe(100 * NAMES.length)
})
