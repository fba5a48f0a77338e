/**
 * What is measured at the usual size and at ten times it, and how much it grows.
 */
import type { Row } from '../../src/tools/bench/report/section.ts'

export const SCALE_COLUMNS = ['', 'usual size', 'ten times', 'growth'] as const
export const TIMES = 10

export interface Grown {
  readonly name: string
  readonly usual: number
  readonly tenfold: number
  readonly show: (value: number) => string
  /** What else was measured. */
  readonly figures?: Readonly<Record<string, unknown>>
}

export function grownRow({ name, usual, tenfold, show, figures = {} }: Grown): Row {
  const growth = tenfold / usual
  return { name, cells: [show(usual), show(tenfold), growth.toFixed(2)], figures: { usual, tenfold, ...figures } }
}
