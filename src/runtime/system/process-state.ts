/** State that a module keeps for the calling code: once for a real thread, and once for each process of a virtual world. */

const REAL = {}

let virtualProcess: (() => object | undefined) | undefined

/** Returns a function that gives the state, and creates it at first use. */
export function processState<State>(create: () => State): () => State {
  const states = new WeakMap<object, State>()
  return () => {
    const owner = virtualProcess?.() ?? REAL
    const state = states.get(owner) ?? create()
    states.set(owner, state)
    return state
  }
}

/** `current` tells which virtual process is running. It is `undefined` when the world ends. */
export function supplyProcesses(current: typeof virtualProcess): void {
  virtualProcess = current
}
