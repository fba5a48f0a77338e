/** The options and the connection of commands that are clients of a cluster. */
import { isDeepStrictEqual } from 'node:util'
import type { FleetClientOptions } from '../../api/discovery/connect.ts'
import type { Client, ClientOptions } from '../../api/node/client.ts'
import type { Peer } from '../../api/node/first-layout.ts'
import { parseSeeds, type Seeds } from '../../api/service/address-words.ts'
import { environment, secretOf, listIn, variableIn } from '../../api/service/environment.ts'
import {
  CLUSTER_ID_SETTING,
  FIND_SETTINGS,
  findOptions,
  LINK_SETTINGS,
  linkOptions,
  withoutUndefined,
} from '../../api/service/replica-settings.ts'
import { Settings } from '../../api/service/settings.ts'
import { QuorateError } from '../../core/base/errors.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { Input, Option } from '../terminal/command.ts'
import { UsageError } from '../terminal/failure.ts'
import { httpCredentials } from './http-credentials.ts'
import { until } from '../../runtime/system/until.ts'

/** The default port of `quorate start`. */
export const DEFAULT_PORT = 7100

export const CLIENT_OPTIONS: Readonly<Record<string, Option>> = {
  replica: { value: '[ID=]URL', multiple: true, help: 'any member of the cluster, ws://host:port or a=ws://host:port' },
  port: {
    value: 'N',
    help: `port of quorate start on this machine, if no replica is given; ${DEFAULT_PORT} by default`,
  },
  'cluster-id': CLUSTER_ID_SETTING,
  ...FIND_SETTINGS,
  ...LINK_SETTINGS,
  zone: { value: 'NAME', help: 'zone of this client, for levels such as local-quorum; QUORATE_ZONE by default' },
  timeout: { value: 'MS', help: 'time limit for each step of connecting, and for the call; 5000 by default' },
}

export const LEVEL_OPTION: Option = {
  value: 'LEVEL',
  help: 'one, two, three, quorum, all, local-one, local-quorum, each-quorum, a number of replicas, any (for a sloppy put), or an expression such as "2 of (a, b, c)"',
}

export const CLIENT_NOTES = `Name any one member with --replica, or several with QUORATE_REPLICAS=ws://…,ws://…. Without either, the command uses
QUORATE_DISCOVER, or else the cluster that quorate start runs on this machine, or else the store that open() runs in this
project. If the cluster has been given a secret, set QUORATE_SECRET to that secret, or to the client's own secret.`

/** The cluster to connect to. */
interface Target extends Seeds {
  /** Set if `quorate start` or the folder of a store has told it. */
  readonly clusterId?: string | undefined
  /** That in the folder of a lone store. */
  readonly secret?: string | undefined
}

/** The replicas that were named, or those of the cluster that runs on this machine. */
async function targetOf(input: Input): Promise<Target> {
  const named = input.texts('replica')
  if (named.length > 0) {
    input.rejectConflicts('replica', ['port'])
    return parseSeeds(named, '--replica')
  }
  const listed = listIn(environment(), 'QUORATE_REPLICAS')
  if (listed.length === 0) return input.has('port') ? discover(portOf(input)) : onThisMachine()
  if (input.has('port')) throw new UsageError('--port and QUORATE_REPLICAS each name a cluster: leave one of them out.')
  return parseSeeds(listed, 'QUORATE_REPLICAS')
}

/** The cluster of `quorate start` if it runs, and otherwise the store of the project. */
async function onThisMachine(): Promise<Target> {
  try {
    return await discover(DEFAULT_PORT)
  } catch (error) {
    const { projectStore } = await import('./project-store.ts')
    const store = (error as QuorateError).code === 'QUORATE_UNAVAILABLE' ? await projectStore() : undefined
    if (store === undefined) throw error
    return { replicas: {}, urls: [store.url], clusterId: store.cluster, secret: store.secret }
  }
}

/** Whether the command uses discovery. Throws `UsageError` if one of `others` is given as well, since it would have no effect. */
export function usesDiscovery(input: Input, others: readonly string[]): boolean {
  if (input.has('discover')) input.rejectConflicts('discover', others)
  else if (input.has('cluster') || input.has('size')) {
    throw new UsageError('--discover is missing: give the addresses of the replicas.')
  }
  return input.has('discover')
}

/** The discovery options: from the flags, or from the environment if no other setting names the cluster. */
function discoveryOf(input: Input): FleetClientOptions | undefined {
  const env = environment()
  if (usesDiscovery(input, ['replica', 'port', 'cluster-id'])) return findOptions(input) as FleetClientOptions
  if (!input.has('replica') && listIn(env, 'QUORATE_REPLICAS').length > 0 && listIn(env, 'QUORATE_DISCOVER').length > 0)
    process.stderr.write('quorate: warning: QUORATE_DISCOVER is not used: QUORATE_REPLICAS names the cluster\n')
  const isNamed = input.has('replica') || input.has('port') || listIn(env, 'QUORATE_REPLICAS').length > 0
  if (isNamed || listIn(env, 'QUORATE_DISCOVER').length === 0) return undefined
  if (input.has('cluster-id')) throw new UsageError('With QUORATE_DISCOVER, set QUORATE_CLUSTER, not --cluster-id.')
  return findOptions(new Settings(FIND_SETTINGS, { flags: {}, env })) as FleetClientOptions
}

/** Runs with a connected client that has the cluster's size limits, and closes it. */
export async function withClient<T>(input: Input, run: (client: Client) => Promise<T>): Promise<T> {
  const timeout = timeoutOf(input)
  const discovery = discoveryOf(input)
  const target = discovery === undefined ? await targetOf(input) : undefined
  const clusterId =
    input.text('cluster-id') ?? target?.clusterId ?? (target && variableIn(environment(), 'QUORATE_CLUSTER_ID'))
  const secret = secretOf(environment()) ?? target?.secret
  const flags = Object.fromEntries(Object.keys(LINK_SETTINGS).map((name) => [name, input.text(name)]))
  const links = linkOptions(new Settings(LINK_SETTINGS, { flags, env: environment() }))
  const zone = input.text('zone') ?? variableIn(environment(), 'QUORATE_ZONE')
  const options = { ...timeout, ...withoutUndefined({ secret, clusterId, zone }), ...links }
  const connect = async (limits: Partial<ClientOptions>): Promise<Client> => {
    // Imported lazily, so that help and usage errors are fast.
    const library = await import('../../api/open.ts')
    const given = { replicas: target?.replicas ?? {}, ...options, ...limits }
    if (target?.urls.length)
      return (await import('../../api/discovery/bare-addresses.ts')).connectAt(target.urls, given)
    return library.connect(discovery === undefined ? given : { ...discovery, ...options, ...limits })
  }
  let client = await connect({})
  const [{ sizes } = { sizes: undefined }] = client.settingsOfReplicas.values()
  if (sizes !== undefined && !isDeepStrictEqual(sizes, client.sizes)) {
    await client.close()
    const { frameBytesMax, ...limits } = sizes
    const queueBytesMax = Math.max(frameBytesMax, client.sizes.frameBytesMax)
    client = await connect({ ...limits, transport: { frameBytesMax, queueBytesMax } })
  }
  try {
    return await run(client)
  } finally {
    await client.close()
  }
}

export const MEASURE_MS = 1_000

/** Waits for a response of each replica, since connecting only waits for a majority. */
export async function measured(client: Client): Promise<void> {
  const isMeasured = (): boolean =>
    Object.values(client.status().replicas).every(({ state, latencyMs }) => state === 'reachable' && latencyMs !== 0)
  await until(isMeasured, { withinMs: MEASURE_MS, everyMs: 5 })
}

export function timeoutOf(input: Input): { readonly timeoutMs?: number } {
  return withoutUndefined({ timeoutMs: input.number('timeout', { min: 1, max: 3_600_000 }) })
}

export function portOf(input: Input): number {
  return input.number('port', { min: 1, max: 65_535 }) ?? DEFAULT_PORT
}

/** A number of replicas, or a name or an expression that the core checks. */
export function levelOf(input: Input, option = 'level'): { readonly level?: Level } {
  const text = input.text(option)
  return text === undefined ? {} : { level: /^\d+$/.test(text) ? Number(text) : text }
}

const STATUS_MS = 2_000

/** Fetches `/status` from `quorate start`, or from whatever listens on this port. */
export async function statusAt(port: number, advice: string): Promise<Readonly<Record<string, unknown>>> {
  const url = `http://127.0.0.1:${port}/status`
  const unanswered = (): never => {
    throw new QuorateError('QUORATE_UNAVAILABLE', `no cluster answers at ${url}. ${advice}`)
  }
  const response = await fetch(url, { headers: httpCredentials(url), signal: AbortSignal.timeout(STATUS_MS) }).catch(
    unanswered,
  )
  if (response.status === 401)
    throw new QuorateError('QUORATE_UNAUTHORIZED', `the cluster at ${url} needs its secret: set QUORATE_SECRET to it`)
  return ((await response.json().catch(unanswered)) ?? {}) as Readonly<Record<string, unknown>>
}

export function notStart(port: number, advice: string): QuorateError {
  const message = `the server at http://127.0.0.1:${port} is not quorate start. ${advice}`
  return new QuorateError('QUORATE_UNAVAILABLE', message)
}

/** Asks the `quorate start` on this port for the addresses of its replicas. */
async function discover(port: number): Promise<Target> {
  const advice = 'Start a cluster with quorate start, or name a member with --replica ws://host:port'
  const { members, clusterId } = await statusAt(port, advice)
  if (typeof members !== 'object' || members === null) throw notStart(port, advice)
  return { replicas: members as Record<string, Peer>, urls: [], ...(typeof clusterId === 'string' && { clusterId }) }
}
