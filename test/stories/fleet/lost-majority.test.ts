/** What processes say while a fleet has no majority, and others listen at the addresses of the lost members. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, settledFleet } from '../../support/rack.ts'

test('empty processes in place of two lost members: name quorate recover, and then wait for its end', () =>
  inRack({ leaseMsMax: 20_000 }, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').set('alice', 'milk', { level: 'all' })
    const lost = [rack.node('b').id, rack.node('c').id].toSorted()
    const waits = (): string => String(rack.log.splice(0).filter((line) => line.includes('waiting for its cluster')))
    rack.crash('bc')
    const joining = rack.fleet('bc', { isInMemory: true })
    await sleep(20_000)
    expect(waits()).toMatch(new RegExp(`${lost.join(', ')} cannot be reached.*quorate recover`))

    await rack.node('a').memberChanges.recover({}, lost)
    await joining
    const meanwhile = waits()
    expect(meanwhile).toContain(`quorate recover is giving up ${lost.join(', ')}`)
    expect(meanwhile).not.toContain('compare the addresses')
    expect(await rack.node('b').map('carts').get('alice')).toBe('milk')
  }))
