/** The round by which an operator gives a lost majority up, beside the rounds that this majority has left unfinished. */
import { expect, test } from 'vitest'
import { Replicas } from './replicas.ts'

test('a survivor whose own rounds fail at once: begins the forced round in the pause between them', () => {
  const replicas = new Replicas().add('d')
  const { number } = replicas.layout
  const request = { kind: 'reconfigure', id: 1, known: number, grantedFrom: 0 } as const
  // Each round of a is lost, as if b and c had promised higher ballots.
  replicas.loses = (message, from) => {
    if (message.kind === 'proposed' && from !== 0) Object.assign(message, { isGranted: false, why: 'it recovers' })
    return false
  }
  replicas.ask(0, { ...request, change: { kind: 'set', ids: ['a', 'b', 'c', 'd'] } })
  replicas.run(20)
  for (const member of [1, 2, 3]) replicas.down.add(member)
  replicas.ask(0, { ...request, change: { kind: 'recover', lost: ['b', 'c', 'd'] } })
  replicas.run(20)
  expect(replicas.layout.isForced).toBe(true)
})
