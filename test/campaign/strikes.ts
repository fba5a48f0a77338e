/**
 * Strikes a replica process of a cluster as a schedule says, and puts everything right again.
 */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import type { Random } from '../../src/core/base/random.ts'
import type { Cluster } from '../real/process/cluster.ts'
import type { Order } from './disturb.ts'
import { inflict, undo, type Fault } from './faults.ts'
import type { Strike } from './schedule.ts'
import { sleep, within } from './time.ts'

/** Loaded into each replica that is to be struck. */
export const CAN_BE_STRUCK: readonly string[] = [
  import.meta.resolve('tsx'),
  path.join(import.meta.dirname, 'disturb.ts'),
].flatMap((module) => ['--import', module])

/** Further from the truth than replicas allow (`driftMsMax`, 10 seconds). */
const CLOCK_MS = 600_000
const DAMAGED_BYTES = 64
/** In blocks of the shell: enough to open, and full after some writes. */
const FILE_BLOCKS = 256
const END_MS = 60_000
/** By then the load has written more than that. */
const FULL_MS = 30_000

/** Returns what the replica said for itself, where that is worth telling. */
export async function strike(one: Strike, cluster: Cluster, random: Random): Promise<string | undefined> {
  const { kind, victim, forMs } = one
  switch (kind) {
    case 'wipe':
      await cluster.kill(victim)
      cluster.wipe(victim)
      await cluster.up(victim)
      return undefined
    case 'restore':
      await restore(victim, forMs, cluster)
      return undefined
    case 'damage':
      await cluster.kill(victim)
      damage(cluster.disk(victim), random)
      return upAfterAll(victim, cluster)
    case 'io':
      return refuseWrites(victim, cluster)
    case 'full':
      return obeying(victim, { isFull: true }, forMs, cluster)
    case 'clock':
      return obeying(victim, { clockMs: random.pick([-CLOCK_MS, CLOCK_MS]) }, forMs, cluster)
    case 'busy':
      return obeying(victim, { busyMs: forMs }, forMs, cluster)
    case 'replace':
    case 'retire':
      await cluster.replica(victim).kill(kind === 'retire' ? 'SIGTERM' : 'SIGKILL')
      await cluster.succeed(victim)
      return undefined
    case 'oust':
      return oust(one, cluster)
    default:
      return process(kind, one, cluster)
  }
}

/** What can be done to a process and its links. */
async function process(kind: Exclude<Fault, 'busy'>, { victim, forMs }: Strike, cluster: Cluster): Promise<undefined> {
  const { proxies, ids } = cluster
  const others = ids.filter((id) => id !== victim)
  const half = others.length >> 1
  const signal = (name: NodeJS.Signals): void => cluster.replica(victim).signal(name)
  const hit = { name: victim, signal, halves: [others.slice(0, half), others.slice(half)] } as const
  inflict(kind, hit, proxies)
  if (kind === 'kill' || kind === 'end') {
    await within(END_MS, `the end of ${victim}`, cluster.replica(victim).ended)
    await cluster.up(victim)
    return
  }
  await sleep(forMs)
  undo(kind, hit, proxies)
}

async function obeying(victim: string, order: Order, forMs: number, cluster: Cluster): Promise<undefined> {
  const give = (what: Order): void => {
    writeFileSync(`${cluster.disk(victim)}.order`, JSON.stringify(what))
    cluster.replica(victim).signal('SIGUSR2')
  }
  give(order)
  await sleep(forMs)
  give({})
}

async function restore(victim: string, forMs: number, cluster: Cluster): Promise<void> {
  const disk = cluster.disk(victim)
  await cluster.kill(victim)
  cpSync(disk, `${disk}.earlier`, { recursive: true })
  await cluster.up(victim)
  await sleep(forMs)
  await cluster.kill(victim)
  rmSync(disk, { recursive: true })
  renameSync(`${disk}.earlier`, disk)
  await cluster.up(victim)
}

/** The earlier process has to end by itself as soon as it reaches the others again. */
async function oust({ victim, forMs }: Strike, cluster: Cluster): Promise<string> {
  cluster.proxies.cut((from, to) => from === victim || to === victim)
  const former = await cluster.succeed(victim)
  await sleep(forMs)
  cluster.proxies.heal()
  const { stderr } = await within(END_MS, `the end of the replaced process of ${victim}`, former.ended)
  if (!stderr.includes('this process was replaced'))
    throw new Error(`the replaced ${victim} ended otherwise: ${stderr}`)
  return 'its earlier process has stopped'
}

/** Alters bytes in the middle of the largest file. */
function damage(disk: string, random: Random): void {
  const files = readdirSync(disk, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.(ldb|log)$/.test(entry.name))
    .map((entry) => path.join(entry.parentPath, entry.name))
  const [largest] = files.toSorted((a, b) => statSync(b).size - statSync(a).size)
  if (largest === undefined) return
  const bytes = readFileSync(largest)
  const from = random.below(Math.max(1, bytes.length - DAMAGED_BYTES))
  for (let at = from; at < Math.min(bytes.length, from + DAMAGED_BYTES); at++) bytes[at] = random.below(256)
  writeFileSync(largest, bytes)
}

/** As an operator does it: where the replica refuses its data, it begins without. */
async function upAfterAll(victim: string, cluster: Cluster): Promise<string | undefined> {
  const replica = cluster.begin(victim)
  const isUp = await replica.ready.then(
    () => true,
    () => false,
  )
  if (isUp) return undefined
  const { stderr } = await replica.ended
  if (!stderr.includes('QUORATE_STORAGE')) throw new Error(`${victim} ended over damaged data: ${stderr}`)
  cluster.wipe(victim)
  await cluster.up(victim)
  return 'it refused its data and began without'
}

async function refuseWrites(victim: string, cluster: Cluster): Promise<string | undefined> {
  await cluster.kill(victim)
  const replica = cluster.begin(victim, ['sh', '-c', `ulimit -f ${FILE_BLOCKS}; exec "$0" "$@"`])
  const ended = await Promise.race([replica.ended, sleep(FULL_MS)])
  const { stderr } = ended ?? (await replica.kill('SIGKILL'))
  if (ended !== undefined && !stderr.includes('QUORATE_STORAGE')) {
    throw new Error(`${victim} ended when its disk refused a write: ${stderr}`)
  }
  const said = await upAfterAll(victim, cluster)
  return [ended === undefined ? 'its disk had room until the end' : 'it stopped', said].filter(Boolean).join('; ')
}
