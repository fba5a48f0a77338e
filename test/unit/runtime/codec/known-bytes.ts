/**
 * Every kind of message with its bytes, field by field. Replicas of different releases exchange these messages, so the
 * bytes of an entry never change; a new kind or field gets an entry of its own.
 */
import { setOf, type ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import type { ChangeRequest } from '../../../../src/core/protocol/layout-message.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import type { SubmitResult, LeaderVerdict } from '../../../../src/core/protocol/submit-message.ts'
import type { WireMessage } from '../../../../src/runtime/codec/message-codec.ts'

const HEAD = { id: 1, round: 2 } as const
const KEY = { keyspace: 2, key: 'k' } as const
const BID = { ...HEAD, ...KEY, bidder: 3, recoveryEpochs: [], ballot: 4 } as const
const BOOT = { incarnation: 3, run: 4 } as const
const VALUE = Uint8Array.of(0xaa, 0xbb)
const CONTEXT = { vector: [1, 2], cloud: [3, 5] } as const
const NO_CONTEXT = { vector: [], cloud: [] }
const BALLOT = { counter: 5, proposer: 6, step: 7 } as const
const STATE = { revision: 3, forgottenAt: 4, token: 5, operations: [6, 7, 1], proposers: [8, 9], value: VALUE } as const
const RANGE = { partition: 1, from: 2, to: 4 } as const
const LEADER = { id: 'h', generation: 2 } as const
const CALL = { generation: 3, serial: 4, op: 5, at: 6, token: 7 } as const

const LWW: RecordWrite['record'] = { kind: 'lww', op: 1, at: 2, value: VALUE }
const SIBLINGS: RecordWrite['record'] = {
  kind: 'dotted',
  context: CONTEXT,
  siblings: [
    { actor: 1, counter: 2, op: 3, at: 4, by: 'me', value: VALUE, expires: 9 },
    { actor: 3, counter: 5, op: 3, at: 4, value: null },
  ],
  replaced: [],
}
const REGISTER: RecordWrite['record'] = { kind: 'register', promised: BALLOT, accepted: BALLOT, state: STATE }
const DEFINITION = { name: 'x', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww', sloppy: true } as const
const REVISED = {
  ...DEFINITION,
  revised: { number: 1, origin: 2, after: 3, former: 4, before: { read: '1', write: '3' } },
} as const
const ACCEPTOR = {
  abstains: [1],
  kept: 2,
  recoveryEpochs: [0, 3, 4],
  boots: [1, 5, 6, 7, 0],
  bound: 8,
  revision: 9,
  forgottenAt: 10,
} as const

const ADDITION = { id: 'd', zone: 'z', url: 'ws://h:1', stage: 'closed' } as const
const SUCCESSION = { replica: 'a', number: 2, processes: ['a', 'b'], url: 'ws://h:1' } as const

const LAYOUT_JSON =
  '{"number":1,"founders":[{"id":"a","zone":""}],"members":[{"id":"a","zone":""}],"target":["a"],"now":{"holders":[0],"voters":[0],"copies":{}}}'
const LAYOUT = JSON.parse(LAYOUT_JSON) as ClusterLayout
const LAYOUT_HEX = `8d000000${Buffer.from(LAYOUT_JSON).toString('hex')}`
const VOTE = { group: 'g', generation: 2, proposer: 3, holder: 'h', leaseMs: 4, led: LEADER, leftMs: 1 } as const

function wishing(change: ChangeRequest, hex: string): readonly [WireMessage, string] {
  return [
    { kind: 'reconfigure', id: 1, change, known: 1, grantedFrom: 2 },
    `7b 000000000000f03f ${hex} 000000000000f03f 0000000000000040`,
  ]
}

function told(of: LeaderVerdict): SubmitResult {
  return { kind: 'verdict', verdict: of, by: 3 }
}

/** A space begins each number, text or flag. */
export const KNOWN_BYTES: readonly (readonly [WireMessage, string])[] = [
  [{ kind: 'ping', sentAt: 1.5 }, '0b 000000000000f83f'],
  [
    { kind: 'pong', sentAt: 1.5, clock: 2, incarnation: 3, run: 4 },
    '0c 000000000000f83f 0000000000000040 0000000000000840 0000000000001040',
  ],
  [{ kind: 'refusing', duties: 6 }, '54 06'],
  [{ kind: 'running', since: 2 }, 'be 0000000000000040'],
  [{ kind: 'clock', sentAt: 1, wallMs: 2 }, 'b4 000000000000f03f 0000000000000040'],
  [{ kind: 'granted', client: 'a', may: ['lead b'] }, '5e 010061 0100 06006c6561642062'],
  [{ kind: 'advertise', url: 'ws://h:1', revision: 2 }, '55 080077733a2f2f683a31 0000000000000040'],
  [
    { kind: 'addresses', addresses: [{ id: 'a', url: 'ws://h:1', revision: 2 }] },
    '56 01 010061 080077733a2f2f683a31 0000000000000040',
  ],
  [
    { kind: 'inform', replacements: [SUCCESSION] },
    '57 01 010061 0000000000000040 02 010061 010062 080077733a2f2f683a31',
  ],
  [
    { kind: 'replacements', replacements: [SUCCESSION] },
    '58 01 010061 0000000000000040 02 010061 010062 080077733a2f2f683a31',
  ],
  [
    { kind: 'replace', id: 1, replacement: SUCCESSION, binds: true, informed: setOf([0, 1]) },
    '59 000000000000f03f 010061 0000000000000040 02 010061 010062 080077733a2f2f683a31 01 03000000',
  ],
  [{ kind: 'replaced', id: 1, objection: 'runs', about: 'a', isEnough: false }, '5a 000000000000f03f 01 010061 00'],
  [{ kind: 'inform-members', additions: [ADDITION] }, '67 01 010064 01007a 080077733a2f2f683a31 03'],
  [{ kind: 'members', additions: [ADDITION] }, '68 01 010064 01007a 080077733a2f2f683a31 03'],
  [{ kind: 'inform-layout', layout: LAYOUT }, `79 ${LAYOUT_HEX}`],
  [{ kind: 'layout', layout: LAYOUT, urls: ['ws://h:1'] }, `7a ${LAYOUT_HEX} 01 080077733a2f2f683a31`],
  wishing({ kind: 'nothing' }, '00'),
  wishing(
    { kind: 'add', id: 'd', zone: 'z', url: 'u', isSpare: true, urls: [''] },
    '01 010064 01007a 010075 01 01 0000',
  ),
  wishing({ kind: 'remove', id: 'a' }, '02 010061'),
  wishing({ kind: 'hand-over', id: 'a' }, '03 010061'),
  wishing({ kind: 'set', ids: ['a', 'b'] }, '04 02 010061 010062'),
  wishing({ kind: 'copies', keyspace: 2, n: 3 }, '05 0000000000000040 03'),
  wishing(
    { kind: 'record', id: 'a', incarnation: 2, replacementNumber: 0, isFirst: true },
    '06 010061 0000000000000040 0000000000000000 01',
  ),
  wishing({ kind: 'recover', lost: ['a'] }, '07 01 010061'),
  [{ kind: 'reconfigured', id: 1, verdict: 'later', why: 'a' }, '7c 000000000000f03f 02 010061'],
  [
    { kind: 'propose', id: 1, number: 2, ballot: 3, layout: undefined, isForced: true },
    '7d 000000000000f03f 0000000000000040 0000000000000840 00000000 01',
  ],
  [
    { kind: 'proposed', id: 1, isGranted: true, promised: 3, accepted: 2, layout: LAYOUT, why: '' },
    `7e 000000000000f03f 01 0000000000000840 0000000000000040 ${LAYOUT_HEX} 0000`,
  ],
  [{ kind: 'survey', id: 1 }, '7f 000000000000f03f'],
  [
    {
      kind: 'surveyed',
      id: 1,
      number: 2,
      incarnation: 3,
      reaches: setOf([2, 31]),
      isDone: true,
      isWhole: false,
      hasHints: true,
    },
    '80 000000000000f03f 0000000000000040 0000000000000840 04000080 01000000 01 00 01',
  ],
  [{ kind: 'claim', id: 1 }, 'ad 000000000000f03f'],
  [{ kind: 'yielded', id: 1 }, 'ae 000000000000f03f'],
  [{ kind: 'recall', id: 1, from: 2 }, '81 000000000000f03f 0000000000000040'],
  [
    { kind: 'recalled', id: 1, run: 2, recalls: true, floor: 3, votes: [VOTE], isLast: false },
    '82 000000000000f03f 0000000000000040 01 0000000000000840 0100 010067 0000000000000040 0000000000000840 010068 0000000000001040 010068 0000000000000040 000000000000f03f 00',
  ],
  [{ kind: 'read', ...HEAD, ...KEY, digest: true }, '01 000000000000f03f 02 0000000000000040 01006b 01'],
  [
    { kind: 'read', ...HEAD, ...KEY, digest: true, held: 1 },
    '01 000000000000f03f 02 0000000000000040 01006b 02 000000000000f03f',
  ],
  [
    { kind: 'read-many', ...HEAD, keyspace: 2, digest: true, hasHeld: true, entries: [{ key: 'k', held: 1 }] },
    '8d 000000000000f03f 02 0000000000000040 02 01 01006b 000000000000f03f',
  ],
  [
    { kind: 'read-many', ...HEAD, keyspace: 2, digest: true, entries: [{ key: 'k' }, { key: 'l' }] },
    '8d 000000000000f03f 02 0000000000000040 01 02 01006b 01006c',
  ],
  [
    { kind: 'read-answers', ...HEAD, digests: [4, 2], records: [undefined, LWW] },
    '8e 000000000000f03f 02 02 0000000000001040 00 0000000000000040 01 01 000000000000f03f 0000000000000040 01 02000000aabb',
  ],
  [
    {
      kind: 'assign-many',
      ...HEAD,
      keyspace: 2,
      ...BOOT,
      replaces: 'held',
      entries: [{ key: 'k', op: 5, at: 6, context: NO_CONTEXT, value: VALUE }],
    },
    '8f 000000000000f03f 02 0000000000000040 0000000000000840 0000000000001040 01 01 01006b 0000000000001440 0000000000001840 0000 0000 01 02000000aabb',
  ],
  [
    { kind: 'write-many', ...HEAD, keyspace: 2, asOf: 4, asksBeside: true, entries: [{ key: 'k', record: LWW }] },
    '91 000000000000f03f 02 0000000000001040 0000000000000040 01 01 01006b 01 000000000000f03f 0000000000000040 01 02000000aabb',
  ],
  [{ kind: 'read-answer', ...HEAD, digest: 4, record: undefined }, '02 000000000000f03f 02 0000000000001040 00'],
  [
    { kind: 'read-answer', ...HEAD, digest: 4, record: LWW },
    '02 000000000000f03f 02 0000000000001040 01 01 000000000000f03f 0000000000000040 01 02000000aabb',
  ],
  [
    { kind: 'write', ...HEAD, ...KEY, asOf: 4, repairs: true, asksBeside: false, record: LWW },
    '03 000000000000f03f 02 0000000000001040 0000000000000040 01006b 01 01 000000000000f03f 0000000000000040 01 02000000aabb',
  ],
  [
    { kind: 'write', ...HEAD, ...KEY, asOf: 4, repairs: false, asksBeside: true, record: SIBLINGS, owner: 5 },
    '0d 000000000000f03f 02 0000000000001040 0000000000000040 01006b 02 05 02 0200 000000000000f03f 0000000000000040 0200 0000000000000840 0000000000001440 0200 000000000000f03f 0000000000000040 0000000000000840 0000000000001040 07 026d65 0000000000002240 02000000aabb 0000000000000840 0000000000001440 0000000000000840 0000000000001040 00',
  ],
  [{ kind: 'written', ...HEAD }, '04 000000000000f03f 02'],
  [{ kind: 'written', ...HEAD, count: 3 }, '12 000000000000f03f 02 0300'],
  [
    { kind: 'written', ...HEAD, beside: CONTEXT },
    '10 000000000000f03f 02 0200 000000000000f03f 0000000000000040 0200 0000000000000840 0000000000001440',
  ],
  [
    { kind: 'assign', ...HEAD, ...KEY, ...BOOT, op: 5, at: 6, context: CONTEXT, value: null, again: false },
    '05 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0200 000000000000f03f 0000000000000040 0200 0000000000000840 0000000000001440 00 00',
  ],
  [
    {
      kind: 'assign',
      ...HEAD,
      ...KEY,
      ...BOOT,
      op: 5,
      at: 6,
      by: 'me',
      context: CONTEXT,
      value: VALUE,
      expires: 7,
      again: true,
      replaces: 'current',
    },
    '05 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0200 000000000000f03f 0000000000000040 0200 0000000000000840 0000000000001440 07 026d65 0000000000001c40 02000000aabb 05',
  ],
  [
    {
      kind: 'assign',
      ...HEAD,
      ...KEY,
      ...BOOT,
      op: 5,
      at: 6,
      context: NO_CONTEXT,
      value: VALUE,
      again: false,
      replaces: 'merges',
    },
    '05 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000 0000 01 02000000aabb 06',
  ],
  [
    { kind: 'assigned', ...HEAD, actor: 3, counter: 4, floor: 2, record: undefined },
    '06 000000000000f03f 02 0000000000000840 0000000000001040 0000000000000040 00',
  ],
  [
    { kind: 'assigned', ...HEAD, actor: 3, counter: 4, floor: 2, record: SIBLINGS },
    '06 000000000000f03f 02 0000000000000840 0000000000001040 0000000000000040 01 02 0200 000000000000f03f 0000000000000040 0200 0000000000000840 0000000000001440 0200 000000000000f03f 0000000000000040 0000000000000840 0000000000001040 07 026d65 0000000000002240 02000000aabb 0000000000000840 0000000000001440 0000000000000840 0000000000001040 00',
  ],
  [
    { kind: 'scan', ...HEAD, keyspace: 2, prefix: 'p', after: 'pq', limit: 9 },
    '07 000000000000f03f 02 0000000000000040 010070 02007071 09000000',
  ],
  [
    { kind: 'scan-page', ...HEAD, entries: [{ ...KEY, record: LWW }], done: true },
    '08 000000000000f03f 02 01 01000000 0000000000000040 01006b 01 000000000000f03f 0000000000000040 01 02000000aabb',
  ],
  [
    { kind: 'scan-live', ...HEAD, keyspace: 2, prefix: 'p', after: 'pq', limit: 9, wallMs: 3 },
    '61 000000000000f03f 02 0000000000000040 010070 02007071 09000000 0000000000000840',
  ],
  [
    { kind: 'scan', ...HEAD, keyspace: 2, prefix: 'p', after: 'pq', limit: 9, omitsValues: true },
    '83 000000000000f03f 02 0000000000000040 010070 02007071 09000000',
  ],
  [
    { kind: 'scan', ...HEAD, keyspace: 2, prefix: 'p', after: 'pq', limit: 9, omitsValues: true, isReverse: true },
    'c7 83 000000000000f03f 02 0000000000000040 010070 02007071 09000000',
  ],
  [
    { kind: 'read-register', ...HEAD, ...KEY, recoveryEpochs: [], digest: false, omitsValues: true },
    '35 000000000000f03f 02 0000000000000040 01006b 0000 03',
  ],
  [
    { kind: 'scan-live', ...HEAD, keyspace: 2, prefix: 'p', after: 'pq', limit: 9, wallMs: 3, omitsValues: true },
    '85 000000000000f03f 02 0000000000000040 010070 02007071 09000000 0000000000000840',
  ],
  [
    { kind: 'scan-live', ...HEAD, keyspace: 2, prefix: 'p', after: 'pq', limit: 9, wallMs: 3, skipped: [1, 255] },
    '87 000000000000f03f 02 0000000000000040 010070 02007071 09000000 0000000000000840 0200 01ff',
  ],
  [
    {
      kind: 'scan-live',
      ...HEAD,
      keyspace: 2,
      prefix: '',
      after: '',
      limit: 9,
      wallMs: 3,
      skipped: [7],
      omitsValues: true,
    },
    '89 000000000000f03f 02 0000000000000040 0000 0000 09000000 0000000000000840 0100 07',
  ],
  [
    { kind: 'live-page', ...HEAD, entries: [{ ...KEY, record: LWW }], through: 'pq' },
    '62 000000000000f03f 02 02007071 01000000 0000000000000040 01006b 01 000000000000f03f 0000000000000040 01 02000000aabb',
  ],
  [
    { kind: 'read-keys', ...HEAD, keyspace: 2, keys: ['p', 'pq'] },
    '63 000000000000f03f 02 0000000000000040 02000000 010070 02007071',
  ],
  [
    { kind: 'keys-read', ...HEAD, entries: [{ ...KEY, record: LWW }], absent: ['p'] },
    '64 000000000000f03f 02 01000000 0000000000000040 01006b 01 000000000000f03f 0000000000000040 01 02000000aabb 01000000 010070',
  ],
  [
    { kind: 'open', ...HEAD, name: 'x', definition: undefined, confirmed: false },
    '09 000000000000f03f 02 010078 0000 00',
  ],
  [
    { kind: 'open', ...HEAD, name: 'x', definition: DEFINITION, confirmed: true },
    '09 000000000000f03f 02 010078 23005b2278222c226170222c332c2232222c2232222c226c7777222c22736c6f707079225d 01',
  ],
  [
    { kind: 'opened', ...HEAD, definition: DEFINITION, confirmed: true },
    '0a 000000000000f03f 02 23005b2278222c226170222c332c2232222c2232222c226c7777222c22736c6f707079225d 01',
  ],
  [{ kind: 'drop', ...HEAD, name: 'x', drops: 3 }, '6b 000000000000f03f 02 010078 0000000000000840'],
  [{ kind: 'dropped', ...HEAD, name: 'x', drops: 3 }, '6c 000000000000f03f 02 010078 0000000000000840'],
  [
    { kind: 'revise', ...HEAD, name: 'x', attempt: 5, definition: REVISED },
    '6d 000000000000f03f 02 010078 0000000000001440 37005b2278222c226170222c332c2232222c2232222c226c7777222c22736c6f707079222c5b312c322c332c342c302c2231222c2233225d5d',
  ],
  [{ kind: 'revised', ...HEAD, attempt: 5, definition: undefined }, '6e 000000000000f03f 02 0000000000001440 0000'],
  [{ kind: 'waive', id: 1 }, 'a1 000000000000f03f'],
  [{ kind: 'collections', ...HEAD, keyspace: 2 }, '97 000000000000f03f 02 0000000000000040'],
  [
    { kind: 'collections-known', ...HEAD, incarnation: 1, recorded: 2, unrecorded: 3, newest: 4 },
    '98 000000000000f03f 02 000000000000f03f 0000000000000040 0000000000000840 0000000000001040',
  ],
  [{ kind: 'enumerate', ...HEAD }, '6f 000000000000f03f 02'],
  [{ kind: 'enumerated', ...HEAD, definitions: [] }, '70 000000000000f03f 02 0000'],
  [{ kind: 'refused', ...HEAD, code: 'clock-ahead', detail: 'd' }, '0e 000000000000f03f 02 01 010064'],
  [
    { kind: 'compare', id: 1, known: 2, roots: [{ copies: 3, sum: 4 }] },
    '21 000000000000f03f 0000000000000040 01 03 0000000000001040',
  ],
  [
    { kind: 'compared', id: 1, known: 2, trees: [{ copies: 3, hashes: [4, 5] }] },
    '22 000000000000f03f 0000000000000040 01 03 0200 04000000 05000000',
  ],
  [
    { kind: 'descend', id: 1, copies: 3, nodes: [9], hashes: [1, 2, 3, 4, 5, 6, 7, 8] },
    '23 000000000000f03f 03 0100 09000000 01000000 02000000 03000000 04000000 05000000 06000000 07000000 08000000',
  ],
  [
    {
      kind: 'differing',
      id: 1,
      nodes: [9],
      hashes: [1, 2, 3, 4, 5, 6, 7, 8],
      lists: [{ ...RANGE, entries: [5, 6] }],
      left: [RANGE],
      done: 7,
    },
    '24 000000000000f03f 0100 09000000 01000000 02000000 03000000 04000000 05000000 06000000 07000000 08000000 0100 01 02000000 03000000 0100 05000000 06000000 0100 01 02000000 03000000 0700',
  ],
  [
    { kind: 'list', id: 1, copies: 3, ranges: [RANGE, { partition: 2, from: 0, to: 2 ** 32 }] },
    '25 000000000000f03f 03 0200 01 02000000 03000000 02 00000000 ffffffff',
  ],
  [
    { kind: 'transfer', id: 1, copies: 3, offered: [{ ...KEY, record: LWW }], wanted: [4, 5], skip: 6, asOf: 7 },
    '27 000000000000f03f 03 0100 0000000000000040 01006b 01 000000000000f03f 0000000000000040 01 02000000aabb 0100 04 05000000 06000000 0000000000001c40',
  ],
  [
    { kind: 'transferred', id: 1, records: [{ ...KEY, record: REGISTER }], done: 2, skip: 3 },
    '28 000000000000f03f 0100 0000000000000040 01006b 04 0000000000001440 0000000000001840 0000000000001c40 0000000000000840 0000000000001040 0000000000001440 0300 0000000000001840 0000000000001c40 000000000000f03f 0200 0000000000002040 0000000000002240 01 02000000aabb 0200 03000000',
  ],
  [
    { kind: 'descend', id: 1, copies: 3, nodes: [], hashes: [], busy: [KEY] },
    'a5 000000000000f03f 03 0000 0100 0000000000000040 01006b',
  ],
  [
    { kind: 'differing', id: 1, nodes: [], hashes: [], lists: [], left: [], done: 7, digests: [2] },
    'a6 000000000000f03f 0000 0000 0000 0700 0100 0000000000000040',
  ],
  [
    { kind: 'transfer', id: 1, copies: 3, offered: [], wanted: [], skip: 0, asOf: 7, busy: [KEY] },
    'a7 000000000000f03f 03 0000 0000 00000000 0000000000001c40 0100 0000000000000040 01006b',
  ],
  [{ kind: 'declined', id: 1 }, '2a 000000000000f03f'],
  [
    { kind: 'agree', id: 1, entries: [{ ...KEY, digest: 4 }] },
    '2b 000000000000f03f 0100 0000000000000040 01006b 0000000000001040',
  ],
  [{ kind: 'agreed', id: 1, heldMs: [-1, 2] }, '2c 000000000000f03f 0200 000000000000f0bf 0000000000000040'],
  [
    { kind: 'collect', id: 1, entries: [{ ...KEY, digest: 4 }] },
    '2d 000000000000f03f 0100 0000000000000040 01006b 0000000000001040',
  ],
  [
    { kind: 'prepare', ...HEAD, ...KEY, recoveryEpochs: [0, 9], ballot: BALLOT },
    '31 000000000000f03f 02 0000000000000040 01006b 0200 0000000000000000 0000000000002240 0000000000001440 0000000000001840 0000000000001c40',
  ],
  [
    { kind: 'promised', ...HEAD, accepted: BALLOT, state: STATE },
    '30 000000000000f03f 02 0000000000001440 0000000000001840 0000000000001c40 0000000000000840 0000000000001040 0000000000001440 0300 0000000000001840 0000000000001c40 000000000000f03f 0200 0000000000002040 0000000000002240 01 02000000aabb',
  ],
  [
    { kind: 'accept', ...HEAD, ...KEY, recoveryEpochs: [], ballot: BALLOT, state: STATE },
    '33 000000000000f03f 02 0000000000000040 01006b 0000 0000000000001440 0000000000001840 0000000000001c40 0000000000000840 0000000000001040 0000000000001440 0300 0000000000001840 0000000000001c40 000000000000f03f 0200 0000000000002040 0000000000002240 01 02000000aabb',
  ],
  [
    {
      kind: 'amend',
      ...HEAD,
      ...KEY,
      recoveryEpochs: [],
      ballot: BALLOT,
      after: { ...BALLOT, counter: 9 },
      keeps: 2,
      state: STATE,
    },
    '37 000000000000f03f 02 0000000000000040 01006b 0000 0000000000001440 0000000000001840 0000000000001c40 0000000000002240 0000000000001840 0000000000001c40 02 0000000000000840 0000000000001040 0000000000001440 0300 0000000000001840 0000000000001c40 000000000000f03f 0200 0000000000002040 0000000000002240 01 02000000aabb',
  ],
  [{ kind: 'accepted', ...HEAD }, '32 000000000000f03f 02'],
  [
    { kind: 'preempted', ...HEAD, promised: BALLOT },
    '36 000000000000f03f 02 0000000000001440 0000000000001840 0000000000001c40',
  ],
  [
    { kind: 'outdated', ...HEAD, recoveryEpochs: [0, 9, 2, 8] },
    '38 000000000000f03f 02 0400 0000000000000000 0000000000002240 0000000000000040 0000000000002040',
  ],
  [
    { kind: 'read-register', ...HEAD, ...KEY, recoveryEpochs: [], digest: true },
    '35 000000000000f03f 02 0000000000000040 01006b 0000 01',
  ],
  [
    { kind: 'read-register-ok', ...HEAD, promised: { ...BALLOT, counter: 9 }, accepted: BALLOT, state: STATE },
    '34 000000000000f03f 02 0000000000002240 0000000000001840 0000000000001c40 0000000000001440 0000000000001840 0000000000001c40 01 0000000000000840 0000000000001040 0000000000001440 0300 0000000000001840 0000000000001c40 000000000000f03f 0200 0000000000002040 0000000000002240 01 02000000aabb',
  ],
  [
    { kind: 'read-register-ok', ...HEAD, promised: BALLOT, accepted: BALLOT, state: undefined },
    '34 000000000000f03f 02 0000000000001440 0000000000001840 0000000000001c40 0000000000001440 0000000000001840 0000000000001c40 00',
  ],
  [{ kind: 'ask-leader', ...HEAD, group: 'g' }, '41 000000000000f03f 02 010067'],
  [{ kind: 'pre-vote', ...HEAD, group: 'g', proposer: 2 }, '43 000000000000f03f 02 010067 0000000000000040'],
  [
    { kind: 'vote', ...HEAD, group: 'g', proposer: 2, generation: 3, holder: 'h', leaseMs: 4 },
    '45 000000000000f03f 02 010067 0000000000000040 0000000000000840 010068 0000000000001040',
  ],
  [
    { kind: 'renew', ...HEAD, group: 'g', proposer: 2, generation: 3, holder: 'h', leaseMs: 4, acts: true, despite: 4 },
    'a3 000000000000f03f 02 010067 0000000000000040 0000000000000840 010068 0000000000001040 01 0000000000001040',
  ],
  [
    { kind: 'renew', ...HEAD, group: 'g', proposer: 2, generation: 3, holder: 'h', leaseMs: 4, acts: true },
    '47 000000000000f03f 02 010067 0000000000000040 0000000000000840 010068 0000000000001040 01',
  ],
  [
    { kind: 'resign', ...HEAD, group: 'g', proposer: 2, generation: 3 },
    '49 000000000000f03f 02 010067 0000000000000040 0000000000000840',
  ],
  [
    { kind: 'voter-response', ...HEAD, granted: true, generation: 3, leftMs: 4, led: LEADER },
    '42 000000000000f03f 02 01 0000000000000840 0000000000001040 010068 0000000000000040',
  ],
  [
    { kind: 'voter-response', ...HEAD, granted: false, generation: 3, leftMs: 4, led: undefined },
    '42 000000000000f03f 02 00 0000000000000840 0000000000001040 0000',
  ],
  [
    { kind: 'submit', ...HEAD, ...KEY, ...CALL, isRetry: true, operation: { kind: 'read', isFresh: true } },
    '4b 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40 01 00 01',
  ],
  [
    {
      kind: 'submit',
      ...HEAD,
      ...KEY,
      ...CALL,
      isRetry: false,
      operation: { kind: 'set', value: VALUE, ifRevision: 8, isUpdate: true },
    },
    '4b 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40 00 01 03 0000000000002040 01 02000000aabb',
  ],
  [
    {
      kind: 'submit',
      ...HEAD,
      ...KEY,
      ...CALL,
      isRetry: false,
      operation: { kind: 'set', value: null, ifRevision: undefined, isUpdate: false },
    },
    '4b 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40 00 01 00 00',
  ],
  [
    {
      kind: 'submit',
      ...HEAD,
      ...KEY,
      ...CALL,
      isRetry: false,
      operation: { kind: 'set', value: VALUE, expires: 9, ifRevision: undefined, isUpdate: false },
    },
    '4b 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40 00 01 00 05 0000000000002240 02000000aabb',
  ],
  [
    { kind: 'submit', ...HEAD, ...KEY, ...CALL, isRetry: true, operation: { kind: 'cancel' } },
    '4b 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40 01 02',
  ],
  [
    {
      kind: 'submit',
      ...HEAD,
      ...KEY,
      ...CALL,
      isRetry: false,
      operation: { kind: 'restore', value: VALUE, revision: 8 },
    },
    '4b 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40 00 04 0000000000002040 01 02000000aabb',
  ],
  [
    { kind: 'submitted', ...HEAD, result: told({ kind: 'applied', now: { revision: 4 } }) },
    '4c 000000000000f03f 02 00 03000000 00 0000000000001040',
  ],
  [
    { kind: 'submitted', ...HEAD, result: told({ kind: 'read', now: { revision: 4, value: VALUE } }) },
    '4c 000000000000f03f 02 00 03000000 01 0000000000001040 01 02000000aabb',
  ],
  [
    { kind: 'submitted', ...HEAD, result: told({ kind: 'condition-failed', now: { revision: 0, value: null } }) },
    '4c 000000000000f03f 02 00 03000000 02 0000000000000000 00',
  ],
  [
    { kind: 'submitted', ...HEAD, result: told({ kind: 'repeated', revision: 4 }) },
    '4c 000000000000f03f 02 00 03000000 03 0000000000001040',
  ],
  [{ kind: 'submitted', ...HEAD, result: told({ kind: 'cancelled' }) }, '4c 000000000000f03f 02 00 03000000 04'],
  [{ kind: 'submitted', ...HEAD, result: told({ kind: 'forgotten' }) }, '4c 000000000000f03f 02 00 03000000 05'],
  [
    { kind: 'submitted', ...HEAD, result: told({ kind: 'stale-token', highest: 4 }) },
    '4c 000000000000f03f 02 00 03000000 06 0000000000001040',
  ],
  [
    { kind: 'submitted', ...HEAD, result: { kind: 'not-leader', isOver: true, mayLand: false, leader: LEADER } },
    '4c 000000000000f03f 02 01 01 00 010068 0000000000000040',
  ],
  [
    { kind: 'submitted', ...HEAD, result: { kind: 'not-leader', isOver: false, mayLand: true, leader: undefined } },
    '4c 000000000000f03f 02 01 00 01 0000',
  ],
  [{ kind: 'submitted', ...HEAD, result: { kind: 'unavailable', mayLand: true } }, '4c 000000000000f03f 02 02 01'],
  [{ kind: 'submitted', ...HEAD, result: { kind: 'overloaded' } }, '4c 000000000000f03f 02 03'],
  [
    { kind: 'announce', id: 1, ...BOOT, bootCounter: 5, known: 6, recoveryEpoch: 7 },
    '51 000000000000f03f 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000001c40',
  ],
  [
    {
      kind: 'announced',
      id: 1,
      to: 2,
      before: { ...BOOT, bootCounter: 5 },
      known: 6,
      incarnation: 7,
      whole: true,
      remembers: false,
      voted: 8,
      recalls: true,
      hadAnother: false,
      acceptor: ACCEPTOR,
    },
    '52 000000000000f03f 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000000040 0000000000001c40 01 00 0000000000002040 01 00 0100 000000000000f03f 0000000000000040 0300 0000000000000000 0000000000000840 0000000000001040 0500 000000000000f03f 0000000000001440 0000000000001840 0000000000001c40 0000000000000000 0000000000002040 0000000000002240 0000000000002440',
  ],
  [
    {
      kind: 'announced',
      id: 1,
      to: 2,
      before: { ...BOOT, bootCounter: 5 },
      known: 6,
      incarnation: 7,
      whole: true,
      remembers: false,
      voted: 8,
      recalls: true,
      hadAnother: false,
      acceptor: ACCEPTOR,
      registrations: [],
      collected: [{ keyspace: 1, era: 2, rounds: 3, newest: 4 }],
    },
    '90 000000000000f03f 0000000000000840 0000000000001040 0000000000001440 0000000000001840 0000000000000040 0000000000001c40 01 00 0000000000002040 01 00 0100 000000000000f03f 0000000000000040 0300 0000000000000000 0000000000000840 0000000000001040 0500 000000000000f03f 0000000000001440 0000000000001840 0000000000001c40 0000000000000000 0000000000002040 0000000000002240 0000000000002440 00000000 01000000 000000000000f03f 0000000000000040 0000000000000840 0000000000001040',
  ],
  [
    {
      kind: 'surveyed',
      id: 1,
      number: 2,
      incarnation: 3,
      reaches: setOf([2, 31]),
      isDone: true,
      isWhole: false,
      hasHints: true,
      refusal: 'a',
    },
    '92 000000000000f03f 0000000000000040 0000000000000840 04000080 01000000 01 00 01 010061',
  ],
  [
    {
      kind: 'offer',
      id: 1,
      keyspace: 2,
      source: 'set-aside',
      seen: [],
      asOf: 3,
      entries: [{ key: 'k', digest: 4, record: undefined }],
    },
    '8b 000000000000f03f 0000000000000040 01 00000000 0000000000000840 0100 01006b 0000000000001040 00',
  ],
  [
    { kind: 'offered', id: 1, isDurable: true, verdicts: ['stored', 'refused'], why: 'a' },
    '8c 000000000000f03f 01 0200 00 04 010061',
  ],
  [
    { kind: 'sample', id: 1, keyspace: 2, spanMs: 3, writesMax: 4 },
    'af 000000000000f03f 0000000000000040 0000000000000840 0400',
  ],
  [{ kind: 'unwatched', id: 1 }, 'b6 000000000000f03f'],
  [{ kind: 'sampled', id: 1, nowMs: 2, isBusy: true, sample: undefined }, 'b0 000000000000f03f 0000000000000040 01 00'],
  [{ kind: 'report', id: 1, topic: 'large-keys', keyspace: 2 }, 'ab 000000000000f03f 03 0000000000000040'],
  [
    {
      kind: 'reported',
      id: 1,
      isDone: true,
      progress: 2,
      state: {
        host: 'a',
        layout: 3,
        disk: { freeBytes: 1, sizeBytes: 2, flushP50Ms: undefined, flushP99Ms: 3, flushingMs: 0, isStalled: true },
        refusesReads: true,
        refusesWrites: false,
        refusesRegisters: true,
        refusesElections: false,
        isClosing: true,
        reaches: setOf([0, 1]),
        synced: setOf([1]),
        peers: [{ member: 1, pingMs: 2, hintBytes: 3, syncedAgoMs: undefined }],
        hasUnplaced: false,
        copied: 1,
        waitsFor: 'b',
      },
      sizes: [
        {
          stored: { keyspace: 'a', keys: 1, tombstones: 2, bytes: 3 },
          held: { keyspace: 'a', keys: 0, tombstones: 1, bytes: 2 },
          partitions: 256,
        },
      ],
      large: [{ keyspace: 'a', key: 'k', bytes: 1 }],
      busy: [{ keyspace: 'a', key: 'k', readsPerSecond: 2, writesPerSecond: 3 }],
    },
    'ac 000000000000f03f 01 0000000000000040 01 010061 0000000000000840 ' +
      '01 01 000000000000f03f 01 0000000000000040 00 01 0000000000000840 0000000000000000 01 ' +
      '01 00 01 00 01 03000000 02000000 01 01 0000000000000040 0000000000000840 00 00 01 000000000000f03f 010062 ' +
      '01000000 010061 000000000000f03f 0000000000000040 0000000000000840 ' +
      '010061 0000000000000000 000000000000f03f 0000000000000040 0001 ' +
      '01 010061 01006b 000000000000f03f 01 010061 01006b 0000000000000040 0000000000000840',
  ],
  [{ kind: 'set-aside', id: 1, action: 'discard' }, '93 000000000000f03f 02'],
  [
    {
      kind: 'set-aside-report',
      olderCopy: 'resolved',
      id: 1,
      isDone: true,
      copies: [{ directory: 'a', records: 2, left: 3, isErased: false, warning: '' }],
      returnedTo: ['b'],
    },
    '94 000000000000f03f 01 02 0100 010061 0000000000000040 0000000000000840 00 0000 0100 010062',
  ],
  [
    { kind: 'watch', ...HEAD, keyspace: 2, prefix: 'p', isKey: true, run: 3, since: 4, waits: false },
    '5b 000000000000f03f 02 0000000000000040 010070 01 0000000000000840 0000000000001040 00',
  ],
  [
    {
      kind: 'watched',
      ...HEAD,
      run: 2,
      since: 3,
      position: 4,
      isGap: false,
      changes: [{ key: 'k', version: 5 }],
    },
    '5c 000000000000f03f 02 0000000000000040 0000000000000840 0000000000001040 00 01000000 01006b 0000000000001440',
  ],
  [
    { kind: 'prepare-update', ...BID, ticket: 5, holdMs: 6, digest: true, lineageAbove: 7 },
    'bf 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000 0000000000001040 0000000000001440 06000000 01 01 0000000000001c40',
  ],
  [
    {
      kind: 'update-promised',
      ...HEAD,
      digest: 3,
      record: undefined,
      proposal: undefined,
      lineage: undefined,
      collectedUpTo: 4,
      lastTicket: 5,
    },
    'c0 000000000000f03f 02 0000000000000840 00 00 00 0000000000001040 0000000000001440',
  ],
  [
    { kind: 'accept-update', ...BID, stage: 'commit', layoutNumber: 5, asOf: 6, ifCurrent: false, proposal: undefined },
    'c1 000000000000f03f 02 0000000000000040 01006b 0000000000000840 0000 0000000000001040 02 0000000000001440 0000000000001840 00 00',
  ],
  [{ kind: 'update-accepted', ...HEAD, isCommitted: true }, 'c2 000000000000f03f 02 01'],
  [
    { kind: 'withdraw-update', ...HEAD, ...KEY, bidder: 3 },
    'c3 000000000000f03f 02 0000000000000040 01006b 0000000000000840',
  ],
  [
    { kind: 'update-declined', ...HEAD, promised: 3, recoveryEpochs: [] },
    'c4 000000000000f03f 02 0000000000000840 0000',
  ],
  [
    { kind: 'make-way', ...HEAD, keyspace: 2, generation: 3 },
    'c5 000000000000f03f 02 0000000000000040 0000000000000840',
  ],
]
