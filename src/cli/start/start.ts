/**
 * `quorate start`: a cluster on this machine, a process for each replica, with data on disk, until Ctrl-C.
 */
import { checkPorts, HOST, planCluster, PORT_MAX, REPLICAS_MAX, type ClusterPlan } from './cluster-plan.ts'
import { CLUSTER_ID_SETTING, NO_HTTP_AUTH_SETTING } from '../../api/service/replica-settings.ts'
import { DEFAULT_PORT } from '../connection/cluster-client.ts'
import type { Command, Input } from '../terminal/command.ts'
import { isInClone } from '../terminal/invocation.ts'
import type { Output } from '../terminal/output.ts'
import type { ReplicaEvent, ReplicaProcessStatus } from './replica-process.ts'
import { RunningCluster } from './running-cluster.ts'
import { StopSignals } from '../terminal/stop-signals.ts'
import { environment, secretIn } from '../../api/service/environment.ts'

export const startCommand: Command = {
  name: 'start',
  summary: 'Start a cluster on this machine: one process for each replica, data on disk.',
  positionals: [],
  options: {
    replicas: { value: 'N', help: 'number of replicas; 3 by default, or as many as the data directory has' },
    data: { value: 'DIR', help: 'data directory; ./quorate-data by default' },
    port: { value: 'N', help: `port for HTTP; ${DEFAULT_PORT} by default. The replicas use the ports after it` },
    'cluster-id': CLUSTER_ID_SETTING,
    leader: { help: 'use a leader for the CP keyspace that the web page demonstrates' },
    'no-http-auth': NO_HTTP_AUTH_SETTING,
  },
  notes: `Replica a listens on port + 1 for other replicas and clients and on port + 101 for HTTP, b on port + 2 and port + 102,
and so on. A replica that exits is restarted. Ctrl-C stops all of them and keeps the data; a second Ctrl-C does not wait.
With QUORATE_SECRET, the page asks for that secret as the password of any user.
With --json every event is a line of JSON.`,
  examples: ['quorate start', 'quorate start --replicas 5 --data /tmp/five --port 7300'],
  outlivesReader: true,
  run: start,
}

async function start(input: Input, output: Output): Promise<void> {
  const signals = new StopSignals()
  const plan = await planCluster({
    replicas: input.number('replicas', { min: 1, max: REPLICAS_MAX }),
    dataDir: input.text('data') ?? 'quorate-data',
    port: input.number('port', { min: 1, max: PORT_MAX }) ?? DEFAULT_PORT,
    clusterId: input.text('cluster-id'),
  })
  await checkPorts(plan)
  let began = false
  const isHttpOpen = input.flag('no-http-auth')
  const secret = isHttpOpen ? undefined : secretIn(environment(), 'QUORATE_SECRET')
  const cluster = new RunningCluster({ ...plan, isHttpOpen }, { isLed: input.flag('leader'), secret }, (event) => {
    if (output.json || began) printEvent(event, output, signals)
    else if (event.event === 'ready') output.progress(`replica ${event.replica} serves …`)
  })
  signals.onHurry = () => cluster.kill()
  const begin = async (): Promise<void> => {
    await cluster.start()
    began = true
    if (!signals.seen) printStarted({ ...plan, isGuarded: secret !== undefined }, cluster.processes, output)
  }
  try {
    const starting = `starting ${plan.replicas.length} replicas …`
    // The output of npm start is often read in a log, which shows no progress.
    if (isInClone()) output.remark(starting)
    else output.progress(starting)
    const beginning = begin()
    // After a stop signal, a failed start is not reported.
    beginning.catch(() => {})
    await Promise.race([beginning, signals.first])
    const reason = await signals.first
    output.print({ event: 'stopping', reason }, output.style('dim', `stopping (${String(reason)})`))
  } finally {
    if (!signals.seen) signals.stop(new Error('it could not start'))
    await cluster.stop()
  }
  output.print({ event: 'stopped' }, `stopped; the data stays in ${plan.dataDir}`)
  process.exit()
}

function printEvent(event: ReplicaEvent, output: Output, signals: StopSignals): void {
  if (signals.seen && !output.json && event.event !== 'said') return
  const name = output.style('bold', event.replica)
  switch (event.event) {
    case 'ready':
      return output.print(event, `replica ${name} serves, process ${event.pid}, after ${event.ms} ms`)
    case 'died': {
      const why = output.style('red', `ended (${event.why})`)
      return output.print(event, `replica ${name} ${why}; starting it again in ${event.restartMs} ms`)
    }
    case 'ended':
      return output.print(event, `replica ${name} ended (${event.why})`)
    case 'said':
      return output.print(event, `replica ${name}: ${event.line}`)
    case 'noticed':
      return output.print(event, `replica ${name}: ${event.text}`)
  }
}

function printStarted(
  plan: ClusterPlan & { readonly isGuarded: boolean },
  processes: Readonly<Record<string, ReplicaProcessStatus>>,
  output: Output,
): void {
  const { port, dataDir, replicas } = plan
  const http = `http://${HOST}:${port}`
  const listed = replicas.map(({ id, url }) => ({ id, url, http: processes[id]?.http, pid: processes[id]?.pid }))
  const rows = listed.map(({ id, url, http: own, pid }) => `  ${id}  ${url}  ${own}  process ${pid}`)
  const key = `${http}/map/carts/alice`
  const quorate = isInClone() ? 'npm run -s quorate --' : 'npx quorate'
  const same = port === DEFAULT_PORT ? '' : ` --port ${port}`
  const curl = plan.isGuarded ? 'curl -u ":$QUORATE_SECRET"' : 'curl'
  const text = `
${output.style('green', `${replicas.length} replicas run`)}, with their data in ${dataDir}

${rows.join('\n')}

Open ${output.style('bold', http)} in a browser and press Play: the network breaks, and AP and CP differ.
Its second story shows a stale read, and the quorum that repairs it.

Or try, in another terminal:

  ${curl} -X PUT ${key} -d '["milk","tea"]'
  ${curl} ${key}
  ${quorate} set carts alice '["jam"]'${same}
  ${quorate} get carts alice${same}
  ${quorate} inspect carts alice${same}
  ${quorate} status${same}

${curl} ${http} lists more. Kill a process (kill -9 ${listed[0]?.pid}), and it is restarted.
Ctrl-C stops everything; the data stays.`
  output.print({ event: 'started', http, dataDir, replicas: listed, pid: process.pid }, text)
}
