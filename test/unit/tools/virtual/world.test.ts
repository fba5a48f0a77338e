/** The parts of a virtual world, each held against what Node.js and TCP do. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer, get, type IncomingMessage } from 'node:http'
import { connect, createServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { runVirtual, type VirtualWorld } from '../../../../src/tools/virtual/world.ts'

const inWorld = <Result>(program: (world: VirtualWorld) => Promise<Result>): Promise<Result> =>
  runVirtual({ seed: 1 }, program)

describe('time', () => {
  test('timers: fire in the order of their times, and a day takes none', () =>
    inWorld(async (world) => {
      const fired: string[] = []
      setTimeout(() => fired.push(`late at ${performance.now()}`), 86_400_000)
      setTimeout((word: string) => fired.push(word), 5, 'soon')
      setImmediate(() => fired.push('at once'))
      clearTimeout(setTimeout(() => fired.push('cleared'), 1))
      const interval = setInterval(() => fired.push('again'), 10)
      await sleep(25)
      clearInterval(interval)
      await sleep(86_400_000)
      expect(fired).toEqual(['at once', 'soon', 'again', 'again', 'late at 86400000'])
      expect([world.elapsedMs, new Date().toISOString()]).toEqual([86_400_025, '2026-01-02T00:00:00.025Z'])
    }))

  test('a sleep: ends by its signal', () =>
    inWorld(async (world) => {
      await expect(sleep(100, 0, { signal: AbortSignal.timeout(7) })).rejects.toMatchObject({ name: 'AbortError' })
      expect(world.elapsedMs).toBe(7)
    }))

  test('a loop that waits for the clock: ends', () =>
    inWorld(async (world) => {
      while (performance.now() < 50);
      expect(world.elapsedMs).toBeCloseTo(50, 1)
    }))

  test('a clock with an offset and a rate: only its machine sees it, and its timers follow', () =>
    inWorld(async (world) => {
      const fast = world.machine('fast')
      fast.clock.setOffset(60_000)
      const woke = fast.run(async () => (await sleep(1_000), [performance.now(), Date.now()]))
      await sleep(500)
      fast.clock.setRate(2)
      expect(await woke).toEqual([1_000, Date.UTC(2026, 0, 1) + 61_000])
      expect([world.elapsedMs, Date.now()]).toEqual([750, Date.UTC(2026, 0, 1) + 750])
    }))

  test('a clock that stands still: no timer of its machine fires until it runs again', () =>
    inWorld(async (world) => {
      const frozen = world.machine('frozen')
      const woke = frozen.run(async () => (await sleep(100), performance.now()))
      frozen.clock.setRate(0)
      await sleep(5_000)
      frozen.clock.setRate(1)
      expect([await woke, world.elapsedMs]).toEqual([100, 5_100])
    }))

  test('a paused machine: finds its clock advanced. A crashed one: never wakes', () =>
    inWorld(async (world) => {
      const woke: string[] = []
      const [paused, crashed] = [world.machine('paused'), world.machine('crashed')]
      for (const machine of [paused, crashed]) {
        machine.run(() => setTimeout(() => woke.push(`${machine.name} at ${performance.now()}`), 10))
      }
      paused.pause()
      crashed.crash()
      await sleep(300)
      paused.resume()
      await sleep(300)
      expect(woke).toEqual(['paused at 300'])
    }))
})

describe('the seed', () => {
  const drawn = (seed: number): Promise<unknown[]> =>
    runVirtual({ seed }, async () => [Math.random(), randomBytes(8).toString('hex'), randomInt(1e9), randomUUID()])

  test('decides every random number', async () => {
    const [first, again, other] = [await drawn(1), await drawn(1), await drawn(2)]
    expect(again).toEqual(first)
    expect(other.filter((value) => first.includes(value))).toEqual([])
  })

  test('is in the error of a program', async () => {
    const failing = runVirtual({ seed: 42 }, async () => {
      await sleep(30)
      throw new Error('sold twice')
    })
    await expect(failing).rejects.toThrow('sold twice\nIn the virtual world of seed 42, after 30 ms.')
  })

  test('after the world: clocks and randomness are real, also through references that were kept', async () => {
    const { now } = Date
    const kept = await inWorld(async () => ({ random: Math.random, now: Date.now, first: Math.random() }))
    expect(Date.now).toBe(now)
    expect(Math.abs(kept.now() - now())).toBeLessThan(60_000)
    expect(kept.random()).not.toBe(await inWorld(async () => (Math.random(), Math.random())))
  })

  test('a second world at the same time, a seed or a fault that cannot be: refused', async () => {
    const refused = { code: 'QUORATE_INVALID_OPTION' }
    await expect(runVirtual({ seed: Number.NaN }, async () => {})).rejects.toMatchObject(refused)
    await inWorld(async (world) => {
      await expect(inWorld(async () => {})).rejects.toMatchObject(refused)
      expect(() => world.network.cut({ from: 'main', to: 'typo' })).toThrow('there is no machine "typo"')
      expect(() => world.machine().clock.setRate(-1)).toThrow('the rate of a clock is -1')
    })
  })
})

describe('the network', () => {
  /** A connection from the main machine to `far`, and what has arrived at both ends, with the time. */
  async function connected(world: VirtualWorld): Promise<{ near: Socket; far: Socket; arrived: string[] }> {
    const server = world.machine('far').run(() => createServer().listen(7000))
    const near = connect(7000)
    const [[far]] = (await Promise.all([once(server, 'connection'), once(near, 'connect')])) as [[Socket], unknown]
    const arrived: string[] = []
    const startMs = world.elapsedMs
    for (const end of [near, far])
      end.on('data', (bytes) => arrived.push(`${String(bytes)} at ${world.elapsedMs - startMs}`))
    return { near, far, arrived }
  }

  test('a cut in one direction: holds those bytes back until it heals, in order', () =>
    inWorld(async (world) => {
      const { near, far, arrived } = await connected(world)
      world.network.cut({ from: 'main', to: 'far' })
      near.write('one')
      far.write('back')
      await sleep(50)
      near.write('two')
      await sleep(50)
      world.network.heal()
      await sleep(50)
      expect(arrived).toEqual(['back at 1', 'one at 101', 'two at 101'])
    }))

  test('a slow link: delays one direction, and later bytes do not overtake', () =>
    inWorld(async (world) => {
      const { near, far, arrived } = await connected(world)
      world.network.slow({ from: 'main', to: 'far', delayMs: 40 })
      near.write('slow')
      far.write('back')
      world.network.heal()
      near.write('behind')
      await sleep(50)
      expect(arrived).toEqual(['back at 1', 'slow at 41', 'behind at 41'])
    }))

  test('a reader that is paused: the writer has to wait, and nothing is lost', () =>
    inWorld(async (world) => {
      const { near, far } = await connected(world)
      far.removeAllListeners('data').resume()
      world.machine('far').pause()
      for (let i = 0; i < 8; i++) near.write(Buffer.alloc(2 ** 20))
      await sleep(1_000)
      expect([near.writableLength > 0, far.bytesRead]).toEqual([true, 0])
      world.machine('far').resume()
      await sleep(10)
      expect([near.writableLength, far.bytesRead]).toEqual([0, 8 * 2 ** 20])
    }))

  test('a crash: ends its connections and frees its port. Behind a cut no refusal arrives', () =>
    inWorld(async (world) => {
      const { near } = await connected(world)
      await expect(once(createServer().listen(7000), 'listening')).rejects.toMatchObject({ code: 'EADDRINUSE' })
      world.machine('far').crash()
      await once(near, 'close')
      world.network.partition(['main'], ['far'])
      const refusal = once(connect(7000), 'connect').catch(({ code }: NodeJS.ErrnoException) => code)
      expect(await Promise.race([refusal, sleep(1_000, 'silence')])).toBe('silence')
      world.network.heal()
      expect(await refusal).toBe('ECONNREFUSED')
      await once(createServer().listen(7000), 'listening')
    }))

  test('node:http: serves a request, and closes', () =>
    inWorld(async (world) => {
      const server = world
        .machine('far')
        .run(() => createHttpServer((_, response) => response.end('hello')).listen(8080))
      const [response] = (await once(get('http://localhost:8080'), 'response')) as [IncomingMessage]
      expect([await text(response), world.elapsedMs]).toEqual(['hello', 4])
      await once(server.close(), 'close')
      expect(server.listening).toBe(false)
    }))
})
