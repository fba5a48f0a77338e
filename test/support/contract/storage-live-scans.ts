/**
 * Scans for live keys, beside a map: whatever was deleted, written and scanned before or meanwhile, none is missed.
 */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { compareKeys } from '../../../src/core/base/key-order.ts'
import { isDead } from '../../../src/core/model/records/tombstone.ts'
import type { StoredRecord } from '../../../src/core/model/records/record.ts'
import type { LiveRange, Storage } from '../../../src/runtime/storage/storage.ts'
import { committed, KEYSPACE } from './storage-model.ts'

const KEYS = 400
const SIZE_BYTES_MAX = 2 ** 20

const index = fc.nat({ max: KEYS - 1 })
const scan = fc.record({
  after: fc.option(index),
  limit: fc.constantFrom(1, 2, 1_000),
  nowMs: fc.nat({ max: 4 }),
  isReverse: fc.boolean(),
  prefix: fc.constantFrom('', 'k', 'k', 'k1'),
})
const STEP = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('delete' as const), from: index, count: fc.nat({ max: KEYS }) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('put' as const), at: index, expires: fc.option(fc.nat({ max: 4 })) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('erase' as const), at: index }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('commit' as const) }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('scan' as const), scan }) },
  // Others write while it reads.
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('scan beside' as const), scan }) },
)

function keyOf(i: number): string {
  return `k${String(i).padStart(3, '0')}`
}

/** The first live keys of a range. A page can end before it has them. */
async function keysIn(storage: Storage, range: Omit<LiveRange, 'sizeBytesMax'>): Promise<readonly string[]> {
  const keys: string[] = []
  let after: string | undefined = range.after
  while (after !== undefined && keys.length < range.limit) {
    const limit = range.limit - keys.length
    const page = await storage.scanLive({ ...range, after, limit, sizeBytesMax: SIZE_BYTES_MAX })
    keys.push(...page.entries.map(({ key }) => key))
    after = page.through
  }
  return keys
}

export function describeLiveScans(opened: () => Promise<Storage>): void {
  it('scans for live keys, however keys are written and deleted: give what a map would', async () => {
    const storage = await opened()
    let keyspace = KEYSPACE
    await fc.assert(
      fc.property(fc.array(STEP, { minLength: 10, maxLength: 40 }), async (steps) => {
        keyspace++
        const map = new Map<string, StoredRecord>()
        let at = 0
        const stage = (key: string, record: StoredRecord | undefined): void => {
          storage.stage({ keyspace, key, record })
          if (record === undefined) map.delete(key)
          else map.set(key, record)
        }
        const remove = (from: number, count: number): void => {
          for (let i = from; i < Math.min(KEYS, from + count); i++) {
            stage(keyOf(i), { kind: 'lww', op: 1, at: ++at, value: null })
          }
        }
        remove(0, KEYS)
        const beside: Promise<unknown>[] = []
        for (const step of steps) {
          if (step.kind === 'delete') remove(step.from, step.count)
          else if (step.kind === 'erase') stage(keyOf(step.at), undefined)
          else if (step.kind === 'commit') await committed(storage)
          else if (step.kind === 'put') {
            const expires = step.expires ?? undefined
            stage(keyOf(step.at), { kind: 'lww', op: 1, at: ++at, value: Buffer.from('v'), expires })
          } else {
            const { after, nowMs, limit, isReverse, prefix } = step.scan
            const range = { ...step.scan, keyspace, after: after === null ? '' : keyOf(after) }
            const found = keysIn(storage, range)
            if (step.kind === 'scan beside') {
              beside.push(found)
              continue
            }
            const sign = isReverse ? -1 : 1
            const isAhead = (key: string): boolean =>
              key.startsWith(prefix) && (after === null || sign * compareKeys(key, range.after) > 0)
            const live = [...map].filter(([key, record]) => isAhead(key) && !isDead(record, nowMs))
            const expected = live.map(([key]) => key).toSorted((a, b) => sign * compareKeys(a, b))
            expect(await found).toEqual(expected.slice(0, limit))
          }
        }
        await Promise.all(beside)
      }),
      { numRuns: 30, seed: 19_980_401 },
    )
  })

  it('a second scan behind many deleted keys: reads none of them again', async () => {
    const storage = await opened()
    for (let i = 0; i < 3_000; i++) {
      const record: StoredRecord = { kind: 'lww', op: 1, at: 1, value: i === 2_999 ? Buffer.from('v') : null }
      storage.stage({ keyspace: KEYSPACE, key: `k${String(i).padStart(4, '0')}`, record })
    }
    const scanned: number[] = []
    const original = storage.scan.bind(storage)
    storage.scan = async (range) => {
      const page = await original(range)
      scanned.push(page.entries.length)
      return page
    }
    const range = { keyspace: KEYSPACE, prefix: '', after: '', limit: 1, nowMs: 0 }
    const read = async (): Promise<readonly [readonly string[], number]> => {
      scanned.length = 0
      return [await keysIn(storage, range), scanned.reduce((sum, count) => sum + count, 0)]
    }
    expect(await read()).toEqual([['k2999'], 3_000])
    expect(await read()).toEqual([['k2999'], 1])
    storage.stage({ keyspace: KEYSPACE, key: 'k1500', record: { kind: 'lww', op: 1, at: 2, value: Buffer.from('v') } })
    expect(await read()).toEqual([['k1500'], 1])
    Object.assign(range, { isReverse: true, after: 'k2999' })
    expect(await read()).toEqual([['k1500'], 1])
  })
}
