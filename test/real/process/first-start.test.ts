/** All processes of a fleet stop, one disk is replaced, and the process with the empty disk starts first. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { minuteAt } from '../../../src/api/discovery/first-start.ts'
import { connect } from '../../../src/index.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { quorate } from '../../support/cli.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'

const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at}`)

interface Pod {
  readonly child: ChildProcess
  readonly output: () => string
}

test('an empty process runs before the two with data, and its operator sets the time that it offers: all keys are served', async () => {
  const discover = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-first-start-'))
  const start = (at: number, firstStart: string): Pod => {
    const where = ['--listen', new URL(discover[at] as string).host, '--data', path.join(folder, `${at}`)]
    const words = [
      sharedCli(),
      'serve',
      ...where,
      ...discover.flatMap((url) => ['--discover', url]),
      '--first-start',
      firstStart,
    ]
    const child = spawn(process.execPath, words)
    onTestFinished(() => void child.kill('SIGKILL'))
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
    return { child, output: () => output }
  }
  const allServe = async (pods: readonly Pod[]): Promise<Awaited<ReturnType<typeof connect>>> => {
    // A client gives up on addresses at which nothing listens, and a process prints nothing before it listens.
    await until(() => pods.every(({ output }) => output() !== ''))
    const client = await connect({ discover })
    onTestFinished(() => client.close())
    await until(
      () =>
        client.members().filter(({ state, joins, spare }) => state === 'reachable' && !joins && !spare).length === 3,
    )
    return client
  }

  const evening = [0, 1, 2].map((at) => start(at, minuteAt(Date.now())))
  const writer = await allServe(evening)
  await writer.map('carts').setMany(KEYS.map((key) => [key, 1] as const))
  await writer.close()
  for (const { child } of evening) child.kill('SIGKILL')
  await Promise.all(evening.map(({ child }) => once(child, 'exit')))
  rmSync(path.join(folder, '2'), { recursive: true })

  const empty = start(2, '2001-01-31T14:05Z')
  await until(() => empty.output().includes('creates none'))
  const [, offered = ''] = /set QUORATE_FIRST_START=(\S+Z)/.exec(empty.output()) ?? []
  for (const where of ['--discover', '--replica']) {
    const { stderr } = await quorate(['status', where, discover[2] as string, '--timeout', '2000'])
    expect(stderr.replaceAll(/\s+/g, ' ')).toContain(`set QUORATE_FIRST_START=${offered}`)
  }
  empty.child.kill('SIGKILL')
  await once(empty.child, 'exit')
  const again = start(2, offered)
  await until(() => again.output().includes('1 of 3 processes are there'))
  const withData = [0, 1].map((at) => start(at, offered))
  const reader = await allServe(withData)
  expect(await Promise.all(KEYS.map((key) => reader.map('carts').get(key)))).toEqual(KEYS.map(() => 1))
  expect(withData.map(({ child }) => child.exitCode)).toEqual([null, null])
})
