/** What `console.log` shows of results. */
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { showAsJson } from '../../../../src/core/base/inspection.ts'

class Reading {
  static {
    showAsJson(this)
  }

  readonly #value: () => number

  constructor(value: () => number) {
    this.#value = value
  }

  toJSON(): object {
    return { value: this.#value() }
  }
}

test('console.log: shows fields that are getters, also inside other objects', () => {
  expect(inspect(new Reading(() => 7))).toBe('{ value: 7 }')
  expect(inspect({ all: [new Reading(() => 7)] })).toBe('{ all: [ { value: 7 } ] }')
})

test('console.log of what cannot be read: shows the error, and does not throw', () => {
  const damaged = new Reading(() => {
    throw new Error('damaged value')
  })
  expect(inspect(damaged)).toMatch(/^\{\s+error: Error: damaged value/)
})

test('console.log: leaves equality and fields alone', () => {
  const reading = new Reading(() => 7)
  expect(Object.keys(reading)).toEqual([])
  expect(JSON.stringify(reading)).toBe('{"value":7}')
})
