/**
 * Random changes of one key with a type, played on replicas and on sets of events side by side: lost and repeated messages,
 * reads that a change brings along, lost disks, and tombstones that are collected on some replicas only.
 */
import * as fc from 'fast-check'
import { digestDotted } from '../../../../../src/core/model/records/dotted-record.ts'
import { isDead } from '../../../../../src/core/model/records/tombstone.ts'
import type { Change, Datatype } from '../../../../../src/core/model/datatypes/datatype.ts'
import type { DottedRecord } from '../../../../../src/core/model/records/record.ts'
import { ReplicaOfKey } from './assignments.ts'

const REPLICAS = 3
const names = ['a', 'b', 'c']

interface Event {
  readonly change: Change
  readonly sees: ReadonlySet<number>
}

type Known = Set<number>

/** What the events of a counter or of fields come to, by the definitions alone. */
class Oracle {
  readonly events: Event[] = []

  counter(known: Known): number | undefined {
    const counted = [...known].filter((id) => this.#of(id).kind === 'add' && !this.#isUndone(id, known))
    const amounts = counted.map((id) => (this.#of(id) as { readonly amount: number }).amount)
    return amounts.length === 0 ? undefined : amounts.reduce((sum, amount) => sum + amount, 0)
  }

  fields(known: Known): Record<string, string> {
    const fields: Record<string, string> = {}
    for (const id of [...known].toSorted((a, b) => a - b)) {
      const change = this.#of(id)
      if (change.kind === 'put' && !this.#isUndone(id, known)) fields[text(change.name)] = text(change.content)
    }
    return fields
  }

  #of(id: number): Change {
    return (this.events[id] as Event).change
  }

  /** Whether a change that is known here has seen this one and took it away. */
  #isUndone(id: number, known: Known): boolean {
    const undone = this.#of(id)
    return [...known].some((other) => {
      const { change, sees } = this.events[other] as Event
      if (!sees.has(id) || change.kind === 'add' || 'names' in change) return false
      return change.kind === 'clear' || ('name' in undone && text(undone.name) === text(change.name))
    })
  }
}

const replica = fc.nat({ max: REPLICAS - 1 })
const index = fc.nat({ max: 1_000 })
export const anyMoves = fc.array(
  fc.oneof(
    {
      weight: 8,
      arbitrary: fc.record({
        kind: fc.constant('change' as const),
        replica,
        what: fc.nat({ max: 9 }),
        name: fc.nat({ max: names.length - 1 }),
        amount: fc.integer({ min: -5, max: 50 }),
        reads: fc.option(replica, { nil: undefined }),
      }),
    },
    { weight: 2, arbitrary: fc.record({ kind: fc.constant('retry' as const), index }) },
    { weight: 6, arbitrary: fc.record({ kind: fc.constant('deliver' as const), replica, index }) },
    { weight: 3, arbitrary: fc.record({ kind: fc.constant('exchange' as const), replica, from: replica }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant('lose-disk' as const), replica }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant('delete-everywhere' as const), replica, missed: replica }) },
  ),
  { minLength: 1, maxLength: 40, size: 'max' },
)
type Move = (typeof anyMoves extends fc.Arbitrary<infer Moves> ? Moves : never)[number]

interface Copy {
  replica: ReplicaOfKey
  known: Known
}

export class Play {
  readonly oracle = new Oracle()
  readonly copies: Copy[]
  readonly #type: Datatype
  /** Deltas on their way. */
  #sent: { readonly record: DottedRecord; readonly known: Known }[] = []
  #made: { readonly id: number; readonly by: ReplicaOfKey; readonly read: DottedRecord | undefined }[] = []
  #incarnations = 0
  readonly seen = { retries: 0, collected: 0, concurrent: 0, reads: 0 }

  constructor(type: Datatype) {
    this.#type = type
    this.copies = Array.from({ length: REPLICAS }, () => ({ replica: this.#newReplica(), known: new Set() }))
  }

  #newReplica(): ReplicaOfKey {
    return new ReplicaOfKey(100 + ++this.#incarnations, this.#type)
  }

  make(move: Move): void {
    if (move.kind === 'change') this.#change(move)
    else if (move.kind === 'retry') this.#retry(move.index)
    else if (move.kind === 'deliver') {
      const delta = this.#sent[move.index % Math.max(1, this.#sent.length)]
      if (delta !== undefined) this.#merge(this.#copy(move.replica), delta.record, delta.known)
    } else if (move.kind === 'exchange') {
      const { replica: from, known } = this.#copy(move.from)
      if (from.record !== undefined) this.#merge(this.#copy(move.replica), from.record, known)
    } else if (move.kind === 'lose-disk') {
      this.copies[move.replica] = { replica: this.#newReplica(), known: new Set() }
    } else this.#deleteEverywhere(move.replica, move.missed)
  }

  #copy(at: number): Copy {
    return this.copies[at] as Copy
  }

  #merge(copy: Copy, record: DottedRecord, known: Known): void {
    copy.replica.merge(record)
    for (const id of known) copy.known.add(id)
    if (copy.replica.record !== undefined && copy.replica.record.siblings.length > 1) this.seen.concurrent++
  }

  #change(move: Extract<Move, { readonly kind: 'change' }>): void {
    const copy = this.#copy(move.replica)
    const read = move.reads === undefined ? undefined : this.#copy(move.reads)
    if (read !== undefined) this.seen.reads++
    for (const id of read?.known ?? []) copy.known.add(id)
    this.#carryOut(copy, changeOf(this.#type, move, this.oracle.events.length), read?.replica.record)
  }

  #carryOut(copy: Copy, change: Change, read: DottedRecord | undefined): void {
    const id = this.oracle.events.length
    this.oracle.events.push({ change, sees: new Set(copy.known) })
    copy.known.add(id)
    const record = copy.replica.change(change, { op: id + 1, read }) as DottedRecord
    this.#sent.push({ record, known: new Set(copy.known) })
    this.#made.push({ id, by: copy.replica, read })
  }

  /** A change comes again to the replica that made it, after its answer was lost. */
  #retry(at: number): void {
    const made = this.#made[at % Math.max(1, this.#made.length)]
    if (made === undefined || !this.copies.some((copy) => copy.replica === made.by)) return
    this.seen.retries++
    const { change } = this.oracle.events[made.id] as Event
    made.by.change(change, { op: made.id + 1, read: made.read, again: true })
  }

  /** All replicas come to hold one tombstone, and all but one of them remove it. Older messages are refused after that. */
  #deleteEverywhere(at: number, missed: number): void {
    const deleter = this.#copy(at)
    for (const {
      replica: { record },
      known,
    } of this.copies)
      if (record !== undefined) this.#merge(deleter, record, known)
    this.#carryOut(deleter, { kind: 'clear' }, undefined)
    for (const copy of this.copies) this.#merge(copy, deleter.replica.record as DottedRecord, deleter.known)
    const digests = new Set(this.copies.map((copy) => digestDotted(copy.replica.record as DottedRecord)))
    if (digests.size > 1 || !isDead(deleter.replica.record as DottedRecord, 1_000)) throw new Error('no tombstone')
    this.#sent = []
    this.#made = []
    for (const copy of this.copies) {
      if (copy === this.#copy(missed)) continue
      copy.replica.collect()
      copy.known = new Set()
    }
    this.seen.collected++
  }
}

function changeOf(type: Datatype, { what, name, amount }: Extract<Move, { kind: 'change' }>, id: number): Change {
  if (what === 0) return { kind: 'clear' }
  if (type === 'counter') return { kind: 'add', amount }
  const field = bytes(names[name] as string)
  return what < 4 ? { kind: 'remove', name: field } : { kind: 'put', name: field, content: bytes(`${id}`) }
}

export function bytes(of: string): Uint8Array {
  return new TextEncoder().encode(of)
}

export function text(of: Uint8Array): string {
  return new TextDecoder().decode(of)
}
