/** Change requests and the plan: each target is reached or refused with a reason, and roles change only by a move. */
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  hasRole,
  parseLayout,
  presentIn,
  setOf,
  type ClusterLayout,
} from '../../../../src/core/model/membership/layout.ts'
import { MEMBERS_MAX } from '../../../../src/core/model/membership/member-set.ts'
import { indexOf, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { inEffect } from '../../../../src/core/model/membership/placement.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { ChangeRequest } from '../../../../src/core/protocol/layout-message.ts'
import { isSettled, plan } from '../../../../src/core/reconfiguration/plan.ts'
import { applyRequest } from '../../../../src/core/reconfiguration/change-requests.ts'
import { effort } from '../../../support/effort.ts'
import { holds } from '../../../support/property.ts'
import { bootstrapped } from '../layouts.ts'
import { matching } from '../matching.ts'
import { CARTS, factsOf, type Situation } from './planning.ts'

const NAMED: KeyspaceDefinition = { ...CARTS, name: 'named', read: '2 of (a, b, c)', write: '2 of (a, b, c)' }

/** Chooses whatever is proposed. Each layout is checked against the one before. */
class Cluster {
  layout: ClusterLayout
  situation: Situation

  constructor(first: string | ClusterLayout, situation: Situation = {}) {
    this.layout = typeof first === 'string' ? bootstrapped(first) : first
    this.situation = situation
  }

  /** Returns the verdict and its reason. */
  request(request: ChangeRequest): string {
    const outcome = applyRequest(this.layout, request, factsOf(this.layout, this.situation))
    if ('verdict' in outcome) return `${outcome.verdict}: ${outcome.why}`
    assert.equal(outcome.now, this.layout.now)
    if (outcome !== this.layout) this.#choose(outcome)
    return 'granted'
  }

  aim(letters: string): string {
    return this.request({ kind: 'set', ids: letters.split('') })
  }

  /** A process starts and asks to be a member. */
  start(id: string, zone = ''): string {
    const verdict = this.request({ kind: 'add', id, zone, url: `ws://${id}`, isSpare: true, urls: [] })
    return verdict === 'granted' ? this.record(id) : verdict
  }

  record(id: string): string {
    return this.request({ kind: 'record', id, incarnation: 7, replacementNumber: 0, isFirst: true })
  }

  started(letters: string): this {
    for (const id of letters) assert.equal(this.start(id), 'granted')
    return this
  }

  /** Returns what it waits for after at most so many steps. */
  go(steps = 20): string {
    for (let left = steps; left > 0 && !isSettled(this.layout); left--) {
      const next = plan(this.layout, factsOf(this.layout, this.situation))
      if (typeof next === 'string') return next
      this.#choose(next)
    }
    return isSettled(this.layout) ? 'settled' : 'goes on'
  }

  ids(members: readonly number[] = this.layout.now.holders): string {
    return members.map((member) => this.layout.members[member]?.id).join('')
  }

  #choose(proposed: ClusterLayout): void {
    const [before, layout] = [this.layout, { ...proposed, number: proposed.number + 1 }]
    assert.deepEqual(parseLayout(JSON.stringify(layout)), layout)
    if (layout.now !== before.now) assert.deepEqual([layout.now, before.jointSince !== undefined], [before.next, true])
    if (layout.jointSince !== undefined && layout.isForced !== true) assert.equal(layout.next, before.next)
    this.layout = layout
  }
}

test('any targets, at any step, while any members are down: the last one that was granted is reached', async () => {
  const letters = fc.subarray('abcdefg'.split(''))
  const change = fc.record({
    target: letters,
    starts: letters,
    down: fc.subarray([0, 1, 2, 3, 4], { maxLength: 2 }),
    steps: fc.nat(4),
  })
  const property = fc.property(
    fc.constantFrom('a', 'ab', 'abc', 'abcde'),
    fc.array(change, { maxLength: 5 }),
    (first, changes) => {
      const cluster = new Cluster(first)
      let wanted: string = first
      for (const { target, starts, down, steps } of changes) {
        cluster.situation = { down }
        for (const id of starts) if (indexOf(cluster.layout, id) < 0) cluster.start(id)
        const verdict = cluster.aim(target.join(''))
        expect(verdict).toMatch(down.length === 0 && target.length > 0 ? /^granted$/ : /^granted$|^refused: \w+ \w+/)
        if (verdict === 'granted') wanted = target.join('')
        cluster.go(steps)
      }
      cluster.situation = {}
      for (const id of wanted) if (indexOf(cluster.layout, id) < 0) cluster.start(id)
      // An initial member records its incarnation once it has no role, as Reconfiguration does.
      cluster.go()
      for (const id of wanted) {
        if (!hasRole(cluster.layout, indexOf(cluster.layout, id))) cluster.record(id)
      }
      expect(cluster.go()).toBe('settled')
      expect(cluster.ids().split('').toSorted().join('')).toBe(wanted)
    },
  )
  await holds(property, { numRuns: effort({ quick: 40, long: 3_000 }) })
})

describe('targets', () => {
  test('a member that is exchanged: copies, counts beside the others, takes over, and then the earlier one is removed', () => {
    const cluster = new Cluster('abc').started('d')
    cluster.aim('bcd')
    const states = [1, 2, 3, 4].map(() => {
      cluster.go(1)
      const { next, jointSince } = cluster.layout
      return [
        cluster.ids(),
        cluster.ids(next?.holders ?? []),
        jointSince !== undefined,
        cluster.ids(presentIn(cluster.layout)),
      ]
    })
    expect(states).toEqual([
      ['abc', 'bcd', false, 'abcd'],
      ['abc', 'bcd', true, 'abcd'],
      ['bcd', '', false, 'abcd'],
      ['bcd', '', false, 'bcd'],
    ])
  })

  test('two at once: the later one holds, and a member that only the earlier one named is removed', () => {
    const cluster = new Cluster('abc').started('de')
    expect([cluster.aim('abd'), cluster.aim('ace'), cluster.go()]).toEqual(['granted', 'granted', 'settled'])
    expect([cluster.ids(), cluster.ids(presentIn(cluster.layout))]).toEqual(['ace', 'ace'])
  })

  test('another one before the seal: takes the move back, and the member that was leaving stays', () => {
    const cluster = new Cluster('abc').started('d')
    cluster.aim('bcd')
    cluster.go(1)
    cluster.aim('abc')
    cluster.go(1)
    expect([cluster.layout.next, cluster.go()]).toEqual([undefined, 'settled'])
    expect([cluster.ids(), cluster.ids(presentIn(cluster.layout))]).toEqual(['abc', 'abc'])
  })

  test('another one after the seal: completes the move, and a second one brings the keys back', () => {
    const cluster = new Cluster('abc').started('d')
    cluster.aim('bcd')
    cluster.go(2)
    cluster.aim('abc')
    cluster.go(1)
    expect([cluster.ids(), cluster.layout.next]).toEqual(['bcd', undefined])
    cluster.request({ kind: 'record', id: 'a', incarnation: 7, replacementNumber: 0, isFirst: true })
    expect(cluster.go()).toBe('settled')
    expect([cluster.ids(), cluster.ids(presentIn(cluster.layout))]).toEqual(['abc', 'abc'])
  })

  test('the present one, in any order: needs no layout', () => {
    const cluster = new Cluster('abc')
    expect([cluster.aim('cab'), cluster.layout.number]).toEqual(['granted', 0])
  })

  test('one that names a member twice: is the same as if it did once', () => {
    const cluster = new Cluster('abc')
    expect([cluster.aim('aab'), cluster.go(), cluster.ids()]).toEqual(['granted', 'settled', 'ab'])
  })

  test('an empty one, or the removal of the last member: is refused', () => {
    const cluster = new Cluster('a')
    const refusal = 'refused: a cluster needs at least one member'
    expect([cluster.aim(''), cluster.request({ kind: 'remove', id: 'a' })]).toEqual([refusal, refusal])
  })

  test('one with a member that is not there yet: nobody leaves until it is', () => {
    const cluster = new Cluster('abc')
    expect([cluster.aim('bcd'), cluster.go(), cluster.ids()]).toEqual(['granted', 'd has not been started', 'abc'])
    expect([cluster.started('d').go(), cluster.ids()]).toEqual(['settled', 'bcd'])
  })

  test('members that are down: one of three is removed, and two are refused with their keyspaces', () => {
    const [one, two] = [new Cluster('abc', { down: [2] }), new Cluster('abc', { down: [1, 2] })]
    expect([one.aim('ab'), one.go()]).toEqual(['granted', 'settled'])
    expect(two.aim('a')).toMatch(/^refused: .*keyspace carts.* b, c cannot be reached.*quorate recover/)
  })

  test('members that are given up: the rest takes over, under a number that the lost ones cannot have chosen', () => {
    const cluster = new Cluster('abc', { down: [1, 2] })
    expect(cluster.request({ kind: 'recover', lost: ['b'] })).toBe('later: it cannot reach c')
    expect([cluster.request({ kind: 'recover', lost: ['b', 'c'] }), cluster.go()]).toEqual(['granted', 'settled'])
    expect([cluster.ids(presentIn(cluster.layout)), cluster.layout.number > 2 ** 16]).toEqual(['a', true])
  })
})

describe('what a move waits for', () => {
  test.for<readonly [string, steps: number, Situation]>([
    ['d cannot be reached at ws://d', 0, { down: [3] }],
    ['d is starting', 0, { reports: { 3: { incarnation: 8 } } }],
    ['d and b do not reach each other', 0, { reports: { 1: { reaches: setOf([0, 1, 2]) } } }],
    ['d is copying keys', 1, { busy: [3] }],
    [
      'acknowledged writes of keyspace carts may be on none of the members that are left',
      1,
      { down: [0], reports: { 1: { isWhole: false } } },
    ],
    ['too few voters are left', 1, { definitions: [], down: [0], reports: { 1: { isWhole: false } } }],
    ['d is catching up', 2, { busy: [3] }],
    ['a member that leaves has records to deliver', 3, { reports: { 0: { hasHints: true } } }],
  ])('%s', ([why, steps, situation]) => {
    const cluster = new Cluster('abc').started('d')
    cluster.aim('bcd')
    cluster.go(steps)
    cluster.situation = situation
    expect(cluster.go(1)).toBe(why)
    cluster.situation = {}
    expect(cluster.go()).toBe('settled')
  })

  /** d takes the place of a, and so many steps are done. */
  function exchanging(steps: number): ClusterLayout {
    const cluster = new Cluster('abc').started('d')
    cluster.aim('bcd')
    cluster.go(steps)
    return cluster.layout
  }

  test.for([
    [0, 'd has not reported its state'],
    [1, 'd has not reported its state'],
    [2, 'd is catching up'],
  ] as const)('a member that is reached and silent after %i steps: %s', ([steps, why]) => {
    const layout = exchanging(steps)
    const facts = factsOf(layout)
    expect(plan(layout, { ...facts, reports: new Map([...facts.reports].slice(0, 3)) })).toBe(why)
  })

  test.for([1, 2])('not for a new member that has lost its data after %i steps: it is taken back', (steps) => {
    const layout = exchanging(steps)
    const next = plan(layout, factsOf(layout, { reports: { 3: { incarnation: 8 } } }))
    expect(next).toMatchObject({ now: layout.now })
    expect(next).not.toHaveProperty('next')
  })

  test('not for members that stay and fail, so that the next quorum is out of reach: it is taken back', () => {
    const layout = exchanging(2)
    const next = plan(layout, factsOf(layout, { down: [1, 2] }))
    expect(next).toMatchObject({ now: layout.now })
    expect(next).not.toHaveProperty('next')
  })

  test('not for the old replicas, once they are gone and a new one is still catching up: it is taken back', () => {
    const cluster = new Cluster('abc').started('de')
    cluster.aim('cde')
    cluster.go(2)
    const { layout } = cluster
    expect(plan(layout, factsOf(layout, { down: [0, 1], busy: [3] }))).not.toHaveProperty('next')
    expect(plan(layout, factsOf(layout, { down: [0, 1], busy: [3] }))).toMatchObject({ now: layout.now })
    expect(plan(layout, factsOf(layout, { down: [0, 1] }))).toMatchObject({ now: layout.next })
    const forced = { ...layout, isForced: true } as const
    expect(plan(forced, factsOf(layout, { down: [0, 1], busy: [3] }))).toBe('d is catching up')
  })

  test('not for a quorum of the next members, nor for the target, if the move is forced', () => {
    const layout = { ...exchanging(2), isForced: true } as const
    expect(plan(layout, factsOf(layout, { down: [2, 3] }))).toMatchObject({ now: layout.next })
  })

  test('calls from before the move: keep the member that has left', () => {
    const layout = exchanging(3)
    expect(plan(layout, { ...factsOf(layout), isCalm: false })).toBe('calls that began before keys moved may still end')
  })

  test('not for a member that stays and is down', () => {
    const cluster = new Cluster('abc', { down: [1] }).started('d')
    expect([cluster.aim('abcd'), cluster.go()]).toEqual(['granted', 'settled'])
  })

  test('not for new members that fail while calls need them: it is taken back', () => {
    const cluster = new Cluster('abc').started('de')
    cluster.aim('ade')
    cluster.go(2)
    cluster.situation = { down: [3, 4] }
    expect([cluster.go(), cluster.layout.next, cluster.ids()]).toEqual([
      matching('d cannot be reached'),
      undefined,
      'abc',
    ])
  })
})

describe('keyspaces', () => {
  test('quorums that name a member: it cannot leave, and others can come', () => {
    const cluster = new Cluster('abc', { definitions: [NAMED] }).started('de')
    expect(cluster.aim('bcd')).toMatch(/^refused: the quorums of keyspace named name replicas .*alter them first/)
    expect([cluster.aim('abcde'), cluster.go()]).toEqual(['granted', 'settled'])
  })

  test.for([0, 1, 2])(
    'quorums that name a member, and become known %i steps after it began to leave: it stays',
    (steps) => {
      const cluster = new Cluster('abc').started('d')
      cluster.aim('bcd')
      cluster.go(steps)
      cluster.situation = { definitions: [NAMED] }
      expect([cluster.go(), cluster.ids()]).toEqual([matching('the quorums of keyspace named'), 'abc'])
    },
  )

  test('five copies: keep five members until n is lowered', () => {
    const five = { ...CARTS, n: 5, read: '3', write: '3' }
    const cluster = new Cluster('abcde', { definitions: [five] })
    expect(cluster.aim('abc')).toMatch(/^refused: keyspace carts has 5 copies .* lower its n first/)
    cluster.request({ kind: 'copies', keyspace: definitionFingerprint(five), n: 3 })
    expect([cluster.aim('abc'), cluster.go()]).toEqual(['granted', 'settled'])
    expect(inEffect(five, cluster.layout)).toMatchObject({ n: 3, read: '2', write: '2' })
  })

  test('1, 3, 5, 3 and 1 members: copies and voters follow', () => {
    const one = { ...CARTS, n: 1, read: '1', write: '1' }
    const cluster = new Cluster('a', { definitions: [one] }).started('bcde')
    const counts = ['abc', 'abcde', 'cde', 'e'].map((target) => {
      expect([cluster.aim(target), cluster.go()]).toEqual(['granted', 'settled'])
      const { n, read, write } = inEffect(one, cluster.layout)
      return `${n} ${read} ${write}, ${cluster.layout.now.voters.length}`
    })
    expect(counts).toEqual(['3 2 2, 3', '3 2 2, 5', '3 2 2, 3', '1 1 1, 1'])
  })
})

describe('voters', () => {
  /** Members are called a, b, c and so on, and have these zones. All but the first ones are started. */
  function zoned(zones: string, founders: number): Cluster {
    const members = zones.split('').map((zone, at) => ({ id: 'abcdefghi'[at] as string, zone }))
    const cluster = new Cluster(membershipOf(members.slice(0, founders)).layout, { definitions: [] })
    for (const { id, zone } of members.slice(founders)) cluster.start(id, zone)
    return cluster
  }

  function zonesAfter(cluster: Cluster, target: string): string {
    expect([cluster.aim(target), cluster.go()]).toEqual(['granted', 'settled'])
    const { now, members } = cluster.layout
    return now.voters
      .map((voter) => members[voter]?.zone ?? '')
      .toSorted()
      .join('')
  }

  test('one member after the other: they are 2, 3, 3 and then 5, and nobody loses its position', () => {
    const cluster = new Cluster('a', { definitions: [] }).started('bcdefg')
    const voters = [2, 3, 4, 5, 6, 7].map((size) => {
      zonesAfter(cluster, 'abcdefg'.slice(0, size))
      return cluster.ids(cluster.layout.now.voters)
    })
    expect(voters).toEqual(['ab', 'abc', 'abc', 'abcde', 'abcde', 'abcde'])
  })

  test('that are added together, or are left: are spread over the zones', () => {
    expect(zonesAfter(zoned('xxyz', 1), 'abcd')).toBe('xyz')
    expect(zonesAfter(zoned('xxxyyyzzz', 1), 'abcdefghi')).toBe('xxyyz')
    expect(zonesAfter(zoned('xxyzz', 5), 'abcd')).toBe('xyz')
  })

  test('of a cluster that grows zone by zone: no zone keeps a majority', () => {
    const cluster = zoned('xxxyyyzzz', 3)
    expect(['abcdef', 'abcdefghi'].map((target) => zonesAfter(cluster, target))).toEqual(['xxxyy', 'xxyyz'])
  })

  test('one that leaves: a member of its zone takes its position', () => {
    const cluster = zoned('xyzyx', 3)
    zonesAfter(cluster, 'bcde')
    expect(cluster.ids(cluster.layout.now.voters)).toBe('ebc')
  })

  test('that quorums name: stay, whatever zones come', () => {
    const cluster = zoned('xxxy', 3)
    cluster.situation = { definitions: [NAMED] }
    expect(zonesAfter(cluster, 'abcd')).toBe('xxx')
  })
})

describe('members', () => {
  test('that come and go without end: get the indexes of earlier ones', () => {
    const cluster = new Cluster('abc', { definitions: [] })
    const ids = ['b', 'c', ...Array.from({ length: MEMBERS_MAX + 20 }, (_, at) => `m${at}`)]
    for (const [at, id] of ids.slice(2).entries()) {
      const target = ['a', ...ids.slice(at + 1, at + 3)]
      expect([cluster.start(id), cluster.request({ kind: 'set', ids: target }), cluster.go()]).toEqual([
        'granted',
        'granted',
        'settled',
      ])
    }
    expect(cluster.layout.target.toSorted()).toEqual(['a', ...ids.slice(-2)])
    expect(cluster.layout.members).toHaveLength(MEMBERS_MAX)
  })

  test('a name that was removed: can be used again, for another member', () => {
    const cluster = new Cluster('abc')
    cluster.aim('ab')
    expect(cluster.start('c')).toBe('later: c is being removed')
    cluster.go()
    const since = cluster.layout.number + 1
    expect([cluster.start('c'), cluster.aim('abc'), cluster.go()]).toEqual(['granted', 'granted', 'settled'])
    expect(cluster.layout.members[2]).toEqual({ id: 'c', zone: '', url: 'ws://c', since, incarnation: 7 })
  })

  test('a name that is taken, a missing zone, and data that claims to be the first of a member with keys: are refused', () => {
    const cluster = new Cluster('abc').started('d')
    expect([
      cluster.start('a'),
      cluster.request({ kind: 'add', id: 'd', zone: '', url: 'ws://other', isSpare: false, urls: [] }),
      new Cluster(membershipOf([{ id: 'a', zone: 'x' }]).layout).start('b'),
      cluster.request({ kind: 'record', id: 'a', incarnation: 9, replacementNumber: 0, isFirst: true }),
    ]).toEqual([
      'refused: a is a member already',
      'refused: d was added with the address ws://d',
      'refused: zone is missing: all members have one',
      'refused: a may have had other data',
    ])
  })
})
