/**
 * Several registers as one, for transactions: the values are packed into one, and the revision is the sum of all. Revisions
 * never decrease, so the sum identifies the states that were read.
 *
 * A transaction is then an update of the joined register, with the same rules for retries, conditions and fencing tokens.
 * Every key of a transaction lists its operation, so each of them proves whether it was applied.
 */
import type { RegisterState } from '../records/record.ts'
import { revisionOf, withChange, type OperationStamp } from './register-state.ts'

const NO_VALUE = 0xff_ff_ff_ff
const LENGTH_BYTES = 4

export function packValues(values: readonly (Uint8Array | null)[]): Uint8Array {
  const packed = new Uint8Array(values.reduce((sum, value) => sum + LENGTH_BYTES + (value?.length ?? 0), 0))
  const view = new DataView(packed.buffer)
  let at = 0
  for (const value of values) {
    view.setUint32(at, value?.length ?? NO_VALUE)
    at += LENGTH_BYTES
    if (value === null) continue
    packed.set(value, at)
    at += value.length
  }
  return packed
}

/** Views into the packed bytes. */
export function unpackValues(packed: Uint8Array): (Uint8Array | null)[] {
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length)
  const values: (Uint8Array | null)[] = []
  for (let at = 0; at < packed.length;) {
    const length = view.getUint32(at)
    at += LENGTH_BYTES
    values.push(length === NO_VALUE ? null : packed.subarray(at, at + length))
    if (length !== NO_VALUE) at += length
  }
  return values
}

/** @param by the operation that is to be applied: the joined state lists it if the registers do */
export function joinStates(states: readonly RegisterState[], { op, at }: OperationStamp): RegisterState {
  let [revision, token, forgottenAt] = [0, 0, 0]
  const made: number[] = []
  for (const state of states) {
    revision += state.revision
    token = Math.max(token, state.token)
    forgottenAt = Math.max(forgottenAt, state.forgottenAt)
    const here = revisionOf(state, op)
    if (here !== undefined) made.push(here)
  }
  // The revision that the joined register had after the operation, or 0 if `settle` has cancelled it on one of them.
  const sum = made.reduce((total, one) => total + one, 1 - states.length)
  const operations = made.length === 0 ? [] : [op, at, made.includes(0) ? 0 : Math.max(1, sum)]
  return {
    value: packValues(states.map(({ value }) => value)),
    revision,
    token,
    forgottenAt,
    operations,
    proposers: [],
  }
}

/** Each register after the operation has changed the joined one to this state. Unless the operation `renews` them, values keep their expiry times. */
export function splitState(
  joined: RegisterState,
  before: readonly RegisterState[],
  by: OperationStamp & { readonly token?: number | undefined },
  { renews = false }: { readonly renews?: boolean | undefined } = {},
): RegisterState[] {
  const values = unpackValues(joined.value ?? new Uint8Array())
  return before.map((state, i) => {
    const value = values[i] ?? null
    const expires = renews || state.value === null ? joined.expires : state.expires
    return withChange(state, value, { ...by, expires: value === null ? undefined : expires })
  })
}
