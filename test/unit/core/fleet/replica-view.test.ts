/** When a process is ready: rule 5 of docs/internals/discovery.md. */
import { expect, test } from 'vitest'
import { hasCopyOnTrial, whyNotReady } from '../../../../src/core/fleet/replica-view.ts'
import { HEARTBEAT_MS, membersIn, viewOf, type Seen } from './fleets.ts'

const JOINING = { self: 'd', spares: 'd', next: 'a b c d' }
const COPIED = { view: { hasCopied: true } }

test.for<[string, Seen & { readonly hasReturned?: true }, string]>([
  ['a newcomer with its share', {}, 'ready'],
  ['no majority', { away: 'b c' }, 'b, c cannot be reached'],
  ['it was removed', { view: { index: -1 } }, 'joins again'],
  ['it is leaving', { leaving: 'a' }, 'joins again'],
  ['the members think that it rests', { rests: 'a' }, 'catching up'],
  ['it recovers', { refusing: 'a' }, 'catching up'],
  ['a holder has no link to it', { view: { dialing: membersIn('b') } }, 'c cannot reach this process'],
  ['it has returned while a holder is away', { hasReturned: true, away: 'c' }, 'ready'],
  ['it has returned at a new address', { hasReturned: true, view: { announcedForMs: 999 } }, 'new address'],
  ['it has returned alone', { hasReturned: true, holders: 'a', view: { announcedForMs: 0 } }, 'ready'],
  ['no move is possible', { view: { impasse: 'n is 5' } }, 'n is 5'],
  ['a holder stops', { stops: 'c' }, 'keys of c are being handed over'],
  ['a holder leaves', { leaving: 'c' }, 'keys of c are being handed over'],
  ['a spare stops', { spares: 'd', stops: 'd' }, 'ready'],
  ['a holder is away', { away: 'c' }, 'waits for c'],
  ['a holder has a full disk', { refusing: 'c', unfit: 'c' }, 'ready'],
  ['a spare', { self: 'd', spares: 'd', size: 3 }, 'ready'],
  ['a spare during a move', { self: 'd', spares: 'd', size: 3, next: 'a b c' }, 'moving keys'],
  ['it copies', JOINING, 'copying its share'],
  ['it has its copy on trial', { ...JOINING, ...COPIED }, 'ready'],
  ['its move is sealed', { ...JOINING, ...COPIED, layout: { jointSince: 9 } }, 'copying its share'],
  ['it takes keys from a member', { ...JOINING, ...COPIED, next: 'a b d' }, 'copying its share'],
])('readiness: %s', ([, given, why]) => {
  const view = viewOf(given)
  const about = { isNewcomer: given.hasReturned !== true, isOnTrial: hasCopyOnTrial(view), heartbeatMs: HEARTBEAT_MS }
  expect(whyNotReady(view, about) ?? 'ready').toContain(why)
})
