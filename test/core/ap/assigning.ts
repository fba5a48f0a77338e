/** A replica that assigns dots, on a disk that flushes when the test says so. */
import { Random } from '../../../src/core/base/random.ts'
import { encodeChange } from '../../../src/core/model/datatypes/datatype.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import { resolveCore } from '../../../src/core/model/options/options.ts'
import { actorOf } from '../../../src/core/model/records/actor.ts'
import { EMPTY_CONTEXT } from '../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD } from '../../../src/core/model/records/dotted-record.ts'
import { OWN_KEYSPACE } from '../../../src/core/model/records/own-records.ts'
import type { DottedRecord } from '../../../src/core/model/records/record.ts'
import type { LocalMessage, Assign, Assigned } from '../../../src/core/protocol/message.ts'
import { BATCH_IDS } from '../../../src/core/protocol/request-ids.ts'
import { Step } from '../../../src/core/protocol/step.ts'
import { Replica } from '../../../src/core/replica/replica.ts'
import { ErasedDots } from '../../../src/core/tombstones/erased-dots.ts'
import { ErasedFloor } from '../../../src/core/tombstones/erased-floor.ts'
import { removerOf, type Removal } from '../../../src/core/tombstones/record-remover.ts'
import { SimDisk } from '../../../src/tools/sim/world/disk.ts'

export const CARTS: KeyspaceDefinition = {
  name: 'carts',
  mode: 'ap',
  n: 3,
  read: '2',
  write: '2',
  conflicts: 'siblings',
}
export const HITS: KeyspaceDefinition = { ...CARTS, name: 'hits', type: 'counter' }
const LOCAL = 0
export const CLIENT = 1_024

export class Bench {
  readonly disk = new SimDisk(new Random(1))
  readonly now = { monoMs: 50_000, wallMs: Date.UTC(2026, 0, 1) }
  /** Of the last input. */
  step = new Step()
  replica!: Replica
  #run = 0
  #op = 0

  constructor(prepare?: (disk: SimDisk) => void) {
    prepare?.(this.disk)
    this.flush().crash()
    for (const definition of [CARTS, HITS]) {
      const open = { kind: 'open', id: 1, round: 0, name: definition.name, definition, confirmed: true } as const
      this.#act((step) => this.replica.receive(open, CLIENT, this.now, step))
    }
    this.flush()
  }

  /** What was not flushed is lost, and the replica starts again. */
  crash(): this {
    const { disk } = this
    disk.crash()
    const membership = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
    const boot = { incarnation: disk.incarnation, run: ++this.#run }
    const options = resolveCore({})
    this.replica = new Replica({ index: LOCAL, boot, membership, records: disk, own: disk.own(), options })
    return this
  }

  flush(): this {
    if (this.disk.beginFlush()) this.disk.endFlush()
    return this
  }

  /** The reservation is on disk. */
  reserved(): this {
    this.assign('first')
    return this.flush()
  }

  wait(ms: number): this {
    this.now.monoMs += ms
    this.#act((step) => this.replica.tick(this.now, step))
    return this
  }

  /** A write from a batch of this process. Returns the first answer. */
  assign(key: string, more: Partial<Assign> = {}, from = LOCAL): Assigned {
    const op = ++this.#op
    const about = { kind: 'assign', id: BATCH_IDS + op, round: 0, keyspace: definitionFingerprint(CARTS), key } as const
    const write = {
      op,
      at: op,
      context: EMPTY_CONTEXT,
      value: Uint8Array.of(op),
      again: false,
      replaces: 'held',
    } as const
    const request = { ...about, ...this.replica.boot, ...write, ...more }
    return this.#act((step) => this.replica.receive(request, from, this.now, step))[0] as Assigned
  }

  /** With `null` it deletes the counter. */
  add(amount: number | null, more: Partial<Assign> = {}): Assigned {
    const value = amount === null ? null : encodeChange({ kind: 'add', amount }, [])
    return this.assign('k', { keyspace: definitionFingerprint(HITS), replaces: 'merges', value, ...more })
  }

  /** Merges a record from another replica. */
  write(key: string, record: DottedRecord, definition = CARTS): void {
    const asOf = this.replica.boot.run + this.now.monoMs
    const about = { kind: 'write', id: 1, round: 0, keyspace: definitionFingerprint(definition), key } as const
    this.#act((step) => this.replica.receive({ ...about, record, asOf, repairs: true }, CLIENT, this.now, step))
  }

  /** Restarts with a floor from removed records, for the actor that it then has. */
  erasedUpTo(ordinal: number, counter: number): this {
    const record = { ...EMPTY_RECORD, context: { vector: [this.actor(ordinal), counter], cloud: [] } }
    this.disk.stage({ keyspace: OWN_KEYSPACE, key: '/erased/dots', record })
    return this.flush().crash()
  }

  /** Restarts after a record of the key has left. */
  removed(key: string, record: DottedRecord, cause: Removal): this {
    const dots = new ErasedDots({ incarnation: this.disk.incarnation, actor: this.actor(0) })
    const remove = removerOf({ floor: new ErasedFloor(), dots, isErasing: () => false, apply: () => {} })
    this.#act((step) => remove([{ keyspace: definitionFingerprint(CARTS), key, record }], cause, step))
    return this.flush().crash()
  }

  actor(ordinal: number): number {
    return actorOf(this.disk.incarnation, ordinal)
  }

  #act(run: (step: Step) => void): readonly LocalMessage[] {
    run((this.step = new Step()))
    for (const change of this.step.writes) this.disk.stage(change)
    return this.step.messages
  }
}
