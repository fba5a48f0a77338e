/** Set-up of the tests for drawn mutants: turns one on, and notes in which tests each would have decided otherwise. */
import { afterEach, inject } from 'vitest'

declare module 'vitest' {
  export interface ProvidedContext {
    /** The name of the drawn mutant that is on, or nothing. */
    readonly mutant: string
  }
  export interface TaskMeta {
    reached?: readonly string[]
  }
}

const on = inject('mutant')
const reached = new Set<string>()

Reflect.set(globalThis, 'mutate', (name: string, usual: unknown, mutated: boolean): unknown => {
  if (on === '' && Boolean(usual) !== mutated) reached.add(name)
  return name === on ? mutated : usual
})

afterEach(({ task }) => {
  task.meta.reached = [...reached]
  reached.clear()
})
