/** The sets of kinds that follow from the table. A change to one of them changes how links or replicas behave. */
import { expect, test } from 'vitest'
import { KINDS } from '../../../../src/core/protocol/message-kinds.ts'

test.for([
  [
    'receiver',
    'coordinator',
    'accepted assigned collections-known dropped enumerated keys-read led live-page make-way opened outdated pong preempted promised read-answer read-answers read-register-ok refused revised scan-page stuck submit submitted update-accepted update-declined update-promised voter-response watched written',
  ],
  [
    'receiver',
    'host',
    'addresses advertise clock granted inform inform-layout inform-members layout layout-chosen members refusing replace replaced replacements report reported running sample sampled set-aside set-aside-report unwatched',
  ],
  [
    'lane',
    'control',
    'addresses advertise announce announced ask-leader claim clock granted inform inform-layout inform-members layout members ping pong pre-vote propose proposed reconfigure reconfigured refusing renew replace replaced replacements resign running survey surveyed vote voter-response yielded',
  ],
  ['lane', 'copies', 'differing offer transfer transferred'],
  [
    'whenLate',
    'drop',
    'assign assign-many prepare prepare-update read read-keys read-many read-register scan scan-live submit',
  ],
  ['whenLate', 'copy', 'accept accept-update amend write write-many'],
  ['follows', 'all', 'drop scan scan-live waive'],
  [
    'restsOn',
    'record',
    'accept accept-update amend ask-leader assign pre-vote prepare prepare-update read read-register renew resign vote withdraw-update write',
  ],
  ['restsOn', 'registry', 'drop open revise'],
  [
    'inOverload',
    'takes',
    'agreed announced compared declined differing offered ping transferred waive withdraw-update yielded',
  ],
  ['afterException', 'declines', 'compare descend list transfer'],
  ['afterException', 'abandons', 'compared declined differing transferred'],
  [
    'afterException',
    'refuses',
    'accept accept-update agree agreed amend assign collect collections offer ping prepare prepare-update read read-keys read-register scan scan-live watch withdraw-update write',
  ],
] as const)('the kinds whose %s is %s', ([column, value, kinds]) => {
  const found = Object.entries(KINDS).filter(([, row]) => Reflect.get(row, column) === value)
  expect(found.map(([kind]) => kind).toSorted()).toEqual(kinds.split(' '))
})
