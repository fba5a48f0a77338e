/** Which data that was set aside counts as that of the running cluster. */
import { expect, test } from 'vitest'
import { EarlierData, provenanceOf, type EarlierDataConfig } from '../../../../src/core/offers/earlier-data.ts'
import { membersNamed } from '../host.ts'

const CREATED_AT = 1_000
const FORMER = { chosenIn: 0, isHandedOver: false, mayHaveForked: true }

test.for([
  ['is a former replica of this fleet', FORMER, CREATED_AT, true],
  ['is a former replica from before the fleet was recorded', FORMER, undefined, true],
  ['was noted as a former replica, and has the records of another fleet', FORMER, CREATED_AT + 1, false],
  ['is a copy of this fleet that the folder has not noted', undefined, CREATED_AT, false],
] as const)('data that %s', ([, former, fleetCreatedAt, isOfCluster]) => {
  const members = membersNamed()
  const earlier = new EarlierData({
    index: 0,
    membership: { ...members, layout: { ...members.layout, fleet: { createdAt: CREATED_AT } } },
    recovery: { hadIncarnation: () => false },
    standing: { isInSync: true, isSuccessor: false },
  } as Partial<EarlierDataConfig> as EarlierDataConfig)
  const provenance = { ...provenanceOf([], { replicaId: 'a', incarnation: 7, former }), fleetCreatedAt }
  expect(earlier.isOfCluster(provenance)).toBe(isOfCluster)
})
