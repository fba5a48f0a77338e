/** Every write against every `retry` that it can give, as the table in docs/reference/errors.md has them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { QuorateRateLimit } from '../../../src/adapters/express-rate-limit.ts'
import { KeyvQuorate } from '../../../src/adapters/keyv.ts'
import { QuorateLevel } from '../../../src/adapters/level.ts'
import { quorateDriver } from '../../../src/adapters/unstorage.ts'
import { RegisterError, type QuorateError, type Retry, type Store } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { Fleet, REPLICAS } from '../../search/programs/fleet.ts'

interface Attempt {
  readonly store: Store
  readonly key: string
  readonly how: { readonly operation: string | undefined }
}
type Step = (attempt: Attempt) => Promise<unknown>
/** `effects` counts how often the write was applied. */
type Row = readonly [name: string, inDoubt: Retry, write: Step, effects: Step, prepare?: Step]

const plus = (sum = 0): number => sum + 1
const gone =
  (effects: Step): Step =>
  async (at) =>
    1 - Number(await effects(at))
const MAPS = {
  ap: { mode: 'ap' },
  lww: { conflicts: 'lww' },
  cp: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
} as const

function rowsOf(name: keyof typeof MAPS): readonly Row[] {
  const isCp = name === 'cp' || name === 'led'
  const map = ({ store }: Attempt) => store.map<number>(name, MAPS[name])
  const untyped = ({ store }: Attempt) => store.map(name, MAPS[name])
  const keyspace = ({ store }: Attempt) => store.keyspace<number>(name, { mode: isCp ? 'cp' : 'ap' } as { mode: 'ap' })
  const value: Step = async (at) => Number((await untyped(at).get(at.key)) ?? 0)
  const fill: Step = (at) => map(at).set(at.key, 1)
  const plain = isCp ? 'same-operation' : 'safe'
  const rows: Row[] = [
    ['set', plain, (at) => map(at).set(at.key, 1, at.how), value],
    ['set that keeps the expiry', plain, (at) => map(at).set(at.key, 1, { ...at.how, ttlMs: 'keep' }), value],
    ['delete', plain, (at) => map(at).delete(at.key, at.how), gone(value), fill],
    ['setMany', 'safe', (at) => map(at).setMany({ [at.key]: 1, [`${at.key}2`]: 1 }), value],
    ['clear', 'safe', (at) => map(at).clear({ prefix: at.key }), gone(value), fill],
    [
      'put of a keyspace',
      'same-operation',
      (at) => keyspace(at).put(at.key, 1, at.how),
      async (at) => (await map(at).details(at.key)).siblings.length,
    ],
    ['update of a keyspace', 'same-operation', (at) => keyspace(at).update(at.key, plus, at.how), value],
  ]
  if (name !== 'lww')
    rows.push(['update', isCp ? 'same-operation' : 'no', (at) => map(at).update(at.key, plus, at.how), value])
  if (name !== 'ap')
    rows.push([
      'delete of a keyspace',
      'same-operation',
      (at) => keyspace(at).delete(at.key, at.how),
      gone(value),
      fill,
    ])
  if (name === 'ap')
    rows.push(
      ['setIfAbsent', 'no', async (at) => expect(await map(at).setIfAbsent(at.key, 1)).toBe(true), value],
      ['getAndDelete', 'no', (at) => map(at).getAndDelete(at.key), gone(value), fill],
    )
  if (isCp)
    rows.push(
      [
        'setIfAbsent',
        'same-operation',
        async (at) => expect(await map(at).setIfAbsent(at.key, 1, at.how)).toBe(true),
        value,
      ],
      ['getAndDelete', 'no', (at) => map(at).getAndDelete(at.key), gone(value), fill],
    )
  if (name === 'led')
    rows.push([
      'transact',
      'no',
      (at) => map(at).transact([at.key, 'other'], (all) => all.map((sum) => plus(sum))),
      value,
    ])
  if (name === 'cp')
    rows.push(
      ['set of Keyv', 'safe', (at) => new KeyvQuorate(untyped(at)).set(at.key, 1), value],
      ['delete of Keyv', 'safe', (at) => new KeyvQuorate(untyped(at)).delete(at.key), gone(value), fill],
      ['setItem of unstorage', 'safe', (at) => quorateDriver(untyped(at)).setItem(at.key, '1'), value],
      [
        'put of Level',
        'safe',
        (at) => new QuorateLevel(untyped(at)).put(at.key, '1'),
        (at) => value({ ...at, key: `/${at.key}` }),
      ],
    )
  return rows
}

const counters = ({ store }: Attempt) => store.map('counters', { type: 'counter' })
const sets = ({ store }: Attempt) => store.map('sets', { type: 'set' })
const fields = ({ store }: Attempt) => store.map('fields', { type: 'map' })
const limiter = ({ store }: Attempt) => new QuorateRateLimit(store.keyspace('hits', { mode: 'cp' }))
const count: Step = (at) => counters(at).get(at.key)
const size: Step = async (at) => (await sets(at).get(at.key)).size
const width: Step = async (at) => Object.keys(await fields(at).get(at.key)).length
const add: Step = (at) => counters(at).add(at.key, 1, at.how)
const insert: Step = (at) => sets(at).add(at.key, 1, at.how)
const assign: Step = (at) => fields(at).set(at.key, 'field', 1, at.how)

const OTHERS: readonly Row[] = [
  ['add of a counter', 'same-operation', add, count],
  ['delete of a counter', 'same-operation', (at) => counters(at).delete(at.key, at.how), gone(count), add],
  ['clear of counters', 'safe', (at) => counters(at).clear({ prefix: at.key }), gone(count), add],
  ['add of a set', 'same-operation', insert, size],
  ['addMany of a set', 'same-operation', (at) => sets(at).addMany(at.key, [1], at.how), size],
  ['remove of a set', 'same-operation', (at) => sets(at).remove(at.key, 1, at.how), gone(size), insert],
  ['set of a field', 'same-operation', assign, width],
  ['remove of a field', 'same-operation', (at) => fields(at).remove(at.key, 'field', at.how), gone(width), assign],
  [
    'a hit of the rate limiter',
    'no',
    (at) => limiter(at).increment(at.key),
    async (at) => (await limiter(at).get(at.key))?.totalHits ?? 0,
  ],
]

const ANSWER_MS = 20
const errorOf = (call: Promise<unknown>): Promise<QuorateError | undefined> =>
  call.then(
    () => undefined,
    (error: QuorateError) => error,
  )

describe.for([
  ...(['ap', 'lww', 'cp', 'led'] as const).map((name) => [name, rowsOf(name)] as const),
  ['others', OTHERS] as const,
])('%s', ([, rows]) => {
  test.for(rows)(
    '%s: says %s in doubt, and counts once if the advice is followed',
    ([, inDoubt, write, effects, prepare]) =>
      runVirtual({ seed: 1 }, async (world) => {
        const fleet = await Fleet.start(world, { isInMemory: true })
        const attempt = (key: string, operation?: string): Attempt => ({
          store: fleet.store('client'),
          key,
          how: { operation },
        })
        const said = new Set<string>()
        // The answers are lost long before the call, and then from each of its round trips on.
        for (let trips = -1; ; trips++) {
          const first = attempt(`key ${trips}.`)
          await prepare?.(first)
          expect(await effects(first)).toBe(0)
          for (const from of REPLICAS) world.network.slow({ from: 'client', to: from, delayMs: ANSWER_MS })
          const failing = errorOf(sleep(trips < 0 ? 3_000 : 0).then(() => write(first)))
          await sleep(Math.max(0, trips + 0.5) * ANSWER_MS)
          for (const from of REPLICAS) world.network.cut({ from, to: 'client' })
          const error = await failing
          world.network.heal()
          await fleet.whole()
          if (error === undefined) break
          said.add(`${error.outcome === 'none' ? 'none' : 'in doubt'}: ${error.retry}`)
          if (error.retry !== 'no') await write(error.retry === 'safe' ? first : attempt(first.key, error.operation))
          else if (error instanceof RegisterError && (await error.settle()).outcome === 'cannot-land')
            await write(first)
          expect(await effects(first)).toBe(1)
        }
        expect([...said]).toEqual(['none: safe', `in doubt: ${inDoubt}`])
        expect(await errorOf(write(attempt('long'.repeat(1_000))))).toMatchObject({ outcome: 'none', retry: 'no' })
      }),
  )
})
