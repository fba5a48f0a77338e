/** The door of a replica: every kind of message against every right. */
import { describe, expect, test } from 'vitest'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import { Rights } from '../../../../src/core/model/options/rights.ts'
import { RequestFilter } from '../../../../src/runtime/access/request-filter.ts'
import type { Link } from '../../../../src/runtime/transport/transport.ts'
import { requestsAbout, type Kind, type Subject } from '../../../support/requests.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const FLAGS: KeyspaceDefinition = { name: 'flags', mode: 'ap', n: 1, read: '1', write: '1', conflicts: 'lww' }
const LED: KeyspaceDefinition = {
  name: 'flags',
  mode: 'cp',
  n: 1,
  read: '1',
  write: '1',
  conflicts: 'registers',
  leader: true,
}

const HOLDERS = {
  nothing: [],
  'another key': ['write flags/light', 'write others/*', 'lead others'],
  reader: ['read flags/*'],
  writer: ['write flags/*'],
  leader: ['lead reports'],
  owner: ['write *', 'lead *'],
} as const
type Holder = keyof typeof HOLDERS

const EVERYBODY = Object.keys(HOLDERS) as Holder[]
const READERS: readonly Holder[] = ['reader', 'writer', 'owner']
const WRITERS: readonly Holder[] = ['writer', 'owner']
const LEADERS: readonly Holder[] = ['leader', 'owner']
const NOBODY: readonly Holder[] = []

const MAY: { readonly [Each in Kind]: readonly Holder[] } = {
  ping: EVERYBODY,
  waive: EVERYBODY,
  read: READERS,
  'read-register': READERS,
  scan: READERS,
  'scan-live': READERS,
  'read-keys': READERS,
  collections: ['another key', ...READERS],
  watch: READERS,
  submit: READERS,
  write: WRITERS,
  assign: WRITERS,
  'prepare-update': WRITERS,
  'accept-update': WRITERS,
  'withdraw-update': WRITERS,
  prepare: WRITERS,
  accept: WRITERS,
  amend: WRITERS,
  open: WRITERS,
  drop: WRITERS,
  revise: WRITERS,
  enumerate: NOBODY,
  'ask-leader': LEADERS,
  'pre-vote': LEADERS,
  vote: LEADERS,
  renew: LEADERS,
  resign: LEADERS,
  compare: NOBODY,
  descend: NOBODY,
  list: NOBODY,
  transfer: NOBODY,
  agree: NOBODY,
  offer: NOBODY,
  'set-aside': NOBODY,
  report: READERS,
  sample: READERS,
  collect: NOBODY,
  announce: NOBODY,
  advertise: NOBODY,
  inform: NOBODY,
  replace: NOBODY,
  'inform-members': NOBODY,
  'inform-layout': NOBODY,
  reconfigure: NOBODY,
  propose: NOBODY,
  survey: NOBODY,
  recall: NOBODY,
  'make-way': NOBODY,
  claim: NOBODY,
}

function doorFor(may: readonly string[], ...registered: readonly KeyspaceDefinition[]): RequestFilter {
  const registry = {
    definitionOf: (fingerprint: number) => registered.find((each) => definitionFingerprint(each) === fingerprint),
    registered: (name: string) => registered.find((each) => each.name === name),
  }
  const link = {} as Link
  return new RequestFilter({ client: 'shop', id: 'shop-1', link, rights: new Rights(may), registry: () => registry })
}

const about = (other: Partial<Subject> = {}): ReturnType<typeof requestsAbout> => {
  return requestsAbout({
    keyspace: definitionFingerprint(FLAGS),
    key: 'dark',
    group: 'group:reports',
    definition: { ...FLAGS, name: 'flags', n: 2 },
    holder: 'shop-1',
    record: { kind: 'lww', op: 1, at: 1, value: null },
    ...other,
  })
}

/** An `open` is of a keyspace that is not registered: what is asked of a registered one is below. */
const ELSEWHERE = { ...FLAGS, name: 'unrelated' }

describe.each(EVERYBODY)('a client with the rights of %s', (holder) => {
  test.each(Object.keys(MAY) as Kind[])('%s', (kind) => {
    const isOpen = kind === 'open'
    const door = doorFor(HOLDERS[holder], isOpen ? ELSEWHERE : FLAGS)
    const lacks = door.missingFor(about()[kind])
    expect(lacks === undefined).toBe(MAY[kind].includes(holder))
  })
})

test('a report on the state, the sizes or the keys of all keyspaces: needs the secret of the cluster', () => {
  const door = doorFor(HOLDERS.owner, FLAGS)
  const { report } = about()
  const topics = (['state', 'sync', 'sizes', 'flush'] as const).map((topic) => ({ ...report, topic }))
  for (const asked of [...topics, { ...report, keyspace: 0 }, { ...report, topic: 'busy-keys', keyspace: 0 } as const])
    expect(door.missingFor(asked)).toBe('the secret of the cluster')
})

test('a keyspace that is registered: readers learn its options, and do not choose them', () => {
  const asked = about().open
  const { reader, writer, nothing } = HOLDERS
  expect(doorFor(reader, FLAGS).missingFor(asked)).toBeUndefined()
  expect(doorFor(reader, FLAGS).mayOnlyAsk('flags')).toBe(true)
  expect(doorFor(writer, FLAGS).mayOnlyAsk('flags')).toBe(false)
  expect(doorFor(nothing, FLAGS).missingFor(asked)).toBe('read flags/*')
})

test('a keyspace with a leader: clients find it, and propose nothing themselves', () => {
  const door = doorFor(HOLDERS.writer, LED)
  const {
    prepare,
    accept,
    amend,
    submit,
    'ask-leader': askLeader,
    vote,
  } = about({
    keyspace: definitionFingerprint(LED),
    group: 'keyspace:flags',
  })
  expect([submit, askLeader].map((request) => door.missingFor(request))).toEqual([undefined, undefined])
  const needsMembership = [prepare, accept, amend, vote].map((request) => door.missingFor(request))
  expect(needsMembership).toEqual(Array.from({ length: 4 }, () => 'the secret of the cluster'))
})

test('the journal of a leader has the changes of all keys: a part of them is not enough to read it', () => {
  const { submit } = about({ keyspace: definitionFingerprint(LED), key: '\u{10ffff}tx0' })
  expect(doorFor(['read flags/\u{10ffff}*'], LED).missingFor(submit)).toBe('read flags/*')
  expect(doorFor(['read flags/*'], LED).missingFor(submit)).toBeUndefined()
})

test('each key of a transaction counts', () => {
  const { submit } = about({ keyspace: definitionFingerprint(LED) })
  const operation = {
    kind: 'set',
    value: null,
    ifRevision: undefined,
    isUpdate: false,
    others: ['light', 'dim'],
  } as const
  const door = doorFor(['write flags/dark', 'write flags/light', 'read flags/dim'], LED)
  expect(door.missingFor({ ...submit, operation })).toBe('write flags/dim')
  expect(door.missingFor({ ...submit, operation: { ...operation, others: ['light'] } })).toBeUndefined()
})

test('a candidate under the name of another process is refused', () => {
  const door = doorFor(HOLDERS.owner, FLAGS)
  const { vote, renew } = about({ holder: 'a' })
  expect([vote, renew].map((request) => door.missingFor(request) !== undefined)).toEqual([true, true])
})

test('a definition that was made to have the number of another keyspace is refused', () => {
  const registry = { definitionOf: () => FLAGS, registered: () => undefined }
  const rights = new Rights(['write mine/*'])
  const door = new RequestFilter({ client: 'shop', id: 'shop', link: {} as Link, rights, registry: () => registry })
  const { open } = about({ definition: { ...FLAGS, name: 'mine' } })
  expect(door.missingFor(open)).toBe('the secret of the cluster')
})
