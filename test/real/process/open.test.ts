/** `open()` with real folders, variables and signals. */
import { spawn } from 'node:child_process'
import { once as onceEmitted } from 'node:events'
import { cpSync, mkdtempSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { once } from '../../../src/adapters/schedule.ts'
import { REPLICA_SETTINGS } from '../../../src/api/service/replica-settings.ts'
import { variableOf } from '../../../src/api/service/settings.ts'
import {
  open,
  openNode,
  QuorateError,
  startLocalCluster,
  type MapOptions,
  type OpenOptions,
  type Store,
} from '../../../src/index.ts'
import type * as Library from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { compiledFile, sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { checkFolder } from '../../../src/api/node/default-folder.ts'

const secret = 'x'.repeat(24)
const newFolder = (): string => mkdtempSync(path.join(tmpdir(), 'quorate-open-'))

const VARIABLES = [...Object.keys(REPLICA_SETTINGS), 'secret', 'other-secret', 'replicas', 'discovery']
const EMPTY = Object.fromEntries(VARIABLES.map((name) => [variableOf(name), '']))

afterEach(() => void vi.unstubAllEnvs())

async function opened(options: OpenOptions): Promise<Store> {
  const store = await open(options)
  onTestFinished(() => store.close())
  return store
}

/** Starts a process, and waits until it has printed this. */
async function started(args: readonly string[], ready: string, env: Readonly<Record<string, string>> = {}) {
  const child = spawn(process.execPath, args, { env: { ...process.env, ...env } })
  const closed = onceEmitted(child, 'close')
  onTestFinished(async () => void (child.kill('SIGKILL'), await closed))
  let printed = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (printed += chunk.toString()))
  await until(() => printed.includes(ready) || child.exitCode !== null)
  expect(printed).toContain(ready)
  return { child, closed, printed: () => printed }
}

function program(dataDir: string, rest: string): readonly string[] {
  const head = `const { open } = await import('${pathToFileURL(compiledFile('index.js')).href}')`
  return ['--input-type=module', '-e', `${head}; const store = await open(${JSON.stringify({ dataDir })}); ${rest}`]
}

describe('alone', () => {
  test('opened again after a close: has the data', async () => {
    const dataDir = path.join(newFolder(), 'made', 'on-demand')
    const first = await open({ dataDir })
    await first.map('carts').set('alice', ['milk'])
    const closing = first.close()
    const second = await opened({ dataDir })
    await closing
    expect(second).not.toBe(first)
    expect(await second.map('carts').get('alice')).toEqual(['milk'])
  })

  test('a server without discover: is left alone, and needs no secret', async () => {
    const server = createServer()
    await opened({ dataDir: newFolder(), server })
    expect(server.listenerCount('upgrade')).toBe(0)
  })

  test('SIGTERM: hands a lock on, so that the next process has it at once', async () => {
    const dataDir = newFolder()
    const holding = `store.withLock('job', () => new Promise(() => console.log('holds')), { leaseMs: 60_000 }).catch(() => {})`
    const { child, closed } = await started(program(dataDir, holding), 'holds')
    child.kill('SIGTERM')
    expect(await closed).toEqual([null, 'SIGTERM'])
    expect(await (await opened({ dataDir })).withLock('job', () => 'mine', { timeoutMs: 20_000 })).toBe('mine')
  })

  test('SIGTERM beside a listener that only acts alone, as that of signal-exit: closes the store first', async () => {
    const bystander = `globalThis[Symbol.for('signal-exit emitter')] = { count: 1 }
      process.on('SIGTERM', () => process.listenerCount('SIGTERM') === 1 && process.exit(9))
      process.on('exit', () => console.log(store.health().obstacles[0]?.code)); console.log('up!')`
    const { child, closed, printed } = await started(program(newFolder(), bystander), 'up!')
    child.kill('SIGTERM')
    expect(await closed).toEqual([143, null])
    expect(printed()).toMatch(/closing\n$/)
  })

  test('SIGTERM for which the program listens: leaves the store open until it closes it', async () => {
    const last = `await new Promise((go) => setTimeout(go, 200)); await store.map('m').set('k', 1); await store.close()`
    const { child, closed } = await started(
      program(newFolder(), `process.once('SIGTERM', async () => { ${last} }); console.log('up!')`),
      'up!',
    )
    child.kill('SIGTERM')
    expect(await closed).toEqual([0, null])
  })

  test.for(['SIGINT', 'SIGHUP', 'SIGUSR2'] as const)(
    '%s that is passed on as well: closes the store',
    async (signal) => {
      const slowly = `const { close } = store
      store.close = async () => {
        process.kill(process.pid, '${signal}')
        await new Promise((go) => setTimeout(go, 100)).then(close)
        console.log('closed')
      }
      console.log('up!')`
      const { child, closed, printed } = await started(program(newFolder(), slowly), 'up!')
      child.kill(signal)
      expect([await closed, printed()]).toEqual([[null, signal], expect.stringContaining('closed')])
    },
  )

  test('SIGTERM twice at once, for a listener of process.once: lets that close the store', async () => {
    const own = `process.once('SIGTERM', () => (asLauncher(), setTimeout(store.close, 200))); console.log('up!')`
    const launcher = `const { execSync } = await import('node:child_process')
      const asLauncher = () => execSync('kill ' + process.pid)`
    const { child, closed } = await started(program(newFolder(), `${launcher}; ${own}`), 'up!')
    child.kill('SIGTERM')
    expect(await closed).toEqual([0, null])
  })

  test('SIGTERM that a listener raises again: closes the store, and ends the process without a warning', async () => {
    const own = `process.once('SIGTERM', () => setImmediate(() => process.kill(process.pid, 'SIGTERM'))); console.log('up!')`
    const { child, closed, printed } = await started(program(newFolder(), own), 'up!')
    child.kill('SIGTERM')
    expect([await closed, printed()]).toEqual([[null, 'SIGTERM'], expect.not.stringContaining('still open')])
  })

  test('listeners that end nothing: keep the store open, and after SIGTERM the process says so', async () => {
    const agent = `for (const name of ['SIGHUP', 'SIGTERM']) process.on(name, () => {}); console.log('up!')`
    const { child, printed } = await started(program(newFolder(), agent), 'up!')
    for (const signal of ['SIGHUP', 'SIGTERM'] as const) child.kill(signal)
    await until(() => printed().includes('still open'))
    expect(printed()).toMatch(/still open, because other code listens for SIGTERM/)
  })

  test('a second process in the folder: is a client, and runs the replica when the first is killed', async () => {
    const dataDir = newFolder()
    const { child, closed } = await started(
      program(dataDir, `await store.map('m').set('k', 1); console.log('up!')`),
      'up!',
    )
    const store = await opened({ dataDir, timeoutMs: 60_000, logger: { info() {}, warn() {}, error() {} } })
    expect(store.status().role).toBe('client')
    child.kill('SIGKILL')
    await closed
    await until(() => store.status().replicas['a']?.state === 'reachable')
    expect(await store.map('m').update('k', (before) => Number(before) + 1)).toBe(2)
  })
})

test.for<MapOptions<number>>([{}, { conflicts: 'lww', level: 'one' }, { mode: 'cp' }, { mode: 'cp', leader: true }])(
  'the process with the replica is told to stop: calls of the others with %j go on, and none fails',
  async (options) => {
    const dataDir = newFolder()
    const { child, closed } = await started(program(dataDir, `console.log('up!')`), 'up!')
    const map = (await opened({ dataDir, timeoutMs: 60_000 })).map<number>('m', options)
    let [rounds, last] = [0, Infinity]
    const calling = Array.from({ length: 8 }, async (_, key) => {
      for (let value = 0; rounds < last; value++, rounds++) {
        await (key % 2 === 0 ? map.set(`${key}`, value) : map.update(`${key}`, (count = -1) => count + 1))
        expect(await map.get(`${key}`)).toBe(value)
      }
    })
    const stopping = async (): Promise<void> => {
      await until(() => rounds > 50)
      child.kill('SIGTERM')
      await closed
      last = rounds + 50
    }
    await Promise.all([...calling, stopping()])
  },
)

describe('hot reload', () => {
  test('open() again, also by another copy of the package: gives the running store, whose errors that copy knows', async () => {
    const copy = mkdtempSync(compiledFile('../copy-'))
    cpSync(compiledFile('.'), copy, { recursive: true })
    const other = (await import(pathToFileURL(path.join(copy, 'index.js')).href)) as typeof Library
    const dataDir = newFolder()
    const [store, same] = await Promise.all([opened({ dataDir }), open({ dataDir, onFatal: () => {} })])
    expect(same).toBe(store)
    expect(await other.open({ dataDir })).toBe(store)
    expect(other.QuorateError).not.toBe(QuorateError)
    await expect(store.map('m').set('k', undefined)).rejects.toBeInstanceOf(other.QuorateError)
  })

  test('a job of the same name: replaces the earlier one', async () => {
    const store = await opened({ dataDir: newFolder() })
    const runs: string[] = []
    for (const version of ['old', 'new']) once(store, 'job', { every: 1_000 }, () => runs.push(version))
    await until(() => runs.length >= 3)
    expect(new Set(runs)).toEqual(new Set(['new']))
  })
})

describe('with others', () => {
  test('two at servers of the application: are one fleet', async () => {
    const ports = await freePorts(2)
    const servers: Server[] = ports.map((port) => createServer().listen(port, '127.0.0.1'))
    onTestFinished(() => servers.forEach((server) => server.close()))
    vi.stubEnv('QUORATE_DISCOVER', ports.map((port) => `ws://127.0.0.1:${port}`).join(', '))
    vi.stubEnv('QUORATE_SECRET', secret)
    const [one, other] = await Promise.all(servers.map((server) => opened({ server, dataDir: newFolder() })))
    await one?.map('m').set('k', 1)
    expect(await other?.map('m').get('k')).toBe(1)
    await Promise.all([one?.close(), other?.close()])
  })

  test('QUORATE_REPLICAS: makes it a client', async () => {
    await using cluster = await startLocalCluster()
    await cluster.store.map('m').set('k', 1)
    vi.stubEnv('QUORATE_REPLICAS', cluster.urls['b'])
    expect(await (await opened({})).map('m').get('k')).toBe(1)
  })

  test.for([
    [
      { QUORATE_ID: 'a', QUORATE_PEER: 'b=ws://127.0.0.1:1', QUORATE_REPLICAS: 'ws://127.0.0.1:1' },
      'REPLICAS is not used',
    ],
    [{ QUORATE_ID: 'a', QUORATE_REPLICAS: 'a=ws://127.0.0.1:1' }, 'REPLICAS is not used'],
    [{ QUORATE_DATA_DIR: 'data' }, 'DATA_DIR is unknown'],
  ] as const)('%o beside the options of a replica: is only warned of', async ([env, warning]) => {
    const logger = { info() {}, warn: vi.fn<(line: string) => void>(), error() {} }
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
    expect((await opened({ dataDir: newFolder(), listen: { port: 0 }, logger })).status().role).toBe('node')
    expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining(warning))
  })

  test('options that name a cluster: win over the variables, with a warning that names those', async () => {
    await using cluster = await startLocalCluster()
    const logger = { info() {}, warn: vi.fn<(line: string) => void>(), error() {} }
    vi.stubEnv('QUORATE_DISCOVER', 'localhost:7101')
    vi.stubEnv('QUORATE_DATA', newFolder())
    expect((await opened({ replicas: cluster.urls, logger })).status().role).toBe('client')
    expect((await opened({ id: 'x', peers: {}, logger })).id).toBe('x')
    expect(logger.warn.mock.calls.map(([line]) => /QUORATE_.* not used/.exec(line)?.[0]).filter(Boolean)).toEqual([
      'QUORATE_DISCOVER, QUORATE_DATA are not used',
      'QUORATE_DISCOVER is not used',
    ])
  })

  test('quorate serve: starts with empty variables, and warns of those that its flags override', async () => {
    const [port] = await freePorts(1)
    const env = { ...EMPTY, QUORATE_DISCOVER: 'localhost:7101', QUORATE_REPLICAS: 'ws://127.0.0.1:7101' }
    const { printed } = await started(
      [sharedCli(), 'serve', '--memory', '--id', 'a', '--listen', `${port}`],
      'serves',
      env,
    )
    await until(() => printed().includes('warning'))
    expect(printed()).toContain('QUORATE_DISCOVER, QUORATE_REPLICAS are not used')
  })

  test('quorate serve: takes variables, lets flags win, and warns of an unknown one', async () => {
    const [port] = await freePorts(1)
    const env = { QUORATE_ID: 'from-variable', QUORATE_LISTEN: '1', QUORATE_FOLDER: 'x', QUORATE_LISTENS: `${port}` }
    const { printed } = await started([sharedCli(), 'serve', '--memory', '--listen', `${port}`], 'serves', env)
    expect(printed()).toContain(`replica from-variable serves ws://127.0.0.1:${port}`)
    expect(printed()).toContain('QUORATE_FOLDER is unknown')
  })
})

describe('bad input', () => {
  const refusal = (message: RegExp, code = 'QUORATE_INVALID_OPTION'): object => ({
    code,
    message: expect.stringMatching(message) as unknown,
  })

  test.for([
    [{ QUORATE_DISCOVERY: 'shop:7101' }, /did you mean QUORATE_DISCOVER\?/],
    [{ QUORATE_HEARTBEAT_MS: '1s' }, /QUORATE_HEARTBEAT_MS is "1s"/],
    [{ QUORATE_WAIT: 'maybe' }, /use true or false/],
    [{ QUORATE_LISTEN: '0.0.0.0:0' }, /without a secret/],
    [{ QUORATE_DISCOVER: 'shop' }, /discover is/],
    [{ QUORATE_SIZE: '3' }, /QUORATE_SIZE\) needs `discover`/],
    [{ QUORATE_FIRST_START: '2027-01-31T14:05Z', QUORATE_DISCOVER: '' }, /QUORATE_FIRST_START\) needs `discover`/],
    [{ QUORATE_PEER: 'b=ws://127.0.0.1:7102' }, /QUORATE_ID/],
    [{ QUORATE_HTTP: '7201' }, /mountHttp/],
  ] as const)('%o: is refused', async ([env, message]) => {
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
    await expect(open({ dataDir: newFolder() })).rejects.toMatchObject(refusal(message))
  })

  test.for(['', ' '])('variables that are %j: count as unset', async (text) => {
    for (const name of Object.keys(EMPTY)) vi.stubEnv(name, text)
    expect((await opened({ dataDir: newFolder() })).id).toBe('a')
  })

  const REPLICAS = { QUORATE_REPLICAS: 'ws://127.0.0.1:1' }
  const DISCOVER = { QUORATE_DISCOVER: 'ws://127.0.0.1:1' }

  test.for([
    [{ ...REPLICAS, QUORATE_DATA: newFolder() }, {}, /QUORATE_REPLICAS .* QUORATE_DATA/],
    [{ ...REPLICAS, QUORATE_ID: 'x' }, {}, /QUORATE_REPLICAS .* QUORATE_ID/],
    [{ ...REPLICAS, QUORATE_LISTEN: '0' }, {}, /QUORATE_REPLICAS .* QUORATE_LISTEN/],
    [REPLICAS, { dataDir: newFolder() }, /QUORATE_REPLICAS .* dataDir/],
    [REPLICAS, { id: 'x' }, /QUORATE_REPLICAS .* id/],
    [DISCOVER, { id: 'x', dataDir: newFolder() }, /QUORATE_DISCOVER .* id/],
    [{ ...DISCOVER, QUORATE_ID: 'x' }, { dataDir: newFolder() }, /id.*`discover`|`discover`.*id/],
  ] as const)('%o with the options %o: is refused', async ([env, options, message]) => {
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
    await expect(opened(options)).rejects.toMatchObject(refusal(message))
  })

  test('an unknown variable: is logged, and so is what the store has become, once', async () => {
    for (const name of ['QUOTE_ID', 'QUORATE_SERVICE_HOST', 'QUORATE_MODE']) vi.stubEnv(name, '1')
    const lines: string[] = []
    const keep = (line: string): void => void (line.startsWith('quorate:') && lines.push(line))
    const options = { dataDir: newFolder(), logger: { info: keep, warn: keep, error: keep } }
    expect(await opened(options)).toBe(await open(options))
    expect(lines).toEqual([
      'quorate: the variable QUORATE_MODE is unknown, and has no effect on quorate',
      `quorate: opened alone, with its data in ${options.dataDir}`,
    ])
  })

  test('other options for an open folder: are refused by name', async () => {
    const dataDir = newFolder()
    await opened({ dataDir })
    await expect(open({ dataDir, timeoutMs: 100 })).rejects.toMatchObject(refusal(/a different timeoutMs/))
  })

  test('a folder that cannot be made: is refused', async () => {
    const file = path.join(newFolder(), 'file')
    writeFileSync(file, '')
    await expect(open({ dataDir: path.join(file, 'data') })).rejects.toMatchObject(
      refusal(/not a directory/, 'QUORATE_STORAGE'),
    )
  })

  test('the directory of a replica with an id: is not taken for an empty one', async () => {
    const dataDir = newFolder()
    await (await openNode({ id: 'x', dataDir })).close()
    await expect(open({ dataDir })).rejects.toMatchObject(refusal(/replica with an id/))
    expect((await opened({ dataDir, id: 'x' })).id).toBe('x')
  })

  test('an id beside the data of a store without one, and the reverse: are refused', async () => {
    const [nameless, named] = [newFolder(), newFolder()]
    await (await open({ dataDir: nameless })).close()
    await (await open({ id: 'x', dataDir: path.join(named, 'x') })).close()
    await expect(checkFolder(nameless, 'x')).rejects.toMatchObject(refusal(/leave the id out/))
    await expect(checkFolder(named, undefined)).rejects.toMatchObject(refusal(/replica x: give that id/))
  })

  test('a server that does not listen, with discover: is refused', async () => {
    const options = { dataDir: newFolder(), server: createServer(), discover: 'localhost:7101', secret }
    await expect(open(options)).rejects.toMatchObject(refusal(/call its listen first/))
  })

  test('openNode without an id: says what it lacks', async () => {
    await expect(openNode({ dataDir: newFolder() } as never)).rejects.toMatchObject(refusal(/^id is missing/))
  })
})
