/** Stories whose data is removed again and again: dropped maps, journaled keys, siblings that a context replaces, and leases. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ApKeyspace, MapOptions, ReplicatedMap, Store } from '../../src/index.ts'
import type { Teller } from './teller.ts'

/** More than one page of the walk that erases a dropped map. */
const MANY_KEYS = 1_100

/** A map is filled, loses keys to collection, and is dropped. Its successor has none of its keys, and keeps its own. */
export function tellDrops(teller: Teller, name: string, options: MapOptions<number>): Promise<void> {
  const { site } = teller.stage
  const drafts = (store: Store): ReplicatedMap<number> => store.map(name, options)
  let kept: string | undefined
  let isSure = true
  const check = async (wanted: string, after: string): Promise<void> => {
    const told = await teller.call(`${name}.keys`, (store) => Array.fromAsync(drafts(store).keys({ prefix: 'kept' })))
    if (isSure && told.isOk && told.value.join() !== wanted)
      teller.report('seen/redefined', `after ${after}, ${name} has [${told.value.join()}], and not [${wanted}]`)
  }
  return teller.inRounds(async (round) => {
    if (kept !== undefined) await check(kept, 'a drop and a set')
    const dropped = await site.removals.dropping(name, () =>
      teller.call(`dropKeyspace(${name})`, (store) => store.dropKeyspace(name)),
    )
    // The replicas that wait still serve the old keys, and a drop in doubt can take effect later.
    isSure = dropped.isOk && dropped.value.waiting.length === 0
    await check('', 'a drop')
    const filled = await teller.call(`${name}: fill`, async (store) => {
      await drafts(store).set(`kept-${round}`, round)
      await drafts(store).set('expiring', round, { ttlMs: 500 })
      await drafts(store).set('deleted', round)
      await drafts(store).delete('deleted')
      const count = round === 1 && options.mode !== 'cp' ? MANY_KEYS : 0
      await drafts(store).setMany(Array.from({ length: count }, (_, at) => [`many-${at}`, at]))
    })
    kept = filled.isOk ? `kept-${round}` : undefined
  })
}

/** A key that a transaction has written is deleted. Each new leader replays that transaction, and does not bring the key back. */
export async function tellJournal(teller: Teller): Promise<void> {
  const orders = (store: Store): ReplicatedMap<number> => store.map('orders', { mode: 'cp', leader: true })
  const filled = await teller.call('orders: fill', async (store) => {
    await orders(store).transact(['kept', 'cancelled'], () => [1, 1])
    await orders(store).delete('cancelled')
  })
  if (!filled.isOk) return
  await teller.inRounds(async () => {
    const told = await teller.call('orders.keys', async (store) => (await Array.fromAsync(orders(store).keys())).join())
    if (told.isOk && told.value !== 'kept')
      teller.report('one/transaction', `orders has [${told.value}], and not [kept]`)
  })
}

/** A write is repeated with its operation long after its key was deleted. The key stays deleted. */
export function tellLateRetries(
  teller: Teller,
  name: string,
  options: { readonly mode: 'ap' | 'cp'; readonly conflicts?: 'lww' },
): Promise<void> {
  const mails = (store: Store): ApKeyspace<number> => store.keyspace<number>(name, options as { mode: 'ap' })
  let last: { readonly key: string; readonly operation: string } | undefined
  return teller.inRounds(async (round) => {
    if (last !== undefined) {
      const { key, operation } = last
      await teller.call(`${name}.put(${key}), again`, (store) => mails(store).put(key, 1, { operation }))
      const told = await teller.call(`${name}.get(${key})`, async (store) => (await mails(store).get(key)).found)
      const excuse = options.conflicts === 'lww' && teller.stage.site.hasWrongClocks && 'lww'
      if (told.isOk && told.value) teller.report('seen/revived', `a retry brings ${key} of ${name} back`, excuse)
    }
    const key = `mail-${round}`
    const sent = await teller.call(`${name}: put and delete ${key}`, async (store) => {
      const operation = await mails(store).operation(key)
      await mails(store).put(key, 1, { operation })
      await mails(store).delete(key)
      return { key, operation }
    })
    last = sent.isOk ? sent.value : undefined
  })
}

/** By key: the number of siblings at which they are deleted. Where it is high, those of a process outlast it. */
const SIBLINGS_MAX = [4, 4, 4, 30, 30, 30]

/**
 * Blind writes add siblings, and a delete with a context removes those that it has seen. That context is used again long after its
 * tombstone is gone, or its actors have passed to heirs, and then removes nothing.
 */
export async function tellSiblings(teller: Teller): Promise<void> {
  const notes = (store: Store): ApKeyspace<number> => store.keyspace<number>('siblings')
  const tell = async (most: number, at: number): Promise<void> => {
    const key = `note-${at}`
    const [there, gone, contexts] = [new Set<number>(), new Set<number>(), [] as string[]]
    for (let value = 0; teller.leftMs > 0; value++) {
      const put = await teller.call(`siblings.put(${key}, ${value})`, (store) => notes(store).put(key, value))
      if (put.isOk) there.add(value)
      const [old] = contexts
      if (old !== undefined && there.size === 1)
        await teller.call(`siblings.delete(${key}, old context)`, (store) => notes(store).delete(key, { context: old }))
      const read = await teller.call(`siblings.get(${key})`, (store) => notes(store).get(key))
      const found = read.isOk ? read.value.siblings : [...there]
      if ([...there].some((one) => !found.includes(one)) || found.some((one) => gone.has(one)))
        teller.report('seen/siblings', `${key} of siblings has [${found.join()}], and not [${[...there].join()}]`)
      await sleep(Math.random() * (most > 4 ? 5_000 : 2_000))
      if (!read.isOk || found.length < most) continue
      const { context } = read.value
      const deleted = await teller.call(`siblings.delete(${key})`, (store) => notes(store).delete(key, { context }))
      for (const one of found) if (there.delete(one) && deleted.isOk) gone.add(one)
      contexts.unshift(context)
      await sleep(Math.random() * 16_000)
    }
  }
  await Promise.all(SIBLINGS_MAX.map(tell))
}

const LEASE_MS = 3_000
/** As many as end at once, and more than a replica deletes at a time. */
const LEASES = 20

/** Leases end in every round, and one of them is renewed for good at some time of its grace period. */
export async function tellLeases(teller: Teller, name: string, options: MapOptions<number>): Promise<void> {
  const { site } = teller.stage
  const leases = (store: Store): ReplicatedMap<number> => store.map(name, options)
  const renewed: string[] = []
  await teller.inRounds(async (round) => {
    const keys = Array.from({ length: round === 0 ? LEASES : 2 }, (_, at) => `lease-${round}-${at}`)
    const grant = (store: Store): Promise<unknown> =>
      leases(store).setMany(
        keys.map((key) => [key, 0]),
        { ttlMs: LEASE_MS },
      )
    if (!(await teller.call(`${name}: grant`, grant)).isOk) return
    await sleep(Math.random() * 4 * LEASE_MS)
    const key = keys[0] as string
    if ((await teller.call(`${name}.set(${key})`, (store) => leases(store).set(key, 1))).isOk) renewed.push(key)
  })
  const told = await teller.call(`${name}.getMany`, (store) => leases(store).getMany(renewed))
  const lost = told.isOk ? renewed.find((key) => !told.value.errors.has(key) && told.value.get(key) !== 1) : undefined
  if (lost !== undefined)
    teller.report(
      'seen/expiry',
      `${lost} of ${name} has lost its renewal`,
      'conflicts' in options && site.hasWrongClocks && 'lww',
    )
}
