/** What a fleet tells its operator before, during and after the loss of its majority. */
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

test('a fleet of three that was recovered at one member: warns until it has three again', () =>
  inRack({ leaseMsMax: 2_000 }, async (rack) => {
    await settledFleet(rack, 'abc')
    const lost = [rack.node('b').id, rack.node('c').id]
    rack.crash('bc')
    await sleep(5_000)
    await rack.node('a').memberChanges.recover({}, lost)
    await settledFleet(rack, 'd')
    expect(rack.node('a').health().warnings.join()).toContain('has shrunk to two members')
    await settledFleet(rack, 'e')
    expect(rack.node('a').health().warnings).toEqual([])
  }))

test('reads of r: 1, w: 3 in a fleet: survive as many failures as advice and health() say', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const flags = rack.node('a').map('flags', { r: 1, w: 3 })
    const margin = (): number | undefined => rack.node('a').health().keyspaces[0]?.margins?.read
    await flags.set('sale', true)
    const advising = rack.node('a').advise('flags', { durationMs: 2_000 })
    await sleep(1_000)
    await flags.get('sale')
    const { settings } = await advising
    const survived = settings.filter(({ read }) => read === 1).map(({ write, survives }) => [write, survives.reads])
    expect([Object.fromEntries(survived), margin()]).toEqual([{ 1: 2, 2: 2, 3: 1 }, 1])

    rack.crash('b')
    await sleep(5_000)
    expect([await flags.get('sale'), margin()]).toEqual([true, 0])
    rack.crash('c')
    await sleep(5_000)
    await expect(flags.get('sale')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    expect(margin()).toBe(-1)
  }))
