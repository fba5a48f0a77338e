/**
 * The actors under which one incarnation of a replica assigns dots.
 *
 * The first is the incarnation itself. A replica takes the next after a crash that may have lost dots it had sent
 * (ap/dot-reservation.ts). Its actors differ only in their highest bits, so any process can map them to the
 * incarnation.
 */
import { Digest } from '../../base/hash.ts'
import type { CausalContext } from './causal-context.ts'

/** How many actors an incarnation has. */
export const ACTORS = 512
/** Incarnations are below this. */
const RANGE = 2 ** 52
const STRIDE = RANGE / ACTORS

/** @param ordinal from 0, and below `ACTORS` */
export function actorOf(incarnation: number, ordinal: number): number {
  return (incarnation + ordinal * STRIDE) % RANGE
}

/** An actor for one run of a process, which no copy of the same data can have used. It is not among those of the incarnation. */
export function actorOfRun({ incarnation, run }: Readonly<Record<'incarnation' | 'run', number>>): number {
  return actorDerivedFrom([incarnation, run])
}

/** An actor that belongs to no replica. Every process derives the same one from the same numbers. */
export function actorDerivedFrom(numbers: readonly number[]): number {
  const digest = new Digest()
  digest.addAll(numbers)
  return 1 + (digest.value() % (RANGE - 1))
}

/** The index of the actor among those of the incarnation; -1 if it belongs to another. */
export function ordinalOf(actor: number, incarnation: number): number {
  if (actor === incarnation) return 0
  if ((actor | 0) !== (incarnation | 0) || actor >= RANGE) return -1
  const ordinal = ((actor - incarnation + RANGE) % RANGE) / STRIDE
  return Number.isInteger(ordinal) ? ordinal : -1
}

/** Whether the context includes a dot that the incarnation has assigned. */
export function hasDotsOf({ vector, cloud }: CausalContext, incarnation: number): boolean {
  const isOwn = (number: number, index: number): boolean => index % 2 === 0 && ordinalOf(number, incarnation) >= 0
  return vector.some(isOwn) || cloud.some(isOwn)
}
