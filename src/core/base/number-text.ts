/** The one parser of numbers in files, as people and spreadsheets write them in any locale. */

export const DECIMAL_MARKS = ['.', ','] as const
export type DecimalMark = (typeof DECIMAL_MARKS)[number]

/** Groups of three digits are separated by the other mark, or else by spaces or apostrophes. */
const NUMBERS = {
  '.': /^([-+−]?)(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:[\s'’]\d{3})+))(?:\.(\d+))?(e[-+]?\d+)?$/i,
  ',': /^([-+−]?)(\d*|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?:[\s'’]\d{3})+))(?:,(\d+))?(e[-+]?\d+)?$/i,
} as const

/** The number in the notation of JSON, with all its digits; `undefined` if the text is none with this decimal mark. */
export function plainNumber(text: string, mark: DecimalMark): string | undefined {
  const [, sign, whole = '', fraction, exponent = ''] = NUMBERS[mark].exec(text.trim()) ?? []
  if (whole === '' && fraction === undefined) return undefined
  const digits = whole.replaceAll(/^0+|\D/g, '') || '0'
  return `${sign === '' || sign === '+' ? '' : '-'}${digits}${fraction === undefined ? '' : `.${fraction}`}${exponent}`
}

/** The decimal mark that the text proves; `ambiguous` for `1,234` and `1.234`, and `undefined` if it has none or is no number. */
export function decimalMarkOf(text: string): DecimalMark | 'ambiguous' | undefined {
  const [byPoint, byComma] = DECIMAL_MARKS.map((mark) => plainNumber(text, mark))
  if (byPoint === byComma) return undefined
  if (byPoint !== undefined && byComma !== undefined) return 'ambiguous'
  return byPoint === undefined ? ',' : '.'
}

export function ambiguityOf(text: string): string {
  const readings = DECIMAL_MARKS.map((mark) => plainNumber(text, mark)).join(' or ')
  return `${JSON.stringify(text)} could be ${readings}: say which mark is the decimal one with --decimal . or --decimal ,`
}
