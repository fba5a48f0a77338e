/** What `quorate serve`, `quorate start` and `open()` keep, and whom they admit, if no option says so. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connect, open, openNode } from '../../../src/index.ts'
import { erase } from '../../../src/runtime/storage/disk/set-aside.ts'
import { freePlace, quorate, Started } from '../../support/cli.ts'
import { errorOf } from '../../support/clusters.ts'
import { freePorts } from '../../support/ports.ts'

const SECRET = 'the secret of this cluster'
const env = { QUORATE_SECRET: SECRET }
const newFolder = (): string => mkdtempSync(path.join(tmpdir(), 'quorate-defaults-'))
const ALONE = ['--id', 'a', '--listen', '127.0.0.1:0']

type Options = ConstructorParameters<typeof Started>[1]

async function served(args: readonly string[], options: Options = {}) {
  const process = new Started([...ALONE, ...args], { command: 'serve', cwd: newFolder(), ...options })
  onTestFinished(async () => void (await process.stop('SIGKILL')))
  const { url, http } = (await process.event('ready')) as Record<'url' | 'http', string>
  return { process, url, http: http?.replace('0.0.0.0', '127.0.0.1') }
}

async function statusOf(url: string, sent?: string, method = 'GET'): Promise<number> {
  return (await fetch(url, { method, headers: sent === undefined ? {} : { authorization: sent } })).status
}

describe('the data of serve', () => {
  test.for([
    [[], 0],
    [['--memory'], 1],
  ] as const)('with %j: a get after a restart exits with %i', async ([flags, code]) => {
    const cwd = newFolder()
    const first = await served(flags, { cwd })
    await quorate(['set', 'orders', 'alice', 'paid', '--replica', first.url])
    await first.process.stop('SIGTERM')
    const { url } = await served(flags, { cwd })
    expect((await quorate(['get', 'orders', 'alice', '--replica', url])).code).toBe(code)
  })

  test('--memory: overrides QUORATE_DATA, and is refused beside --data', async () => {
    const cwd = newFolder()
    await served(['--memory'], { cwd, env: { QUORATE_DATA: 'data' } })
    const { stderr } = await quorate(['serve', ...ALONE, '--memory', '--data', 'data'], { cwd })
    expect([readdirSync(cwd), stderr]).toEqual([[], expect.stringContaining('--memory takes no --data')])
  })
})

describe('HTTP', () => {
  test.for([
    [[], {}, 401],
    [['--no-http-auth'], {}, 200],
    [[], { QUORATE_HTTP_AUTH: 'false' }, 200],
    [['--http-auth'], { QUORATE_HTTP_AUTH: 'false' }, 401],
  ] as const)('a secret, %j and %j: a request without credentials gets %i', async ([flags, more, status]) => {
    const { http } = await served(['--http', '0.0.0.0:0', ...flags], { env: { ...env, ...more } })
    const paths = ['status', 'ready', 'metrics']
    expect(await Promise.all(paths.map((one) => statusOf(`${http}/${one}`)))).toEqual([status, 200, 200])
    expect(await statusOf(`${http}/status`, `Bearer ${SECRET}`)).toBe(200)
  })

  test('no secret: only loopback is allowed', async () => {
    const { code, stderr } = await quorate(['serve', ...ALONE, '--memory', '--http', '0.0.0.0:0', '--no-http-auth'])
    expect([code, stderr]).toEqual([2, expect.stringContaining('set QUORATE_SECRET')])
  })

  test('the dashboard and repair: send tokens that open only their own routes', async () => {
    const sent = new Map<string | undefined, string | undefined>()
    const other = createServer(({ url, headers }, response) => {
      sent.set(url, headers.authorization)
      response.writeHead(503).end()
    })
    const [port = 0] = await freePorts(1)
    await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve))
    onTestFinished(() => void other.close())
    const there = `http://127.0.0.1:${port}`
    const { http } = await served(['--http', '0', '--watch', `b=${there}`], { env })
    await statusOf(`${http}/cluster`, `Bearer ${SECRET}`)
    await quorate(['repair', '--http', there], { env: { QUORATE_HTTP_CLIENT: SECRET } })
    expect([[...sent.keys()], [...sent.values()].join()]).toEqual([
      ['/report', '/repair'],
      expect.not.stringContaining(SECRET),
    ])
    const opened = (token?: string): Promise<number[]> =>
      Promise.all([
        statusOf(`${http}/report`, token),
        statusOf(`${http}/repair`, token, 'POST'),
        statusOf(`${http}/map/m`, token),
      ])
    expect(await opened(sent.get('/report'))).toEqual([200, 401, 401])
    expect(await opened(sent.get('/repair'))).toEqual([401, 200, 401])
    expect((await quorate(['repair', '--http', http], { env })).code).toBe(0)
  })

  test('quorate start with a secret: its page and its replicas need it, and commands still work', async () => {
    const { data, port } = await freePlace()
    const cluster = new Started(['--data', data, '--port', String(port)], { env })
    onTestFinished(async () => void (await cluster.stop('SIGTERM')))
    await cluster.event('started')
    const urls = [port, port + 101].map((one) => `http://127.0.0.1:${one}/status`)
    expect(await Promise.all(urls.map((url) => statusOf(url)))).toEqual([401, 401])
    const page = await fetch(`http://127.0.0.1:${port}/cluster`, { headers: { authorization: `Bearer ${SECRET}` } })
    expect(await page.json()).toMatchObject({ replicas: ['a', 'b', 'c'].map((id) => ({ report: { id } })) })
    for (const words of [['set', 'carts', 'alice', 'milk'], ['repair']])
      expect(await quorate([...words, '--port', String(port)], { env })).toMatchObject({ code: 0 })
    expect((await quorate(['status', '--port', String(port)])).stderr).toContain('set QUORATE_SECRET')
  })
})

describe('a lone store', () => {
  test('admits commands in its project, and nobody who knows only its port', async () => {
    const project = newFolder()
    const cwd = path.join(project, 'scripts')
    mkdirSync(cwd)
    writeFileSync(path.join(project, 'package.json'), '{}')
    const store = await open({ dataDir: path.join(project, '.quorate') })
    onTestFinished(() => store.close())
    await store.map('sessions').set('7f3a', 'alice')
    expect((await quorate(['get', 'sessions', '7f3a'], { cwd })).stdout).toContain('alice')
    const { url } = JSON.parse(readFileSync(path.join(project, '.quorate/address.json'), 'utf8')) as { url: string }
    expect((await errorOf(connect({ discover: [url] }))).code).toBe('QUORATE_UNAUTHORIZED')

    writeFileSync(path.join(cwd, 'monday.gz.part'), 'of the user')
    await quorate(['backup', 'monday.gz'], { cwd })
    const modes = ['.quorate', '.quorate/quorate.secret', 'scripts/monday.gz'].map(
      (name) => statSync(path.join(project, name)).mode & 0o777,
    )
    expect([modes, readdirSync(cwd)]).toEqual([
      [0o700, 0o600, 0o600],
      ['monday.gz', 'monday.gz.part'],
    ])
  })

  test('a short secret: is refused, except as a further one', async () => {
    expect((await errorOf(openNode({ id: 'a', secret: 'short' }))).message).toContain('short enough to be guessed')
    await (await openNode({ id: 'a', secret: [SECRET, 'short'] })).close()
  })
})

describe("a user's file in a data directory", () => {
  async function used(name: string, text: string): Promise<string> {
    const dataDir = path.join(newFolder(), 'a')
    await (await openNode({ id: 'a', dataDir })).close()
    writeFileSync(path.join(dataDir, name), text)
    return dataDir
  }

  test.for([
    ['20270105.log', ''],
    ['1.sst', 'x'],
    ['000777.log', '12:00:01 alice has paid\n'],
  ] as const)('%s, which LevelDB would delete: is named at the start, and stays', async ([name, text]) => {
    const dataDir = await used(name, text)
    expect((await errorOf(openNode({ id: 'a', dataDir }))).message).toContain(`contains ${name}`)
    expect(existsSync(path.join(dataDir, name))).toBe(true)
  })

  test('outlasts the erasure of the data', async () => {
    const dataDir = await used('notes.txt', 'mine')
    await erase(dataDir)
    expect(readdirSync(path.dirname(dataDir), { recursive: true })).toEqual([
      'a.other-files-1',
      'a.other-files-1/notes.txt',
    ])
  })
})
