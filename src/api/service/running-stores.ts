/**
 * The stores that `open()` has returned in this process, and closing them on a signal.
 *
 * The list is kept on `globalThis`, because hot reload can also evaluate this package again.
 */
import { syncBuiltinESMExports } from 'node:module'
import { constants } from 'node:os'
import { log, type Logger } from '../../runtime/telemetry/log.ts'
import type { Store } from '../node/store.ts'
import { toStderr } from '../../runtime/system/log-output.ts'
import { performance, setTimeout } from '../../runtime/system/timers.ts'

export interface Running {
  /** The comparable options as text, by name. */
  readonly options: Readonly<Record<string, string>>
  readonly store: Promise<Store>
  readonly isInFleet: boolean
  readonly logger: Logger
  /** Set once the store is closing. Never rejects. */
  closed?: Promise<void>
}

interface Shared {
  /** By data folder, or by the replicas of a client. */
  readonly stores: Map<string, Running>
  /** Removes the signal listeners. Set while they are installed. */
  unlisten?: (() => void) | undefined
  /** When the first signal to stop came. */
  signalledAtMs?: number | undefined
  isStopping?: boolean
  /** True once the process has sent a signal to itself. */
  hasRaised?: boolean
}

const KEY = Symbol.for('quorate.open')
/** A terminal that closes sends SIGHUP, and nodemon SIGUSR2. */
const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2'] as const
/** Ctrl-C reaches a whole process group, and `npm` or `node --watch` pass it on as well. Signals within this time count once. */
export const SAME_SIGNAL_MS = 1_000
/** Within the ten seconds that Docker leaves before SIGKILL. */
const WARN_MS = 5_000
/** A listener gets this long to close the store after a signal has come twice from outside. */
const PASSED_ON_MS = 20_000

type Signal = (typeof SIGNALS)[number]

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
 * Closes the stores before a signal ends the process. An application that listens for the signal itself decides when
 * they close. The listener is prepended, so that it still sees `once` listeners.
 */
export function closeOnSignals(): void {
  const state = shared()
  if (state.unlisten !== undefined) return
  const listeners = SIGNALS.map((signal) => ({ signal, listener: () => onSignal(signal) }))
  for (const { signal, listener } of listeners) process.prependListener(signal, listener)
  state.unlisten = () => {
    state.unlisten = state.signalledAtMs = undefined
    for (const { signal, listener } of listeners) process.off(signal, listener)
  }
}

function onSignal(signal: Signal): void {
  const state = shared()
  const isRepeat = performance.now() - (state.signalledAtMs ?? -Infinity) < SAME_SIGNAL_MS
  const hasOthers = process.listenerCount(signal) > 1 + signalExitListeners()
  // Applications also use these to reload their settings or rotate logs.
  if (hasOthers && (signal === 'SIGHUP' || signal === 'SIGUSR2')) return
  if (isRepeat) {
    if (state.isStopping === true) return
    if (state.hasRaised === true && !hasOthers) void closeAndEnd(signal)
    else setTimeout(() => void closeAndEnd(signal), PASSED_ON_MS).unref()
    return
  }
  if (state.isStopping === true) return end(signal)
  state.signalledAtMs = performance.now()
  if (hasOthers) leaveToOthers(signal)
  else void closeAndEnd(signal)
}

/**
 * Some listeners act only if they are alone, so ours goes. But it stays beside those of `process.once`, since without any
 * listener a signal that is passed on would end the process.
 */
function leaveToOthers(signal: Signal): void {
  const lasting = process.rawListeners(signal).filter((listener) => !('listener' in listener))
  if (lasting.length > 1 + signalExitListeners()) shared().unlisten?.()
  else noteOwnSignals()
  process.once('exit', warnOfOpenStores)
  const warn = (): void => {
    const open = [...shared().stores.values()].find(({ closed }) => closed === undefined)
    const why = `other code listens for ${signal}, such as a framework or a tracing agent`
    log(
      open?.logger,
      'warn',
      `quorate: the store is still open, because ${why}. Call store.close() in a listener of your own`,
    )
  }
  setTimeout(warn, WARN_MS).unref()
}

/**
 * A listener that raises the signal again wants the process to end, and a launcher that passes it on does not. Node.js does not
 * tell the sender of a signal, so `process.kill` is watched for as long as signals count once.
 */
function noteOwnSignals(): void {
  const kill = Reflect.get(process, 'kill')
  const watched: typeof kill = (pid, signal) => {
    if (pid === process.pid && signal !== 0) shared().hasRaised = true
    return kill.call(process, pid, signal)
  }
  const install = (method: typeof kill): void => {
    process.kill = method
    syncBuiltinESMExports()
  }
  install(watched)
  setTimeout(() => process.kill === watched && install(kill), SAME_SIGNAL_MS).unref()
}

async function closeAndEnd(signal: Signal): Promise<void> {
  const state = shared()
  state.isStopping = true
  const opened = await Promise.all([...state.stores.values()].map(({ store }) => store.catch(() => undefined)))
  const closed = await Promise.allSettled(opened.map(async (store) => store?.close()))
  // The store has logged why.
  if (closed.some(({ status }) => status === 'rejected')) process.exit(1)
  end(signal)
}

function end(signal: Signal): void {
  shared().unlisten?.()
  // Windows cannot raise SIGHUP.
  if (process.platform !== 'win32') process.kill(process.pid, signal)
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
  toStderr('quorate: the process ends without leaving its fleet. Await store.close() on shutdown')
}
