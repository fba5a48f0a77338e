/** Repair on demand: an anti-entropy session with every replica that shares records, and its progress. */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { checkObject, errorFrom, shown } from '../../core/base/shape.ts'
import type { ExchangeSummary } from '../../core/protocol/notice.ts'
import type { AntiEntropy } from '../../core/anti-entropy/anti-entropy.ts'
import type { Engine } from '../../runtime/engine.ts'
import { checkSignal, onAbort } from '../../runtime/system/abort-signals.ts'
import { clearInterval, setInterval } from '../../runtime/system/timers.ts'

/** The running anti-entropy session. */
export type RunningExchange = {
  readonly replica: string
  /** The fraction of the initial differences that is resolved, from 0 to 1. */
  readonly share: number
} & Omit<ExchangeSummary, 'outcome'>

export interface RepairProgress {
  /** The results of finished sessions, by replica. */
  readonly ended: Readonly<Record<string, ExchangeSummary>>
  readonly running: RunningExchange | undefined
  /** Replicas whose session has not finished, including the running one. */
  readonly waiting: readonly string[]
}

export interface RepairOptions {
  /** Called several times a second with the progress. */
  readonly onProgress?: ((progress: RepairProgress) => unknown) | undefined
  /** Makes the call stop waiting. An anti-entropy session that is already running continues. */
  readonly signal?: AbortSignal | undefined
}

/** The result of each anti-entropy session, by replica. */
export type RepairResult = Readonly<Record<string, ExchangeSummary>>

export interface RepairParts {
  readonly engine: Engine
  readonly antiEntropy: AntiEntropy
  /** The ids of the replicas, by index. */
  readonly names: readonly string[]
  readonly isClosed: () => boolean
}

const POLL_MS = 50

/** Validates the options, reading each once. Unknown fields are ignored. */
export function repairOptions(options: RepairOptions): RepairOptions {
  checkObject(options, 'the argument with the options of a repair')
  const { onProgress, signal } = options
  if (onProgress !== undefined && typeof onProgress !== 'function') {
    throw invalid(`onProgress is ${shown(onProgress)}: give a function`)
  }
  checkSignal(signal)
  return { ...(onProgress && { onProgress }), ...(signal && { signal }) }
}

export function repair(parts: RepairParts, options: RepairOptions): Promise<RepairResult> {
  const { onProgress, signal } = options
  const { engine, antiEntropy, isClosed } = parts
  return new Promise((resolve, reject) => {
    if (isClosed()) return reject(closed())
    if (signal?.aborted === true) return reject(aborted(signal))
    const demanded = engine.repair()
    const end = (finish: () => void): void => {
      clearInterval(timer)
      stopListening?.()
      finish()
    }
    const giveUp = (why: Error): void => {
      antiEntropy.withdrawRequests()
      end(() => reject(why))
    }
    const stopListening = signal && onAbort(signal, () => giveUp(aborted(signal)))
    const poll = (): void => {
      if (isClosed()) return end(() => reject(closed()))
      const progress = progressOf(parts, demanded)
      if (progress.waiting.length === 0) end(() => resolve(progress.ended))
      else void report(progress)
    }
    // An exception or rejection of the callback ends the repair.
    const report = async (progress: RepairProgress): Promise<void> => {
      try {
        await onProgress?.(progress)
      } catch (error) {
        giveUp(errorFrom(error))
      }
    }
    const timer = setInterval(poll, POLL_MS)
  })
}

function progressOf(
  { antiEntropy, names }: RepairParts,
  { peers, from }: { readonly peers: readonly number[]; readonly from: number },
): RepairProgress {
  const ended: Record<string, ExchangeSummary> = {}
  const waiting: string[] = []
  for (const peer of peers) {
    const name = names[peer] as string
    const last = antiEntropy.lastSessions.get(peer)
    if (last === undefined || last.sequence < from) waiting.push(name)
    else ended[name] = summaryOf(last)
  }
  return { ended, running: runningOf(antiEntropy, names), waiting }
}

export function runningOf({ running }: AntiEntropy, names: readonly string[]): RunningExchange | undefined {
  if (running === undefined) return undefined
  const { peer, share, progress } = running
  const { rounds, sentBytes, receivedBytes, differing, offered, received } = progress
  const bytes = sentBytes + receivedBytes
  return { replica: names[peer] as string, share, rounds, bytes, differing, offered, received }
}

export function summaryOf({ outcome, rounds, bytes, differing, offered, received }: ExchangeSummary): ExchangeSummary {
  return { outcome, rounds, bytes, differing, offered, received }
}

function closed(): QuorateError {
  return new QuorateError(
    'QUORATE_CLOSED',
    'this node was closed before the repair finished; what was transferred stays',
  )
}

function aborted(signal: AbortSignal | undefined): QuorateError {
  return new QuorateError('QUORATE_ABORTED', 'the signal was aborted before the repair finished', {
    cause: signal?.reason,
  })
}
