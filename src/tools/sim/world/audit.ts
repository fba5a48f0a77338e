/**
 * The invariants that cost too much for production (docs/internals/invariants.md). A simulated disk checks each change
 * against the record that it replaces, and against the dots that the replica has ever stored, also across crashes.
 */
import { compareBallots, isSameBallot, NO_BALLOT } from '../../../core/base/ballot.ts'
import { invariant } from '../../../core/base/invariant.ts'
import { HINTS_KEYSPACE } from '../../../core/hints/hint.ts'
import { ordinalOf } from '../../../core/model/records/actor.ts'
import { covers, hasDot } from '../../../core/model/records/causal-context.ts'
import { checkCounter, isSameDot } from '../../../core/model/records/dotted-record.ts'
import { isNewer } from '../../../core/model/records/lww-record.ts'
import { OWN_KEYSPACE } from '../../../core/model/records/own-records.ts'
import type {
  DottedRecord,
  RecordChange,
  RegisterRecord,
  Sibling,
  StoredRecord,
} from '../../../core/model/records/record.ts'

/** Own records whose `at` is a floor, a bound, a term, an epoch or a counter. */
const RISING = /^\/(erased\/|group\/|(votes|promised|inherited|acceptor|self)$)/

export class Audit {
  readonly #incarnation: number
  /** The writes to which this replica has assigned a dot. They can come back from other replicas. */
  readonly #assigned = new Set<string>()
  /** By keyspace, actor and key: the highest counter that has been durable. */
  readonly #highest = new Map<string, number>()

  constructor(incarnation: number) {
    this.#incarnation = incarnation
  }

  staged(change: RecordChange, before: StoredRecord | undefined): void {
    const { keyspace, key, record } = change
    if (record === undefined || keyspace === HINTS_KEYSPACE) return
    if (keyspace === OWN_KEYSPACE) invariant(!hasFallen(key, before, record), `the stored ${key} never falls`)
    else if (before !== undefined) checkSuccessor(before, record)
    for (const sibling of this.#ownIn(change)) {
      const write = `${sibling.op} ${sibling.counter}`
      if (!this.#assigned.has(write)) checkCounter(sibling.counter, this.#highest.get(nameOf(change, sibling)) ?? 0)
      this.#assigned.add(write)
    }
  }

  /** A dot that a crash has taken before it left the process may be assigned again, so only durable ones count. */
  flushed(change: RecordChange): void {
    for (const sibling of this.#ownIn(change)) {
      const name = nameOf(change, sibling)
      this.#highest.set(name, Math.max(sibling.counter, this.#highest.get(name) ?? 0))
    }
  }

  #ownIn({ record }: RecordChange): readonly Sibling[] {
    if (record?.kind !== 'dotted') return []
    return record.siblings.filter(({ actor }) => ordinalOf(actor, this.#incarnation) >= 0)
  }
}

function nameOf({ keyspace, key }: RecordChange, { actor }: Sibling): string {
  return `${keyspace} ${actor} ${key}`
}

function checkSuccessor(before: StoredRecord, after: StoredRecord): void {
  if (before.kind === 'dotted' && after.kind === 'dotted') checkDotted(before, after)
  else if (before.kind === 'register' && after.kind === 'register') checkRegister(before, after)
  else invariant(before.kind === 'lww' && after.kind === 'lww' && !isNewer(before, after), COVERS)
}

const COVERS = 'a stored record covers the one that it replaces'

function checkDotted(before: DottedRecord, after: DottedRecord): void {
  invariant(covers(after.context, before.context), COVERS)
  for (const sibling of after.siblings) {
    invariant(hasDot(after.context, sibling), "a record's context includes its versions")
    const held = before.siblings.find((other) => isSameDot(other, sibling))
    if (held === undefined) invariant(!hasDot(before.context, sibling), 'a replaced version never comes back')
    else invariant(held.op === sibling.op, 'a dot belongs to one write')
  }
}

function checkRegister(before: RegisterRecord, after: RegisterRecord): void {
  const order = compareBallots(after.accepted, before.accepted)
  invariant(order >= 0 && compareBallots(after.promised, before.promised) >= 0, COVERS)
  if (order > 0 || isSameBallot(after.accepted, NO_BALLOT)) return
  const [one, other] = [before.state, after.state]
  invariant(one.revision === other.revision && one.operations[0] === other.operations[0], 'a ballot has one state')
}

/** Records with siblings and registers are among the own records only as floors. */
function hasFallen(key: string, before: StoredRecord | undefined, after: StoredRecord): boolean {
  if (before?.kind === 'dotted' && after.kind === 'dotted') return !covers(after.context, before.context)
  if (before?.kind === 'lww' && after.kind === 'lww') return RISING.test(key) && after.at < before.at
  if (before?.kind !== 'register' || after.kind !== 'register') return false
  const [one, other] = [before.state, after.state]
  const isLower = other.revision < one.revision || other.forgottenAt < one.forgottenAt
  return isLower || compareBallots(after.promised, before.promised) < 0
}
