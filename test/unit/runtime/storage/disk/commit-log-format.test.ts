import { describe, expect, it } from 'vitest'
import { Malformed } from '../../../../../src/runtime/codec/bytes.ts'
import { Frame, framesOf, MARK_BYTES } from '../../../../../src/runtime/storage/disk/commit-log-format.ts'
import { RecordTable } from '../../../../../src/runtime/storage/disk/record-cache.ts'
import { KEYSPACE, lww } from '../../../../support/contract/storage-model.ts'

const MARK = Buffer.from('mark one')
const OLDER = Buffer.from('mark two')
const table = new RecordTable(1)

/** A group of changes as text: `key=value`, or `key` alone where it is erased. */
function frame(changes: readonly string[], mark: Uint8Array = MARK): Buffer {
  const filled = new Frame()
  for (const change of changes) {
    const [key = '', value] = change.split('=')
    filled.put(table, table.stage({ keyspace: KEYSPACE, key, record: value === undefined ? undefined : lww(1, value) }))
  }
  return Buffer.from(filled.seal(mark))
}

/** What is read from a log, or why it is refused. */
function read(log: Buffer, isLast = true): unknown {
  try {
    return [...framesOf(log, isLast)].map((changes) =>
      [...changes].map(({ keyspace, key, record }) => {
        expect(keyspace).toBe(KEYSPACE)
        return record?.kind === 'lww' ? `${key}=${Buffer.from(record.value ?? '').toString()}` : key
      }),
    )
  } catch (error) {
    if (error instanceof Malformed) return error.message
    throw error
  }
}

const GROUPS = [['a=one', 'b='], ['a'], ['c='.padEnd(700, 'x'), 'a=two']] as const
const BEGINNING = Buffer.concat([frame([]), frame(GROUPS[0]), frame(GROUPS[1])])
const LAST = frame(GROUPS[2])
const LOG = Buffer.concat([BEGINNING, LAST])

describe('the frames of a commit log', () => {
  it('read back as they were written, whatever the frame had before', () => {
    expect(MARK).toHaveLength(MARK_BYTES)
    expect(read(LOG)).toEqual(GROUPS)
    expect(read(LOG, false)).toEqual(GROUPS)
    const filled = new Frame()
    filled.put(table, table.stage({ keyspace: 1, key: 'old', record: lww(1, 'x'.repeat(2 ** 21)) }))
    filled.seal(OLDER)
    filled.reset()
    filled.put(table, table.stage({ keyspace: KEYSPACE, key: 'a', record: undefined }))
    expect(read(Buffer.concat([frame([]), filled.seal(MARK)]))).toEqual([['a']])
  })

  it('cut off anywhere within the last one: the others are there, unless a later log was used', () => {
    for (let size = BEGINNING.length + 1; size < LOG.length; size++) {
      expect(read(LOG.subarray(0, size))).toEqual(GROUPS.slice(0, 2))
      expect(read(LOG.subarray(0, size), false)).toBe(
        `it differs from what was written, from byte ${BEGINNING.length} on`,
      )
    }
  })

  it('a log that was never used: has none, however much of it was written', () => {
    const empty = frame([])
    for (let size = 0; size <= empty.length; size++) expect(read(empty.subarray(0, size), false)).toEqual([])
    expect(read(Buffer.alloc(empty.length))).toEqual([])
  })

  it.each<[string, (last: Buffer) => Buffer]>([
    ['zeros from some sector on', (last) => last.fill(0, 300)],
    ['a sector of zeros', (last) => last.fill(0, 0, 512)],
    ['nothing but zeros, as space set aside', (last) => last.fill(0)],
    ['what the disk held before', (last) => last.fill('old', 200)],
    [
      'the frames of an older log',
      (last) => last.fill(Buffer.concat([frame(['z=9'], OLDER), frame(['y'], OLDER)]), 200),
    ],
  ])('a last one that has %s: is left out', (_, change) => {
    expect(read(Buffer.concat([BEGINNING, change(Buffer.from(LAST))]))).toEqual(GROUPS.slice(0, 2))
  })

  it('a byte that has changed since, anywhere but in the size of the last one: is refused', () => {
    for (let at = 0; at < LOG.length; at++) {
      const rotten = Buffer.from(LOG)
      rotten[at] = (rotten[at] as number) ^ (1 << (at % 8))
      const sizeAt = at - BEGINNING.length - 4 - MARK_BYTES
      if (sizeAt >= 0 && sizeAt < 4) expect(read(rotten)).toEqual(GROUPS.slice(0, 2))
      else expect(read(rotten)).toMatch(/^it differs from what was written, from byte \d+ on$/)
    }
  })

  it.each([0, 0xa5])(
    'a large last one, of which any run of sectors has the byte %i from before: is left out',
    (before) => {
      const log = Buffer.concat([BEGINNING, frame(['big='.padEnd(200_000, 'x')]), Buffer.alloc(4_096)])
      for (let from = 1; from < 48; from++) {
        for (let to = from + 1; to < 49; to++) {
          expect(
            [...framesOf(Buffer.from(log).fill(before, from * 4_096, to * 4_096), true)],
            `${from} to ${to}`,
          ).toHaveLength(2)
        }
      }
    },
  )

  it('damage before a last one that is torn: is refused', () => {
    const damaged = Buffer.from(LOG)
      .fill(1, BEGINNING.length - 6, BEGINNING.length)
      .fill(0, 512)
    expect(read(damaged)).toMatch(/^it differs from what was written/)
  })

  it('room for more behind the last one: does not matter, whatever log it is', () => {
    const filled = Buffer.concat([LOG, Buffer.alloc(5000)])
    for (const isLast of [true, false]) expect(read(filled, isLast)).toEqual(GROUPS)
    expect(read(Buffer.concat([filled, Buffer.of(1)]), false)).toMatch(/differs/)
  })

  it('a hole before the last one: is refused', () => {
    const holed = Buffer.from(LOG).fill(0, frame([]).length, BEGINNING.length)
    expect(read(holed)).toBe(`it differs from what was written, from byte ${frame([]).length} on`)
  })
})
