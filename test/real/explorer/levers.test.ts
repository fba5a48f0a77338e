/**
 * The levers over HTTP: they do what they say, refuse everybody else's pages, and answer nonsense with a clear status.
 */
import { readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePlace, Started, type Place } from '../../support/cli.ts'
import { ask, type Said } from '../../support/http.ts'
import { until } from '../../support/patience.ts'

let place: Place
let started: Started

beforeAll(async () => {
  place = await freePlace()
  started = new Started(place.args)
  await started.event('started')
})

afterAll(async () => {
  await started?.stop('SIGTERM')
  place?.remove()
})

const at = (path: string): string => `http://127.0.0.1:${place.port}${path}`
const pull = (name: string, body: unknown, headers: Readonly<Record<string, string>> = {}): Promise<Said> =>
  ask(at(`/admin/${name}`), { method: 'POST', body: JSON.stringify(body), headers })

interface Cluster {
  readonly replicas: readonly { readonly id: string; readonly state: string; readonly pid?: number }[]
  readonly play: { readonly links: readonly { readonly from: string; readonly to: string; readonly isCut: boolean }[] }
}

async function cluster(): Promise<Cluster> {
  return (await ask(at('/cluster'))).json as unknown as Cluster
}

async function stateOf(id: string): Promise<Cluster['replicas'][number] | undefined> {
  return (await cluster()).replicas.find((replica) => replica.id === id)
}

test.for([
  ['a body that is no object', 'link', [1]],
  ['a field that there is not', 'heal', { now: true }],
  ['a replica that there is not', 'replica', { id: 'z', action: 'kill' }],
  ['an action that there is not', 'replica', { id: 'a', action: 'explode' }],
  ['a link that there is not', 'link', { from: 'a', to: 'a', state: 'cut' }],
  ['a state that there is not', 'link', { from: 'a', to: 'b', state: 'wet' }],
  ['a delay of a day', 'link', { from: 'a', to: 'b', state: 'slow', delayMs: 86_400_000 }],
  ['sides that are none', 'partition', { sides: [['a'], 'b'] }],
  ['sides of others', 'partition', { sides: [['a', '__proto__']] }],
  ['a value without end', 'call', { kind: 'write', via: 'a', key: 'k', value: 'x'.repeat(65), level: 'one' }],
  ['a level that there is not', 'call', { kind: 'write', via: 'a', key: 'k', value: 'x', level: 'most' }],
  ['no value', 'call', { kind: 'write', via: 'a', key: 'k', level: 'one' }],
  ['steady writes through nobody', 'steady', { via: 'nobody' }],
  ['a key that addresses resolve away', 'key', { key: '..' }],
  ['half a character as a key', 'key', { key: '\ud83d' }],
  ['a sixth step', 'story', { step: 6 }],
  ['healing of replicas that is neither on nor off', 'heal', { replicas: 'all' }],
  ['a choice of the replica that is added', 'add', { id: 'z' }],
  ['a removal without a replica', 'remove', {}],
  ['a replacement of a replica that there is not', 'replace', { id: 'z' }],
] as const)('levers: %s is 400', async ([, name, body]) => {
  expect(await pull(name, body)).toMatchObject({ status: 400, json: { code: 'QUORATE_INVALID_OPTION' } })
})

test('levers: bad JSON is 400, a huge body 413, a wrong method 405, an unknown lever 404', async () => {
  expect((await ask(at('/admin/heal'), { method: 'POST', body: '{' })).status).toBe(400)
  const huge = `{"from":"${'x'.repeat(5_000_000)}"}`
  expect((await fetch(at('/admin/link'), { method: 'POST', body: huge })).status).toBe(413)
  expect((await ask(at('/admin/heal'))).status).toBe(405)
  expect((await pull('toString', {})).status).toBe(404)
  expect((await pull('format', {})).status).toBe(404)
  expect((await ask(at('/page/../http-server.ts'))).status).toBe(404)
  expect((await ask(at('/page/tsconfig.json'))).status).toBe(404)
  expect((await ask(at('/cluster/secrets'))).status).toBe(404)
})

test.for([
  ['a foreign page', { origin: 'https://evil.example' }],
  ['a form on a foreign page', { origin: 'null', 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' }],
  ['a page on another port', { origin: 'http://127.0.0.1:3000', 'sec-fetch-site': 'same-site' }],
  ['a name that was made to point here', { host: 'evil.example' }],
] as const)('levers: %s pulls none', async ([, headers]) => {
  expect((await pull('partition', { sides: [['a'], ['b', 'c']] }, headers)).status).toBe(403)
  expect((await cluster()).play.links.some(({ isCut }) => isCut)).toBe(false)
})

interface Written {
  readonly play: {
    readonly sides: readonly (readonly string[])[]
    readonly story: { readonly playing?: number }
    readonly writes: readonly {
      readonly via: string
      readonly value: string
      readonly ap: { readonly ok: boolean }
      readonly cp?: { readonly ok: boolean; readonly reached: number; readonly required: number }
    }[]
  }
}

test('levers: a step of the story plays those that it needs, and ends when something else is done', async () => {
  expect((await pull('story', { step: 3 })).json).toEqual({ step: 3, finished: true })
  const { play } = (await ask(at('/cluster'))).json as unknown as Written
  expect(play.sides).toEqual([['a', 'c'], ['b']])
  expect(play.writes).toMatchObject([
    { via: 'a', value: 'pear', ap: { ok: true }, cp: { ok: true } },
    { via: 'a', value: 'plum', ap: { ok: true }, cp: { ok: true } },
    { via: 'b', value: 'lemon', ap: { ok: true }, cp: { ok: false, reached: 1, required: 2 } },
  ])
  // The first step heals the cut, and waits until all replicas reach each other again.
  const first = pull('story', { step: 1 })
  await until(async () => ((await ask(at('/cluster'))).json as unknown as Written).play.story.playing === 1)
  await pull('heal', {})
  expect((await first).json).toEqual({ step: 1, finished: false })
  expect((await pull('story', { step: 5 })).json).toEqual({ step: 5, finished: true })
})

test('levers: a replica that never led has no token', async () => {
  const replies = await Promise.all(['a', 'b', 'c'].map((replica) => pull('visit', { replica })))
  expect(replies.map(({ status }) => status)).toContain(409)
})

test('levers: a killed replica stays away until it is started, as another process', async () => {
  const before = (await stateOf('c'))?.pid
  expect((await pull('replica', { id: 'c', action: 'kill' })).status).toBe(200)
  await until(async () => (await stateOf('c'))?.pid === undefined)
  expect((await stateOf('c'))?.state).toBe('killed')
  await pull('replica', { id: 'c', action: 'revive' })
  await until(async () => (await stateOf('c'))?.state === 'running')
  expect((await stateOf('c'))?.pid).not.toBe(before)
})

test('levers: a frozen replica gives no answer, which is unknown and not a refusal', async () => {
  await pull('replica', { id: 'b', action: 'pause' })
  const said = await pull('call', { kind: 'write', via: 'b', key: 'k', value: 'x', level: 'one' })
  expect(said.json).toMatchObject({ ap: { ok: false, answer: { outcome: 'unknown' } } })
  await pull('replica', { id: 'b', action: 'revive' })
  await until(async () => {
    const { json } = await pull('call', { kind: 'write', via: 'b', key: 'k', value: 'x', level: 'one' })
    return (json as { readonly cp?: { readonly ok: boolean } } | undefined)?.cp?.ok === true
  })
})

test('levers: a reader of the cluster that reads nothing harms nobody', async () => {
  const deaf = connect(place.port, '127.0.0.1')
  deaf.pause()
  deaf.write('GET /cluster/events HTTP/1.1\r\nHost: localhost\r\n\r\n')
  const stream = await fetch(at('/cluster/events'))
  const reader = stream.body?.getReader()
  let text = ''
  while (!text.includes('"kind":"state"')) text += Buffer.from((await reader?.read())?.value ?? []).toString()
  await reader?.cancel()
  expect((await cluster()).replicas).toHaveLength(3)
  deaf.destroy()
})

test('levers: a browser is given the page, a shell the commands', async () => {
  const page = await ask(at('/'), { headers: { accept: 'text/html,*/*' } })
  expect(page.headers['content-type']).toContain('text/html')
  expect(page.headers['content-security-policy']).toContain("script-src 'self'")
  const parts = [...page.text.matchAll(/(?:src|href)="(page\/[^"]+)"/g)].map(([, part]) => `/${part}`)
  expect(parts).toHaveLength(3)
  const modules = readdirSync(new URL('../../../src/http/dashboard/page/', import.meta.url)).filter((name) =>
    name.endsWith('js'),
  )
  for (const part of [...parts, ...modules.map((name) => `/page/${name}`)]) {
    expect((await ask(at(part))).status, part).toBe(200)
  }
  expect((await ask(at('/'))).headers['content-type']).toContain('text/plain')
})

test('a replica whose machine is lost has another process, with the data, also after all were stopped', async () => {
  await pull('heal', { replicas: true })
  const call = { key: 'replaced', level: 'all', via: 'a' }
  const both = async (more: object): Promise<Record<'ap' | 'cp', { ok: boolean; answer: { value?: unknown } }>> => {
    return (await pull('call', { ...call, ...more })).json as never
  }
  await until(async () => {
    const { ap, cp } = await both({ kind: 'replace', value: 'kept' })
    return ap.ok && cp.ok
  })
  const pidOf = async (): Promise<unknown> => (await cluster()).replicas.find(({ id }) => id === 'c')?.pid
  const before = await pidOf()
  expect((await pull('replace', { id: 'c' })).json).toMatchObject({ id: 'c' })
  expect(await pidOf()).not.toBe(before)
  expect(readdirSync(place.data)).not.toContain('c')
  const isThere = async (): Promise<boolean> => {
    const { ap, cp } = await both({ kind: 'read', via: 'c' })
    return ap.ok && cp.ok
  }
  await until(isThere)
  await started.stop('SIGTERM')
  started = new Started(place.args)
  await started.event('started')
  await until(isThere)
  expect(await both({ kind: 'read', via: 'c' })).toMatchObject({ ap: { ok: true }, cp: { ok: true } })
})

test('a replica is added and removed: the page plays with four meanwhile, and the network can be cut between any of them', async () => {
  await pull('heal', { replicas: true })
  await pull('replica', { id: 'c', action: 'pause' })
  await until(async () => {
    const { replicas } = (await ask(at('/status'))).json as { replicas: Record<string, { state: string }> }
    return replicas['c']?.state === 'unreachable'
  })
  expect((await pull('add', {})).text).toMatch(/replica c does not serve.*: start it/)
  // The addition waits until c has answered again.
  await pull('replica', { id: 'c', action: 'revive' })
  expect((await pull('add', {})).json).toEqual({ id: 'd' })
  expect((await cluster()).replicas.map(({ id }) => id)).toEqual(['a', 'b', 'c', 'd'])
  await pull('partition', {
    sides: [
      ['a', 'd'],
      ['b', 'c'],
    ],
  })
  const write = { kind: 'write', key: 'added', value: 'x', level: 'one' }
  await until(async () => {
    const { json } = await pull('call', { ...write, via: 'd' })
    const { ap, cp } = json as unknown as Record<'ap' | 'cp', { readonly ok: boolean }>
    return ap.ok && !cp.ok
  })
  await pull('heal', {})
  await until(async () => {
    const { json } = await pull('call', { ...write, via: 'd' })
    return (json as unknown as { readonly cp: { readonly ok: boolean } }).cp.ok
  })

  expect((await pull('remove', { id: 'z' })).json).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  await pull('replica', { id: 'c', action: 'kill' })
  await until(async () => (await stateOf('c'))?.pid === undefined)
  await pull('replica', { id: 'c', action: 'revive' })
  expect((await pull('remove', { id: 'd' })).json).toEqual({ id: 'd' })
  expect((await cluster()).replicas.map(({ id }) => id)).toEqual(['a', 'b', 'c'])
  await until(async () => {
    const { json } = await pull('call', { ...write, level: 'all', via: 'a' })
    const { ap, cp } = json as unknown as Record<'ap' | 'cp', { readonly ok: boolean }>
    return ap.ok && cp.ok
  })
})

test('the first replicas can all be removed: the one that is left has the keys of the page, also after a restart', async () => {
  expect((await pull('add', {})).json).toEqual({ id: 'e' })
  for (const id of ['a', 'b', 'c']) expect((await pull('remove', { id })).json).toEqual({ id })
  expect((await pull('remove', { id: 'e' })).json).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  await started.stop('SIGTERM')
  started = new Started(place.args)
  await started.event('started')
  expect((await pull('add', {})).json).toEqual({ id: 'f' })
  const { json } = await pull('call', { kind: 'read', key: 'replaced', level: 'all', via: 'f' })
  const kept = { ok: true, answer: { value: 'kept' } }
  expect(json).toMatchObject({ ap: kept, cp: kept })
})
