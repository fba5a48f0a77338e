/**
 * `GET /metrics`: the metrics of one process in the Prometheus text format, version 0.0.4.
 *
 * Names follow its conventions: base units, and `_total` for counters. docs/alerts.rules.yml has alert rules for them.
 */
import type { GroupHealth, Health } from '../../api/status/health.ts'
import type { StoreStatus } from '../../api/status/store-monitor.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { DUTIES, type Duty } from '../../runtime/links/replica-refusals.ts'
import { STEPS_MS, type Histogram } from '../../runtime/telemetry/call-times.ts'
import { diskOf, equalAgoMsOf } from './report.ts'
import type { ErrorCode } from '../../core/base/errors.ts'

type Labels = Readonly<Record<string, string>>
/** One value without labels, or a value for each set of labels. A metric without a value is left out. */
type Values = number | undefined | readonly (readonly [Labels, number])[]

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

/** Every code has a series from the start. One that appeared with its first failure would show no increase. */
const NO_FAILURES: Readonly<Record<ErrorCode, 0>> = {
  QUORATE_INVALID_OPTION: 0,
  QUORATE_QUORUMS_DISJOINT: 0,
  QUORATE_KEYSPACE_MISMATCH: 0,
  QUORATE_KEYSPACE_DROPPED: 0,
  QUORATE_UNAVAILABLE: 0,
  QUORATE_TIMEOUT: 0,
  QUORATE_NOT_LEADER: 0,
  QUORATE_CONDITION_FAILED: 0,
  QUORATE_PREEMPTED: 0,
  QUORATE_FENCED: 0,
  QUORATE_LIMIT: 0,
  QUORATE_OVERLOADED: 0,
  QUORATE_UNAUTHORIZED: 0,
  QUORATE_FORBIDDEN: 0,
  QUORATE_PROTOCOL: 0,
  QUORATE_STORAGE: 0,
  QUORATE_INVARIANT: 0,
  QUORATE_ABORTED: 0,
  QUORATE_CLOSED: 0,
}

/** Collects the lines of the response, with one `HELP` and `TYPE` for each metric. */
class Page {
  readonly #lines: string[] = []

  gauge(name: string, help: string, values: Values): void {
    this.#metric(name, 'gauge', help, values)
  }

  counter(name: string, help: string, values: Values): void {
    this.#metric(name, 'counter', help, values)
  }

  histogram(name: string, help: string, series: readonly (readonly [Labels, Histogram])[]): void {
    if (series.length === 0) return
    this.head(name, 'histogram', help)
    for (const [labels, times] of series) {
      let count = 0
      for (const [step, more] of times.counts.entries()) {
        count += more
        const bound = STEPS_MS[step]
        this.value(`${name}_bucket`, { ...labels, le: bound === undefined ? '+Inf' : String(bound / 1_000) }, count)
      }
      this.value(`${name}_sum`, labels, times.sumMs / 1_000)
      this.value(`${name}_count`, labels, count)
    }
  }

  #metric(name: string, kind: string, help: string, given: Values): void {
    const values = typeof given === 'number' ? [[{}, given] as const] : (given ?? [])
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
  storage(page, status, health)
  members(page, status, health)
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

function storage(page: Page, status: StoreStatus, { flushes, sizes = [], setAsideCopies }: Health): void {
  const disk = diskOf(status)
  const each = (field: 'keys' | 'tombstones' | 'bytes'): Values =>
    sizes.map((size) => [{ keyspace: size.keyspace }, size[field]])
  page.histogram(
    'quorate_disk_flush_seconds',
    'Duration of the flushes that have ended.',
    flushes ? [[{}, flushes]] : [],
  )
  page.gauge('quorate_disk_stalled', 'Whether a flush has stalled.', disk && Number(disk.isStalled))
  page.gauge('quorate_disk_free_bytes', 'Space that this process can still use on its file system.', disk?.freeBytes)
  page.gauge('quorate_disk_size_bytes', 'Size of the file system with the data.', disk?.sizeBytes)
  page.gauge('quorate_keyspace_keys', 'Keys with a value on this replica, at its last count.', each('keys'))
  page.gauge(
    'quorate_keyspace_tombstones',
    'Deleted and expired keys that this replica still stores.',
    each('tombstones'),
  )
  page.gauge('quorate_keyspace_bytes', 'Bytes of the keys and values on this replica.', each('bytes'))
  page.gauge('quorate_set_aside_copies', 'Copies of data that were set aside and wait for an operator.', setAsideCopies)
}

function members(page: Page, { move, replicas: known }: StoreStatus, { missingCopies }: Health): void {
  page.gauge(
    'quorate_replica_ping_seconds',
    'Round-trip time of the latest pings to a replica, which wait for no disk.',
    Object.entries(known).map(([replica, { pingMs = 0 }]) => [{ replica }, pingMs / 1_000]),
  )
  page.gauge(
    'quorate_missing_copies',
    'Members that cannot be reached, or that the settings ask for in vain.',
    missingCopies,
  )
  page.gauge('quorate_moving', 'Whether the members, or the n of a keyspace, are being changed.', move ? 1 : 0)
  page.gauge('quorate_move_copied_ratio', 'Share of its new keys that this replica has copied.', move?.copied)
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
    'quorate_leader_known',
    'Whether this process knows of a leader whose lease has not ended.',
    all.map(({ group, isLed }) => [{ group }, isLed === true ? 1 : 0]),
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
  const names = health.keyspaces.flatMap(({ definition }) => (definition.mode === 'ap' ? [definition.name] : []))
  page.counter(
    'quorate_lost_updates_total',
    'Results of updates that a map without resolve has passed over for a concurrent version.',
    by('keyspace', { ...Object.fromEntries(names.map((name) => [name, 0])), ...health.lostUpdates }),
  )
  page.counter(
    'quorate_exchanges_total',
    'Anti-entropy sessions that found differences or failed.',
    by('outcome', health.exchanges),
  )
  page.counter('quorate_exchanged_records_total', 'Records received by anti-entropy.', exchanged)
  page.counter('quorate_damaged_records_total', 'Damaged records found on the disk, at the start or later.', damaged)
  page.counter('quorate_rival_clusters_total', 'Other clusters of this name that were met.', health.rivals ?? 0)
  if (health.createdAt !== undefined)
    page.gauge(
      'quorate_cluster_created_seconds',
      'When the cluster of this fleet was created.',
      health.createdAt / 1_000,
    )
}

function calls(page: Page, { inFlight }: StoreStatus, { calls: series, failed, ...health }: Health): void {
  page.gauge('quorate_calls_in_flight', 'Calls in flight.', inFlight)
  page.counter('quorate_failed_calls_total', 'Calls that failed.', by('code', { ...NO_FAILURES, ...failed }))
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
  page.histogram(
    'quorate_call_duration_seconds',
    'Latency of successful calls, in the coordinator.',
    series.map(({ keyspace, operation, level, times }) => [{ keyspace, operation, level }, times]),
  )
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
