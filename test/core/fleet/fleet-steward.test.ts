/** When a handover may count on newcomers that have had no trial. */
import { expect, test } from 'vitest'
import type { ClusterLayout } from '../../../src/core/model/membership/layout.ts'
import { NO_MEMBERS, setOf } from '../../../src/core/model/membership/member-set.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { FleetSteward } from '../../../src/core/fleet/fleet-steward.ts'

const OLD = ['a', 'b', 'c', 'd', 'e']
const AT_REST = { ...membershipOf(OLD.map((id) => ({ id, zone: '' }))).layout, fleet: { createdAt: 0 } }

/** These members stop, while two newcomers copy. */
function deploying(...stopping: readonly string[]): ClusterLayout {
  const old = AT_REST.members.map((one) => (stopping.includes(one.id) ? { ...one, intent: 'stops' as const } : one))
  const coming = ['x', 'y'].map((id) => ({ id, zone: '', since: 1 }))
  return { ...AT_REST, members: [...old, ...coming], target: [...OLD, 'x', 'y'] }
}

test.each([
  ['one stop in five says nothing of the release', [deploying('e')], 'abcd'],
  ['a second shows that the platform has accepted it', [deploying('d'), deploying('e')], 'abcdxy'],
  ['stops before a rest belong to an earlier deploy', [deploying('c', 'd'), AT_REST, deploying('e')], 'abcd'],
])('the target: %s', (_, layouts, target) => {
  const membership: { layout: ClusterLayout } = { layout: AT_REST }
  const config = { index: 0, membership, options: { heartbeatMs: 1_000 }, usable: () => true }
  const inputs = { isFull: () => false, isRefusing: () => false }
  const steward = new FleetSteward(config as never, inputs as never)
  for (const [second, layout] of [AT_REST, ...layouts].entries()) {
    membership.layout = layout
    steward.tick({ monoMs: 1_000 * second, wallMs: 600_000 })
  }
  const facts = { definitions: [], reached: setOf([0, 1, 2, 3, 4, 5, 6]), unseen: NO_MEMBERS, isCalm: true }
  expect(steward.withTarget(facts)).toMatchObject({ target: target.split('') })
})

test.each([
  ['a third holder has none, also beside a young one', [0, 5], false],
  ['a fourth beside a young one has', [0, 1, 5], true],
])('the trial: %s', (_, holders, isOnTrial) => {
  const membership: { layout: ClusterLayout } = { layout: AT_REST }
  const config = { index: 0, membership, options: { heartbeatMs: 1_000 }, usable: () => true }
  const steward = new FleetSteward(config as never, { isFull: () => false } as never)
  const { now } = AT_REST
  membership.layout = { ...deploying(), now: { ...now, holders }, next: { ...now, holders: [...holders, 6] } }
  steward.tick({ monoMs: 0, wallMs: 600_000 })
  expect(steward.trial !== undefined).toBe(isOnTrial)
})
