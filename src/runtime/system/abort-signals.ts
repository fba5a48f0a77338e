/**
 * Listening to abort signals: one listener on each signal, however many calls share it.
 *
 * A program may hand one signal to thousands of calls. A listener for each of them would look like a leak to Node, which
 * warns of it, and adding one to an `EventTarget` takes longer the more there are.
 */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { surface } from './uncaught-errors.ts'

type Callback = () => void

interface Listening {
  readonly callbacks: Set<Callback>
  readonly listener: () => void
}

const listening = new WeakMap<AbortSignal, Listening>()

/**
 * Calls back once when the signal is aborted, in the order in which this was called. Gives the function that ends it,
 * which may be called at any time. The caller looks at `aborted` first: a signal that is aborted already tells nobody.
 */
export function onAbort(signal: AbortSignal, callback: Callback): () => void {
  const known = listening.get(signal) ?? listen(signal)
  // A function of its own, so that the same one may be handed in twice.
  const own = (): void => callback()
  known.callbacks.add(own)
  return () => {
    if (!known.callbacks.delete(own) || known.callbacks.size > 0) return
    signal.removeEventListener('abort', known.listener)
    listening.delete(signal)
  }
}

function listen(signal: AbortSignal): Listening {
  const callbacks = new Set<Callback>()
  const listener = (): void => {
    listening.delete(signal)
    const all = [...callbacks]
    callbacks.clear()
    for (const callback of all) {
      try {
        callback()
      } catch (error) {
        surface(error)
      }
    }
  }
  const known = { callbacks, listener }
  signal.addEventListener('abort', listener, { once: true })
  listening.set(signal, known)
  return known
}

/** Throws `QUORATE_INVALID_OPTION` for what is no signal. Signals of other makes will do. */
export function checkSignal(signal: unknown): AbortSignal | undefined {
  if (signal === undefined || signal instanceof AbortSignal || isLikeOne(signal))
    return signal as AbortSignal | undefined
  throw invalid(`signal is ${shown(signal)}: give the signal of an AbortController`)
}

function isLikeOne(signal: unknown): boolean {
  if (typeof signal !== 'object' || signal === null) return false
  const { aborted, addEventListener, removeEventListener } = signal as Partial<AbortSignal>
  return (
    typeof aborted === 'boolean' && typeof addEventListener === 'function' && typeof removeEventListener === 'function'
  )
}
