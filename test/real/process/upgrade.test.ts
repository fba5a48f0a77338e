/**
 * A rolling upgrade from the previous release: three replicas are upgraded one by one over their data, while a client of each
 * release writes, counts and locks through replicas of both. Then one replica goes back. A second cluster goes there and back
 * whole, with maps of few copies and locks that its voters have forgotten.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, expect, test } from 'vitest'
import type { Client, QuorateError } from '../../../src/index.ts'
import { listOf } from '../../support/clusters.ts'
import { until } from '../../support/patience.ts'
import { Retries } from '../../support/retries.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { Cluster } from './cluster.ts'
import { PREVIOUS, unpacked } from './released.ts'
import { killAll } from './replica.ts'
import { SettingsLoad } from './upgrade-settings.ts'

const IDS = ['a', 'b', 'c'] as const
/** Calls that may be refused before anything of them is sent: a starved machine misses heartbeats. */
const REFUSALS_MAX = 40
/** What each kind of work has to get done between two restarts. */
const TURNS = 20
const HEARTBEAT_MS = 200
/** Voters forget an idle lock within 75 heartbeats. A test cannot ask for that, since a question is a use. */
const FORGOTTEN_MS = 80 * HEARTBEAT_MS

const MAPS = {
  siblings: { mode: 'ap', conflicts: 'siblings' },
  lww: { mode: 'ap', conflicts: 'lww' },
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
} as const
type MapName = keyof typeof MAPS
const MAP_NAMES = Object.keys(MAPS) as MapName[]
const WORK = [...MAP_NAMES, 'additions', 'updates', 'locks'] as const
type Work = (typeof WORK)[number]

afterAll(killAll)

/** Runs each kind of work in a loop on each client, and keeps what was acknowledged. */
class Load {
  readonly retries = new Retries(REFUSALS_MAX, ({ retry }: QuorateError) => retry === 'safe')
  readonly failures: string[] = []
  /** The tokens of the lock, in the order in which it was held. */
  readonly tokens: number[] = []
  calls = 0
  readonly #loops: { readonly work: Work; readonly keys: string[] }[] = []
  readonly #running: Promise<void>[]
  #holders = 0
  #isOver = false

  constructor(clients: readonly Client[]) {
    this.#running = clients.flatMap((client, at) => WORK.map((work) => this.#loop(client, work, `client-${at}`)))
  }

  /** A key for each acknowledged turn. */
  acknowledged(work: Work): readonly string[] {
    return this.#loops.flatMap((loop) => (loop.work === work ? loop.keys : []))
  }

  async goesOn(): Promise<void> {
    const goals = this.#loops.map(({ keys }) => ({ keys, goal: keys.length + TURNS }))
    await until(() => this.failures.length > 0 || goals.every(({ keys, goal }) => keys.length >= goal))
  }

  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#running)
  }

  /** The acknowledged changes that this client does not find, or finds twice. */
  async lostTo(client: Client): Promise<number> {
    const sums = {
      additions: await this.#call(() => client.map('additions', { type: 'counter' }).get('sum')),
      updates: await this.#call(() => client.map<number>('updates', { mode: 'cp' }).get('sum')),
    }
    let lost = 0
    for (const work of ['additions', 'updates'] as const) {
      lost += Math.abs(this.acknowledged(work).length - (sums[work] ?? 0))
    }
    for (const name of MAP_NAMES) {
      const map = client.map<string>(name, MAPS[name])
      for (const key of this.acknowledged(name)) if ((await this.#call(() => map.get(key))) !== key) lost++
      const listed = new Set(await this.#call(() => listOf(map.keys())))
      lost += this.acknowledged(name).filter((key) => !listed.has(key)).length
    }
    return lost
  }

  async #loop(client: Client, work: Work, name: string): Promise<void> {
    const keys: string[] = []
    this.#loops.push({ work, keys })
    try {
      while (!this.#isOver) {
        const key = `${name}-${keys.length}`
        await this.#turn(client, work, key)
        keys.push(key)
      }
    } catch (error) {
      this.failures.push(`${name}, ${work}: ${String(error)}`)
    }
  }

  async #turn(client: Client, work: Work, key: string): Promise<unknown> {
    if (work === 'additions') return this.#call(() => client.map(work, { type: 'counter' }).add('sum'))
    if (work === 'updates') {
      return this.#call(() => client.map<number>(work, { mode: 'cp' }).update('sum', (sum = 0) => sum + 1))
    }
    if (work === 'locks') return this.#call(() => client.withLock('only', ({ token }) => this.#hold(client, token)))
    const map = client.map<string>(work, MAPS[work])
    await this.#call(() => map.set(key, key))
    return assert.equal(await this.#call(() => map.get(key)), key)
  }

  async #hold(client: Client, token: number): Promise<void> {
    assert.equal(++this.#holders, 1, 'two hold the lock')
    this.tokens.push(token)
    await this.#call(() => client.map<number>('fenced', { mode: 'cp' }).set('token', token, { fence: token }))
    this.#holders--
  }

  #call<Result>(call: () => Promise<Result>): Promise<Result> {
    this.calls++
    return this.retries.of(call)
  }
}

/** Calls whose messages the previous release lacks. Returns whether it could scan in reverse. */
async function makeNewCalls(client: Client, name: string): Promise<boolean> {
  const [inbox, set] = [client.map<number>('inbox'), client.map<number>('sets', { type: 'set' })]
  const numbers = Array.from({ length: 40 }, (_, at) => 10 + at)
  await inbox.setMany(numbers.map((at) => [`${name}/${at}`, at]))
  expect([await inbox.has(`${name}/10`), await inbox.has(`${name}/9`)]).toEqual([true, false])
  // At first the handle has yet to open, and cannot know what the replicas take.
  await Promise.all([...numbers.map((at) => set.add(name, at)), ...numbers.slice(2).map((at) => set.remove(name, at))])
  expect(await set.get(name)).toEqual(new Set([10, 11]))
  const newest = await listOf(inbox.values({ prefix: `${name}/`, reverse: true, limit: 2 })).catch(
    ({ code }: QuorateError) => code,
  )
  expect([[49, 48], 'QUORATE_UNAVAILABLE']).toContainEqual(newest)
  return typeof newest !== 'string'
}

test('new calls during a rolling upgrade: are right, and a reverse scan is refused until a quorum can serve it', async (context) => {
  const cluster = await Cluster.start({ main: (await unpacked(PREVIOUS)).main, ids: IDS })
  context.onTestFinished(() => cluster.close())
  const client = await cluster.client('new', { timeoutMs: 60_000 })
  const hasScanned = [await makeNewCalls(client, 'none')]
  for (const id of IDS) {
    await cluster.replica(id).kill('SIGTERM')
    cluster.runs(id, sharedCli(), { advertises: true })
    await cluster.up(id)
    await until(() => client.status().replicas[id]?.state === 'reachable')
    await cluster.settled('inbox', 'sets')
    hasScanned.push(await makeNewCalls(client, id))
  }
  expect(hasScanned).toEqual([false, false, true, true])
})

test('a rolling upgrade from the previous release under load, with a client that stays: nothing acknowledged is lost', async (context) => {
  const previous = await unpacked(PREVIOUS)
  const cluster = await Cluster.start({ main: previous.main, ids: IDS })
  context.onTestFinished(() => cluster.close())
  // Longer than a restart.
  const patient = { timeoutMs: 60_000 }
  const clients = [await cluster.client('old', patient, previous.connect), await cluster.client('new', patient)]
  await clients[0]?.map('listed').set('k', 'v')
  const load = new Load(clients)
  const restart = async (id: string, main: string): Promise<void> => {
    expect(await cluster.replica(id).kill('SIGTERM')).toMatchObject({ code: 0 })
    cluster.runs(id, main, { advertises: true })
    await cluster.up(id)
    await until(() => clients.every((client) => client.status().replicas[id]?.state === 'reachable'))
    await cluster.settled(...MAP_NAMES, 'listed')
    await load.goesOn()
  }
  await load.goesOn()
  for (const id of IDS) await restart(id, sharedCli())
  await restart('a', previous.main)
  await load.end()

  const { calls, failures, retries, tokens } = load
  const lost = Math.max(...(await Promise.all(clients.map((client) => load.lostTo(client)))))
  const keys = await listOf((clients[1] as Client).map('listed').keys({ level: 'all' }))
  expect(keys).toEqual(['k'])
  const done = WORK.map((work) => `${work} ${load.acknowledged(work).length}`).join(', ')
  const summary = `${calls} calls, ${failures.length} failed, ${retries.errors.length} refused and repeated, ${lost} lost`
  process.stdout.write(`upgrade from ${PREVIOUS}: ${summary}\nacknowledged: ${done}\n`)
  expect({ failures, lost }).toEqual({ failures: [], lost: 0 })
  expect(tokens).toEqual([...new Set(tokens)].toSorted((one, other) => one - other))
})

test('from the previous release and back, with few copies, weak levels and idle locks: keys stay, and tokens rise', async (context) => {
  const previous = await unpacked(PREVIOUS)
  const cluster = await Cluster.start({
    main: previous.main,
    ids: IDS,
    serve: ['--heartbeat-ms', String(HEARTBEAT_MS)],
  })
  context.onTestFinished(() => cluster.close())
  const patient = { timeoutMs: 60_000 }
  const clients = [
    await cluster.client('old', patient, previous.connect),
    await cluster.client('new', patient),
  ] as const
  const tokenOf = (lock: string): Promise<number> => clients[0].withLock(lock, ({ token }) => token)
  const load = new SettingsLoad()
  for (const [way, main] of [sharedCli(), previous.main].entries()) {
    await tokenOf(`idle-${way}`)
    const last = await tokenOf(`idle-${way}`)
    await sleep(FORGOTTEN_MS)
    for (const id of IDS) {
      for (const client of clients) await load.step(client)
      expect(await cluster.replica(id).kill('SIGTERM')).toMatchObject({ code: 0 })
      cluster.runs(id, main)
      await cluster.up(id)
      await until(() => clients.every((client) => client.status().replicas[id]?.state === 'reachable'))
      await cluster.settled()
    }
    expect(await tokenOf(`unused-${way}`), 'a new lock begins above the forgotten ones').toBeGreaterThan(last)
    expect(await tokenOf(`idle-${way}`)).toBeGreaterThan(last)
    for (const client of clients) await load.expectKept(client)
  }
})

test('from the previous release and back, with hints waiting: an owner of either release gets all of them', async (context) => {
  const previous = await unpacked(PREVIOUS)
  const serve = ['--heartbeat-ms', String(HEARTBEAT_MS)]
  const cluster = await Cluster.start({ main: previous.main, ids: [...IDS, 'd'], serve })
  context.onTestFinished(() => cluster.close())
  const client = await cluster.client('new', { timeoutMs: 60_000 })
  const sees = (id: string, isReachable: boolean): Promise<void> =>
    until(() => (client.status().replicas[id]?.state === 'reachable') === isReachable)
  const keys = Array.from({ length: 400 }, (_, at) => `key-${at}`)
  const ways = [
    { keepers: sharedCli(), owner: previous.main },
    { keepers: previous.main, owner: sharedCli() },
  ]
  for (const [way, { keepers, owner }] of ways.entries()) {
    await cluster.kill('d')
    await sees('d', false)
    // Each key has one replica, so nothing but a hint can bring it to d, which does not know the map either.
    const map = client.map<number>(`hinted-${way}`, { n: 1, r: 1, w: 1, sloppy: true, conflicts: 'lww' })
    const receipts = await map.setMany(keys.map((key, at) => [key, at]))
    const hinted = [...receipts.results.values()].filter(({ sloppy }) => sloppy).length
    expect(hinted).toBeGreaterThan(keys.length / 8)
    for (const id of IDS) {
      expect(await cluster.replica(id).kill('SIGTERM')).toMatchObject({ code: 0 })
      cluster.runs(id, keepers)
      await cluster.up(id)
      await sees(id, true)
      await until(async () => (await cluster.status(id)).standing === 'serving')
    }
    cluster.runs('d', owner)
    await cluster.up('d')
    await sees('d', true)
    await cluster.settled(map.name)
    const found = async (): Promise<number[]> => [...(await map.getMany(keys)).values()]
    await until(async () => (await found()).length === keys.length)
    expect(await found()).toEqual([...keys.keys()])
    process.stdout.write(`hints ${way === 0 ? 'to' : 'from'} ${PREVIOUS}: ${hinted} waited, and all arrived\n`)
  }
})
