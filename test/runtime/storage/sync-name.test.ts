/** A folder that cannot be flushed is no error, and a flush that fails is one. */
import { fsyncSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test, vi } from 'vitest'
import { keepName } from '../../../src/runtime/system/sync-name.ts'

vi.mock('node:fs', { spy: true })

test.for([
  ['EIO', 'EIO'],
  ['ENOSPC', 'ENOSPC'],
  ['EINVAL', undefined],
] as const)('a flush of a folder that ends with %s: throws %s', ([code, thrown]) => {
  vi.mocked(fsyncSync).mockImplementationOnce(() => {
    throw Object.assign(new Error(code), { code })
  })
  let found: unknown
  try {
    keepName(path.join(tmpdir(), 'file'))
  } catch (error) {
    found = (error as NodeJS.ErrnoException).code
  }
  expect(found).toBe(thrown)
})
