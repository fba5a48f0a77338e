/**
 * Chooses the async context in which code runs: what an `AsyncLocalStorage` of the application returns there.
 *
 * Node.js gives every timer, socket and promise the context in which it was created, and keeps that context alive with it. So
 * whatever outlives a call, or serves several, starts `inBackground`. A function of the application that is called from there
 * is bound to a `CallContext`. One that is called after an `await` in its own call needs nothing.
 *
 * Virtual time finds the running process by the same means. Neither function changes that process.
 */
import { AsyncResource } from 'node:async_hooks'
import { currentSystem, type System } from './host-system.ts'

const TYPE = 'quorate'
/** The symbol under which a resource keeps its stores. */
const STORES = 'context_frame'

/**
 * Node.js has no call that leaves all contexts. A resource has the one in which this module is loaded, which is a request's
 * after a lazy import, so its stores are removed. A runtime that keeps them elsewhere is left with that context.
 */
function emptyResource(): AsyncResource {
  const resource = new AsyncResource(TYPE)
  for (const symbol of Object.getOwnPropertySymbols(resource)) {
    if (symbol.description === STORES) Reflect.set(resource, symbol, undefined)
  }
  return resource
}

const BACKGROUND = emptyResource()

/** Runs `work` in no context of the application, on this system. */
export function inBackground<Result>(work: () => Result, system: System = currentSystem()): Result {
  return BACKGROUND.runInAsyncScope(() => system.run(work))
}

/** The context of the code that creates it. */
export class CallContext {
  #resource = new AsyncResource(TYPE)

  run<Result>(work: () => Result): Result {
    const system = currentSystem()
    return this.#resource.runInAsyncScope(() => system.run(work))
  }

  /** Lets go of the context. Later work runs in the background. */
  end(): void {
    this.#resource = BACKGROUND
  }
}

/** The function, bound to the present context for as long as the result is kept. */
export function bound<Given extends unknown[], Result>(
  callback: (...given: Given) => Result,
  context: CallContext = new CallContext(),
): (...given: Given) => Result {
  return (...given) => context.run(() => callback(...given))
}
