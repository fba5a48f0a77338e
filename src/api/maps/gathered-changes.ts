/**
 * Gathers the changes of different elements or fields of one busy key into one change of each kind. Each change sends and stores the whole set, so
 * a hundred that share a write cost little more than one.
 *
 * A change waits only until the next turn of the event loop. The caller has to `flush` a key before any other call on it.
 */
import type { Change } from '../../core/model/datatypes/datatype.ts'
import { textOf } from '../../core/model/datatypes/field-state.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { bound } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import type { DeferredWrites } from '../../runtime/calls/write-backlog.ts'
import { performance, setImmediate } from '../../runtime/system/timers.ts'

export type PartChange = Extract<Change, { readonly name: unknown }>

export interface GatheredChange {
  readonly change: PartChange
  readonly calledAtMs: number
  readonly resolve: (receipt: Receipt | Promise<Receipt>) => void
}

export interface Gathering {
  /** Changes share a write only if all of these are the same. */
  readonly likeness: readonly unknown[]
  /** Sends changes of one kind, and resolves each. Never throws. */
  readonly send: (changes: readonly GatheredChange[]) => void
}

interface Group extends Gathering {
  /** By their names. */
  readonly changes: Map<string, GatheredChange>
  sizeBytes: number
}

/** A group that has reached one of these is sent. */
const CHANGES_MAX = 512
const BYTES_MAX = 64 * 1024

export class GatheredChanges implements DeferredWrites {
  readonly #gate: CallGate
  readonly #groups = new Map<string, Group>()
  /** By key: the names that were gathered in this turn of the event loop. */
  readonly #names = new Map<string, Set<string>>()

  constructor(gate: CallGate) {
    this.#gate = gate
  }

  has(key: string): boolean {
    return this.#groups.has(key)
  }

  /** A further change of one name has to wait for the first. Alone it can be folded with others that wait (folded-changes.ts). */
  hasGathered(key: string, { name }: PartChange): boolean {
    return this.#names.get(key)?.has(textOf(name)) === true
  }

  join(key: string, change: PartChange, gathering: Gathering): Promise<Receipt> {
    const name = textOf(change.name)
    const sizeBytes = change.name.length + (change.kind === 'put' ? change.content.length : 0)
    const open = this.#groups.get(key)
    const fits =
      open !== undefined &&
      open.likeness.every((part, at) => part === gathering.likeness[at]) &&
      open.changes.size < CHANGES_MAX &&
      open.sizeBytes + sizeBytes <= BYTES_MAX
    const group = fits ? open : this.#open(key, gathering)
    group.sizeBytes += sizeBytes
    if (this.#names.size === 0) setImmediate(() => this.startAll())
    this.#names.set(key, (this.#names.get(key) ?? new Set<string>()).add(name))
    return new Promise((resolve) => group.changes.set(name, { change, calledAtMs: performance.now(), resolve }))
  }

  #open(key: string, { likeness, send }: Gathering): Group {
    this.flush(key)
    const group = { likeness, send: bound(send), changes: new Map<string, GatheredChange>(), sizeBytes: 0 }
    this.#groups.set(key, group)
    this.#gate.deferredWrites.add(this)
    return group
  }

  flush(key: string): void {
    const group = this.#groups.get(key)
    if (group === undefined) return
    this.#groups.delete(key)
    if (this.#groups.size === 0) this.#gate.deferredWrites.delete(this)
    // Their names differ, so the order of the two kinds does not matter.
    for (const alike of Map.groupBy(group.changes.values(), ({ change }) => change.kind).values()) group.send(alike)
  }

  /** The call may be a step of an earlier change, which these must follow. */
  precede(): void {}

  startAll(): void {
    this.#gate.deferredWrites.delete(this)
    this.#names.clear()
    for (const key of this.#groups.keys()) this.flush(key)
  }
}

/** The change that has the effect of these, which are of one kind. */
export function joinedChange(changes: readonly GatheredChange[], { isSet }: { readonly isSet: boolean }): Change {
  const names = changes.map(({ change }) => change.name)
  const contents = changes.flatMap(({ change }) => (change.kind === 'put' ? [change.content] : []))
  if (contents.length === 0) return { kind: 'remove-all', names }
  return isSet ? { kind: 'put-all', names } : { kind: 'put-fields', names, contents }
}
