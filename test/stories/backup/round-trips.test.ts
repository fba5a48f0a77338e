/**
 * What goes out comes back: every kind of keyspace, by a backup and by an export, into every kind of cluster. The program that
 * wrote it reads it again, unchanged. The commands run in a virtual world, on real files.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Command } from '../../../src/cli/terminal/command.ts'
import { backupCommand } from '../../../src/cli/transfer/backup.ts'
import { exportCommand } from '../../../src/cli/transfer/export.ts'
import { importCommand } from '../../../src/cli/transfer/import.ts'
import { restoreCommand } from '../../../src/cli/transfer/restore.ts'
import { startLocalCluster, type LocalCluster, type Store } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { effort } from '../../support/effort.ts'
import { holds } from '../../support/property.ts'
import { fileOf } from '../../support/transfer-files.ts'
import { runCommand } from '../../support/run-command.ts'

const NAME = 'things'
const HOUR_MS = 3_600_000
const RAISED = { valueBytesMax: 2 ** 21, keyBytesMax: 2_048 }

/** How a program uses its keyspace. `write` of a keyspace with a type adds to the key. */
interface Program {
  readonly write: (key: string, value: string, ttlMs?: number) => Promise<unknown>
  readonly remove: (key: string) => Promise<unknown>
  readonly read: () => Promise<Record<string, unknown>>
}

async function objectOf(entries: AsyncIterable<[string, unknown]>): Promise<Record<string, unknown>> {
  const all: [string, unknown][] = []
  for await (const entry of entries) all.push(entry)
  return Object.fromEntries(all)
}

function ofMap(options: Parameters<Store['map']>[1]): (store: Store) => Program {
  return (store) => {
    const map = store.map(NAME, options)
    return {
      write: (key, value, ttlMs) => map.set(key, new Map([[value, 1n]]), ttlMs === undefined ? {} : { ttlMs }),
      remove: (key) => map.delete(key),
      read: () => objectOf(map.entries({ timeoutMs: 30_000 })),
    }
  }
}

function ofType(type: 'counter' | 'set' | 'map'): (store: Store) => Program {
  return (store) => {
    const write: Program['write'] = (key, value) => {
      if (type === 'counter') return store.map(NAME, { type }).add(key, value.length)
      return type === 'set'
        ? store.map(NAME, { type }).add(key, value)
        : store.map(NAME, { type }).set(key, value.slice(0, 9), value)
    }
    const keyspace = store.map(NAME, { type: type as 'set' })
    return { write, remove: (key) => keyspace.delete(key), read: () => objectOf(keyspace.entries()) }
  }
}

const KINDS = {
  plain: ofMap({}),
  lww: ofMap({ conflicts: 'lww' }),
  sloppy: ofMap({ sloppy: true }),
  registers: ofMap({ mode: 'cp' }),
  led: ofMap({ mode: 'cp', leader: true }),
  counter: ofType('counter'),
  set: ofType('set'),
  map: ofType('map'),
}

const cases = fc.record({
  kind: fc.constantFrom(...(Object.keys(KINDS) as (keyof typeof KINDS)[])),
  way: fc.constantFrom('backup', 'backup', 'export'),
  /** `dropped` is the same cluster after a drop. */
  into: fc.constantFrom('same', 'dropped', 'new', 'smaller', 'larger'),
  writes: fc.array(fc.tuple(fc.constantFrom('a', 'b/ä', '"\r\n'), fc.constantFrom('stays', 'expires', 'deleted')), {
    maxLength: 6,
  }),
  before: fc.constantFrom('nothing', 'nothing', 'alter', 'drop', 'raise'),
  /** Whether the program writes there before its data is back. */
  isInUse: fc.boolean(),
})
type Case = typeof cases extends fc.Arbitrary<infer Drawn> ? Drawn : never

async function succeeds(command: Command, cluster: LocalCluster, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(command, cluster, args)
  expect(code, stderr).toBe(0)
  return stdout
}

const isTyped = ({ kind }: Case): boolean => ['counter', 'set', 'map'].includes(kind)

async function fill({ store }: LocalCluster, drawn: Case): Promise<void> {
  const { kind, before, writes } = drawn
  if (before === 'drop')
    await KINDS[kind](store)
      .write('a', 'dropped')
      .then(() => store.dropKeyspace(NAME))
  const program = KINDS[kind](store)
  await program.read()
  // A read creates only a map whose handle names an option.
  if (kind === 'plain' && writes.length === 0) await store.map(NAME, { mode: 'ap' }).get('a')
  for (const [at, [key, how]] of writes.entries()) {
    await (how === 'deleted'
      ? program.remove(key)
      : program.write(key, `v${at}`, how === 'expires' ? HOUR_MS : undefined))
  }
  if (before === 'raise') await program.write('k'.repeat(2_000), 'x'.repeat(1_100_000))
  if (before === 'alter' && kind !== 'led')
    await store.alterKeyspace(NAME, kind === 'registers' ? { phase1: 3 } : { r: 1, w: 3 })
}

async function check(drawn: Case): Promise<void> {
  const { kind, way, into, before, isInUse, writes } = drawn
  const start = (replicas: number): Promise<LocalCluster> =>
    startLocalCluster({ replicas, ...(before === 'raise' && RAISED) })
  const source = await start(into === 'larger' && before !== 'alter' ? 1 : 3)
  await fill(source, drawn)
  const expected = await KINDS[kind](source.store).read()
  const file = fileOf('')
  await (way === 'backup' ? succeeds(backupCommand, source, file) : succeeds(exportCommand, source, NAME, file))
  if (into === 'dropped') await source.store.dropKeyspace(NAME)
  const target = into === 'same' || into === 'dropped' ? source : await start({ new: 3, smaller: 1, larger: 5 }[into])
  const program = (): Program => KINDS[kind](target.store)
  await sleep(1_000)
  // An export has no options, so the program opens the keyspace first.
  if (isInUse || way === 'export') await program().read()
  const isRewritten = isInUse && way === 'backup' && !isTyped(drawn)
  if (isRewritten)
    expected['a'] = await program()
      .write('a', 'newer')
      .then(() => new Map([['newer', 1n]]))
  if (isInUse && way === 'backup' && kind === 'counter')
    expected['a'] = await program()
      .write('a', 'newer')
      .then(() => Number(expected['a'] ?? 0) + 5)
  for (let times = 0; times < 2; times++) {
    const said = await (way === 'backup'
      ? succeeds(restoreCommand, target, file)
      : succeeds(importCommand, target, NAME, file))
    expect(said.includes('newer write'), said).toBe(
      isRewritten && writes.some(([key, how]) => key === 'a' && (how !== 'deleted' || said.includes('newer'))),
    )
    expect(await program().read()).toEqual(expected)
  }
  const expiring = isTyped(drawn)
    ? []
    : [...new Map(writes)].filter(([key, how]) => how === 'expires' && !(isRewritten && key === 'a'))
  await Promise.all(expiring.map(([key]) => expectExpiry(target.store, key)))
  await Promise.all([source.close(), target.close()])
}

async function expectExpiry(store: Store, key: string): Promise<void> {
  const entry = await (await store.adopt(NAME))?.get(key)
  const expiresAt = entry !== undefined && 'versions' in entry ? entry.versions.at(-1)?.expiresAt : entry?.expiresAt
  expect(HOUR_MS - (Number(expiresAt) - Date.now()), key).toBeLessThan(60_000)
  expect(Number(expiresAt) - Date.now(), key).toBeLessThan(HOUR_MS)
}

/** The 2,000 cases of the long tier take minutes, so there each kind has a test of its own. */
const TRIED = effort<readonly (Case['kind'] | 'any')[]>({ quick: ['any'], long: Object.keys(KINDS) as Case['kind'][] })

test.for(TRIED)(
  '%s keyspace, saved and brought back: its program reads the same, and what is newer stays',
  async (kind) => {
    const property = fc.property(kind === 'any' ? cases : cases.map((drawn) => ({ ...drawn, kind })), (drawn) =>
      runVirtual({ seed: 1 }, () => check(drawn)),
    )
    await holds(property, { numRuns: effort({ quick: 60, long: 250 }) })
  },
)
