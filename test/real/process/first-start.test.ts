/** All processes of a fleet stop, one disk is replaced, and the process with the empty disk starts first. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { PREVIOUS, unpacked } from './released.ts'

const previous = await unpacked(PREVIOUS)
const CURRENT = sharedCli()
const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at}`)

interface Pod {
  readonly child: ChildProcess
  readonly output: () => string
}

test.for([
  ['without firstStart', CURRENT, []],
  [`without firstStart, on ${PREVIOUS}`, previous.main, []],
  ['after the day of firstStart', CURRENT, ['--first-start', '2001-01-31']],
] as const)('an empty process runs before the two with data, %s: all keys are served', async ([, main, flags]) => {
  const discover = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-first-start-'))
  const start = (at: number, program = CURRENT, more: readonly string[] = []): Pod => {
    const where = ['--listen', new URL(discover[at] as string).host, '--data', path.join(folder, `${at}`)]
    const words = [program, 'serve', ...where, ...discover.flatMap((url) => ['--discover', url]), ...more]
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

  const evening = [0, 1, 2].map((at) => start(at))
  const writer = await allServe(evening)
  await writer.map('carts').setMany(KEYS.map((key) => [key, 1] as const))
  await writer.close()
  for (const { child } of evening) child.kill('SIGKILL')
  await Promise.all(evening.map(({ child }) => once(child, 'exit')))
  rmSync(path.join(folder, '2'), { recursive: true })

  const empty = start(2, main, flags)
  const isGuess = flags.length === 0
  await until(() =>
    empty.output().includes(isGuess ? 'a new cluster without data' : 'may only be created on 2001-01-31'),
  )
  if (isGuess) {
    const early = await connect({ discover })
    await early.map('carts').set('early', 1)
    await early.close()
  }
  const withData = [0, 1].map((at) => start(at, CURRENT, flags))
  if (isGuess) {
    await until(() => empty.child.exitCode !== null)
    start(2, main)
  }
  const reader = await allServe(withData)
  expect(await Promise.all(KEYS.map((key) => reader.map('carts').get(key)))).toEqual(KEYS.map(() => 1))
  expect(withData.map(({ child }) => child.exitCode)).toEqual([null, null])
  expect(readdirSync(path.join(folder, '2')).includes('replica.older-copy-1')).toBe(isGuess)
})
