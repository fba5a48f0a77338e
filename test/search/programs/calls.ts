/** What each plain call of a program does with the public API. */
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateRateLimit, type Hits } from '../../../src/adapters/express-rate-limit.ts'
import { KeyvQuorate } from '../../../src/adapters/keyv.ts'
import { quorateDriver } from '../../../src/adapters/unstorage.ts'
import type { MapOptions, ReplicatedMap, Store } from '../../../src/index.ts'
import {
  MAPS,
  type HandleOptions,
  type Call,
  type MapName,
  type PlainCall,
  type Program,
  type Way,
} from './programs.ts'
import { BackupKeyspace, keyspaceToRestore, type KeyCopy } from '../../../src/api/backup/backup.ts'
import { originOf } from '../../../src/api/backup/restore-options.ts'
import { afterDrops, type KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import { invalid } from '../../../src/core/base/errors.ts'

export const BRIEF_MS = 2_000

export const mapIn = (store: Store, name: MapName): ReplicatedMap<string> => store.map<string>(name, MAPS[name])

/** A process of a program, with the handles that it keeps. No handle registers `visits` before a call needs it. */
export interface Process {
  readonly store: Store
  readonly maps: Readonly<Record<MapName | 'visits', ReplicatedMap<string>>>
}

/** Makes the handles that the program needs. */
export function processOf(store: Store, { steps }: Program, { names, ...local }: HandleOptions): Process {
  const used = new Set(
    steps.map((step) => 'call' in step && ('map' in step.call ? step.call.map : `${step.call.kind}s`)),
  )
  const needed = Object.entries({ ...MAPS, visits: {} }).filter(([name]) => used.has(name))
  const maps = needed.map(([name, all]) => {
    const mode = { mode: 'mode' in all ? all.mode : 'ap' } as const
    const options = { ...{ all, mode, none: {} }[names], ...local } as MapOptions<string>
    return [name, store.map<string>(name, names === 'none' && Object.keys(options).length === 0 ? undefined : options)]
  })
  return { store, maps: Object.fromEntries(maps) as Process['maps'] }
}

export const accountsIn = (store: Store): ReplicatedMap<number> => store.map<number>('accounts', MAPS.led)

const union = (lists: readonly string[][]): string[] => [...new Set(lists.flat())].toSorted()

/** Its calls go to one replica, and siblings are merged. */
export const mergedIn = (store: Store): ReplicatedMap<string[]> =>
  store.map<string[]>('merged', { level: 'one', resolve: union })

/** `name` is unique. */
interface Place {
  readonly name: string
  readonly key: string
  /** That of the error whose advice the call follows. */
  readonly operation?: string | undefined
}

const TAKE_OPERATION: ReadonlySet<string> = new Set([
  'update',
  'slow-update',
  'set-new',
  'count',
  'tag',
  'tag-many',
  'merge',
])

function get(map: ReplicatedMap, way: Way, key: string): Promise<unknown> {
  if (way === 'many') return map.getMany([key, 'none', key]).then((values) => values.get(key))
  if (way === 'keyv') return new KeyvQuorate(map).getMany([key]).then(([value]) => value)
  if (way === 'map') return map.get(key)
  return quorateDriver(map)
    .getItem(key)
    .then((value) => value ?? undefined)
}

/** The further keys of some `setMany`, with which its writes wait for later turns (runtime/calls/write-backlog.ts). */
export function fillersOf(call: Call, name: string): readonly string[] {
  const isLarge = call.kind === 'set' && call.way === 'many' && /[1357]$/.test(name)
  return Array.from({ length: isLarge ? 128 : 0 }, (_, at) => `~${at}`)
}

function set(map: ReplicatedMap, way: Way, [key, value]: readonly [string, string]): Promise<unknown> {
  if (way === 'keyv') return new KeyvQuorate(map).setMany([{ key, value }])
  return quorateDriver(map).setItem(key, value)
}

/** The time that a value has left, by the writer's clock. Nothing if the value cannot be read, which is no failure of the write. */
async function expiryOf(map: ReplicatedMap<string>, key: string): Promise<number | undefined> {
  const [read] = await Promise.allSettled([map.details(key)])
  return read.status === 'fulfilled' && read.value.found ? Number(read.value.expiresAt) - Date.now() : undefined
}

function onMap(
  map: ReplicatedMap<string>,
  call: Extract<PlainCall, { readonly map: MapName }>,
  { name, key, operation }: Place,
): Promise<unknown> {
  const append = (value = 'none'): string => `${value}+${name}`
  const untyped = map as ReplicatedMap
  switch (call.kind) {
    case 'get':
      return get(untyped, call.way, key)
    case 'bounded-get':
      return map.get(key, { maxStaleMs: call.maxStaleMs })
    case 'set':
      if (call.way === 'many') return map.setMany([...fillersOf(call, name), key].map((one) => [one, name]))
      return call.way === 'map' ? map.set(key, name, { operation }) : set(untyped, call.way, [key, name])
    case 'delete':
      return call.way === 'map' ? map.delete(key, { operation }) : quorateDriver(untyped).removeItem(key)
    case 'set-brief':
      return map.set(name, name, { ttlMs: BRIEF_MS }).then(() => expiryOf(map, name))
    case 'take':
      return map.getAndDelete(key)
    case 'set-new':
      return map.setIfAbsent(key, name, { operation })
    case 'update':
      return map.update(key, append, { operation })
    case 'slow-update':
      return map.update(key, (value) => sleep(15, append(value)), { operation })
    case 'scan':
      return map
        .values({ prefix: key })
        .next()
        .then(({ value }): unknown => value)
    case 'clear':
      return map.clear({ prefix: key })
  }
}

/** Resolves with what a session reads of its own write, both at `one`. */
async function readOwnWrite(store: Store, name: string): Promise<unknown> {
  const map = store.map('own', { level: 'one' }).with(store.session())
  await map.set(name, true)
  return map.get(name)
}

/** Saves all keyspaces, and merges them into the cluster again a little later, which no caller can notice. */
async function restoreLater(store: Store): Promise<void> {
  const origin = originOf(store.backupAccess)
  const definitions = (await store.listKeyspaces()).filter(({ name }) => name !== 'notes')
  const restore = async (definition: KeyspaceDefinition): Promise<void> => {
    const copies: KeyCopy[] = []
    for await (const copy of new BackupKeyspace(store, definition).copies('')) copies.push(copy)
    await sleep(100)
    const keyspace = await keyspaceToRestore(
      store,
      { definition: afterDrops(definition, 0), drops: 0, former: undefined },
      origin,
    )
    for (const copy of copies) await keyspace.restore(copy)
  }
  await Promise.all(definitions.map(restore))
}

/** A job is started by run.ts, which has to stop it. */
export function carryOut({ store, maps }: Process, call: PlainCall, { name, key, operation }: Place): Promise<unknown> {
  if (operation !== undefined && !('way' in call ? call.way === 'map' : TAKE_OPERATION.has(call.kind)))
    return Promise.reject(invalid(`${call.kind} takes no operation`))
  if ('map' in call) return onMap(maps[call.map], call, { name, key, operation })
  switch (call.kind) {
    case 'count':
      return store.map('counts', { type: 'counter' }).add(key, 1, { operation })
    case 'tag':
      return store.map<string>('tags', { type: 'set' }).add(key, name, { operation })
    case 'tag-many':
      return store.map<string>('tags', { type: 'set' }).addMany(key, [name, `${name}+too`], { operation })
    case 'transfer':
      return accountsIn(store).transact(['from', 'to'], ([from = 0, to = 0]) => [from - 1, to + 1])
    case 'lock':
    case 'try-lock':
      return store.withLock('seat:1a ü', ({ token }) => sleep(5, token), {
        timeoutMs: 20_000,
        wait: call.kind === 'lock',
      })
    case 'hit': {
      const limit = new QuorateRateLimit(store.keyspace<Hits>('hits', MAPS.registers))
      limit.init({ windowMs: 3_600_000 })
      return limit.increment(key).then(({ totalHits }) => totalHits)
    }
    case 'merge':
      return mergedIn(store).update(key, (names = []) => [...names, name], { operation })
    case 'session':
      return readOwnWrite(store, name)
    case 'note':
      return store.map('notes').set(name, true)
    case 'drop':
      return store.dropKeyspace('notes')
    case 'alter':
      return store.alterKeyspace('plain', { r: 1, w: 3 }).then(() => store.alterKeyspace('plain', { r: 2, w: 2 }))
    case 'restore':
      return restoreLater(store)
    case 'job':
      return Promise.resolve()
  }
}
