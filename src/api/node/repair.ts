/**
 * A repair on demand: an exchange with every other replica that shares records, and how far it is.
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { checkObject, errorFrom, shown } from '../../core/base/shape.ts'
import type { ExchangeSummary } from '../../core/protocol/notice.ts'
import type { AntiEntropy } from '../../core/anti-entropy/anti-entropy.ts'
import type { Engine } from '../../runtime/engine.ts'
import { checkSignal, onAbort } from '../../runtime/system/abort-signals.ts'

/** The exchange that is under way. */
export type RunningExchange = {
  readonly replica: string
  /** How much is done of what differed at the beginning, from 0 to 1. */
  readonly share: number
} & Omit<ExchangeSummary, 'outcome'>

export interface RepairProgress {
  /** What became of the exchanges that are over, by replica. */
  readonly ended: Readonly<Record<string, ExchangeSummary>>
  readonly running: RunningExchange | undefined
  /** Replicas whose turn is to come, the running one among them. */
  readonly waiting: readonly string[]
}

export interface RepairOptions {
  /** Called several times a second with the progress. */
  readonly onProgress?: (progress: RepairProgress) => unknown
  /** Stops waiting. A session that is under way goes on. */
  readonly signal?: AbortSignal
}

/** What became of each exchange, by replica. */
export type RepairResult = Readonly<Record<string, ExchangeSummary>>

export interface RepairParts {
  readonly engine: Engine
  readonly exchange: AntiEntropy
  /** Of the replicas, by index. */
  readonly names: readonly string[]
  readonly isClosed: () => boolean
}

const LOOK_MS = 50

/** What was given, checked and read once. Other fields are passed over. */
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
  const { engine, exchange, isClosed } = parts
  return new Promise((resolve, reject) => {
    if (isClosed()) return reject(closed())
    if (signal?.aborted === true) return reject(aborted(signal))
    const demanded = engine.repair()
    const end = (finish: () => void): void => {
      clearInterval(timer)
      deaf?.()
      finish()
    }
    const giveUp = (why: Error): void => {
      exchange.withdrawRequests()
      end(() => reject(why))
    }
    const deaf = signal && onAbort(signal, () => giveUp(aborted(signal)))
    const look = (): void => {
      if (isClosed()) return end(() => reject(closed()))
      const progress = progressOf(parts, demanded)
      if (progress.waiting.length === 0) end(() => resolve(progress.ended))
      else void tell(progress)
    }
    // What it throws, or a promise of it comes to, ends the repair that it looks on at.
    const tell = async (progress: RepairProgress): Promise<void> => {
      try {
        await onProgress?.(progress)
      } catch (error) {
        giveUp(errorFrom(error))
      }
    }
    const timer = setInterval(look, LOOK_MS)
  })
}

function progressOf(
  { exchange, names }: RepairParts,
  { peers, from }: { readonly peers: readonly number[]; readonly from: number },
): RepairProgress {
  const ended: Record<string, ExchangeSummary> = {}
  const waiting: string[] = []
  for (const peer of peers) {
    const name = names[peer] as string
    const last = exchange.lastSessions.get(peer)
    if (last === undefined || last.sequence < from) waiting.push(name)
    else ended[name] = summaryOf(last)
  }
  return { ended, running: runningOf(exchange, names), waiting }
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
