/** Which process is each replica, and what a new one has to ask for. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../../src/core/base/random.ts'
import { setOf } from '../../../../../src/core/model/membership/member-set.ts'
import {
  objectionTo,
  ReplacementRequest,
  type MemberState,
  type ReplaceResponse,
} from '../../../../../src/core/reconfiguration/replacement-request.ts'
import {
  readReplacements,
  ProcessReplacements,
  writeReplacement,
} from '../../../../../src/core/model/membership/process-replacements.ts'
import { resolveKeyspace } from '../../../../../src/core/model/options/options.ts'
import type { RecordWrite } from '../../../../../src/core/model/records/record.ts'
import { Step } from '../../../../../src/core/protocol/step.ts'
import { isReplacementKnown } from '../../../../../src/core/reconfiguration/replacement-quorum.ts'
import { HostedCoordinator, membersNamed } from '../../host.ts'

const THREE = membersNamed()
const FIVE = membersNamed('abcde')
const CALM: MemberState = { runs: false, recovering: undefined }
const C = 2

function next(known: ProcessReplacements, process: string, seed = 1): ReturnType<ProcessReplacements['next']> {
  return known.next(C, { successor: process, url: 'ws://c:1' }, new Random(seed))
}

test('two successors of one process: all members end with the same one, in whatever order they hear', () => {
  const first = new ProcessReplacements(THREE)
  const [one, other] = [next(first, 'd', 1), next(first, 'e', 2)]
  const members = [new ProcessReplacements(THREE), new ProcessReplacements(THREE)] as const
  members[0].learn([one])
  members[0].learn([other])
  members[1].learn([other])
  members[1].learn([one])
  expect(members[0].all).toEqual(members[1].all)
  const later = next(members[0], 'f', 3)
  expect(later.number).toBeGreaterThan(Math.max(one.number, other.number))
  expect(members[1].learn([later])).toEqual([C])
  expect(members[1].learn([one, other, later])).toEqual([])
})

test('a replacement: comes back from the disk as it was written', () => {
  const known = new ProcessReplacements(THREE)
  known.learn([next(known, 'd')])
  known.learn([next(known, 'e')])
  const step = new Step()
  for (const replacement of known.all) writeReplacement(replacement, step)
  expect(readReplacements(step.writes as readonly RecordWrite[])).toEqual(known.all)
  expect(known.processOf(C)).toBe('e')
  expect(known.isFormer(C, 'd')).toBe(true)
})

test.for<[string, Partial<MemberState>, string]>([
  ['d', {}, 'none'],
  ['d', { runs: true }, 'runs'],
  ['d', { recovering: 'b' }, 'recovering'],
  ['c', {}, 'name-used'],
  ['b', {}, 'name-used'],
])('process %s, %o: the objection is %s', ([process, state, objection]) => {
  const known = new ProcessReplacements(THREE)
  known.learn([next(known, 'c-2')])
  const asked = { membership: THREE, known, state: { ...CALM, ...state } }
  expect(objectionTo(next(known, process), asked).objection).toBe(objection)
})

test('a member that has agreed, or knows of a later process: says so, whatever speaks against it', () => {
  const known = new ProcessReplacements(THREE)
  const wanted = next(known, 'd')
  known.learn([wanted])
  const asked = { membership: THREE, known, state: { ...CALM, runs: true } }
  expect(objectionTo(wanted, asked).objection).toBe('none')
  known.learn([next(known, 'e')])
  expect(objectionTo(wanted, asked)).toEqual({ objection: 'outrun', about: 'e' })
})

describe('how many members have to know', () => {
  test.for<{ of: typeof THREE; options: object; informed: number[]; enough: boolean }>([
    { of: THREE, options: {}, informed: [0], enough: false },
    { of: THREE, options: {}, informed: [0, 1], enough: true },
    { of: FIVE, options: { n: 5 }, informed: [0, 1], enough: false },
    { of: FIVE, options: { n: 5 }, informed: [0, 1, 3], enough: true },
    // Two other replicas could still complete a read with the earlier process.
    { of: FIVE, options: { n: 5, read: 2, write: 4 }, informed: [0, 1, 3], enough: false },
    { of: FIVE, options: { n: 5, read: 2, write: 4 }, informed: [0, 1, 3, 4], enough: true },
    // One replica alone answers, and nothing can keep it from that.
    { of: THREE, options: { read: 1, write: 3 }, informed: [0, 1], enough: true },
    { of: THREE, options: { mode: 'cp' }, informed: [0], enough: false },
  ])('$options, informed $informed: $enough', ({ of, options, informed, enough }) => {
    const { definition } = resolveKeyspace('k', { mode: 'ap', ...options }, of)
    expect(
      isReplacementKnown({ membership: of, definitions: [definition], replica: C, informed: setOf(informed) }),
    ).toBe(enough)
  })
})

test('a request: binds nobody before all agree, and is done once each member says that they are enough', () => {
  const request = new ReplacementRequest({
    membership: THREE,
    replica: C,
    successor: 'd',
    url: 'ws://d:1',
    random: new Random(1),
    heartbeatMs: 1_000,
  })
  const answer = (member: number, said: Partial<ReplaceResponse> = {}): void => {
    const { id, informed } = request.ask(member)
    const isEnough = (informed | setOf([member])) === setOf([0, 1])
    request.answered({ kind: 'replaced', id, objection: 'none', about: '', isEnough, ...said })
  }
  answer(0)
  answer(1, { objection: 'runs', about: 'c' })
  request.next(setOf([0, 1]), 0)
  expect(request.ask(0).binds).toBe(false)
  answer(1)
  answer(0)
  request.next(setOf([0, 1]), 0)
  expect(request.ask(0).binds).toBe(true)
  expect(request.next(setOf([0, 1]), 0)).toBeUndefined()
  answer(0)
  answer(1)
  expect(request.next(setOf([0, 1]), 0)).toBeUndefined()
  answer(0)
  expect(request.next(setOf([0, 1]), 0)).toMatchObject({
    kind: 'replaced',
    all: [{ replica: 'c', processes: ['c', 'd'] }],
  })
})

test('a read that the earlier process has answered: ends once another one has its place', () => {
  const host = new HostedCoordinator({ name: 'x', membership: THREE, monoMs: 1_000, wallMs: 1_000 })
  for (const replica of [0, 1, 2]) host.meet(replica, { clock: 1 })
  const keyspace = host.keyspaceOf('k', { mode: 'ap', conflicts: 'lww' })
  const { coordinator, now } = host
  const step = new Step()
  const ids = ['one', 'other'].map((tag) =>
    coordinator.call({ kind: 'get', keyspace, key: 'k', tag, level: 'all' }, now, step),
  )
  coordinator.receive(
    { kind: 'read-answer', id: ids[0] as number, round: 0, digest: 0, record: undefined },
    C,
    now,
    step,
  )
  coordinator.replaced(C, now, step)
  expect(step.replies).toMatchObject([{ tag: 'one', result: { code: 'QUORATE_UNAVAILABLE', outcome: 'none' } }])
})
