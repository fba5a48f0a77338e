/** A scan for live keys beside a replica of an earlier release, which lists deleted records as well. */
import { expect, test } from 'vitest'
import { Random } from '../../../src/core/base/random.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { Coordinator } from '../../../src/core/coordinator/coordinator.ts'
import { ALL_FEATURES, FEATURES } from '../../../src/core/protocol/features.ts'
import type { Message } from '../../../src/core/protocol/message.ts'
import { resolveCore, resolveKeyspace } from '../../../src/core/model/options/options.ts'
import type { RecordWrite } from '../../../src/core/model/records/record.ts'
import { Step } from '../../../src/core/protocol/step.ts'

const OLDER = 0
const now = { monoMs: 100, wallMs: Date.UTC(2026, 0, 1) }
const membership = membershipOf(['a', 'b'].map((id) => ({ id, zone: '' })))
const resolved = resolveKeyspace('jobs', { mode: 'ap', conflicts: 'lww', r: 2, w: 1 }, membership)

test('it is asked in the form that it knows, and its deletes hide what the other one lists', () => {
  const place = { name: 'client', membership, local: -1, life: undefined, zone: '' }
  const coordinator = new Coordinator({ ...place, options: resolveCore({}), random: new Random(1) })
  for (const replica of [0, 1]) {
    coordinator.peers.announced(replica, replica === OLDER ? ALL_FEATURES & ~FEATURES.liveScans : ALL_FEATURES)
    coordinator.linked(replica, true, now, new Step())
    const pong = { kind: 'pong', sentAt: now.monoMs, clock: 0, incarnation: 100 + replica, run: 1 } as const
    coordinator.receive(pong, replica, now, new Step())
  }
  const keyspace = coordinator.keyspace(resolved)
  const step = new Step()
  coordinator.call({ kind: 'scan', tag: 'scan', keyspace, prefix: '', after: '', limit: 1, isLive: true }, now, step)
  const asked = new Map(step.to.map((to, i) => [to, step.messages[i] as Message & { readonly id: number }]))
  expect(asked.get(OLDER)).toMatchObject({ kind: 'scan', limit: 256 })
  expect(asked.get(1)).toMatchObject({ kind: 'scan-live', limit: 1 })

  const write = (key: string, at: number, value: string | null): RecordWrite => {
    const record = { kind: 'lww', op: at, at, value: value === null ? null : Buffer.from(value) } as const
    return { keyspace: keyspace.fingerprint, key, record }
  }
  const head = { id: asked.get(OLDER)?.id ?? 0, round: 0 }
  const deleted = write('k1', 2, null)
  coordinator.receive(
    { kind: 'scan-page', ...head, entries: [deleted, write('k2', 1, 'v')], done: true },
    OLDER,
    now,
    step,
  )
  step.clear()
  coordinator.receive({ kind: 'live-page', ...head, entries: [write('k1', 1, 'v')], through: 'k1' }, 1, now, step)
  // Both have told of the first key. The next page begins behind it.
  expect(step.messages).toEqual([])
  expect(step.replies).toMatchObject([{ result: { entries: [], next: 'k1' } }])
})
