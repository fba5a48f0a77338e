/** The shares of a lease fit each other. */
import { expect, test } from 'vitest'
import { holderMs } from '../../../../../src/core/model/leases/lease.ts'
import { LOW_LEASE_SHARE, MARGIN_SHARE, RENEWAL_SHARE } from '../../../../../src/core/model/leases/timing.ts'
import { resolveCore } from '../../../../../src/core/model/options/options.ts'

test('low lease: told once a renewal was missed, and not while one is merely slow', () => {
  const { clockDriftMax } = resolveCore({})
  const leftAfter = (renewals: number): number => holderMs(1, clockDriftMax) - MARGIN_SHARE - renewals * RENEWAL_SHARE
  expect(leftAfter(1) - 0.2).toBeGreaterThan(LOW_LEASE_SHARE)
  expect(leftAfter(2)).toBeLessThan(LOW_LEASE_SHARE)
})
