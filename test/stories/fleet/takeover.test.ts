/** A worker's calls wait while the replica of its folder passes to another process. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { discoverAndConnect } from '../../../src/api/discovery/connect.ts'
import { inRack, urlOf } from '../../support/rack.ts'

test('writes that the replica has not read when it stops in good order: are made once, by its next process', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    const options = { discover: [urlOf('a')], timeoutMs: 20_000 }
    const worker = await rack.machine('b').run(() => discoverAndConnect(options, { awaitsReturn: true }))
    const [carts, seats] = [worker.map<number>('carts'), worker.map<number>('seats', { mode: 'cp' })]
    const visits = worker.map('visits', { type: 'counter' })
    const write = (): Promise<unknown> =>
      Promise.all([carts.set('k', 1), seats.update('k', (count = 0) => count + 1), visits.add('k')])
    await write()
    rack.delay('b', 'a', 200)
    const written = write()
    await rack.stop('a')
    await sleep(500)
    rack.heal()
    await Promise.all([rack.fleet('a'), written])
    expect([await seats.get('k'), await visits.get('k')]).toEqual([2, 2])
  }))
