/** Stories about what keeps a store small: actors that pass to successors, and expired values that are freed. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReplicatedMap, Store } from '../../src/index.ts'
import type { Caller } from './site.ts'
import type { Teller } from './teller.ts'

const COUNTERS = 6
const ADD_MS = 150
/** Two replicas that share an actor lose nothing while each addition is everywhere before the next. */
const AT_ONCE = 3
/** Additions are dense near events, where actors change hands. */
const NEAR = { aheadMs: 1_000, behindMs: 12_000 }
const CALM_ADD_MS = 2_000

/** All processes add to a few counters. An heir that lacks a sum of its actor, or reuses one of its dots, loses additions. */
export async function tellTallies(teller: Teller): Promise<void> {
  const counts = Array.from({ length: COUNTERS }, () => ({ least: 0, most: 0 }))
  const tallies = (store: Store) => store.map('tallies', { type: 'counter' })
  const add = async (at: number): Promise<void> => {
    const count = counts[at] as (typeof counts)[number]
    count.most++
    const told = await teller.call('', (store) => tallies(store).add(`tally-${at}`, 1))
    if (told.isOk) count.least++
    else if (told.error?.outcome === 'none') count.most--
  }
  const adding: Promise<void>[] = []
  while (teller.leftMs > 0) {
    const at = Math.floor(Math.random() * COUNTERS)
    adding.push(...Array.from({ length: AT_ONCE }, () => add(at)))
    await sleep(teller.isNearEvent(NEAR) ? ADD_MS : CALM_ADD_MS)
  }
  await Promise.all(adding)
  for (const [at, { least, most }] of counts.entries()) {
    const told = await teller.call(`tallies.get(tally-${at})`, (store) => tallies(store).get(`tally-${at}`))
    if (told.isOk && (told.value < least || told.value > most))
      teller.report('seen/count', `tally-${at} has ${told.value}, after ${least} to ${most} additions`)
  }
}

const HEIRLOOMS = { busy: 40, resting: 4 }
const NEW_MS = 1_500
const PUT_MS = 50

/**
 * All processes add siblings, which none of them has seen. An heir that claims dots of a key that it has yet to fetch replaces one.
 * Other keys are deleted, and rest until the end. An heir that reuses one of their dots loses its write to the old context.
 */
export async function tellHeirlooms(teller: Teller): Promise<void> {
  const heirlooms = (store: Store) => store.keyspace<number>('heirlooms')
  const keysOf = (kind: keyof typeof HEIRLOOMS): string[] =>
    Array.from({ length: HEIRLOOMS[kind] }, (_, at) => `${kind}-${at}`)
  const [busy, resting] = [keysOf('busy'), keysOf('resting')]
  const kept = new Map([...busy, ...resting].map((key) => [key, new Set<number>()]))
  let last = 0
  const put = async (key: string, by: Caller): Promise<void> => {
    const value = ++last
    if ((await teller.call('', (store) => heirlooms(store).put(key, value), by)).isOk) kept.get(key)?.add(value)
  }
  const putByAll = (key: string): Promise<unknown> => Promise.all(teller.stage.callers().map((by) => put(key, by)))
  const remove = (key: string, context: string): Promise<unknown> =>
    teller.call(`heirlooms.delete(${key})`, (store) => heirlooms(store).delete(key, { context }))

  await Promise.all([...busy, ...resting].map(putByAll))
  const contexts = new Map<string, string>()
  for (const key of resting) {
    const read = await teller.call('', (store) => heirlooms(store).get(key))
    if (!read.isOk) continue
    kept.get(key)?.clear()
    contexts.set(key, read.value.context)
    await remove(key, read.value.context)
  }
  // An heir has yet to fetch keys only in its first moments.
  const [putting, firstSeenAtMs] = [
    [] as Promise<void>[],
    new Map(teller.stage.callers().map((by) => [by.machine, -Infinity])),
  ]
  while (teller.leftMs > 0) {
    for (const by of teller.stage.callers()) {
      if (teller.nowMs - firstSeenAtMs.getOrInsert(by.machine, teller.nowMs) < NEW_MS)
        putting.push(put(busy[last % busy.length] as string, by))
    }
    await sleep(PUT_MS)
  }
  await Promise.all(putting)
  for (const [key, context] of contexts) {
    await putByAll(key)
    await remove(key, context)
  }
  for (const [key, values] of kept) {
    const told = await teller.call('', async (store) => (await heirlooms(store).get(key)).siblings)
    const lost = told.isOk ? [...values.difference(new Set(told.value))] : []
    if (lost.length > 0) teller.report('seen/siblings', `${key} of heirlooms lacks [${lost.join()}]`)
  }
}

const SHORT_MS = 2_000
/** Longer than any run, and shorter than the error of a wrong clock. */
const LONG_MS = 1_800_000
/** Each replica of a CP map frees some of these, and passes over the others. */
const SHORT_KEYS = ['short', 'short-1', 'short-2', 'short-3', 'short-4', 'short-5']

/** Values of two seconds are freed meanwhile. Those of half an hour stay, and so does one that has replaced an expiring value. */
export async function tellCache(teller: Teller): Promise<void> {
  const { site } = teller.stage
  const maps = Object.entries({ pages: {}, 'lww-pages': { conflicts: 'lww' }, 'cp-pages': { mode: 'cp' } } as const)
  const expected = { short: undefined, long: 'long', renewed: 'renewed' }
  await Promise.all(
    maps.map(async ([name, options]) => {
      const pages = (store: Store): ReplicatedMap<string> => store.map<string>(name, options)
      const filled = await teller.call(`${name}: fill`, async (store) => {
        await Promise.all(SHORT_KEYS.map((key) => pages(store).set(key, 'short', { ttlMs: SHORT_MS })))
        await pages(store).set('long', 'long', { ttlMs: LONG_MS })
        await pages(store).set('renewed', 'short', { ttlMs: SHORT_MS })
        await pages(store).set('renewed', 'renewed')
      })
      if (!filled.isOk) return
      await sleep(teller.leftMs)
      for (const [key, value] of Object.entries(expected)) {
        const told = await teller.call(`${name}.get(${key})`, (store) => pages(store).get(key))
        if (told.isOk && told.value !== value) teller.report('seen/expiry', `${key} of ${name} is ${told.value}`)
      }
      const copies = await teller.call('', (store) => store.inspectKey(name, 'short'))
      const versions = copies.isOk ? (copies.value ?? []).flatMap((copy) => copy.versions) : []
      if (versions.some(({ state }) => state === 'deleted')) site.reached.add('freed a value')
    }),
  )
}

/** Each key has two siblings, of which one expires and is freed. The other stays, also where it ranks lower. */
export async function tellTwins(teller: Teller): Promise<void> {
  const twins = (store: Store) => store.keyspace<string>('twins')
  const orders = { 'short-first': ['short', 'long'], 'long-first': ['long', 'short'] }
  for (const [key, values] of Object.entries(orders))
    for (const value of values) {
      const put = (store: Store): Promise<unknown> =>
        twins(store).put(key, value, { ttlMs: value === 'short' ? SHORT_MS : Infinity })
      if (!(await teller.call(`twins.put(${key}, ${value})`, put)).isOk) return
    }
  await sleep(teller.leftMs)
  for (const key of Object.keys(orders)) {
    const told = await teller.call(`twins.get(${key})`, async (store) => (await twins(store).get(key)).siblings.join())
    if (told.isOk && told.value !== 'long')
      teller.report('seen/expiry', `${key} of twins has [${told.value}], and not its lasting sibling`)
  }
}

/** Keys with a fencing token are deleted or expire. Long afterwards they still refuse a lower token. */
export async function tellFences(teller: Teller, name: string, options: { readonly leader?: true }): Promise<void> {
  const jobs = (store: Store): ReplicatedMap<string> => store.map<string>(name, { mode: 'cp', ...options })
  const fenced = await teller.call(`${name}: fill`, async (store) => {
    await jobs(store).set('deleted', 'new', { fence: 2 })
    await jobs(store).delete('deleted', { fence: 2 })
    await jobs(store).set('expired', 'new', { fence: 2, ttlMs: SHORT_MS })
    await jobs(store).set('unfenced', 'new', { ttlMs: SHORT_MS })
  })
  if (!fenced.isOk) return
  await sleep(teller.leftMs)
  for (const key of ['deleted', 'expired']) {
    const told = await teller.call(`${name}.set(${key}, fence 1)`, (store) => jobs(store).set(key, 'old', { fence: 1 }))
    if (told.isOk) teller.report('one/fence', `${key} of ${name} takes the token 1 after the token 2`)
  }
}
