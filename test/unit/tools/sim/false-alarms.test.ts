/**
 * The simulator injects no more than the store tolerates, and demands no more than it promises. Where a test shows
 * that something is accepted, it also shows the nearest case that is still reported.
 */
import { describe, expect, test } from 'vitest'
import { NO_BALLOT, type Ballot } from '../../../../src/core/base/ballot.ts'
import { Random } from '../../../../src/core/base/random.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import type { RegisterRecord } from '../../../../src/core/model/records/record.ts'
import type { AlterResult } from '../../../../src/core/registry/alter.ts'
import { registeredIn } from '../../../../src/core/registry/registered-keyspaces.ts'
import { simulate } from '../../../../src/tools/sim/index.ts'
import type { Fault } from '../../../../src/tools/sim/plans/faults.ts'
import { RunGuarantees } from '../../../../src/tools/sim/plans/guarantees.ts'
import { drawLeadership } from '../../../../src/tools/sim/plans/leadership-plan.ts'
import { drawReplacing } from '../../../../src/tools/sim/plans/nemesis-plan.ts'
import { SimCaller, type PutOutcome } from '../../../../src/tools/sim/workloads/caller.ts'
import { CompetingOpens } from '../../../../src/tools/sim/workloads/competing-opens.ts'
import { Dropping } from '../../../../src/tools/sim/workloads/dropping.ts'
import { Leadership } from '../../../../src/tools/sim/workloads/leadership.ts'
import type { SimHost } from '../../../../src/tools/sim/world/host.ts'
import { CALM, CalmCluster, KEY, MAJORITIES } from './calm-cluster.ts'

const REGISTERS = { mode: 'cp', leader: false } as const
const SHORT = { durationMs: 3_000, operations: 20, clients: 2 }
const NO_FAULTS = { faults: [], permanent: false, conditions: CALM }

const wipe = (host: number, atMs = 0): Fault => ({ kind: 'crash', host, moment: 'now', wipes: true, atMs, forMs: 0 })
const replace = (host: number, atMs = 0): Fault => {
  return { kind: 'replace', host, isKilled: true, beside: [], atMs, forMs: 1_000 }
}
const definitionsOn = ({ config }: SimHost): readonly KeyspaceDefinition[] =>
  (config.disk?.own() ?? []).flatMap((write) => registeredIn(write)?.definition ?? [])

describe('faults', () => {
  test('a permanent fault: begins once every acceptor has voted', () => {
    const cluster = new CalmCluster({ keyspace: REGISTERS })
    const mend = cluster.isolate(2)
    cluster.strike([{ kind: 'crash', host: 2, moment: 'now', wipes: false, atMs: 0, forMs: 0, permanent: true }])
    expect(cluster.run(2_000).at(2).isUp).toBe(true)
    mend()
    expect(cluster.run(3_000).at(2).isUp).toBe(false)
    expect(cluster.hosts.filter(({ isNewAcceptor }) => isNewAcceptor)).toEqual([])
  })

  test('replacements: are drawn before the end of the first phase', () => {
    const setting = { hosts: { replicas: 3, all: 5 }, durationMs: 5_000, replacedMax: 200 }
    const times = drawReplacing(new Random(1), setting).map(({ atMs }) => atMs)
    expect(times.length).toBeGreaterThan(20)
    expect(Math.max(...times)).toBeLessThan(setting.durationMs)
  })

  test('a replacement that is due after healing: does not begin', () => {
    const cluster = new CalmCluster().run(2_000)
    cluster.strike([replace(0, 100)]).heal()
    expect(cluster.run(3_000).replacing.former).toEqual([])
  })

  test.for([
    ['healing calls it off', true],
    ['it happens without healing', false],
  ] as const)('a crash that waits within a slow flush: %s', ([, heals]) => {
    const cluster = new CalmCluster().run(2_000)
    const host = cluster.at(0)
    host.diskSlowness = 5_000
    host.arm('flush')
    host.ask(
      ({ keyspace, tag }) => ({ kind: 'put', tag, keyspace, key: KEY, value: null }),
      () => {},
    )
    cluster.run(5)
    expect(host.config.disk?.isFlushing).toBe(true)
    if (heals) cluster.strike([]).heal()
    expect(cluster.run(9_000).at(0).isUp).toBe(heals)
  })

  test.for([true, false])('a disk is lost only while no lost member waits for its removal: waits %s', (isMissed) => {
    const cluster = new CalmCluster().run(2_000)
    cluster.at(2).isMissed = isMissed
    cluster.strike([wipe(0)])
    expect(cluster.run(1).at(0).isLost).toBe(!isMissed)
  })

  test('an acceptor that lost its disk: counts as lost until it votes with the present quorums', () => {
    const cluster = new CalmCluster({ replicas: 5, keyspace: { ...REGISTERS, n: 5, r: 3, w: 3 } }).run(2_000)
    let present = cluster.plan.keyspace.definition
    const wanted = { ...present, read: '2', write: '4' }
    for (const isCopied of [false, true]) {
      const step = { kind: 'alter', name: wanted.name, present, wanted, isCopied } as const
      present = (cluster.call(cluster.client, ({ tag }) => ({ ...step, tag })) as AlterResult).definition
    }
    const mend = cluster.isolate(4)
    cluster.strike([wipe(0)])
    expect(cluster.run(20_000).at(0).isLost).toBe(true)
    mend()
    expect(cluster.run(10_000).at(0).isLost).toBe(false)
  })

  test('a keyspace whose quorums need each replica: loses no member', () => {
    const keyspace = { ...REGISTERS, ...MAJORITIES, r: 1, w: 3 }
    const nemesis = { ...NO_FAULTS, adds: true, leaves: true }
    const { problems, stats } = simulate({ seed: 3, replicas: 3, keyspace, nemesis, workload: SHORT })
    expect(problems).toEqual([])
    expect(stats.ok).toBeGreaterThan(0)
  })

  test('the most replicas that were empty at once: are counted, since an empty majority knows no keyspace', () => {
    const mostLost = (secondAtMs: number): number => {
      const cluster = new CalmCluster().run(2_000)
      const nemesis = cluster.strike([wipe(0), wipe(1, secondAtMs)], { lossesMax: 2 })
      cluster.run(secondAtMs + 1)
      return nemesis.mostLost
    }
    expect([mostLost(0), mostLost(20_000)]).toEqual([2, 1])
  })
})

describe('members', () => {
  test('a client that starts after a replica was replaced: reaches the new process', () => {
    const cluster = new CalmCluster().run(2_000)
    cluster.strike([replace(0)])
    cluster.run(5_000).client.crash()
    for (const other of [1, 2]) cluster.isolate(other)
    cluster.client.start()
    let isReached = false
    cluster.run(2_000).client.use(({ coordinator }, now) => (isReached = coordinator.peers.usable(0, now.monoMs)))
    expect(isReached).toBe(true)
  })

  test('a member that was added: can be replaced, and its new process recovers', () => {
    const cluster = new CalmCluster({ adds: true }).run(2_000)
    cluster.retarget({ target: [0, 1, 2, 3] })
    cluster.strike([replace(3)])
    expect(cluster.run(20_000).replacing.former).toHaveLength(1)
    expect(cluster.at(3)).toMatchObject({ isUp: true, isLost: false })
  })

  test('a process whose member was removed: ends when it learns so', () => {
    const cluster = new CalmCluster({ replicas: 4 }).run(2_000)
    cluster.at(0).use((process, now) => process.requestChange({ kind: 'set', ids: ['a', 'b', 'c'] }, now))
    const { layout } = cluster.run(10_000).at(0)
    cluster.at(3).use((process, now) => process.learn(layout, now))
    expect(cluster.hosts.map(({ hasLeft }) => hasLeft)).toEqual([false, false, false, true, false])
  })

  test('a change whose first request is lost: is requested until the layout has it', () => {
    const cluster = new CalmCluster({ replicas: 4 }).run(2_000)
    const replicas = cluster.hosts.slice(0, -1)
    for (const other of [1, 2, 3]) cluster.simulator.after(2_000, cluster.isolate(other))
    cluster.simulator.after(1_000, () => {
      for (const host of replicas) host.crash()
      for (const host of replicas) host.start()
    })
    const { isPending, layout } = cluster.retarget({ target: [0, 1, 2] })
    expect([isPending, layout.target]).toEqual([false, ['a', 'b', 'c']])
  })

  test('a request for a change that a cut holds up: undoes no later change', () => {
    const cluster = new CalmCluster({ replicas: 5 }).run(2_000)
    const request = (host: number, ids: string): void => {
      cluster.at(host).use((process, now) => process.requestChange({ kind: 'set', ids: ids.split('') }, now))
    }
    const mend = cluster.isolate(2, { holds: true })
    request(2, 'abcd')
    request(0, 'abce')
    cluster.run(200)
    mend()
    expect(cluster.run(200).at(0).layout.target).toEqual(['a', 'b', 'c', 'e'])
  })

  test('a link to a member that a process does not know yet: cannot break', () => {
    const cluster = new CalmCluster({ adds: true }).run(2_000)
    for (const up of [true, false]) cluster.at(0).linked(3, up)
    cluster.retarget({ target: [0, 1, 2, 3] })
    let breaks: number | undefined
    cluster.at(0).use(({ coordinator }) => (breaks = coordinator.peers.breaksOf(3)))
    expect(breaks).toBe(0)
  })

  test('a target that has lost a member: gets no more copies than it has members', () => {
    const cluster = new CalmCluster({ replicas: 5, keyspace: { n: 5, r: 'quorum', w: 'quorum' } }).run(2_000)
    const { isPending, layout } = cluster.retarget(
      { target: [0, 1, 2, 3, 4], n: 3 },
      { target: [0, 1, 2, 3] },
      { target: [0, 1, 2, 3, 4], n: 5 },
    )
    expect([isPending, Object.values(layout.now.copies ?? {})]).toEqual([false, [4]])
  })
})

describe('workloads', () => {
  test.for([1, 0])('mapRate %i: all writes of a run are those of a map or none is, also in the finale', (mapRate) => {
    const options = { replicas: 3, keyspace: MAJORITIES, nemesis: NO_FAULTS }
    const { history } = simulate({ ...options, seed: 1, workload: { ...SHORT, mapRate } })
    const writes = history.filter((line) => line.type === 'invoke' && line.f === 'put')
    expect(writes.length).toBeGreaterThan(5)
    expect(new Set(writes.map((line) => 'replaces' in line))).toEqual(new Set([mapRate === 1]))
  })

  test("a map's write at a level that names a replica without the key: is recorded as failed", () => {
    const cluster = new CalmCluster({ replicas: 4 }).run(2_000)
    const how = {
      host: cluster.client,
      session: undefined,
      level: 'a and b and c and d',
      timeoutMs: 500,
      giveUpMs: 900,
    }
    const ends: PutOutcome[] = []
    const write = { how, key: KEY, value: 'v', isDelete: false, follows: undefined }
    new SimCaller(0, cluster.around).replace(write, (end) => ends.push(end))
    cluster.run(1_000)
    expect(ends).toMatchObject([{ kind: 'fail' }])
  })

  test('a read level that names a replica without the key: does not decide whether reads are monotonic', () => {
    const monotonic = (repair: 'blocking' | 'off'): boolean => {
      const { plan: cluster } = new CalmCluster({ replicas: 4, keyspace: { repair } })
      const readLevels = ['a and b and c and d']
      return new RunGuarantees({ cluster, breakage: undefined, keys: [KEY], readLevels }).monotonic
    }
    expect([monotonic('blocking'), monotonic('off')]).toEqual([true, false])
  })

  test('a clock that is an hour ahead: writes to no lww keyspace that is being dropped', () => {
    const kindsOfRun = (aheadMs: number, seed: number): readonly string[] => {
      const cluster = new CalmCluster()
      const { simulator, hosts, around, plan } = cluster
      // The workload has its own numbers, so that the messages of the store do not decide which kinds it draws.
      const random = new Random(seed)
      const kinds = new Set<string>()
      for (const { config } of hosts) config.clock.set(aheadMs, 0)
      const { definition } = plan.keyspace
      new Dropping({ simulator, random, hosts, texts: around.texts, definition, durationMs: 10_000 }).start()
      for (let ms = 0; ms < 10_000; ms += 50) {
        for (const stored of definitionsOn(cluster.run(50).at(0))) {
          const range = { keyspace: definitionFingerprint(stored), prefix: '', after: '', limit: 1 }
          const page = cluster.at(0).config.disk?.scan({ kind: 'scan', id: 0, round: 0, ...range })
          if (page?.entries.length === 1) kinds.add(stored.conflicts)
        }
      }
      return [...kinds]
    }
    const kindsWritten = (aheadMs: number): readonly string[] =>
      [...new Set([1, 2, 3, 4].flatMap((seed) => kindsOfRun(aheadMs, seed)))].toSorted()
    expect([kindsWritten(0), kindsWritten(3_600_000)]).toEqual([['lww', 'siblings'], ['siblings']])
  })

  test('keyspaces that are opened beside the first: tolerate as many losses', () => {
    const writes = new Set<string>()
    for (let seed = 1; seed <= 6; seed++) {
      const cluster = new CalmCluster().run(1_000)
      const { simulator, hosts, plan } = cluster
      const limits = { durationMs: 1_000, survivesLoss: true, lossesMax: 2, copiesMax: 3 }
      const { definition: first } = plan.keyspace
      new CompetingOpens({ simulator, hosts, random: new Random(seed), definition: first, ...limits }).start()
      for (const definition of definitionsOn(cluster.run(2_000).at(0))) {
        if (definition.name !== first.name) writes.add(`${definition.read} ${definition.write}`)
      }
    }
    expect([...writes].toSorted()).toEqual(['2 3', '3 3'])
  })

  test.for([
    ['has just lost the lead', 'crash', 100, []],
    ['has left with its member', 'leave', 5_000, []],
    ['lost the lead long ago', 'crash', 5_000, ['after healing, 0 processes lead g']],
  ] as const)('a group whose only candidate %s', ([, fault, agoMs, problems]) => {
    const cluster = new CalmCluster()
    const {
      simulator,
      random,
      hosts,
      around,
      plan: { membership },
    } = cluster
    const given = { leaseMs: 1_000, clockDriftMax: 0.01, groups: [{ name: 'g', hosts: [0] }], locks: [] }
    const plan = drawLeadership(random, { replicas: 3, all: 4 }, given)
    const { recorder } = around
    const leadership = new Leadership({ simulator, random, hosts, recorder, membership, plan, durationMs: 0 })
    leadership.start()
    cluster.run(5_000).at(0)[fault]()
    leadership.checkLed(cluster.run(agoMs).planOf([]))
    expect(leadership.problems).toEqual(problems)
  })
})

describe('the finale', () => {
  const ballot = (counter: number): Ballot => ({ ...NO_BALLOT, counter, proposer: 9 })
  const register = (accepted: number, promised: number, value: Uint8Array | null): RegisterRecord => {
    const state = { ...UNWRITTEN, revision: 1, value }
    return { kind: 'register', accepted: ballot(accepted), promised: ballot(promised), state }
  }
  const VALUE = Uint8Array.of(118)
  const DIFFER = [`the replicas of ${KEY} differ after two periods of anti-entropy without a read`]
  const registers = (): CalmCluster => new CalmCluster({ keyspace: REGISTERS, exchangeMs: 0 }).run(2_000)

  test.for([
    ['a deleted register', null, []],
    ['a register with a value', VALUE, DIFFER],
  ] as const)('%s that only one replica has, under a higher promise', ([, value, problems]) => {
    const cluster = registers()
    cluster.place(0, register(1, 2, value))
    expect(cluster.finish({ unreadMs: 1, reaps: true })).toEqual(problems)
  })

  test.for([
    ['the release of a reservation', register(1, 2, VALUE), []],
    ['a new value', register(1, 2, null), DIFFER],
  ] as const)('copies that are compared while %s is on its way', ([, behind, problems]) => {
    const cluster = registers()
    for (const index of [0, 1, 2]) cluster.place(index, index === 0 ? behind : register(2, 2, VALUE))
    cluster.simulator.after(23_000, () => cluster.place(0, register(2, 2, VALUE)))
    expect(cluster.finish({ unreadMs: 1 })).toEqual(problems)
  })

  test.for([
    [1, []],
    [Infinity, [`the replicas of ${KEY} differ in causal state after a read at level all`]],
  ] as const)('a key whose last repair is lost %d times: is read again, but not for ever', ([losses, problems]) => {
    const cluster = new CalmCluster({ exchangeMs: 0 }).run(2_000)
    let lost = 0
    const lose = (): void => {
      const reads = cluster.around.recorder.lines().filter((line) => line.type === 'ok' && line.level === 'all')
      if (lost < Math.min(reads.length, losses)) {
        lost++
        cluster.place(2, undefined)
      }
      cluster.simulator.after(500, lose)
    }
    lose()
    expect(cluster.finish()).toEqual(problems)
    expect(lost).toBeGreaterThan(0)
  })

  test.for([
    [20_000, false],
    [200_000, true],
  ] as const)('a replica that can recover only %i ms after healing: is reported: %s', ([afterMs, isReported]) => {
    const cluster = new CalmCluster().run(2_000)
    cluster.strike([wipe(2)])
    cluster.simulator.after(afterMs, cluster.run(1).isolate(2))
    expect(cluster.finish().includes('c has not caught up after healing')).toBe(isReported)
  })

  test.for([
    ['after', 11_000, []],
    ['before', 0, ['client has 1 calls that never ended']],
  ] as const)('a call in flight that began %s healing', ([, afterMs, problems]) => {
    const cluster = new CalmCluster().run(2_000)
    cluster.simulator.after(afterMs, () => {
      cluster.client.pause()
      cluster.client.ask(
        ({ keyspace, tag }) => ({ kind: 'get', tag, keyspace, key: KEY }),
        () => {},
      )
    })
    cluster.simulator.after(13_000, () => cluster.client.resume())
    expect(cluster.run(1).finish()).toEqual(problems)
  })

  test('a client whose zone has lost its last replica: makes no call at a local level', () => {
    const keyspace = { r: 'local-quorum', w: 'all' }
    const cluster = new CalmCluster({ replicas: 4, zones: ['eu', 'eu', 'eu', 'us'], keyspace }).run(2_000)
    const retargeting = cluster.retarget({ target: [0, 1, 2] })
    expect(cluster.finish({ retargeting })).toEqual([])
  })
})
