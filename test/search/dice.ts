/** The randomness from which plans are drawn. */
import { Random } from '../../src/core/base/random.ts'

export class Dice extends Random {
  one<const T>(...choices: readonly T[]): T {
    return this.pick(choices)
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0
  }
}

export const times = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at))
