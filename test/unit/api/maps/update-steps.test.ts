import { expect, test } from 'vitest'
import { inRack } from '../../../support/rack.ts'

test('another process writes between the read and the put: the update reads again, and builds on that write', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const set = (value: number): Promise<unknown> =>
      rack.machine('b').run(() => rack.node('b').map('counts').set('k', value, { level: 'all' }))
    await set(1)
    const given: unknown[] = []
    const increment = async (count = 0): Promise<number> => {
      if (given.push(count) === 1) await set(10)
      return count + 1
    }
    const result = await rack.machine('a').run(() => rack.node('a').map<number>('counts').update('k', increment))
    expect([given, result]).toEqual([[1, 10], 11])
  }))
