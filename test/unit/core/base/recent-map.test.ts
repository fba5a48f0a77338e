/** A map of the latest keys, against a list of them. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RecentMap } from '../../../../src/core/base/recent-map.ts'
import { holds } from '../../../support/property.ts'

const KEYS = Array.from({ length: 12 }, (_, key) => key)

test('any keys, and now and then a new beginning: the latest stay, and each evicted value is returned', async () => {
  const steps = fc.array(fc.constantFrom(...KEYS, undefined), { minLength: 100, maxLength: 200 })
  await holds(
    fc.property(fc.integer({ min: 1, max: 5 }), steps, (sizeMax, keys) => {
      const map = new RecentMap<number, number>(sizeMax)
      let list: { key: number; value: number }[] = []
      for (const [value, key] of keys.entries()) {
        if (key === undefined) {
          map.clear()
          list = []
          continue
        }
        const at = list.findIndex((entry) => entry.key === key)
        list[at < 0 ? list.length : at] = { key, value }
        expect(map.set(key, value)).toBe(list.length > sizeMax ? list.shift()?.value : undefined)
      }
      expect(KEYS.map((key) => map.get(key))).toEqual(KEYS.map((key) => list.find((entry) => entry.key === key)?.value))
    }),
  )
})
