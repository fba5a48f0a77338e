/** Watching keys over HTTP, as browsers and as curl do it. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { ask, serveCluster, type Served } from '../../support/http.ts'
import { until } from '../../support/patience.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

let served: Served
beforeAll(async () => void (served = await serveCluster({ streamsMax: 3, heartbeatMs: 100 })))
afterAll(() => served.close())

interface Event {
  readonly id: string | undefined
  readonly data: Readonly<Record<string, unknown>>
}

/** An open stream, with the events that came so far. */
async function open(
  path: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<{ readonly events: Event[]; readonly close: () => void; readonly text: () => string }> {
  const ending = new AbortController()
  const response = await fetch(`${served.http.url}${path}`, { headers, signal: ending.signal })
  expect([response.status, response.headers.get('content-type')]).toEqual([200, 'text/event-stream'])
  const events: Event[] = []
  let text = ''
  const read = async (): Promise<void> => {
    const decoder = new TextDecoder()
    for await (const chunk of response.body as unknown as AsyncIterable<Uint8Array>) {
      text += decoder.decode(chunk, { stream: true })
      const whole = [...text.matchAll(/^(?:id: (.*)\n)?data: (.*)\n\n/gm)]
      events.splice(
        0,
        events.length,
        ...whole.map(([, id, data = '']) => ({ id, data: JSON.parse(data) as Event['data'] })),
      )
    }
  }
  read().catch(() => {})
  return { events, close: () => ending.abort(), text: () => text }
}

test('a watched map: the present values, then changes, and the rest after a reconnection', async () => {
  const flags = served.cluster.store.map('flags')
  await flags.set('a', 1)
  await flags.set('other', 1)
  const { events, close, text } = await open('/watch/flags?prefix=a')
  await until(() => events.length === 2)
  await flags.set('a', [2])
  await until(() => events.length === 3)
  expect(events.map(({ data }) => data)).toEqual([
    { kind: 'set', key: 'a', value: 1 },
    { kind: 'synced' },
    { kind: 'set', key: 'a', value: [2] },
  ])
  await until(() => text().includes(': still here'))
  close()
  await flags.delete('a')
  const later = await open('/watch/flags?prefix=a', { 'last-event-id': events[2]?.id ?? '' })
  await until(() => later.events.length === 1)
  expect(later.events[0]?.data).toEqual({ kind: 'delete', key: 'a' })
  later.close()
})

test('one key: is told also when it does not exist', async () => {
  await served.cluster.store.map('flags').set('some', 1)
  const { events, close } = await open('/watch/flags/none?level=1')
  await until(() => events.length === 2)
  expect(events.map(({ data }) => data)).toEqual([{ kind: 'delete', key: 'none' }, { kind: 'synced' }])
  close()
})

test('requests that make no sense: are answered with a status, and so is one too many', async () => {
  await served.cluster.store.map('flags').set('some', 1)
  const { url } = served.http
  expect(await ask(`${url}/watch/none`)).toMatchObject({ status: 404, json: { reason: 'no-such-map' } })
  expect(await ask(`${url}/watch/flags?level=9`)).toMatchObject({ status: 400 })
  expect(await ask(`${url}/watch/flags?since=x`)).toMatchObject({ status: 400 })
  expect(await ask(`${url}/watch/flags/a?prefix=b`)).toMatchObject({ status: 400 })
  expect(await ask(`${url}/watch/flags`, { method: 'PUT' })).toMatchObject({ status: 405 })
  expect(await ask(`${url}/watch/flags`, { method: 'HEAD' })).toMatchObject({ status: 200 })
  const streams = await Promise.all([1, 2, 3].map(() => open('/watch/flags')))
  expect(await ask(`${url}/watch/flags`)).toMatchObject({ status: 503, json: { code: 'QUORATE_OVERLOADED' } })
  for (const { close } of streams) close()
  await until(async () => {
    const again = await fetch(`${url}/watch/flags`, { method: 'HEAD' })
    return again.status === 200
  })
})

test('a map that cannot be looked up: is unavailable, as for a watcher of the library', async () => {
  const { cluster, http, close } = await serveCluster()
  onTestFinished(close)
  await Promise.all([cluster.kill('b'), cluster.kill('c')])
  expect(await ask(`${http.url}/watch/unknown`)).toMatchObject({ status: 503, json: { code: 'QUORATE_UNAVAILABLE' } })
})
