/**
 * The stores that `open()` has returned in this process, and closing them on a signal.
 *
 * The list is kept on `globalThis`, because hot reload can also evaluate this package again.
 */
import { constants } from 'node:os'
import type { Store } from '../node/store.ts'

export interface Running {
  /** The comparable options as text, by name. */
  readonly options: Readonly<Record<string, string>>
  readonly store: Promise<Store>
  readonly isInFleet: boolean
  /** Set once the store is closing. Never rejects. */
  closed?: Promise<void>
}

interface Shared {
  /** By data folder, or by the replicas of a client. */
  readonly stores: Map<string, Running>
  /** Removes the signal listeners. Set while they are installed. */
  unlisten?: (() => void) | undefined
  isStopping?: boolean
}

const KEY = Symbol.for('quorate.open')
const SIGNALS = ['SIGTERM', 'SIGINT'] as const

function shared(): Shared {
  return ((globalThis as { [KEY]?: Shared })[KEY] ??= { stores: new Map() })
}

export function runningAt(key: string): Running | undefined {
  return shared().stores.get(key)
}

export function remember(key: string, running: Running): void {
  shared().stores.set(key, running)
}

export function forget(key: string): void {
  const { stores, unlisten } = shared()
  stores.delete(key)
  if (stores.size === 0) unlisten?.()
}

/**
 * Closes the stores before SIGTERM or SIGINT ends the process. An application that listens for the signal itself decides when
 * they close. The listener is prepended, so that it still sees `once` listeners.
 */
export function closeOnSignals(): void {
  const state = shared()
  if (state.unlisten !== undefined) return
  const listeners = SIGNALS.map((signal) => ({ signal, listener: () => void stopOnSignal(signal) }))
  for (const { signal, listener } of listeners) process.prependListener(signal, listener)
  state.unlisten = () => {
    state.unlisten = undefined
    for (const { signal, listener } of listeners) process.off(signal, listener)
  }
}

async function stopOnSignal(signal: (typeof SIGNALS)[number]): Promise<void> {
  const state = shared()
  if (process.listenerCount(signal) > 1 + signalExitListeners()) {
    state.unlisten?.()
    process.once('exit', warnOfOpenStores)
    return
  }
  // A second signal ends the process at once.
  if (state.isStopping !== true) {
    state.isStopping = true
    const opened = await Promise.all([...state.stores.values()].map(({ store }) => store.catch(() => undefined)))
    const closed = await Promise.allSettled(opened.map(async (store) => store?.close()))
    // The store has logged why.
    if (closed.some(({ status }) => status === 'rejected')) process.exit(1)
  }
  state.unlisten?.()
  process.kill(process.pid, signal)
  // PID 1 of a container is not ended by the signal.
  process.exit(128 + constants.signals[signal])
}

/**
 * Counts the listeners of the package signal-exit (versions 3 and 4), which many tools load. They act only if they are the only
 * ones.
 */
function signalExitListeners(): number {
  const emitters: readonly unknown[] = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ]
  return emitters.reduce<number>((sum, emitter) => sum + ((emitter as { count?: number } | undefined)?.count ?? 0), 0)
}

function warnOfOpenStores(): void {
  if (![...shared().stores.values()].some(({ isInFleet }) => isInFleet)) return
  process.stderr.write('quorate: the process ends without leaving its fleet. Await store.close() on shutdown\n')
}
