/**
 * Gives a map that only a read has created the quorums of the first handle that names some.
 *
 * A read through a handle with a weak level creates its map with the default options, so that the handle goes on working in a
 * partition. No program has chosen those options, so they should not lock out the program that owns the map. Its quorums replace
 * them by an ordinary change of the options, which keeps every write that is made meanwhile. A map with a record is in use, and
 * stays as it is.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { proveQuorums } from '../../core/model/membership/prove-quorums.ts'
import {
  definitionFingerprint,
  optionsFingerprint,
  type KeyspaceDefinition,
} from '../../core/model/options/keyspace-definition.ts'
import { firstStep } from '../../core/registry/revision-steps.ts'
import { alter, configOf, type Alteration } from './alter.ts'
import { pageOf } from './keyspace-calls.ts'

export interface Claim extends Pick<Alteration, 'coordinator' | 'config' | 'present'> {
  readonly membership: Membership
  /** The definition that the owner would have registered. */
  readonly offer: KeyspaceDefinition
}

/** The owner's call has to have time left for the error that names the cause. */
const TIMEOUT_SHARE = 1 / 2

/** Does nothing where the change is not possible. The caller opens the keyspace again in any case, and so learns the result. */
export async function claim({ coordinator, config, membership, present, offer }: Claim): Promise<void> {
  const hasSameRecords = (['mode', 'n', 'conflicts', 'type'] as const).every((name) => offer[name] === present[name])
  if (!hasSameRecords || definitionFingerprint(present) in membership.layout.now.copies) return
  // No program has named the default options, so none may go on naming them.
  const wanted = { ...offer, former: optionsFingerprint(offer) }
  const options = { timeoutMs: Math.ceil(TIMEOUT_SHARE * config.limits.timeoutMs) }
  try {
    proveQuorums({ definition: firstStep(present, wanted) }, membership)
    const scanned = configOf({ coordinator, config }, present)
    const { entries, next } = await pageOf(scanned, { prefix: '', after: '', limit: 1 }, { ...options, level: 'all' })
    if (entries.length === 0 && next === undefined)
      await alter({ coordinator, config, present, wanted, ifUnclaimed: true }, options)
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
  }
}
