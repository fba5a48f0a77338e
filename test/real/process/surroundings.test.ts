/** Programs under the tools that people develop with, and under the limits that hosts set. */
import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { compiledFile } from '../../support/built-cli.ts'

const newFolder = (): string => mkdtempSync(path.join(tmpdir(), 'quorate-surroundings-'))
const IMPORT = `const { open, openNode, startLocalCluster } = await import('${pathToFileURL(compiledFile('index.js')).href}')`

/** Runs a program to its end, and returns what it has printed. `before` is a command of the shell, and `first` runs before the import. */
async function printed(program: string, { cwd = newFolder(), before = ':', flags = [] as string[], first = '' } = {}) {
  const args = [...flags, '--input-type=module', '-e', `${first}; ${IMPORT}; ${program}`]
  const command = ['-c', `${before}; exec "$0" "$@"`, process.execPath, ...args]
  const { stdout, stderr } = await promisify(execFile)('sh', command, { cwd })
  return { stdout: stdout.trim(), stderr }
}

const WRITE = `await store.map('m').set('k', 1); await store.close(); console.log('done')`

test('a further start changes no file for which nodemon watches', async () => {
  const cwd = newFolder()
  const stamps = (): unknown[] =>
    readdirSync(cwd, { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(?:json|[cm]?js)$/.test(name))
      .map((name) => [name, statSync(path.join(cwd, name)).mtimeMs])
  await printed(`const store = await open({ dataDir: 'data' }); ${WRITE}`, { cwd })
  const first = stamps()
  await printed(`const store = await open({ dataDir: 'data' }); ${WRITE}`, { cwd })
  expect([stamps(), first.length]).toEqual([first, 2])
})

test.for([`open({ dataDir: 'data' })`, `openNode({ id: 'a', dataDir: 'data' })`])(
  '%s goes on after process.chdir',
  async (opening) => {
    const wait = 'await new Promise((resolve) => setTimeout(resolve, 2_500))'
    expect((await printed(`const store = await ${opening}; process.chdir('/'); ${wait}; ${WRITE}`)).stdout).toBe('done')
  },
)

test('calls end under fake timers, and afterwards', async () => {
  const program = `
    const { mock } = await import('node:test')
    const cluster = await startLocalCluster({ replicas: 3, dataDir: 'data' })
    const add = () => Promise.all([{}, { mode: 'cp' }].map((options, at) => cluster.store.map('m' + at, options).update('k', (n = 0) => n + 1)))
    mock.timers.enable({ now: Date.now() })
    console.log(String(await add()))
    mock.timers.reset()
    console.log(String(await add()))
    await cluster.close()`
  expect((await printed(program)).stdout).toBe('1,1\n2,2')
})

test('fake timers from before the import: the store opens, and a call ends although they never advance', async () => {
  const first = `const { mock } = await import('node:test'); mock.timers.enable()`
  const program = `
    const store = await open()
    await store.map('m').set('k', 1); console.log('done'); process.exit()`
  const { stdout, stderr } = await printed(program, { first })
  expect([stdout, stderr.includes('QuorateWarning: fake timers were switched on')]).toEqual(['done', true])
})

test('a fake setTimeout from before the import: calls end, and a warning names it', async () => {
  const first = `const { mock } = await import('node:test'); mock.timers.enable({ apis: ['setTimeout'] })`
  const program = `const store = await open(); await store.map('m').set('k', 1); console.log('done'); process.exit()`
  const { stdout, stderr } = await printed(program, { first })
  expect([stdout, stderr.includes('QuorateWarning: fake timers were switched on')]).toEqual(['done', true])
})

test.for([
  [`open({ path: 'data' })`, 'path is not used'],
  [`openNode({ id: 'a', cacheBytesMax: 2 ** 24, logger: console })`, 'cacheBytesMax is not used'],
] as const)('%s: opens, and warns that %s', async ([opening, warning]) => {
  const { stdout, stderr } = await printed(`const store = await ${opening}; ${WRITE}`)
  expect([stdout.endsWith('done'), stderr.includes(warning)]).toEqual([true, true])
})

test.for(['', `await store.map('rows').set('first', 1)`])(
  'a burst of writes, each through a new handle, after "%s": fits a small heap',
  async (before) => {
    const program = `
      const store = await openNode({ id: 'a' }); ${before}
      await Promise.allSettled(Array.from({ length: 20_000 }, (_, at) => store.map('rows').set('row-' + at, 1)))
      ${WRITE}`
    expect((await printed(program, { flags: ['--max-old-space-size=160'] })).stdout).toBe('done')
  },
)

test('the thread for flushes has ended when close resolves, and has never listened to the output', async () => {
  const program = `
    const threads = new Set()
    process.on('worker', (worker) => threads.add(worker.once('exit', () => threads.delete(worker))))
    const store = await openNode({ id: 'a', dataDir: 'data' })
    const whileOpen = [threads.size, process.stdout.listenerCount('error')]
    await store.close()
    console.log(String([...whileOpen, threads.size]))`
  expect((await printed(program)).stdout).toBe('1,0,0')
})

test.skipIf(process.platform !== 'linux')('a store opens with 1.6 GB of address space', async () => {
  const program = `const store = await open({ dataDir: 'data' }); ${WRITE}`
  expect((await printed(program, { before: 'ulimit -v 1600000' })).stdout).toBe('done')
})

test('the permission model refuses the data directory: the error names the model, and advises no other directory', async () => {
  const model = process.allowedNodeEnvironmentFlags.has('--permission') ? '--permission' : '--experimental-permission'
  const program = `await open({ dataDir: 'data' }).catch(({ message }) => console.log(message))`
  const { stdout } = await printed(program, { flags: [model, '--allow-fs-read=*'] })
  expect(stdout).toMatch(/^The permission model .* --allow-fs-write/)
  expect(stdout).not.toContain('another')
})

test('free space is counted in fragments, where a mount reports larger blocks', async () => {
  const program = `
    const { default: fs } = await import('node:fs')
    fs.statfsSync = () => ({ bsize: 2 ** 20, frsize: 4_096, blocks: 2 ** 20, bavail: 2 ** 19 })
    ;(await import('node:module')).syncBuiltinESMExports()
    const store = await openNode({ id: 'a', dataDir: 'data' })
    console.log(store.status().disk.sizeBytes / 2 ** 30, store.status().disk.freeBytes / 2 ** 30)
    await store.close()`
  expect((await printed(program)).stdout).toBe('4 2')
})

test('a program inside the output of a build keeps its data in the project, and is warned if it names a folder there', async () => {
  const [cwd, before] = [newFolder(), 'mkdir -p .next/standalone; cd .next/standalone']
  await printed(`const store = await open(); ${WRITE}`, { cwd, before })
  expect([readdirSync(cwd), readdirSync(path.join(cwd, '.next/standalone'))]).toEqual([['.next', '.quorate'], []])
  const { stderr } = await printed(`const store = await open({ dataDir: 'data' }); ${WRITE}`, { cwd, before })
  expect(stderr).toContain('the next build erases the data')
})

test.for([
  [`openNode({ id: 'a', secret, listen: { host: '0.0.0.0' } })`, ['.quorate']],
  [`openNode({ id: 'a', secret, memory: false })`, ['.quorate']],
  [`openNode({ id: 'a', secret, listen: { host: '0.0.0.0' }, memory: true })`, []],
  [`openNode({ id: 'a', secret })`, []],
  [`open({ memory: true })`, []],
] as const)('%s leaves the folders %j', async ([opening, folders]) => {
  const cwd = newFolder()
  await printed(`const secret = 'x'.repeat(16); const store = await ${opening}; ${WRITE}`, { cwd })
  expect(readdirSync(cwd)).toEqual(folders)
})

test('a byte order mark at the start of a text comes back without the native decoder, as in a bundle', async () => {
  const program = `const store = await open({ memory: true })
    const text = '\\uFEFF' + 'long enough for TextDecoder '.repeat(9)
    await store.map('m').set('k', { text })
    console.log((await store.map('m').get('k')).text === text)
    await store.close()`
  const before = 'export MSGPACKR_NATIVE_ACCELERATION_DISABLED=true'
  expect((await printed(program, { before })).stdout).toBe('true')
})

test('a read and a lock end if queueMicrotask was faked before the import, as by Jest', async () => {
  const first = 'globalThis.queueMicrotask = Object.assign(() => {}, { clock: {} })'
  const program = `const store = await open({ memory: true })
    await store.withLock('report', () => store.map('m').get('k', { maxStaleMs: 1_000 })); ${WRITE}`
  expect((await printed(program, { first })).stdout).toBe('done')
})
