/**
 * The members that together hold a read quorum for each of many keys.
 */
import { positionsOf, type PreferenceList } from '../model/membership/placement.ts'
import type { MemberQuorum, MemberSet } from '../model/membership/member-set.ts'
import type { Level } from '../model/quorum/level.ts'
import type { LevelQuorum, Keyspace } from './keyspace.ts'

export class CoverQuorum implements MemberQuorum {
  readonly text: string
  readonly #parts: readonly { readonly list: PreferenceList; readonly choice: LevelQuorum }[]

  /** @param of the preference lists to cover; by default all of the keyspace */
  constructor(
    keyspace: Keyspace,
    of: { readonly level?: Level | undefined; readonly lists?: readonly PreferenceList[] },
  ) {
    const lists = of.lists ?? keyspace.coveringLists()
    this.#parts = lists.map((list) => ({ list, choice: keyspace.readChoice(list, of.level) }))
    this.text = `${this.#parts[0]?.choice.quorum.text ?? ''} for every key`
  }

  get required(): number {
    return Math.max(...this.#parts.map(({ choice }) => choice.quorum.required))
  }

  /** True if the level is strict for any of the keys. */
  get isStrict(): boolean {
    return this.#parts.some(({ choice }) => choice.strict)
  }

  met(members: MemberSet): boolean {
    return this.#parts.every(({ list, choice }) => choice.quorum.met(positionsOf(list, members)))
  }
}
