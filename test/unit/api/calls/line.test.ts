/** The list in which the calls of a key wait. */
import { expect, test } from 'vitest'
import { Line, type Place } from '../../../../src/api/calls/line.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const ITEMS = ['a', 'b', 'c', 'd']

function ordersOf(items: readonly string[]): string[][] {
  if (items.length === 0) return [[]]
  return items.flatMap((item) => ordersOf(items.filter((other) => other !== item)).map((rest) => [item].concat(rest)))
}

test('a line: items that leave in any order, also twice, leave the others in the order of a Set', () => {
  for (const order of ordersOf(ITEMS)) {
    for (let leaving = 1; leaving <= order.length; leaving++) {
      const line = new Line<string>()
      const places = new Map(ITEMS.map((item) => [item, line.add(item)]))
      const model = new Set(ITEMS)
      const left = order.slice(0, leaving)
      for (const item of left.concat(left)) {
        line.delete(places.get(item) as Place<string>)
        model.delete(item)
      }
      line.add('late')
      model.add('late')
      expect(line.leading(() => true)).toEqual([...model])
      expect([line.size, line.first]).toEqual([model.size, [...model][0]])
      expect(ITEMS.filter((item) => line.some((other) => other === item))).toEqual([...model].slice(0, -1))
    }
  }
})

test('a line: its leading items end at the first that does not fit, or at the limit', () => {
  const line = new Line<string>()
  for (const item of ITEMS) line.add(item)
  expect(line.leading((item) => item !== 'c')).toEqual(['a', 'b'])
  expect(line.leading(() => true, 3)).toEqual(['a', 'b', 'c'])
})
