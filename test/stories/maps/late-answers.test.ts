/** A coordinator repeats a request whose answer is late. The call still takes effect once. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { inRack } from '../../support/rack.ts'

interface Counter {
  add(): Promise<unknown>
  get(): Promise<number | undefined>
}

function updated(options: { readonly mode: 'ap' } | { readonly mode: 'cp'; readonly leader: boolean }) {
  return (node: Node): Counter => {
    const map = node.map<number>('counters', options)
    return { add: () => map.update('k', (n = 0) => n + 1), get: () => map.get('k') }
  }
}

function transacted(node: Node): Counter {
  const map = node.map<number>('counters', { mode: 'cp', leader: true })
  return { add: () => map.transact(['k', 'other'], ([n = 0]) => [n + 1, n]), get: () => map.get('k') }
}

function typed(node: Node): Counter {
  const map = node.map('counters', { type: 'counter' })
  return { add: () => map.add('k'), get: () => map.get('k') }
}

const NAMES = ['a', 'b', 'c']

test.for([
  ['AP updates', updated({ mode: 'ap' })],
  ['CP updates', updated({ mode: 'cp', leader: false })],
  ['updates through a leader', updated({ mode: 'cp', leader: true })],
  ['transactions', transacted],
  ['additions to a counter', typed],
] as const)('%s on a busy key, while delays come and go: each applies once', ([, counterOf]) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const callers = { done: 0, areStopped: false }
    const calling = NAMES.map((name) =>
      rack.machine(name).run(async () => {
        const counter = counterOf(rack.node(name))
        for (; !callers.areStopped; callers.done++) await counter.add()
      }),
    )
    for (let round = 0; round < 30; round++) {
      const to = NAMES[round % NAMES.length] as string
      rack.delay('abc'.replace(to, ''), to, 30)
      await sleep(150 + round)
      rack.heal()
      await sleep(200)
    }
    callers.areStopped = true
    await Promise.all(calling)
    expect(await counterOf(rack.node('a')).get()).toBe(callers.done)
  }),
)
