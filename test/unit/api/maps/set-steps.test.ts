import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { besideOthers } from '../../../../src/api/maps/set-steps.ts'
import { QuorateError } from '../../../../src/index.ts'
import { inRack } from '../../../support/rack.ts'

test('a set through a replica that has missed a write: takes a second put, and leaves one version', () =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    const set = (name: string): Promise<unknown> =>
      rack.machine(name).run(() => rack.node(name).map('flags').set('k', name))
    await set('a')
    rack.crash('c')
    await set('b')
    await rack.named('c', 'abc')
    await sleep(100)
    await set('c')
    const { siblings, vector } = await rack.machine('a').run(() => rack.node('a').map('flags').details('k'))
    expect([siblings, vector]).toEqual([['c'], expect.stringMatching(/c\D+2/)])
  }))

test('a later step that fails without an effect: the set is in doubt, since its first put has been stored', () => {
  const error = new QuorateError('QUORATE_UNAVAILABLE', 'too few replicas', { outcome: 'none' })
  expect(besideOthers(error)).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'unknown' })
})

test('a later step that has sent nothing: the error of the write does not say so', () => {
  const error = new QuorateError('QUORATE_UNAVAILABLE', 'too few replicas; nothing was sent (needs 2 of 2, has 1)')
  expect(besideOthers(error)).toMatchObject({
    message: expect.stringMatching(/^too few replicas \(needs 2 of 2, has 1\); the write may be stored/) as string,
    outcome: 'unknown',
    retry: 'safe',
  })
})
