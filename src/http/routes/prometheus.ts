/**
 * `GET /metrics`: the metrics of one process in the Prometheus text format, version 0.0.4.
 *
 * Names follow its conventions: base units, and `_total` for counters. docs/alerts.rules.yml has alert rules for them.
 */
import type { GroupHealth, Health } from '../../api/status/health.ts'
import type { StoreStatus } from '../../api/status/store-monitor.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { DUTIES, type Duty } from '../../runtime/links/replica-refusals.ts'
import { STEPS_MS } from '../../runtime/telemetry/call-times.ts'
import { equalAgoMsOf } from './report.ts'

type Labels = Readonly<Record<string, string>>
/** One value without labels, or a value for each set of labels. */
type Values = number | readonly (readonly [Labels, number])[]

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

/** Collects the lines of the response, with one `HELP` and `TYPE` for each metric. */
class Page {
  readonly #lines: string[] = []

  gauge(name: string, help: string, values: Values): void {
    this.#metric(name, 'gauge', help, values)
  }

  counter(name: string, help: string, values: Values): void {
    this.#metric(name, 'counter', help, values)
  }

  #metric(name: string, kind: string, help: string, given: Values): void {
    const values = typeof given === 'number' ? [[{}, given] as const] : given
    if (values.length === 0) return
    this.head(name, kind, help)
    for (const [labels, value] of values) this.value(name, labels, value)
  }

  head(name: string, kind: string, help: string): void {
    this.#lines.push(`# HELP ${name} ${help}`, `# TYPE ${name} ${kind}`)
  }

  value(name: string, labels: Labels, value: number): void {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`)
    const where = pairs.length === 0 ? '' : `{${pairs.join(',')}}`
    this.#lines.push(`${name}${where} ${value}`)
  }

  get text(): string {
    return `${this.#lines.join('\n')}\n`
  }
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}

function by(label: string, counts: Readonly<Record<string, number>>): (readonly [Labels, number])[] {
  return Object.entries(counts).map(([name, count]) => [{ [label]: name }, count])
}

export function metricsText(status: StoreStatus, health: Health): string {
  const page = new Page()
  replicas(page, status, health)
  keyspaces(page, health)
  groups(page, health.groups)
  repairs(page, health)
  calls(page, status, health)
  clocks(page, health)
  return page.text
}

function replicas(page: Page, status: StoreStatus, { ready }: Health): void {
  const { replicas: known, role, ...rest } = status
  const all = Object.entries(known)
  const up = ({ state }: { readonly state: string }): number => (state === 'reachable' || state === 'late' ? 1 : 0)
  const standing = 'standing' in rest ? String(rest.standing) : 'serving'
  page.gauge('quorate_serving', 'Whether this process takes part in reads: 0 while it is recovering.', [
    [{ role }, standing === 'serving' ? 1 : 0],
  ])
  const refused = 'refuses' in rest ? (rest.refuses as readonly Duty[]) : undefined
  page.gauge(
    'quorate_refusing',
    'Whether the replica in this process refuses reads, writes, votes in CP keyspaces, or votes for leaders and locks.',
    refused === undefined ? [] : DUTIES.map((duty) => [{ duty }, refused.includes(duty) ? 1 : 0]),
  )
  page.gauge('quorate_ready', 'Whether this process can serve every keyspace that it knows, as in `GET /ready`.', [
    [{ role }, ready ? 1 : 0],
  ])
  page.gauge(
    'quorate_replica_up',
    'Whether this process can reach a replica.',
    all.map(([replica, seen]) => [{ replica }, up(seen)]),
  )
  page.gauge(
    'quorate_replica_round_trip_seconds',
    'Smoothed round-trip time to a replica; 0 for the one in this process.',
    all.map(([replica, { latencyMs }]) => [{ replica }, latencyMs / 1_000]),
  )
  page.counter(
    'quorate_messages_dropped_total',
    'Messages to a replica that were dropped, because there was no connection or its queue was full.',
    all.map(([replica, { dropped }]) => [{ replica }, dropped]),
  )
  page.gauge(
    'quorate_equal_age_seconds',
    'Time since anti-entropy last made this replica equal to another one: an upper bound for its staleness.',
    Object.entries(equalAgoMsOf(status)).map(([replica, agoMs]) => [{ replica }, agoMs / 1_000]),
  )
}

function keyspaces(page: Page, { keyspaces: all }: Health): void {
  const margins = all.flatMap(({ definition: { name, mode }, margins: known }) =>
    Object.entries(known ?? {}).map(([level, margin]) => [{ keyspace: name, mode, level }, margin] as const),
  )
  page.gauge(
    'quorate_quorum_margin',
    'Number of further replica failures, of any replicas, that leave all keys available; -1 if some keys are unavailable.',
    margins,
  )
}

function groups(page: Page, all: readonly GroupHealth[]): void {
  const led = all.flatMap(({ group, leader }) => (leader === undefined ? [] : [{ group, leader }]))
  page.gauge(
    'quorate_leader_generation',
    'Generation of the last known leader; it rises with each election.',
    led.map(({ group, leader }) => [{ group }, leader.generation]),
  )
  page.gauge(
    'quorate_leader_here',
    'Whether this process leads.',
    all.map(({ group, isHere }) => [{ group }, isHere ? 1 : 0]),
  )
  page.gauge(
    'quorate_lease_left_seconds',
    'How long this process leads if no further renewal succeeds.',
    all.filter(({ isHere }) => isHere).map(({ group, leaseLeftMs }) => [{ group }, leaseLeftMs / 1_000]),
  )
}

function repairs(page: Page, health: Health): void {
  const { hintBytes, handedOver, exchanged, damaged } = health
  page.gauge(
    'quorate_hint_bytes',
    'Hints stored here for a replica that could not be reached.',
    by('replica', hintBytes),
  )
  page.counter('quorate_hints_delivered_total', 'Hints delivered to their replicas.', handedOver)
  page.counter('quorate_read_repairs_total', 'Reads that repaired stale replicas.', by('keyspace', health.repairs))
  page.counter('quorate_sibling_reads_total', 'Reads that found siblings.', by('keyspace', health.siblings))
  page.counter(
    'quorate_exchanges_total',
    'Anti-entropy sessions that found differences or failed.',
    by('outcome', health.exchanges),
  )
  page.counter('quorate_exchanged_records_total', 'Records received by anti-entropy.', exchanged)
  page.counter('quorate_damaged_records_total', 'Damaged records found on the disk, at the start or later.', damaged)
  page.counter('quorate_rival_clusters_total', 'Other clusters of this name that were met.', health.rivals ?? 0)
}

function calls(page: Page, { inFlight }: StoreStatus, { calls: series, failed, ...health }: Health): void {
  page.gauge('quorate_calls_in_flight', 'Calls in flight.', inFlight)
  page.counter('quorate_failed_calls_total', 'Calls that failed.', by('code', failed))
  page.counter('quorate_fenced_total', 'Requests refused because of an old fencing token or generation.', health.fenced)
  page.counter('quorate_leader_changes_total', 'Leader changes seen by this process.', health.leaderChanges)
  page.counter(
    'quorate_quorum_losses_total',
    'Number of times that this process lost contact with a majority of the replicas.',
    health.quorumLosses,
  )
  page.counter(
    'quorate_quorum_regained_total',
    'Number of times that this process reached a majority of the replicas again, the first time included.',
    health.quorumRegained,
  )
  page.counter(
    'quorate_partitions_total',
    'Number of times that this process suspected a partition.',
    health.partitions,
  )
  page.gauge(
    'quorate_broken_links',
    'Links to replicas that seem to be broken: 0 without a partition.',
    health.broken.length,
  )
  if (series.length === 0) return
  const name = 'quorate_call_duration_seconds'
  page.head(name, 'histogram', 'Latency of successful calls, in the coordinator.')
  for (const { keyspace, operation, level, times } of series) {
    const labels = { keyspace, operation, level }
    let count = 0
    for (const [step, more] of times.counts.entries()) {
      count += more
      const bound = STEPS_MS[step]
      page.value(`${name}_bucket`, { ...labels, le: bound === undefined ? '+Inf' : String(bound / 1_000) }, count)
    }
    page.value(`${name}_sum`, labels, times.sumMs / 1_000)
    page.value(`${name}_count`, labels, count)
  }
}

function clocks(page: Page, { clockStepMs }: Health): void {
  page.gauge(
    'quorate_clock_step_seconds',
    'How far the wall clock was adjusted since the process started, compared with the monotonic clock.',
    clockStepMs / 1_000,
  )
  page.gauge('quorate_clock_seconds', 'The wall clock, for comparing replicas.', Date.now() / 1_000)
  page.counter(
    'quorate_steady_clock_seconds_total',
    'The monotonic clock of leases, for comparing its rate.',
    currentSystem().monotonicMs() / 1_000,
  )
}
