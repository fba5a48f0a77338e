/** A folder that cannot be flushed is no error, and a flush that fails is one. */
import { fsync, fsyncSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test, vi } from 'vitest'
import { CommitLogFile } from '../../../src/runtime/storage/disk/commit-log-file.ts'
import { keepName } from '../../../src/runtime/system/sync-name.ts'
import { newDirectory } from '../runtime/storage/level-directories.ts'

vi.mock('node:fs', { spy: true })
vi.mock('node:fs/promises', { spy: true })

test.for([
  ['EIO', 'EIO'],
  ['ENOSPC', 'ENOSPC'],
  ['EINVAL', undefined],
] as const)('a flush of a folder that ends with %s: throws %s', async ([code, thrown]) => {
  const folder = await open(tmpdir(), 'r')
  vi.mocked(fsync).mockImplementationOnce((_, done) => done(Object.assign(new Error(code), { code })))
  vi.mocked(open).mockResolvedValueOnce(folder)
  const found = await keepName(path.join(tmpdir(), 'file')).catch((error: NodeJS.ErrnoException) => error.code)
  expect([found, folder.fd]).toEqual([thrown, -1])
})

test('a new commit log: the event loop does not wait for the flush of its name', async () => {
  const file = await CommitLogFile.create(await newDirectory(), 1)
  await file.close()
  expect(fsyncSync).not.toHaveBeenCalled()
})
