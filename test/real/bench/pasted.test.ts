/** The code and the commands that `bench`, `predict` and `advise` print do what their rows say. */
import { setTimeout as sleep } from 'node:timers/promises'
import { runInThisContext } from 'node:vm'
import { expect, test } from 'vitest'
import { adviceText } from '../../../src/cli/keys/advise.ts'
import { alterCommand } from '../../../src/cli/keys/alter.ts'
import type { Advice, ReplicatedMap, Store } from '../../../src/index.ts'
import { quorate } from '../../support/cli.ts'
import { inRack, urlOf, type Rack } from '../../support/rack.ts'
import { runCommand } from '../../support/run-command.ts'

type Opener = (store: Store, name: string) => ReplicatedMap<number>

const usual: Opener = (store, name) => store.map(name)
const compiled = (code: string): Opener => runInThisContext(`(store, name) => ${code}`) as Opener

/** Three replicas in three zones, with a map that has the default options. */
function withPrices(story: (rack: Rack) => Promise<void>): Promise<void> {
  return inRack({ exchangeMs: 0 }, async (rack) => {
    await Promise.all(['eu', 'us', 'asia'].map((zone, at) => rack.named('abc'.charAt(at), 'abc', { zone })))
    await sleep(5_000)
    await rack.node('a').map('prices').set('tea', 0, { level: 'all' })
    await story(rack)
  })
}

/** Each replica in turn is slow to hear of a write, and then reads it. */
async function hasStaleReads(rack: Rack, open: Opener, name = 'prices'): Promise<boolean> {
  let [price, isStale] = [0, false]
  for (const id of 'abc') await open(rack.node(id), name).get('tea')
  for (const reader of 'abc') {
    const others = 'abc'.replace(reader, '')
    rack.delay(others, reader, 40)
    for (const writer of others.repeat(3)) {
      await sleep(300)
      await open(rack.node(writer), name).set('tea', ++price)
      isStale ||= (await open(rack.node(reader), name).get('tea')) !== price
    }
    rack.heal()
  }
  return isStale
}

async function alter(command: string): Promise<void> {
  const words = (command.replace('NAME', 'prices').match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', ''))
  const { code, stderr } = await runCommand(alterCommand, { urls: { a: urlOf('a') } }, words.slice(2))
  expect([code, stderr]).toEqual([0, expect.any(String)])
}

/** Runs the handle and the command of a report, each in a cluster of its own. */
async function tried(text: string): Promise<readonly boolean[]> {
  const code = /store\.map\(name, \{.*\}\)/.exec(text)?.[0]
  const command = /quorate alter (NAME|prices)( --[a-z]+ ("[^"]*"|[\w-]+))+/.exec(text)?.[0]
  const areStale: boolean[] = []
  if (code !== undefined) {
    const name = code.includes("mode: 'cp'") ? 'seats' : 'prices'
    await withPrices(async (rack) => void areStale.push(await hasStaleReads(rack, compiled(code), name)))
  }
  if (command !== undefined) {
    await withPrices(async (rack) => {
      await alter(command)
      areStale.push(await hasStaleReads(rack, usual))
    })
  }
  return areStale
}

interface Report {
  readonly sections: readonly {
    readonly title: string
    readonly notes: readonly string[]
    readonly rows: readonly {
      readonly name: string
      readonly cells: readonly string[]
      readonly figures: { readonly choice?: string }
    }[]
  }[]
}

test.for([
  [
    ['--r', 'a or b', '--read-percent', '95'],
    [false, false],
  ],
  [
    ['--w', 'a or b', '--read-percent', '5'],
    [false, false],
  ],
  [
    ['--r', 'any of @eu or any of @us', '--read-percent', '95'],
    [false, false],
  ],
  [
    ['--r', '1', '--w', '3'],
    [false, false],
  ],
  [
    ['--r', '1', '--w', '1'],
    [true, true],
  ],
  [
    ['--r', 'local-quorum', '--w', 'each-quorum'],
    [false, false],
  ],
  [['--mode', 'cp'], [false]],
] as const)('bench %j: the fastest setting has stale reads exactly if its row says so', async ([flags, areStale]) => {
  const { stdout } = await quorate([
    'bench',
    ...flags,
    '--profiles',
    'three-regions',
    '--runs',
    '1',
    '--duration',
    '2',
    '--json',
  ])
  const { rows, notes } = (JSON.parse(stdout) as Report).sections.find(({ title }) =>
    title.startsWith('Which'),
  ) as Report['sections'][number]
  const { cells, figures } = rows.find(({ name }) => name === 'of all') as (typeof rows)[number]
  const at = notes.findIndex((note) => note.startsWith(`What ${figures.choice} gives up`))
  expect(notes[at]?.includes('reads can be stale')).toBe(areStale[0])
  expect(await tried(`${cells.at(-1)}\n${notes[at + 1]}`)).toEqual(areStale)
})

test.for([
  ['100 % within 0 ms', false],
  ['50 % within 1000 ms', true],
] as const)('predict --recommend %s: its code and its command are that fresh', async ([promise, isStale]) => {
  const { stdout } = await quorate(['predict', '--profile', 'WAN', '--recommend', promise, '--trials', '20000'])
  expect(await tried(stdout)).toEqual([isStale, isStale])
})

/** Each process reads and writes for as long as the advice watches. */
async function advised(rack: Rack): Promise<Advice> {
  const advice = rack.node('a').advise('prices', { durationMs: 5_000 })
  const calls: Promise<unknown>[] = []
  for (let turn = 0; turn < 1_200; turn++, await sleep(5)) {
    const prices = rack.node('abc'.charAt(turn % 3)).map('prices')
    calls.push(turn % 4 === 0 ? prices.set(`key-${turn % 7}`, turn) : prices.get(`key-${turn % 7}`))
  }
  await Promise.all(calls)
  return advice
}

test('advise: its handle gives stale reads, and its command the fresh setting that it names', async () => {
  await withPrices(async (rack) => {
    await rack.node('a').alterKeyspace('prices', { r: 3, w: 2 })
    const advice = await advised(rack)
    const [options] = /\{ level.*\}/.exec(adviceText(advice)) ?? []
    expect(await hasStaleReads(rack, compiled(`store.map(name, ${options})`))).toBe(true)
    await alter(/quorate alter .*/.exec(adviceText(advice))?.[0] ?? adviceText(advice))
    const [registered] = await rack.node('a').listKeyspaces()
    expect([registered?.read, registered?.write]).toEqual(
      [advice.recommended?.read, advice.recommended?.write].map(String),
    )
    expect(await hasStaleReads(rack, usual)).toBe(false)
  })
})
