import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { RecordChange, StoredRecord } from '../../../../../src/core/model/records/record.ts'
import { RecordTable } from '../../../../../src/runtime/storage/disk/record-cache.ts'
import { holds } from '../../../../support/property.ts'

function lww(value: Uint8Array): StoredRecord {
  return { kind: 'lww', op: 1, at: 1, value }
}

function dotted(value: Uint8Array): StoredRecord {
  const sibling = { actor: 1, counter: 1, op: 1, at: 1, value }
  return { kind: 'dotted', context: { vector: [1, 1], cloud: [] }, siblings: [sibling], replaced: [] }
}

function change(key: string, text?: string, make = lww): RecordChange {
  return { keyspace: 1, key, record: text === undefined ? undefined : make(Buffer.from(text)) }
}

function textOf(record: StoredRecord | undefined): string {
  const version = record?.kind === 'dotted' ? record.siblings[0] : record?.kind === 'lww' ? record : undefined
  return Buffer.from(version?.value ?? 'absent').toString()
}

function read(table: RecordTable, key: string): string {
  const entry = table.find(1, key)
  return entry === undefined ? 'unknown' : textOf(table.read(entry))
}

describe('record table', () => {
  it('a full table in which all entries were used: an eviction passes over 1,024 of them', () => {
    const table = new RecordTable(500_000)
    const keys = Array.from({ length: 10_000 }, (_, at) => String(10_000 + at))
    for (const key of keys) table.found(change(key))
    const used = keys.filter((key) => read(table, key) === 'absent')
    table.found(change('20000'))
    expect(used.filter((key) => table.find(1, key) === undefined)).toEqual([used[1_024]])
  })

  it('a record that is read into a small table of used ones: stays for the write that follows', () => {
    const table = new RecordTable(10_000)
    for (let at = 0; at < 100; at++) {
      table.found(change(`key ${at}`, 'x'.repeat(500)))
      expect(read(table, `key ${at}`)).toHaveLength(500)
      for (let earlier = 0; earlier < at; earlier++) read(table, `key ${earlier}`)
    }
  })

  it('a key with a record, an absent one, and one that was never read: are three answers', () => {
    const table = new RecordTable(10_000)
    table.found(change('a', 'value'))
    table.found(change('b'))
    expect(['a', 'b', 'c'].map((key) => read(table, key))).toEqual(['value', 'absent', 'unknown'])
  })

  it.each([
    ['lww', lww],
    ['dotted', dotted],
  ])('more %s records than it has room for: keep what is used, within the bound', (_, make) => {
    const table = new RecordTable(100_000)
    const text = 'x'.repeat(1_000)
    table.found(change('hot', text, make))
    for (let i = 0; i < 1000; i++) {
      table.found(change(`cold ${i}`, text, make))
      expect(read(table, 'hot')).toBe(text)
      expect(table.sizeBytes).toBeLessThanOrEqual(100_000)
    }
    expect([read(table, 'cold 999'), read(table, 'cold 1')]).toEqual([text, 'unknown'])
    expect(table.sizeBytes).toBeGreaterThan(90_000)
  })

  it('a record larger than the whole table: is not kept, and does not leave an older one in its place', () => {
    const table = new RecordTable(10_000)
    table.found(change('key', 'old'))
    table.settled([table.stage(change('key', 'x'.repeat(20_000)))])
    expect([read(table, 'key'), table.sizeBytes]).toEqual(['unknown', 0])
  })

  it('a record that waits for the disk: stays whatever the bound, until its last change is durable', () => {
    const table = new RecordTable(1)
    const entry = table.stage(change('key', '1'))
    table.found(change('other', 'other'))
    expect(table.stage(change('key'))).toBe(entry)
    table.settled([entry])
    expect([read(table, 'key'), table.isDurable(entry)]).toEqual(['absent', false])
    table.settled([entry])
    expect([read(table, 'key'), table.sizeBytes]).toEqual(['unknown', 0])
  })

  it('records in a table without room: only the last stays, for the write that follows', () => {
    const table = new RecordTable(1)
    for (const key of ['first', 'last']) table.found(change(key, key))
    expect([read(table, 'first'), read(table, 'last')]).toEqual(['unknown', 'last'])
  })

  it('absent keys in a table without room: only the last stays, for the write that follows', () => {
    const table = new RecordTable(1)
    for (const key of ['first', 'last']) table.found(change(key))
    expect([read(table, 'first'), read(table, 'last')]).toEqual(['unknown', 'absent'])
  })

  it('a record that two logs list: stays until LevelDB has taken over both', () => {
    const table = new RecordTable(1)
    const entry = table.stage(change('key', 'new'))
    for (const log of [1, 2]) table.pin(entry, { log })
    table.settled([entry])
    table.unpin([entry])
    expect([read(table, 'key'), table.logOf(entry)]).toEqual(['new', 2])
    table.unpin([entry])
    expect(read(table, 'key')).toBe('unknown')
    expect(table.logOf(table.stage(change('next')))).toBe(0)
  })

  it('a record that is changed when it is about to go: stays until the change is durable', () => {
    const table = new RecordTable(1_000)
    table.found(change('key', 'old'))
    table.stage(change('key', 'new'))
    table.found(change('other', 'x'.repeat(900)))
    expect(read(table, 'key')).toBe('new')
  })

  it('a record that was read: changes neither with its frame nor with later writes', () => {
    const table = new RecordTable(10_000)
    const frame = Buffer.from('old')
    const before = table.read(table.stage({ keyspace: 1, key: 'key', record: lww(frame) }))
    frame.fill(0)
    table.stage(change('key', 'new'))
    expect([textOf(before), read(table, 'key')]).toEqual(['old', 'new'])
  })

  it('any changes and reads: what waits is there, what is there is the latest, and the bound holds for the rest', async () => {
    const step = fc.record({
      kind: fc.constantFrom('stage', 'found', 'get', 'settle'),
      number: fc.nat(20),
      size: fc.nat(900),
    })
    await holds(
      fc.property(fc.array(step, { maxLength: 300, size: 'max' }), (steps) => {
        const table = new RecordTable(5_000)
        const waiting: { readonly key: string; readonly entry: number }[] = []
        const latest = new Map<string, string>()
        for (const [at, { kind, number, size }] of steps.entries()) {
          const [key, text] = [String(number), String(at).padEnd(size)]
          if (kind === 'get') expect(read(table, key)).toBe(read(table, key))
          else if (kind === 'settle') table.settled(waiting.splice(0, number).map(({ entry }) => entry))
          else if (kind === 'stage') waiting.push({ key, entry: table.stage(change(key, text)) })
          else if (table.find(1, key) === undefined) table.found(change(key, text))
          else continue
          if (kind === 'stage' || kind === 'found') latest.set(key, text)
          const entries = [...latest.keys()].flatMap((name) => table.find(1, name) ?? [])
          expect(entries.filter((entry) => textOf(table.peek(entry)) !== latest.get(table.arena.text(entry)))).toEqual(
            [],
          )
          expect(waiting.filter((one) => table.find(1, one.key) !== one.entry)).toEqual([])
          // What was just read stays for its write, also where all other entries wait for the disk.
          const justRead = kind === 'found' ? table.find(1, key) : undefined
          const hasClean = entries.some((entry) => entry !== justRead && table.isDurable(entry))
          if (hasClean && (kind === 'found' || kind === 'settle')) expect(table.sizeBytes).toBeLessThanOrEqual(5_000)
        }
      }),
    )
  })
})
