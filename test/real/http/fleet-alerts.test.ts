/** The alert rules on the metrics of real replicas, which run as the example manifests start them. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { connect } from '../../../src/index.ts'
import { alertsAsTold, type Series } from '../../support/alerts.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { needs } from '../../support/machine.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { killAll, Replica, urlsOf } from '../process/replica.ts'

const IDS = ['a', 'b', 'c']
const SECRET = 'a secret for the alerts'
const SENDERS = { 'without credentials': {}, 'with the secret': { authorization: `Bearer ${SECRET}` } }
/** These describe the machine of the test, or follow the time of the story. */
const OF_THE_MACHINE = /^quorate_(disk_(free|size)_bytes|clock_seconds|steady_clock)/

/** The value of each series, by its name and labels. */
type Scrape = ReadonlyMap<string, string>

/** What each sender scrapes at every quarter of a minute. A step of the story is scraped once, and stands for its minutes. */
class Scrapes {
  readonly #http: Readonly<Record<string, number>>
  readonly #bySender = new Map(Object.keys(SENDERS).map((sender) => [sender, [] as Scrape[]]))

  constructor(http: Readonly<Record<string, number>>) {
    this.#http = http
  }

  async pageOf(id: string, headers: Readonly<Record<string, string>> = SENDERS['with the secret']): Promise<string> {
    return (await fetch(`http://127.0.0.1:${this.#http[id]}/metrics`, { headers })).text()
  }

  /** The scrapes of the other replicas fail. */
  async take(minutes: number, ids: readonly string[] = IDS): Promise<void> {
    for (const [sender, headers] of Object.entries(SENDERS)) {
      const scrape = new Map(IDS.map((id) => [`up{job="quorate",instance="${id}"}`, ids.includes(id) ? '1' : '0']))
      for (const id of ids) {
        for (const [, name = '', labels, value = ''] of (await this.pageOf(id, headers)).matchAll(
          /^(\w+)(?:\{(.*)\})? (\S+)$/gm,
        ))
          if (!OF_THE_MACHINE.test(name))
            scrape.set(`${name}{${labels === undefined ? '' : `${labels},`}instance="${id}"}`, value)
      }
      this.#bySender.get(sender)?.push(...Array.from({ length: 4 * minutes }, () => scrape))
    }
  }

  seriesOf(sender: string): Series {
    const scrapes = this.#bySender.get(sender) ?? []
    const names = new Set([...new Set(scrapes)].flatMap((scrape) => [...scrape.keys()]))
    const valuesOf = (name: string): string =>
      scrapes.map((scrape, at) => scrape.get(name) ?? (scrapes[at - 1]?.has(name) === true ? 'stale' : '_')).join(' ')
    return Object.fromEntries([...names].map((name) => [name, valuesOf(name)]))
  }
}

afterAll(killAll)

test(
  'a healthy fleet raises none through a failed scrape and a restart, and one without a leader does',
  needs('promtool'),
  async () => {
    vi.stubEnv('QUORATE_SECRET', SECRET)
    onTestFinished(() => void vi.unstubAllEnvs())
    const free = await freePorts(2 * IDS.length)
    const [ports = {}, http = {}] = [0, IDS.length].map((from) =>
      Object.fromEntries(IDS.map((id, at) => [id, free[from + at] ?? 0])),
    )
    const folder = mkdtempSync(path.join(tmpdir(), 'quorate-alerts-'))
    const start = (id: string): Replica =>
      new Replica({
        main: sharedCli(),
        id,
        ports,
        http: http[id] ?? 0,
        dataDir: path.join(folder, id),
        options: ['--http-auth'],
      })
    const replicas = new Map(IDS.map((id) => [id, start(id)]))
    await Promise.all([...replicas.values()].map(({ ready }) => ready))
    await using client = await connect({ replicas: urlsOf(ports), secret: SECRET, timeoutMs: 30_000 })
    for (const name of ['orders', 'dropped']) await client.map(name, { mode: 'cp', leader: true }).set('first', 1)
    await client.dropKeyspace('dropped')
    await client.map('carts').set('alice', ['milk'])

    const scrapes = new Scrapes(http)
    const show = async (ids: readonly string[], line: RegExp): Promise<string[]> => {
      const pages = await Promise.all(ids.map((id) => scrapes.pageOf(id)))
      return ids.filter((_, at) => line.test(pages[at] ?? ''))
    }
    const settled = (): Promise<void> =>
      until(async () => {
        const troubled = await show(IDS, /^quorate_((ready|replica_up|leader_known)\S* 0|refusing\S* 1)$/m)
        return troubled.length === 0 && (await show(IDS, /^quorate_leader_known.*orders/m)).length === IDS.length
      })
    await settled()
    const [leader = ''] = await show(IDS, /^quorate_leader_here\S* 1$/m)
    const others = IDS.filter((id) => id !== leader)
    await scrapes.take(8)
    await scrapes.take(3, others)
    await scrapes.take(4)
    await replicas.get(leader)?.kill('SIGTERM')
    await scrapes.take(0.5, others)
    await start(leader).ready
    await settled()
    await scrapes.take(14.5)
    for (const id of others) await replicas.get(id)?.kill('SIGKILL')
    await until(async () => (await show([leader], /^quorate_leader_known\S* 0$/m)).length > 0)
    await until(async () => (await show([leader], /^quorate_quorum_margin.*carts.*read\S* -1$/m)).length > 0)
    await scrapes.take(2, [leader])

    const quiet = Array.from({ length: 120 }, (_, quarter) => [quarter / 4] as const)
    for (const sender of Object.keys(SENDERS)) {
      const fires = [...quiet, [31.5, 'QuorateNoLeader', 'QuorateQuorumLost'] as const]
      expect(alertsAsTold({ series: scrapes.seriesOf(sender), fires }), sender).toContain('SUCCESS')
    }
  },
)
