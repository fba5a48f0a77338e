/** `npm run test:long`: runs the parts that `.ci/run` leaves out, all or those that are named. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { usage, type Command, type Input } from '../../src/cli/terminal/command.ts'
import { columns, type Output } from '../../src/cli/terminal/output.ts'
import { runScript } from '../support/script.ts'
import { PARTS, type Part } from './parts.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

const command: Command = {
  name: 'test:long',
  call: 'npm run test:long --',
  summary: 'Run the tests that are too long for .ci/run.',
  positionals: [],
  options: { part: { value: 'NAME', multiple: true, help: 'run only this part; all by default' } },
  notes: `On two cores, coverage takes almost half an hour, and each other part up to about 20 minutes.
A red part does not skip the others.

${columns(Object.entries(PARTS).map(([name, { has }]) => [name, has]))}`,
  examples: ['npm run test:long', 'npm run test:long -- --part rows --part previous-release'],
  run: main,
}

interface Result {
  readonly part: string
  readonly passed: boolean
  readonly seconds: number
}

function resultOf(part: string, output: Output): Result {
  const { args, env } = PARTS[part] as Part
  output.remark(`== ${part}`)
  const beganAtMs = performance.now()
  const { status, signal } = spawnSync(process.execPath, args, {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ['ignore', output.json ? 2 : 1, 2],
  })
  if (signal === 'SIGINT') process.kill(process.pid, signal)
  return { part, passed: status === 0, seconds: Math.round((performance.now() - beganAtMs) / 1_000) }
}

async function main(input: Input, output: Output): Promise<void> {
  const named = input.texts('part')
  const unknown = named.find((name) => !Object.hasOwn(PARTS, name))
  if (unknown !== undefined) throw usage(command, `there is no part ${unknown}: use ${Object.keys(PARTS).join(', ')}`)
  const results = (named.length === 0 ? Object.keys(PARTS) : named).map((part) => resultOf(part, output))
  const rows = results.map(({ part, passed, seconds }) => [part, passed ? 'passed' : 'FAILED', `${seconds} s`])
  output.print(results, `\n${columns(rows)}`)
  if (results.some(({ passed }) => !passed)) process.exitCode = 1
}

await runScript(command)
