/** Real files in a virtual world. */
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runVirtual } from '../../../../src/tools/virtual/world.ts'

const newFile = (): string => path.join(fs.mkdtempSync(path.join(tmpdir(), 'files-')), 'file')

test('calls that Node.js does not list as active, as in version 26: take no time, also if they fail', async () => {
  const unlisted = vi.spyOn(process, 'getActiveResourcesInfo').mockReturnValue([])
  onTestFinished(() => unlisted.mockRestore())
  const file = newFile()
  await runVirtual({ seed: 1 }, async (world) => {
    setInterval(() => {}, 1)
    await expect(fs.promises.readFile(file)).rejects.toMatchObject({ code: 'ENOENT' })
    await fs.promises.writeFile(file, 'a')
    await promisify(fs.appendFile)(file, Buffer.from('b'))
    await fs.promises.cp(file, `${file}.copy`)
    await expect(promisify(fs.writeFile)(file, 1 as never)).rejects.toMatchObject({ code: 'ERR_INVALID_ARG_TYPE' })
    expect(await promisify(fs.readFile)(`${file}.copy`, 'utf8')).toBe('ab')
    await sleep(5)
    expect(world.elapsedMs).toBe(5)
  })
})

async function* late(): AsyncGenerator<string> {
  yield await sleep(1_000, 'late')
}

test('a file whose data waits for a timer: is written', async () => {
  const file = newFile()
  await runVirtual({ seed: 1 }, () => fs.promises.writeFile(file, late()))
  expect(fs.readFileSync(file, 'utf8')).toBe('late')
})
