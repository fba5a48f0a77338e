/**
 * One process for each replica: a data directory in use stays closed to worker threads, and workers of node:cluster
 * cannot share a replica's port. And files of tokens, which processes may share.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { needs } from '../../support/machine.ts'

let folder: string

beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-one-'))
})

afterAll(() => {
  rmSync(folder, { recursive: true, force: true })
})

let programs = 0

/** Runs a module in a process of its own, with the library and `say` at hand, and gives the lines that it said. */
async function run(program: string, through: readonly string[] = []): Promise<readonly string[]> {
  const library = pathToFileURL(path.join(path.dirname(sharedCli()), '..', 'index.js')).href
  const file = path.join(folder, `program-${++programs}.mjs`)
  const say = 'const say = (line) => writeSync(1, `${line}\\n`)'
  writeFileSync(
    file,
    `import { writeSync } from 'node:fs'\nimport { FenceGate, fileFences, openNode } from '${library}'\n${say}\n${program}`,
  )
  const [command, ...args] = [...through, process.execPath, file]
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const [said] = await Promise.all([text(child.stdout), once(child, 'exit')])
  return said.split('\n').slice(0, -1)
}

test('a worker thread: cannot open the directory of a node in its process, and other processes neither', async () => {
  const dataDir = JSON.stringify(path.join(folder, 'threads'))
  const tries = `say(await openNode({ id: 'a', dataDir: ${dataDir} }).then(() => 'opened', ({ code }) => code))`
  const said = await run(`
    import { once } from 'node:events'
    import { spawnSync } from 'node:child_process'
    import { fileURLToPath } from 'node:url'
    import { isMainThread, Worker } from 'node:worker_threads'
    if (!isMainThread || process.argv[2] === 'other') {
      ${tries}
      process.exit()
    }
    const node = await openNode({ id: 'a', dataDir: ${dataDir} })
    await once(new Worker(new URL(import.meta.url)), 'exit')
    // This blocks the thread that has the directory: it must not look abandoned.
    spawnSync(process.execPath, [fileURLToPath(import.meta.url), 'other'], { stdio: 'inherit' })
    await node.close()
    ${tries}
    process.exit()`)
  expect(said).toEqual(['QUORATE_STORAGE', 'QUORATE_STORAGE', 'opened'])
})

test.for([{ dataDir: undefined }, { dataDir: 'workers' }])(
  'two workers of node:cluster, data in $dataDir: one is the replica, the other is told why it is not',
  async ({ dataDir }) => {
    const [port] = await freePorts(1)
    const data = dataDir === undefined ? '' : `dataDir: ${JSON.stringify(path.join(folder, dataDir))},`
    const said = await run(`
      import cluster from 'node:cluster'
      if (cluster.isPrimary) {
        const workers = [cluster.fork(), cluster.fork()]
        await Promise.all(workers.map((worker) => new Promise((done) => worker.once('message', done))))
        for (const worker of workers) worker.kill()
      } else {
        await openNode({ id: 'a', ${data} listen: { port: ${port} } }).then(() => say('opened'), (error) => say(error.message))
        process.send('done')
      }`)
    expect(said.toSorted()).toEqual([expect.stringMatching(/in use.* node:cluster/), 'opened'])
  },
)

test(
  'a gate on a disk that refuses to grow: what it let pass is what it knows after a restart',
  needs('a POSIX system'),
  async () => {
    const file = JSON.stringify(path.join(folder, 'full'))
    const limited = ['sh', '-c', 'ulimit -f 1 && exec "$0" "$@"']
    const [passed = ''] = await run(
      `
      process.on('SIGXFSZ', () => {})
      const gate = new FenceGate(fileFences(${file}))
      let passed = 0
      try {
        for (let token = 1; token < 500; token++) {
          gate.check('a', token)
          passed = token
        }
      } catch {}
      say(passed)`,
      limited,
    )
    expect(Number(passed)).toBeGreaterThan(10)
    expect(await run(`say(new FenceGate(fileFences(${file})).highest('a'))`)).toEqual([passed])
  },
)

test('gates of several processes on one file: each token that passes is higher than those before it', async () => {
  const file = path.join(folder, 'shared')
  const program = `
    const gate = new FenceGate(fileFences(${JSON.stringify(file)}))
    let passed = 0
    for (let token = 1; token <= 200; token++) {
      try {
        gate.check('a', token)
        passed++
      } catch (error) {
        if (error.code !== 'QUORATE_FENCED') throw error
      }
    }
    say(passed)`
  const passed = await Promise.all([run(program), run(program), run(program)])
  const tokens = readFileSync(file, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => (JSON.parse(line) as [string, number])[1])
  expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => a - b))
  expect(tokens.at(-1)).toBe(200)
  expect(passed.flat().reduce((sum, count) => sum + Number(count), 0)).toBeGreaterThanOrEqual(tokens.length)
})

describe('a second process under the id of a running replica', () => {
  const OPTIONS = 'heartbeatMs: 300, timeoutMs: 2000'

  /** A program that opens replicas of a cluster a, b, c, and of a second b at another port. */
  async function twins(program: string): Promise<readonly string[]> {
    const [a, b, c, again] = await freePorts(4)
    return run(`
      const ports = { a: ${a}, b: ${b}, c: ${c} }
      const open = (id, port = ports[id], more = {}) => {
        const peers = Object.fromEntries(Object.entries(ports).flatMap(([other, at]) => other === id ? [] : [[other, 'ws://127.0.0.1:' + at]]))
        return openNode({ id, listen: { port }, peers, ${OPTIONS}, ...more })
      }
      const until = async (holds) => { while (!(await holds())) await new Promise((done) => setTimeout(done, 20)) }
      ${program.replaceAll('AGAIN', String(again))}
      process.exit()`)
  }
  const REFUSED = expect.stringMatching(/^QUORATE_INVALID_OPTION replica [ac] refuses this process/) as string

  test('in memory: is refused, the members tell of it, and the first goes on', async () => {
    const said = await twins(`
      const [first, third, second] = await Promise.all([open('a'), open('c'), open('b')])
      const told = new Promise((done) => first.observe((notice) => notice.kind === 'refused' && done(notice.replica)))
      await until(() => Object.values(first.status().replicas).every(({ state }) => state === 'reachable'))
      // A process that waits for a processor may open before the members have refused it.
      const { code, message } = await new Promise((onFatal) => void open('b', AGAIN, { onFatal }).catch(onFatal))
      say(code + ' ' + message)
      say(await told)
      await until(() => third.keyspace('k').put('k', 1, { level: 'all' }).then(() => true, () => false))
      say(second.status().refused ?? 'goes on')`)
    expect(said).toEqual([REFUSED, 'b', 'goes on'])
  })

  test('on a copy of its data: is refused, and the data of the first stays in its place', async () => {
    const dataDir = JSON.stringify(path.join(folder, 'copied'))
    const said = await twins(`
      import { cpSync, existsSync } from 'node:fs'
      const [first, third, second] = await Promise.all([open('a'), open('c'), open('b', ports.b, { dataDir: ${dataDir} })])
      await until(() => second.keyspace('k').put('k', 1, { level: 'all' }).then(() => true, () => false))
      cpSync(${dataDir}, ${dataDir} + '-again', { recursive: true })
      let told
      const opened = await open('b', AGAIN, { dataDir: ${dataDir} + '-again', onFatal: (error) => (told = error) }).catch((error) => (told = error))
      await until(() => told !== undefined)
      say(told.code + ' ' + told.message)
      await until(() => first.keyspace('k').put('k', 2, { level: 'all' }).then(() => true, () => false))
      say(existsSync(${dataDir} + '.older-copy-1') ? 'set aside' : 'in its place')`)
    expect(said).toEqual([REFUSED, 'in its place'])
  })

  test('started together with it: one of them stays, the one that the others reach', async () => {
    const said = await twins(`
      const refused = new Promise((onFatal) => void Promise.all([
        open('a'), open('c'), open('b'), open('b', AGAIN, { onFatal }).catch(onFatal)
      ]).then(([first]) => (globalThis.first = first)))
      const { code, message } = await refused
      say(code + ' ' + message)
      await until(() => globalThis.first?.keyspace('k').put('k', 1, { level: 'all' }).then(() => true, () => false))`)
    expect(said).toEqual([REFUSED])
  })
})
