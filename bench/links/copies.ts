/** How fast data reaches a replica in another region, and what that costs the calls on the same link. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { MapOptions, Node } from '../../src/index.ts'
import { failuresOf, inRegions, regionOf, type Regions, type Timed } from './regions.ts'

export interface CopyStory {
  /** Why the far replica lacks the data. */
  readonly cause: 'new member' | 'lost disk' | 'absence'
  readonly mbit: number
  readonly megabytes: number
  readonly valueBytes: number
  readonly map?: MapOptions<Uint8Array>
}

export interface Copied {
  /** Of values, from the arrival of the first to that of the last. */
  readonly mbit: number
  /** The bytes between the regions for each byte of the values. */
  readonly copies: number
  /** The p99 of reads over the link during the copy, in round trips. They take one without it. */
  readonly slowdown: number
  readonly failures: readonly string[]
}

const ROUND_TRIP_MS = 150
const POLL_MS = 40
const SAMPLED_KEYS = 100
const COPY_MS_MAX = 120_000

/** Stores the keys in one region, and starts the process in the other one that has to get them. */
async function prepare(
  regions: Regions,
  story: CopyStory,
  keys: readonly string[],
): Promise<readonly [near: Node, far: Node]> {
  const { cause, valueBytes, map = {} } = story
  const ids = ['eu1', 'eu2', ...('sloppy' in map ? ['eu3'] : []), ...(cause === 'new member' ? [] : ['us1'])]
  const open = (id: string): Promise<Node> => {
    const others = ids.filter((other) => other !== id)
    const peers = Object.fromEntries(
      others.map((other) => [other, { url: regions.urlOf(other), zone: regionOf(other) }]),
    )
    return regions.node(id, { dataDir: id, ...(ids.includes(id) ? { peers } : { join: regions.urlOf('eu1') }) })
  }
  for (const id of [...ids, 'us1']) regions.world.machine(id).disk.isAudited = false
  const [near] = (await Promise.all(ids.map(open))) as [Node]
  const [pages, far] = [near.map<Uint8Array>('pages', map), regions.world.machine('us1')]
  await Promise.all([pages.set('first', new Uint8Array(1)), near.map('small').set('key', 1), sleep(3_000)])
  if (cause === 'absence') far.crash()
  await sleep(1_000)
  const [value, count] = [new Uint8Array(valueBytes), Math.ceil(500_000 / (valueBytes + 500))]
  for (let at = 0; at < keys.length; at += count) {
    await Promise.all([pages.setMany(keys.slice(at, at + count).map((key) => [key, value])), sleep(50)])
  }
  if (cause === 'lost disk') {
    await sleep(8_000)
    far.crash()
    far.disk.remove('us1')
  }
  regions.limit(story.mbit)
  const node = await open('us1')
  if (cause === 'new member') void near.setMembers([...ids, 'us1'])
  return [near, node]
}

export function farCopy(story: CopyStory): Promise<Copied> {
  const keys = Array.from({ length: (1e6 * story.megabytes) / story.valueBytes }, (_, at) => `page-${at}`)
  const measure = async (regions: Regions): Promise<Copied> => {
    const [near, far] = await prepare(regions, story, keys)
    const [beforeBytes, endsAtMs, small] = [regions.crossedBytes, regions.nowMs + COPY_MS_MAX, far.map('small')]
    const lacks = (key: string): boolean => (far.copy('pages', key)?.values.length ?? 0) === 0
    const sample = keys.filter((_, at) => at % Math.ceil(keys.length / SAMPLED_KEYS) === 0)
    // The calls share a connection with the copy: the near process pushes missed writes, and the far one fetches all else.
    const isPushed = story.cause === 'absence'
    const read = (): Promise<unknown> => (isPushed ? near.map('small').get('key', { level: 'all' }) : small.get('key'))
    const reads: Promise<Timed>[] = []
    let [firstAtMs, isOpen] = [regions.nowMs, false]
    void small.get('key').then(() => (isOpen = true))
    for (; regions.nowMs < endsAtMs && sample.some(lacks); await sleep(POLL_MS)) {
      if (sample.every(lacks)) firstAtMs = regions.nowMs
      else if (isOpen) reads.push(regions.timed(read))
    }
    const mbit = (0.008 * story.valueBytes * (keys.length - 1)) / (regions.nowMs - firstAtMs)
    const [calls] = await Promise.all([Promise.all(reads), sleep(3_000)])
    const p99Ms = calls.map(({ tookMs }) => tookMs).toSorted((a, b) => a - b)[Math.floor(0.99 * calls.length)] ?? NaN
    const copies = (regions.crossedBytes - beforeBytes) / (1e6 * story.megabytes)
    return { mbit: keys.some(lacks) ? 0 : mbit, copies, slowdown: p99Ms / ROUND_TRIP_MS, failures: failuresOf(calls) }
  }
  return inRegions(measure, { 'eu-us': ROUND_TRIP_MS })
}
