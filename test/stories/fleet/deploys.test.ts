/** What the manual promises of a fleet, each on a platform in virtual time. `npm run search` draws more. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, openNode, type Node, type Notice } from '../../../src/index.ts'
import type { Event, Setting } from '../../search/platform/plan.ts'
import { onPlatform, runPlan, storyOf, type Platform } from '../../search/platform/platform.ts'
import { SECRET, type Pod } from '../../search/platform/pods.ts'

async function holds(setting: Setting, program: (platform: Platform) => Promise<void>): Promise<void> {
  const finding = await onPlatform({ seed: 1, setting }, program)
  expect(finding && storyOf({ seed: 1, setting, events: [] }, finding)).toBeUndefined()
}

const first = ({ pods }: Platform): Pod => pods.live[0] as Pod
const tokenAt = (platform: Platform, pod: Pod): Promise<number> =>
  platform.call(pod, (node) => node.withLock('nightly', ({ token }) => token))

test.for<[string, Setting, ...Event[]]>([
  ['a late network', { storage: 'memory', pods: 3 }, { kind: 'rollout', lateMs: 6_000 }],
  ['a wrong secret', { storage: 'ephemeral', pods: 3, size: 3 }, { kind: 'wrong secret' }],
  ['a split start', { storage: 'volume', pods: 3, isHidden: true }],
  ['a rolling restart', { storage: 'volume', pods: 3, dnsLagMs: 500 }, { kind: 'rollout' }],
  ['the same beside a client', { storage: 'volume', pods: 3, hasClient: true }, { kind: 'rollout' }],
  [
    'a crash soon after the client has connected, and a rolling restart at once',
    { storage: 'volume', pods: 3, isOrdered: true, dnsLagMs: 2_000, hasClient: true },
    { kind: 'crash', at: 4 },
    { kind: 'rollout' },
  ],
  ['a copy that outlasts the grace period', { storage: 'ephemeral', pods: 1, isLarge: true }, { kind: 'rollout' }],
  ['the same with three', { storage: 'ephemeral', pods: 3, isLarge: true }, { kind: 'rollout' }],
  [
    'the same with a size and a preStop delay',
    { storage: 'ephemeral', pods: 3, size: 3, isLarge: true, preStopMs: 3_000 },
    { kind: 'rollout' },
  ],
  ['a second process that crashes', { storage: 'ephemeral', pods: 1 }, { kind: 'bad release' }],
  ['three new processes that crash', { storage: 'memory', pods: 4, preStopMs: 3_000 }, { kind: 'bad release' }],
  [
    'the same twice, so that a newcomer drives the move',
    { storage: 'memory', pods: 5, isOrdered: true },
    { kind: 'bad release' },
    { kind: 'bad release' },
  ],
  [
    'scaling down and a restart in one step',
    { storage: 'volume', pods: 4 },
    { kind: 'scale', pods: 1 },
    { kind: 'rollout' },
  ],
  ['leavers that stall', { storage: 'ephemeral', pods: 6 }, { kind: 'scale', pods: 2, stallMs: 5_000 }],
  ['blue and green', { storage: 'memory', pods: 3 }, { kind: 'blue and green' }],
  ['a restart of all', { storage: 'volume', pods: 4 }, { kind: 'recreate' }, { kind: 'scale', pods: 1 }],
  ['a pause beside a spare', { storage: 'volume', pods: 4, size: 3 }, { kind: 'pause', at: 0, forMs: 15_000 }],
  [
    'a lost pod whose place was passed on before',
    { storage: 'ephemeral', pods: 3, size: 3 },
    { kind: 'rollout' },
    { kind: 'lost pod', at: 1 },
  ],
  ['a lost zone', { storage: 'ephemeral', pods: 6, hasZones: true }, { kind: 'lost zone' }],
  ['a full disk', { storage: 'volume', pods: 4 }, { kind: 'full disk', at: 0 }],
])('%s: breaks no law', async ([, setting, ...events]) => {
  const plan = { seed: 1, setting, events }
  const finding = await runPlan(plan)
  expect(finding && storyOf(plan, finding)).toBeUndefined()
})

test.for([
  ['a rolling restart with volumes copies only what was missed', { storage: 'volume', pods: 3 }, 0.1],
  ['a surge deploy of three copies at most twice the stored bytes', { storage: 'ephemeral', pods: 3 }, 2],
  ['a surge deploy of five does too', { storage: 'ephemeral', pods: 5 }, 2],
] as const)('%s', ([, setting, most]) =>
  holds(setting, async (platform) => {
    const { network } = platform.world
    await platform.atRest()
    await platform.fill(200, 100_000)
    await sleep(40_000)
    const before = network.sentBytes
    await platform.play({ kind: 'rollout' })
    await platform.atRest()
    expect((network.sentBytes - before) / (3 * 200 * 100_000)).toBeLessThan(most)
  }),
)

test('a rolling restart: logs no suspected partition, and a crash does', () =>
  holds({ storage: 'volume', pods: 3 }, async (platform) => {
    const suspicions = (): string[] => platform.pods.warnings.filter((line) => line.includes('suspected partition'))
    await platform.atRest()
    await platform.play({ kind: 'rollout' })
    expect(suspicions()).toEqual([])
    await platform.play({ kind: 'crash', at: 0 })
    expect(suspicions()).not.toEqual([])
  }))

/** Collects what the loggers of all pods get from now on. */
function logOf({ pods }: Platform): readonly string[] {
  const lines: string[] = []
  pods.onLogged = (_, level, line) => void lines.push(`${level} ${line}`)
  return lines
}

test.for<[string, Omit<Setting, 'pods'>]>([
  ['a rolling restart on volumes', { storage: 'volume' }],
  ['a rolling restart with fixed ids', { storage: 'volume', hasIds: true }],
  ['a surge without volumes', { storage: 'ephemeral' }],
  ['a surge with a size', { storage: 'ephemeral', size: 5 }],
])('five pods with a leader and a lock, %s: log no warning, and at most 60 lines', ([, setting]) =>
  holds({ ...setting, pods: 5 }, async (platform) => {
    const { pods, controller } = platform
    await platform.atRest()
    await platform.call(first(platform), (node) => node.map('orders', { mode: 'cp', leader: true }).set('first', 1))
    const lines = logOf(platform)
    pods.onOpened = (pod) => void tokenAt(platform, pod).catch(() => {})
    controller.minReadyMs = 10_000
    await platform.play({ kind: 'rollout' })
    await platform.atRest()
    await sleep(35_000)
    expect(lines.filter((line) => !line.startsWith('info'))).toEqual([])
    // `open()` and `quorate serve` add up to two lines for each process.
    expect(lines.length + 2 * 5, lines.join('\n')).toBeLessThanOrEqual(60)
  }),
)

test.for<[string, number, readonly string[]]>([
  ['some seconds: says so without a warning', 1_000, ['info']],
  ['longer than open() waits: warns', 200, ['info', 'warn']],
])('a new pod that copies its keys for %s', ([, bytesPerMs, levels]) =>
  holds({ storage: 'ephemeral', pods: 3 }, async (platform) => {
    await platform.atRest()
    await platform.fill(200, 100_000)
    platform.world.network.bytesPerMs = bytesPerMs
    const lines = logOf(platform)
    platform.controller.count = 4
    await platform.atRest()
    const waits = lines.filter((line) => line.includes('copying its share'))
    expect(
      waits.map((line) => line.split(' ')[0]),
      lines.join('\n'),
    ).toEqual(levels)
  }),
)

test('a pod that stops in good order and stays away: the others log that, and its return', () =>
  holds({ storage: 'volume', pods: 3 }, async (platform) => {
    await platform.atRest()
    const [lines, pod] = [logOf(platform), first(platform)]
    const linesOf = (text: string): number => lines.filter((line) => line.includes(text)).length
    const { id } = pod.node as Node
    platform.controller.blocked.add(pod.slot)
    await platform.pods.delete(pod)
    await sleep(35_000)
    expect(linesOf(`replica ${id} is still unreachable after 30 s`)).toBe(2)
    platform.controller.blocked.clear()
    await platform.atRest()
    expect(linesOf(`replica ${id} is reachable`)).toBe(2)
  }))

test('a pod that is lost: the others log the broken link, and its removal', () =>
  holds({ storage: 'ephemeral', pods: 3 }, async (platform) => {
    await platform.atRest()
    const [lines, { id }] = [logOf(platform), first(platform).node as Node]
    await platform.play({ kind: 'lost pod', at: 0 })
    await platform.atRest({ awaitsRemovals: true })
    for (const text of [`suspected partition: no connection to ${id}`, `member ${id} was removed`])
      expect(lines.filter((line) => line.includes(text)).length, lines.join('\n')).toBeGreaterThanOrEqual(2)
  }))

test('twelve processes in even zones: the busiest has at most 1.3 times an even share', () =>
  holds({ storage: 'memory', pods: 12, hasZones: true }, async (platform) => {
    await platform.atRest()
    await platform.fill(2_000, 1)
    await sleep(500)
    const keys = Array.from({ length: 2_000 }, (_, at) => `file-${at}`)
    const counts = platform.pods.live.map(
      ({ node }) => keys.filter((key) => node?.copy('carts', key)?.values.length).length,
    )
    expect(counts.reduce((sum, count) => sum + count)).toBe(3 * keys.length)
    expect(Math.max(...counts)).toBeLessThan((1.3 * 3 * keys.length) / 12)
  }))

test('two failures in five: the survivors stay ready, grant locks, and warn of the keys that they cannot serve', () =>
  holds({ storage: 'ephemeral', pods: 5 }, async (platform) => {
    await platform.atRest()
    platform.controller.isHeld = true
    for (const pod of platform.pods.live.slice(0, 2)) platform.pods.lose(pod)
    await sleep(15_000)
    expect(await tokenAt(platform, first(platform))).toBeGreaterThan(0)
    for (const pod of platform.pods.live) {
      const { ready, warnings } = platform.call(pod, (node) => node.health())
      expect([ready, warnings.join()]).toEqual([true, expect.stringContaining('keyspace carts: too few replicas')])
    }
  }))

test('a size: keeps the names of its places through a deploy, and can be raised and left out by later ones', () =>
  holds({ storage: 'memory', pods: 3, size: 3 }, async (platform) => {
    const { controller, pods } = platform
    await platform.play({ kind: 'rollout' })
    await platform.atRest()
    expect(pods.live.map(({ node }) => node?.id ?? '').toSorted()).toEqual(['a', 'b', 'c'])
    expect(
      await platform.call(first(platform), (node) => node.map('carts').get('key-0', { level: 'a and (b or c)' })),
    ).toBe(1)
    const holders = (): number | undefined =>
      first(platform)
        .node?.members()
        .filter(({ spare, joins }) => !spare && !joins).length
    controller.count = 5
    for (const [size, held] of [
      [4, 4],
      [undefined, 5],
    ] as const) {
      controller.release = { number: controller.release.number + 1, size }
      await platform.until(() => (controller.isDone && holders() === held ? undefined : `${holders()} hold keys`))
    }
  }))

test('a member that is removed: joins again with the same store, handles and watchers', () =>
  holds({ storage: 'ephemeral', pods: 4 }, async (platform) => {
    await platform.atRest()
    const [pod, other] = platform.pods.live as [Pod, Pod]
    const node = pod.node as Node
    const counts = platform.call(pod, () => node.map<number>('counts', { mode: 'cp', leader: true }))
    const seen: unknown[] = []
    await platform.call(pod, () => counts.set('k', 1))
    void platform.call(pod, async () => {
      for await (const change of counts.watch()) seen.push(change.value)
    })
    await platform.call(other, (store) => store.removeMember(node.id))
    await sleep(500)
    expect([node.status().role, platform.call(pod, () => node.health().ready)]).toEqual(['client', false])
    expect(await platform.call(pod, () => counts.update('k', (count = 0) => count + 1))).toBe(2)
    await platform.atRest()
    expect(await platform.call(pod, () => counts.update('k', (count = 0) => count + 1))).toBe(3)
    await platform.finish()
    expect([pod.node === node, node.status().role, seen.at(-1)]).toEqual([true, 'node', 3])
  }))

test('a process that DNS does not list: serves as a client, is not ready, and joins once it is listed', () =>
  holds({ storage: 'ephemeral', pods: 3 }, async (platform) => {
    const { controller, pods } = platform
    await platform.atRest()
    controller.onCreated = (pod) => (pods.unlisted = pod)
    controller.count = 4
    await platform.until(() => (pods.unlisted?.node === undefined ? 'it does not open' : undefined))
    const pod = pods.unlisted as Pod
    expect(await platform.call(pod, (node) => node.map('carts').get('key-0'))).toBe(1)
    expect(platform.call(pod, (node) => [node.health().obstacles[0]?.code, node.members().length])).toEqual([
      'joining',
      3,
    ])
    pods.unlisted = undefined
    for (let count = 0; count < 200; count++) {
      await platform.call(pod, (node) => node.map('visits').set('k', count))
      await sleep(5)
    }
    await platform.finish()
  }))

test('two clusters that meet: the weaker stops and keeps its data, and the other warns and raises its tokens', () =>
  holds({ storage: 'volume', pods: 3, minProcesses: 1 }, async (platform) => {
    const { controller, pods } = platform
    await platform.atRest()
    platform.excuseSplit(60_000)
    controller.onCreated = (pod) => (pods.hidden = pod)
    controller.count = 4
    await platform.until(() => (pods.hidden?.node === undefined ? 'it does not open' : undefined))
    const [winner, loser] = [first(platform), pods.hidden as Pod]
    const notices: Notice[] = []
    for (const { node } of [winner, loser]) node?.observe((notice) => notice.kind === 'rival' && notices.push(notice))
    let token = 0
    for (let count = 0; count < 5; count++) token = await tokenAt(platform, loser)
    pods.hidden = undefined
    await platform.until(() => (loser.restarts > 0 ? undefined : 'both go on'))
    await sleep(1_000)
    expect(notices.map((notice) => ('state' in notice ? notice.state : '')).toSorted()).toEqual([
      'lost',
      'met',
      'met',
      'won',
    ])
    expect(platform.call(winner, (node) => node.health())).toMatchObject({
      rivals: 1,
      warnings: expect.arrayContaining([expect.stringContaining('another one of its name')]) as unknown,
    })
    expect(await tokenAt(platform, winner)).toBeGreaterThan(token)
    await platform.atRest()
    expect(loser.machine.disk.has(`${pods.dataOf(loser)}/replica.older-copy-1`)).toBe(true)
  }))

test('another service with the same secret, whose name gives one stale address: is not joined', () =>
  holds({ storage: 'memory', pods: 3 }, async (platform) => {
    const { ports } = platform.world
    const { resolve } = ports
    const machine = platform.world.machine('blog')
    ports.assign('127.8.0.1', machine)
    ports.resolve = (name, by) => (name === 'blog' ? [first(platform).address, '127.8.0.1'] : resolve(name, by))
    const blog = await machine.run(() =>
      openNode({ discover: 'blog:7101', secret: SECRET, firstStart: 'always', memory: true }),
    )
    await sleep(10_000)
    expect(await machine.run(() => blog.map('carts').get('key-0'))).toBeUndefined()
    expect([blog.members().length, first(platform).node?.members().length]).toEqual([1, 3])
  }))

test('without firstStart: a process joins a cluster, and never creates one', () =>
  holds({ storage: 'memory', pods: 1 }, async (platform) => {
    const { controller, pods } = platform
    controller.release = { number: 2, options: { firstStart: undefined, minProcesses: 1 } }
    await platform.finish()
    await pods.delete(first(platform))
    await sleep(100_000)
    expect([first(platform).node, pods.warnings.at(-1)]).toEqual([undefined, expect.stringContaining('creates none')])
  }))

test('the only process, whose successor stalls: reports that it has not handed its keys over', () =>
  holds({ storage: 'ephemeral', pods: 1 }, async (platform) => {
    const { controller, pods } = platform
    controller.count = 2
    await platform.until(() => (pods.live[1]?.node === undefined ? 'it does not open' : undefined))
    controller.isHeld = true
    pods.live[1]?.machine.pause()
    const { error } = await platform.call(first(platform), (node) => node.drain({ othersWithinMs: 25_000 }))
    expect(error?.message).toMatch(/without handing its keys over: b does not respond/)
  }))

test('a client that stays while all pods are created anew: uses the new cluster, says so, and leaves its members alone', () =>
  holds({ storage: 'memory', pods: 4 }, async (platform) => {
    const errors: string[] = []
    const logger = { info: () => {}, warn: () => {}, error: (line: string) => void errors.push(line) }
    const client = await connect({ discover: 'shop:7101', secret: SECRET, logger })
    const counts = client.map<number>('counts', { mode: 'cp' })
    for (let count = 0; count < 3; count++) await counts.update('k', (value = 0) => value + 1)
    await platform.play({ kind: 'rollout' })
    platform.controller.count = 3
    await platform.play({ kind: 'recreate' })
    await platform.finish()
    await sleep(5_000)
    expect(await counts.update('k', (value = 0) => value + 1)).toBe(1)
    expect(errors.filter((line) => line.includes('created anew'))).toHaveLength(1)
    expect(
      client
        .members()
        .map(({ id }) => id)
        .toSorted(),
    ).toEqual(['a', 'b', 'c'])
  }))

test('the only process, with few keys: hands them over within a tenth of a second', () =>
  holds({ storage: 'ephemeral', pods: 1 }, async (platform) => {
    const { controller, pods } = platform
    controller.count = 2
    await platform.until(() => (pods.live[1]?.node === undefined ? 'it does not open' : undefined))
    await sleep(2_000)
    controller.isHeld = true
    const { error } = await platform.call(first(platform), (node) => node.drain({ othersWithinMs: 100, withinMs: 1 }))
    expect(error).toBeUndefined()
  }))

test('a process whose peers are silent until its time to leave is over: reports that they may need it', () =>
  holds({ storage: 'volume', pods: 3 }, async (platform) => {
    await platform.atRest()
    platform.controller.isHeld = true
    platform.world.network.partition([first(platform).machine.name], platform.pods.othersThan([first(platform)]))
    const { error } = await platform.call(first(platform), (node) => node.drain({ othersWithinMs: 25_000 }))
    expect(error?.message).toMatch(/do not respond\. .* starts again on its data/)
  }))

test('a process that resumes after its links have timed out: its first calls wait for new ones', () =>
  holds({ storage: 'memory', pods: 3 }, async (platform) => {
    await platform.atRest()
    const pod = first(platform)
    const results = platform.call(pod, async (node) => {
      await sleep(1)
      return Promise.all([node.map('carts').get('key-0'), node.map('carts').set('after', 1)])
    })
    pod.isPaused = true
    pod.readySinceMs = Infinity
    pod.machine.pause()
    await sleep(14_000)
    pod.machine.resume()
    expect(await results).toMatchObject([1, { strict: true }])
  }))

test('a deploy that gives several untried processes keys at once: is warned of, and a rolling one is not', () =>
  holds({ storage: 'memory', pods: 3 }, async (platform) => {
    await platform.atRest()
    await platform.play({ kind: 'rollout' })
    expect(platform.pods.warnings.join()).not.toContain('maxSurge')
    // The copy has to outlast the start of the last pod, or the first gets its keys alone.
    await platform.fill(20, 100_000)
    platform.world.network.bytesPerMs = 1_000
    await platform.play({ kind: 'blue and green' })
    expect(platform.pods.warnings.join()).toContain('maxSurge')
  }))

test('answers that take seconds on a slow link: a later call waits behind them, and no replica is reported as away', () =>
  holds({ storage: 'memory', pods: 3 }, async (platform) => {
    await platform.atRest()
    await platform.fill(1, 1_000_000)
    const client = await connect({ discover: 'shop:7101', secret: SECRET })
    const carts = client.map('carts')
    await carts.get('key-0', { level: 'all' })
    platform.world.network.bytesPerMs = 200
    const alarms: Notice[] = []
    client.observe((notice) => (notice.kind === 'quorum' || notice.kind === 'partition') && alarms.push(notice))
    const patient = { timeoutMs: 120_000 }
    const [, later] = await Promise.all([
      carts.get('file-0', patient),
      sleep(4_000).then(() => carts.get('key-0', { ...patient, level: 'all' })),
    ])
    expect([later, alarms]).toEqual([1, []])
  }))

test('the only process, whose time ends between two steps of its handover: takes the last steps, and the keys are kept', () =>
  holds({ storage: 'ephemeral', pods: 1 }, async (platform) => {
    const { controller, pods, world } = platform
    const old = first(platform)
    await platform.call(old, (node) => node.map('carts').set('alice', 'milk'))
    controller.count = 2
    await platform.until(() => (controller.isDone ? undefined : 'the second pod is not ready'))
    world.network.setLatency({ minMs: 30, maxMs: 30 })
    const beganAtMs = pods.nowMs
    const { error } = await platform.call(old, (node) => node.drain({ othersWithinMs: 200 }))
    expect(error).toBeUndefined()
    expect(pods.nowMs - beganAtMs).toBeGreaterThan(400)
    expect(await platform.call(pods.live[1] as Pod, (node) => node.map('carts').get('alice'))).toBe('milk')
  }))
