/**
 * Functions of the application that throw, reject or never end: each ends its own call, nothing surfaces that was handed
 * to a caller, and the store goes on.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getEventListeners } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { connect, QuorateError, type CpKeyspace, type QuorateError as Failure } from '../../../src/index.ts'
import { surfaced } from '../../support/surfaced.ts'
import { errorOf, sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const shared = sharedCluster()
let names = 0

const KEYSPACES = [
  ['a keyspace of siblings', () => shared().store.keyspace<number>(`ap-${++names}`, { mode: 'ap' })],
  ['registers', () => shared().store.keyspace<number>(`cp-${++names}`, { mode: 'cp' })],
  ['registers with a leader', () => shared().store.keyspace<number>(`led-${++names}`, { mode: 'cp', leader: true })],
  [
    'registers in the process of a replica',
    () => shared().node('a').keyspace<number>(`here-${++names}`, { mode: 'cp' }),
  ],
] as const

function unlike(): unknown {
  const refuse = (): never => {
    throw new Error('no')
  }
  return new Proxy({}, { get: refuse, getPrototypeOf: refuse, ownKeys: refuse, has: refuse })
}

describe.each(KEYSPACES)('an update in %s', (_, open) => {
  test.each([
    ['an error', new Error('taken')],
    ['nothing', undefined],
    ['a symbol', Symbol('s')],
    ['an object without a prototype', Object.create(null)],
    ['a proxy that throws', unlike()],
  ] as const)('whose function throws %s: rejects, and the next call is answered', async (what, thrown) => {
    const keyspace = open()
    await keyspace.put('k', 1)
    const throws = (): never => {
      throw thrown
    }
    const errors = await surfaced(async () => {
      const ends = await Promise.allSettled([keyspace.update('k', throws), keyspace.update('k', async () => throws())])
      expect(ends.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
      if (what === 'an error') for (const end of ends) expect(end).toMatchObject({ reason: thrown })
      expect((await keyspace.get('k')).value).toBe(1)
    })
    expect(errors).toEqual([])
  })

  test('whose promise comes too late: ends in time, and writes nothing', async () => {
    const keyspace = open()
    await keyspace.put('k', 1)
    let end = (_value: number): void => {}
    const errors = await surfaced(async () => {
      const made = new Promise<number>((resolve) => (end = resolve))
      const error = await errorOf(keyspace.update('k', () => made, { timeoutMs: 150 }))
      expect(error).toMatchObject({ code: 'QUORATE_TIMEOUT', outcome: 'none', retry: 'safe' })
      end(2)
      await turn()
      expect((await keyspace.get('k')).value).toBe(1)
    })
    expect(errors).toEqual([])
  })

  test('whose signal is aborted while its function runs: ends at once, whatever the promise comes to', async () => {
    const keyspace = open()
    await keyspace.put('k', 1)
    const controller = new AbortController()
    let fail = (_error: Error): void => {}
    const errors = await surfaced(async () => {
      const made = (): Promise<number> => {
        setImmediate(() => controller.abort())
        return new Promise<number>((_resolve, reject) => (fail = reject))
      }
      const error = await errorOf(keyspace.update('k', made, { signal: controller.signal }))
      expect(error).toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'none' })
      fail(new Error('too late to matter'))
    })
    expect(errors).toEqual([])
    expect(getEventListeners(controller.signal, 'abort')).toEqual([])
  })

  test('whose function gives something that is awaited: awaits it once', async () => {
    const keyspace = open()
    await keyspace.put('k', 1)
    const then = vi.fn<(resolve: (value: number) => void) => void>((resolve) => resolve(2))
    // oxlint-disable-next-line unicorn/no-thenable
    await keyspace.update('k', () => ({ then }) as unknown as Promise<number>)
    expect(then).toHaveBeenCalledOnce()
    expect((await keyspace.get('k')).value).toBe(2)
  })
})

describe('the function of an update in a register', () => {
  /** Runs this while the machine is in the middle of its turn. */
  async function during(keyspace: CpKeyspace<number>, run: () => void): Promise<void> {
    let isDone = false
    await keyspace.update('k', () => {
      if (!isDone) run()
      isDone = true
      return 2
    })
  }

  test('that calls the store: is refused what it asks, and its own change is made', async () => {
    const { store } = shared()
    const keyspace = store.keyspace<number>(`cp-${++names}`, { mode: 'cp' })
    const refused: unknown[] = []
    const asks = [() => store.campaign('g'), () => store.observe('g')]
    await during(keyspace, () => {
      for (const ask of asks) {
        try {
          ask()
        } catch (error) {
          refused.push(error)
        }
      }
    })
    expect(refused).toMatchObject(asks.map(() => ({ code: 'QUORATE_INVALID_OPTION' })))
    expect((await keyspace.get('k')).value).toBe(2)
  })

  test('that closes a seat: gives it up', async () => {
    const { store } = shared()
    const keyspace = store.keyspace<number>(`cp-${++names}`, { mode: 'cp' })
    const seat = store.campaign('closed-inside')
    await new Promise((resolve) => seat.once('elected', resolve))
    await during(keyspace, () => seat.close())
    expect(seat.isLeader).toBe(false)
  })

  test('that closes the store: ends it, and the call with it', async () => {
    const client = await connect({ replicas: shared().urls })
    const keyspace = client.keyspace<number>(`cp-${++names}`, { mode: 'cp' })
    const [end] = await Promise.allSettled([during(keyspace, () => void client.close())])
    if (end.status === 'rejected') expect(end.reason).toMatchObject({ code: 'QUORATE_CLOSED' })
    expect(await errorOf(keyspace.get('k'))).toMatchObject({ code: 'QUORATE_CLOSED' })
  })
})

describe('those who are told', () => {
  async function answers(): Promise<void> {
    const keyspace = shared().store.keyspace<number>(`ap-${++names}`, { mode: 'ap' })
    await keyspace.put('k', 1)
    expect((await keyspace.get('k')).value).toBe(1)
  }

  test('an observer that throws: the others are told all the same', async () => {
    const { store } = shared()
    const told = vi.fn<(notice: unknown) => void>()
    const stops = [() => expect.fail('a bad observer'), told].map((listener) => store.observe(listener))
    const errors = await surfaced(async () => {
      await errorOf(store.keyspace(`ap-${++names}`, { mode: 'ap' }).get('k', { level: 9 }))
      await errorOf(store.keyspace('nobody', { mode: 'ap' }).get('k', { signal: AbortSignal.abort() }))
      const keyspace = store.keyspace<number>(`ap-${++names}`, { mode: 'ap' })
      await Promise.all([keyspace.put('k', 1), keyspace.put('k', 2)])
      await keyspace.get('k', { level: 'all' })
      await answers()
    })
    for (const stop of stops) stop()
    expect(told).toHaveBeenCalled()
    expect(errors).toHaveLength(told.mock.calls.length)
  })

  test('a subscriber of calls that throws: its errors surface, and calls go on', async () => {
    const listener = (): never => expect.fail('a bad subscriber')
    subscribe('quorate:call', listener)
    const errors = await surfaced(answers)
    unsubscribe('quorate:call', listener)
    expect(errors.length).toBeGreaterThanOrEqual(2)
  })

  test('a listener of a seat that throws: its error surfaces, and the seat leads', async () => {
    const errors = await surfaced(async () => {
      using seat = shared().store.campaign(`bad-${++names}`)
      seat.on('elected', () => expect.fail('a bad listener'))
      await vi.waitFor(() => expect(seat.isLeader).toBe(true))
      await turn()
      await answers()
    })
    expect(errors).toMatchObject([{ message: 'a bad listener' }])
  })

  test('work under a lock that rejects: rejects the call alone, and frees the lock', async () => {
    const { store } = shared()
    const errors = await surfaced(async () => {
      await expect(store.withLock('l', () => Promise.reject(new Error('no work')))).rejects.toThrow('no work')
      expect(await store.withLock('l', () => 'done')).toBe('done')
    })
    expect(errors).toEqual([])
  })

  test.each([
    ['throws', (): never => expect.fail('no progress')],
    ['rejects', () => Promise.reject(new Error('no progress'))],
  ] as const)('progress of a repair that %s: ends the repair with it', async (_, onProgress) => {
    const errors = await surfaced(async () => {
      const cluster = shared()
      cluster.slow({ from: 'a', to: 'b', delayMs: 100 })
      const ends = await Promise.allSettled([cluster.node('a').repair({ onProgress })])
      cluster.heal()
      expect(ends).toMatchObject([{ status: 'rejected', reason: { message: 'no progress' } }])
    })
    expect(errors).toEqual([])
  })
})

describe('one signal', () => {
  test('for many calls, seats and locks: has one listener, and none once they are over', async () => {
    const { store } = shared()
    const { signal } = new AbortController()
    const warned = vi.fn<(warning: Error) => void>()
    process.on('warning', warned)
    const keys = Array.from({ length: 50 }, (_, i) => `k${i}`)
    const [ap, cp] = [
      store.keyspace<number>(`ap-${++names}`, { mode: 'ap' }),
      store.keyspace<number>(`cp-${++names}`, { mode: 'cp' }),
    ]
    const seats = keys.slice(0, 12).map((key) => store.campaign(`${names}-${key}`, { signal }))
    const calls = [
      ap.getMany(keys, { signal }),
      ap.putMany(
        keys.map((key) => [key, 1]),
        { signal },
      ),
      cp.getMany(keys, { signal }),
      ...keys.slice(0, 12).map((key) => cp.update(key, async () => 1, { signal })),
      ...keys.slice(0, 12).map((key) => store.withLock(`${names}-${key}`, () => 1, { signal })),
    ]
    await turn()
    expect(getEventListeners(signal, 'abort')).toHaveLength(1)
    await Promise.all(calls)
    const observers = keys.map(() => store.observe(() => {}))
    for (const stop of observers) stop()
    for (const seat of seats) seat.close()
    expect(getEventListeners(signal, 'abort')).toEqual([])
    await turn()
    process.off('warning', warned)
    expect(warned).not.toHaveBeenCalled()
  })

  test('that is aborted: ends every call that has it, and closes every seat', async () => {
    const { store } = shared()
    const controller = new AbortController()
    const { signal } = controller
    const keyspace = store.keyspace<number>(`ap-${++names}`, { mode: 'ap' })
    await keyspace.get('k')
    const seat = store.campaign(`aborted-${names}`, { signal })
    const calls = Array.from({ length: 20 }, (_, i) => errorOf(keyspace.get(`k${i}`, { signal })))
    controller.abort()
    const codes = (await Promise.all(calls)).map(({ code }: Failure) => code)
    expect(new Set(codes)).toEqual(new Set(['QUORATE_ABORTED']))
    expect(seat.isLeader).toBe(false)
    expect(await errorOf(keyspace.get('k', { signal }))).toBeInstanceOf(QuorateError)
  })
})
