/** An operator's questions, asked of real nodes that each have a virtual machine of their own. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { checkStop } from '../../../src/api/reports/stop-check.ts'
import { DATA_QUESTIONS } from '../../../src/cli/keys/stored-data.ts'
import { moveLines, moveOf, printSlow } from '../../../src/cli/operate/status-questions.ts'
import { Output } from '../../../src/cli/terminal/output.ts'
import { paceOf } from '../../../src/core/reports/slow-replicas.ts'
import { metricsText } from '../../../src/http/routes/prometheus.ts'
import { connect, openNode, type Client, type Node, type NodeOptions } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'

const SECRET = 'the secret of the cluster'
const portOf = (id: string): number => 7_000 + (id.codePointAt(0) as number)
const urlOf = (id: string): string => `ws://127.0.0.1:${portOf(id)}`

interface Scene {
  readonly world: VirtualWorld
  readonly client: Client
  readonly node: (id: string) => Node
  readonly start: (id: string, more?: Partial<NodeOptions>) => Promise<void>
  /** The objections to stopping these replicas. */
  readonly against: (...names: string[]) => Promise<string[]>
  readonly metrics: (id: string) => Readonly<Record<string, number>>
}

function inCluster(letters: string, options: Partial<NodeOptions>, play: (scene: Scene) => Promise<void>) {
  return (): Promise<void> =>
    runVirtual({ seed: 1 }, async (world) => {
      const ids = letters.split('')
      const nodes = new Map<string, Node>()
      const node = (id: string): Node => nodes.get(id) as Node
      const urlsOf = (some: string[]): Record<string, string> => Object.fromEntries(some.map((id) => [id, urlOf(id)]))
      const start = async (id: string, more: Partial<NodeOptions> = {}): Promise<void> => {
        const peers = ids.includes(id) ? { peers: urlsOf(ids.filter((other) => other !== id)) } : {}
        const own = {
          id,
          listen: { port: portOf(id) },
          dataDir: 'data',
          onFatal: (error: Error) => expect(error.message).toContain('was removed'),
          secret: SECRET,
          ...peers,
          ...options,
          ...more,
        }
        nodes.set(id, await world.machine(id).run(() => openNode(own)))
      }
      await Promise.all(ids.map((id) => start(id)))
      const client = await connect({ replicas: urlsOf(ids), secret: SECRET })
      await sleep(3_000)
      const against = async (...names: string[]): Promise<string[]> =>
        (await checkStop(client, names)).objections.map(({ message }) => message)
      const metrics = (id: string): Record<string, number> => {
        const lines = world.machine(id).run(() => metricsText(node(id).status(), node(id).health()).split('\n'))
        return Object.fromEntries(
          lines.map((line) => line.split(' ')).map(([name = '', value]) => [name, Number(value)] as const),
        )
      }
      await play({ world, client, node, start, against, metrics })
    })
}

const VOTERS = 'too few voters would be left for locks, leaders and changes of the members'
const keysUpTo = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `k${String(at).padStart(4, '0')}`)

/** The last column of the table that a command prints, by row. */
async function lastColumn(print: (output: Output) => Promise<void>): Promise<unknown[]> {
  let text = ''
  const stdout = { write: (more: string) => (text += more) } as unknown as NodeJS.WriteStream
  await print(new Output({ json: false, stdout, stderr: stdout }))
  const [, ...rows] = text.trimEnd().split('\n')
  return rows.map((row) => row.split('  ').at(-1)?.trim())
}

const slowFindings = (client: Client): Promise<unknown[]> => lastColumn((output) => printSlow(client, output))

describe('a disk that stalls in an idle cluster', () => {
  const stalled = (play: (scene: Scene) => Promise<void>): (() => Promise<void>) =>
    inCluster('abc', {}, async (scene) => {
      await scene.client.map('carts').set('alice', 1, { level: 'all' })
      await sleep(30_000)
      scene.world.machine('c').disk.flushMs = 600_000
      await sleep(8_000)
      expect(scene.metrics('c')['quorate_disk_stalled']).toBe(0)
      await play(scene)
    })

  test(
    'keeps another replica from stopping',
    stalled(async ({ against }) => {
      expect(await against('b')).toEqual([
        'keyspace carts would lack a quorum for reads and writes: the disk of c has stalled',
        `${VOTERS}: the disk of c has stalled`,
        'b may have the only copy of writes to carts: it could not compare its records with a',
      ])
    }),
  )

  test(
    'is found by --slow',
    stalled(async ({ client }) => {
      expect(await slowFindings(client)).toEqual(['ok', 'ok', expect.stringMatching(/^disk: stalled/)])
    }),
  )
})

describe('whether a replica can stop', () => {
  test(
    'three healthy replicas: each can, two cannot, and an unknown name is no yes',
    inCluster('abc', {}, async ({ client, against }) => {
      await client.map('carts').set('alice', 1)
      await client.map('seats', { mode: 'cp' }).set('1a', 1)
      expect([await against('a'), await against('b'), await against(`127.0.0.1:${portOf('c')}`)]).toEqual([[], [], []])
      expect(await against('a', 'b')).toEqual([
        'keyspace carts would lack a quorum for reads and writes: the quorum cannot be formed without a and b',
        'keyspace seats would lack a quorum for reads and writes: the quorum cannot be formed without a and b',
        `${VOTERS}: the quorum cannot be formed without a and b`,
      ])
      expect((await checkStop(client, ['127.0.0.1'])).stopping.map(({ id }) => id)).toEqual(['a', 'b', 'c'])
      expect(await against('web-9')).toEqual([expect.stringContaining('no member is known as web-9')])
    }),
  )

  test(
    'the quorums of each keyspace decide: numbers, expressions and phases',
    inCluster('abc', {}, async ({ client, against }) => {
      await client.map('named', { read: 'a or (b and c)', write: 'a and (b or c)' }).set('k', 1)
      expect(await against('b')).toEqual([])
      expect(await against('a')).toEqual([
        'keyspace named would lack a quorum for writes: the quorum cannot be formed without a',
      ])
      await client.map('flags', { r: 1, w: 3 }).set('k', 1)
      await client.map('seats', { mode: 'cp', phase1: 3, phase2: 1 }).set('k', 1)
      expect(await against('b')).toEqual([
        'keyspace flags would lack a quorum for writes: the quorum cannot be formed without b',
        'keyspace seats would lack a quorum for reads and writes: the quorum cannot be formed without b',
      ])
    }),
  )

  test(
    'five members with one down: three copies are too few, and five are enough',
    inCluster('abcde', {}, async ({ world, client, against }) => {
      await client.map('wide', { n: 5 }).set('k', 1)
      await client.map('sloppy', { n: 3, r: 1, w: 3, sloppy: true }).set('k', 1)
      expect(await against('a')).toEqual([])
      await client.map('narrow', { n: 3 }).set('k', 1)
      world.machine('e').crash()
      await sleep(3_000)
      expect(await against('a')).toEqual([
        'keyspace narrow would lack a quorum for reads and writes: e does not answer',
      ])
    }),
  )

  test.for([
    ['is paused', ({ world }: Scene): void => world.machine('c').pause(), 'c does not answer'],
    [
      'has a full disk',
      ({ world }: Scene): void => void (world.machine('c').disk.isFull = true),
      'the disk of c is nearly full',
    ],
    [
      'has a stalled disk',
      ({ world }: Scene): void => void (world.machine('c').disk.flushMs = 600_000),
      'the disk of c has stalled',
    ],
    [
      'is cut off from the third',
      ({ world }: Scene): void => world.network.cut({ from: 'c', to: 'b' }),
      'b does not reach c',
    ],
  ] as const)('another replica %s: no, with that reason', ([, fault, why]) =>
    inCluster('abc', {}, async (scene) => {
      const carts = scene.client.map('carts')
      await carts.set('alice', 1)
      fault(scene)
      await sleep(1_500)
      await carts.set('alice', 2)
      await sleep(5_000)
      expect(await scene.against('a')).toEqual([
        expect.stringMatching(new RegExp(`^keyspace carts would lack a quorum for .*writes: ${why}$`)),
        `${VOTERS}: ${why}`,
        ...(why === 'the disk of c has stalled'
          ? ['a may have the only copy of writes to carts: it could not compare its records with b']
          : []),
      ])
    })(),
  )

  test(
    'the replica with the stalled disk: can stop, unless it alone is a write quorum',
    inCluster('abc', {}, async ({ world, client, against }) => {
      await client.map('carts').set('alice', 1)
      world.machine('c').disk.flushMs = 600_000
      await client.map('carts').set('alice', 2)
      await sleep(5_000)
      expect(await against('c')).toEqual([])
      await client.map('views', { r: 1, w: 1 }).set('k', 1)
      expect(await against('c')).toEqual([
        'c may have the only copy of writes to views: it could not compare its records with a, b',
      ])
    }),
  )

  test(
    'the replica with the stalled disk beside w: 3: is missed in no quorum',
    inCluster('abc', {}, async ({ world, client, against }) => {
      await client.map('flags', { r: 1, w: 3 }).set('k', 1)
      await client.map('carts').set('alice', 1)
      await client.map('seats', { mode: 'cp' }).set('1a', 1)
      world.machine('c').disk.flushMs = 600_000
      expect(await against('c')).toEqual([])
    }),
  )

  test(
    'a lost quorum and a write that cannot be spread: are both reported',
    inCluster('abc', {}, async ({ world, client, against }) => {
      await client.map('flags', { r: 1, w: 3 }).set('k', 1)
      await client.map('views', { r: 1, w: 1 }).set('k', 1)
      world.machine('c').disk.flushMs = 600_000
      expect(await against('c')).toEqual([
        'c may have the only copy of writes to views: it could not compare its records with a, b',
      ])
      expect(await against('b')).toEqual([
        'keyspace flags would lack a quorum for writes: the quorum cannot be formed without b',
        `${VOTERS}: the disk of c has stalled`,
        'b may have the only copy of writes to flags, views: it could not compare its records with a',
      ])
    }),
  )

  test(
    'a write that only the replica has: is on the others before the answer is yes',
    inCluster('abc', { exchangeMs: 0 }, async ({ world, client, node, against }) => {
      await client.map('views', { r: 1, w: 1 }).set('first', 1, { level: 'all' })
      const onA = <T>(work: () => T): T => world.machine('a').run(work)
      const keyspace = 'views'
      await onA(() => node('a').map(keyspace).get('first'))
      for (const id of ['b', 'c']) world.machine(id).disk.isFull = true
      await onA(() => node('a').map(keyspace).set('only', 1))
      await sleep(100)
      for (const id of ['b', 'c']) world.machine(id).disk.isFull = false
      await sleep(3_000)
      const copyOnB = (): unknown => world.machine('b').run(() => node('b').copy(keyspace, 'only'))
      const before = copyOnB()
      expect(await against('a')).toEqual([])
      expect(copyOnB()).not.toEqual(before)
      expect(copyOnB()).toEqual(onA(() => node('a').copy(keyspace, 'only')))
    }),
  )

  test(
    'a replica with hints: no',
    inCluster('abcde', {}, async ({ world, client, node, against }) => {
      const pairs = client.map('pairs', { n: 3, r: 1, w: 3, sloppy: true })
      await pairs.set('first', 1)
      world.machine('e').crash()
      await sleep(3_000)
      for (const key of keysUpTo(40)) await pairs.set(key, 1)
      expect(node('a').health().hintBytes['e']).toBeGreaterThan(0)
      expect(await against('a')).toEqual(['a has hints to deliver to e'])
      expect(await against('e')).toEqual([
        'e does not answer, so it is not known whether it has the only copy of a write',
      ])
    }),
  )

  test(
    'replicas in memory: one can stop only while all others serve',
    inCluster('abcde', { dataDir: undefined }, async ({ world, client, start, against }) => {
      await client.map('wide', { n: 5 }).set('k', 1)
      expect(await against('a')).toEqual([])
      world.machine('e').crash()
      await sleep(3_000)
      expect(await against('a')).toEqual(['a keeps its data in memory, and e does not answer'])
      for (const id of ['b', 'c', 'd']) world.network.cut({ from: 'e', to: id })
      await start('e')
      await sleep(3_000)
      expect(await against('a')).toContain('a keeps its data in memory, and e is catching up')
    }),
  )
})

describe('sizes', () => {
  test(
    'a replica in memory, with pages that end by number and by size: counts every record once',
    inCluster('a', { dataDir: undefined }, async ({ world, node }) => {
      await world.machine('a').run(async () => {
        const carts = node('a').map('carts')
        for (let at = 0; at < 4; at++) await carts.setMany(keysUpTo(500).map((key) => [`${at} ${key}`, 1] as const))
        for (const [at, key] of keysUpTo(12).entries()) await carts.set(key, 'x'.repeat(300_000 + at))
        await carts.delete('0 k0000')
        expect((await node('a').keyspaceSizes()).keyspaces).toMatchObject([{ keys: 2_011, tombstones: 1 }])
        expect((await node('a').largeKeys()).keys.map(({ key }) => key)).toEqual(keysUpTo(12).slice(2).toReversed())
      })
    }),
  )

  test(
    'five members with three copies: each key counts once, and a silent replica is unknown',
    inCluster('abcde', {}, async ({ world, client, metrics }) => {
      const [carts, seats] = [client.map('carts', { n: 3, w: 3 }), client.map('seats', { mode: 'cp', n: 3 })]
      await Promise.all(keysUpTo(1_000).map((key) => carts.set(key, 'milk')))
      await Promise.all(keysUpTo(100).map((key) => carts.delete(key)))
      await Promise.all(keysUpTo(20).map((key) => seats.set(key, 'milk')))
      await seats.delete('k0000')
      await carts.set('gone', 'milk', { ttlMs: 500 })
      await sleep(1_000)
      const bytes = (await client.largeKeys('seats')).keys[0]?.bytes ?? 0
      const valueBytes = bytes - 'k0000'.length
      expect(valueBytes).toBeGreaterThanOrEqual('milk'.length)
      const { keyspaces, replicas } = await client.keyspaceSizes()
      expect(keyspaces).toEqual([
        { keyspace: 'carts', keys: 900, tombstones: 101, bytes: 5 * 1_000 + 4 + 901 * valueBytes },
        { keyspace: 'seats', keys: 19, tombstones: 1, bytes: 5 * 20 + 19 * valueBytes },
      ])
      const stored = Object.values(replicas).map((replica) => replica.keyspaces?.[0]?.keys ?? 0)
      expect(stored.reduce((sum, keys) => sum + keys)).toBe(2_700)
      expect(metrics('a')['quorate_keyspace_keys{keyspace="carts"}']).toBe(stored[0])
      world.machine('e').pause()
      const beganAtMs = world.elapsedMs
      const partial = await client.keyspaceSizes('carts')
      expect(world.elapsedMs - beganAtMs).toBeLessThan(3_000)
      expect(partial.unknown).toEqual({ e: 'does not answer' })
      expect(Math.abs((partial.keyspaces[0]?.keys ?? 0) - 900)).toBeLessThan(45)
    }),
  )

  test(
    'scrapes: share one count for half a minute',
    inCluster('a', {}, async ({ world, client, node, metrics }) => {
      const scraped = async (): Promise<number | undefined> => {
        await world.machine('a').run(() => node('a').refreshSizes())
        return metrics('a')['quorate_keyspace_keys{keyspace="carts"}']
      }
      await client.map('carts').set('alice', 1)
      expect(await scraped()).toBe(1)
      await client.map('carts').set('bob', 1)
      expect(await scraped()).toBe(1)
      await sleep(31_000)
      expect(await scraped()).toBe(2)
      await client.dropKeyspace('carts')
      expect(await scraped()).toBeUndefined()
      expect(metrics('a')).toMatchObject({ quorate_missing_copies: 0, quorate_set_aside_copies: 0, quorate_moving: 0 })
    }),
  )
})

test(
  'a slow disk, a slow link and a stalled disk: each is found on its replica alone',
  inCluster('abc', {}, async ({ world, client, node, metrics }) => {
    const findings = async (): Promise<unknown[]> => {
      const states = [...(await client.reports.states())].flatMap(([at, state]) =>
        typeof state === 'string' ? [] : [[at, state] as const],
      )
      return states.map(([at]) => paceOf(at, new Map(states)).findings)
    }
    const write = async (): Promise<void> => {
      for (const key of keysUpTo(60)) await client.map('carts').set(key, 1, { level: 'all' })
    }
    await write()
    expect(await findings()).toEqual([[], [], []])
    world.machine('b').disk.flushMs = 80
    for (const to of ['a', 'b']) world.network.slow({ from: 'c', to, delayMs: 60 })
    await sleep(61_000)
    await write()
    expect(await findings()).toEqual([[], ['disk-slow'], ['link-slow']])
    expect(world.machine('b').run(() => node('b').status().disk?.flushP50Ms)).toBeCloseTo(80, 0)
    const slow = metrics('b')
    const within = (seconds: number): number => slow[`quorate_disk_flush_seconds_bucket{le="${seconds}"}`] as number
    expect(within(0.1) - within(0.05)).toBeGreaterThanOrEqual(60)
    expect(slow['quorate_replica_ping_seconds{replica="c"}']).toBeCloseTo(0.062, 2)
    expect(slow).toMatchObject({ quorate_disk_stalled: 0, 'quorate_failed_calls_total{code="QUORATE_TIMEOUT"}': 0 })
    world.network.heal()
    world.machine('b').disk.flushMs = 600_000
    await client.map('carts').set('last', 1)
    await sleep(5_000)
    expect(await findings()).toEqual([[], ['disk-stalled'], []])
    expect(metrics('b')['quorate_disk_stalled']).toBe(1)
    expect((await client.keyspaceSizes()).replicas['b']?.keyspaces).toBeUndefined()
    world.machine('c').crash()
    await sleep(3_000)
    expect(metrics('a')['quorate_missing_copies']).toBe(1)
  }),
)

test(
  'a single link that is slow or cut: is named at both its ends, and the distance between regions is not',
  inCluster('abcd', {}, async ({ world, client }) => {
    const delay = (pairs: string[], delayMs: number): void => {
      for (const [from = '', to = ''] of pairs) {
        world.network.slow({ from, to, delayMs })
        world.network.slow({ from: to, to: from, delayMs })
      }
    }
    delay(['ac'], 200)
    await sleep(6_000)
    expect(await slowFindings(client)).toEqual(['link: slow to c', 'ok', 'link: slow to a', 'ok'])
    delay(['ad', 'bc', 'bd'], 200)
    await sleep(6_000)
    expect(await slowFindings(client)).toEqual(['ok', 'ok', 'ok', 'ok'])
    world.network.heal()
    world.network.cut({ from: 'a', to: 'c' })
    world.network.cut({ from: 'c', to: 'a' })
    await sleep(4_000)
    expect(await slowFindings(client)).toEqual(['link: does not reach c', 'ok', 'link: does not reach a', 'ok'])
  }),
)

describe('large and busy keys', () => {
  test.for([{}, { conflicts: 'lww' }, { mode: 'cp' }, { mode: 'cp', leader: true }] as const)(
    '%j: the first keys, with their rates',
    (options) =>
      inCluster('abc', {}, async ({ client }) => {
        const carts = client.map('carts', options)
        await Promise.all(keysUpTo(300).map((key, at) => carts.set(key, 'x'.repeat(at))))
        const { keys } = await client.largeKeys('carts')
        expect(keys.map(({ key }) => key)).toEqual(keysUpTo(300).slice(-10).toReversed())
        const calls = [
          setInterval(() => void carts.set('written', 1), 20),
          setInterval(() => void carts.get('k0001'), 50),
        ]
        await sleep(500)
        const busy = await client.busyKeys()
        calls.forEach(clearInterval)
        expect(busy.keys.map(({ key }) => key)).toEqual(['written', 'k0001'])
        expect(busy.keys[0]?.writesPerSecond).toBeCloseTo(50, -1)
        expect(busy.keys[1]?.readsPerSecond).toBeGreaterThan(12)
        expect(busy.keys[1]?.readsPerSecond).toBeLessThan(22)
      })(),
  )

  test(
    'a key that could be taken for another: is quoted and escaped',
    inCluster('a', {}, async ({ client }) => {
      const keys = ['sp', 'sp ', '"sp "', 'a b é', 'a\u202Eb', 'a\u00A0b', 'a\nb', 'a\u{E0041}']
      for (const [at, key] of keys.entries()) await client.map('carts').set(key, 'x'.repeat(900 - 100 * at))
      expect(await lastColumn((output) => DATA_QUESTIONS['large-keys'](client, 'carts', output))).toEqual([
        'sp',
        '"sp "',
        String.raw`"\"sp \""`,
        'a b é',
        '"a\\u202eb"',
        '"a\\u00a0b"',
        '"a\\nb"',
        '"a\\udb40\\udc41"',
      ])
    }),
  )

  const clients = [{ name: 'shop', secret: 'the secret of the shop', may: ['read flags/*', 'write carts/eu*'] }]

  test(
    'a client with rights of its own: gets them only where it may read every key',
    inCluster('abc', { clients }, async ({ client }) => {
      await client.map('flags').set('dark', true)
      await client.map('carts').set('us-secret', 1)
      const shop = await connect({ replicas: { a: urlOf('a') }, secret: 'the secret of the shop' })
      expect((await shop.largeKeys('flags')).keys.map(({ key }) => key)).toEqual(['dark'])
      const reading = setInterval(() => void client.map('carts').get('us-secret'), 50)
      const [own, all] = await Promise.all([shop.busyKeys('flags'), client.busyKeys()])
      clearInterval(reading)
      expect([own.keys, all.keys.map(({ key }) => key)]).toEqual([[], ['us-secret']])
      const refused = [
        shop.largeKeys('carts'),
        shop.busyKeys('carts'),
        shop.largeKeys(),
        shop.busyKeys(),
        shop.keyspaceSizes('flags'),
        checkStop(shop, ['a']),
      ]
      await Promise.all(refused.map((call) => expect(call).rejects.toMatchObject({ code: 'QUORATE_FORBIDDEN' })))
      await expect(client.largeKeys('nothing')).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
    }),
  )
})

test(
  'a move: says what it waits for, and its share follows the keys that have arrived',
  inCluster('abc', {}, async ({ world, client, node, start, against, metrics }) => {
    const carts = client.map('carts')
    await Promise.all(keysUpTo(3_000).map((key) => carts.set(key, 'x'.repeat(500))))
    const move = async (): Promise<ReturnType<typeof moveOf>> =>
      moveOf(client, await client.reports.states(), await client.registeredKeyspaces())
    expect(await move()).toBeUndefined()
    const setting = client.setMembers(['a', 'b', 'd'])
    await sleep(2_000)
    expect(moveLines((await move()) as never)).toEqual([
      'move: d joins, c leaves',
      '  step: 1 of 4, no keys move yet',
      '  waiting: d has not been started',
    ])
    expect(metrics('b')['quorate_moving']).toBe(1)
    world.network.bytesPerMs = 200
    await start('d', { join: [urlOf('a')] })
    const seen: { share: number; stored: number }[] = []
    for (let now = await move(); now !== undefined; now = await sleep(500).then(move)) {
      const share = now.copiedBy['d']
      if (share === undefined || share === 0 || share === 1) continue
      const stored = world
        .machine('d')
        .run(() => keysUpTo(300).filter((key) => JSON.stringify(node('d').copy('carts', key) ?? '').length > 400))
      if (seen.push({ share, stored: stored.length / 300 }) > 1) continue
      expect(now).toMatchObject({ step: 'copying', waitsFor: 'd is copying keys' })
      expect(await against('a')).toEqual(['keys are moving, and a takes part: see quorate status --move'])
    }
    await setting
    expect(seen.length).toBeGreaterThan(3)
    for (const { share, stored } of seen) expect(Math.abs(share - stored)).toBeLessThan(0.25)
  }),
)

test(
  'a member that has left: is in no series of the metrics',
  inCluster('abcd', {}, async ({ client, metrics }) => {
    const naming = (id: string): string[] => Object.keys(metrics('a')).filter((series) => series.includes(`"${id}"`))
    await client.map('carts').set('alice', 1)
    await sleep(60_000)
    expect(naming('d')).toContain('quorate_equal_age_seconds{replica="d"}')
    await client.setMembers(['a', 'b', 'c'])
    await sleep(40_000)
    expect(naming('d')).toEqual([])
    expect(naming('b')).toContain('quorate_equal_age_seconds{replica="b"}')
  }),
)

test(
  'the name of a lock: is in the metrics only while the lock is held',
  inCluster('abc', {}, async ({ world, node, metrics }) => {
    const named = (): string[] => Object.keys(metrics('a')).filter((series) => series.includes('order-'))
    for (let order = 0; order < 3; order++) {
      await world.machine('a').run(() =>
        node('a').withLock(`order-${order}`, () => {
          expect(named()).toContain(`quorate_leader_here{group="lock:order-${order}"}`)
        }),
      )
      expect(named()).toEqual([])
    }
    expect([node('a').wiring.notices.telemetry.tallies.leaders.size, node('a').health().leaderChanges]).toEqual([0, 3])
  }),
)
