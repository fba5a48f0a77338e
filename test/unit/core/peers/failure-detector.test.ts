/** The fault detector: evidence of both directions, of one, of none, and its own pauses. */
import { describe, expect, test } from 'vitest'
import { FailureDetector } from '../../../../src/core/peers/failure-detector.ts'

const HEARTBEAT = 100

function detector(): FailureDetector {
  return new FailureDetector({ replicas: 2, heartbeatMs: HEARTBEAT })
}

/** What is said of replica 0 at some moments, and whether it may be asked. */
function statesOf(subject: FailureDetector, moments: readonly number[]): string[] {
  return moments.map((nowMs) => `${subject.state(0, nowMs)}${subject.usable(0, nowMs) ? '' : ', not asked'}`)
}

describe('evidence', () => {
  test('before anything came: a replica is unreachable', () => {
    expect(statesOf(detector(), [0, 1_000_000])).toEqual(['unreachable, not asked', 'unreachable, not asked'])
  })

  test('an answer: makes it reachable, then late after one and a half heartbeats, then unreachable after two', () => {
    const subject = detector()
    subject.answered(0, 1_000, 1_010)
    expect(statesOf(subject, [1_010, 1_149, 1_150, 1_199])).toEqual(['reachable', 'reachable', 'late', 'late'])
    // The answer itself was heard ten milliseconds after its question had left.
    expect(statesOf(subject, [1_200, 1_209, 1_210])).toEqual([
      'one-way, not asked',
      'one-way, not asked',
      'unreachable, not asked',
    ])
    expect(subject.state(1, 1_010)).toBe('unreachable')
  })

  test('an answer: counts from when its request was sent, so a slow link does not look fresh', () => {
    const subject = detector()
    subject.answered(0, 1_000, 1_080)
    expect(statesOf(subject, [1_149, 1_150, 1_199])).toEqual(['reachable', 'late', 'late'])
    expect(subject.usable(0, 1_200)).toBe(false)
  })

  test('answers that take longer than two heartbeats: keep it late, for a heartbeat each, and copies of them do not', () => {
    const subject = detector()
    subject.answered(0, 1_000, 1_500)
    expect(statesOf(subject, [1_500, 1_599])).toEqual(['late', 'late'])
    expect(subject.usable(0, 1_600)).toBe(false)
    subject.answered(0, 1_050, 1_610)
    expect(subject.usable(0, 1_709)).toBe(true)
    subject.answered(0, 1_050, 1_700)
    expect(subject.usable(0, 1_710)).toBe(false)
  })

  test('an older answer that comes later: takes nothing back', () => {
    const subject = detector()
    subject.answered(0, 1_100, 1_110)
    subject.answered(0, 1_000, 1_120)
    expect(statesOf(subject, [1_249, 1_250])).toEqual(['reachable', 'late'])
  })

  test('being heard without answering: is one way, and does not make it usable', () => {
    const subject = detector()
    subject.heard(0, 1_000)
    expect(statesOf(subject, [1_000, 1_199, 1_200])).toEqual([
      'one-way, not asked',
      'one-way, not asked',
      'unreachable, not asked',
    ])
  })

  test('a lost link: is one way only if the replica is heard afterwards', () => {
    const subject = detector()
    subject.heard(0, 1_000)
    subject.linked(0, false, 1_010)
    expect(subject.state(0, 1_010)).toBe('unreachable')
    subject.heard(0, 1_020)
    expect(subject.state(0, 1_020)).toBe('one-way')
  })

  test('a lost link: is believed at once, and a new one has to prove itself', () => {
    const subject = detector()
    subject.answered(0, 1_000, 1_010)
    subject.linked(0, false, 1_010)
    expect(subject.usable(0, 1_010)).toBe(false)
    subject.linked(0, true, 1_010)
    expect(subject.usable(0, 1_010)).toBe(false)
    subject.answered(0, 1_020, 1_021)
    expect(subject.usable(0, 1_021)).toBe(true)
  })

  test('an answer while the link is down: is not enough', () => {
    const subject = detector()
    subject.linked(0, false, 1_000)
    subject.answered(0, 1_000, 1_010)
    expect(statesOf(subject, [1_010])).toEqual(['one-way, not asked'])
  })
})

describe('who is expected', () => {
  const expected = (subject: FailureDetector, moments: readonly number[]): boolean[] =>
    moments.map((nowMs) => subject.expected(0, nowMs))

  test('at the start all replicas, for two heartbeats; then none that has not answered', () => {
    const subject = detector()
    subject.check(1_000)
    expect(expected(subject, [1_000])).toEqual([true])
    subject.check(1_100)
    expect(expected(subject, [1_199, 1_200])).toEqual([true, false])
  })

  test('behind a new link: for two heartbeats, until it answers; behind a lost one not at all', () => {
    const subject = detector()
    subject.linked(0, true, 1_000)
    expect(expected(subject, [1_199, 1_200])).toEqual([true, false])
    subject.answered(0, 1_001, 1_002)
    expect(expected(subject, [1_002])).toEqual([false])
    subject.linked(0, true, 1_100)
    subject.linked(0, false, 1_101)
    expect(expected(subject, [1_101])).toEqual([false])
  })

  test('heard again after a silence: for two heartbeats; heard all the time without an answer: not', () => {
    const subject = detector()
    for (let nowMs = 1_000; nowMs <= 1_400; nowMs += 50) subject.heard(0, nowMs)
    expect(expected(subject, [1_199, 1_200, 1_400])).toEqual([true, false, false])
    subject.heard(0, 1_600)
    expect(expected(subject, [1_600, 1_799, 1_800])).toEqual([true, true, false])
  })
})

describe('a machine that is busy', () => {
  test('ticks and answers that are always late: all replicas stay reachable; silence still counts', () => {
    const subject = detector()
    // Each turn of the event loop takes 90 ms: an answer needs three, and what is due after 50 ms comes after 90.
    const turnMs = 90
    let dueAtMs = -Infinity
    for (let turn = 0; turn < 50; turn++) {
      const nowMs = 1_000 + turn * turnMs
      subject.check(nowMs)
      subject.ticked(dueAtMs, nowMs)
      dueAtMs = nowMs + HEARTBEAT / 2
      if (turn >= 3) {
        subject.answered(0, nowMs - 3 * turnMs, nowMs)
        expect(subject.usable(0, nowMs + turnMs - 1)).toBe(true)
      }
    }
    const silentAtMs = 1_000 + 49 * turnMs
    for (let turn = 1; turn <= 6; turn++) {
      const nowMs = silentAtMs + turn * turnMs
      subject.check(nowMs)
      subject.ticked(dueAtMs, nowMs)
      dueAtMs = nowMs + HEARTBEAT / 2
    }
    expect(subject.usable(0, silentAtMs + 6 * turnMs)).toBe(false)
  })
})

describe('a pause of this process', () => {
  /** Checked every heartbeat and answering until `untilMs`; replica 1 fell silent after 1,000. */
  function running(untilMs: number): FailureDetector {
    const subject = detector()
    subject.answered(1, 700, 701)
    for (let nowMs = 1_000; nowMs <= untilMs; nowMs += HEARTBEAT) {
      subject.check(nowMs)
      subject.answered(0, nowMs, nowMs + 1)
    }
    return subject
  }

  test('is not blamed on those that were reachable: only half a heartbeat of it counts', () => {
    const subject = running(2_000)
    subject.check(9_000)
    expect(statesOf(subject, [9_000, 9_099])).toEqual(['reachable', 'reachable'])
    subject.check(9_100)
    expect(statesOf(subject, [9_100, 9_149])).toEqual(['late', 'late'])
    expect(subject.usable(0, 9_150)).toBe(false)
  })

  test.for([2_101, 2_160, 9_000])('until %d: gives the same states before the next check as after it', (nowMs) => {
    const subject = running(2_000)
    subject.heard(1, 2_000)
    const states = (): unknown[] => [0, 1].flatMap((at) => [subject.state(at, nowMs), subject.expected(at, nowMs)])
    const before = states()
    subject.check(nowMs)
    expect([before, states()]).toEqual([['reachable', false, 'one-way', true], before])
  })

  test('is none once the store has closed', () => {
    const subject = running(2_000)
    subject.close()
    expect(subject.state(0, 9_000)).toBe('unreachable')
  })

  test('is not blamed on those that were heard only, either', () => {
    const subject = running(2_000)
    subject.heard(1, 2_000)
    subject.check(9_000)
    expect(subject.state(1, 9_000)).toBe('one-way')
    subject.check(9_100)
    expect([9_149, 9_150].map((nowMs) => subject.state(1, nowMs))).toEqual(['one-way', 'unreachable'])
  })

  test.for([
    [HEARTBEAT, false],
    [HEARTBEAT + 1, true],
  ] as const)('of %d ms: is one (%s)', ([gapMs, isPause]) => {
    const subject = running(2_000)
    subject.check(2_000 + gapMs)
    // Without a pause, 2,000 and two heartbeats is where it is given up.
    expect(subject.usable(0, 2_000 + 2 * HEARTBEAT)).toBe(isPause)
  })

  test('after which they answer: takes nothing from what the answer proves', () => {
    const subject = running(2_000)
    subject.check(9_000)
    subject.answered(0, 9_001, 9_002)
    subject.check(9_100)
    expect(statesOf(subject, [9_150, 9_151, 9_200])).toEqual(['reachable', 'late', 'late'])
  })

  test('makes no unreachable replica reachable', () => {
    const subject = running(2_000)
    expect(subject.usable(1, 2_000)).toBe(false)
    subject.check(9_000)
    expect(subject.usable(1, 9_000)).toBe(false)
    expect(subject.state(1, 9_000)).toBe('unreachable')
  })

  test('that no answer follows: the grace is given once, not at every check', () => {
    const subject = running(2_000)
    for (const nowMs of [9_000, 9_100, 9_150]) subject.check(nowMs)
    expect(subject.usable(0, 9_150)).toBe(false)
  })

  test('checks in time: give no grace, so a silent replica is given up', () => {
    const subject = running(2_000)
    for (let nowMs = 2_100; nowMs <= 2_300; nowMs += HEARTBEAT) subject.check(nowMs)
    expect(subject.usable(0, 2_199)).toBe(true)
    expect(subject.usable(0, 2_200)).toBe(false)
  })

  test('the first check: is no pause, however late it comes', () => {
    const subject = detector()
    subject.answered(0, 0, 1)
    subject.check(1_000_000)
    expect(subject.usable(0, 1_000_000)).toBe(false)
  })
})
