/** A program leaves the default quorums: by the levels of its handle, by other options, and by altering its map. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { connect, type Client, type QuorateError, type Receipt, type Store } from '../../../src/index.ts'
import { inRack, KEYS, settledFleet, urlOf, type Rack } from '../../support/rack.ts'

const failureOf = (call: Promise<unknown>): Promise<QuorateError> =>
  call.then(
    () => expect.fail('the call has succeeded'),
    (error: QuorateError) => error,
  )
const codesOf = (store: Store): string[] => store.health().obstacles.map(({ code }) => code)

/** Only `a` has used the map. */
function withCarts(story: (rack: Rack) => Promise<void>): Promise<void> {
  return inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    await sleep(2_000)
    await rack.node('a').map('carts').set('alice', 1, { level: 'all' })
    await story(rack)
  })
}

function clientOf(rack: Rack): Promise<Client> {
  return rack.machine('d').run(() => connect({ replicas: { a: urlOf('a'), b: urlOf('b'), c: urlOf('c') } }))
}

describe('a handle with a level for each side', () => {
  test('reads at the one and writes at the other, unless a call names its own', () =>
    withCarts(async (rack) => {
      const carts = rack.node('b').map<number>('carts', { level: { read: 'ONE', write: 'all' } })
      const receipts = [
        await carts.set('bob', 1),
        (await carts.details('bob')).receipt,
        await carts.delete('bob', { level: 'quorum' }),
        (await carts.details('bob', { r: 3 })).receipt,
        ...(await carts.setMany({ carl: 1 })).results.values(),
      ]
      const told = receipts.map(({ level, strict }) => `${level} ${strict}`)
      expect(told).toEqual(['3 true', '1 false', '2 true', '3 true', '3 true'])
    }))

  test.for([
    [{ read: 'one', write: 'one' }, ['ok', 'ok', 'ok', 'ok']],
    [{ read: 'one' }, ['ok', 'ok', 'refused', 'refused']],
    [{ write: 'one' }, ['refused', 'refused', 'ok', 'refused']],
  ] as const)('%o with two replicas down: get, scan, set and update are %o', ([level, expected]) =>
    withCarts(async (rack) => {
      rack.crash('ac')
      await sleep(5_000)
      const carts = rack.node('b').map<number>('carts', { level })
      const calls = [
        () => carts.get('alice'),
        () => carts.keys().next(),
        () => carts.set('bob', 1),
        () => carts.update('alice', () => 2),
      ]
      const ends: string[] = []
      for (const call of calls)
        ends.push((await Promise.allSettled([call()]))[0].status === 'fulfilled' ? 'ok' : 'refused')
      expect(ends).toEqual(expected)
      expect(rack.node('b').health().ready).toBe(!ends.includes('refused'))
    }),
  )

  test('that are served in an outage: keeps the process ready, whatever requests from outside ask for', () =>
    withCarts(async (rack) => {
      rack.node('b').map('carts', { level: { read: 1, write: 1 } })
      await rack.node('b').forRequests.map('carts').get('alice')
      rack.crash('ac')
      await sleep(5_000)
      expect(codesOf(rack.node('b'))).toEqual([])
    }))

  test.for([
    ['carts', 'al'],
    ['carts', 4],
    ['seats', 'all'],
  ] as const)('in %s, which has no level %s: stops the start', ([name, write]) =>
    withCarts(async (rack) => {
      await rack.node('a').map('seats', { mode: 'cp' }).set('1a', 1)
      await sleep(100)
      const map = rack.node('b').map(name, { level: { write } })
      expect(codesOf(rack.node('b'))).toEqual(['keyspace-mismatch'])
      expect((await failureOf(map.set('bob', 1))).code).toBe('QUORATE_INVALID_OPTION')
      rack.node('b').health()
      expect(rack.log.filter((line) => line.includes('has no such levels'))).toHaveLength(1)
    }),
  )

  test('that reads at any: stops the start, and its reads are refused', () =>
    withCarts(async (rack) => {
      const carts = rack.node('b').map('carts', { level: { read: 'any' } })
      expect(codesOf(rack.node('b'))).toEqual(['keyspace-mismatch'])
      expect((await failureOf(carts.get('alice'))).code).toBe('QUORATE_INVALID_OPTION')
    }))

  test('in a fleet of one, with too high a count: the error names the copies of the full fleet', () =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'a')
      const carts = rack.node('a').map('carts', { level: { write: 4 } })
      expect((await failureOf(carts.set('alice', 1))).message).toContain('use 1 to 3')
    }))

  test('whose reads are too weak for its maxStaleMs: stops the start until the map is altered', () =>
    withCarts(async (rack) => {
      const carts = rack.node('b').map('carts', { level: { read: 1, write: 3 }, maxStaleMs: 100 })
      expect(codesOf(rack.node('b'))).toEqual(['keyspace-mismatch'])
      await rack.node('a').alterKeyspace('carts', { r: 1, w: 3 })
      expect([codesOf(rack.node('b')), await carts.get('alice')]).toEqual([[], 1])
    }))

  test('in a client, with a level that the map does not have: stops the start without a call', () =>
    withCarts(async (rack) => {
      const client = await clientOf(rack)
      client.map('carts', { level: { write: 4 } })
      client.health()
      await sleep(100)
      expect(codesOf(client)).toEqual(['keyspace-mismatch'])
    }))

  test('that writes at 3 in a fleet: fails no write while a ready successor replaces a process', () =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      const carts = rack.node('b').map('carts', { level: { read: 1, write: 3 } })
      const replace = async (): Promise<void> => {
        await rack.fleet('d')
        while (!rack.node('d').health().ready) await sleep(100)
        await rack.stop('a')
        await sleep(3_000)
      }
      const writes: Promise<unknown>[] = []
      const write = (): void => void writes.push(carts.set(`key-${writes.length}`, 1).then(() => 'ok', String))
      const timer = setInterval(write, 50)
      await replace()
      clearInterval(timer)
      expect(new Set(await Promise.all(writes))).toEqual(new Set(['ok']))
    }))

  test('of counters: has them too', () =>
    withCarts(async (rack) => {
      const likes = rack.node('b').map('likes', { type: 'counter', level: { read: 1, write: 3 } })
      expect([(await likes.add('post')).level, (await likes.details('post')).receipt.level]).toEqual(['3', '1'])
    }))

  test('whose writes lack a replica: keeps a starting process unready, and is a warning in a running one', () =>
    withCarts(async (rack) => {
      const [running, starting] = [rack.node('a'), rack.node('b')]
      expect(running.health().ready).toBe(true)
      rack.crash('c')
      await sleep(5_000)
      for (const store of [running, starting]) store.map('carts', { level: { read: 'one', write: 'all' } })
      expect([codesOf(running), codesOf(starting)]).toEqual([[], ['no-quorum']])
      expect(running.health().warnings.join()).toContain(
        "to write every key with { level: { read: 'one', write: 'all' } }",
      )
    }))

  test.for([{ level: { r: 1 } }, { level: { read: {} } }])('%j: is refused', (options) =>
    withCarts(async (rack) => {
      expect(() => rack.node('a').map('carts', options as never)).toThrow(
        expect.objectContaining({ code: 'QUORATE_INVALID_OPTION' }),
      )
    }),
  )
})

test('a handle with one misspelt level: stops the start of its process', () =>
  withCarts(async (rack) => {
    rack.node('b').map('carts', { level: 'qourum' })
    expect(rack.node('b').health()).toMatchObject({
      ready: false,
      obstacles: [{ message: expect.stringContaining('qourum') as string }],
    })
  }))

describe('a handle with other quorums than its map', () => {
  const OTHER = { n: 3, r: 1, w: 1 }

  test('fails with both ways out, is logged once, and keeps the process unready until the map is altered', () =>
    withCarts(async (rack) => {
      const carts = rack.node('b').map('carts', OTHER)
      expect(codesOf(rack.node('b'))).toEqual(['keyspace-mismatch'])
      const { message } = await failureOf(carts.get('alice'))
      expect(message).toContain('pass { level: { read: 1, write: 1 } } to store.map')
      expect(message).toMatch(/run: quorate alter carts --read 1 --write 1$/)
      expect(rack.log.filter((line) => line.includes('registered with other options'))).toHaveLength(1)
      await rack.node('a').alterKeyspace('carts', { r: 1, w: 1 })
      expect(rack.node('b').health()).toMatchObject({ ready: true, warnings: [] })
      expect(await carts.get('alice')).toBe(1)
    }))

  test('in a client: is found without a call, and so is the change of the map', () =>
    withCarts(async (rack) => {
      const client = await clientOf(rack)
      client.map('carts', OTHER)
      await sleep(100)
      expect(codesOf(client)).toEqual(['keyspace-mismatch'])
      await rack.node('a').alterKeyspace('carts', { r: 1, w: 1 })
      client.health()
      await sleep(100)
      expect(codesOf(client)).toEqual([])
    }))

  test('in a client that reports its health before the cluster has answered: still stops the start', () =>
    withCarts(async (rack) => {
      const client = await clientOf(rack)
      client.map('carts', OTHER)
      client.health()
      await sleep(100)
      expect(codesOf(client)).toEqual(['keyspace-mismatch'])
    }))

  test.for([
    ['set', ['keyspace-mismatch']],
    ['get', []],
  ] as const)('on a map that a %s at one has created: has the obstacles %j', ([verb, codes]) =>
    withCarts(async (rack) => {
      const weak = rack.node('a').map('weak', { level: 'one' })
      await (verb === 'set' ? weak.set('alice', 1) : weak.get('alice'))
      await sleep(100)
      rack.node('b').map('weak', OTHER)
      expect(codesOf(rack.node('b'))).toEqual(['keyspace-mismatch'])
      await sleep(1_000)
      expect(codesOf(rack.node('b'))).toEqual(codes)
      expect((await rack.node('a').map('weak').details('alice')).receipt.level).toBe('2')
    }),
  )

  test('that the program gives up for one that fits: holds nothing up', () =>
    withCarts(async (rack) => {
      await failureOf(rack.node('b').map('carts', OTHER).get('alice'))
      rack.node('b').map('carts')
      expect(rack.node('b').health()).toMatchObject({ ready: true, warnings: [] })
    }))

  const CALLS: Readonly<Record<string, (store: Store) => Promise<unknown>>> = {
    get: (store) => store.map('carts', OTHER).get('alice'),
    has: (store) => store.map('carts', OTHER).has('alice'),
    set: (store) => store.map('carts', { mode: 'cp' }).set('alice', 2),
    update: (store) => store.map('carts', OTHER).update('alice', () => 2),
    clear: (store) => store.map('carts', OTHER).clear(),
    add: (store) => store.map('carts', { type: 'counter' }).add('alice'),
    put: (store) => store.keyspace('carts', { mode: 'ap', ...OTHER }).put('alice', 2),
    'a scan without options': (store) => store.map('likes').keys().next(),
  }

  test.for(Object.entries(CALLS))('whose %s has failed: is forgiven once, and not twice', ([, call]) =>
    withCarts(async (rack) => {
      await rack.node('a').map('likes', { type: 'counter' }).add('post', 1, { level: 'all' })
      const [once, twice, together] = [rack.node('b'), rack.node('c'), await clientOf(rack)]
      for (const store of [once, twice, twice])
        expect((await failureOf(call(store))).code).toBe('QUORATE_KEYSPACE_MISMATCH')
      await Promise.all([failureOf(call(together)), failureOf(call(together))])
      expect([once, twice, together].map(codesOf)).toEqual([[], ['keyspace-mismatch'], ['keyspace-mismatch']])
    }),
  )

  test('whose one call of many keys has failed: is forgiven', () =>
    withCarts(async (rack) => {
      await failureOf(
        rack
          .node('b')
          .map('carts', OTHER)
          .setMany(KEYS.map((key) => [key, 1] as const)),
      )
      expect((await rack.node('c').map('carts', OTHER).getMany(KEYS)).errors.size).toBe(KEYS.length)
      expect([rack.node('b'), rack.node('c')].map(codesOf)).toEqual([[], []])
    }))

  test('behind 10,000 unused handles of a client: is found, and no look-up displaces a call', () =>
    withCarts(async (rack) => {
      const client = await clientOf(rack)
      await client.map('carts').get('alice')
      for (let at = 0; at < 10_000; at++) client.map(`tenant-${at}`, { mode: 'cp' })
      client.map('carts', OTHER)
      await Promise.resolve()
      expect(client.status().inFlight).toBeLessThanOrEqual(16)
      await Promise.all(KEYS.map((key) => client.map('carts').set(key, 1)))
      await sleep(1_000)
      expect(client.health().warnings).toEqual([expect.stringContaining('registered with other options')])
    }))

  test('in a process that has been ready: is a warning', () =>
    withCarts(async (rack) => {
      expect(rack.node('b').health().ready).toBe(true)
      await failureOf(rack.node('b').map('carts', OTHER).get('alice'))
      expect(rack.node('b').health()).toMatchObject({
        ready: true,
        warnings: [expect.stringContaining('quorate alter carts')],
      })
    }))

  test('of a request from outside: neither holds the process up, nor lets it start', () =>
    withCarts(async (rack) => {
      const store = rack.node('b')
      await failureOf(store.forRequests.map('carts', { mode: 'cp' }).get('alice'))
      expect(rack.node('b').health()).toMatchObject({ ready: true, warnings: [] })
      rack.node('c').map('carts', OTHER)
      await rack.node('c').forRequests.map('carts').get('alice')
      expect(codesOf(rack.node('c'))).toEqual(['keyspace-mismatch'])
    }))

  test('which only one replica has registered, behind a cut: holds nothing up', () =>
    withCarts(async (rack) => {
      rack.cutOff('c')
      await sleep(5_000)
      await failureOf(rack.node('c').forRequests.map('new', { mode: 'cp' }).set('alice', 1))
      rack.crash('c')
      rack.heal()
      await rack.named('c', 'abc')
      const map = rack.node('c').map('new', OTHER)
      for (let probe = 0; probe < 10; probe++) await sleep(1_000, rack.node('c').health())
      expect(
        rack
          .node('c')
          .health()
          .keyspaces.map(({ definition }) => definition.name),
      ).toContain('new')
      expect(codesOf(rack.node('c'))).toEqual([])
      expect((await map.set('alice', 1)).level).toBe('1')
    }))

  test('in a fleet of one: the error names the quorums, and not the missing copies', () =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'a')
      await rack.node('a').map('carts').set('alice', 1)
      const { message } = await failureOf(rack.node('a').map('carts', OTHER).get('alice'))
      expect(message).toContain(
        'options: read is "2" in the cluster and "1" here, write is "2" in the cluster and "1" here.',
      )
    }))
})

describe('a change of the quorums', () => {
  test('with a replica down: is refused, and names levels that are served', () =>
    withCarts(async (rack) => {
      await rack.node('a').alterKeyspace('carts', { r: 1, w: 3 })
      rack.crash('c')
      await sleep(5_000)
      const { code, message } = await failureOf(rack.node('a').alterKeyspace('carts', { r: 2, w: 3 }))
      expect([code, /\{ level: .* \}/.exec(message)?.[0]]).toEqual([
        'QUORATE_UNAVAILABLE',
        '{ level: { read: 2, write: 2 } }',
      ])
      expect(message).toContain('a read can miss acknowledged writes')
      await rack
        .node('a')
        .map('carts', { level: { read: 2, write: 2 } })
        .set('bob', 1)
    }))

  test('in a sloppy map: no way out takes the fallback replicas away in silence', () =>
    withCarts(async (rack) => {
      const store = rack.node('a')
      await store.map('hinted', { sloppy: true }).set('alice', 1)
      const messageOf = async (w: number): Promise<string> =>
        (await failureOf(store.map('hinted', { r: 1, w }).get('alice'))).message
      expect(await messageOf(2)).toContain('{ level: { read: 1 } }')
      expect(await messageOf(1)).toContain('Fallback replicas do not count')
      expect((await store.alterKeyspace('hinted', { sloppy: false })).warning).toMatch(
        /fallback replicas .* --sloppy yes$/,
      )
    }))

  test('through a client of a fleet of one: takes the counts that the program names', () =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'a')
      await rack.node('a').map('carts').set('alice', 1)
      const client = await rack.machine('d').run(() => connect({ replicas: { a: urlOf('a') } }))
      await client.alterKeyspace('carts', { r: 1, w: 3 })
      expect(await rack.node('a').map('carts', { n: 3, r: 1, w: 3 }).get('alice')).toBe(1)
    }))

  test('after another one: warns wherever a handle names the first options, until those are back', () =>
    withCarts(async (rack) => {
      const logged: string[] = []
      const logger = { info() {}, error() {}, warn: (line: string) => void logged.push(line) }
      const client = await rack.machine('d').run(() => connect({ replicas: { a: urlOf('a') }, logger }))
      const operator = await clientOf(rack)
      const pods = [rack.node('b'), client]
      const use = (): Promise<unknown> => Promise.all(pods.map((pod) => pod.map('carts', { r: 2, w: 2 }).get('alice')))
      await use()
      expect(await operator.alterKeyspace('carts', { r: 1, w: 2 })).not.toHaveProperty('warning')
      await use()
      expect(pods.flatMap((pod) => pod.health().warnings)).toEqual([])
      expect((await operator.alterKeyspace('carts', { r: 1, w: 1 })).warning).toContain('was altered before')
      await use()
      const WARNING = 'works only until the process restarts'
      for (const lines of [rack.log, logged]) expect(lines.filter((line) => line.includes(WARNING))).toHaveLength(1)
      for (const pod of pods)
        expect(pod.health()).toMatchObject({ ready: true, warnings: [expect.stringContaining(WARNING)] })
      expect(rack.node('a').health().warnings).toEqual([])
      await operator.alterKeyspace('carts', { r: 2, w: 2 })
      await use()
      expect(pods.flatMap((pod) => pod.health().warnings)).toEqual([])
    }))

  test('twice, on busy disks: fails no call of a client that has missed the second', () =>
    withCarts(async (rack) => {
      const offers = (await clientOf(rack)).map('carts')
      await rack.node('a').alterKeyspace('carts', { r: 1, w: 3 })
      await offers.get('alice')
      await rack.node('a').alterKeyspace('carts', { r: 2, w: 2 })
      for (const name of 'abc') rack.machine(name).disk.flushMs = 50
      const busy = rack
        .node('a')
        .map('visits')
        .setMany(KEYS.map((key) => [key, 1] as const))
      await sleep(260)
      const writing = rack.node('a').map('visits').set('more', 1)
      await sleep(5)
      expect((await offers.details('alice')).receipt).toMatchObject({ level: '2', strict: true })
      await Promise.all([busy, writing])
    }))

  test.for([
    [{ r: 3, w: 1 }, true],
    [{ r: 1, w: 1 }, false],
  ] as const)(
    'to %j, which a client learns of during a set: its receipt has strict %s, and means it',
    ([quorums, strict]) =>
      withCarts(async (rack) => {
        const resolve = (siblings: string[]): string => siblings.toSorted().join()
        const carts = (await clientOf(rack)).map<string>('carts', { resolve })
        await carts.get('bob')
        await rack.node('a').alterKeyspace('carts', quorums)
        for (const from of 'abc') for (const to of 'abc'.replace(from, '')) rack.delay(from, to, 300)
        for (const name of 'abc') await rack.node(name).map('carts').set('bob', name, { level: 'one' })
        expect(await carts.set('bob', 'new')).toMatchObject({ level: '1', strict })
        await sleep(2_000)
        expect((await carts.get('bob', { level: 'all' })) === 'new').toBe(strict)
      }),
  )

  test('that survives less: warns, with the way back', () =>
    withCarts(async (rack) => {
      expect(await rack.node('a').alterKeyspace('carts', { r: 1, w: 2 })).not.toHaveProperty('warning')
      const { warning } = await rack.node('a').alterKeyspace('carts', { r: 1, w: 3 })
      expect(warning).toMatch(
        /writes survive 0 failed replicas instead of 1 \(they also fail while one restarts\)\..* quorate alter carts --read 1 --write 2$/,
      )
      expect(rack.log.join()).toContain(warning)
    }))
})

test.for([{}, { conflicts: 'lww' }] as const)(
  'a set with r 3, w 2 and %j: takes one round trip, and replaces a write of a fast clock that its own replica lacks',
  (options) =>
    inRack({ exchangeMs: 0 }, async (rack) => {
      rack.spread(40)
      await rack.named('abc')
      await sleep(2_000)
      const set = (name: string, key: string): Promise<Receipt> =>
        rack.machine(name).run(() =>
          rack
            .node(name)
            .map('archive', { r: 3, w: 2, ...options })
            .set(key, name),
        )
      for (const name of 'ac') await set(name, name)
      expect((await set('c', 'new')).ms).toBeLessThan(60)
      rack.machine('a').clock.setOffset(3_000)
      rack.cutLink('a', 'c')
      await set('a', 'key')
      expect((await set('c', 'key')).strict).toBe(true)
      expect(await rack.node('b').map('archive').get('key')).toBe('c')
    }),
)

test('a set with r 3, w 2 and resolve: also replaces what one distant replica has acknowledged', () =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    await sleep(2_000)
    const cartsAt = (name: string) =>
      rack.node(name).map<string[]>('carts', { r: 3, w: 2, resolve: (all) => all.flat() })
    for (const name of 'ac') await cartsAt(name).set('alice', [], { level: 'all' })
    for (const name of 'ab') rack.delay('c', name, 200)
    await rack.machine('c').run(() => cartsAt('c').set('alice', ['milk'], { level: 'one' }))
    expect((await rack.machine('a').run(() => cartsAt('a').set('alice', ['tea']))).strict).toBe(true)
    await sleep(2_000)
    expect(await cartsAt('b').get('alice')).toEqual(['tea'])
  }))

test('a removal from a set with r 3, w 2: also removes what one distant replica has acknowledged', () =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    await sleep(2_000)
    const tagsAt = (name: string) => rack.node(name).map<string>('tags', { type: 'set', r: 3, w: 2 })
    for (const name of 'ac') await tagsAt(name).add('known', name)
    for (const name of 'ab') rack.delay('c', name, 200)
    await rack.machine('c').run(() => tagsAt('c').add('post', 'x', { level: 'one' }))
    expect((await rack.machine('a').run(() => tagsAt('a').remove('post', 'x'))).strict).toBe(true)
    expect([...(await tagsAt('a').get('post'))]).toEqual([])
  }))

describe('writes at one, whose calls end before their copies have left', () => {
  test.for(['close', 'drain'] as const)('reach all replicas if the process calls %s at once', (stop) =>
    withCarts(async (rack) => {
      await rack.machine('a').run(async () => {
        await Promise.all(KEYS.map((key) => rack.node('a').map('carts').set(key, 1, { level: 'one' })))
        await rack.node('a')[stop]()
      })
      await sleep(500)
      expect(rack.copiesOn('bc', 'carts')).toBe(2 * KEYS.length)
    }),
  )

  test('reach all replicas if a client closes at once', () =>
    withCarts(async (rack) => {
      const client = await clientOf(rack)
      await rack.machine('d').run(async () => {
        await client.map('carts').get('alice')
        await Promise.all(KEYS.map((key) => client.map('carts').set(key, 1, { level: 'one' })))
        await client.close()
      })
      await sleep(500)
      expect(rack.copiesOn('abc', 'carts')).toBe(3 * KEYS.length)
    }))

  test('are all found after a member has joined meanwhile', () =>
    withCarts(async (rack) => {
      const carts = rack.node('a').map('carts', { level: { read: 'all', write: 'one' } })
      const joining = rack.named('d', 'abc')
      const keys = Array.from({ length: 600 }, (_, at) => `key-${at}`)
      for (const key of keys) await Promise.all([carts.set(key, 1), sleep(10)])
      await joining
      await sleep(5_000)
      expect((await carts.getMany(keys)).size).toBe(keys.length)
    }))
})
