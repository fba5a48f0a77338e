/**
 * Replica processes that return at other ports: the other processes keep the options with which they were started, and
 * follow.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { connect, type Client } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { killAll, Replica, urlsOf } from './replica.ts'

const IDS = ['a', 'b', 'c'] as const
type Id = (typeof IDS)[number]
const HEARTBEAT_MS = 500
/** A call may wait for a replica that starts, which takes long on a busy machine. */
const PATIENT = { heartbeatMs: HEARTBEAT_MS, timeoutMs: 120_000 } as const

let folder: string
let first: Readonly<Record<Id, number>>
let later: Readonly<Record<Id, number>>
let client: Client | undefined

beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-moving-'))
  const [a = 0, b = 0, c = 0, ...others] = await freePorts(6)
  first = { a, b, c }
  later = { a: others[0] as number, b: others[1] as number, c: others[2] as number }
})

afterEach(async () => {
  await client?.close()
  killAll()
  rmSync(folder, { recursive: true, force: true })
})

/** Its peers are always configured with their first ports. */
function start(id: Id, port: number, directory: string = id): Replica {
  const url = `ws://127.0.0.1:${port}`
  return new Replica({
    main: sharedCli(),
    id,
    ports: { ...first, [id]: port },
    dataDir: path.join(folder, directory),
    options: ['--advertise', url, '--heartbeat-ms', String(HEARTBEAT_MS)],
  })
}

/** Waits until the client has a replica at this port. */
function follows(id: Id, port: number): Promise<void> {
  return until(() => {
    const { state, url } = client?.status().replicas[id] ?? {}
    return state === 'reachable' && url === `ws://127.0.0.1:${port}`
  })
}

test('a cluster that moves replica by replica: no call fails, and it starts again with the options that it had', async () => {
  const replicas = { a: start('a', first.a), b: start('b', first.b), c: start('c', first.c) }
  await Promise.all(IDS.map((id) => replicas[id].ready))
  client = await connect({ replicas: urlsOf(first), ...PATIENT })
  const map = client.map<number>('m')
  const load: { written: number; isOver: boolean; failure?: unknown } = { written: 0, isOver: false }
  const work = (async (): Promise<void> => {
    while (!load.isOver) await map.set(`key-${load.written}`, load.written++)
  })()
  work.catch((error: unknown) => (load.failure = error))
  for (const id of IDS) {
    expect(await replicas[id].kill('SIGTERM')).toMatchObject({ code: 0 })
    replicas[id] = start(id, later[id])
    await replicas[id].ready
    await follows(id, later[id])
    const enough = load.written + 20
    await until(() => load.failure !== undefined || load.written >= enough)
  }
  load.isOver = true
  await work
  await Promise.all(IDS.map((id) => replicas[id].kill('SIGKILL')))
  await Promise.all(IDS.map((id) => start(id, later[id]).ready))
  const keys = Array.from({ length: load.written }, (_, index) => index)
  expect(await Promise.all(keys.map((index) => map.get(`key-${index}`)))).toEqual(keys)
  // One address that is right is enough.
  const known = urlsOf({ ...first, b: later.b })
  const args = ['status', '--json', ...Object.entries(known).flatMap(([id, url]) => ['--replica', `${id}=${url}`])]
  const said = execFileSync(process.execPath, [sharedCli(), ...args], { encoding: 'utf8' })
  expect((JSON.parse(said) as { readonly urls: unknown }).urls).toEqual(urlsOf(later))
})

test('a process that sleeps while another takes its id elsewhere: is refused when it wakes', async () => {
  const sleeper = start('c', first.c)
  await Promise.all([start('a', first.a).ready, start('b', first.b).ready, sleeper.ready])
  client = await connect({ replicas: urlsOf(first), ...PATIENT })
  await follows('c', first.c)
  sleeper.signal('SIGSTOP')
  await start('c', later.c, 'c-again').ready
  await follows('c', later.c)
  sleeper.signal('SIGCONT')
  const { code, stderr } = await sleeper.ended
  expect(code).not.toBe(0)
  expect(stderr).toContain('another process runs as replica c')
  await client.map('m').set('k', 1, { level: 'all' })
  await follows('c', later.c)
})
