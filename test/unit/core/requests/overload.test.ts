/** More calls than the replicas can serve, in virtual time. */
import { expect, test } from 'vitest'
import { runLoad } from '../../../../bench/scale/busy-cluster.ts'
import { SEARCH } from '../../../support/effort.ts'

/** Replicas that together serve some 1,500 calls a second. */
const LOAD = { processes: 2, forMs: 5_000, messageMs: [0.8, 0.8, 0.8] }

test('a thousand calls in flight: all are sent and answered', () => {
  const { answered, errors, givenUp } = runLoad({ ...LOAD, inFlight: 1_000 })
  expect(answered).toBeGreaterThan(5_000)
  expect({ errors, givenUp }).toEqual({ errors: {}, givenUp: 0 })
})

test(
  'more calls than there is time for: as many are answered, and the others are refused with the time to come back',
  SEARCH,
  () => {
    const usual = runLoad({ ...LOAD, inFlight: 100 })
    expect(usual.errors).toEqual({})
    const tenfold = runLoad({ ...LOAD, inFlight: 4_000 })
    expect(tenfold.answered).toBeGreaterThan(0.7 * usual.answered)
    expect(tenfold.givenUp).toBe(0)
    expect(Object.keys(tenfold.errors)).toEqual(['QUORATE_OVERLOADED'])
    const { lastError } = tenfold
    expect(lastError).toMatchObject({ outcome: 'none', retry: 'safe' })
    expect(lastError?.retryAfterMs).toBeGreaterThan(0)
  },
)

test(
  'a timeout in which the replicas serve less than the first window: fewer calls are sent, and those are answered',
  SEARCH,
  () => {
    const load = { ...LOAD, processes: 1, forMs: 6_000, options: { timeoutMs: 600 } }
    const usual = runLoad({ ...load, inFlight: 50 })
    expect(runLoad({ ...load, inFlight: 2_000 }).answered).toBeGreaterThan(0.7 * usual.answered)
  },
)

test('one slow replica of three: calls do not wait for it', () => {
  const load = { ...LOAD, inFlight: 100, forMs: 2_000 }
  const usual = runLoad(load)
  const oneSlow = runLoad({ ...load, messageMs: [0.8, 0.8, 8] })
  expect(oneSlow.errors).toEqual({})
  expect(oneSlow.answered).toBeGreaterThan(0.5 * usual.answered)
})

test('one replica of three falls silent under many calls: each of them is soon hedged', () => {
  const load = { processes: 1, inFlight: 1_000, messageMs: [0.1, 0.1, 0.1], forMs: 1_200, silentFromMs: 200 }
  const { errors, givenUp, slowestMs } = runLoad(load)
  expect({ errors, givenUp }).toEqual({ errors: {}, givenUp: 0 })
  expect(slowestMs).toBeLessThan(700)
})
