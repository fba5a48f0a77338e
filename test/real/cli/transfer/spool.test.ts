/** The spool keeps the last copy of each key, in memory and on disk alike. */
import { mkdtempSync, readdirSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import type { KeyCopy } from '../../../../src/api/backup/backup.ts'
import { Spool } from '../../../../src/cli/transfer/spool.ts'
import { compareKeys } from '../../../../src/core/base/key-order.ts'
import { listOf } from '../../../support/clusters.ts'

const copyOf = (key: string, at: number): KeyCopy => ({ key, record: { kind: 'lww', op: 1, at, value: null } })
const KEYS = ['b', 'a', '\u{1f600}', '\uffee', 'ä', 'a/1']

afterEach(() => void vi.unstubAllEnvs())

test.for([Infinity, 500, 0])(
  'with a buffer of %d bytes: lists each key once, in order, and leaves no file',
  async (bytes) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'spool-'))
    vi.stubEnv('TMPDIR', folder)
    const spool = new Spool(bytes)
    for (const at of [1, 2]) for (const key of KEYS) await spool.put([copyOf(key, at)])
    expect((await spool.keysIn({ after: 'a', through: 'b' })).toSorted()).toEqual(['a/1', 'b'])
    expect((await listOf(spool.pages())).flat()).toMatchObject(KEYS.toSorted(compareKeys).map((key) => copyOf(key, 2)))
    const modes = readdirSync(folder).map((name) => statSync(path.join(folder, name)).mode & 0o777)
    expect(modes).toEqual(bytes === Infinity ? [] : [0o700])
    await spool.close()
    expect(readdirSync(folder)).toEqual([])
  },
)

test('a temporary folder that cannot be written: the error names TMPDIR', async () => {
  vi.stubEnv('TMPDIR', path.join(tmpdir(), 'no', 'such', 'folder'))
  await expect(new Spool(0).put([copyOf('a', 1)])).rejects.toMatchObject({
    code: 'QUORATE_STORAGE',
    message: expect.stringContaining('TMPDIR') as string,
  })
})
