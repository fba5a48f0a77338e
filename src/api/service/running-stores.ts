/**
 * The stores that `open()` has given to this process, and their end when it is told to stop.
 *
 * The list hangs on `globalThis`, because hot reload can evaluate this package again as well.
 */
import { constants } from 'node:os'
import type { Store } from '../node/store.ts'

export interface Running {
  /** The options that can be compared, as text by name. */
  readonly options: Readonly<Record<string, string>>
  readonly store: Promise<Store>
  /** Once it closes. Never rejects. */
  closed?: Promise<void>
}

interface Shared {
  /** By data folder, or by the replicas of a client. */
  readonly stores: Map<string, Running>
  /** Removes the listeners for signals, while there are any. */
  unlisten?: (() => void) | undefined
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
 * Closes the stores before SIGTERM or SIGINT ends the process. A program that listens for the signal itself decides when they close.
 *
 * The listener runs first, and is gone when others count the listeners, as the package signal-exit does.
 */
export function closeOnSignals(): void {
  const state = shared()
  if (state.unlisten !== undefined) return
  const listeners = SIGNALS.map((signal) => ({ signal, listener: () => void stopBy(signal) }))
  for (const { signal, listener } of listeners) process.prependOnceListener(signal, listener)
  state.unlisten = () => {
    state.unlisten = undefined
    for (const { signal, listener } of listeners) process.off(signal, listener)
  }
}

async function stopBy(signal: (typeof SIGNALS)[number]): Promise<void> {
  if (process.listenerCount(signal) > 0) return
  const { stores, unlisten } = shared()
  unlisten?.()
  await Promise.allSettled([...stores.values()].map(async ({ store }) => (await store).close()))
  process.kill(process.pid, signal)
  // The first process of a container does not end by a signal.
  process.exit(128 + constants.signals[signal])
}
