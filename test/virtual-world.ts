/** The virtual world in which the tests of this file run. `test/tiers.ts` says which files have one. */
import type { VirtualWorld } from '../src/tools/virtual/world.ts'

let current: VirtualWorld | undefined

export function enter(entered: VirtualWorld): void {
  current = entered
}

export function world(): VirtualWorld {
  if (current === undefined) throw new Error('this file does not run in virtual time: list it in test/tiers.ts')
  return current
}
