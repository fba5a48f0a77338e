/** The example service, unchanged, as real processes: alone, as a fleet that grows and shrinks, and as workers that are reloaded. */
import assert from 'node:assert/strict'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { until } from '../../support/patience.ts'
import { compiledFile } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'

/** Within the shared build, where `quorate` is that package. */
const PROGRAM = compiledFile('../service.mjs')
const PRIMARY = `
import cluster from 'node:cluster'
import { once } from 'node:events'
cluster.setupPrimary({ exec: process.argv[2] })
const start = () => once(cluster.fork(), 'listening')
const stop = (worker) => (worker.process.kill('SIGINT'), once(worker, 'exit'))
await Promise.all([start(), start(), start()])
process.on('SIGTERM', () => Promise.all(Object.values(cluster.workers).map(stop)).then(() => process.exit()))
process.on('SIGHUP', async () => {
  for (const worker of Object.values(cluster.workers)) await start().then(() => stop(worker))
  console.log('reloaded')
})
console.log('all listen')
`

const running = new Set<ChildProcess>()
afterEach(() => stop([...running]))

async function stop(children: readonly ChildProcess[], signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  await Promise.all(
    children.filter((child) => running.has(child)).map((child) => (child.kill(signal), once(child, 'close'))),
  )
}

class Service {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'quorate-service-'))
  printed = ''
  #cookie = ''
  #visits = 0

  constructor() {
    cpSync(new URL('../../../examples/service/server.mjs', import.meta.url), PROGRAM)
  }

  async start(
    name: string,
    env: Readonly<Record<string, string>>,
    args = [PROGRAM],
    ready = 'listens at',
  ): Promise<ChildProcess> {
    const cwd = path.join(this.folder, name)
    mkdirSync(cwd, { recursive: true })
    const child = spawn(process.execPath, args, { cwd, env: { ...process.env, REPORT_MS: '1000', ...env } })
    running.add(child.once('close', () => running.delete(child)))
    let own = ''
    const heard = (chunk: Buffer): void => void ((own += chunk.toString()), (this.printed += chunk.toString()))
    child.stdout.on('data', heard)
    child.stderr.on('data', heard)
    await until(() => own.includes(ready) || !running.has(child))
    assert.ok(own.includes(ready), own)
    return child
  }

  /** The session has counted every visit so far, and the process shows the flag. */
  async visit(port: number): Promise<void> {
    const response = await fetch(`http://127.0.0.1:${port}`, { headers: { cookie: this.#cookie, connection: 'close' } })
    this.#cookie ||= response.headers.get('set-cookie')?.split(';')[0] ?? ''
    assert.match(await response.text(), new RegExp(`"visits":${++this.#visits},`))
  }

  async showsBanner({ setAt, seenAt }: { readonly setAt: number; readonly seenAt: number }): Promise<void> {
    const text = `after-${this.#visits}`
    const headers = { connection: 'close' }
    assert.equal((await fetch(`http://127.0.0.1:${setAt}/banner/${text}`, { method: 'PUT', headers })).status, 200)
    await until(async () => (await (await fetch(`http://127.0.0.1:${seenAt}`, { headers })).text()).includes(text))
  }

  async ranEachReportOnce(): Promise<void> {
    const reports = (): readonly string[] => this.printed.match(/^report for .*/gm) ?? []
    const before = reports().length
    await until(() => reports().length > before)
    assert.deepEqual(reports(), [...new Set(reports())])
  }
}

test(
  'alone, then three processes with that data, eight, and two: nothing is lost or run twice',
  { timeout: 600_000 },
  async () => {
    const service = new Service()
    const ports = await freePorts(16)
    const [http, links] = [ports.slice(0, 8), ports.slice(8)]
    const portOf = (at: number): number => http[at] as number
    const alone = await service.start('0', { PORT: `${portOf(0)}` })
    await service.visit(portOf(0))
    await service.ranEachReportOnce()
    await stop([alone])
    expect(alone.exitCode).toBe(0)
    expect(readFileSync(path.join(service.folder, '0/.quorate/.gitignore'), 'utf8')).toBe('*\n')

    const fleet = {
      QUORATE_DISCOVER: links.map((port) => `ws://127.0.0.1:${port}`).join(),
      QUORATE_SECRET: 'x'.repeat(24),
    }
    const start = (ats: readonly number[]): Promise<ChildProcess[]> =>
      Promise.all(ats.map((at) => service.start(`${at}`, { ...fleet, PORT: `${portOf(at)}` })))
    const children = [...(await start([0])), ...(await start([1, 2]))]
    for (const at of [0, 1, 2]) await service.visit(portOf(at))
    children.push(...(await start([3, 4, 5, 6, 7])))
    for (const port of http) await service.visit(port)
    await service.showsBanner({ setAt: portOf(0), seenAt: portOf(7) })
    await stop(children.slice(0, 6))
    for (const at of [6, 7]) await service.visit(portOf(at))
    await service.showsBanner({ setAt: portOf(6), seenAt: portOf(7) })
    await service.ranEachReportOnce()
  },
)

test(
  'workers of node:cluster in one folder: share its replica, also after all were replaced',
  { timeout: 300_000 },
  async () => {
    const service = new Service()
    const [port = 0] = await freePorts(1)
    const primary = path.join(service.folder, 'primary.mjs')
    writeFileSync(primary, PRIMARY)
    const child = await service.start('app', { PORT: `${port}` }, [primary, PROGRAM], 'all listen')
    for (let visit = 0; visit < 6; visit++) await service.visit(port)
    child.kill('SIGHUP')
    await until(() => service.printed.includes('reloaded'))
    await service.ranEachReportOnce()
    for (let visit = 0; visit < 6; visit++) await service.visit(port)
    await service.showsBanner({ setAt: port, seenAt: port })
    expect(service.printed).not.toMatch(/error/i)
  },
)
