/** By key, the calls of this process that use it, in the order in which they began. A transaction is listed at each of its keys. */
export interface KeyUser {
  readonly keys: readonly string[]
}

export class KeyUsers<Call extends KeyUser> {
  readonly #byKey = new Map<string, Set<Call>>()
  readonly #numbers = new Map<Call, number>()
  #lastNumber = 0

  add(call: Call): void {
    this.#numbers.set(call, ++this.#lastNumber)
    for (const key of call.keys) this.#byKey.set(key, (this.#byKey.get(key) ?? new Set<Call>()).add(call))
  }

  /** Returns false if it was not listed. */
  delete(call: Call): boolean {
    if (!this.#numbers.delete(call)) return false
    for (const key of call.keys) {
      const calls = this.#byKey.get(key) as Set<Call>
      if (calls.delete(call) && calls.size === 0) this.#byKey.delete(key)
    }
    return true
  }

  has(call: Call): boolean {
    return this.#numbers.has(call)
  }

  countOn(key: string): number {
    return this.#byKey.get(key)?.size ?? 0
  }

  firstOn(key: string): Call | undefined {
    return this.#byKey.get(key)?.values().next().value
  }

  some(key: string, holds: (call: Call) => boolean): boolean {
    if (this.#byKey.size > 0) for (const call of this.#byKey.get(key) ?? []) if (holds(call)) return true
    return false
  }

  /**
   * The calls that are linked to this one by shared keys, in their order. A call belongs to them if it `fits`, and if all earlier calls
   * on its keys do. Empty if this one does not.
   */
  leading(first: Call, fits: (call: Call) => boolean, countMax: number): readonly Call[] {
    const taken = new Set<Call>()
    // By key, the first call that is not taken yet.
    const heads = new Map<string, { readonly rest: Iterator<Call, undefined>; call: Call | undefined }>()
    const headOf = (key: string): Call | undefined => {
      const head = heads.get(key) ?? { rest: (this.#byKey.get(key) ?? new Set<Call>()).values(), call: undefined }
      heads.set(key, head)
      while (head.call === undefined || taken.has(head.call))
        if ((head.call = head.rest.next().value) === undefined) break
      return head.call
    }
    const [tried, asked] = [[first], new Set<Call | undefined>([first])]
    for (const call of tried) {
      if (taken.size >= countMax) break
      if (taken.has(call) || !fits(call)) continue
      const ahead = call.keys.map(headOf)
      if (ahead.every((head) => head === call)) taken.add(call)
      else if (call === first) break
      // The calls that it waits for are tried first, and it comes up again behind them.
      const next = taken.has(call) ? call.keys.map(headOf) : ahead.filter((head) => !asked.has(head))
      for (const head of next) {
        asked.add(head)
        if (head !== undefined) tried.push(head)
      }
    }
    return this.inOrder(taken)
  }

  /** Removes the calls that are linked to the first one on its keys, and returns them in their order. */
  takeLinked(first: Call): readonly Call[] {
    const calls = this.leading(first, () => true, Infinity)
    for (const call of calls) this.delete(call)
    return calls
  }

  inOrder(calls: Iterable<Call>): readonly Call[] {
    return [...calls].toSorted((a, b) => (this.#numbers.get(a) as number) - (this.#numbers.get(b) as number))
  }
}
