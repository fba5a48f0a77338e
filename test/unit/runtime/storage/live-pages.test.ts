/** Pages of live keys, where the clock decides at which key one ends. */
import { afterEach, expect, test, vi } from 'vitest'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { KeyspaceRuns } from '../../../../src/runtime/storage/dead-runs.ts'
import { scanLive } from '../../../../src/runtime/storage/live-pages.ts'
import type { ScanRange, StoragePage } from '../../../../src/runtime/storage/storage.ts'

afterEach(() => void vi.restoreAllMocks())

test('a page that runs out of time shortly before a live key: the next scan reads no deleted key again', async () => {
  const records = Array.from({ length: 70 }, (_, at): RecordWrite => {
    const value = at === 69 ? Buffer.from('v') : null
    return { keyspace: 1, key: `k${String(at).padStart(2, '0')}`, record: { kind: 'lww', op: 1, at: 1, value } }
  })
  let read = 0
  vi.spyOn(performance, 'now').mockImplementation(() => (read < 60 ? 0 : 1_000))
  const scan = ({ from = '', limit }: ScanRange): Promise<StoragePage> => {
    const left = records.filter(({ key }) => key >= from)
    read += Math.min(limit, left.length)
    return Promise.resolve({ entries: left.slice(0, limit), done: left.length <= limit })
  }
  const sources = { runs: new KeyspaceRuns(), scan }
  const range = { keyspace: 1, prefix: '', after: '', limit: 1, nowMs: 0, sizeBytesMax: 1_000 }
  expect(await scanLive(range, sources)).toMatchObject({ entries: [], through: 'k62' })
  expect(await scanLive({ ...range, after: 'k62' }, sources)).toMatchObject({ entries: [{ key: 'k69' }] })
  expect(await scanLive(range, sources)).toMatchObject({ entries: [{ key: 'k69' }] })
  expect(read).toBe(71)
})
