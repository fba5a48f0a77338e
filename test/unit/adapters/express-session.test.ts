/**
 * The store under express-session itself, in two applications on a real cluster. The package publishes no tests for
 * stores.
 */
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import express from 'express'
import session, { type SessionData } from 'express-session'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { quorateSessions } from '../../../src/adapters/express-session.ts'
import { sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ replicas: 3 })
const servers: Server[] = []

function start(): Server {
  const app = express()
  const store: session.Store = quorateSessions(session, cluster().store.map('sessions'))
  app.use(session({ store, secret: 'secret', resave: false, saveUninitialized: false, cookie: { maxAge: 3_600_000 } }))
  app.get('/set/:name', ({ session: own, params }, response) => {
    Object.assign(own, { name: params.name })
    response.json(params.name)
  })
  app.get('/get', ({ session: own }, response) => void response.json((own as { name?: string }).name ?? null))
  app.get('/new', ({ session: own }, response) => own.regenerate(() => void response.json(null)))
  app.get('/end', ({ session: own }, response) => own.destroy(() => void response.json(null)))
  return app.listen(0, '127.0.0.1')
}

beforeAll(async () => {
  servers.push(start(), start())
  await Promise.all(servers.map((server) => once(server, 'listening')))
})

afterAll(() => {
  for (const server of servers) server.close().closeAllConnections()
})

/** A browser with its cookie, which goes to either application. */
function browser(): (server: number, path: string) => Promise<unknown> {
  let cookie = ''
  return async (server, path) => {
    const { port } = (servers[server] as Server).address() as AddressInfo
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { cookie } })
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie
    return response.json()
  }
}

test('a session: is the same in both applications, and ends in both', async () => {
  const [alice, bob] = [browser(), browser()]
  await alice(0, '/set/alice')
  expect([await alice(1, '/get'), await bob(1, '/get')]).toEqual(['alice', null])
  await alice(1, '/set/eve')
  expect(await alice(0, '/get')).toBe('eve')
  await alice(0, '/end')
  expect(await alice(1, '/get')).toBeNull()
  await bob(0, '/set/bob')
  await bob(1, '/new')
  expect(await bob(0, '/get')).toBeNull()
})

test('touch: keeps a session for longer, does not undo what was written meanwhile, and brings none back', async () => {
  const map = cluster().store.map<SessionData & { name: string }>('sessions')
  const store = quorateSessions(session, cluster().store.map('sessions'))
  const call = (run: (answer: (error?: unknown) => void) => void): Promise<void> =>
    new Promise((resolve, reject) =>
      run((error) =>
        error === undefined || error === null ? resolve() : reject(new Error('failed', { cause: error })),
      ),
    )
  const at = (ms: number): Date => new Date(Date.now() + ms)
  const old = { cookie: { expires: at(60_000) }, name: 'old' }
  const changed = { ...old, name: 'new' }
  await call((answer) => store.set('id', changed, answer))
  await call((answer) => store.touch('id', { ...old, cookie: { expires: at(7_200_000) } }, answer))
  const { value, versions } = await map.details('id')
  expect(value?.name).toBe('new')
  expect((versions[0]?.expiresAt?.getTime() ?? 0) - Date.now()).toBeGreaterThan(3_600_000)
  await call((answer) => store.destroy('id', answer))
  await call((answer) => store.touch('id', old, answer))
  expect(await map.get('id')).toBeUndefined()
})

test('clear: ends all sessions', async () => {
  const eve = browser()
  await eve(0, '/set/eve')
  const store = quorateSessions(session, cluster().store.map('sessions'))
  await new Promise((resolve) => store.clear(resolve))
  expect(await eve(1, '/get')).toBeNull()
})

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

test.for([
  ['expires', false, DAY_MS],
  ['expires', null, DAY_MS],
  ['expires', undefined, DAY_MS],
  ['maxAge', false, DAY_MS],
  ['maxAge', null, DAY_MS],
  ['maxAge', Infinity, DAY_MS],
  ['maxAge', 2 * HOUR_MS + 0.5, 2 * HOUR_MS],
  ['maxAge', 1_000 * 365 * DAY_MS, 36_525 * DAY_MS],
  ['maxAge', 0, 0],
  ['maxAge', -1, 0],
  ['expires', new Date(0), 0],
] as const)('cookie.%s = %s: set and touch keep the session for %i ms', async ([name, value, lifeMs]) => {
  const map = cluster().store.map('sessions')
  const store = quorateSessions(session, map)
  const cookieOf = (options: object): SessionData['cookie'] => Object.assign(new session.Cookie(), options)
  for (const call of ['set', 'touch'] as const) {
    await promisify(store.set)('id', { cookie: cookieOf({ maxAge: HOUR_MS }) })
    await promisify(store[call])('id', { cookie: cookieOf({ [name]: value }) })
    await delay(50)
    const { versions } = await map.details('id')
    const leftMs = (versions[0]?.expiresAt?.getTime() ?? Date.now()) - Date.now()
    expect(Math.abs(leftMs - lifeMs), call).toBeLessThan(10_000)
    expect((await promisify(store.get)('id')) === null).toBe(lifeMs === 0)
  }
})

test('touch: writes only if the expiry moves or the cookie has changed, and get has the date of the expiry', async () => {
  const map = cluster().store.map('sessions')
  const store = quorateSessions(session, map)
  const of = (leftMs: number, originalMaxAge = HOUR_MS) => ({
    cookie: { originalMaxAge, expires: new Date(Date.now() + leftMs) },
  })
  const vector = async (): Promise<unknown> => (await map.details('slide')).vector
  await promisify(store.set)('slide', of(HOUR_MS))
  const first = await vector()
  await promisify(store.touch)('slide', of(HOUR_MS + 5_000))
  expect(await vector()).toBe(first)
  const leftIn = (stored: unknown): number =>
    new Date((stored as { cookie: { expires: string } }).cookie.expires).getTime() - Date.now()
  await promisify(store.touch)('slide', of(1.05 * HOUR_MS))
  expect(leftIn(await promisify(store.get)('slide'))).toBeGreaterThan(1.04 * HOUR_MS)
  expect(leftIn(await map.get('slide'))).toBeLessThanOrEqual(HOUR_MS)
  await promisify(store.touch)('slide', of(2 * HOUR_MS))
  expect(leftIn(await map.get('slide'))).toBeGreaterThan(1.9 * HOUR_MS)
  const found = await promisify(store.get)('slide')
  expect(new Date(found?.cookie.expires as string).getTime() - Date.now()).toBeGreaterThan(1.9 * HOUR_MS)
  await promisify(store.touch)('slide', of(2 * HOUR_MS, DAY_MS))
  expect(await promisify(store.get)('slide')).toMatchObject({ cookie: { originalMaxAge: DAY_MS } })
})
