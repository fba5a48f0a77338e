/** One request of every kind, about the same key and group. It does not compile if a kind is missing. */
import type { KeyspaceDefinition } from '../../src/core/model/options/keyspace-definition.ts'
import { setOf } from '../../src/core/model/membership/member-set.ts'
import type { StoredRecord } from '../../src/core/model/records/record.ts'
import type { RequestMessage } from '../../src/runtime/codec/message-codec.ts'
import { bootstrapped } from '../unit/core/layouts.ts'

export type Kind = RequestMessage['kind']
export type Requests = { readonly [Each in Kind]: Extract<RequestMessage, { readonly kind: Each }> }

export interface Subject {
  /** That of a keyspace. */
  readonly keyspace: number
  readonly key: string
  readonly group: string
  /** What is offered in an `open`. */
  readonly definition: KeyspaceDefinition
  /** Who asks for votes. */
  readonly holder: string
  readonly record: StoredRecord
}

export function requestsAbout({ keyspace, key, group, definition, holder, record }: Subject): Requests {
  const head = { id: 1, round: 0 } as const
  const at = { ...head, keyspace, key }
  const boot = { incarnation: 1, run: 1 } as const
  const ballot = { counter: 9, proposer: 9, step: 0 }
  const candidacy = { ...head, group, proposer: 9, generation: 9, holder, leaseMs: 100 }
  const state = { revision: 9, forgottenAt: 0, token: 0, operations: [], proposers: [], value: null }
  const call = { generation: 1, serial: 1, op: 1, at: 1, isRetry: false, token: 0 } as const
  const replacement = { replica: 'a', number: 2 ** 40, processes: ['a', 'thief'], url: 'ws://127.0.0.1:9' }
  const value = Uint8Array.of(1)
  const context = { vector: [], cloud: [] }
  const held = [{ keyspace, key, digest: 1 }]
  const layout = bootstrapped('x')
  const bid = { ...at, bidder: 1, recoveryEpochs: [], ballot: 1 }
  return {
    ping: { kind: 'ping', sentAt: 1 },
    read: { kind: 'read', ...at, digest: false },
    write: { kind: 'write', ...at, record, asOf: 0, repairs: false },
    assign: { kind: 'assign', ...at, ...boot, op: 1, at: 1, context, value, again: false },
    scan: { kind: 'scan', ...head, keyspace, prefix: '', after: '', limit: 9 },
    'scan-live': { kind: 'scan-live', ...head, keyspace, prefix: '', after: '', limit: 9, wallMs: 0 },
    waive: { kind: 'waive', id: 1 },
    collections: { kind: 'collections', ...head, keyspace },
    'read-keys': { kind: 'read-keys', ...head, keyspace, keys: [key] },
    watch: { kind: 'watch', ...head, keyspace, prefix: '', isKey: false, run: 0, since: 0, waits: false },
    'prepare-update': {
      kind: 'prepare-update',
      ...bid,
      ticket: 1,
      holdMs: 100,
      digest: false,
      lineageAbove: undefined,
    },
    'accept-update': {
      kind: 'accept-update',
      ...bid,
      stage: 'commit',
      layoutNumber: 0,
      asOf: 0,
      ifCurrent: false,
      proposal: undefined,
    },
    'withdraw-update': { kind: 'withdraw-update', ...at, bidder: 1 },
    prepare: { kind: 'prepare', ...at, recoveryEpochs: [], ballot },
    accept: { kind: 'accept', ...at, recoveryEpochs: [], ballot, state },
    amend: { kind: 'amend', ...at, recoveryEpochs: [], ballot, after: ballot, keeps: 0, state },
    'read-register': { kind: 'read-register', ...at, recoveryEpochs: [], digest: false },
    submit: { kind: 'submit', ...at, ...call, operation: { kind: 'read', isFresh: false } },
    open: { kind: 'open', ...head, name: definition.name, definition, confirmed: true },
    drop: { kind: 'drop', ...head, name: definition.name, drops: 1 },
    enumerate: { kind: 'enumerate', ...head },
    revise: { kind: 'revise', ...head, name: definition.name, attempt: 1, definition },
    'ask-leader': { kind: 'ask-leader', ...head, group },
    'pre-vote': { kind: 'pre-vote', ...head, group, proposer: 9 },
    vote: { kind: 'vote', ...candidacy },
    renew: { kind: 'renew', ...candidacy, acts: true },
    resign: { kind: 'resign', ...head, group, proposer: 9, generation: 9 },
    compare: { kind: 'compare', id: 1, known: 1, roots: [] },
    descend: { kind: 'descend', id: 1, copies: 1, nodes: [], hashes: [] },
    list: { kind: 'list', id: 1, copies: 1, ranges: [{ partition: 0, from: 0, to: 2 ** 32 }] },
    transfer: {
      kind: 'transfer',
      id: 1,
      copies: 1,
      offered: [{ keyspace, key, record }],
      wanted: [0, 0],
      skip: 0,
      asOf: 0,
    },
    offer: { kind: 'offer', id: 1, keyspace: 1, source: 'operator', seen: [], asOf: 0, entries: [] },
    'set-aside': { kind: 'set-aside', id: 1, action: 'discard' },
    report: { kind: 'report', id: 1, topic: 'large-keys', keyspace },
    sample: { kind: 'sample', id: 1, keyspace, spanMs: 0, writesMax: 1 },
    agree: { kind: 'agree', id: 1, entries: held },
    collect: { kind: 'collect', id: 1, entries: held },
    announce: { kind: 'announce', id: 1, ...boot, bootCounter: 9, known: 1, recoveryEpoch: 0 },
    advertise: { kind: 'advertise', url: 'ws://127.0.0.1:9', revision: 2 ** 40 },
    inform: { kind: 'inform', replacements: [replacement] },
    replace: { kind: 'replace', id: 1, replacement, binds: true, informed: setOf([]) },
    'inform-members': { kind: 'inform-members', additions: [] },
    'inform-layout': { kind: 'inform-layout', layout },
    reconfigure: { kind: 'reconfigure', id: 1, change: { kind: 'set', ids: ['thief'] }, known: 0, grantedFrom: 0 },
    propose: { kind: 'propose', id: 1, number: 0, ballot: 9, layout, isForced: true },
    survey: { kind: 'survey', id: 1 },
    claim: { kind: 'claim', id: 1 },
    'make-way': { kind: 'make-way', ...head, keyspace, generation: 1 },
    recall: { kind: 'recall', id: 1, from: 0 },
  }
}
