/**
 * Encodes calls for the leader of a keyspace, and its answers. The common fields are packed by hand, and rare answers
 * by tables. The format never changes (message-tables.ts).
 */
import {
  TRANSACTION_KEYS_MAX,
  type Submit,
  type SubmitResult,
  type Submitted,
  type LeaderVerdict,
  type LeaderOperation,
} from '../../core/protocol/submit-message.ts'
import type { Visible } from '../../core/model/paxos/change.ts'
import { Malformed } from './bytes.ts'
import { fields, flag, list, oneOf, only, uint8, union, whole, type Field } from './fields.ts'
import { generation, leader, readKey, replicas, someKey, term } from './protocol-fields.ts'
import { readExpiring, writeExpiring } from './register-codec.ts'

const OPERATION_KINDS = oneOf(
  ['read', 'set', 'cancel', 'transact', 'restore', 'dated'],
  (index) => `unknown value ${index} for \`wish\``,
)
/** The flags of a `set`. */
const HAS_CONDITION = 1
const IS_UPDATE = 2
const RENEWS = 4
const HAS_CONTENT = 8

/** The further keys of a transaction, which precede the operation. */
const otherKeys = list(
  only(
    uint8,
    (count) => count < TRANSACTION_KEYS_MAX,
    (count) => `${count + 1} keys are too many for a transaction`,
  ),
  someKey,
)

const operation: Field<LeaderOperation> = {
  write: (writer, asked) => {
    if (asked.others !== undefined) {
      OPERATION_KINDS.write(writer, 'transact')
      otherKeys.write(writer, asked.others)
    }
    const writtenAt = asked.kind === 'restore' ? asked.writtenAt : undefined
    OPERATION_KINDS.write(writer, writtenAt === undefined ? asked.kind : 'dated')
    if (writtenAt !== undefined) writer.float64(writtenAt)
    if (asked.kind === 'read') flag.write(writer, asked.isFresh)
    if (asked.kind === 'restore') visible.write(writer, asked)
    if (asked.kind !== 'set') return
    const { ifRevision, ifContent, isUpdate, renews } = asked
    const conditions = (ifRevision === undefined ? 0 : HAS_CONDITION) | (ifContent === undefined ? 0 : HAS_CONTENT)
    writer.uint8(conditions | (isUpdate ? IS_UPDATE : 0) | (renews ? RENEWS : 0))
    if (ifRevision !== undefined) writer.float64(ifRevision)
    writeExpiring(writer, asked)
    if (ifContent !== undefined) writeExpiring(writer, ifContent)
  },
  read: (reader, limits, earlier) => {
    let kind = OPERATION_KINDS.read(reader, limits, earlier)
    const others = kind === 'transact' ? otherKeys.read(reader, limits, earlier) : undefined
    if (others !== undefined) kind = OPERATION_KINDS.read(reader, limits, earlier)
    if (kind === 'transact') throw new Malformed('a transaction contains another one')
    if (kind === 'read') return { kind, isFresh: reader.flag(), others }
    if (kind === 'cancel') return { kind, others }
    if (kind === 'restore' || kind === 'dated') {
      if (others !== undefined) throw new Malformed('a transaction restores nothing')
      const dated = kind === 'dated' && { writtenAt: reader.whole() }
      return { kind: 'restore', ...dated, ...visible.read(reader, limits, earlier) }
    }
    const flags = reader.uint8()
    if (flags > (HAS_CONDITION | IS_UPDATE | RENEWS | HAS_CONTENT))
      throw new Malformed(`unknown flags ${flags} in a change`)
    const ifRevision = flags & HAS_CONDITION ? reader.whole() : undefined
    const isUpdate = (flags & IS_UPDATE) !== 0
    const { value, expires } = readExpiring(reader, limits)
    const set = { kind, value, expires, ifRevision, isUpdate, others }
    const chained = flags & HAS_CONTENT ? { ...set, ifContent: readExpiring(reader, limits) } : set
    return flags & RENEWS ? { ...chained, renews: true } : chained
  },
}

const visible: Field<Visible> = {
  write: (writer, seen) => {
    writer.float64(seen.revision)
    writeExpiring(writer, seen)
  },
  read: (reader, limits) => ({ revision: reader.whole(), ...readExpiring(reader, limits) }),
}
const verdict = union<LeaderVerdict>('verdict', {
  applied: { now: fields({ revision: whole }) },
  read: { now: visible },
  'condition-failed': { now: visible },
  repeated: { revision: whole },
  cancelled: {},
  forgotten: {},
  'stale-token': { highest: whole },
  'too-large': { sizeBytes: whole },
})
const result = union<SubmitResult>('result', {
  verdict: { by: replicas, verdict },
  'not-leader': { isOver: flag, mayLand: flag, leader: leader(generation) },
  unavailable: { mayLand: flag },
  overloaded: {},
})

/** The indexes of `verdict` and `applied` in their unions. */
const TOLD = 0
const APPLIED = 0

const token = term(0, 'not a fencing token')

export const submit: Field<Submit> = {
  write: (writer, message) => {
    writer.float64(message.id)
    writer.uint8(message.round)
    writer.float64(message.keyspace)
    writer.text(message.key)
    writer.float64(message.generation)
    writer.float64(message.serial)
    writer.float64(message.op)
    writer.float64(message.at)
    writer.float64(message.token)
    flag.write(writer, message.isRetry)
    operation.write(writer, message.operation)
  },
  read: (reader, limits, earlier) => ({
    kind: 'submit',
    id: reader.whole(),
    round: reader.uint8(),
    keyspace: reader.whole(),
    key: readKey(reader, limits),
    generation: generation.read(reader, limits, earlier),
    serial: reader.whole(),
    op: reader.whole(),
    at: reader.whole(),
    token: token.read(reader, limits, earlier),
    isRetry: reader.flag(),
    operation: operation.read(reader, limits, earlier),
  }),
}

/** The same bytes as `result`, with a fast path for an applied change. */
const usualResult: Field<SubmitResult> = {
  write: (writer, given) => {
    if (given.kind !== 'verdict' || given.verdict.kind !== 'applied') return result.write(writer, given)
    writer.uint8(TOLD)
    writer.uint32(given.by)
    writer.uint8(APPLIED)
    writer.float64(given.verdict.now.revision)
  },
  read: (reader, limits, earlier) => {
    if (reader.peek() !== TOLD) return result.read(reader, limits, earlier)
    reader.uint8()
    const by = replicas.read(reader, limits, earlier)
    if (reader.peek() !== APPLIED) return { kind: 'verdict', by, verdict: verdict.read(reader, limits, earlier) }
    reader.uint8()
    return { kind: 'verdict', by, verdict: { kind: 'applied', now: { revision: reader.whole() } } }
  },
}

export const submitted: Field<Submitted> = {
  write: (writer, message) => {
    writer.float64(message.id)
    writer.uint8(message.round)
    usualResult.write(writer, message.result)
  },
  read: (reader, limits, earlier) => ({
    kind: 'submitted',
    id: reader.whole(),
    round: reader.uint8(),
    result: usualResult.read(reader, limits, earlier),
  }),
}
