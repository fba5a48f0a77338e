/** The log of changed keys while it grows: every key once, at its last change, in order. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ChangeLog } from '../../../../src/core/base/change-log.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { holds } from '../../../support/property.ts'

test('a log that grows: tells each key once, at its last change', () => {
  const log = new ChangeLog(16_384)
  const last = new Map<string, number>()
  for (let i = 0; i < 12_000; i++) {
    const key = `key-${(i * 7_919) % 9_000}`
    log.note(1 + (i % 2), key)
    last.delete(`${1 + (i % 2)} ${key}`)
    last.set(`${1 + (i % 2)} ${key}`, log.last)
  }
  const told = new Map<string, number>()
  log.eachKey(0, (keyspace, key, position) => told.set(`${keyspace} ${key}`, position).size > 0)
  expect([...told]).toEqual([...last])
  expect(log.floor).toBe(0)
})

test('a log that forgets, read at any time: tells each key that changed since then once, at its last change', async () => {
  const step = fc.record({ key: fc.nat(150), isRead: fc.integer({ min: 0, max: 40 }).map((number) => number === 0) })
  await holds(
    fc.property(fc.array(step, { minLength: 200, maxLength: 900, size: 'max' }), (steps) => {
      const log = new ChangeLog(128)
      const last = new Map<string, number>()
      for (const { key, isRead } of steps) {
        log.note(1, `key ${key}`)
        last.delete(`key ${key}`)
        last.set(`key ${key}`, log.last)
        if (!isRead) continue
        const told: (readonly [string, number])[] = []
        log.eachKey(log.floor, (_, name, position) => told.push([name, position]) > 0)
        expect(told).toEqual([...last].filter(([, position]) => position > log.floor))
        expect(log.last - log.floor).toBeGreaterThanOrEqual(Math.min(log.last, 64))
      }
    }),
    { numRuns: 60 },
  )
})

test.for([50, 3_000, 6_000, 1_000_000])(
  'a log of %i keys, read while it compacts: tells the same, and forgets in steps',
  (keys) => {
    const [log, random, last] = [new ChangeLog(8_192), new Random(keys), new Map<string, number>()]
    let known = 0
    for (let read = 0; read < 400; read++) {
      for (let note = 0; note < 61; note++) {
        const key = `k${random.below(keys)}`
        log.note(1, key)
        last.delete(key)
        last.set(key, log.last)
      }
      for (const [key, position] of last) if (position <= log.floor) last.delete(key)
      expect(last.size).toBeGreaterThanOrEqual(Math.max(known - 1_024, log.floor > 0 ? 4_096 : 0))
      known = last.size
      const since = log.floor + random.below(log.last - log.floor)
      const told: number[] = []
      log.eachKey(since, (_, key, position) => told.push(last.get(key) === position ? position : -1) > 0)
      expect(told.join()).toBe([...last.values()].filter((position) => position > since).join())
    }
  },
)

test('a key that begins with a byte-order mark: is told under its own name', () => {
  const log = new ChangeLog()
  log.note(1, '\u{FEFF}id')
  const told: string[] = []
  log.eachKey(0, (_, key) => told.push(key) > 0)
  expect(told).toEqual(['\u{FEFF}id'])
})
