/** A virus scanner has a file open, so that renaming or deleting it fails for a moment. */
import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { open } from '../../../src/index.ts'
import { erase, setAside } from '../../../src/runtime/storage/disk/set-aside.ts'
import { replaceFile } from '../../../src/runtime/system/replace-file.ts'
import { newDirectory } from '../runtime/storage/level-directories.ts'

vi.mock('node:fs/promises', { spy: true })

afterEach(() => void vi.resetAllMocks())

const failure = (code: string): Error => Object.assign(new Error(code), { code })
const logger = { info() {}, warn() {}, error() {} }

test.for(['EPERM', 'EBUSY', 'EACCES'])('two renames fail with %s: open() succeeds', async (code) => {
  vi.mocked(rename).mockRejectedValueOnce(failure(code)).mockRejectedValueOnce(failure(code))
  const dataDir = await newDirectory()
  await (await open({ dataDir, logger })).close()
  expect(existsSync(path.join(dataDir, 'place.json'))).toBe(true)
})

test('a directory is busy: it is set aside and erased all the same', async () => {
  vi.mocked(rename).mockRejectedValueOnce(failure('EPERM'))
  const aside = await setAside(await newDirectory())
  vi.mocked(rm).mockRejectedValueOnce(failure('EBUSY'))
  await erase(aside)
  expect(existsSync(aside)).toBe(false)
})

test.for([
  ['EPERM', 9],
  ['EIO', 1],
] as const)('every rename fails with %s: that is the error, after %d attempts', async ([code, attempts]) => {
  vi.mocked(rename).mockRejectedValue(failure(code))
  await expect(replaceFile(path.join(await newDirectory(), 'file'), 'text')).rejects.toMatchObject({ code })
  expect(rename).toHaveBeenCalledTimes(attempts)
})
