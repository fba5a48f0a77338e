/** The status of the cluster as tables: reachability, failure margins, latencies, counters and leaders. */
import { byId, bytesText, el, msText, show, table } from './dom.js'
import { looksOf, troubleOf } from './reach.js'

/**
 * @import { ClusterState, ReplicaView } from '../cluster-view.ts'
 * @import { Report } from '../../routes/report.ts'
 * @typedef {{ id: string, report: Report }} Reporting
 */

/** Reports that are older than this are not shown. */
const OLD_MS = 3_000

/** @param {ClusterState} state */
export function showNumbers({ replicas }) {
  const reporting = replicas.flatMap(({ id, report, state }) => (report && state === 'running' ? [{ id, report }] : []))
  const model = [
    replicas.map(({ id, state }) => [id, state]),
    reporting.map(({ report }) => [seen(report), diskCells(report), report.sizes, report.move]),
  ]
  show(byId('numbers'), model, () => [
    sightTable(replicas),
    diskTable(reporting),
    sizeTable(reporting),
    ...(reporting.some(({ report }) => report.move) ? [moveTable(reporting)] : []),
    marginTable(reporting),
    callTable(reporting),
    countTable(reporting),
    groupTable(reporting),
  ])
}

/**
 * The summary at the top of the page.
 * @param {ClusterState} state
 */
export function showHealth({ replicas, play }) {
  const pill = byId('health')
  const all = looksOf(replicas).length
  const up = replicas.filter(({ state }) => state === 'running').length
  const reports = replicas.flatMap(({ report, state }) => (report && state === 'running' ? [report] : []))
  const links = cutLinks(reports)
  const trouble = replicas.flatMap((replica) => troubleOf(replica)?.sentence ?? [])
  // The explorer's picture shows the rest.
  const meaning = play === undefined ? ` ${cutWords(reports)}` : ''
  const [tone, words] =
    up < replicas.length
      ? ['warn', `${up} of ${replicas.length} replicas are running.`]
      : links > 0
        ? ['bad', `${links === 1 ? 'One link is' : `${links} links are`} cut.${meaning}`]
        : trouble.length > 0
          ? ['warn', trouble.join(' ')]
          : ['good', `All ${all} replicas can reach each other.`]
  pill.className = `pill ${tone}`
  if (pill.textContent !== words) pill.textContent = words
}

/**
 * The number of links that are cut, in one direction or in both.
 * @param {readonly Report[]} reports
 */
function cutLinks(reports) {
  const pairs = reports.flatMap(({ id, broken }) => broken.map(({ replica }) => [id, replica].toSorted().join(' ')))
  return new Set(pairs).size
}

/**
 * Describes the effect of cut links for the replicas.
 * @param {readonly Report[]} reports
 */
function cutWords(reports) {
  const alone = reports.filter(({ replicas }) => {
    const states = Object.values(replicas).map(({ state }) => state)
    return 2 * states.filter((state) => state === 'reachable' || state === 'late').length <= states.length
  })
  if (alone.length > 0) return `${alone.map(({ id }) => id).join(' and ')} cannot reach a majority.`
  const limited = reports.filter(({ keyspaces }) =>
    keyspaces.some(({ margins }) => (margins?.read ?? 0) < 0 || (margins?.write ?? 0) < 0),
  )
  if (limited.length > 0) return `${limited.map(({ id }) => id).join(' and ')} cannot read or write some keys.`
  return 'Every replica still reaches a majority.'
}

/**
 * The parts of a report that are shown, rounded so that the tables are not redrawn all the time.
 * @param {Report} report
 */
function seen({ replicas, keyspaces, calls, groups, hintBytes, events, clockStepMs, equalAgoMs }) {
  const rounded = Object.entries(replicas).map(([id, { state, reason, latencyMs }]) => [
    id,
    state,
    reason,
    Math.round(latencyMs * 10),
  ])
  const leads = groups.map(({ group, leader, leaseLeftMs }) => [group, leader, Math.ceil(leaseLeftMs / 500)])
  return [
    rounded,
    keyspaces,
    calls,
    leads,
    hintBytes,
    events.at(-1)?.number,
    Math.round(clockStepMs),
    agoText(Object.values(equalAgoMs)),
  ]
}

/** @param {readonly ReplicaView[]} replicas */
function sightTable(replicas) {
  const ids = [...new Set(replicas.flatMap(({ id, report }) => [id, ...Object.keys(report?.replicas ?? {})]))]
  const rows = replicas.map(({ id, report, reportAgeMs, state }) => {
    const isOld = reportAgeMs > OLD_MS || state !== 'running'
    return [
      id,
      ...ids.map((other) => {
        const sight = report?.replicas[other]
        if (other === id) return el('td', { class: 'self' }, '·')
        if (sight === undefined || isOld) return el('td', { class: 'none' }, '?')
        const tone = sight.state === 'reachable' ? 'good' : sight.state === 'late' ? 'warn' : 'bad'
        const said = sight.state === 'reachable' ? msText(sight.latencyMs) : sight.state
        return el('td', { class: tone, ...(sight.reason && { title: sight.reason }) }, said)
      }),
    ]
  })
  return table('Round trips, from row to column', ['', ...ids], rows)
}

/**
 * How full the disk is, the space that is left, and the times of its flushes.
 * @param {Report} report
 */
function diskCells({ disk }) {
  if (disk === undefined) return ['–', '–', '–', '–']
  const { freeBytes, sizeBytes, flushP50Ms, flushP99Ms } = disk
  return [
    freeBytes === undefined || !sizeBytes ? '–' : `${Math.floor(100 * (1 - freeBytes / sizeBytes))} %`,
    freeBytes === undefined ? '–' : bytesText(freeBytes),
    ...[flushP50Ms, flushP99Ms].map((ms) => (disk.isStalled ? 'stalled' : ms === undefined ? '–' : msText(ms))),
  ]
}

/** @param {Reporting[]} reporting */
function diskTable(reporting) {
  const rows = reporting.map(({ id, report }) => {
    if (report.disk === undefined) return [id, el('td', { colspan: 4, class: 'none' }, 'no disk')]
    return [id, ...diskCells(report).map((cell) => (cell === 'stalled' ? el('td', { class: 'bad' }, cell) : cell))]
  })
  return table('Disks', ['', 'full', 'free', 'flush p50', 'flush p99'], rows)
}

/** @param {Reporting[]} reporting */
function sizeTable(reporting) {
  const rows = reporting.flatMap(({ id, report }) =>
    (report.sizes ?? []).map(({ keyspace, keys, tombstones, bytes }) => {
      return [keyspace, id, String(keys), String(tombstones), bytesText(bytes)]
    }),
  )
  return table(
    'Stored keys, at the last count',
    ['', 'on', 'keys', 'tombstones', 'bytes'],
    rows.toSorted(([a = ''], [b = '']) => a.localeCompare(b)),
  )
}

/** @param {Reporting[]} reporting */
function moveTable(reporting) {
  const moves = reporting.flatMap(({ id, report: { move } }) => (move ? [{ id, ...move }] : []))
  const { step = '', joining = [], leaving = [], copies = [] } = moves[0] ?? {}
  const lines = [
    ['joining', joining.join(', ')],
    ['leaving', leaving.join(', ')],
    ...copies.map(({ keyspace, from, to }) => [`n of ${keyspace}`, `from ${from} to ${to}`]),
    ['step', step],
    ['waiting', moves.find(({ waitsFor }) => waitsFor)?.waitsFor ?? ''],
    ...moves.map(({ id, copied }) => [`copied by ${id}`, copied === undefined ? '' : `${Math.floor(100 * copied)} %`]),
  ]
  return table(
    'Move',
    ['part', 'state'],
    lines.filter(([, words]) => words !== ''),
  )
}

/** @param {Reporting[]} reporting */
function marginTable(reporting) {
  /** @type {Map<string, Map<string, number>>} */
  const margins = new Map()
  for (const { id, report } of reporting) {
    for (const { definition, margins: known } of report.keyspaces) {
      for (const [level, margin] of Object.entries(known ?? {})) {
        const name = `${definition.name} ${level}`
        margins.set(name, (margins.get(name) ?? new Map()).set(id, margin))
      }
    }
  }
  const ids = reporting.map(({ id }) => id)
  const rows = [...margins].map(([name, by]) => [name, ...ids.map((id) => marginCell(by.get(id)))])
  return table('Further failures without loss of availability, as seen by', ['', ...ids], rows)
}

/** @param {number | undefined} margin */
function marginCell(margin) {
  if (margin === undefined) return el('td', { class: 'none' }, '')
  if (margin < 0) return el('td', { class: 'bad', title: 'unavailable for some keys' }, 'down')
  return el('td', { class: margin === 0 ? 'warn' : 'good' }, String(margin))
}

/** @param {Reporting[]} reporting */
function callTable(reporting) {
  const rows = reporting.flatMap(({ id, report }) =>
    report.calls.map(({ keyspace, operation, level, count, p50Ms, p99Ms }) => {
      return [`${keyspace} ${operation}`, level, id, String(count), msText(p50Ms), msText(p99Ms)]
    }),
  )
  return table(
    'Latency of calls, by level',
    ['', 'level', 'through', 'calls', 'p50', 'p99'],
    rows.toSorted(([a = ''], [b = '']) => a.localeCompare(b)),
  )
}

/** @param {Reporting[]} reporting */
function countTable(reporting) {
  const sum = (/** @type {Readonly<Record<string, number>>} */ counts) =>
    Object.values(counts).reduce((all, each) => all + each, 0)
  /** @type {[string, (report: Report) => string][]} */
  const lines = [
    ['hints stored', ({ hintBytes }) => bytesText(sum(hintBytes))],
    ['hints delivered', ({ handedOver }) => String(handedOver)],
    ['reads that repaired', ({ repairs }) => String(sum(repairs))],
    ['reads with siblings', ({ siblings }) => String(sum(siblings))],
    ['records from anti-entropy', ({ exchanged }) => String(exchanged)],
    ['in sync with all others', ({ equalAgoMs }) => agoText(Object.values(equalAgoMs))],
    ['failed calls', ({ failed }) => String(sum(failed))],
    ['fenced', ({ fenced }) => String(fenced)],
    ['majority lost', ({ quorumLosses }) => String(quorumLosses)],
    ['wall clock adjusted by', ({ clockStepMs }) => msText(Math.abs(Math.round(clockStepMs)))],
  ]
  const rows = lines.map(([name, of]) => [name, ...reporting.map(({ report }) => of(report))])
  return table('Since the start', ['', ...reporting.map(({ id }) => id)], rows)
}

/** @param {number[]} ms */
function agoText(ms) {
  return ms.length === 0 ? '–' : `${Math.round(Math.max(...ms) / 1_000)} s ago`
}

/** @param {Reporting[]} reporting */
function groupTable(reporting) {
  /** @type {Map<string, { holder: string, generation: number, leftMs: number }>} */
  const groups = new Map()
  for (const { report } of reporting) {
    for (const { group, leader, isHere, leaseLeftMs } of report.groups) {
      if (leader === undefined) continue
      const known = groups.get(group)
      const isNewer =
        known === undefined ||
        leader.generation > known.generation ||
        (isHere && leader.generation === known.generation)
      if (isNewer) groups.set(group, { holder: leader.id, generation: leader.generation, leftMs: leaseLeftMs })
    }
  }
  const rows = [...groups].map(([group, { holder, generation, leftMs }]) => {
    return [group, holder, String(generation), leftMs > 0 ? msText(Math.ceil(leftMs / 500) * 500) : '–']
  })
  return table('Groups and leaders', ['', 'leader', 'generation', 'lease left'], rows)
}
