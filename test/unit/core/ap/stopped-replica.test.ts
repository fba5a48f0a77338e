/** A write of siblings whose coordinating replica stops before it answers. */
import { expect, test } from 'vitest'
import type { Now, Step } from '../../../../src/core/protocol/step.ts'
import { HostedCoordinator, WALL_MS } from '../host.ts'

const at = (monoMs: number): Now => ({ monoMs, wallMs: WALL_MS + monoMs })

function stopped(replaces: 'held' | undefined): Step {
  const host = new HostedCoordinator()
  const { coordinator } = host
  for (const replica of [0, 1, 2]) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap' })
  const step = host.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1), replaces })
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
