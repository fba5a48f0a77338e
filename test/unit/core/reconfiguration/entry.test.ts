/** The rules by which a process enters a cluster, without links or clocks. */
import { expect, test } from 'vitest'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import {
  anyLayout,
  joining,
  ownCluster,
  type Replies,
  type ReportedLayout,
} from '../../../../src/core/reconfiguration/entry.ts'

const SILENT: Replies = {
  known: undefined,
  response: undefined,
  isLinked: false,
  wasLinked: false,
  quietMs: Infinity,
  hasFailed: false,
  isRefused: false,
}
const JOINER = { id: 'c', zone: '', url: 'ws://c:1', addsItself: true, hasDrawnId: false }

function clusterOf(ids: readonly string[], added?: string): Replies & { readonly known: ReportedLayout } {
  const { layout } = membershipOf(ids.map((id) => ({ id, zone: '' })))
  const members = [...layout.members, { id: 'c', zone: '', url: added ?? '', since: 1 }]
  const known = { layout: added === undefined ? layout : { ...layout, number: 1, members }, urls: {} }
  return { ...SILENT, isLinked: true, wasLinked: true, known }
}

test('joining: a request is repeated four times a second, until a layout has the process', () => {
  const rule = joining(JOINER)
  expect([0, 100, 250].map((atMs) => rule(clusterOf(['a']), atMs)?.kind)).toEqual(['request', undefined, 'request'])
  expect(rule(clusterOf(['a'], JOINER.url), 260)?.kind).toBe('found')
})

test.each([
  ['silence waits', {}, SILENT, 9_999, undefined],
  ['silence ends', {}, SILENT, 10_000, 'none'],
  ['a handshake that advances is no silence', {}, { ...SILENT, quietMs: 1_200 }, 10_000, undefined],
  ['a refused handshake ends at once', {}, { ...SILENT, isRefused: true }, 0, 'refused'],
  ['one that an operator has to add asks nothing', { addsItself: false }, clusterOf(['a']), 0, undefined],
  ['a drawn id at another address is not its own', { hasDrawnId: true }, clusterOf(['a'], 'ws://x:1'), 0, 'request'],
])('joining: %s', (_, joiner, replies, atMs, kind) => {
  expect(joining({ ...JOINER, ...joiner })(replies, atMs)?.kind).toBe(kind)
})

test('the first layout: only with a time limit does it wait for closed ports', () => {
  const closed = { ...SILENT, hasFailed: true }
  expect([anyLayout(), anyLayout(5_000)].map((rule) => rule(closed, 0)?.kind)).toEqual(['none', undefined])
})

test('its own cluster: a cluster of its peers gets time to add it, and one of strangers none', () => {
  const assumed = clusterOf(['a', 'b', 'c']).known.layout
  expect(ownCluster('c', assumed)(clusterOf(['a', 'x']), 50)?.kind).toBe('none')
  expect(ownCluster('c', assumed)(clusterOf(['a']), 2_000)?.kind).toBe('none')
  const rule = ownCluster('c', assumed)
  expect(rule(clusterOf(['a']), 50)?.kind).toBe('redial')
  expect(rule(clusterOf(['a'], JOINER.url), 60)?.kind).toBe('found')
})
