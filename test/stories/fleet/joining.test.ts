/** Processes without ids find each other, and agree which replica each of them is. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { connect, openNode, type JoinOptions, type Node, type QuorateError } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { errorOf } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const TIMES = { heartbeatMs: 200, timeoutMs: 400, leaseMsMax: 300, transport: { backoffMsMax: 200 } } as const

let discover: readonly string[]
const open = new Set<Node>()
let folder: string | undefined

beforeEach(async () => {
  discover = (await freePorts(5)).map((port) => `ws://127.0.0.1:${port}`)
})

afterEach(async () => {
  await Promise.all([...open].map((node) => node.close()))
  open.clear()
  if (folder !== undefined) rmSync(folder, { recursive: true, force: true })
  folder = undefined
})

async function join(more: Partial<JoinOptions> = {}): Promise<Node> {
  const node = await openNode({ cluster: 'shop', discover, size: 3, ...TIMES, ...more })
  open.add(node)
  return node
}

function together(count: number, more: Partial<JoinOptions> = {}): Promise<Node[]> {
  return Promise.all(Array.from({ length: count }, () => join(more)))
}

async function stop(node: Node | undefined): Promise<void> {
  if (node === undefined) return
  open.delete(node)
  await node.close()
}

/** Waits until a process that looks for its place gives this reason for waiting, and tells it to stop. */
async function waitsFor(why: RegExp, more: Partial<JoinOptions> = {}): Promise<void> {
  const stopped = new AbortController()
  const onWaiting = (told: string): void => void (why.test(told) && stopped.abort())
  expect(await errorOf(join({ ...more, onWaiting, signal: stopped.signal }))).toMatchObject({ code: 'QUORATE_ABORTED' })
}

function idsOf(nodes: readonly Node[]): readonly string[] {
  return nodes.map(({ id }) => id).toSorted()
}

async function ready(...nodes: readonly Node[]): Promise<void> {
  await until(() => nodes.every((node) => node.health().ready))
}

test('three processes without names: are the three replicas, and a fourth serves calls and takes over', async () => {
  const nodes = await together(3)
  expect(idsOf(nodes)).toEqual(['a', 'b', 'c'])
  const [first, second] = nodes as [Node, Node, Node]
  await first.map<number>('accounts', { mode: 'cp' }).set('k', 1)
  const client = await connect({ cluster: 'shop', discover, size: 3, ...TIMES })
  expect(await client.map('accounts', { mode: 'cp' }).get('k')).toBe(1)
  await client.close()
  const fourth = await join()
  expect(
    fourth
      .members()
      .filter(({ spare }) => spare)
      .map(({ id }) => id),
  ).toEqual(['d'])
  expect(await fourth.map('accounts', { mode: 'cp' }).get('k')).toBe(1)
  expect(fourth.copy('accounts', 'k')?.values ?? []).toEqual([])
  const { id: place } = first
  await stop(first)
  await until(() => fourth.members().every(({ spare, joins }) => !spare && !joins))
  expect([fourth.id, ...idsOf([fourth, ...nodes.slice(1)])]).toEqual([place, 'a', 'b', 'c'])
  expect(await fourth.map('carts').get('k', { level: 'a and (b or c)' })).toBeUndefined()
  open.delete(second)
  await second.drain({ othersWithinMs: 60_000 })
  expect(fourth.status().refuses).toEqual([])
  expect(await fourth.map('accounts', { mode: 'cp' }).get('k')).toBe(1)
  await stop(nodes[2])
  await waitsFor(/only d of 3 replicas can be reached, and 2 are needed to replace one/)
})

test('processes in memory that all drain while no other is there: at least one warns that writes may be lost', async () => {
  const nodes = await together(3)
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  await Promise.all(nodes.map((node) => node.drain()))
  expect(String(warned.mock.calls[0]?.[0])).toMatch(/its data is in memory, so acknowledged writes may be lost/)
  warned.mockRestore()
})

test('a cluster that was recovered at one survivor: grows to its size again with the next processes', async () => {
  const [survivor, ...lost] = (await together(3)) as [Node, Node, Node]
  await survivor.map<number>('carts').set('k', 1, { level: 'all' })
  await Promise.all(lost.map(stop))
  await until(() => survivor.members().filter(({ state }) => state === 'reachable').length === 1)
  await survivor.memberChanges.recover({})
  const [next] = (await together(2)) as [Node]
  await until(() => next.members().filter(({ spare, joins }) => !spare && !joins).length === 3)
  await stop(survivor)
  expect(await next.map('carts').get('k')).toBe(1)
})

test('too few processes, strangers, or a name that leads nowhere: are told when the time is over', async () => {
  const joinMs = 300
  const [alone, named] = await Promise.all([
    errorOf(join({ joinMs })),
    errorOf(join({ joinMs, discover: 'no-such-name.invalid:7101' })),
  ])
  expect(alone).toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
  expect(alone.message).toMatch(/Gave up after 300 ms/)
  await waitsFor(/1 of 3 processes are there; nothing listens at ws:/)
  expect(named.message).toMatch(/no-such-name\.invalid:7101 does not resolve: E/)
  const other = await join({ cluster: 'other', size: 1 })
  const strange = { discover: [other.url], listen: {} }
  const foreign = await errorOf(join(strange))
  expect(foreign).toMatchObject({
    code: 'QUORATE_UNAUTHORIZED',
    message: expect.stringMatching(/ws:\S+: it belongs to another cluster/) as string,
  })
})

test('two clusters of one name, founded by processes that could not find each other: are told to who finds both', async () => {
  const [one, other] = discover.slice(0, 2).map((url) => [url])
  const apart = await Promise.all([one, other].map((url) => join({ size: 1, discover: url as string[] })))
  expect(idsOf(apart)).toEqual(['a', 'a'])
  await waitsFor(/the addresses lead to two clusters of this name: stop one of them/, { size: 1 })
})

test('a replica over its data: returns to its place under the same name, at another address', async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-joining-'))
  const dirs = [0, 1, 2].map((at) => path.join(folder as string, String(at)))
  const start = (): Promise<Node[]> => Promise.all(dirs.map((dataDir) => join({ dataDir })))
  const nodes = await start()
  const ids = nodes.map(({ id }) => id)
  await (nodes[0] as Node).map<number>('accounts', { mode: 'cp' }).set('k', 7)
  await Promise.all(nodes.map(stop))
  discover = discover.toReversed()
  const again = await start()
  expect(again.map(({ id }) => id)).toEqual(ids)
  await ready(...again)
  expect(await (again[1] as Node).map('accounts', { mode: 'cp' }).get('k')).toBe(7)
  const other = await errorOf(join({ dataDir: dirs[0], cluster: 'other' }))
  expect(other).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  // While it is away another process takes its place, so it begins without data, as a spare one.
  await stop(again[0])
  await ready(...again.slice(1))
  const successor = await join()
  await ready(successor, ...again.slice(1))
  const late = await join({ dataDir: dirs[0] })
  expect(late.members().find(({ id }) => id === late.id)).toMatchObject({ id: 'd', spare: true })
})

const MISTAKES: readonly (readonly [string, Partial<Record<keyof JoinOptions | 'id' | 'peers', unknown>>, RegExp])[] = [
  ['a size of 27', { size: 27 }, /1 to 26/],
  ['a number as the name of the cluster', { cluster: 7 }, /cluster is 7/],
  ['a name without a port', { discover: 'shop' }, /discover is "shop": give a name with a port/],
  ['an empty list', { discover: [] }, /discover is \[\]/],
  ['an address without a scheme', { discover: ['10.0.0.1:7101'] }, /did you mean ws:\/\/10\.0\.0\.1:7101/],
  ['a function that gives none', { discover: () => 'shop' }, /what `discover` returned/],
  ['an id beside it', { id: 'a' }, /"id" is not an option of a node with `discover`/],
  ['a wish that is no truth value', { wait: 5 }, /wait is 5/],
  ['a time without end', { joinMs: Infinity }, /joinMs/],
  ['an address of another machine without a secret', { discover: ['ws://192.0.2.1:7101'] }, /without a secret/],
]

test.for(MISTAKES)('joining with %s: is refused with the reason', async ([, options, reason]) => {
  const error: QuorateError = await errorOf(join(options as Partial<JoinOptions>))
  expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  expect(error.message).toMatch(reason)
})
