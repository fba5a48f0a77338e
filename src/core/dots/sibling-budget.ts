/**
 * Limits the number and size of a key's siblings at the coordinating replica.
 *
 * Blind writes would otherwise grow a record until it fits in no frame, and it could not be read, repaired or replaced.
 * The limit applies only when a dot is assigned. Siblings from both sides of a partition are merged regardless, so the
 * limits leave room for a few times as much.
 */
import { hasDot, type CausalContext } from '../model/records/causal-context.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { DottedRecord } from '../model/records/record.ts'

interface NewWrite {
  readonly context: CausalContext
  readonly value: Uint8Array | null
}

/**
 * The reason why the write would exceed the key's budget, or `undefined`. A write that has seen all siblings replaces
 * them, and is always accepted.
 */
export function whyOverBudget(
  { siblings }: DottedRecord,
  { context, value }: NewWrite,
  { siblingsMax, siblingBytesMax }: Pick<ResolvedCore, 'siblingsMax' | 'siblingBytesMax'>,
): string | undefined {
  let stay = 0
  let bytes = value?.length ?? 0
  for (const sibling of siblings) {
    if (hasDot(context, sibling)) continue
    stay++
    bytes += sibling.value?.length ?? 0
  }
  if (stay === siblings.length && stay >= siblingsMax) return `${stay} siblings; siblingsMax is ${siblingsMax}`
  if (stay > 0 && bytes > siblingBytesMax) return `${bytes} bytes of siblings; siblingBytesMax is ${siblingBytesMax}`
  return undefined
}
