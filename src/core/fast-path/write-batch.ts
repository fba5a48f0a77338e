/** What batches of puts and of restores share: their records leave in as few messages as possible. */
import { sizeOf } from '../model/records/record-size.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { WriteMany } from '../protocol/message.ts'
import type { Now, Step } from '../protocol/step.ts'
import { Batch, BATCH_BYTES, type Pending } from './batch.ts'

export interface PendingWrite extends Pending {
  readonly record: StoredRecord | undefined
}

interface Sending extends Pick<WriteMany, 'asksBeside'> {
  /** No answer is overdue before this time. */
  readonly hedgeMsMin: number
}

export abstract class WriteBatch<Call extends PendingWrite> extends Batch<Call> {
  /** Indexes of the calls whose records wait for `send`. */
  protected unsent: number[] = []

  override get hasUnsent(): boolean {
    return this.unsent.length > 0
  }

  /** Sends one message for each run of calls with consecutive ids, which is usually all of them. */
  protected sendRecords(replicas: readonly number[], { asksBeside, hedgeMsMin }: Sending, now: Now, step: Step): void {
    const { unsent } = this
    const keyspace = this.route.keyspace.fingerprint
    this.unsent = []
    for (let start = 0; start < unsent.length;) {
      const first = unsent[start] as number
      const entries: WriteMany['entries'][number][] = []
      for (let bytes = 0; unsent[start] === first + entries.length && bytes < BATCH_BYTES; start++) {
        const { key, record } = this.calls[first + entries.length] as Call
        bytes += sizeOf(entries.at(-1)?.record)
        entries.push({ key, record: record as StoredRecord })
      }
      const calls = this.calls.slice(first, first + entries.length)
      for (const to of replicas) {
        const asOf = this.host.peers.asOf(to, (calls[0] as Call).startedAtMs, now.monoMs)
        step.send(to, { kind: 'write-many', id: this.id + first, round: 0, keyspace, asOf, asksBeside, entries })
      }
      this.asked(calls, hedgeMsMin, now, step, replicas)
    }
  }
}
