/** Transfers between accounts, with backups in their midst. Each backup is restored into a map of its own, and has to add up there. */
import { setTimeout as sleep } from 'node:timers/promises'
import { BackupKeyspace, type KeyCopy } from '../../src/api/backup/backup.ts'
import { repeated } from '../../src/cli/transfer/outgoing.ts'
import { Spool } from '../../src/cli/transfer/spool.ts'
import type { KeyspaceDefinition, ReplicatedMap, Store } from '../../src/index.ts'
import type { Teller } from './teller.ts'

const ACCOUNTS = Array.from({ length: 12 }, (_, at) => `account-${at}`)
const OPENING = 100
const BACKUPS = 3
const PAYERS = 3
/** Transfers beside one backup, which can take long. */
const TRANSFERS_MAX = 40

const bankOf = (store: Store, name = 'bank'): ReplicatedMap<number> => store.map(name, { mode: 'cp', leader: true })
const total = (balances: readonly (number | undefined)[]): number =>
  balances.reduce<number>((sum, balance) => sum + (balance ?? 0), 0)

/** Some transfers close an account, which a later one opens again. Some have an asynchronous function. */
function transfer(store: Store): Promise<unknown> {
  const from = Math.floor(Math.random() * ACCOUNTS.length)
  const to = (from + 1 + Math.floor(Math.random() * (ACCOUNTS.length - 1))) % ACCOUNTS.length
  const closes = Math.random() < 0.2
  const move = ([one = 0, other = 0]: (number | undefined)[]): (number | undefined)[] =>
    closes ? [undefined, one + other] : [one - 1, other + 1]
  const keys = [ACCOUNTS[from] as string, ACCOUNTS[to] as string]
  return bankOf(store).transact(keys, Math.random() < 0.5 ? move : async (balances) => move(balances))
}

/** `undefined` if the backup says that it may be torn. */
async function save(store: Store): Promise<readonly KeyCopy[] | undefined> {
  const spool = new Spool()
  // Each step is slow, so that transfers and faults come in between.
  const slowly = <Result>(step: () => Promise<Result>): Promise<Result> => sleep(8).then(() => repeated(step))
  const bank = new BackupKeyspace(store, (await store.registered('bank')) as KeyspaceDefinition)
  const { doubt } = await bank.gatherInto({ store: spool, repeated: slowly }, { pageKeys: ACCOUNTS.length / 3 })
  const copies: KeyCopy[] = []
  for await (const page of spool.pages()) copies.push(...page)
  return doubt === undefined ? copies : undefined
}

async function restoreAndSum(store: Store, name: string, copies: readonly KeyCopy[]): Promise<number> {
  await bankOf(store, name).has('opened')
  const target = new BackupKeyspace(store, (await store.registered(name)) as KeyspaceDefinition, { isUnrelated: true })
  await Promise.all(copies.map((copy) => target.catchUp(copy)))
  return total(await bankOf(store, name).transact(ACCOUNTS, () => undefined))
}

export async function tellBank(teller: Teller): Promise<void> {
  const open = (store: Store): Promise<unknown> => bankOf(store).transact(ACCOUNTS, () => ACCOUNTS.map(() => OPENING))
  if (!(await teller.call('bank: open the accounts', open)).isOk) return
  const backups: (readonly KeyCopy[])[] = []
  for (let round = 0; round < BACKUPS && teller.leftMs > 0; round++) {
    const latestAtMs = teller.nowMs + teller.leftMs / (BACKUPS - round + 1)
    while (teller.nowMs < latestAtMs && !teller.isNearEvent({ aheadMs: 80, behindMs: 0 })) await sleep(20)
    let left = TRANSFERS_MAX
    const pay = async (): Promise<void> => {
      while (left-- > 0) await teller.call('', transfer).then(() => sleep(1))
    }
    const paying = Array.from({ length: PAYERS }, pay)
    const saved = await teller.call('bank: backup', save)
    left = 0
    await Promise.all(paying)
    if (saved.isOk && saved.value !== undefined) backups.push(saved.value)
  }
  await sleep(teller.leftMs)
  for (const [at, copies] of backups.entries()) {
    const sum = await teller.call(`bank: restore ${at}`, (store) => restoreAndSum(store, `bank-${at}`, copies))
    if (sum.isOk && sum.value !== OPENING * ACCOUNTS.length)
      teller.report(
        'seen/torn',
        `the restored accounts add up to ${sum.value}, and not to ${OPENING * ACCOUNTS.length}`,
      )
  }
}
