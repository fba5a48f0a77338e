/** One program with a quorum set over zones, from the laptop to the fleet. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { recoverCommand } from '../../../src/cli/operate/recover.ts'
import { backupCommand } from '../../../src/cli/transfer/backup.ts'
import { restoreCommand } from '../../../src/cli/transfer/restore.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { expressionText } from '../../../src/core/model/quorum/quorum-text.ts'
import { connect, type QuorateError } from '../../../src/index.ts'
import { inRack, KEYS, keysIn, urlOf, type Rack } from '../../support/rack.ts'
import { runCommand } from '../../support/run-command.ts'
import { fileOf } from '../../support/transfer-files.ts'

const HOME = { n: 6, write: 'majority of @eu' } as const
const PAIRS = KEYS.map((key) => [key, 1] as const)

const warningsOf = (rack: Rack, name: string): string => rack.node(name).health().warnings.join('\n')
const failureOf = (call: Promise<unknown>): Promise<QuorateError> =>
  call.then(
    () => expect.fail('the call has succeeded'),
    (error: QuorateError) => error,
  )

async function twoRegions(rack: Rack): Promise<void> {
  await Promise.all([rack.fleet('abc', { zone: 'eu' }), rack.fleet('def', { zone: 'us' })])
  await sleep(35_000)
}

describe('a process that is alone', () => {
  test.for([
    HOME,
    { n: 9, write: '2 of (majority of @eu, majority of @us, majority of @as)' },
    { n: 9, read: '2 of @eu', write: '2 of @eu' },
    { n: 7, write: '3 of @eu and 3 of @us or any of @witness' },
    { mode: 'cp', n: 9, phase2: 'majority of @eu' },
    { mode: 'cp', leader: true, phase2: 'majority of @eu' },
    { write: 'a and (b or c)' },
  ] as const)('serves %j, and says what it lacks', (options) =>
    inRack({}, async (rack) => {
      await rack.fleet('a')
      const map = rack.node('a').map('orders', options)
      await map.set('first', 1)
      expect(await map.get('first')).toBe(1)
      expect(warningsOf(rack, 'a')).toMatch(/orders: its quorums name (zone eu|replica b).* need all replicas/)
    }),
  )

  test.for([
    { n: 9, read: 'any of @eu', write: 'any of @eu' },
    { n: 9, read: 'majority of @eu', write: 'majority of @us' },
    { read: 'a or b', write: 'b or c' },
    { mode: 'cp', n: 6, phase1: 'majority of @eu', phase2: 'majority of @us' },
  ] as const)('refuses %j, whose quorums will not meet', (options) =>
    inRack({}, async (rack) => {
      await rack.fleet('a')
      expect(() => rack.node('a').map('orders', options)).toThrow(
        expect.objectContaining({ code: 'QUORATE_QUORUMS_DISJOINT' }) as Error,
      )
    }),
  )

  test('can give a map a set later', () =>
    inRack({}, async (rack) => {
      await rack.fleet('a')
      await rack.node('a').map('orders').set('first', 1)
      const { definition } = await rack.node('a').alterKeyspace('orders', HOME)
      expect([definition.write, await rack.node('a').map('orders', HOME).get('first')]).toEqual([HOME.write, 1])
    }))
})

test('a fleet that grows from abroad and shrinks again: keeps its keys, and calls stay at home while it is whole', () =>
  inRack({}, async (rack) => {
    await rack.fleet('d', { zone: 'us' })
    await rack.node('d').map('orders', HOME).setMany(PAIRS)
    await Promise.all([rack.fleet('abc', { zone: 'eu' }), rack.fleet('ef', { zone: 'us' })])
    await sleep(45_000)
    expect(warningsOf(rack, 'a')).toBe('')
    await rack.node('a').map('orders', HOME).get('opened')
    rack.cutOff('def')
    await rack.node('a').map('orders', HOME).setMany(PAIRS)
    rack.heal()
    await sleep(10_000)
    for (const name of 'abcef') {
      await rack.stop(name)
      await sleep(5_000)
    }
    await sleep(150_000)
    expect(rack.node('d').members()).toHaveLength(1)
    expect(await keysIn(rack.node('d'), 'orders')).toEqual(KEYS)
  }))

test('a fleet that has its n members: refuses a misspelt zone, and names the n for a set that rests on one disk', () =>
  inRack({}, async (rack) => {
    await twoRegions(rack)
    expect(() => rack.node('a').map('typo', { n: 6, write: 'majority of @ue' })).toThrow(/no zone @ue: use @(eu|us)/)
    await rack.node('a').map('needs', { write: 'majority of (@eu*3, @us)' }).set('first', 1)
    await rack.node('a').map('alone', { write: 'majority of @eu or majority of @us' }).set('first', 1)
    await rack.node('a').map('chosen', { n: 6, write: 'any of @eu' }).set('first', 1)
    expect(rack.node('a').health().warnings).toEqual([
      expect.stringMatching(/^keyspace (needs|alone) .* --n 6/),
      expect.stringMatching(/^keyspace (needs|alone) .* --n 6/),
    ])
    await rack.node('a').alterKeyspace('needs', { n: 6 })
    await rack.node('a').alterKeyspace('alone', { n: 6 })
    expect(warningsOf(rack, 'a')).toBe('')
  }))

test('a fleet that has its n members in fewer zones than a set names: serves it, and then spreads its keys', () =>
  inRack({}, async (rack) => {
    const both = { n: 3, write: 'any of @eu and any of @us' }
    await rack.fleet('abc', { zone: 'eu' })
    await sleep(35_000)
    for (const write of ['majority of @ue', 'any of @ue and any of @su'])
      expect(() => rack.node('a').map('typo', { n: 3, write })).toThrow(/no zone @ue: use @eu/)
    await rack.node('a').map('serving').set('first', 1)
    await expect(rack.node('a').alterKeyspace('serving', both)).rejects.toThrow(/no zone @us/)
    await rack.node('a').map('orders', both).setMany(PAIRS)
    expect(warningsOf(rack, 'a')).toContain('name zone us, which the cluster lacks')
    await rack.fleet('def', { zone: 'us' })
    await sleep(45_000)
    expect(warningsOf(rack, 'a')).toMatch(/^keyspace orders survives no .* for both quorums of the keyspace$/)
    rack.cutOff('abc')
    const read = await rack.node('d').map('orders', both).getMany(KEYS, { level: 'one' })
    expect([...read]).toEqual(PAIRS)
  }))

test('a fleet with a size that lacks a zone of a set: says to raise the size, and that helps', () =>
  inRack({}, async (rack) => {
    await rack.fleet('abc', { zone: 'eu', size: 3 })
    await rack.node('a').map('orders', { n: 6, write: 'any of @eu and any of @us' }).setMany(PAIRS)
    await rack.fleet('def', { zone: 'us', size: 3 })
    await sleep(35_000)
    expect(warningsOf(rack, 'a')).toContain(
      'which the cluster lacks, so its calls need all replicas. Raise QUORATE_SIZE',
    )
    for (const name of 'abcdef') {
      await rack.stop(name)
      await rack.fleet(name, { zone: name < 'd' ? 'eu' : 'us', size: 6 })
      await sleep(15_000)
    }
    await sleep(35_000)
    expect(warningsOf(rack, 'a')).toBe('')
  }))

test('the only member of a needed zone is lost: its successor joins, and does not advise to give it up', () =>
  inRack({}, async (rack) => {
    const both = { n: 3, write: 'any of @eu and any of @us' }
    await Promise.all([rack.fleet('abc', { zone: 'eu' }), rack.fleet('d', { zone: 'us' })])
    await sleep(35_000)
    await rack.node('a').map('orders', both).setMany(PAIRS)
    expect(() => rack.node('a').map('typo', { n: 3, write: 'any of @eu and any of @su' })).toThrow(
      /^column 23: no zone @su/,
    )
    rack.crash('d')
    await sleep(150_000)
    await rack.fleet('e', { zone: 'us' })
    await sleep(15_000)
    expect(rack.log.filter((line) => line.includes('quorate recover'))).toEqual([])
    await rack.node('e').map('orders', both).set('later', 1)
    expect([...(await rack.node('e').map('orders', both).getMany(KEYS))]).toEqual(PAIRS)
  }))

test('a zone that was misspelt at the first start: is named in a warning, and a restart still opens the map', () =>
  inRack({}, async (rack) => {
    const typo = { write: 'majority of @ue' }
    await rack.fleet('a', { zone: 'eu' })
    await rack.node('a').map('orders', typo).set('first', 1)
    await rack.fleet('bc', { zone: 'us' })
    await sleep(40_000)
    await rack.stop('b')
    await rack.fleet('b', { zone: 'us' })
    await sleep(3_000)
    expect(await rack.node('b').map('orders', typo).get('first')).toBe(1)
    expect(warningsOf(rack, 'b')).toContain('name zone ue, which the cluster lacks')
  }))

test('a set over the zones of 100 members: has a canonical text', () => {
  const zones = ['eu', 'us', 'as']
  const cluster = membershipOf(
    Array.from({ length: 100 }, (_, at) => ({ id: `m${at}`, zone: zones[at % 3] as string })),
  )
  const set = '2 of (majority of @eu, majority of @us, majority of @as)'
  expect(expressionText(set, cluster)).toBe(set)
})

describe('a zone that a fleet has dropped behind a cut', () => {
  const dropped = (story: (rack: Rack) => Promise<void>): Promise<void> =>
    inRack({}, async (rack) => {
      await Promise.all(['ab', 'cd', 'ef'].map((names, at) => rack.fleet(names, { zone: 'xyz'.charAt(at) })))
      await sleep(35_000)
      await rack.node('a').map('flags').set('sale', 'on')
      rack.cutOff('ef')
      await sleep(150_000)
      expect(rack.node('a').members()).toHaveLength(4)
      await story(rack)
    })

  test('is still needed by the levels that name it, until it is back', () =>
    dropped(async (rack) => {
      const flags = rack.node('a').map('flags')
      for (const level of ['each-quorum', 'any of @x and any of @z', 'all of (@x, @z)']) {
        for (const error of await Promise.all(
          [flags.set('sale', 'off', { level }), flags.get('sale', { level })].map(failureOf),
        ))
          expect([error.code, error.outcome, error.message]).toEqual([
            'QUORATE_UNAVAILABLE',
            'none',
            expect.stringContaining('zone-z'),
          ])
      }
      const write = 'any of @x and any of @y and any of @z'
      await expect(rack.node('a').map('later', { n: 3, write }).set('first', 1)).rejects.toThrow(/no zone @z/)
      await flags.set('sale', 'soon', { level: '2 of (any of @x, any of @y, any of @z)' })
      rack.heal()
      await sleep(90_000)
      expect((await flags.set('sale', 'off', { level: 'each-quorum' })).reached).toBe(3)
    }))

  test('can be given up', () =>
    dropped(async (rack) => {
      const flags = rack.node('a').map('flags', { level: { write: 'each-quorum' } })
      await failureOf(flags.set('sale', 'off'))
      expect(warningsOf(rack, 'a')).toContain('quorate recover --confirm zone-z')
      await rack.node('a').removeMember('zone-z')
      await flags.set('sale', 'off')
    }))
})

test('a lost zone with fixed ids: each refusal names the command that works', () =>
  inRack({}, async (rack) => {
    const zones = { a: 'x', b: 'x', c: 'y', d: 'y', e: 'z', f: 'z' }
    await rack.named('abcdef')
    await sleep(2_000)
    for (const [name, zone] of Object.entries(zones)) {
      await rack.stop(name)
      await rack.named(name, 'abcdef', { zone })
      await sleep(2_000)
    }
    await sleep(10_000)
    const node = rack.node('a')
    await node.map('carts', { n: 6, read: 'local-quorum', write: 'local-quorum' }).setMany(PAIRS)
    await sleep(2_000)
    rack.crash('ef')
    await sleep(5_000)
    const remedy = expect.stringContaining('quorate recover --confirm e,f') as string
    expect(await failureOf(node.setMembers(['a', 'b', 'c', 'd']))).toMatchObject({ message: remedy })
    const altering = node.alterKeyspace('carts', { n: 4 }, { timeoutMs: 3_000 })
    expect(await Promise.race([failureOf(altering), sleep(5_000)])).toMatchObject({
      code: 'QUORATE_TIMEOUT',
      message: remedy,
    })
    await node.memberChanges.recover({})
    await node.alterKeyspace('carts', { n: 4 })
    expect(await keysIn(node, 'carts')).toEqual(KEYS)
  }))

test('a client that lists some of the replicas: is not warned', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const lines: string[] = []
    const logger = {
      info() {},
      warn: (line: string) => void lines.push(line),
      error: (line: string) => void lines.push(line),
    }
    const client = await rack.machine('d').run(() => connect({ replicas: { a: urlOf('a'), b: urlOf('b') }, logger }))
    await client.map('flags').set('banner', 'sale', { level: 'all' })
    expect(lines).toEqual([])
  }))

test('a backup of a fleet: is restored on a laptop, where the same program runs', () =>
  inRack({}, async (rack) => {
    await twoRegions(rack)
    const maps = { orders: HOME, seats: { mode: 'cp', n: 6, phase2: HOME.write } } as const
    for (const [name, options] of Object.entries(maps)) await rack.node('a').map(name, options).setMany(PAIRS)
    const [file, setting] = [fileOf('sets.gz'), { urls: { [rack.node('a').id]: urlOf('a') } }]
    expect(await runCommand(backupCommand, setting, [file])).toMatchObject({ code: 0 })
    rack.crash('abcdef')
    rack.wipe('a')
    await rack.fleet('a')
    expect(await runCommand(restoreCommand, { urls: { a: urlOf('a') } }, [file])).toMatchObject({ code: 0 })
    for (const [name, options] of Object.entries(maps))
      expect((await rack.node('a').map(name, options).getMany(KEYS)).size).toBe(KEYS.length)
  }))

test('recover: first names the maps that the members behind a cut can still write', () =>
  inRack({}, async (rack) => {
    await twoRegions(rack)
    await rack.node('a').map('seats', { mode: 'cp', n: 6, phase2: HOME.write }).set('1a', 'alice')
    await rack.node('a').map('wide', { n: 6 }).set('key', 1)
    await sleep(2_000)
    rack.cutOff('abc')
    await sleep(5_000)
    const setting = { urls: { [rack.node('d').id]: urlOf('d') } }
    const confirm = ['--confirm', rack.node('d').memberChanges.unreached.join(',')]
    const { code, stderr } = await rack.machine('d').run(() => runCommand(recoverCommand, setting, confirm))
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/still write on their own to: seats \(CP\)\. [^]*giving up/),
    ])
  }))
