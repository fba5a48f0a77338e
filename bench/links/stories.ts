/** What happens to calls on slow, long and breaking links. Each story returns counts and virtual times. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client, MapOptions, Node } from '../../src/index.ts'
import { crosses, failuresOf, inRegions, THREE_REGIONS, TWO_BY_THREE, type Regions, type Timed } from './regions.ts'

/** Who calls, and which kind of map. */
export interface Setting {
  /** The members, of which the first one calls. One in each of three regions by default. */
  readonly members?: readonly string[]
  /** The machine of a client that calls instead. */
  readonly client?: string
  readonly map?: MapOptions<Uint8Array>
}

const PAGE = new Uint8Array(20_000)
const SMALL = new Uint8Array(10)
const LARGE = new Uint8Array(1_000_000)

interface Pages {
  get(key: string): Promise<unknown>
  set(key: string, value: Uint8Array): Promise<unknown>
}

async function prepare(
  regions: Regions,
  { members = THREE_REGIONS, client, map }: Setting,
): Promise<{ readonly store: Node | Client; readonly pages: Pages }> {
  const nodes = await regions.members(members)
  const store = client === undefined ? (nodes[members[0] as string] as Node) : await regions.client(client, members)
  const pages = store.map<Uint8Array>('pages', map ?? {})
  await pages.set('small', SMALL, { timeoutMs: 30_000 })
  await pages.set('page', PAGE)
  await sleep(3_000)
  return { store, pages }
}

/** Calls of 20 kB use half of 10 Mbit/s, and for some seconds the links have a tenth of that. */
export function slowMoment(
  story: Setting & { readonly slowSeconds?: number; readonly perSecond?: number; readonly reads?: boolean },
): Promise<{ readonly recoveredAfterMs: number; readonly failed: number }> {
  const { slowSeconds = 3, perSecond = 30, reads = false } = story
  return inRegions(async (regions) => {
    const { pages } = await prepare(regions, story)
    let written = 0
    const call = (): Promise<unknown> => (reads ? pages.get('page') : pages.set(`page-${written++}`, PAGE))
    regions.limit(10)
    const before = await regions.steadily({ perSecond, seconds: 3 }, call)
    regions.limit(1)
    const endsAtMs = regions.nowMs + 1_000 * slowSeconds
    setTimeout(() => regions.limit(10), 1_000 * slowSeconds)
    const calls = await regions.steadily({ perSecond, seconds: slowSeconds + 25 }, call)
    const usualMs = Math.max(...before.map(({ tookMs }) => tookMs))
    const last = calls.findLast(({ failure, tookMs }) => failure !== undefined || tookMs > 2 * usualMs + 200)
    const failed = failuresOf([...before, ...calls]).length
    return { recoveredAfterMs: Math.max(0, (last?.beganAtMs ?? 0) - endsAtMs), failed }
  })
}

/** A value of 1 MB is written or read at 5 Mbit/s, while the process holds a lock and makes small calls. */
export function largeValue(
  story: Setting & { readonly reads?: boolean; readonly mbit?: number },
): Promise<{ readonly copies: number; readonly failures: readonly string[]; readonly smallMsMax: number }> {
  return inRegions(async (regions) => {
    const { store, pages } = await prepare(regions, story)
    await pages.set('large', story.reads === true ? LARGE : SMALL)
    await sleep(5_000)
    regions.limit(story.mbit ?? 5)
    const beforeBytes = regions.crossedBytes
    let large: Timed[] = []
    let small: Timed[] = []
    const locked = await regions.timed(() =>
      store.withLock('job', async ({ signal }) => {
        const call = regions.timed(() => (story.reads === true ? pages.get('large') : pages.set('large', LARGE)))
        small = await regions.steadily({ perSecond: 10, seconds: 8 }, (index) =>
          index % 2 === 0 ? pages.get('small') : pages.set(`small-${index}`, SMALL),
        )
        large = [await call]
        signal.throwIfAborted()
      }),
    )
    return {
      copies: (regions.crossedBytes - beforeBytes) / LARGE.length,
      failures: failuresOf([...large, ...small, locked]),
      smallMsMax: Math.max(...small.map(({ tookMs }) => tookMs)),
    }
  })
}

/** The copies of a value that cross regions for each `quorum` read of it, among a hundred local reads a second. */
export function copiesOfQuorumRead(): Promise<number> {
  return inRegions(async (regions) => {
    const { store, pages } = await prepare(regions, { members: TWO_BY_THREE, map: { n: 6 } })
    const local = store.map('pages', { n: 6, level: 'local-quorum' })
    const beforeBytes = regions.crossedBytes
    const [reads] = await Promise.all([
      regions.steadily({ perSecond: 2, seconds: 5 }, () => pages.get('page')),
      regions.steadily({ perSecond: 100, seconds: 5 }, () => local.get('small')),
    ])
    return failuresOf(reads).length > 0 ? Infinity : (regions.crossedBytes - beforeBytes) / reads.length / PAGE.length
  })
}

/** The share of a client's writes that fail or wait for the far region, after one of three near replicas has crashed. */
export function shareOfFarWrites(level: 'local-quorum' | 'one' | 'two'): Promise<number> {
  return inRegions(async (regions) => {
    const { store } = await prepare(regions, { members: TWO_BY_THREE, client: 'eu-app', map: { n: 6 } })
    const local = store.map('pages', { n: 6, level })
    await local.get('small')
    regions.world.machine('eu2').crash()
    await sleep(100)
    const writes = await regions.steadily({ perSecond: 50, seconds: 4 }, (index) => local.set(`key-${index}`, SMALL))
    return writes.filter(({ failure, tookMs }) => failure !== undefined || tookMs > 35).length / writes.length
  })
}

/** The errors of steady reads, writes and scans, while all connections between regions are reset or go silent. */
export function brokenConnections(story: Setting & { readonly how: 'reset' | 'forget' }): Promise<readonly string[]> {
  return inRegions(async (regions) => {
    const { store, pages } = await prepare(regions, story)
    const listed = store.map('pages', story.map ?? {})
    setTimeout(() => regions.world.network[story.how](crosses), 1_010)
    const calls = await regions.steadily({ perSecond: 60, seconds: 14 }, (index) => {
      if (index % 3 === 0) return listed.keys({ prefix: 'small' })[Symbol.asyncIterator]().next()
      return index % 3 === 1 ? pages.get('small') : pages.set(`key-${index}`, SMALL)
    })
    return failuresOf(calls)
  })
}
