/**
 * Gives a map that only a read has created the quorums of the first handle that names some.
 *
 * A read through a handle with a weak level creates its map with the default options, so that the handle goes on working in a
 * partition. No program has chosen those options, so they should not lock out the program that owns the map. Its quorums replace
 * them by an ordinary change of the options, which keeps every write that is made meanwhile. A map that has a record, or has had
 * one, is in use, and stays as it is.
 */
import type { CollectionsResult } from '../../core/ap/collection-survey.ts'
import { QuorateError } from '../../core/base/errors.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { proveInFleet } from '../../core/model/membership/grown-fleet.ts'
import { proveQuorums } from '../../core/model/membership/prove-quorums.ts'
import {
  definitionFingerprint,
  optionsFingerprint,
  type KeyspaceDefinition,
} from '../../core/model/options/keyspace-definition.ts'
import { firstStep, type WantedOptions } from '../../core/registry/revision-steps.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { alter, configOf, type Alteration } from './alter.ts'
import { pageOf } from './keyspace-calls.ts'

export interface FirstOwnership extends Pick<Alteration, 'coordinator' | 'config' | 'present'> {
  readonly membership: Membership
  /** The definition that the owner would have registered. */
  readonly offer: KeyspaceDefinition
}

/** The owner's call has to have time left for the error that names the cause. */
const TIMEOUT_SHARE = 1 / 2

/** Does nothing where the change is not possible. The caller opens the keyspace again in any case, and so learns the result. */
export async function claim(claimed: FirstOwnership): Promise<void> {
  const { coordinator, config, present, offer } = claimed
  try {
    if (await mayClaim(claimed))
      await alter({ coordinator, config, present, wanted: wantedFor(offer), ifUnclaimed: true }, optionsIn(config))
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
  }
}

/** Whether a claim would be made now. This changes nothing. */
export async function mayClaim({ coordinator, config, membership, present, offer }: FirstOwnership): Promise<boolean> {
  const hasSameRecords = (['mode', 'n', 'conflicts', 'type'] as const).every((name) => offer[name] === present[name])
  if (!hasSameRecords || definitionFingerprint(present) in membership.layout.now.copies) return false
  try {
    const prove = membership.layout.fleet === undefined ? proveQuorums : proveInFleet
    prove({ definition: firstStep(present, wantedFor(offer)) }, membership)
    return await isUnused({ coordinator, config, present }, optionsIn(config))
  } catch (error) {
    if (error instanceof QuorateError) return false
    throw error
  }
}

/** No program has named the default options, so none may go on naming them. */
function wantedFor(offer: KeyspaceDefinition): KeyspaceDefinition & WantedOptions {
  return { ...offer, former: optionsFingerprint(offer) }
}

function optionsIn({ limits }: FirstOwnership['config']): { timeoutMs: number } {
  return { timeoutMs: Math.ceil(TIMEOUT_SHARE * limits.timeoutMs) }
}

async function isUnused(
  claimed: Omit<FirstOwnership, 'membership' | 'offer'>,
  options: { timeoutMs: number },
): Promise<boolean> {
  const config = configOf(claimed, claimed.present)
  const { entries, next } = await pageOf(config, { prefix: '', after: '', limit: 1 }, { ...options, level: 'all' })
  if (entries.length > 0 || next !== undefined) return false
  const tag = new PassThrough<CollectionsResult>()
  const { members } = await start(
    config.gate,
    { kind: 'collections', tag, keyspace: config.opened(), ...options },
    undefined,
  )
  return members.every(({ recorded }) => recorded === 0)
}
