/**
 * The target in virtual time: nodes and clients of the library in a virtual world, with the delays of a profile, and no faults
 * but those of the situation.
 */
import { connect, type Client } from '../../../api/node/client.ts'
import { prepareNode } from '../../../api/node/open-node.ts'
import { Random } from '../../../core/base/random.ts'
import { withWorlds, type VirtualWorld } from '../../virtual/world.ts'
import { LabNetwork } from './lab-network.ts'
import { CLIENT_IDS, play, TIMING, type Cell, type Observed, type Target } from './run.ts'
import { membersOf } from './settings.ts'
import { minorityOf } from './situations.ts'
import { Tally, type CellResult } from './tally.ts'

/** The calls of a run whose duration the user has not chosen. */
const CALLS = 1_000
const EXCHANGE_MS = 10_000
/** The time for the last messages, and after a fault also for anti-entropy and hinted handoff. */
const SETTLE_MS = { calm: 3_000, troubled: 12_000 } as const

export interface Runs {
  readonly firstSeed: number
  readonly runs: number
  /** The calls of each run. `CALLS` by default. */
  readonly calls?: number
  /** Receives the record of each run. */
  readonly onRun?: (observed: Observed) => void
}

/** Plays a cell in a new world for each seed. */
export function simulated(cell: Cell, { firstSeed, runs, calls, onRun }: Runs): Promise<CellResult> {
  return withWorlds(async (runWorld) => {
    const tally = new Tally(cell, firstSeed)
    for (let run = 0; run < runs; run++) {
      const seed = firstSeed + run
      const observed = await runWorld(seed, async (world) => play(cell, await openLab(world, cell, calls), seed))
      tally.add(seed, observed)
      onRun?.(observed)
    }
    return tally.result()
  })
}

/** Starts the replicas and the clients. They end with their world. */
export async function openLab(
  world: VirtualWorld,
  cell: Omit<Cell, 'workload'>,
  calls: number = CALLS,
): Promise<Target> {
  const { setting, profile, situation } = cell
  const members = membersOf(setting, profile.zones)
  const zones = setting.zones ?? profile.zones
  const callers = CLIENT_IDS.map((id, at) => ({ id, zone: zones[at % zones.length] as string }))
  const ids = members.map(({ id }) => id)
  const { scheduler } = world
  const network = new LabNetwork({
    scheduler,
    random: new Random(world.seed + 0x9e37).fork(),
    profile,
    replicas: ids,
    zones: new Map([...members, ...callers].map(({ id, zone }) => [id, zone])),
  })
  const sleep = (ms: number): Promise<void> =>
    new Promise((resolve) => scheduler.at(scheduler.nowUs + Math.ceil(1000 * Math.max(0, ms)), resolve))
  const replicas = await startReplicas(world, network, cell)
  const clients: Client[] = []
  for (const caller of callers) {
    clients.push(
      await world
        .machine(caller.id)
        .run(() => connect({ ...caller, ...TIMING, replicas }, undefined, undefined, network)),
    )
  }
  // Heartbeats tell each client how far away the replicas are.
  await sleep(2 * TIMING.heartbeatMs)
  const { durationMs, trouble } = situation
  return {
    clients,
    keyspace: 'bench',
    usualPace: durationMs === undefined ? { calls } : { rate: (1000 * calls) / durationMs },
    settleMs: SETTLE_MS[trouble === 'none' ? 'calm' : 'troubled'],
    sleep,
    faults: {
      slow: () => void (network.slow = ids[0]),
      dead: () => world.machine(ids[0]).crash(),
      partition: () => void (network.cutOff = new Set([...ids.slice(0, minorityOf(ids.length)), CLIENT_IDS[0]])),
      heal: () => void (network.cutOff = new Set()),
    },
  }
}

async function startReplicas(
  world: VirtualWorld,
  network: LabNetwork,
  { setting, profile }: Pick<Cell, 'setting' | 'profile'>,
): Promise<Record<string, { readonly url: string; readonly zone: string }>> {
  const members = membersOf(setting, profile.zones)
  const exchangeMs = setting.exchanges === false ? 0 : EXCHANGE_MS
  const started = []
  for (const { id, zone } of members) {
    const machine = world.machine(id)
    machine.disk.flushMs = profile.flushMs
    machine.disk.isAudited = false
    const others = members.filter((other) => other.id !== id)
    const peers = Object.fromEntries(others.map((other) => [other.id, { url: '', zone: other.zone }]))
    const options = { id, zone, peers, dataDir: 'data', exchangeMs, ...TIMING }
    started.push({ id, zone, node: await machine.run(() => prepareNode(options, undefined, network)) })
  }
  const urls = Object.fromEntries(started.map(({ id, node }) => [id, node.url]))
  for (const { node } of started) node.dialPeers(urls)
  return Object.fromEntries(started.map(({ id, zone, node }) => [id, { url: node.url, zone }]))
}
