/** Writes of one key that change its elements. */
import { expect, test } from 'vitest'
import { WriteOrder, type WriteKind } from '../../../../src/api/calls/write-order.ts'
import type { CallGate } from '../../../../src/runtime/calls/call-gate.ts'

const change = (effect: string, part: string): WriteKind => ({ group: 'change', effect, parts: [part] })

/** An addition of `x` is under way. */
function adding(): WriteOrder {
  const order = new WriteOrder({ deferredWrites: new Set(), isCallable: true } as CallGate, { inFlightMax: 10 })
  order.began('k', change('put', 'x'))
  return order
}

test.for([change('remove', 'x'), { group: 'clear' }])('%o that has started early: holds the next addition', (early) => {
  const order = adding()
  expect(order.mustWait('k', change('put', 'x'))).toBe(false)
  order.began('k', early)
  order.ended('k', ['x'])
  expect(order.mustWait('k', change('put', 'x'))).toBe(true)
  order.ended('k', early.parts)
  expect(order.isBusy('k')).toBe(false)
})

test('a waiting removal that is aborted: holds no change of another element', async () => {
  const order = adding()
  const stop = new AbortController()
  const begun: string[] = []
  const wait = (part: string, signal?: AbortSignal) =>
    order.wait('k', change('remove', part), { signal, leftMs: 5_000 }, async () => begun.push(part))
  const [aborted, other] = [wait('x', stop.signal), wait('y')]
  stop.abort()
  await expect(aborted).rejects.toMatchObject({ code: 'QUORATE_ABORTED' })
  expect(begun).toEqual(['y'])
  await other
})
