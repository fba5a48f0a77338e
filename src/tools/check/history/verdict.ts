/** A checker's verdict: the violations, their lines, and how much was checked. */

/** One violated guarantee. */
export interface Violation {
  /** The violated rule. Each checker documents its rules. */
  readonly rule: string
  readonly key: string
  /** A sentence with the values and lines involved. */
  readonly message: string
  /** The history's lines involved, counted from 1. */
  readonly lines: readonly number[]
}

export interface Verdict {
  /** No violation was found. Worth nothing when `checked` is 0. */
  readonly ok: boolean
  readonly violations: readonly Violation[]
  /** The number of observations that the rules applied to, so that a vacuous pass is noticed. */
  readonly checked: number
}

/** Collects a checker's results. */
export class CheckerFindings {
  readonly #violations: Violation[] = []
  #checked = 0

  /** Counts checked observations. */
  count(observations: number): void {
    this.#checked += observations
  }

  add({ lines, ...violation }: Violation): void {
    this.#violations.push({ ...violation, lines: [...new Set(lines)].toSorted((a, b) => a - b) })
  }

  verdict(): Verdict {
    return { ok: this.#violations.length === 0, violations: this.#violations, checked: this.#checked }
  }
}
