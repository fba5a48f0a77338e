/**
 * Stores hints and their total size.
 *
 * The total for each owner is stored beside the hints, so no scan is needed after a start. It is written before the
 * hints that increase it and after those that decrease it. If a crash splits a step, the total is too high, never too
 * low, and a scan that finds no hints resets it.
 */
import { stampOf } from '../model/records/hybrid-time.ts'
import { digestOf } from '../model/records/merge.ts'
import { hintBytes, hintKey, hintMarker, HINTS_KEYSPACE, newestStampIn, type HintedKey } from './hint.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Member } from '../model/membership/layout.ts'
import { isIn, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import type { Membership } from '../model/membership/membership.ts'
import { partitionOf, placementOf } from '../model/membership/placement.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { Refusal } from '../protocol/refusal.ts'
import type { Now, Step } from '../protocol/step.ts'

export interface HintStoreConfig {
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'hintBytesMax' | 'hintAgeMsMax'>
  readonly read: (keyspace: number, key: string) => StoredRecord | undefined
  /** No hint needs this record any more, and its key has other replicas. */
  readonly release: (name: Pick<RecordWrite, 'keyspace' | 'key'>, step: Step) => void
}

/** A write to be stored as a hint for its owner. */
export type HintedWrite = RecordWrite & { readonly owner: number }

interface DropHint extends HintedKey {
  readonly owner: number
  /** The digest of the record that the owner has. The hint stays if the record has changed since. `undefined` drops it in any case. */
  readonly digest: number | undefined
}

const SUM_PREFIX = '/hints/'

export class HintStore {
  readonly #config: HintStoreConfig
  /** Total bytes by owner. */
  readonly #sums: number[]
  /** Owners for which hints were added since the last scan of their hints began. */
  readonly #grown = new Set<number>()

  constructor(config: HintStoreConfig) {
    this.#config = config
    this.#sums = config.membership.members.map(() => 0)
  }

  /** Loads one of the replica's own records at start. Returns false if it is not about hints. */
  load({ key, record }: RecordWrite): boolean {
    if (!key.startsWith(SUM_PREFIX) || record.kind !== 'lww') return false
    const owner = this.#config.membership.members.findIndex(({ id }) => id === key.slice(SUM_PREFIX.length))
    if (owner >= 0) this.#sums[owner] = record.at
    return true
  }

  /** A member was added. */
  membersChanged(): void {
    while (this.#sums.length < this.#config.membership.members.length) this.#sums.push(0)
  }

  /** The owners that may have hints here, as a set of indexes. */
  get owners(): MemberSet {
    let owners = NO_MEMBERS
    for (const [owner, bytes] of this.#sums.entries()) if (bytes > 0) owners |= only(owner)
    return owners
  }

  /** Total bytes by index of the owner. */
  get bytes(): readonly number[] {
    return this.#sums
  }

  /** Whether there is a hint for this key, for any owner. */
  has(name: { readonly keyspace: number; readonly key: string }): boolean {
    if (this.owners === NO_MEMBERS) return false
    return this.#config.membership.members.some(({ id }) => this.#sizeIn(hintKey(id, name)) > 0)
  }

  /** Stores a hint, or returns why it is refused. `held` is the merged record that this replica will hold. */
  store(
    request: HintedWrite,
    held: StoredRecord,
    at: { now: Now; definition: KeyspaceDefinition; step: Step },
  ): Refusal | undefined {
    const { owner, key, keyspace, record } = request
    const wrong = this.#whyNot(request, at.definition, at.now)
    if (wrong !== undefined) return wrong
    const marker = hintKey(this.#idOf(owner), { keyspace, key })
    const before = this.#sizeIn(marker)
    const bytes = hintBytes(key, held)
    const { hintBytesMax } = this.#config.options
    const sum = this.#sums[owner] as number
    if (sum - before + bytes > hintBytesMax) {
      return {
        code: 'hints-full',
        detail: `${sum} bytes of hints for ${this.#idOf(owner)}; hintBytesMax is ${hintBytesMax}`,
      }
    }
    this.#grown.add(owner)
    this.#setSum(owner, sum - before + bytes, at.step)
    const newest = Math.max(newestStampIn(record), this.#stampOf(marker))
    at.step.writes.push({ keyspace: HINTS_KEYSPACE, key: marker, record: hintMarker({ at: newest, bytes }) })
    return undefined
  }

  /**
   * Removes a hint after its delivery or expiry. The record may be the only copy of a write, so it stays until the
   * replicas of its key have given receipts.
   */
  drop(request: DropHint, definition: KeyspaceDefinition | undefined, step: Step): void {
    const { owner, keyspace, key, digest } = request
    const marker = hintKey(this.#idOf(owner), { keyspace, key })
    const bytes = this.#sizeIn(marker)
    if (bytes === 0) return
    const record = this.#config.read(keyspace, key)
    if (digest !== undefined && digestOf(record) !== digest) return
    const isNeeded = definition === undefined || this.#isNeeded(request, definition)
    if (record !== undefined && !isNeeded) this.#config.release({ keyspace, key }, step)
    step.writes.push({ keyspace: HINTS_KEYSPACE, key: marker, record: undefined })
    this.#setSum(owner, Math.max(0, (this.#sums[owner] as number) - bytes), step)
  }

  /** A scan over an owner's hints begins. */
  scanBegins(owner: number): void {
    this.#grown.delete(owner)
  }

  /** A scan found no hints, so the owner's total is reset. */
  scanFoundNone(owner: number, step: Step): void {
    if (!this.#grown.has(owner) && this.#sums[owner] !== 0) this.#setSum(owner, 0, step)
  }

  #whyNot({ owner, record }: HintedWrite, definition: KeyspaceDefinition, now: Now): Refusal | undefined {
    const { index, membership, options } = this.#config
    if (owner === index || membership.members[owner] === undefined) {
      return {
        code: 'bad-owner',
        detail: owner === index ? 'a replica stores no hints for itself' : 'no member has this index',
      }
    }
    if (definition.sloppy !== true)
      return { code: 'bad-owner', detail: 'the keyspace does not use hinted handoff (`sloppy` is off)' }
    if (newestStampIn(record) < stampOf(now.wallMs - options.hintAgeMsMax)) return { code: 'hint-too-old', detail: '' }
    return undefined
  }

  /** Whether the record has to stay: this replica is one of the key's own, or another owner has a hint for it. */
  #isNeeded({ owner, keyspace, key }: DropHint, definition: KeyspaceDefinition): boolean {
    const { index, membership } = this.#config
    if (isIn(placementOf(definition, membership).holdersOf(partitionOf(key)), index)) return true
    return membership.members.some(
      ({ id }, other) => other !== owner && this.#sizeIn(hintKey(id, { keyspace, key })) > 0,
    )
  }

  #setSum(owner: number, bytes: number, step: Step): void {
    this.#sums[owner] = bytes
    const record: StoredRecord | undefined = bytes === 0 ? undefined : { kind: 'lww', op: 1, at: bytes, value: null }
    writeOwn(SUM_PREFIX + this.#idOf(owner), record, step)
  }

  /** The size recorded in a hint; 0 if there is none. */
  #sizeIn(marker: string): number {
    const record = this.#config.read(HINTS_KEYSPACE, marker)
    return record?.kind === 'lww' ? record.op : 0
  }

  #stampOf(marker: string): number {
    const record = this.#config.read(HINTS_KEYSPACE, marker)
    return record?.kind === 'lww' ? record.at : 0
  }

  #idOf(owner: number): string {
    return (this.#config.membership.members[owner] as Member).id
  }
}
