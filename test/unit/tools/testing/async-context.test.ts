/** A simulated test keeps the async context of the service, beside its own. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { explore } from '../../../../src/tools/testing/index.ts'

const user = new AsyncLocalStorage<string>()
const who = (): string => user.getStore() ?? 'nobody'

test('functions and timers of a paused node: see their callers once it resumes', async () => {
  await explore({ runs: 2 }, async ({ nodes: [a], faults, clock }) => {
    const calls: Record<string, () => Promise<unknown>> = {
      update: () => a.map('registers', { mode: 'cp' }).update('k', who),
      withLock: () => a.withLock('l', who),
      run: () => a.run(who),
      timeout: () => a.run(() => new Promise((resolve) => setTimeout(() => resolve(who()), 10))),
      immediate: () => new Promise((resolve) => setImmediate(() => resolve(who()))),
      elected: () => new Promise((resolve) => a.campaign('g').once('elected', () => resolve(who()))),
    }
    faults.pause('a')
    const seen = Promise.all(Object.entries(calls).map(([name, call]) => user.run(name, call)))
    await clock.advance(100)
    faults.resume('a')
    expect(await seen).toEqual(Object.keys(calls))
  })
})
