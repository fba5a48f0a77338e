/**
 * The printed identity of a write: its timestamp, its number, its coordinating replica if it has one
 * (`k3x1…-9f2…-4m0…`), and the drop count of its keyspace if that is not 0.
 *
 * A retry that carries it is the same write with the same timestamp: it creates no second sibling, and with `lww` it does
 * not replace what was written in between.
 */
import { invalid } from '../base/errors.ts'

export interface OperationId {
  readonly op: number
  readonly at: number
  /** The incarnation of the coordinating replica, which assigns its dot; 0 for a write that needs none. */
  readonly coordinatingIncarnation: number
  /** How many keyspaces of the name were dropped before that of the write; none if omitted. */
  readonly drops?: number | undefined
}

/**
 * Added to the number of a write whose dot was sent before the flush. If the coordinating replica does not know the
 * write, a crash has lost it there, and a retry must not get a second dot (dots/dot-reservation.ts).
 */
export const UNFLUSHED: number = 2 ** 52

const NAME = /^([0-9a-z]{1,11})-([0-9a-z]{1,11})(?:-([0-9a-z]{1,11})(?:-([0-9a-z]{1,6}))?)?$/

export function operationName({ at, op, coordinatingIncarnation, drops = 0 }: OperationId): string {
  const name = `${at.toString(36)}-${op.toString(36)}`
  if (drops > 0) return `${name}-${coordinatingIncarnation.toString(36)}-${drops.toString(36)}`
  return coordinatingIncarnation === 0 ? name : `${name}-${coordinatingIncarnation.toString(36)}`
}

/** Throws `QUORATE_INVALID_OPTION` for anything that `operationName` would not have printed. */
export function parseOperationName(name: unknown): OperationId {
  const match = typeof name === 'string' ? NAME.exec(name) : null
  const at = match === null ? NaN : parseInt(match[1] as string, 36)
  const op = match === null ? NaN : parseInt(match[2] as string, 36)
  const coordinatingIncarnation = parseInt(match?.[3] ?? '0', 36)
  if (
    !Number.isSafeInteger(coordinatingIncarnation) ||
    !Number.isSafeInteger(at) ||
    !Number.isSafeInteger(op) ||
    op === 0 ||
    (op >= UNFLUSHED && coordinatingIncarnation === 0)
  ) {
    throw invalid(`${JSON.stringify(name)} is not an operation: pass on the one from an error, or from operation(key)`)
  }
  const drops = parseInt(match?.[4] ?? '0', 36)
  return { op, at, coordinatingIncarnation, ...(drops > 0 && { drops }) }
}
