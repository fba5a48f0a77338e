/**
 * The files of `examples/deploy`, without the engines that read them: processes with their command lines, each with an address
 * of its own, and the probes and signals that the files ask for.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../../support/patience.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { composeCommand, needs } from '../../support/machine.ts'

const FILES = fileURLToPath(new URL('../../../examples/deploy/', import.meta.url))
/** So that nobody waits for what takes ten seconds in production. */
const QUICK = ['--heartbeat-ms', '200', '--timeout-ms', '400', '--lease-ms-max', '500']

const SECRET = 'a secret of this test'
const headers = { authorization: `Bearer ${SECRET}` }

const main = sharedCli()
const running = new Set<ChildProcess>()
let folder: string

/** Loaded ahead of a program: makes one name resolve to the addresses in a file, as the name server of a platform does. */
const NAME_SERVER = `
import { readFileSync } from 'node:fs'
import promises from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
const { lookup } = promises
promises.lookup = async (name, options) => {
  if (name !== 'quorate') return lookup(name, options)
  return readFileSync(process.env.NAMES, 'utf8').split(' ').map((address) => ({ address, family: 4 }))
}
syncBuiltinESMExports()
`

beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-deploy-'))
  writeFileSync(path.join(folder, 'names.mjs'), NAME_SERVER)
})

afterAll(() => {
  for (const child of running) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
})

interface Unit {
  readonly host: string
  /** Its HTTP side. */
  readonly url: string
  readonly child: ChildProcess
  readonly said: () => string
  readonly ended: Promise<number | null>
}

const textOf = (name: string): string => readFileSync(path.join(FILES, name), 'utf8')
const wordsIn = (text: string | undefined): readonly string[] => (text ?? '').trim().split(/\s+/)

/** What follows `quorate serve` in each file. */
const COMMANDS = {
  // A pod joins the others here, which have a size, and would find every loopback address its own.
  pod: [...textOf('kubernetes.yaml').matchAll(/^ +- (--\S+)$/gm)]
    .map(([, word = '']) => word)
    .concat('--size=3', '--listen=0.0.0.0:7101'),
  container: wordsIn(/command: >-\n(.*)\n/.exec(textOf('compose.yaml'))?.[1]),
  machine: wordsIn(/^ExecStart=\S+ serve (.*)$/m.exec(textOf('quorate.service'))?.[1]),
}

/** Where units run, each with an address of its own and all with the same ports, and the name server that they ask. */
class Site {
  readonly #links: number
  readonly #http: number
  readonly #hosts = new Set<string>()

  constructor([links = 0, http = 0]: readonly number[]) {
    this.#links = links
    this.#http = http
  }

  start(kind: keyof typeof COMMANDS, at: number, ...more: readonly string[]): Unit {
    const host = `127.7.1.${at}`
    this.#hosts.add(host)
    this.#tellNames()
    const words = COMMANDS[kind].map((word) => {
      return word
        .replaceAll('7101', String(this.#links))
        .replace(/^(--http=)?(?:0\.0\.0\.0:)?7201$/, `$1${host}:${this.#http}`)
        .replaceAll('0.0.0.0', host)
        .replaceAll('10.0.0.', '127.7.1.')
        .replace(/^--data=\/data$/, `--data=${path.join(folder, host)}`)
        .replace(/^\/(?:data|var\/lib\/quorate)$/, path.join(folder, kind))
    })
    const env = {
      ...process.env,
      QUORATE_SECRET: SECRET,
      QUORATE_FIRST_START: new Date().toISOString(),
      NAMES: namesFile(),
    }
    const child = spawn(
      process.execPath,
      ['--import', path.join(folder, 'names.mjs'), main, 'serve', ...words, ...QUICK, ...more],
      { env },
    )
    running.add(child)
    let said = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (said += chunk.toString()))
    const ended = new Promise<number | null>((resolve) => child.once('exit', resolve))
    void ended.then(() => running.delete(child))
    return { host, url: `http://${host}:${this.#http}`, child, said: () => said, ended }
  }

  /** SIGTERM, as all of them send first. */
  async stop({ host, child, ended, said }: Unit): Promise<void> {
    child.kill('SIGTERM')
    const code = await ended
    if (code !== 0) throw new Error(`it ended with ${code}: ${said()}`)
    this.#hosts.delete(host)
    this.#tellNames()
  }

  #tellNames(): void {
    writeFileSync(namesFile(), [...this.#hosts].join(' '))
  }
}

const namesFile = (): string => path.join(folder, 'names')

/** The probe of `kubernetes.yaml` and `compose.yaml`. */
async function isReady({ url, child, said }: Unit): Promise<boolean> {
  if (child.exitCode !== null) throw new Error(`it ended: ${said()}`)
  return fetch(`${url}/ready`).then(
    ({ ok }) => ok,
    () => false,
  )
}

async function ready(...units: readonly Unit[]): Promise<void> {
  for (const unit of units) {
    await until(() => isReady(unit)).catch((cause: unknown) => {
      throw new Error(units.map(({ host, said }) => `${host}:\n${said()}`).join('\n'), { cause })
    })
  }
}

/** Which replica a unit is. */
async function idOf({ url }: Unit): Promise<string> {
  return ((await (await fetch(`${url}/status`, { headers })).json()) as { readonly id: string }).id
}

test('a pod, a container and a machine: find each other, and are replaced and restarted without a loss', async () => {
  for (const file of ['kubernetes.yaml', 'compose.yaml'])
    expect(textOf(file)).toMatch(/path: \/ready, port: 7201|7201\/ready/)
  const site = new Site(await freePorts(2))
  // All addresses of the list are this machine's here, and the first one is taken.
  const machine = site.start('machine', 1)
  // Its time is over before anybody can take its keys.
  const pod = site.start('pod', 4, '--others-ms', '1')
  const container = site.start('container', 5)
  await ready(pod, container, machine)
  const written = await fetch(`${pod.url}/map/stock/apples?mode=cp&timeoutMs=60000`, {
    method: 'PUT',
    body: '7',
    headers,
  })
  expect(written.status, [await written.text(), pod.said(), container.said(), machine.said()].join('\n')).toBe(200)
  for (const { url } of [pod, container, machine]) {
    const [read, scrape] = [await fetch(`${url}/map/stock/apples`), await fetch(`${url}/metrics`)]
    expect([read.status, scrape.status, (await scrape.text()).includes('stock')]).toEqual([401, 200, false])
  }
  const id = await idOf(pod)
  const kept = await idOf(container)
  // A pod is replaced by one without data, and a container is made anew with its volume. Both have other addresses.
  await Promise.all([site.stop(pod), site.stop(container)])
  const next = site.start('pod', 6)
  const again = site.start('container', 7)
  await ready(next, again, machine)
  expect([await idOf(next), await idOf(again)]).toEqual([id, kept])
  for (const one of [next, again])
    expect(await (await fetch(`${one.url}/map/stock/apples?timeoutMs=60000`, { headers })).json()).toBe(7)
  // A rolling update: one more is ready beside the others, and has the keys and the vote of the one that is stopped.
  const surge = site.start('pod', 8)
  await ready(surge)
  await site.stop(next)
  expect(next.said()).not.toContain('may be lost')
  machine.child.kill('SIGKILL')
  await machine.ended
  const read = await fetch(`${surge.url}/map/stock/apples?timeoutMs=60000`, { headers })
  expect(await read.json(), [next, surge, again, machine].map(({ said }) => said()).join('\n')).toBe(7)
})

test('compose.yaml: is valid, and each replica has a named volume of its own', needs('Docker Compose'), () => {
  const [program = '', ...words] = composeCommand() ?? []
  const env = { ...process.env, QUORATE_SECRET: SECRET, QUORATE_FIRST_START: '2027-01-31' }
  const { stdout } = spawnSync(program, [...words, 'config', '--format', 'json'], { cwd: FILES, env, encoding: 'utf8' })
  const { services } = JSON.parse(stdout) as { services: Record<string, { volumes: { source: string }[] }> }
  expect(new Set(Object.values(services).map(({ volumes }) => volumes[0]?.source))).toEqual(
    new Set(['one', 'two', 'three']),
  )
})

test('quorate.service: systemd knows each setting in its section', needs('systemd-analyze'), () => {
  const file = path.join(folder, 'quorate.service')
  writeFileSync(file, textOf('quorate.service').replace(/^ExecStart=\S+/m, `ExecStart=${process.execPath}`))
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', file], { encoding: 'utf8' })
  expect([status, stderr.split('\n').filter((line) => line.includes('quorate.service'))]).toEqual([0, []])
  expect(textOf('quorate.service')).toMatch(/^StartLimitIntervalSec=0$[^]*^Restart=always$/m)
})

test('quorate.service: a wrong command line ends the restarts, and an unusable directory does not', () => {
  const final = Number(/^RestartPreventExitStatus=(\d+)$/m.exec(textOf('quorate.service'))?.[1])
  const exitOf = (...words: readonly string[]): number | null =>
    spawnSync(process.execPath, [main, 'serve', '--id', 'a', '--listen', '127.0.0.1:0', ...words]).status
  expect([exitOf('--no-such-option'), exitOf('--data', path.join(FILES, 'Dockerfile', 'a'))]).toEqual([final, 1])
})

test.for(['kubernetes.yaml', 'kubernetes-statefulset.yaml'])(
  '%s: requests memory and processor time, and gives the volume to the user of the image',
  (file) => {
    const [, user, group] = /^USER ([1-9]\d*):(\d+)$/m.exec(textOf('Dockerfile')) ?? []
    expect(textOf('Dockerfile')).toContain(`-o ${user} -g ${group} /data`)
    expect(textOf(file)).toContain(`runAsUser: ${user}\n`)
    expect(textOf(file)).toContain(`fsGroup: ${group}\n`)
    expect(textOf(file)).toMatch(/requests: \{ cpu: \w+, memory: \w+ \}/)
  },
)
