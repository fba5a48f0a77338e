/** A replica that assigns dots, on a disk that flushes when the test says so. */
import { Random } from '../../../../src/core/base/random.ts'
import { encodeChange } from '../../../../src/core/model/datatypes/datatype.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import { actorOf } from '../../../../src/core/model/records/actor.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD } from '../../../../src/core/model/records/dotted-record.ts'
import { OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import type { DottedRecord } from '../../../../src/core/model/records/record.ts'
import type { Assign, Assigned } from '../../../../src/core/protocol/message.ts'
import { BATCH_IDS } from '../../../../src/core/protocol/request-ids.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { ErasedDots } from '../../../../src/core/dots/erased-dots.ts'
import { ErasedFloor } from '../../../../src/core/tombstones/erased-floor.ts'
import { removerOf, type Removal } from '../../../../src/core/tombstones/record-remover.ts'
import { SimDisk } from '../../../../src/tools/sim/world/disk.ts'
import { HostedReplica, WALL_MS } from '../host.ts'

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

export class Bench extends HostedReplica<SimDisk> {
  /** Of the last input. */
  step = new Step()
  #run = 0
  #op = 0

  constructor(prepare?: (disk: SimDisk) => void) {
    super(new SimDisk(new Random(1)), { index: LOCAL, monoMs: 50_000, wallMs: WALL_MS })
    prepare?.(this.disk)
    this.flush().crash()
    for (const definition of [CARTS, HITS]) this.register(definition)
    this.flush()
  }

  protected override endTurn(step: Step): void {
    super.endTurn(step)
    this.step = step
  }

  /** What was not flushed is lost, and the replica starts again. */
  crash(): this {
    this.disk.crash()
    this.restart({ boot: { incarnation: this.disk.incarnation, run: ++this.#run } })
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
    this.tick(ms)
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
    return this.receive(request, from).messages[0] as Assigned
  }

  /** With `null` it deletes the counter. */
  add(amount: number | null, more: Partial<Assign> = {}): Assigned {
    const value = amount === null ? null : encodeChange({ kind: 'add', amount }, [])
    return this.assign('k', { keyspace: definitionFingerprint(HITS), replaces: 'merges', value, ...more })
  }

  /** Merges a record from another replica. */
  write(key: string, record: DottedRecord, definition = CARTS): void {
    const asOf = this.replica.boot.run + this.monoMs
    const about = { kind: 'write', id: 1, round: 0, keyspace: definitionFingerprint(definition), key } as const
    this.receive({ ...about, record, asOf, repairs: true })
  }

  /** Restarts with a floor from removed records, for the actor that it then has. */
  erasedUpTo(ordinal: number, counter: number): this {
    const record = { ...EMPTY_RECORD, context: { vector: [this.actor(ordinal), counter], cloud: [] } }
    this.disk.stage({ keyspace: OWN_KEYSPACE, key: '/erased/dots', record })
    return this.flush().crash()
  }

  /** Restarts after a record of the key has left. */
  removed(key: string, record: DottedRecord, cause: Removal): this {
    const dots = new ErasedDots({ incarnation: this.disk.incarnation, actors: { own: this.actor(0), inherited: -1 } })
    const remove = removerOf({ floor: new ErasedFloor(), dots, isErasing: () => false, apply: () => {} })
    this.act((_, step) => remove([{ keyspace: definitionFingerprint(CARTS), key, record }], cause, step))
    return this.flush().crash()
  }

  actor(ordinal: number): number {
    return actorOf(this.disk.incarnation, ordinal)
  }
}
