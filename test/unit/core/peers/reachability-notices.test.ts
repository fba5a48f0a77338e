/** What a process makes of the states of single replicas: quorum lost and regained, links that seem broken. */
import { describe, expect, test } from 'vitest'
import type { Reachability } from '../../../../src/core/protocol/notice.ts'
import { ReachabilityNotices } from '../../../../src/core/peers/reachability-notices.ts'

/** What is told when the states change so, one after the other. */
function told(...changes: Reachability[][]): unknown[] {
  const notices = new ReachabilityNotices(['a', 'b', 'c'])
  return changes.map((states) => notices.update(states))
}

describe('reachability notices', () => {
  test('a start: a quorum is told once it is there, and nothing is broken that never worked', () => {
    expect(told(['reachable', 'unreachable', 'unreachable'], ['reachable', 'reachable', 'one-way'])).toEqual([
      [],
      [{ kind: 'quorum', state: 'regained', reached: 2, members: 3 }],
    ])
  })

  test('a partition: names the links, and the one-way link as such, and is taken back', () => {
    const [, ...rest] = told(
      ['reachable', 'reachable', 'late'],
      ['reachable', 'one-way', 'late'],
      ['reachable', 'one-way', 'unreachable'],
      ['reachable', 'reachable', 'reachable'],
    )
    const there = { replica: 'b', broken: 'there' }
    expect(rest).toEqual([
      [{ kind: 'partition', links: [there] }],
      [
        { kind: 'quorum', state: 'lost', reached: 1, members: 3 },
        { kind: 'partition', links: [there, { replica: 'c', broken: 'both' }] },
      ],
      [
        { kind: 'quorum', state: 'regained', reached: 3, members: 3 },
        { kind: 'partition', links: [] },
      ],
    ])
  })

  test('members that were removed: are no broken links, and no part of the majority', () => {
    const notices = new ReachabilityNotices(['a', 'b', 'c', 'd'])
    notices.update(['reachable', 'reachable', 'reachable', 'reachable'])
    notices.counts(0, false)
    expect(notices.update(['unreachable', 'unreachable', 'reachable', 'reachable'])).toEqual([
      { kind: 'partition', links: [{ replica: 'b', broken: 'both' }] },
    ])
  })

  test('a state that changes within what works: is not told', () => {
    const [, second] = told(['reachable', 'reachable', 'reachable'], ['reachable', 'late', 'reachable'])
    expect(second).toEqual([])
  })
})
