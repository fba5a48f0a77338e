/**
 * Every example runs as a user takes it along: copied into an empty project that has the package and nothing else.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { sharedCli } from '../../support/built-cli.ts'

const EXAMPLES = fileURLToPath(new URL('../../../examples/', import.meta.url))
/** Runs until it is stopped, and has a test of its own. */
const SERVER = 'http-server'
/** Has tests instead of a program. test/real/pack.ts runs them in Vitest and Jest as well. */
const TESTED = 'tested-service'

const names = readdirSync(EXAMPLES, { withFileTypes: true })
  .filter((entry) => entry.isDirectory() && existsSync(path.join(EXAMPLES, entry.name, 'main.mjs')))
  .map(({ name }) => name)

let project: string
/** Also those of a test that ended before its program. */
const running = new Set<ChildProcess>()

beforeAll(() => {
  project = mkdtempSync(path.join(tmpdir(), 'quorate-examples-'))
  // What npm init writes: modules are CommonJS unless their names say otherwise.
  writeFileSync(path.join(project, 'package.json'), '{ "type": "commonjs" }')
  mkdirSync(path.join(project, 'node_modules'))
  symlinkSync(path.resolve(sharedCli(), '..', '..', '..'), path.join(project, 'node_modules', 'quorate'), 'junction')
  for (const name of [...names, TESTED])
    cpSync(path.join(EXAMPLES, name), path.join(project, name), { recursive: true })
})

afterAll(() => {
  for (const child of running) child.kill('SIGKILL')
  rmSync(project, { recursive: true, force: true })
})

interface Program {
  readonly child: ChildProcess
  /** What it has printed so far. */
  readonly said: () => string
  readonly ended: Promise<{ readonly code: number | null; readonly failed: string }>
}

function start(name: string, file = 'main.mjs'): Program {
  const child = spawn(process.execPath, [path.join(name, file)], {
    cwd: project,
    env: { ...process.env, PORT: '0' },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  running.add(child)
  child.once('close', () => running.delete(child))
  let said = ''
  let failed = ''
  child.stdout.on('data', (chunk: Buffer) => (said += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (failed += chunk.toString()))
  const ended = once(child, 'close').then(([code]) => ({ code: code as number | null, failed }))
  return { child, said: () => said, ended }
}

test.for(names.filter((name) => name !== SERVER))('example: %s tells its story and checks it', async (name) => {
  const { said, ended } = start(name)
  const { code, failed } = await ended
  expect({ code, failed }, said()).toEqual({ code: 0, failed: '' })
  const lines = said().trim().split('\n')
  expect(lines.length).toBeGreaterThan(3)
  expect(lines.at(-1)).toMatch(/^checked: /)
})

test('example: http-server stays up, refuses writes without a majority, and ends when it is told to', async () => {
  const { child, said, ended } = start(SERVER)
  while (!said().includes('is ready')) {
    expect(child.exitCode, 'it ended before it was ready').toBe(null)
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
  const [url = ''] = /http:\S+/.exec(said()) ?? []
  const ask = async (route: string, body?: unknown): Promise<[status: number, body: Record<string, unknown>]> => {
    const sent =
      body === undefined ? {} : { method: 'POST', body: typeof body === 'string' ? body : JSON.stringify(body) }
    const response = await fetch(`${url}${route}`, sent)
    return [response.status, (await response.json()) as Record<string, unknown>]
  }
  const reached = async (count: number): Promise<void> => {
    while ((await ask('/status'))[1]['reached'] !== count) await new Promise((resolve) => setTimeout(resolve, 20))
  }
  try {
    expect(await ask('/write', { key: 'balance', value: 100 })).toEqual([200, { key: 'balance', value: 100 }])
    expect((await ask('/write', 'not json'))[0]).toBe(400)
    expect((await ask('/read?key=nothing'))[0]).toBe(404)
    await ask('/admin/simulate-partition', { active: true })
    await reached(1)
    let refused: Awaited<ReturnType<typeof ask>>
    do {
      refused = await ask('/write', { key: 'balance', value: 0 })
      expect(refused).toMatchObject([503, { status: { hasQuorum: false } }])
      // The other replicas are late by now, and still asked until they count as unreachable.
    } while (refused[1]['code'] === 'QUORATE_TIMEOUT')
    expect(refused[1]['code']).toBe('QUORATE_UNAVAILABLE')
    await ask('/admin/simulate-partition', { active: false })
    await reached(3)
    expect(await ask('/read?key=balance')).toEqual([200, { key: 'balance', value: 100, revision: 1 }])
  } finally {
    child.kill('SIGTERM')
  }
  expect(await ended).toEqual({ code: 0, failed: '' })
})

test('example: tested-service finds both faults, and passes when they are mended', async () => {
  const { said, ended } = start(TESTED, 'node.test.cjs')
  expect(await ended, said()).toEqual({ code: 0, failed: '' })
  expect(said()).toMatch(/has joined[^]*QUORATE_SEED=[^]*was sold to[^]*#\d+ .* for [^]*QUORATE_SEED=[^]*pass 4\n/)
})

test('examples: those that there should be are there', () => {
  const expected = [
    'billing',
    'cart',
    'config-service',
    'embed',
    'geo',
    'nightly-job',
    'primary-failover',
    'scheduled-job',
    SERVER,
  ]
  expect(names).toEqual(expect.arrayContaining(expected))
})
