/** The log of changed keys while it grows: every key once, at its last change, in order. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { ChangeLog } from '../../../src/core/base/change-log.ts'
import { holds } from '../../property.ts'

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

test('a log that forgets, read at any time: tells each key that changed since then once, at its last change', () => {
  const step = fc.record({ key: fc.nat(150), isRead: fc.integer({ min: 0, max: 40 }).map((number) => number === 0) })
  holds(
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

test('a key that begins with a byte-order mark: is told under its own name', () => {
  const log = new ChangeLog()
  log.note(1, '\u{FEFF}id')
  const told: string[] = []
  log.eachKey(0, (_, key) => told.push(key) > 0)
  expect(told).toEqual(['\u{FEFF}id'])
})
