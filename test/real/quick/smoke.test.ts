/** Real processes, disks, HTTP and the command line, once each. `npm run test:real` tries them in depth. */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePlace, quorate, Started } from '../../support/cli.ts'
import { ask, put } from '../../support/http.ts'
import { Retries } from '../../support/retries.ts'

test('quorate start: what HTTP wrote is read, exported and imported by the command line after all replicas were killed', async () => {
  const place = await freePlace()
  onTestFinished(place.remove)
  const first = new Started(place.args)
  onTestFinished(async () => void (await first.stop('SIGTERM')))
  await first.event('started')
  const url = `http://127.0.0.1:${place.port}/map/carts/alice`
  // A busy machine can stall a process. Calls then fail with a status that says so.
  const retries = new Retries(10, ({ message }) => /QUORATE_(UNAVAILABLE|TIMEOUT)/.test(message))
  await retries.of(async () => {
    const { status, text } = await put(url, ['milk'])
    if (status !== 200) throw new Error(text)
  })
  for (const pid of [first.pid, ...first.pids.values()]) process.kill(pid, 'SIGKILL')
  await first.ended

  const second = new Started(place.args)
  onTestFinished(async () => void (await second.stop('SIGTERM')))
  await second.event('started')
  const replicas = ['a', 'b', 'c'].flatMap((id, at) => ['--replica', `${id}=ws://127.0.0.1:${place.port + 1 + at}`])
  const run = (...args: readonly string[]): Promise<string> =>
    retries.of(async () => {
      const { code, stdout, stderr } = await quorate([...args, ...replicas])
      if (code !== 0) throw new Error(stderr)
      return stdout
    })
  const file = path.join(place.data, '..', 'carts.jsonl')
  await run('export', 'carts', file)
  await run('import', 'copies', file)
  expect(await run('get', 'copies', 'alice')).toBe('["milk"]\n')
  expect((await ask(`http://127.0.0.1:${place.port}/`, { headers: { accept: 'text/html' } })).text).toContain('<html')
  expect((await second.stop('SIGTERM')).stderr).not.toContain('Error')
})

test('quorate --version: is that of the package, and of the newest entry in the changelog', async () => {
  const [, newest] =
    /^## \[(.+?)\]/m.exec(readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8')) ?? []
  expect((await quorate(['--version'])).stdout).toBe(`${newest}\n`)
})
