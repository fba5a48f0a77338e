/**
 * The changes of this process that wait for a leader's answer, in the order of their calls.
 *
 * The leader answers the read of an update at once, without the earlier changes that are still under way. An error of the function
 * for that value must not end the update, so it waits for them and reads again. The list is linked through the changes themselves,
 * which costs them no allocation.
 */
export interface OwnChange<Self> {
  readonly key: string
  readonly keyspaceFingerprint: number
  earlier: Self | undefined
  later: Self | undefined
}

const NONE: readonly never[] = []

export class OwnChanges<Change extends OwnChange<Change>> {
  #last: Change | undefined
  /** For each update that waits, the change whose end it waits for. */
  readonly #awaited = new Map<Change, Change>()

  add(change: Change): void {
    if (change === this.#last || change.later !== undefined) return
    change.earlier = this.#last
    if (this.#last !== undefined) this.#last.later = change
    this.#last = change
  }

  remove(change: Change): void {
    const { earlier, later } = change
    if (earlier !== undefined) earlier.later = later
    if (later !== undefined) later.earlier = earlier
    if (change === this.#last) this.#last = earlier
    change.earlier = change.later = undefined
    this.resume(change)
  }

  /** Lets an update wait for the change before it, or with that one if it waits too. Returns false if its key has none. */
  waits(update: Change): boolean {
    const before = earlierOf(update)
    if (before !== undefined) this.#awaited.set(update, this.#awaited.get(before) ?? before)
    return before !== undefined
  }

  /** Whether this update has to wait because an earlier update of its key from this process is waiting. */
  waitsInLine(update: Change): boolean {
    const before = this.#awaited.size === 0 ? undefined : earlierOf(update)
    return before !== undefined && this.#awaited.has(before) && this.waits(update)
  }

  resume(update: Change): void {
    if (this.#awaited.size > 0) this.#awaited.delete(update)
  }

  waitingFor(change: Change): readonly Change[] {
    if (this.#awaited.size === 0) return NONE
    return [...this.#awaited.keys()].filter((update) => this.#awaited.get(update) === change)
  }
}

function earlierOf<Change extends OwnChange<Change>>({
  earlier,
  key,
  keyspaceFingerprint,
}: Change): Change | undefined {
  let one = earlier
  while (one !== undefined && (one.key !== key || one.keyspaceFingerprint !== keyspaceFingerprint)) one = one.earlier
  return one
}
