/**
 * `quorate serve`: one replica in this process, until it is told to stop or its storage fails.
 */
import type { HttpOptions, HttpSide } from '../../http/http-server.ts'
import { QuorateError } from '../../core/base/errors.ts'
import type { CoreOptions } from '../../core/model/options/options.ts'
import type { JoinOptions } from '../../api/discovery/join.ts'
import type { Node, NodeOptions } from '../../api/node/node.ts'
import { ClusterWatch, httpSource } from '../../http/dashboard/cluster-watch.ts'
import { reportOf } from '../../http/routes/report.ts'
import { httpCredentials, openHttpWarning, readClients } from '../connection/client-access.ts'
import { CLUSTER_ID_OPTION } from '../connection/cluster-client.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { FIND_OPTIONS, findOptions } from '../connection/find-options.ts'
import { CERTIFICATE_OPTIONS, LINK_OPTIONS, linkOptions } from '../connection/link-options.ts'
import type { Output } from '../terminal/output.ts'
import { parseAddress, parseListen, parseReplicas, parseWatched } from '../connection/replica-address.ts'
import { tellNotices, tellTroubles } from './notice-lines.ts'
import { ReloadedFiles, type FileUser } from './reloaded-files.ts'
import { StopSignals } from '../terminal/stop-signals.ts'
import { isSupervised, obeySupervisor, tellSupervisor } from './supervision.ts'
import { usedOf, type Secret } from '../../runtime/transport/key-id.ts'

/** The time limit for closing. Acknowledged writes are on disk already. */
const CLOSE_MS = 5_000
/** The time limit for closing after the storage has failed. */
const CLOSE_BROKEN_MS = 500

export const serveCommand: Command = {
  name: 'serve',
  summary: 'Run one replica in this process.',
  positionals: [],
  options: {
    id: { value: 'NAME', help: 'name of this replica; keep it for the life of its data' },
    process: {
      value: 'NAME',
      help: 'name of this process, if it replaces one that will not return; keep it, and give --advertise',
    },
    listen: { value: 'HOST:PORT', help: 'WebSocket address for other replicas and clients' },
    advertise: {
      value: 'URL',
      help: 'where others reach this replica, ws://host:port; they follow it when that changes',
    },
    join: { value: 'URL', multiple: true, help: 'any member of a running cluster, ws://host:port, in place of --peer' },
    joins: { help: 'wait to be added to the running cluster of the replicas that --peer names' },
    peer: { value: 'ID=URL', multiple: true, help: 'another replica, b=ws://host:port, or b@zone=ws://host:port' },
    ...FIND_OPTIONS,
    wait: { help: 'wait instead of failing when that cluster takes no further process, or no address is free' },
    data: { value: 'DIR', help: 'data directory; in memory if left out' },
    'cluster-id': CLUSTER_ID_OPTION,
    ...LINK_OPTIONS,
    ...CERTIFICATE_OPTIONS,
    clients: {
      value: 'FILE',
      help: 'clients with secrets and rights of their own, as JSON; the same for all replicas',
    },
    zone: { value: 'NAME', help: 'zone of this replica; zones are used once every replica has one' },
    http: { value: '[HOST:]PORT', help: 'address of the dashboard, metrics and HTTP API; on 127.0.0.1 by default' },
    'http-auth': {
      help: 'HTTP requests need QUORATE_SECRET as a bearer token or password; /ready and /metrics need none',
    },
    'http-name': {
      value: 'NAME',
      multiple: true,
      help: 'a host name to accept in HTTP requests, such as the one that Prometheus uses',
    },
    watch: {
      value: 'ID=URL',
      multiple: true,
      help: 'another replica to show on the dashboard, b=http://host:port',
    },
    'heartbeat-ms': {
      value: 'N',
      help: 'heartbeat interval; a replica is unreachable after two without a response; 1000 by default',
    },
    'exchange-ms': { value: 'N', help: 'anti-entropy interval; 10000 by default' },
    'horizon-ms': {
      value: 'N',
      help: 'grace period of tombstones, before they are removed everywhere; a day by default',
    },
    'hint-age-ms': { value: 'N', help: 'how long hints are kept for an unreachable replica; 3 hours by default' },
    'timeout-ms': { value: 'N', help: 'how long a call can take; 5000 by default' },
    'others-ms': {
      value: 'N',
      help: 'when told to stop, first wait so long for a spare process to take the keys, or for all others to serve; 0 by default',
    },
    'lease-ms-max': {
      value: 'N',
      help: 'longest lease of leaders and locks, for which a new replica waits until it votes; 60000 by default',
    },
  },
  notes: `Start the replicas of a new cluster with the same ids and zones. A later one needs only --join, and gets keys when
quorate members --set names it. To listen on an address other than loopback, set QUORATE_SECRET to at
least 16 random characters, the same for all replicas and clients. With --clients, each client has a secret and rights:
[{"name":"shop","secret":"…","may":["read flags/*","write carts/*","lead reports"]}]. HTTP requests then need them as well.
Without it and without --http-auth, anybody who reaches the HTTP side can read, write and drop keyspaces.
QUORATE_OTHER_SECRET is accepted as well, while the secret is changed.
Files for --clients and --tls-… are read again when they change, and with SIGHUP.
SIGTERM and Ctrl-C stop the replica: it resigns as leader, delivers its hints, and finishes calls in flight. Acknowledged
writes are on disk before that.
Use the same heartbeat, horizon and longest lease for all replicas; with a horizon of 0, tombstones are never removed.
With --cluster, --discover and --size replicas need no --id and no --peer: they find each other, and a new process takes the
place of one that has gone. Those beyond --size are spare: they serve calls, and one that is stopped hands its keys to them.
They listen on the address that is found and belongs to their machine, unless --listen is given.`,
  examples: [
    'quorate serve --id a --listen 127.0.0.1:7101 --peer b=ws://127.0.0.1:7102 --peer c=ws://127.0.0.1:7103 --data ./a --http 7201',
    'quorate serve --id d --listen 127.0.0.1:7104 --join ws://127.0.0.1:7101 --data ./d',
    'quorate serve --cluster shop --discover shop:7101 --size 3 --wait --http 7201',
  ],
  run: serve,
}

async function serve(input: Input, output: Output): Promise<void> {
  const othersWithinMs = input.number('others-ms', { min: 1, max: 3_600_000 })
  const supervised = isSupervised()
  const reloads = filesIn(input, ['clients', ...CERTIFICATE_FILES]).length > 0
  const signals = new StopSignals(supervised ? ['SIGINT', 'SIGHUP'] : reloads ? ['SIGHUP'] : [])
  if (supervised) {
    process.once('disconnect', () => signals.stop('disconnected'))
    if (!process.connected) signals.stop('disconnected')
  }
  try {
    const observed = (node: Node): void => {
      if (supervised) tellTroubles(node)
      else tellNotices(node, output)
    }
    const stopped = new AbortController()
    void signals.first.then(() => stopped.abort())
    const onWaiting = (reason: string): void => output.tell({ event: 'waiting', reason }, `waiting: ${reason}`)
    const hooks = { onFatal: (error: QuorateError) => signals.stop(error), onWaiting, signal: stopped.signal }
    const replica = await openReplica(input, hooks, observed)
    if (supervised) {
      obeySupervisor(replica.node)
      await tellSupervisor({ kind: 'ready', url: replica.node.url, http: replica.http?.url })
    } else tellReady(replica, input, output)
    const files = reloads ? new ReloadedFiles(usersOf(replica.node, input), output) : undefined
    const reason = await signals.first
    files?.close()
    signals.onHurry = () => process.exit(1)
    const isBroken = reason instanceof Error
    const waits = isBroken || othersWithinMs === undefined ? {} : { othersWithinMs }
    const closed = await closeReplica(replica, isBroken ? CLOSE_BROKEN_MS : CLOSE_MS, waits)
    if (reason instanceof Error) throw reason
    if (!supervised)
      output.tell(
        { event: 'stopped', reason },
        `stopped (${reason})${closed ? '' : ', before everything was finished'}`,
      )
    process.exit(0)
  } catch (error) {
    const isStopped = signals.seen && error instanceof QuorateError && error.code === 'QUORATE_ABORTED'
    if (isStopped) {
      const reason = await signals.first
      output.tell({ event: 'stopped', reason }, `stopped (${String(reason)})`)
      process.exit(0)
    }
    if (!supervised) throw error
    const { code, message } = error instanceof QuorateError ? error : { code: 'failed', message: String(error) }
    await tellSupervisor({ kind: 'failed', code, message })
    process.exit(1)
  }
}

const CERTIFICATE_FILES = ['tls-cert', 'tls-key', 'tls-ca']

/** The files that are given with these options. */
function filesIn(input: Input, options: readonly string[]): readonly string[] {
  return options.flatMap((option) => input.text(option) ?? [])
}

/** What is read again while the replica runs. */
function usersOf(node: Node, input: Input): readonly FileUser[] {
  const [clients] = filesIn(input, ['clients'])
  const certificates = filesIn(input, CERTIFICATE_FILES)
  const users: FileUser[] = []
  if (clients !== undefined)
    users.push({ files: [clients], use: async () => node.setClients(await readClients(clients)) })
  if (certificates.length > 0) {
    users.push({ files: certificates, use: () => node.setSecureContext(linkOptions(input).tls ?? {}) })
  }
  return users
}

interface OpenReplica {
  readonly node: Node
  readonly http: HttpSide | undefined
}

async function openReplica(
  input: Input,
  hooks: Required<Pick<JoinOptions, 'onFatal' | 'onWaiting' | 'signal'>>,
  observed: (node: Node) => void,
): Promise<OpenReplica> {
  const found = findOptions(input, ['id', 'process', 'peer', 'join', 'zone', 'cluster-id'])
  if (found === undefined && input.flag('wait')) throw usage(serveCommand, '--wait is for a replica with --discover')
  const listen = input.text('listen')
  const advertise = input.text('advertise')
  const dataDir = input.text('data')
  const clients = input.text('clients')
  const secret = secretOf(process.env)
  const address = httpOf(input, secret)
  const common = {
    onFatal: hooks.onFatal,
    ...(listen !== undefined && { listen: parseListen(listen, 'listen') }),
    ...spansOf(input),
    ...linkOptions(input),
    ...(advertise !== undefined && { advertise }),
    ...(dataDir !== undefined && { dataDir }),
    ...(secret !== undefined && { secret }),
    ...(clients !== undefined && { clients: await readClients(clients) }),
  }
  const options: NodeOptions | JoinOptions =
    found === undefined
      ? { ...namedOf(input), ...common }
      : { ...found, wait: input.flag('wait'), ...common, onWaiting: hooks.onWaiting, signal: hooks.signal }
  // Loaded here, so that help and mistakes are answered at once.
  const { openNode } = await import('../../api/open.ts')
  const { startHttp } = await import('../../http/http-server.ts')
  const node = await openNode(options)
  observed(node)
  try {
    if (address === undefined) return { node, http: undefined }
    return {
      node,
      http: await startHttp({ store: node, ...address, cluster: watchFrom(node, input, usedOf(address.secret)) }),
    }
  } catch (error) {
    await node.close()
    throw error
  }
}

/** The options of a replica that has an id. */
function namedOf(input: Input): NodeOptions {
  const [name, zone, clusterId] = [input.text('process'), input.text('zone'), input.text('cluster-id')]
  const join = input.texts('join').map((url) => parseAddress(url, '--join'))
  if (join.length > 0) input.refuseBeside('join', ['joins', 'peer'])
  return {
    id: idOf(input),
    peers: parseReplicas(input.texts('peer'), '--peer'),
    ...(name !== undefined && { process: name }),
    ...(join.length > 0 && { join }),
    ...(input.flag('joins') && { joins: true }),
    ...(zone !== undefined && { zone }),
    ...(clusterId !== undefined && { clusterId }),
  }
}

function secretOf({ QUORATE_SECRET: used, QUORATE_OTHER_SECRET: other }: NodeJS.ProcessEnv): Secret | undefined {
  if (other === undefined || other === '') return used
  if (used === undefined) throw usage(serveCommand, 'QUORATE_OTHER_SECRET is set, and QUORATE_SECRET is not')
  return [used, other]
}

function httpOf(input: Input, secret: Secret | undefined): Omit<HttpOptions, 'store'> | undefined {
  const [at, asksSecret] = [input.text('http'), input.flag('http-auth')]
  if (asksSecret && (!secret || at === undefined)) {
    throw usage(serveCommand, '--http-auth needs --http, and the secret of the cluster in QUORATE_SECRET')
  }
  if (at === undefined) return undefined
  return { ...parseListen(at, 'http'), hostNames: input.texts('http-name'), secret: asksSecret ? secret : undefined }
}

/** Where it listens is only found for a replica without an id. */
function idOf(input: Input): string {
  const id = input.text('id')
  if (id === undefined) throw usage(serveCommand, '--id is missing')
  if (input.text('listen') === undefined) throw usage(serveCommand, '--listen is missing')
  return id
}

/** The options of the core that are spans of time; what fits together is for the node to say. */
const SPANS = {
  'heartbeat-ms': 'heartbeatMs',
  'exchange-ms': 'exchangeMs',
  'horizon-ms': 'horizonMs',
  'hint-age-ms': 'hintAgeMsMax',
  'timeout-ms': 'timeoutMs',
  'lease-ms-max': 'leaseMsMax',
} as const
const SPAN_MS_MAX = 31_536_000_000

function spansOf(input: Input): CoreOptions {
  const given = Object.entries(SPANS).map(([name, option]) => {
    return [option, input.number(name, { min: 0, max: SPAN_MS_MAX })] as const
  })
  return Object.fromEntries(given.filter(([, ms]) => ms !== undefined))
}

function tellReady({ node, http }: OpenReplica, input: Input, output: Output): void {
  const { id, url } = node
  const data = input.text('data')
  const where = data === undefined ? 'data in memory only' : `data in ${data}`
  const web = http === undefined ? '' : `, ${http.url}`
  output.tell(
    { event: 'ready', id, url, http: http?.url, data, pid: process.pid },
    `replica ${id} serves ${url}${web} (${where})`,
  )
  if (!node.httpHooks.settings.isHttpOpen) return
  output.tell({ event: 'warning', reason: openHttpWarning(id) }, `warning: ${openHttpWarning(id)}`)
}

/** What the page shows: this replica, and those that are named besides. */
function watchFrom(node: Node, input: Input, secret: string | undefined): ClusterWatch {
  const own = { id: node.id, report: async () => reportOf(node) }
  const others = Object.entries(parseWatched(input.texts('watch'))).map(([id, url]) => {
    return httpSource(id, url, httpCredentials(secret))
  })
  return new ClusterWatch({ sources: [own, ...others] })
}

/** Whether everything closed in time. */
async function closeReplica(
  { node, http }: OpenReplica,
  withinMs: number,
  waits: { readonly othersWithinMs?: number },
): Promise<boolean> {
  const closing = (async (): Promise<true> => {
    await http?.close()
    await node.drain(waits)
    return true
  })()
  const late = new Promise<false>((resolve) => setTimeout(() => resolve(false), withinMs + (waits.othersWithinMs ?? 0)))
  return Promise.race([closing, late])
}
