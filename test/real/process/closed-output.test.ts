/** Processes whose stdout and stderr have lost their reader. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { freePlace } from '../../support/cli.ts'
import { until } from '../../support/patience.ts'
import { moduleFile, sharedCli } from '../../support/built-cli.ts'

function unread(args: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, args)
  child.stdout.destroy()
  child.stderr.destroy()
  onTestFinished(() => void child.kill('SIGKILL'))
  return child
}

/** A port that is taken proves nothing, since `quorate start` binds each port for a moment before it starts the replicas. */
function answers(address: string): Promise<boolean> {
  return fetch(`http://${address}`, { method: 'HEAD' }).then(
    () => true,
    () => false,
  )
}

const importOf = (file: string): string => `await import('${pathToFileURL(moduleFile(file)).href}')`

test.for([
  'toStderr(line)',
  'emitWarning(line)',
  'log(console, "info", line)',
  'log({ warn() { throw new Error("full") } }, "warn", line)',
  'log({ async warn() { throw new Error("full") } }, "warn", line)',
])('%s: ends no process, and leaves no listener on its streams', async (call) => {
  const program = `
    const { toStderr, emitWarning } = ${importOf('runtime/system/log-output.js')}
    const { log } = ${importOf('runtime/telemetry/log.js')}
    for (const line of 'abcd') await new Promise((resolve) => (${call}, setImmediate(resolve)))
    process.exitCode = 40 + process.stdout.listenerCount('error') + process.stderr.listenerCount('error')`
  expect(await once(unread(['--input-type=module', '-e', program]), 'exit')).toEqual([40, null])
})

test.for(['serve', 'start'])('quorate %s: goes on serving, while an export and a watcher end', async (command) => {
  const place = await freePlace()
  onTestFinished(place.remove)
  const address = `127.0.0.1:${place.port + 1}`
  const args = command === 'serve' ? ['--id', 'a', '--listen', address, '--memory'] : ['--replicas', '1', ...place.args]
  const server = unread([sharedCli(), command, ...args])
  await until(() => answers(address))
  await using client = await connect({ replicas: { a: `ws://${address}` } })
  await client.map('notes').set('k', 1)
  for (const reader of [
    ['export', 'notes', '-'],
    ['watch', 'notes'],
  ])
    expect(await once(unread([sharedCli(), ...reader, '--replica', `a=ws://${address}`]), 'exit')).toEqual([0, null])
  expect(server.exitCode).toBeNull()
  server.kill()
  expect(await once(server, 'exit')).toEqual([0, null])
})
