/** `quorate status`: the reachability and latency of the replicas, from this process. */
import type { Client } from '../../api/node/client.ts'
import { fewCopies, memberWarnings, lackingQuorums, RIVAL_WARNING } from '../../api/status/few-copies.ts'
import { placementWarnings } from '../../api/status/placement-warnings.ts'
import type { ReplicaStatus } from '../../api/status/store-monitor.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, MEASURE_MS, measured, withClient } from '../connection/cluster-client.ts'
import { openHttpWarning } from '../connection/http-credentials.ts'
import type { Command } from '../terminal/command.ts'
import type { Output, Style } from '../terminal/output.ts'
import { inEffect } from '../../core/model/membership/placement.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { moveLines, moveOf, printSafeToStop, printSlow, type States } from './status-questions.ts'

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
  summary: 'Show which replicas are reachable or slow, how far keys have moved, or whether a replica can stop.',
  positionals: [],
  options: {
    'safe-to-stop': {
      value: 'NAME',
      multiple: true,
      help: 'say whether this replica, pod or host can stop now: exit code 0 if so, and 1 if not',
    },
    slow: { help: 'show the disk and the round trips of each replica, and say which is slow or behind' },
    move: { help: 'show what a change of the members or of n waits for, and how far it is' },
    ...CLIENT_OPTIONS,
  },
  notes: `The command fails if no replica can be reached, and for a minute after the cluster has met another cluster of the same name.
It warns of keyspaces with too few copies for their settings, missing members, stalled disks, and data that was set aside.

NAME is the id of a replica, the name of its process, the host name of its machine or pod, or its address as HOST or HOST:PORT.
A host stands for all its replicas. The named replicas can stop if every keyspace keeps its read and write quorums, enough
voters remain, no keys are moving to or from them, and other replicas have all their writes. To check the last condition, the
replicas compare their records first. If anything is in doubt, the answer is no, and the command prints the reasons.
The answer holds only for this moment, so stop one process at a time.

--safe-to-stop, --slow and --move need the secret of the cluster. A replica that does not answer is shown as unknown.
${CLIENT_NOTES}`,
  examples: [
    'quorate status',
    'quorate status --json',
    'quorate status --safe-to-stop web-2 && kubectl delete pod web-2',
    'quorate status --slow',
    'quorate status --move',
  ],
  run: (input, output) => {
    const [flag, ...more] = (['safe-to-stop', 'slow', 'move'] as const).filter((name) => input.has(name))
    if (flag !== undefined) input.rejectConflicts(flag, more)
    return withClient(input, async (client) => {
      await measured(client)
      if (flag === 'safe-to-stop') return printSafeToStop(client, input.texts(flag), output)
      if (flag === 'slow') return printSlow(client, output)
      return flag === 'move' ? printMove(client, output) : printStatus(client, output)
    })
  },
}

async function printStatus(client: Client, output: Output): Promise<void> {
  const status = client.status()
  const replicas = Object.entries(status.replicas)
  const urls = Object.fromEntries(replicas.map(([id, { url = '' }]) => [id, url]))
  const up = replicas.filter(([, { state }]) => state === 'reachable').length
  const head = `cluster ${status.clusterId}: ${up} of ${replicas.length} replicas reachable`
  const rows = replicas.map(([id, replica]) => rowOf(id, replica, output))
  const [keyspaces, setAside, states] = await Promise.all([
    keyspacesOf(client),
    setAsideWarnings(client),
    statesOf(client),
  ])
  const warnings = [
    ...(up >= majorityOf(replicas.length) ? [] : [NO_MAJORITY]),
    ...(replicas.filter(([, { refuses }]) => refuses[0] === 'cp-votes').length > 1 ? [NO_VOTES] : []),
    ...warningsOf(client),
    ...copiesWarnings(client, keyspaces),
    ...setAside,
    ...stallWarnings(client, states),
  ]
  const move = moveOf(client, states, keyspaces)
  const lines = warnings.map((warning) => `${output.style('yellow', 'warning:')} ${warning}`)
  const text = [output.style('bold', head), ...rows, ...(move === undefined ? [] : moveLines(move)), ...lines]
  output.print({ ...status, move, urls, warnings }, text.join('\n'))
  if (warnings.includes(RIVAL_WARNING)) process.exitCode = 1
}

async function printMove(client: Client, output: Output): Promise<void> {
  client.reports.checkRights('asking how far a move is')
  const [keyspaces, states] = await Promise.all([keyspacesOf(client), client.reports.states()])
  const move = moveOf(client, states, keyspaces)
  output.print({ move: move ?? null }, move === undefined ? 'no move is under way' : moveLines(move).join('\n'))
}

/** Empty if the keyspaces cannot be listed, for lack of a majority or of the right. */
function keyspacesOf(client: Client): Promise<readonly KeyspaceDefinition[]> {
  return client.registeredKeyspaces().catch(() => [])
}

/** Empty for lack of the right. */
async function statesOf({ reports }: Client): Promise<States> {
  try {
    reports.checkRights('the states of the replicas')
  } catch {
    return new Map()
  }
  return reports.states({ timeoutMs: MEASURE_MS })
}

function stallWarnings({ reports }: Client, states: States): readonly string[] {
  return [...states].flatMap(([member, state]) =>
    typeof state === 'object' && state.disk?.isStalled === true
      ? [
          `the disk of ${reports.nameOf(member)} on ${state.host} has stalled, so calls avoid that replica: check its volume`,
        ]
      : [],
  )
}

function warningsOf(client: Client): readonly string[] {
  return [...client.settingsOfReplicas].flatMap(([id, { isHttpOpen }]) => (isHttpOpen ? [openHttpWarning(id)] : []))
}

function copiesWarnings(client: Client, keyspaces: readonly KeyspaceDefinition[]): readonly string[] {
  const { layout, unreached } = client.memberChanges
  const counted = keyspaces.map((definition) => inEffect(definition, layout))
  const placement = keyspaces.flatMap((definition) => placementWarnings(definition, layout))
  return [
    ...memberWarnings(layout, unreached, keyspaces),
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
