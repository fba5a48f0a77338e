/**
 * Regions in virtual time: the whole library, with a round trip for each pair of regions and a bandwidth that their connections share.
 * A machine is named after its region, such as `eu1` or `us-app`. Links are encrypted, as between real machines.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, openNode, type Client, type Node, type NodeOptions } from '../../src/index.ts'
import type { Direction } from '../../src/tools/virtual/network.ts'
import { Wire } from '../../src/tools/virtual/wire.ts'
import { runVirtual, type VirtualWorld } from '../../src/tools/virtual/world.ts'

export const THREE_REGIONS = ['eu1', 'us1', 'as1'] as const
export const TWO_BY_THREE = ['eu1', 'eu2', 'eu3', 'us1', 'us2', 'us3'] as const
export const SECRET = 'the-secret-of-the-regions'

/** By the two regions in alphabetical order, such as `eu-us`. Within a region a round trip takes 2 ms. */
export type RoundTrips = Readonly<Record<string, number>>

const ROUND_TRIPS_MS: RoundTrips = { 'eu-us': 70, 'as-us': 150, 'as-eu': 300 }
const BYTES_PER_MS_OF_MBIT = 125
const FIRST_PORT = 7_101
/** The time in which all links come up and are measured. */
const SETTLE_MS = 6_000

export interface Timed {
  readonly beganAtMs: number
  readonly tookMs: number
  /** The message of its error, if the call has failed. */
  readonly failure: string | undefined
}

export function regionOf(machine: string): string {
  return machine.slice(0, 2)
}

export function crosses({ from, to }: Direction): boolean {
  return regionOf(from) !== regionOf(to)
}

export class Regions {
  readonly world: VirtualWorld
  readonly #wires = new Map<string, Wire>()
  readonly #machines: string[] = []

  constructor(world: VirtualWorld, roundTrips: RoundTrips) {
    this.world = world
    world.network.isTraced = false
    for (const [pair, ms] of Object.entries({ ...ROUND_TRIPS_MS, ...roundTrips })) {
      for (const way of [pair, pair.split('-').toReversed().join('-')])
        this.#wires.set(way, new Wire(world.scheduler, { delayMs: ms / 2 - 1 }))
    }
    world.network.wireOf = ({ from, to }) => this.#wires.get(`${regionOf(from)}-${regionOf(to)}`)
  }

  get nowMs(): number {
    return this.world.elapsedMs
  }

  /** The bytes that were sent from one region to another. */
  get crossedBytes(): number {
    return [...this.#wires.values()].reduce((sum, { sentBytes }) => sum + sentBytes, 0)
  }

  /** Sets the bandwidth of each direction between two regions. It is unlimited at first. */
  limit(mbit: number): void {
    for (const wire of this.#wires.values()) wire.bytesPerMs = mbit * BYTES_PER_MS_OF_MBIT
  }

  urlOf(machine: string): string {
    return `ws://127.0.0.1:${this.#portOf(machine)}`
  }

  /** Opens a replica in memory. The options say how it finds the others. */
  node(id: string, options: Partial<NodeOptions>): Promise<Node> {
    const own = { ...commonOptions(id), id, listen: { port: this.#portOf(id) } }
    return this.world.machine(id).run(() => openNode({ ...own, ...options }))
  }

  async members<Id extends string>(ids: readonly Id[]): Promise<Record<Id, Node>> {
    const open = async (id: Id): Promise<[Id, Node]> => [
      id,
      await this.node(id, { peers: this.#addresses(ids.filter((other) => other !== id)) }),
    ]
    const nodes = await Promise.all(ids.map(open))
    await sleep(SETTLE_MS)
    return Object.fromEntries(nodes) as Record<Id, Node>
  }

  async client(machine: string, ids: readonly string[]): Promise<Client> {
    const options = { ...commonOptions(machine), replicas: this.#addresses(ids) }
    const client = await this.world.machine(machine).run(() => connect(options))
    await sleep(SETTLE_MS)
    return client
  }

  async timed(call: () => Promise<unknown>): Promise<Timed> {
    const beganAtMs = this.nowMs
    const failure = await call().then(() => undefined, String)
    return { beganAtMs, tookMs: this.nowMs - beganAtMs, failure }
  }

  /** Begins calls at a fixed rate, whatever becomes of the earlier ones. */
  async steadily(
    { perSecond, seconds }: { readonly perSecond: number; readonly seconds: number },
    call: (index: number) => Promise<unknown>,
  ): Promise<Timed[]> {
    const calls: Promise<Timed>[] = []
    for (let index = 0; index < perSecond * seconds; index++) {
      calls.push(this.timed(() => call(index)))
      await sleep(1_000 / perSecond)
    }
    return Promise.all(calls)
  }

  #portOf(machine: string): number {
    if (!this.#machines.includes(machine)) this.#machines.push(machine)
    return FIRST_PORT + this.#machines.indexOf(machine)
  }

  #addresses(ids: readonly string[]): Record<string, { url: string; zone: string }> {
    return Object.fromEntries(ids.map((id) => [id, { url: this.urlOf(id), zone: regionOf(id) }]))
  }
}

function commonOptions(machine: string): Pick<NodeOptions, 'secret' | 'encrypt' | 'zone' | 'logger'> {
  const quiet = (): void => {}
  return { secret: SECRET, encrypt: true, zone: regionOf(machine), logger: { info: quiet, warn: quiet, error: quiet } }
}

export function inRegions<Result>(
  program: (regions: Regions) => Promise<Result>,
  roundTrips: RoundTrips = {},
): Promise<Result> {
  return runVirtual({ seed: 1 }, (world) => program(new Regions(world, roundTrips)))
}

export function failuresOf(calls: readonly Timed[]): string[] {
  return calls.flatMap(({ failure }) => failure ?? [])
}
