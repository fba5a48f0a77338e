/**
 * Checks fencing tokens. Every resource that is guarded by tokens uses this rule.
 */
import { GENERATION_AHEAD_MAX, GENERATION_MAX } from '../leases/group.ts'

/**
 * - `nonsense`: not a token.
 * - `fenced`: lower than the highest token seen.
 * - `ahead`: higher than any token that can have been handed out since.
 */
export type TokenRuling = 'passes' | 'nonsense' | 'fenced' | 'ahead'

/** @param highest the highest token that passed, if any */
export function ruleOnToken(token: unknown, highest: number | undefined): TokenRuling {
  if (!Number.isSafeInteger(token)) return 'nonsense'
  const number = token as number
  if (number < 1 || number > GENERATION_MAX) return 'nonsense'
  if (highest === undefined) return 'passes'
  if (number < highest) return 'fenced'
  return number > highest + GENERATION_AHEAD_MAX ? 'ahead' : 'passes'
}
