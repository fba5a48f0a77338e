/** `quorate status`: the reachability and latency of the replicas, from this process. */
import type { Client } from '../../api/node/client.ts'
import { environment, secretIn } from '../../api/service/environment.ts'
import { fewCopies, fleetWarnings, lackingQuorums, RIVAL_WARNING } from '../../api/status/few-copies.ts'
import { placementWarnings } from '../../api/status/placement-warnings.ts'
import type { ReplicaStatus } from '../../api/status/store-monitor.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import { secretWarning } from '../../runtime/access/short-secret.ts'
import { until } from '../../runtime/system/until.ts'
import { openHttpWarning, CLIENT_NOTES, CLIENT_OPTIONS, withClient } from '../connection/cluster-client.ts'
import type { Command } from '../terminal/command.ts'
import type { Output, Style } from '../terminal/output.ts'
import { inEffect } from '../../core/model/membership/placement.ts'

const STYLES: Readonly<Record<ReplicaStatus['state'], Style>> = {
  reachable: 'green',
  late: 'yellow',
  unreachable: 'red',
  'one-way': 'red',
}

const NO_MAJORITY = 'no majority can be reached from here, so calls at the default levels can fail'
const NO_VOTES =
  'several replicas have lost their votes, so CP calls can fail. If they have started on snapshots, run quorate recover --set-aside merge'

export const statusCommand: Command = {
  name: 'status',
  summary: 'Show which replicas can be reached from this process.',
  positionals: [],
  options: CLIENT_OPTIONS,
  notes: `The command fails if no replica can be reached, and for a minute after the cluster has met another one of its name.
It warns of keyspaces with too few copies for their settings, of missing members, and of data that was set aside.
${CLIENT_NOTES}`,
  examples: ['quorate status', 'quorate status --json'],
  run: (input, output) =>
    withClient(input, async (client) => {
      await measured(client)
      const status = client.status()
      const replicas = Object.entries(status.replicas)
      const urls = Object.fromEntries(replicas.map(([id, { url = '' }]) => [id, url]))
      const up = replicas.filter(([, { state }]) => state === 'reachable').length
      const head = `cluster ${status.clusterId}: ${up} of ${replicas.length} replicas reachable`
      const rows = replicas.map(([id, replica]) => rowOf(id, replica, output))
      const warnings = [
        ...(up >= majorityOf(replicas.length) ? [] : [NO_MAJORITY]),
        ...(replicas.filter(([, { refuses }]) => refuses[0] === 'cp-votes').length > 1 ? [NO_VOTES] : []),
        ...warningsOf(client),
        ...(await Promise.all([copiesWarnings(client), setAsideWarnings(client)])).flat(),
      ]
      const lines = warnings.map((warning) => `${output.style('yellow', 'warning:')} ${warning}`)
      output.print({ ...status, urls, warnings }, [output.style('bold', head), ...rows, ...lines].join('\n'))
      if (warnings.includes(RIVAL_WARNING)) process.exitCode = 1
    }),
}

function warningsOf(client: Client): readonly string[] {
  const open = [...client.settingsOfReplicas].flatMap(([id, { isHttpOpen }]) =>
    isHttpOpen ? [openHttpWarning(id)] : [],
  )
  return [...open, secretWarning(secretIn(environment(), 'QUORATE_SECRET')) ?? []].flat()
}

/** Empty if the keyspaces cannot be listed, for lack of a majority or of the right. */
async function copiesWarnings(client: Client): Promise<readonly string[]> {
  const keyspaces = await client.registeredKeyspaces({ timeoutMs: MEASURE_MS }).catch(() => [])
  const { layout, unreached } = client.memberChanges
  const counted = keyspaces.map((definition) => inEffect(definition, layout))
  const placement = keyspaces.flatMap((definition) => placementWarnings(definition, layout))
  return [
    ...fleetWarnings(layout, unreached, keyspaces),
    ...lackingQuorums(layout, unreached, keyspaces),
    ...fewCopies(counted, layout),
    ...placement,
  ]
}

/** Empty if the members cannot be asked, for lack of the right or of time. */
async function setAsideWarnings(client: Client): Promise<readonly string[]> {
  const { copies } = await client.memberChanges
    .setAside('list', { timeoutMs: MEASURE_MS })
    .catch(() => ({ copies: [] }))
  return copies.flatMap(({ replica, warning }) => (warning === '' ? [] : [`replica ${replica}: ${warning}`]))
}

function rowOf(
  id: string,
  { state, process, latencyMs, url = '', zone, refuses, reason = refusalText(refuses) }: ReplicaStatus,
  output: Output,
): string {
  const latency = latencyMs === 0 ? '' : `${latencyMs.toFixed(1)} ms`
  const name = process === id ? id : `${id} (${process})`
  const cells = [name, output.style(STYLES[state], state.padEnd(11)), latency.padStart(9), url, zone, reason]
  return `  ${cells
    .filter((cell, at) => at < 4 || cell !== '')
    .join('  ')
    .trimEnd()}`
}

function refusalText(duties: ReplicaStatus['refuses']): string {
  return duties.length === 0 ? '' : `refuses ${duties.join(', ')}`
}

const MEASURE_MS = 1_000

/** Waits for a response of each replica, since connecting only waits for a majority. */
export async function measured(client: Client): Promise<void> {
  const isMeasured = (): boolean =>
    Object.values(client.status().replicas).every(({ state, latencyMs }) => state === 'reachable' && latencyMs !== 0)
  await until(isMeasured, { withinMs: MEASURE_MS, everyMs: 5 })
}
