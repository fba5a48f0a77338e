/**
 * The plan of `quorate start`: names, ports and directories of the replicas, and the checks before they start.
 *
 * The supervisor's HTTP server is on `port`, the replicas' WebSockets on the following ports, and each replica's HTTP server 100
 * above its WebSocket. The number of replicas is stored with the data, because a cluster of another size would place keys
 * differently. A removed replica keeps its number.
 */
import { constants } from 'node:fs'
import { access, readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import path from 'node:path'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { makeDirectory } from '../../runtime/system/make-directory.ts'
import { replaceFile } from '../../runtime/system/replace-file.ts'

export const HOST = '127.0.0.1'
export const REPLICAS_MAX = 26
/** Leaves room for the ports of all replicas. */
export const PORT_MAX: number = 65_535 - 100 - REPLICAS_MAX
const HTTP_ABOVE = 100

export interface PlannedReplica {
  readonly id: string
  readonly port: number
  readonly url: string
  readonly httpPort: number
  readonly dataDir: string
  /** Whether it was added while the cluster ran. */
  readonly joins: boolean
  /** The name of the replica's process, unless it is the first one. */
  readonly process: string | undefined
}

export interface ClusterPlan {
  readonly port: number
  /** `undefined` for the default. */
  readonly clusterId: string | undefined
  /** Whether the HTTP servers of the replicas ask for no credentials. */
  readonly isHttpOpen?: boolean
  readonly dataDir: string
  readonly replicas: readonly PlannedReplica[]
  /** The initial number of replicas. */
  readonly first: number
  /** The ids of replicas that were removed. */
  readonly removed: readonly string[]
  /** The number of replacements of each replica's process, by id. */
  readonly replaced: Replaced
}

type Replaced = Readonly<Record<string, number>>

/** Creates the data directory if necessary, and a plan that matches its content. */
export async function planCluster(options: {
  /** By default as many as the data directory has, or three. */
  readonly replicas: number | undefined
  readonly dataDir: string
  readonly port: number
  readonly clusterId?: string | undefined
}): Promise<ClusterPlan> {
  const { dataDir, port, clusterId } = options
  await prepare(dataDir)
  const kept = await keptReplicas(dataDir)
  if (kept !== undefined && options.replicas !== undefined && options.replicas !== kept.replicas) {
    throw invalid(
      `${dataDir} has the data of ${kept.replicas} replicas, not of ${options.replicas}: leave out --replicas, or choose another --data`,
    )
  }
  const count = kept?.replicas ?? options.replicas ?? 3
  const first = kept?.first ?? count
  const { removed = [], replaced = {} } = kept ?? {}
  const all = Array.from({ length: count }, (_, index) => plannedAt(index, { port, dataDir, replaced }, index >= first))
  const replicas = all.filter(({ id }) => !removed.includes(id))
  return { port, clusterId, dataDir, replicas, first, removed, replaced }
}

/** The next replica to add. */
export function plannedNext(plan: ClusterPlan): PlannedReplica {
  const count = plan.replicas.length + plan.removed.length
  if (count < REPLICAS_MAX) return plannedAt(count, plan, true)
  throw invalid(`there were ${count} replicas, and no more can run here`)
}

/** The plan without a replica. Throws `QUORATE_INVALID_OPTION` for the last one. */
export function planWithout(plan: ClusterPlan, id: string): ClusterPlan {
  const replica = plan.replicas.find((one) => one.id === id)
  if (replica === undefined) throw invalid(`there is no replica ${JSON.stringify(id)}`)
  if (plan.replicas.length === 1) throw invalid(`replica ${id} is the last one: add another one first`)
  return { ...plan, replicas: plan.replicas.filter((one) => one !== replica), removed: [...plan.removed, id] }
}

/** The replicas that processes list as peers: the initial ones, as data of 0.2.0 requires, or all once one of those was removed. */
export function namedIn({ replicas, first }: ClusterPlan): readonly PlannedReplica[] {
  const founders = replicas.filter(({ joins }) => !joins)
  return founders.length === first ? founders : replicas
}

/** The plan in which a replica has a new process, with a new directory. */
export function planReplacing(
  plan: ClusterPlan,
  id: string,
): { readonly plan: ClusterPlan; readonly lost: PlannedReplica; readonly next: PlannedReplica } {
  const lost = plan.replicas.find((one) => one.id === id)
  if (lost === undefined) throw invalid(`there is no replica ${JSON.stringify(id)}`)
  const replaced = { ...plan.replaced, [id]: (plan.replaced[id] ?? 0) + 1 }
  const next = plannedAt(id.charCodeAt(0) - FIRST_ID, { ...plan, replaced }, lost.joins)
  const replicas = plan.replicas.map((one) => (one === lost ? next : one))
  return { plan: { ...plan, replicas, replaced }, lost, next }
}

const FIRST_ID = 97

function plannedAt(
  index: number,
  { port, dataDir, replaced }: Pick<ClusterPlan, 'port' | 'dataDir' | 'replaced'>,
  joins: boolean,
): PlannedReplica {
  const id = String.fromCodePoint(FIRST_ID + index)
  const times = replaced[id] ?? 0
  const process = times === 0 ? undefined : `${id}-${times + 1}`
  const own = port + 1 + index
  const http = own + HTTP_ABOVE
  const directory = path.join(dataDir, process ?? id)
  return { id, port: own, url: `ws://${HOST}:${own}`, httpPort: http, dataDir: directory, joins, process }
}

/** Throws `QUORATE_INVALID_OPTION` for the first port that is in use. */
export async function checkPorts({ port, replicas }: ClusterPlan): Promise<void> {
  await checkPort(port, 'HTTP')
  for (const replica of replicas) await checkPortsOf(replica)
}

export async function checkPortsOf({ id, port, httpPort }: PlannedReplica): Promise<void> {
  await checkPort(port, `replica ${id}`)
  await checkPort(httpPort, `HTTP of replica ${id}`)
}

/** Stores the plan with the data, once the replicas run. */
export async function keepPlan({ dataDir, replicas, first, removed, replaced }: ClusterPlan): Promise<void> {
  const file = path.join(dataDir, FILE)
  // Format 2 keeps earlier releases from starting added and replaced replicas as initial ones.
  const count = replicas.length + removed.length
  const isWhole = first === count && removed.length === 0 && Object.keys(replaced).length === 0
  const kept = { format: isWhole ? 1 : 2, replicas: count, ...(!isWhole && { first, removed, replaced }) }
  await replaceFile(file, `${JSON.stringify(kept)}\n`)
}

const FILE = 'cluster.json'

async function prepare(dataDir: string): Promise<void> {
  try {
    await makeDirectory(path.resolve(dataDir))
    await access(dataDir, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    const denied = code === 'EACCES' || code === 'EPERM' || code === 'EROFS'
    const why = denied ? 'this user is not allowed to write there' : message
    throw storageError(`the data directory ${dataDir} cannot be used: ${why}. Name another one with --data.`, cause)
  }
}

interface Kept {
  readonly replicas: number
  /** The initial number of replicas. */
  readonly first: number
  readonly removed: readonly string[]
  readonly replaced: Replaced
}

async function keptReplicas(dataDir: string): Promise<Kept | undefined> {
  const file = path.join(dataDir, FILE)
  let text: string
  try {
    text = await readFile(file, 'utf8')
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw storageError(
      `${file} cannot be read: ${(cause as Error).message}. Name another directory with --data.`,
      cause,
    )
  }
  const kept = parseKept(text)
  if (kept !== undefined) return kept
  throw storageError(
    `${file} is damaged. Write {"format":1,"replicas":N} into it, where N is the number of replicas whose data is there.`,
    undefined,
  )
}

function parseKept(text: string): Kept | undefined {
  try {
    const kept = JSON.parse(text) as Partial<Record<keyof Kept | 'format', unknown>> | null
    const { format, replicas, first = replicas, removed = [], replaced = {} } = kept ?? {}
    const isCount = (count: unknown): count is number => {
      return Number.isInteger(count) && (count as number) >= 1 && (count as number) <= REPLICAS_MAX
    }
    const isList = Array.isArray(removed) && removed.every((id): id is string => typeof id === 'string')
    const fits = (format === 1 || format === 2) && isCount(replicas) && isCount(first) && first <= replicas
    return fits && isList && isReplaced(replaced) ? { replicas, first, removed, replaced } : undefined
  } catch {
    return undefined
  }
}

function isReplaced(value: unknown): value is Replaced {
  return (
    typeof value === 'object' &&
    value !== null &&
    Object.values(value).every((times) => Number.isSafeInteger(times) && times > 0)
  )
}

function storageError(message: string, cause: unknown): QuorateError {
  return new QuorateError('QUORATE_STORAGE', message, { cause })
}

function checkPort(port: number, what: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const probe = createServer()
    probe.once('error', (cause: NodeJS.ErrnoException) => {
      const inUse = cause.code === 'EADDRINUSE'
      const why = inUse ? 'is in use: stop the process that uses it' : `cannot be opened (${cause.message})`
      const message = `port ${port}, for the ${what}, ${why}, or choose other ports with --port N`
      reject(new QuorateError('QUORATE_INVALID_OPTION', message, { cause }))
    })
    probe.listen({ host: HOST, port, exclusive: true }, () => probe.close(() => resolve()))
  })
}
