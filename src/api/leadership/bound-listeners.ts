/** Makes the listeners of an event emitter run in the async context in which each was added. */
import { EventEmitter } from 'node:events'
import { bound } from '../../runtime/async-context.ts'

type Listener = (...given: unknown[]) => void

const ADDERS = {
  on: { adds: 'on', isOnce: false },
  addListener: { adds: 'on', isOnce: false },
  once: { adds: 'on', isOnce: true },
  prependListener: { adds: 'prependListener', isOnce: false },
  prependOnceListener: { adds: 'prependListener', isOnce: true },
} as const

/** Overrides the methods that add a listener, in the prototype of a subclass. */
export function bindListeners(prototype: object): void {
  for (const [name, { adds, isOnce }] of Object.entries(ADDERS)) {
    function value(this: EventEmitter, event: string | symbol, listener: Listener): unknown {
      const add = (one: Listener): unknown => EventEmitter.prototype[adds].call(this, event, one)
      // Node.js throws its own error.
      if (typeof listener !== 'function') return add(listener)
      const own = bound((...given: unknown[]) => {
        if (isOnce) this.off(event, own)
        return listener.apply(this, given)
      })
      // `off` and `listeners` know a wrapper by this field.
      return add(Object.assign(own, { listener }))
    }
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true })
  }
}
