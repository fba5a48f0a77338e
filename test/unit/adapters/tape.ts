/**
 * As much of tape's interface as the tests of abstract-level use, on vitest.
 */
import assert from 'node:assert/strict'
import { expect, test } from 'vitest'

type Body = (t: Tape) => unknown

/** `tape(name, options?, body)`. */
export function tape(name: string, ...rest: readonly [Body] | readonly [object, Body]): void {
  const body = rest.at(-1) as Body
  test(name, async () => {
    const t = new Tape()
    const result = body(t)
    if (result instanceof Promise) await result
    const { made, planned = made } = await t.done(result instanceof Promise)
    expect(made).toBe(planned)
  })
}

class Tape {
  #planned: number | undefined
  #count = 0
  #ended = false
  #wake = (): void => {}

  plan(count: number): void {
    this.#planned = count
  }

  end(): void {
    this.#ended = true
    this.#wake()
  }

  /** Resolves after `end` or the last planned assertion; at once for an asynchronous test without a plan. */
  async done(isAsync: boolean): Promise<{ readonly made: number; readonly planned: number | undefined }> {
    while (this.#planned === undefined ? !isAsync && !this.#ended : this.#count < this.#planned) {
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
    return { made: this.#count, planned: this.#planned }
  }

  is(actual: unknown, expected: unknown, message?: string): void {
    this.#counted(() => assert.equal(actual, expected, message))
  }

  isNot(actual: unknown, expected: unknown, message?: string): void {
    this.#counted(() => assert.notEqual(actual, expected, message))
  }

  same(actual: unknown, expected: unknown, message?: string): void {
    this.#counted(() => assert.deepEqual(actual, expected, message))
  }

  ok(value: unknown, message?: string): void {
    this.#counted(() => assert.ok(value, message))
  }

  pass(): void {
    this.#counted(() => {})
  }

  fail(reason: unknown): void {
    this.#counted(() => assert.fail(reason instanceof Error ? reason : String(reason)))
  }

  throws(call: () => unknown, expected: RegExp | ((error: unknown) => boolean), message?: string): void {
    this.#counted(() => assert.throws(call, expected, message))
  }

  doesNotThrow(call: () => unknown, message?: string): void {
    this.#counted(() => assert.doesNotThrow(call, message))
  }

  #counted(check: () => void): void {
    check()
    this.#count++
    this.#wake()
  }
}
