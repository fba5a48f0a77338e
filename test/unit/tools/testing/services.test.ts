/** What real services use, inside `explore`: the thread pool, clocks, randomness, ports, `fetch` and spies. */
import assert from 'node:assert/strict'
import nodeCrypto from 'node:crypto'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import timers from 'node:timers/promises'
import { promisify } from 'node:util'
import zlib from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { once } from '../../../../src/adapters/schedule.ts'
import { explore } from '../../../../src/tools/testing/index.ts'

const ALONE = { replicas: 1, runs: 1 }
const { randomBytes: savedRandom } = nodeCrypto
const { setInterval: savedInterval } = timers
const [scrypt, pbkdf2] = [promisify(nodeCrypto.scrypt), promisify(nodeCrypto.pbkdf2)]

test('the thread pool: takes no time, and a slow job ends before a later quick one', () =>
  explore(ALONE, async () => {
    const before = performance.now()
    const order: number[] = []
    const jobs = [
      scrypt('pass', 'salt', 64),
      pbkdf2('pass', 'salt', 1, 8, 'sha256'),
      crypto.subtle.digest('SHA-256', Buffer.alloc(8)),
    ]
    await Promise.all(jobs.map((job, at) => job.then(() => order.push(at))))
    const bytes = Buffer.alloc(200_000, 'tea')
    expect(bytes.equals(await promisify(zlib.gunzip)(await promisify(zlib.gzip)(bytes)))).toBe(true)
    expect(bytes.equals(zlib.brotliDecompressSync(await promisify(zlib.brotliCompress)(bytes)))).toBe(true)
    await expect(promisify(zlib.gunzip)(bytes)).rejects.toMatchObject({ code: 'Z_DATA_ERROR' })
    expect([order, performance.now() - before]).toEqual([[0, 1, 2], 0])
  }))

test('the thread pool: a paused process gets its result when it resumes', () =>
  explore(ALONE, async ({ nodes: [a], faults, clock }) => {
    const hashed = vi.fn<() => void>()
    void a.run(() => scrypt('pass', 'salt', 8).then(hashed))
    faults.pause('a')
    await clock.advance('1s')
    expect(hashed).not.toHaveBeenCalled()
    faults.resume('a')
    await clock.advance(1)
    expect(hashed).toHaveBeenCalledOnce()
  }))

const twoTicks = async (interval: AsyncIterable<unknown>): Promise<void> => {
  let ticks = 0
  for await (const _ of interval) if (++ticks === 2) break
}

test.for<[string, () => Promise<unknown>]>([
  ['setInterval', () => twoTicks(timers.setInterval(1_000))],
  ['a saved setInterval', () => twoTicks(savedInterval(1_000))],
  [
    'an aborted setInterval',
    () => assert.rejects(twoTicks(timers.setInterval(9_000, 0, { signal: AbortSignal.timeout(2_000) })), /aborted/),
  ],
  ['scheduler.wait', () => timers.scheduler.wait(2_000)],
  ['promisify', () => promisify(setTimeout)(2_000)],
  [
    'a timer beside one cleared by its number',
    () => new Promise((done) => (clearTimeout(Number(setTimeout(done, 1))), setTimeout(done, 2_000))),
  ],
])('%s: sleeps for two seconds on every clock', ([, sleep]) =>
  explore(ALONE, async () => {
    const seconds = new Intl.DateTimeFormat('en', { second: 'numeric' })
    const read = (): number[] => [
      Date.parse(Date()) / 1e3,
      process.hrtime()[0],
      Number(process.hrtime.bigint()) / 1e9,
      process.uptime(),
      Number(seconds.format()),
      Number(seconds.formatToParts()[0]?.value),
    ]
    const before = read()
    await sleep()
    expect(read()).toEqual(before.map((then) => expect.closeTo(then + 2) as unknown))
    expect(new Date().constructor).toBe(Date)
    expect(performance.timeOrigin + performance.now()).toBeCloseTo(Date.now(), -1)
  }),
)

test.for<[string, () => unknown]>([
  ['randomUUID', () => crypto.randomUUID()],
  ['getRandomValues', () => crypto.getRandomValues(new Uint32Array(2)).join()],
  ['randomFill', () => promisify(nodeCrypto.randomFill)(new Uint32Array(2)).then(String)],
  ['randomInt', () => promisify(nodeCrypto.randomInt)(1e9)],
])('%s: follows the seed', async ([, draw]) => {
  const drawn: unknown[] = []
  for (const seed of [1, 1, 2]) await explore({ replicas: 1, seed }, async () => drawn.push(await draw()))
  expect(drawn.map((one) => one === drawn[0])).toEqual([true, true, false])
})

test('a run that does not replay: names the cause, and no seed', async () => {
  const explored = explore(ALONE, async () => {
    const bytes = await new Promise<Buffer>((resolve) => savedRandom(8, (_, made) => resolve(made)))
    assert.fail(bytes.toString('hex'))
  })
  await expect(explored).rejects.toThrow(/likely cause is real random bytes, [^,]*$/)
  await expect(explored).rejects.not.toThrow('QUORATE_SEED')
})

test('fetch: reaches the same port of each node, and fails as the real one does', () =>
  explore({ runs: 2 }, async ({ nodes, faults }) => {
    for (const node of nodes) {
      await node.onStart(() =>
        createServer((request, response) => {
          if (request.url === '/old') response.writeHead(303, { location: '/' })
          else response.setHeader('set-cookie', ['a=1', 'b=2'])
          void text(request).then((body) => response.end(`${node.id} ${request.method} ${body}`))
        }).listen(80),
      )
    }
    const post = { method: 'POST', body: 'tea' }
    const response = await fetch('http://b', post)
    expect([await response.text(), response.headers.getSetCookie()]).toEqual(['b POST tea', ['a=1', 'b=2']])
    expect(await nodes[2].run(async () => (await fetch('http://localhost/old', post)).text())).toBe('c GET ')
    faults.kill('b')
    await expect(fetch('http://b')).rejects.toMatchObject({ name: 'TypeError', cause: { code: 'ECONNREFUSED' } })
    faults.pause('a')
    await expect(fetch('http://a', { signal: AbortSignal.timeout(100) })).rejects.toMatchObject({
      name: 'TimeoutError',
    })
  }))

test('fetch: decompresses, and a body that is cut off or aborted fails as the real one does', () =>
  explore(ALONE, async ({ nodes: [a], faults }) => {
    await a.onStart(() =>
      createServer(({ url }, response) => {
        if (url === '/open') response.write('te')
        else response.writeHead(200, { 'content-encoding': 'gzip' }).end(zlib.gzipSync('tea'))
      }).listen(80),
    )
    expect(await (await fetch('http://a')).text()).toBe('tea')
    const aborted = await fetch('http://a/open', { signal: AbortSignal.timeout(100) })
    await expect(aborted.text()).rejects.toMatchObject({ name: 'TimeoutError' })
    const cut = await fetch('http://a/open')
    faults.kill('a')
    await expect(cut.text()).rejects.toThrow('terminated')
  }))

test('a spy on a map: sees calls, which take effect', () =>
  explore(ALONE, async ({ nodes: [a] }) => {
    const carts = a.map('carts')
    const spy = vi.spyOn(carts, 'set')
    await carts.set('alice', 1)
    expect([spy.mock.calls, await carts.get('alice')]).toEqual([[['alice', 1]], 1])
  }))

test('zones and options: reach the nodes, and are checked', async () => {
  await explore({ runs: 1, zones: ['eu', 'eu', 'us'], valueBytesMax: 8 }, async ({ nodes: [a] }) => {
    expect(a.members().map(({ zone }) => zone)).toEqual(['eu', 'eu', 'us'])
    await expect(a.map('notes').set('k', 'more than eight')).rejects.toMatchObject({ code: 'QUORATE_LIMIT' })
  })
  for (const options of [{ zones: ['eu'] }, { timeoutMs: -1 }])
    await expect(explore(options, () => {})).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
})

test("a timeline: has the calls of a job, and not the scheduler's", async () => {
  const explored = explore(ALONE, async ({ nodes: [a], clock }) => {
    once(a, 'report', { every: 1_000 }, () => a.map('reports').set('k', 1))
    await clock.advance('3s')
    assert.fail()
  })
  await expect(explored).rejects.toThrow('reports.set')
  await expect(explored).rejects.not.toThrow('quorate-schedule.')
})
