/** A write of siblings whose coordinating replica stops before it answers. */
import { expect, test } from 'vitest'
import { Random } from '../../../src/core/base/random.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { Coordinator } from '../../../src/core/coordinator/coordinator.ts'
import { resolveCore, resolveKeyspace } from '../../../src/core/model/options/options.ts'
import { Step } from '../../../src/core/protocol/step.ts'

const membership = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
const at = (monoMs: number): { monoMs: number; wallMs: number } => ({ monoMs, wallMs: Date.UTC(2026, 0, 1) + monoMs })

function stopped(replaces: 'held' | undefined): Step {
  const place = { name: 'client', membership, local: -1, boot: undefined, zone: '' }
  const coordinator = new Coordinator({ ...place, options: resolveCore({}), random: new Random(1) })
  for (const replica of [0, 1, 2]) {
    coordinator.linked(replica, true, at(100), new Step())
    const pong = { kind: 'pong', sentAt: 100, clock: 0, incarnation: 100 + replica, run: 1 } as const
    coordinator.receive(pong, replica, at(100), new Step())
  }
  const keyspace = coordinator.keyspace(resolveKeyspace('carts', { mode: 'ap' }, membership))
  const step = new Step()
  coordinator.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1), replaces }, at(100), step)
  coordinator.flush(at(100), step)
  const [coordinating = -1] = step.to
  coordinator.linked(coordinating, false, at(101), step)
  coordinator.absent(coordinating, { reason: 'refused', isRefusal: false }, at(102), step)
  return step
}

test.for([
  { who: 'a put', replaces: undefined },
  { who: "a map's write", replaces: 'held' },
] as const)('$who: ends at once, in doubt', ({ replaces }) => {
  expect(stopped(replaces).replies).toMatchObject([{ result: { outcome: 'unknown' } }])
})
