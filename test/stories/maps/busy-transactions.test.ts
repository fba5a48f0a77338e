/** Many transactions on a shared key, in a healthy cluster: none fails, and each is applied once. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { inCrowd, RACK, type Crowd } from '../../../bench/harness/crowd.ts'
import type { ReplicatedMap, Store } from '../../../src/index.ts'
import { listOf } from '../../support/clusters.ts'

type Values = (number | undefined)[]
type Change = (values: Values) => Values | undefined

const APART = { minMs: 38, maxMs: 42 }
const ledgerOf = (store: Store): ReplicatedMap<number> => store.map('ledger', { mode: 'cp', leader: true })
const STYLES = {
  plain: (change: Change) => change,
  async: (change: Change) => async (values: Values) => change(values),
  slow: (change: Change) => async (values: Values) => sleep(2).then(() => change(values)),
  promising: (change: Change) => (values: Values) => Promise.resolve(change(values)),
}
const book: Change = ([seen, balance = 0]) => (seen === undefined ? [1, balance + 1] : undefined)
const move: Change = ([from = 0, to = 0]) => [from - 1, to + 1]

function withLedger(
  latency: typeof APART,
  program: (crowd: Crowd, ledger: ReplicatedMap<number>) => Promise<void>,
): Promise<void> {
  return inCrowd({ latency }, async (crowd) => {
    for (const store of crowd.stores) await ledgerOf(store).set('opened', 0)
    await program(crowd, ledgerOf(crowd.stores[0] as Store))
  })
}

async function sumOf(ledger: ReplicatedMap<number>, prefix: string): Promise<number> {
  return (await listOf(ledger.values({ prefix }))).reduce((sum, value) => sum + value, 0)
}

describe.for(Object.entries(STYLES))('%s functions', ([, styled]) => {
  test.for([
    ['in one rack', RACK],
    ['80 ms apart', APART],
  ] as const)('300 payments for one account, %s: each is booked, and gets a balance of its own', ([, latency]) =>
    withLedger(latency, async (crowd, ledger) => {
      let id = 0
      const results = await crowd.each(100, (store) =>
        ledgerOf(store).transact([`event/${id++}`, 'balance'], styled(book)),
      )
      expect(new Set(results.flat().map(([, balance]) => balance)).size).toBe(300)
      expect([await sumOf(ledger, 'event/'), await ledger.get('balance')]).toEqual([300, 300])
    }),
  )

  test('each payment arrives at all three processes: it is booked once', () =>
    withLedger(RACK, async (crowd, ledger) => {
      await crowd.each(50, (store, id) => ledgerOf(store).transact([`event/${id}`, 'balance'], styled(book)))
      expect([await sumOf(ledger, 'event/'), await ledger.get('balance')]).toEqual([50, 50])
    }))

  test('steady transfers among five accounts, 80 ms apart: none fails, and every reader finds the sum', () =>
    withLedger(APART, async (crowd, ledger) => {
      const all = ['a/0', 'a/1', 'a/2', 'a/3', 'a/4']
      const endsAtMs = performance.now() + 6_000
      let count = 0
      await crowd.each(6, async (store) => {
        while (performance.now() < endsAtMs) {
          const [from, step] = [count % 5, 1 + (count++ % 4)]
          await ledgerOf(store).transact([all[from], all[(from + step) % 5]] as string[], styled(move))
          if (count % 7 !== 0) continue
          const balances = await ledgerOf(store).transact(
            all,
            styled(() => undefined),
          )
          expect(balances.reduce<number>((sum, balance) => sum + (balance ?? 0), 0)).toBe(0)
        }
      })
      expect(await sumOf(ledger, 'a/')).toBe(0)
    }))
})

test.for(['plain', 'async'] as const)(
  'payments beside updates of their balance, with %s functions: all add up',
  (style) =>
    withLedger(APART, async (crowd, ledger) => {
      let id = 0
      const addOne = style === 'plain' ? (balance = 0) => balance + 1 : async (balance = 0) => balance + 1
      await crowd.each(8, async (store, caller) => {
        for (let times = 0; times < 5; times++) {
          if (caller % 2 === 0) await ledgerOf(store).update('balance', addOne)
          else await ledgerOf(store).transact([`event/${id++}`, 'balance'], STYLES[style](book))
        }
      })
      expect(await ledger.get('balance')).toBe(120)
    }),
)

test('slow functions on different keys: run beside each other', () =>
  withLedger(RACK, async (_, ledger) => {
    const beganAtMs = performance.now()
    const slowly = async (values: Values): Promise<Values | undefined> => sleep(500).then(() => move(values))
    await Promise.all(Array.from({ length: 50 }, (__, at) => ledger.transact([`from/${at}`, `to/${at}`], slowly)))
    expect(performance.now() - beganAtMs).toBeLessThan(1_000)
  }))

test('a scan beside steady transactions: ends in time', () =>
  withLedger(APART, async (crowd, ledger) => {
    const stop = new AbortController()
    let count = 0
    const load = crowd.each(20, async (store, caller) => {
      for (await sleep(7 * caller); !stop.signal.aborted; await sleep(7))
        await ledgerOf(store).transact([`a/${count++ % 600}`, `b/${count % 600}`], move)
    })
    await sleep(1_000)
    expect(await listOf(ledger.keys({ prefix: 'opened' }))).toEqual(['opened'])
    stop.abort()
    await load
  }))

test('a repeated payment beside a reader and a deposit of another process: never finds the event without its amount', () =>
  withLedger({ minMs: 1, maxMs: 3 }, async (crowd) => {
    for (let delayMs = 0; delayMs < 60; delayMs++) {
      const [payer, other] = [0, 1].map((at) => ledgerOf(crowd.stores[(delayMs + at) % 3] as Store)) as [
        ReplicatedMap<number>,
        ReplicatedMap<number>,
      ]
      const [event, balance] = [`event/${delayMs}`, `balance/${delayMs}`]
      await payer.set(balance, 0)
      const pay = (): Promise<Values> =>
        payer.transact([event, balance], async ([seen, sum = 0]) => (seen === undefined ? [100, sum + 100] : undefined))
      const deposit = sleep(delayMs / 3).then(() => other.update(balance, (sum = 0) => sum + 1))
      await sleep(5)
      const [, , again] = await Promise.all([pay(), payer.transact(['opened', balance], async () => undefined), pay()])
      await deposit
      expect(again[1]).toBeGreaterThanOrEqual(100)
    }
  }))

describe('beside a slow transaction that only reads their key', () => {
  const look = (ledger: ReplicatedMap<number>, first: string, ms: number): Promise<Values> =>
    ledger.transact([first, 'k'], async () => sleep(ms, undefined))

  test('an update and a later delete: keep their order, and do not wait for it', () =>
    withLedger(RACK, async (_, ledger) => {
      await ledger.set('k', 0)
      const slow = look(ledger, 'x', 1_000)
      await sleep(0)
      const updated = ledger.update('k', (n = 0) => n + 1, { timeoutMs: 500 })
      await sleep(5)
      await Promise.all([ledger.delete('k'), updated, slow])
      expect(await ledger.get('k')).toBeUndefined()
    }))

  test('a hundred others of its kind: all end in time', () =>
    withLedger(RACK, async (_, ledger) => {
      const found = await Promise.all(Array.from({ length: 100 }, (__, at) => look(ledger, `a/${at}`, 100)))
      expect(found).toHaveLength(100)
    }))
})
