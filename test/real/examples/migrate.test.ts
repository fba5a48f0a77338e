/** The programs of examples/migrate, against real servers. */
import { execFile, spawn } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { gzipSync } from 'node:zlib'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, expect, test, type TestContext } from 'vitest'
import { startLocalCluster, type LocalCluster } from '../../../src/index.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { listOf } from '../../support/clusters.ts'
import { needs } from '../../support/machine.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const BINARY = gzipSync('hello')
const MANY = Array.from({ length: 450 }, (_, at) => `many/${at}`)

let project: string
let cluster: LocalCluster

beforeAll(async () => {
  project = mkdtempSync(path.join(tmpdir(), 'quorate-migrate-'))
  mkdirSync(path.join(project, 'node_modules'))
  symlinkSync(path.resolve(sharedCli(), '../../..'), path.join(project, 'node_modules/quorate'), 'junction')
  symlinkSync(path.join(ROOT, 'node_modules/ioredis'), path.join(project, 'node_modules/ioredis'), 'junction')
  cpSync(path.join(ROOT, 'examples/migrate'), project, { recursive: true })
  cluster = await startLocalCluster({ replicas: 1 })
})

afterAll(async () => {
  await cluster.close()
  rmSync(project, { recursive: true, force: true })
})

function run(...args: readonly string[]): Promise<{ code: unknown; stdout: string; stderr: string }> {
  const env = { ...process.env, QUORATE_REPLICAS: `a=${cluster.urls['a']}` }
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: project, env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    )
  })
}

function serve(context: TestContext, program: string, args: readonly string[]): void {
  const server = spawn(program, args, { cwd: project, stdio: 'ignore' })
  context.onTestFinished(() => void server.kill('SIGKILL'))
}

async function secondsLeft(name: string, key: string): Promise<number> {
  const { expiresAt } = await cluster.store.map(name).details(key)
  return (Number(expiresAt) - Date.now()) / 1_000
}

test('Redis: bytes, types and expiry arrive, and what cannot is listed', needs('Redis'), async (context) => {
  const [port] = await freePorts(1)
  serve(context, 'redis-server', ['--port', `${port}`, '--bind', '127.0.0.1', '--save', ''])
  const url = `redis://127.0.0.1:${port}/1`
  const redis = new Redis(url, { maxRetriesPerRequest: null }).on('error', () => {})
  context.onTestFinished(() => redis.disconnect())
  await redis.mset(...MANY.flatMap((key) => [key, 'x']), 'page', BINARY, 'marked', '\uFEFFä', Buffer.of(0xff), 'x')
  await redis.hset('user', 'name', 'Zoë', 'photo', BINARY)
  await redis.pexpire('user', 600_000)
  await redis.sadd('tags', 'red')
  await redis.rpush('queue', 'a', BINARY)
  await redis.zadd('scores', 1.5, 'a', '+inf', 'b')
  await redis.xadd('events', '*', 'kind', 'order')

  const { code, stdout, stderr } = await run('redis.mjs', url, 'cache')
  expect([code, stdout]).toEqual([1, 'copied 456 keys into cache, and left out 2\n'])
  expect(stderr).toContain('not copied: "events": quorate has no value for the type stream')
  expect(stderr).toContain('not copied: 0xff: its name is not UTF-8')
  expect(Object.fromEntries(await listOf(cluster.store.map('cache').entries()))).toEqual({
    ...Object.fromEntries(MANY.map((key) => [key, 'x'])),
    page: BINARY,
    marked: '\uFEFFä',
    user: { name: 'Zoë', photo: BINARY },
    tags: ['red'],
    queue: ['a', BINARY],
    scores: [
      { value: 'a', score: 1.5 },
      { value: 'b', score: Infinity },
    ],
  })
  expect(await secondsLeft('cache', 'user')).toBeCloseTo(570, -2)
  expect(await secondsLeft('cache', 'page')).toBeNaN()
})

test('etcd: all pages arrive with their bytes, and a lease becomes an expiry', needs('etcd'), async (context) => {
  const [url, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string]
  const listen = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`, `--listen-peer-urls=${peer}`]
  serve(context, 'etcd', [...listen, `--initial-advertise-peer-urls=${peer}`, `--initial-cluster=default=${peer}`])
  const ask = (route: string, body: object): Promise<Response> =>
    fetch(`${url}/v3/${route}`, { method: 'POST', body: JSON.stringify(body) })
  const put = (key: string, value: string | Buffer, lease?: string): Promise<Response> =>
    ask('kv/put', { key: btoa(key), value: Buffer.from(value).toString('base64'), lease })
  await until(async () => (await put('empty', '').catch(() => undefined))?.ok === true)
  await ask('lease/grant', { ID: '77', TTL: 600 })
  await Promise.all([put('worker', BINARY, '77'), ...MANY.map((key) => put(key, 'x'))])

  expect(await run('etcd.mjs', url, 'config')).toMatchObject({ code: 0, stdout: 'copied 452 keys into config\n' })
  const config = cluster.store.map('config')
  expect([await config.get('worker'), await config.get('empty'), await config.get('many/99')]).toEqual([
    BINARY,
    '',
    'x',
  ])
  expect(await secondsLeft('config', 'worker')).toBeCloseTo(570, -2)
})

test.for([
  ['redis.mjs', 'redis'],
  ['etcd.mjs', 'http'],
] as const)('%s without a server: says so, and exits with 1', async ([program, scheme]) => {
  const [port] = await freePorts(1)
  expect(await run(program, `${scheme}://127.0.0.1:${port}`, 'none')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('ECONNREFUSED') as string,
  })
})
