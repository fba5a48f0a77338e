/** The names that are tried for SRV records, as resolv.conf(5) has it. */
import { expect, test } from 'vitest'
import { namesToTry } from '../../../../src/api/discovery/search-list.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const POD = 'search default.svc.cluster.local svc.cluster.local\nnameserver 10.0.0.10\noptions ndots:5\n'

test.for([
  [
    '_q._tcp.shop',
    POD,
    {},
    ['_q._tcp.shop.default.svc.cluster.local', '_q._tcp.shop.svc.cluster.local', '_q._tcp.shop'],
  ],
  ['_q._tcp.shop.', POD, {}, ['_q._tcp.shop.']],
  ['_q._tcp.shop', POD, { LOCALDOMAIN: 'lan', RES_OPTIONS: 'ndots:2' }, ['_q._tcp.shop', '_q._tcp.shop.lan']],
  ['_q._tcp.shop', '# search nothing\n', {}, ['_q._tcp.shop']],
] as const)('%s (%#)', ([name, conf, environment, names]) => {
  expect(namesToTry(name, conf, environment)).toEqual(names)
})
