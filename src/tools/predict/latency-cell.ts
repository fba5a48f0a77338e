/** A latency in a cell, such as `12.5`, `12,5 ms` or `850 µs`, and the unit in a title. */
import { decimalMarkOf, plainNumber, type DecimalMark } from '../../core/base/number-text.ts'

const SCALES = { n: 1e-6, nano: 1e-6, u: 1e-3, µ: 1e-3, μ: 1e-3, micro: 1e-3, mikro: 1e-3, m: 1, milli: 1, '': 1_000 }
const UNIT = /^(n|nano|[uµμ]|mi[ck]ro|m|milli|)(?:s|secs?|seconds?|sekunden)$/

/** The milliseconds in a unit such as `ms` or `microseconds`; `undefined` if the word is none. */
export function unitMsOf(word: string): number | undefined {
  return SCALES[UNIT.exec(word.toLowerCase())?.[1] as keyof typeof SCALES]
}

/** The words of a title, in lower case. A unit stays one word: `uSec`, `micro_seconds`. */
export function wordsIn(title: string): readonly string[] {
  const spaced = title.replaceAll(/([a-z])([A-Z])/g, '$1 $2').toLowerCase()
  return (
    spaced.replaceAll(/(?<![a-z])([num]|nano|micro|milli)[ _-](?=sec)/g, '$1').match(/[a-zµμ][a-z\d]*|\d+th/g) ?? []
  )
}

function partsOf(cell: string): readonly [digits: string, unit: string] {
  const at = cell.search(/(?<![a-zµμ])[a-zµμ]*$/i)
  return [cell.slice(0, at), cell.slice(at)]
}

export function markIn(cell: string): ReturnType<typeof decimalMarkOf> {
  return decimalMarkOf(partsOf(cell)[0])
}

/**
 * The milliseconds of a latency; `undefined` if the cell has none.
 *
 * @param unitMs milliseconds in the unit that holds where the cell names none.
 */
export function millisecondsOf(cell: string, mark: DecimalMark, unitMs = 1): number | undefined {
  const [digits, unit] = partsOf(cell)
  const ms = Number(plainNumber(digits, mark)) * (unit === '' ? unitMs : (unitMsOf(unit) ?? NaN))
  // Without the rounding 0.3 s would be 300.00000000000006 ms or the like.
  return Number.isFinite(ms) ? Number(ms.toPrecision(15)) : undefined
}

export function isLatency(cell: string): boolean {
  return (millisecondsOf(cell, '.') ?? millisecondsOf(cell, ',')) !== undefined
}
