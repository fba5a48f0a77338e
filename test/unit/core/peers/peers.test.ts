/** What a coordinator knows of the replicas: whom it asks, in which order, how patiently, and what it tells of them. */
import { describe, expect, test } from 'vitest'
import { chooseCoordinating } from '../../../../src/core/ap/coordinating-replica.ts'
import { Peers } from '../../../../src/core/peers/peers.ts'
import { adopt, membershipFor, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { Placement } from '../../../../src/core/model/membership/placement.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { added, copying, bootstrapped, joint, moved, removed } from '../layouts.ts'

const HEARTBEAT = 100
const membership = membershipOf(['a', 'b', 'c', 'd'].map((id) => ({ id, zone: '' })))
const everybody = { partition: 0, replicas: [2, 0, 3, 1], zones: ['', '', '', ''], fallbacks: [] }

const BOOT = { incarnation: 11, run: 12 }

function peers(local = -1): { subject: Peers; step: Step } {
  const boot = local < 0 ? undefined : BOOT
  return { subject: new Peers({ membership, local, boot, options: { heartbeatMs: HEARTBEAT } }), step: new Step() }
}

/** A ping is answered. */
function ponged(subject: Peers, replica: number, times: { sentAtMs: number; nowMs: number }, step: Step): void {
  const pong = { kind: 'pong', sentAt: times.sentAtMs, clock: 0, incarnation: 100 + replica, run: 1 } as const
  subject.ponged(replica, pong, times.nowMs, step)
}

/** Members by letter, in the order in which they would be asked. */
function orderOf(subject: Peers, nowMs: number): string {
  const { order } = subject.view(everybody, nowMs)
  return order.map((position) => 'abcd'[everybody.replicas[position] as number]).join('')
}

describe('whom to ask', () => {
  test('no answers yet: only the replica in this process', () => {
    expect(orderOf(peers().subject, 0)).toBe('')
    const { subject } = peers(0)
    const view = subject.view(everybody, 0)
    expect([view.local, view.usable, [...view.order]]).toEqual([1, 0b0010, [1]])
    expect(view.names).toEqual(['a', 'b', 'c', 'd'])
  })

  test('the local replica is not on the list: the view has none', () => {
    const { subject } = peers(0)
    expect(subject.view({ partition: 0, replicas: [1, 2], zones: ['', ''], fallbacks: [] }, 0).local).toBe(-1)
  })

  test('a member that is being added: is not asked while it copies, and then assigns no dots before it has gathered', () => {
    const own = membershipFor(copying(added(bootstrapped('abc'), 'd'), { holders: [0, 1, 2, 3] }))
    const subject = new Peers({ membership: own, local: -1, boot: undefined, options: { heartbeatMs: HEARTBEAT } })
    for (const replica of [0, 1, 2, 3]) ponged(subject, replica, { sentAtMs: 999, nowMs: 1_000 }, new Step())
    const placement = new Placement(own, 3)
    expect(placement.lists.some(({ replicas }) => replicas.includes(3))).toBe(false)
    adopt(own, joint(own.layout))
    const moving = placement.lists.filter(({ replicas }) => replicas.includes(3))
    const chosen = moving.map((list) => list.replicas[chooseCoordinating(list, subject.view(list, 1_000))])
    expect(new Set(chosen)).toEqual(new Set([0, 1, 2]))
  })

  test('a member that was removed: its absence is not told, and another one with its index begins anew', () => {
    const own = membershipFor(moved(bootstrapped('abcd'), { holders: [0, 1, 2], voters: [0, 1, 2] }))
    const subject = new Peers({ membership: own, local: -1, boot: undefined, options: { heartbeatMs: HEARTBEAT } })
    const step = new Step()
    for (const replica of [0, 1, 2, 3]) ponged(subject, replica, { sentAtMs: 999, nowMs: 1_000 }, step)
    subject.reconfigured(adopt(own, removed(own.layout, 3)).gone, step)
    step.clear()
    subject.linked(3, false, 1_001, step)
    expect(step.notices).toEqual([])
    const [breaks, number] = [subject.breaksOf(3), own.layout.number + 1]
    const members = own.members.with(3, { id: 'e', zone: '', since: number })
    subject.reconfigured(adopt(own, { ...own.layout, number, members }).gone, step)
    expect([subject.names[3], subject.breaksOf(3)]).toEqual(['e', breaks + 1])
  })

  test('answers of different speed: the fastest is first, and equals stay in the order of the list', () => {
    const { subject, step } = peers()
    const answer = (replica: number, ms: number): void =>
      ponged(subject, replica, { sentAtMs: 1_000 - ms, nowMs: 1_000 }, step)
    answer(0, 5)
    answer(1, 1)
    answer(2, 9)
    answer(3, 5)
    expect(orderOf(subject, 1_000)).toBe('badc')
    answer(2, 0.01)
    answer(2, 0.01)
    expect(orderOf(subject, 1_000)).toBe('badc')
    for (let i = 0; i < 40; i++) answer(2, 0.01)
    expect(orderOf(subject, 1_000)).toBe('cbad')
  })

  test('a replica that is silent for long: falls back behind those that answer', () => {
    const { subject, step } = peers()
    for (const replica of [0, 1, 2, 3]) ponged(subject, replica, { sentAtMs: 999, nowMs: 1_000 }, step)
    expect(orderOf(subject, 1_000)).toBe('cadb')
    subject.overdue(2, 500)
    expect(orderOf(subject, 1_002)).toBe('adbc')
    expect(subject.view(everybody, 1_004).slow).toBe(0b0001)
  })

  test('the local replica: costs nothing and comes first', () => {
    const { subject, step } = peers(3)
    for (const replica of [0, 1, 2]) ponged(subject, replica, { sentAtMs: 999, nowMs: 1_000 }, step)
    expect(orderOf(subject, 1_000)).toBe('dcab')
    expect(subject.latencyMs(3)).toBe(0)
  })

  test('an answer to an operation: proves as much as one to a ping', () => {
    const { subject } = peers(0)
    subject.took(1, 10, 1_000)
    expect(subject.usable(1, 1_000)).toBe(true)
    expect(subject.latencyMs(1)).toBe(10)
    // It left ten milliseconds before.
    expect(subject.usable(1, 990 + 2 * HEARTBEAT)).toBe(false)
  })
})

describe('which incarnation of a replica answers', () => {
  const pong = { kind: 'pong', sentAt: 999, clock: 0, incarnation: 5, run: 6 } as const

  test('no answers yet: only that of the replica in this process is known', () => {
    expect(peers().subject.view(everybody, 0).boots).toEqual([undefined, undefined, undefined, undefined])
    expect(peers(2).subject.view(everybody, 0).boots).toEqual([undefined, undefined, BOOT, undefined])
  })

  test('an answer to a ping: tells it, in views that were made before as well', () => {
    const { subject, step } = peers()
    const { boots } = subject.view(everybody, 0)
    subject.ponged(3, pong, 1_000, step)
    expect(boots).toEqual([undefined, undefined, undefined, { incarnation: 5, run: 6 }])
    expect(subject.view({ partition: 1, replicas: [3], zones: [''], fallbacks: [] }, 1_000).boots).toEqual(boots)
  })

  test.for([
    ['run', { incarnation: 5, run: 7 }],
    ['incarnation', { incarnation: 8, run: 6 }],
  ] as const)('another %s: takes the place of the one before, and the same again changes nothing', ([, next]) => {
    const { subject, step } = peers()
    const { boots } = subject.view(everybody, 0)
    subject.ponged(1, pong, 1_000, step)
    const before = boots[1]
    subject.ponged(1, pong, 1_001, step)
    expect(boots[1]).toBe(before)
    subject.ponged(1, { ...pong, ...next }, 1_002, step)
    expect(boots[1]).toEqual(next)
  })

  test('an answer to an operation, or a lost link: says nothing of it', () => {
    const { subject, step } = peers()
    subject.took(1, 10, 1_000)
    expect(subject.view(everybody, 1_000).boots[1]).toBeUndefined()
    subject.ponged(1, pong, 1_000, step)
    subject.linked(1, false, 1_001, step)
    expect(subject.view(everybody, 1_001).boots[1]).toEqual({ incarnation: 5, run: 6 })
  })
})

describe('who is slow', () => {
  test.for([
    ['as fast as each other', [5, 5, 5, 5], ''],
    ['four times the fastest and a little more', [10, 44, 45, 46], 'd'],
    ['a few milliseconds more than almost nothing', [0.1, 5, 5.3, 5.5], 'd'],
    ['all slow alike', [900, 1_000, 1_100, 1_200], ''],
  ] as const)('%s: %j', ([, times, slow]) => {
    const { subject, step } = peers()
    for (const [replica, ms] of times.entries()) {
      ponged(subject, replica, { sentAtMs: 2_000 - times[0], nowMs: 2_000 }, step)
      for (let call = 0; call < 100; call++) subject.took(replica, ms, 2_000)
    }
    const mask = subject.view(everybody, 2_000).slow
    const names = everybody.replicas.filter((_, position) => mask & (1 << position)).map((replica) => 'abcd'[replica])
    expect(new Set(names)).toEqual(new Set(slow))
  })

  test('a replica that is farther away by more than a quarter: is slow, though it answers at once', () => {
    const { subject, step } = peers()
    for (const [replica, ms] of [70, 75, 90, 150].entries())
      ponged(subject, replica, { sentAtMs: 2_000 - ms, nowMs: 2_000 }, step)
    expect(subject.view(everybody, 2_000).slow).toBe(1 << everybody.replicas.indexOf(3))
  })

  test('the replica in this process, which answers at once, is no measure for the others', () => {
    const { subject, step } = peers(0)
    for (const [replica, ms] of [0, 20, 25, 900].entries()) {
      if (replica > 0) ponged(subject, replica, { sentAtMs: 2_000 - ms, nowMs: 2_000 }, step)
    }
    expect(subject.view(everybody, 2_000).slow).toBe(1 << everybody.replicas.indexOf(3))
  })

  test('no replica can be reached: none is slow', () => expect(peers().subject.view(everybody, 0).slow).toBe(0))
})

describe('what observers are told', () => {
  test('each change once, with what was before', () => {
    const { subject, step } = peers()
    const told = (): string[] =>
      step.notices
        .splice(0)
        .flatMap((notice) =>
          notice.kind === 'reachability' ? [`${notice.replica} ${notice.before} -> ${notice.state}`] : [],
        )
    ponged(subject, 1, { sentAtMs: 1_000, nowMs: 1_001 }, step)
    ponged(subject, 1, { sentAtMs: 1_001, nowMs: 1_002 }, step)
    expect(told()).toEqual(['b unreachable -> reachable'])
    const tick = (...moments: readonly number[]): void => moments.forEach((nowMs) => subject.pingDue(nowMs, step))
    tick(1_050, 1_100, 1_150)
    expect(told()).toEqual([])
    tick(1_151)
    expect(told()).toEqual(['b reachable -> late'])
    subject.heard(1, 1_190)
    tick(1_200, 1_201)
    expect(told()).toEqual(['b late -> one-way'])
    subject.linked(1, false, 1_220, step)
    tick(1_250, 1_300, 1_350, 1_400, 1_440)
    expect(told()).toEqual(['b one-way -> unreachable'])
    subject.linked(1, true, 1_441, step)
    ponged(subject, 1, { sentAtMs: 1_442, nowMs: 1_443 }, step)
    expect(told()).toEqual(['b unreachable -> reachable'])
    subject.linked(1, false, 1_444, step)
    expect(told()).toEqual(['b reachable -> unreachable'])
  })

  test('the local replica: is reachable from the start, whatever time it is', () => {
    const { subject, step } = peers(2)
    expect(subject.state(2, 0)).toBe('reachable')
    subject.pingDue(0, step)
    expect(step.notices).toEqual([{ kind: 'reachability', replica: 'c', state: 'reachable', before: 'unreachable' }])
  })
})

describe('pings', () => {
  test('are due at once, then twice in each heartbeat, and at once for a new link', () => {
    const { subject, step } = peers()
    const interval = HEARTBEAT / 2
    expect(subject.pingDue(0, step)).toBe(true)
    expect(subject.wakeAtMs).toBe(interval)
    expect(subject.pingDue(interval - 1, step)).toBe(false)
    expect(subject.pingDue(interval, step)).toBe(true)
    subject.linked(1, true, interval + 1, step)
    expect(subject.pingDue(interval + 1, step)).toBe(true)
    subject.linked(1, false, interval + 2, step)
    expect(subject.pingDue(interval + 2, step)).toBe(false)
  })
})

describe('pings in a large cluster', () => {
  /** Ticks through 12 heartbeats, in which all answer at once; member 1 only until `silentAtMs`. */
  function run(members: number, { silentAtMs = Infinity, horizonMs = 0 } = {}): { pings: number; goneAtMs?: number } {
    const all = membershipOf(Array.from({ length: members }, (_, at) => ({ id: `m${at}`, zone: '' })))
    const options = { heartbeatMs: HEARTBEAT, horizonMs }
    const [subject, step] = [new Peers({ membership: all, local: 0, boot: BOOT, options }), new Step()]
    let pings = 0
    for (let nowMs = 0; nowMs < 12 * HEARTBEAT; nowMs += HEARTBEAT / 2) {
      subject.pingDue(nowMs, step)
      for (let replica = 1; replica < members; replica++) {
        if (nowMs > 0 && subject.state(replica, nowMs) !== 'reachable' && replica > 1) throw new Error('it answers')
        if (subject.isResting(replica, nowMs)) continue
        pings++
        if (replica > 1 || nowMs < silentAtMs) ponged(subject, replica, { sentAtMs: nowMs, nowMs }, step)
      }
      if (!subject.usable(1, nowMs)) return { pings, goneAtMs: nowMs }
    }
    return { pings }
  }

  test.each([32, 61, 62, 100, 128])('%i members: no more than with 31, and all stay reachable', (members) => {
    expect(run(31)).toEqual({ pings: 30 * 24 })
    const { pings, goneAtMs } = run(members)
    expect(pings).toBeLessThanOrEqual(30 * 24)
    expect(goneAtMs).toBeUndefined()
  })

  test('a silence is noticed later by the longer pause', () => {
    expect([31, 100].map((members) => run(members, { silentAtMs: 1 }).goneAtMs)).toEqual([200, 350])
  })

  test('the shortest horizon: clocks are asked for twice in each heartbeat', () => {
    expect(run(100, { horizonMs: 8 * HEARTBEAT }).pings).toBe(99 * 24)
  })
})
