/**
 * Combines the reports of all replicas into the state of the cluster, periodically while a page is open.
 *
 * A replica that does not report in time keeps its last report, with its age, so that it does not delay the others.
 */
import { redactAddress } from '../../core/base/redact.ts'
import type { ClusterEvent, ClusterMessage, ClusterState, ClusterView, PlayView, ReplicaView } from './cluster-view.ts'
import type { Report } from '../routes/report.ts'
import { inBackground } from '../../runtime/async-context.ts'

export interface ReportSource {
  readonly id: string
  /** Rejects or hangs if the replica cannot report. */
  readonly report: (signal: AbortSignal) => Promise<Report>
}

export interface WatchOptions {
  readonly sources: readonly ReportSource[]
  /** Further details of a replica. */
  readonly more?: (id: string, isSilent: boolean) => Partial<ReplicaView>
  /** Runs at each poll, before the state is sent. */
  readonly onPoll?: (reports: ReadonlyMap<string, Report>, signal: AbortSignal) => Promise<void>
  readonly play?: () => PlayView
  readonly actions?: ClusterView['actions']
}

const EVERY_MS = 400
/** The time limit for a report. */
const REPORT_MS = 1_000
const RECENT_MAX = 200

interface Known {
  report: Report
  atMs: number
}

export class ClusterWatch implements ClusterView {
  readonly actions?: NonNullable<ClusterView['actions']>
  readonly #options: WatchOptions
  readonly #reports = new Map<string, Known>()
  readonly #silent = new Set<string>()
  readonly #listeners = new Set<(message: ClusterMessage) => void>()
  readonly #recent: ClusterMessage[] = []
  #polling: Promise<ClusterState> | undefined
  #timer: NodeJS.Timeout | undefined
  /** Something has changed since the running poll began. */
  #isStale = false

  constructor(options: WatchOptions) {
    this.#options = options
    if (options.actions !== undefined) this.actions = options.actions
  }

  get isWatched(): boolean {
    return this.#listeners.size > 0
  }

  poll(): Promise<ClusterState> {
    this.#polling ??= this.#poll().finally(() => (this.#polling = undefined))
    return this.#polling
  }

  recent(): readonly ClusterMessage[] {
    return this.#recent
  }

  watch(listener: (message: ClusterMessage) => void): () => void {
    this.#listeners.add(listener)
    if (this.#timer === undefined) this.#next(0)
    return () => {
      this.#listeners.delete(listener)
      if (this.isWatched) return
      clearTimeout(this.#timer)
      this.#timer = undefined
    }
  }

  /** Sends a message to all open pages, and keeps it for those that open later. */
  emit(message: Exclude<ClusterMessage, { kind: 'state' }>): void {
    this.#recent.push(message)
    if (this.#recent.length > RECENT_MAX) this.#recent.shift()
    for (const listener of this.#listeners) listener(message)
  }

  /** Sends the state now instead of at the next poll, because something has changed. */
  refresh(): void {
    if (!this.isWatched) return
    if (this.#polling !== undefined) {
      this.#isStale = true
      return
    }
    clearTimeout(this.#timer)
    this.#next(0)
  }

  #next(waitMs: number): void {
    this.#timer = inBackground(() => setTimeout(() => void this.#again(), waitMs))
    this.#timer.unref()
  }

  async #again(): Promise<void> {
    const state = await this.poll()
    if (!this.isWatched) return
    for (const listener of this.#listeners) listener({ kind: 'state', state })
    this.#next(this.#isStale ? 0 : EVERY_MS)
    this.#isStale = false
  }

  async #poll(): Promise<ClusterState> {
    const { sources, onPoll, play } = this.#options
    const signal = AbortSignal.timeout(REPORT_MS)
    await Promise.all(sources.map((source) => this.#ask(source, signal)))
    const reports = new Map([...this.#reports].map(([id, { report }]) => [id, report]))
    await onPoll?.(reports, AbortSignal.timeout(REPORT_MS))
    return {
      at: new Date().toISOString(),
      replicas: sources.map(({ id }) => this.#viewOf(id)),
      play: play?.(),
    }
  }

  async #ask({ id, report: ask }: ReportSource, signal: AbortSignal): Promise<void> {
    try {
      const report = await ask(signal)
      const before = this.#reports.get(id)?.report
      this.#reports.set(id, { report, atMs: performance.now() })
      this.#silent.delete(id)
      this.#emitNewEvents(report, before)
    } catch {
      this.#silent.add(id)
    }
  }

  /** Event numbers restart with the process. */
  #emitNewEvents(report: Report, before: Report | undefined): void {
    const isSameProcess = before !== undefined && report.upMs >= before.upMs
    const seen = isSameProcess ? (before.events.at(-1)?.number ?? 0) : 0
    for (const { number, at, notice } of report.events) {
      if (number <= seen) continue
      this.emit({ kind: 'event', event: { ...notice, at, replica: report.id, about: aboutOf(notice) } })
    }
  }

  #viewOf(id: string): ReplicaView {
    const known = this.#reports.get(id)
    const isSilent = this.#silent.has(id)
    return {
      id,
      state: isSilent ? 'silent' : 'running',
      report: known?.report,
      reportAgeMs: known === undefined ? Infinity : performance.now() - known.atMs,
      ...this.#options.more?.(id, isSilent),
    }
  }
}

/** The replica that a notice is about. The `replica` of the event is the one that reported it. */
function aboutOf(notice: object): ClusterEvent['replica'] {
  return 'replica' in notice ? String(notice.replica) : undefined
}

/** Fetches reports from the HTTP server of a replica. */
export function httpSource(
  id: string,
  url: string,
  headersFor: (url: URL) => Readonly<Record<string, string>> = () => ({}),
): ReportSource {
  return {
    id,
    report: async (signal) => {
      const report = new URL('/report', url)
      const response = await fetch(report, { signal, headers: headersFor(report) })
      if (!response.ok) throw new Error(`${redactAddress(url)} responded with status ${response.status}`)
      return (await response.json()) as Report
    },
  }
}
