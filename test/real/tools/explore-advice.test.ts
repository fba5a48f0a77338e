/** What the manual and the examples advise, under `explore`. Recipes and the guide's tests are read from their pages. */
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { compileFunction } from 'node:vm'
import { transformSync } from 'esbuild'
import { describe, expect, test } from 'vitest'
import { once } from '../../../src/adapters/schedule.ts'
import { FenceGate, MemoryFences } from '../../../src/index.ts'
import { explore, type SimulatedNode, type Simulation } from '../../../src/tools/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { everywhere } from '../../unit/tools/testing/bugs.ts'
import { programsOn } from '../../support/pages.ts'

const RUNS = { runs: effort({ quick: 25, long: 200 }) }
const CP = { mode: 'cp' } as const
const FAILED_ASSERTION = { name: 'FailedRun', cause: { code: 'ERR_ASSERTION' } }

/** A program as a function of the names that it imports or assumes. */
function compiled(code: string): (names: Record<string, unknown>) => Promise<unknown> {
  const body = transformSync(`async function main() { ${code.replaceAll(/^import .*/gm, '')} }`, { loader: 'ts' }).code
  return (names) => {
    const main = compileFunction(`${body}; return main()`, Object.keys(names)) as (
      ...given: unknown[]
    ) => Promise<unknown>
    return main(...Object.values(names))
  }
}

function changed(code: string | undefined, from: string | RegExp, to: string): string {
  const result = code?.replace(from, to)
  assert.notEqual(result, code)
  return result as string
}

/** Some run has to return true, which says that it has had something to check. */
async function expectHolds(check: (simulation: Simulation) => Promise<boolean>, options = RUNS): Promise<void> {
  let telling = 0
  await explore(options, async (simulation) => void ((await check(simulation)) && telling++))
  expect(telling).toBeGreaterThan(0)
}

describe('the guide', () => {
  const FLAWS = [
    [".map('seats')", ".map('seats', { r: 1, w: 1 })"],
    ['.then(start)', ''],
    [', { ttlMs: 1_800_000 }', ''],
  ] as const

  test.for([...programsOn('guide/testing.md').entries()])('test %$ fails with its flaw', async ([at, code]) => {
    const [from, to] = FLAWS[at] ?? assert.fail('the guide has a test without a flaw')
    const run = compiled(changed(code, from, to))
    const names = { assert, createServer, sleep, explore, test: (_: string, body: () => unknown) => body() }
    await expect(run(names)).rejects.toMatchObject(FAILED_ASSERTION)
  })
})

describe('the recipes, in three processes at once', () => {
  const [cart, job, config, account] = programsOn('start/recipes.md')
  const writesOnce = (code: string | undefined): ((simulation: Simulation) => Promise<boolean>) => {
    const run = compiled(changed(changed(code, 'return true', 'wrote()'), /^console.*/m, 'await nightly(store.id)'))
    return async (simulation) => {
      let writes = 0
      await everywhere(simulation, (store) => run({ store, wrote: () => writes++ }))
      assert.ok(writes <= 1)
      return writes === 1
    }
  }

  test('a job writes once', () => expectHolds(writesOnce(job), { runs: 100 }))

  test('with a plain read it writes twice', async () => {
    const careless = changed(job, /await reports.update.*/, "(await reports.get('2024-05-01')) ?? ''")
    await expect(explore({}, writesOnce(careless))).rejects.toMatchObject(FAILED_ASSERTION)
  })

  test('a cart loses no item', () => {
    const run = compiled(changed(changed(cart, "'bread'", 'store.id'), /^console.*/m, 'return store.id'))
    return expectHolds(async (simulation) => {
      const added = await everywhere(simulation, (store) => run({ store }))
      const items = await simulation.nodes[0].map('carts', { type: 'set' }).get('alice', { level: 'all' })
      assert.ok(added.every((item) => items.has(item as string)))
      return added.length > 0
    })
  })

  test('one publisher gets through', () => {
    const run = compiled(changed(config, /^const late[^]*/m, ''))
    return expectHolds(async (simulation) => {
      const { length } = await everywhere(simulation, (store) => run({ store }))
      assert.ok(length <= 1)
      return length === 1
    })
  })

  test('an account pays out no more than it has', () => {
    const run = compiled(
      changed(changed(account, /^await accounts.set.*/m, ''), /^await Promise[^]*/m, 'await withdraw(60)'),
    )
    return expectHolds(async (simulation) => {
      await simulation.nodes[0].map('accounts').set('alice', 100)
      const { length } = await everywhere(simulation, (store) => run({ store }))
      assert.ok(length <= 1)
      return length === 1
    })
  })
})

/** These start real processes or clusters of their own, so their calls are repeated here. */
describe('the examples', () => {
  test('nightly-job: the gate passes each token once, in order', () =>
    expectHolds(async (simulation) => {
      const gate = new FenceGate(new MemoryFences())
      const passed: number[] = []
      await everywhere(simulation, (node) =>
        node.withLock('nightly', async ({ token }) => {
          await sleep(50)
          gate.check('report', token)
          passed.push(token)
        }),
      )
      assert.ok(passed.every((token, at) => token > (passed[at - 1] ?? 0)))
      return passed.length > 1
    }))

  test('scheduled-job: no due time runs twice', () =>
    expectHolds(async ({ nodes, faults, clock }) => {
      const dues: number[] = []
      const options = { every: 2_000, onError: () => {} }
      for (const node of nodes)
        await node.onStart(() => once(node, 'report', options, ({ due }) => void dues.push(due.getTime())))
      await faults.during(() => clock.advance('9s'))
      assert.equal(new Set(dues).size, dues.length)
      return dues.length > 1
    }))

  test('primary-failover: the log has every acknowledged entry, and none from the past', () =>
    expectHolds(async ({ nodes, faults, clock }) => {
      const logsAt = (node: SimulatedNode) => node.map<number[]>('logs', { ...CP, leader: true })
      const appended: number[] = []
      const lead = (node: SimulatedNode): unknown =>
        node.campaign('primary').on('elected', ({ generation: fence }) => {
          const append = sleep(50).then(() => logsAt(node).update('orders', (log = []) => [...log, fence], { fence }))
          append.then(
            () => appended.push(fence),
            () => {},
          )
        })
      for (const node of nodes) await node.onStart(() => lead(node))
      await faults.during(() => clock.advance('8s'))
      const acknowledged = [...appended]
      const log = (await logsAt(nodes[0]).get('orders')) ?? []
      assert.ok(acknowledged.every((entry) => log.includes(entry)))
      assert.ok(log.every((entry, at) => entry > (log[at - 1] ?? 0)))
      return log.length > 1
    }))
})
