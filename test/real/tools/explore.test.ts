/** `explore`: seeds, failures and their replay, and what it refuses. */
import assert from 'node:assert/strict'
import dgram from 'node:dgram'
import http from 'node:http'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { explore, FailedRun, type Simulation } from '../../../src/tools/testing/index.ts'

const ONCE = { runs: 1 } as const
const storedSleep = promisify(setTimeout)
const realTimeout = setTimeout

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
})

async function failureOf(explored: Promise<void>): Promise<FailedRun> {
  return explored.then(
    () => assert.fail('the exploration passed'),
    (error: FailedRun) => error,
  )
}

/** Fails only if a fault makes a call fail. */
async function everyCallSucceeds({ nodes, faults }: Simulation): Promise<void> {
  const failed: string[] = []
  await faults.during(async () => {
    for (let at = 0; at < 12; at++) {
      const stock = nodes[at % 3]?.map('stock', { mode: 'cp' })
      await stock?.set('apples', at).catch(() => failed.push(`set ${at}`))
    }
  })
  assert.equal(failed.length, 0, `${failed.join()} failed`)
}

describe('runs', () => {
  test('each has the next seed, and a cluster without data', async () => {
    const seen: unknown[] = []
    await explore({ replicas: 5, runs: 3 }, async ({ nodes, seed }) => {
      seen.push([seed, nodes.map(({ id }) => id).join(''), await nodes[0].map('notes').get('first')])
      await nodes[1].map('notes').set('first', seed)
    })
    expect(seen).toEqual([1, 2, 3].map((seed) => [seed, 'abcde', undefined]))
  })

  test('a seed alone gives the times, results and random numbers that it has among others', async () => {
    const histories: string[] = []
    const record = async ({ nodes, faults }: Simulation): Promise<void> => {
      const turn = async (node: Simulation['nodes'][0]): Promise<unknown> => {
        const count = node.map<number>('count', { mode: 'cp' })
        const result = await node.withLock('l', () => count.update('k', (old = 0) => old + 1)).catch(String)
        return [result, performance.now(), Date.now(), Math.random()]
      }
      histories.push(JSON.stringify(await faults.during(() => Promise.all(nodes.map(turn)))))
    }
    await explore({ runs: 12 }, record)
    for (let seed = 12; seed >= 1; seed--) await explore({ seed }, record)
    expect(histories.slice(12).toReversed()).toEqual(histories.slice(0, 12))
    expect(new Set(histories).size).toBe(12)
  })

  test('two explorations at once take turns, also after a failure, and code beside them keeps the real clock', async () => {
    const order: string[] = []
    const named = (name: string) => async (simulation: Simulation) => {
      await simulation.clock.advance(10)
      order.push(name)
      if (name === 'first') throw new Error('no')
    }
    const both = Promise.allSettled([
      explore({ seed: '1:none' }, named('first')),
      explore({ runs: 2 }, named('second')),
    ])
    await new Promise((resolve) => setImmediate(resolve))
    expect(Math.abs(Date.now() - performance.timeOrigin)).toBeLessThan(86_400_000)
    expect((await both).map(({ status }) => status)).toEqual(['rejected', 'fulfilled'])
    expect(order).toEqual(['first', 'second', 'second'])
    expect(setTimeout).toBe(realTimeout)
  })

  test('an HTTP server of the service is in the simulation, and no connection outlives its run', async () => {
    await explore({ runs: 3 }, async ({ nodes: [a], seed }) => {
      await a.onStart(() => http.createServer((_, response) => response.end(`${seed}`)).listen(8080))
      const response = await new Promise<http.IncomingMessage>((resolve) => http.get('http://localhost:8080', resolve))
      expect(await text(response)).toBe(`${seed}`)
    })
  })

  test('a sleep whose function was stored before the test follows its clock', async () => {
    await explore(ONCE, async () => {
      const before = Date.now()
      expect(await storedSleep(120_000, 'slept')).toBe('slept')
      expect(Date.now() - before).toBe(120_000)
      await expect(storedSleep(9_000, 0, { signal: AbortSignal.timeout(5) })).rejects.toThrow(/aborted/)
    })
  })
})

describe('a failure', () => {
  test('keeps the error, and tells the seed, the faults that it needs, and a timeline', async () => {
    const failure = await failureOf(explore({}, everyCallSucceeds))
    expect(failure).toBeInstanceOf(FailedRun)
    expect(failure.cause).toBeInstanceOf(assert.AssertionError)
    expect(failure.message.startsWith((failure.cause as Error).message.trimEnd())).toBe(true)
    expect(failure.message).toMatch(/Seed \d+ fails with .* drawn faults?:\n {2}#\d+ .* for \d/)
    expect(failure.message).toMatch(/Timeline:[^]*stock\.set\('apples', \d+\) fails with QUORATE_/)
    expect(failure.message).toContain(`QUORATE_SEED=${failure.seed}`)
  })

  test('is shrunk until every fault is needed', async () => {
    let shrunk = 0
    for (let seed = 1; seed <= 8; seed++) {
      const failure = await explore({ seed }, everyCallSucceeds).catch((error: FailedRun) => error)
      if (failure === undefined) continue
      if (failure.message.includes(' of its ')) shrunk++
      const steps = failure.seed.split(':')[1]?.split(',') ?? []
      for (const left of steps) {
        const others = steps.filter((step) => step !== left).join() || 'none'
        await explore({ seed: `${seed}:${others}` }, everyCallSucceeds)
      }
    }
    expect(shrunk).toBeGreaterThan(0)
  })

  test('replays in one run with the same timeline, by the option and by the variable', async () => {
    const failure = await failureOf(explore({}, everyCallSucceeds))
    const timelineOf = ({ message }: Error): string => message.slice(message.indexOf('Timeline:'))
    const counted = vi.fn<typeof everyCallSucceeds>(everyCallSucceeds)
    expect(timelineOf(await failureOf(explore({ seed: failure.seed }, counted)))).toBe(timelineOf(failure))
    vi.stubEnv('QUORATE_SEED', failure.seed)
    expect(timelineOf(await failureOf(explore({}, counted)))).toBe(timelineOf(failure))
    expect(counted).toHaveBeenCalledTimes(2)
  })

  test('that does not repeat says so', async () => {
    let runs = 0
    const { message } = await failureOf(explore({}, () => assert.notEqual(++runs, 2)))
    expect(message).toMatch(/Seed 2 [^]*did not fail like this again/)
  })

  test('can be the exception of a timer', async () => {
    const error = new Error('in a timer')
    const explored = explore(ONCE, ({ clock }) => {
      setTimeout(() => assert.ifError(error), 5)
      return clock.advance('1s')
    })
    expect((await failureOf(explored)).message).toMatch(/in a timer[^]*Seed 1/)
  })

  test('has a short timeline after many calls', async () => {
    const explored = explore({ seed: '1:none' }, async ({ nodes: [a] }) => {
      for (let at = 0; at < 100; at++) await a.map('notes').set('k', at)
      assert.fail('late')
    })
    const { message } = await failureOf(explored)
    expect(message).toMatch(/70 more[^]*set\('k', 99\) -> ok/)
    expect(message.split('\n').length).toBeLessThan(45)
  })
})

describe('a test that hangs', () => {
  test.for<readonly [string, (simulation: Simulation) => unknown, RegExp]>([
    ['waits for nothing', () => new Promise(() => {}), /has not ended after 5 minutes/],
    [
      'waits beside an interval',
      () => new Promise(() => setInterval(() => {}, 1_000)),
      /has not ended after 5 minutes/,
    ],
    [
      'calls a paused node',
      ({ nodes: [a], faults }) => (faults.pause('a'), a.map('notes').get('k')),
      /a is paused\n.*notes\.get\('k'\) has not ended/,
    ],
    [
      'spins on immediates',
      async () => {
        for (;;) await new Promise((resolve) => setImmediate(resolve))
      },
      /lets no time pass/,
    ],
    [
      'repeats a call that fails at once',
      async ({ nodes: [a] }) => {
        const notes = a.map('notes', { mode: 'ap' })
        for (;;) await notes.get(5 as never).catch(() => {})
      },
      /lets no time pass/,
    ],
  ])('%s: gives QUORATE_TIMEOUT', async ([, body, message]) => {
    const failure = await failureOf(explore({ seed: '1:none' }, body))
    expect(failure).toMatchObject({ name: 'QuorateError', code: 'QUORATE_TIMEOUT' })
    expect(failure.message).toMatch(message)
  })
})

describe('what is refused', () => {
  async function expectRefusal(explored: Promise<void>, message: RegExp): Promise<void> {
    const failure = await failureOf(explored)
    expect(failure).toMatchObject({ name: 'QuorateError', code: 'QUORATE_INVALID_OPTION' })
    expect(failure.message).toMatch(message)
  }

  test.for<readonly [string, (port: number) => unknown, RegExp]>([
    ['fetch', (port) => fetch(`http://127.0.0.1:${port}/`).catch(() => {}), /fetches http:\/\/127/],
    ['http.get', (port) => http.get({ host: '127.0.0.1', port }).on('error', () => {}), /connects to 127.0.0.1:\d+/],
    ['net.connect', (port) => net.connect(port).on('error', () => {}), /connects to 127.0.0.1:\d+/],
    ['a socket', (port) => new net.Socket().connect(port, '127.0.0.1'), /connects a real socket/],
    ['UDP', () => dgram.createSocket('udp4').bind(0, '127.0.0.1'), /opens a UDP socket/],
  ])('a real connection by %s: none is made', async ([, open, message]) => {
    let connections = 0
    const server = http.createServer((_, response) => response.end()).on('connection', () => connections++)
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address() as net.AddressInfo
    await expectRefusal(
      explore({}, () => open(port)),
      message,
    )
    await new Promise((resolve) => server.close(resolve))
    expect(connections).toBe(0)
  })

  test('a fake of fetch is not', async () => {
    vi.stubGlobal('fetch', () => Promise.resolve('faked'))
    await explore(ONCE, async () => expect(await fetch('http://127.0.0.1/')).toBe('faked'))
  })

  test.for<readonly [string, () => unknown]>([
    ['fake timers', () => vi.useFakeTimers()],
    ['a fake date', () => vi.setSystemTime(0)],
  ])('%s: before the test, and inside it', async ([, fake]) => {
    fake()
    await expectRefusal(
      explore({}, () => {}),
      /fake timers/,
    )
    vi.useRealTimers()
    await expectRefusal(
      explore({}, ({ nodes: [a] }) => (fake(), a.map('notes').get('k'))),
      /fake timers/,
    )
    vi.useRealTimers()
    expect(Math.abs(Date.now() - performance.timeOrigin)).toBeLessThan(86_400_000)
    await explore(ONCE, ({ clock }) => clock.advance('1m'))
  })

  test.for<readonly [unknown, RegExp]>([
    [{ run: 5 }, /"run" is not an option of explore/],
    [{ runs: 0 }, /runs is 0/],
    [{ runs: '5' }, /runs is "5"/],
    [{ replicas: 10 }, /replicas is 10/],
    [{ seed: -1 }, /seed is -1/],
    [{ seed: '3:' }, /seed is "3:"/],
    [null, /give an object/],
    [() => {}, /options first/],
  ])('the options %o', async ([options, message]) => {
    await expectRefusal(
      explore(options as never, () => {}),
      message,
    )
  })

  test('a missing test, an invalid variable, and an exploration inside another', async () => {
    await expectRefusal(explore({}, undefined as never), /the test is undefined/)
    await explore(ONCE, () =>
      expectRefusal(
        explore({}, () => {}),
        /inside a simulated test/,
      ),
    )
    vi.stubEnv('QUORATE_SEED', 'x')
    await expectRefusal(
      explore({}, () => {}),
      /QUORATE_SEED is "x"/,
    )
    vi.stubEnv('QUORATE_SEED', '')
    await explore(ONCE, () => {})
  })
})
