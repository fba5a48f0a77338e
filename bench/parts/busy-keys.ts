/** A gate for many callers on one key or lock. It runs in virtual time, so its figures repeat exactly. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { MapOptions } from '../../src/index.ts'
import { GOAL_COLUMNS, goalRow, type Goal, type Part, type Row } from '../../src/tools/bench/report/section.ts'
import { inCrowd, RACK, sumOf, weakestShare } from '../harness/crowd.ts'

const UPDATES = { callers: 8, forMs: 4_000 }

export const busyKeys: Part = {
  name: 'busy',
  about: 'many callers on one key or lock in virtual time, and a failure where a goal is missed',
  run: async (_scale, progress) => {
    progress.part('busy', 3)
    progress.step('locks')
    const rows = [
      row('3 × 20 calls of withLock, ms', [await lockMs(20), 1_000], 'at most', 1),
      row('3 × 200 calls of withLock, ms', [await lockMs(200), 10_000], 'at most', 1),
    ]
    progress.step('updates')
    const share = weakestShare(await updates({ mode: 'cp', leader: true }))
    const perSecond = (1_000 * sumOf(await updates({}))) / UPDATES.forMs
    rows.push(
      row('updates with a leader: the weakest process, % of an even share', [100 * share, 100], 'at least', 0.7),
      row('AP updates a second', [perSecond, 700], 'at least', 1),
    )
    progress.step('sets')
    const sent = [await setKilobytes({ isOneKey: true }), await setKilobytes({ isOneKey: false })] as const
    rows.push(row('sets of one key, against different keys: kB sent to replicas', sent, 'at most', 1.5))
    const failures = rows.filter(({ goal }) => goal?.met === false).map(({ name }) => `The gate is shut: ${name}`)
    const notes = ['Three nodes. A message takes 0.1 to 1 ms for the locks, and 0.5 to 5 ms otherwise.']
    return [{ part: 'busy', title: 'One busy key or lock', columns: GOAL_COLUMNS, rows, notes, failures }]
  },
}

function row(
  name: string,
  [value, against]: readonly [number, number],
  relation: Goal['relation'],
  bound: number,
): Row {
  const goal = { ratio: value / against, relation, bound }
  return goalRow({ name, measured: value.toFixed(0), against: against.toFixed(0), goal, figures: { value, against } })
}

function lockMs(callers: number): Promise<number> {
  return inCrowd({ latency: RACK }, async (crowd) => {
    const startedAtMs = crowd.world.elapsedMs
    await crowd.each(callers, (store) => store.withLock('stock', () => sleep(1), { timeoutMs: 20_000 }))
    return crowd.world.elapsedMs - startedAtMs
  })
}

function updates(options: MapOptions<number>): Promise<number[]> {
  return inCrowd({}, (crowd) =>
    crowd.served(UPDATES, (store) => store.map('views', options).update('home', (n = 0) => n + 1)),
  )
}

function setKilobytes({ isOneKey }: { readonly isOneKey: boolean }): Promise<number> {
  return inCrowd({}, async (crowd) => {
    await crowd.each(1, (store) => store.map('pages').set('first', ''))
    const before = crowd.world.network.sentBytes
    await crowd.each(16, async (store, caller) => {
      for (let count = 0; count < 5; count++)
        await store.map('pages').set(isOneKey ? 'home' : `${store.id}/${caller}/${count}`, 'x'.repeat(20_000))
    })
    return (crowd.world.network.sentBytes - before) / 1_000
  })
}
