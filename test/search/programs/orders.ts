/** Whether the calls on one key can have taken effect one after the other, as on a map in one process. */
import { hasCode, type Recorded } from './history.ts'

export type Value = string | undefined

interface KeyCall extends Pick<Recorded, 'beganAtMs' | 'endedAtMs'> {
  /** Whether it may also not have happened, or happen after its end. */
  readonly isInDoubt: boolean
  /** Whether no write that had failed before it began takes effect after it. */
  readonly isFinal: boolean
  /** The value after it; `false` if it cannot have found this one. */
  readonly apply: (value: Value) => Value | false
}

const READS: ReadonlySet<string> = new Set(['get', 'bounded-get', 'scan', 'look', 'check'])

export const isRead = ({ call }: Recorded): boolean => READS.has(call.kind)

/** Revisions begin anew with the data, so one from before then names no value. */
function swapped({ name, source, error }: Recorded, value: Value, sinceMs: number): Value | false {
  const isOld = (source as Recorded).beganAtMs < sinceMs && source?.revision !== 0
  if (!hasCode(error, 'QUORATE_CONDITION_FAILED'))
    return (isOld ? value !== undefined : value === source?.result) && name
  return value === error.current?.value && (isOld || value !== source?.result) && value
}

function keyCallOf(recorded: Recorded, { areReadsFinal, sinceMs }: OrderOptions): KeyCall {
  const { call, name, outcome, result, beganAtMs, endedAtMs } = recorded
  const isInDoubt = outcome !== 'ok' && outcome !== 'none'
  const apply = (value: Value): Value | false => {
    if (isRead(recorded)) return value === result && value
    if (call.kind === 'take') return (isInDoubt || value === result) && undefined
    if (call.kind === 'set-new') return (isInDoubt || result === (value === undefined)) && (value ?? name)
    if (call.kind === 'swap') return swapped(recorded, value, sinceMs)
    if (call.kind === 'set' || call.kind === 'delete') return call.kind === 'set' ? name : undefined
    // A retry that finds its update applied has no value.
    const made = `${value ?? 'none'}+${name}`
    return (
      (isInDoubt ||
        made === result ||
        ((call.kind === 'append' || recorded.error !== undefined) && result === undefined)) &&
      made
    )
  }
  // A scan reads only the keys that it lists.
  return { beganAtMs, endedAtMs, isInDoubt, isFinal: areReadsFinal && isRead(recorded) && call.kind !== 'scan', apply }
}

export interface OrderOptions {
  readonly areReadsFinal: boolean
  /** When the cluster began without data. */
  readonly sinceMs: number
}

/** Searches for an order that respects real time (Wing and Gong, 1993). Of calls with outcome `none`, pass only failed conditions. */
export function hasOrder(recorded: readonly Recorded[], options: OrderOptions): boolean {
  const calls = recorded.map((one) => keyCallOf(one, options))
  const values = recorded.flatMap(({ result, error }) => [
    result,
    hasCode(error, 'QUORATE_CONDITION_FAILED') && error.current?.value,
  ])
  const seen = values.filter((value) => typeof value === 'string')
  const isSeen = (value: string): boolean => seen.some((one) => `${one}+`.startsWith(`${value}+`))
  const mayNeedUnseen = recorded.some(
    ({ call, source }) =>
      call.kind === 'set-new' || (call.kind === 'swap' && (source as Recorded).beganAtMs < options.sinceMs),
  )
  const failed = new Set<string>()
  const search = (left: readonly number[], value: Value): boolean => {
    const sure = left.map((at) => calls[at] as KeyCall).filter(({ isInDoubt }) => !isInDoubt)
    if (sure.length === 0) return true
    const state = `${left.join()} ${value}`
    if (failed.has(state)) return false
    failed.add(state)
    const firstEndMs = Math.min(...sure.map(({ endedAtMs }) => endedAtMs))
    return left.some((at) => {
      const { beganAtMs, isInDoubt, isFinal, apply } = calls[at] as KeyCall
      const next = beganAtMs <= firstEndMs && apply(value)
      // An update in doubt whose result no call has seen explains nothing.
      if (next === false || (isInDoubt && !mayNeedUnseen && next?.includes('+') === true && !isSeen(next))) return false
      const isOver = (other: KeyCall): boolean => isFinal && other.isInDoubt && other.endedAtMs < beganAtMs
      return search(
        left.filter((other) => other !== at && !isOver(calls[other] as KeyCall)),
        next,
      )
    })
  }
  return search([...calls.keys()], undefined)
}
