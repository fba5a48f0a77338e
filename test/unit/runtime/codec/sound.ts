/**
 * What the core relies on in a message, checked the slow way: whoever wrote the bytes, what comes out of the codec has
 * all of it.
 */
import { contextFromPairs, hasDot, type CausalContext } from '../../../../src/core/model/records/causal-context.ts'
import type { ClusterLayout, Roles } from '../../../../src/core/model/membership/layout.ts'
import { isSessionAnswer, isSessionRequest } from '../../../../src/core/protocol/message-kinds.ts'
import { BALLOT_COUNTER_MAX, NO_BALLOT, type Ballot } from '../../../../src/core/base/ballot.ts'
import { PROPOSERS_MAX, REMEMBERED_MAX, UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import type { RegisterRecord, StoredRecord } from '../../../../src/core/model/records/record.ts'
import { REFUSALS } from '../../../../src/core/protocol/refusal.ts'
import type { MessageLimits, WireMessage } from '../../../../src/runtime/codec/message-codec.ts'
import { isBatchRequest, requestsOf } from '../../../../src/core/protocol/batch-message.ts'

function flawOfLayout({ number, members, now, next = now }: ClusterLayout): string | undefined {
  if (!Number.isSafeInteger(number) || number < 0) return `the number of the layout is ${number}`
  const areRoles = ({ holders, voters }: Roles): boolean =>
    voters.length > 0 && [...holders, ...voters].every((member) => typeof members[member]?.id === 'string')
  return areRoles(now) && areRoles(next) ? undefined : 'roles are not those of members'
}

/** The first thing that is wrong with a message; `undefined` when nothing is. */
export function flawOf(message: WireMessage, limits: MessageLimits): string | undefined {
  const flaws: string[] = []
  const expect = (holds: boolean, flaw: string): void => void (holds || flaws.push(flaw))
  const whole = (number: number, what: string): void =>
    expect(Number.isSafeInteger(number) && number >= 0, `${what} is ${number}`)
  const fits = (text: string, what: string): void => {
    expect(Buffer.byteLength(text) <= limits.keyBytesMax, `${what} is too long`)
    expect(Buffer.from(text).toString() === text, `${what} is not well-formed`)
  }
  const value = (of: Uint8Array | null): void =>
    expect(of === null || of.length <= limits.valueBytesMax, 'a value is too long')
  const record = (of: StoredRecord | undefined): void => {
    if (of !== undefined) flaws.push(...flawsOfRecord(of, limits))
  }
  if (message.kind === 'ping' || message.kind === 'pong') {
    expect(Number.isFinite(message.sentAt), `sentAt is ${message.sentAt}`)
    if (message.kind === 'pong') for (const number of [message.incarnation, message.run]) whole(number, 'the life')
    return flaws[0]
  }
  if (isBatchRequest(message))
    return requestsOf(message)
      .map((request) => flawOf(request, limits))
      .find(Boolean)
  if (message.kind === 'read-answers') {
    const { id, round, digests, records } = message
    return digests
      .map((digest, i) => flawOf({ kind: 'read-answer', id, round, digest, record: records[i] }, limits))
      .find(Boolean)
  }
  if (message.kind === 'running') return undefined
  if (message.kind === 'refusing' || message.kind === 'clock' || message.kind === 'granted') return undefined
  if (message.kind === 'inform' || message.kind === 'replacements') {
    for (const { number } of message.replacements) whole(number, 'the number')
    return flaws[0]
  }
  if (message.kind === 'replace' || message.kind === 'replaced') {
    whole(message.id, 'the id')
    return flaws[0]
  }
  if (message.kind === 'advertise' || message.kind === 'addresses') {
    for (const { revision } of 'addresses' in message ? message.addresses : [message]) whole(revision, 'the revision')
    return flaws[0]
  }
  if (message.kind === 'inform-members' || message.kind === 'members') return undefined
  if (message.kind === 'inform-layout' || message.kind === 'layout') return flawOfLayout(message.layout)
  whole(message.id, 'the id')
  if (message.kind === 'survey' || message.kind === 'reconfigured') return flaws[0]
  if (message.kind === 'offered' || message.kind === 'set-aside' || message.kind === 'set-aside-report') return flaws[0]
  if (message.kind === 'report' || message.kind === 'reported') return flaws[0]
  if (message.kind === 'sample' || message.kind === 'sampled' || message.kind === 'unwatched') return flaws[0]
  if (message.kind === 'offer') {
    for (const number of message.seen.flatMap(({ era, rounds, newest }) => [era, rounds, newest]))
      whole(number, 'a mark')
    for (const entry of message.entries) {
      fits(entry.key, 'a key')
      expect(entry.key !== '', 'a key is empty')
      if (entry.record !== undefined) record(entry.record)
    }
    return flaws[0]
  }
  if (message.kind === 'reconfigure') {
    if (message.change.kind === 'copies') expect(message.change.n >= 1, 'the number of copies')
    return flaws[0]
  }
  if (message.kind === 'propose' || message.kind === 'proposed') {
    const numbers = 'ballot' in message ? [message.number, message.ballot] : [message.promised, message.accepted]
    for (const number of numbers) whole(number, 'a ballot or a number')
    return flaws[0] ?? (message.layout && flawOfLayout(message.layout))
  }
  if (message.kind === 'surveyed' || message.kind === 'recall') {
    for (const number of 'from' in message ? [message.from] : [message.number, message.incarnation])
      whole(number, 'a number')
    return flaws[0]
  }
  if (message.kind === 'recalled') {
    const numbers = message.votes.flatMap(({ generation, leaseMs, leftMs }) => [generation, leaseMs, leftMs])
    for (const number of [message.floor, ...numbers]) whole(number, 'a term or a time')
    return flaws[0]
  }
  if (
    isSessionRequest(message) ||
    isSessionAnswer(message) ||
    message.kind === 'agree' ||
    message.kind === 'collect' ||
    message.kind === 'agreed'
  ) {
    const numbers = JSON.stringify(message, (name, of: unknown) =>
      name === 'record' || name === 'key' || name === 'kind' ? undefined : of,
    ).match(/-?\d[^,\]}]*/g)
    for (const number of numbers ?? [])
      whole(message.kind === 'agreed' ? Math.max(0, Number(number)) : Number(number), 'a number')
    const records =
      message.kind === 'transfer' ? message.offered : message.kind === 'transferred' ? message.records : []
    for (const entry of records) {
      fits(entry.key, 'a key')
      expect(entry.key !== '', 'a key is empty')
      record(entry.record)
    }
    return flaws[0]
  }
  if (message.kind === 'announce' || message.kind === 'announced') {
    const { incarnation, run, bootCounter } = message.kind === 'announce' ? message : message.before
    for (const number of [message.id, incarnation, run, bootCounter, message.known]) whole(number, 'a number of a life')
    if (message.kind === 'announced') {
      whole(message.incarnation, 'the incarnation')
      whole(message.voted, 'the generation')
    }
    return flaws[0]
  }
  if (message.kind === 'waive' || message.kind === 'claim' || message.kind === 'yielded') return flaws[0]
  expect(Number.isInteger(message.round) && message.round >= 0 && message.round < 256, 'the round')
  if ('generation' in message) whole(message.generation, 'the generation')
  if ('proposer' in message) expect(message.proposer >= 1 && message.proposer <= 2 ** 52, 'the proposer')
  if ('group' in message) expect(message.group !== '' && Buffer.byteLength(message.group) <= 300, 'the group')
  if ('leaseMs' in message) expect(message.leaseMs >= 1 && message.leaseMs < Infinity, 'the lease')
  if ('keyspace' in message) whole(message.keyspace, 'the keyspace')
  if ('key' in message) {
    fits(message.key, 'the key')
    expect(message.key !== '', 'the key is empty')
  }
  if ('record' in message) record(message.record)
  // The ballot of an update is one number.
  for (const name of message.kind.includes('update') ? [] : (['ballot', 'promised', 'accepted'] as const)) {
    const ballot = (message as { readonly [Name in typeof name]?: Ballot })[name]
    if (ballot !== undefined) record({ kind: 'register', promised: ballot, accepted: ballot, state: UNWRITTEN })
  }
  if ('state' in message && message.state !== undefined) {
    record({ kind: 'register', promised: NO_BALLOT, accepted: NO_BALLOT, state: message.state })
  }
  switch (message.kind) {
    case 'assign':
      for (const number of [message.op, message.at]) whole(number, 'the operation')
      for (const number of [message.incarnation, message.run]) whole(number, 'the life')
      value(message.value)
      flaws.push(...flawsOfContext(message.context, limits))
      break
    case 'assigned':
      for (const number of [message.actor, message.counter]) whole(number, 'the dot')
      break
    case 'read-answer':
      whole(message.digest, 'the digest')
      break
    case 'scan':
    case 'scan-live':
      fits(message.prefix, 'the prefix')
      fits(message.after, 'the key to go on after')
      expect(message.limit >= 1 && message.limit <= limits.pageEntriesMax, `the limit is ${message.limit}`)
      break
    case 'read-keys':
      expect(message.keys.length <= limits.pageEntriesMax, 'there are too many keys')
      for (const key of message.keys) fits(key, 'a key')
      break
    case 'scan-page':
    case 'live-page':
    case 'keys-read':
      expect(message.entries.length <= limits.pageEntriesMax, 'the page is too long')
      for (const entry of message.entries) {
        whole(entry.keyspace, 'the keyspace')
        fits(entry.key, 'a key')
        record(entry.record)
      }
      break
    case 'watch':
      fits(message.prefix, 'the prefix')
      for (const number of [message.run, message.since]) whole(number, 'the position')
      break
    case 'watched':
      expect(message.changes.length <= limits.pageEntriesMax, 'too many changes')
      for (const number of [message.run, message.since, message.position]) whole(number, 'the position')
      for (const change of message.changes) {
        fits(change.key, 'a key')
        whole(change.version, 'the version')
      }
      break
    case 'submit':
      for (const number of [message.serial, message.op, message.at]) whole(number, 'the operation')
      expect(message.token >= 0 && message.token <= 2 ** 52, 'the token')
      if (message.operation.kind === 'set') value(message.operation.value)
      break
    case 'submitted':
      if (message.result.kind === 'verdict' && 'now' in message.result.verdict) {
        whole(message.result.verdict.now.revision, 'the revision')
        if ('value' in message.result.verdict.now) value(message.result.verdict.now.value)
      }
      break
    case 'voter-response':
      expect(message.leftMs >= 0 && message.leftMs < Infinity, 'the rest')
      expect(message.led === undefined || (message.led.id !== '' && message.led.generation >= 1), 'the leader')
      break
    case 'refused':
      expect(REFUSALS.includes(message.code), `the code is ${message.code}`)
      break
    default:
  }
  return flaws[0]
}

function flawsOfRegister({ promised, accepted, state }: RegisterRecord, limits: MessageLimits): string[] {
  const { revision, forgottenAt, operations, proposers, value } = state
  const flaws: string[] = []
  if (promised !== accepted) flaws.push('a promise has travelled with the record')
  const numbers = [
    accepted.counter,
    accepted.proposer,
    accepted.step,
    revision,
    forgottenAt,
    ...operations,
    ...proposers,
  ]
  if (numbers.some((number) => !Number.isSafeInteger(number) || number < 0)) flaws.push('a number of a register')
  if (accepted.counter > BALLOT_COUNTER_MAX) flaws.push('a counter')
  if (proposers.length % 2 !== 0 || proposers.length > 2 * PROPOSERS_MAX) flaws.push('the proposers')
  if (operations.length % 3 !== 0 || operations.length > 3 * REMEMBERED_MAX) flaws.push('the table of operations')
  if (value !== null && value.length > limits.valueBytesMax) flaws.push('a value is too long')
  return flaws
}

function flawsOfRecord(record: StoredRecord, limits: MessageLimits): string[] {
  if (record.kind === 'register') return flawsOfRegister(record, limits)
  const versions = record.kind === 'lww' ? [record] : record.siblings
  const flaws: string[] = []
  for (const { op, at, value } of versions) {
    if (!Number.isSafeInteger(op) || op < 0 || !Number.isSafeInteger(at) || at < 0) flaws.push('a version')
    if (value !== null && value.length > limits.valueBytesMax) flaws.push('a value is too long')
  }
  if (record.kind === 'lww') return flaws
  const { siblings, context, replaced } = record
  if (replaced.length > 0) flaws.push('what a replica remembers for itself has travelled')
  if (siblings.length > limits.entriesMax) flaws.push('too many siblings')
  for (const [i, sibling] of siblings.entries()) {
    if (!hasDot(context, sibling) || sibling.counter < 1) flaws.push('a sibling that its context has not seen')
    const last = siblings[i - 1]
    if (last === undefined) continue
    if (last.actor > sibling.actor || (last.actor === sibling.actor && last.counter >= sibling.counter)) {
      flaws.push('siblings out of order')
    }
  }
  return [...flaws, ...flawsOfContext(context, limits)]
}

function flawsOfContext(context: CausalContext, { entriesMax }: MessageLimits): string[] {
  const flaws: string[] = []
  // Of the dots beyond the vector, the ends of runs have a minus sign.
  const numbers = [...context.vector, ...context.cloud.map((number, i) => (i % 2 === 1 ? Math.abs(number) : number))]
  if (!numbers.every((number) => Number.isSafeInteger(number) && number >= 0)) flaws.push('a context of other numbers')
  if (context.vector.length > 4 * entriesMax || context.cloud.length > 2 * entriesMax) flaws.push('a long context')
  if (JSON.stringify(contextFromPairs(context)) !== JSON.stringify(context))
    flaws.push('a context that is not canonical')
  return flaws
}
