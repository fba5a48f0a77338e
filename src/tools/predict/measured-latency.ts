/** Latencies as monitoring systems and spreadsheets write them: `12.5`, `12,5 ms`, `850 µs`, `0.4s`. */

/** Milliseconds in one of each unit, with its symbol's prefix and its name's. */
const SCALES = [
  [1e-6, 'n', 'nano'],
  [1e-3, 'u', 'micro'],
  [1e-3, 'µ', 'mikro'],
  [1e-3, 'μ', 'micro'],
  [1, 'm', 'milli'],
  [1_000, '', ''],
] as const
const UNITS: ReadonlyMap<string, number> = new Map(
  SCALES.flatMap(([ms, ...prefixes]) =>
    prefixes.flatMap((prefix) =>
      ['s', 'sec', 'secs', 'second', 'seconds', 'sekunden'].map((end) => [prefix + end, ms] as const),
    ),
  ),
)
const LATENCY = /^([+-]?[\d.,'’ \u00a0\u202f]*\d(?:e[+-]?\d+)?)\s*([a-zµμ]*)$/i
/** Groups of three digits in front of the decimals, or instead of them. */
const GROUPS = /['’ \u00a0\u202f]/g

/** A space stands between groups of three digits, counted from the decimal separator. */
const GROUPED = /^(?:\d{1,3}(?: \d{3})+|\d{0,4})(?:[.,](?:\d{3} )*\d+)?(?:e[+-]?\d+)?$/i

/** The decimal separator. */
export type DecimalMark = '.' | ','

/** The decimal separator of a number; `ambiguous` for `1,234` and `1.234`, which can be read in two ways. */
export function decimalMarkOf(text: string): DecimalMark | 'ambiguous' | undefined {
  const marks = /[.,](?=[^.,]*$)/.exec(text)
  if (marks === null) return undefined
  const mark = marks[0] as DecimalMark
  const other = mark === '.' ? ',' : '.'
  if (text.includes(other)) return mark
  if (text.split(mark).length > 2) return other
  return /[1-9]\d{0,2}[.,]\d{3}(?!\d)/.test(text) && !/\d{4}[.,]/.test(text) ? 'ambiguous' : mark
}

/**
 * The milliseconds of a latency; `undefined` if the text is none.
 *
 * @param unitMs milliseconds in the unit that holds where the text names none.
 */
export function millisecondsOf(text: string, mark: DecimalMark, unitMs: number): number | undefined {
  const [, digits, unit = ''] = LATENCY.exec(text.trim()) ?? []
  const factor = unit === '' ? unitMs : UNITS.get(unit.toLowerCase())
  if (digits === undefined || factor === undefined) return undefined
  const thousands = mark === '.' ? ',' : '.'
  const number = Number(digits.replace(GROUPS, '').replaceAll(thousands, '').replace(mark, '.'))
  // Without the rounding 0.3 s would be 300.00000000000006 ms or the like.
  return Number.isFinite(number) ? Number((number * factor).toPrecision(15)) : undefined
}

/** What the spaces between the digits of a text can be; `undefined` if it has none. `120 110` may also be two numbers. */
export function spacesIn(text: string): 'groups' | 'separators' | undefined {
  const digits = LATENCY.exec(text)?.[1]?.replace(/^[+-]?[' ]*/, '') ?? ''
  if (!digits.includes(' ')) return undefined
  return GROUPED.test(digits) ? 'groups' : 'separators'
}

/** Milliseconds in the unit that a column's title names, such as `latency_ms`, `latencyMs` or `Dauer [s]`. */
export function unitIn(title: string): number | undefined {
  return UNITS.get(wordsIn(title).findLast((word) => UNITS.has(word)) ?? '')
}

/** The words of a title, in lower case. A unit stays one word: `uSec`, `micro_seconds`. */
export function wordsIn(title: string): readonly string[] {
  const words =
    title
      .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
      .toLowerCase()
      .match(/[a-zµμ]+/g) ?? []
  return words
    .join(' ')
    .replaceAll(/\b([num]|nano|micro|milli) (?=s(?:ec|\b))/g, '$1')
    .split(' ')
}
