/** The simulator's own hosts on a network without faults, for tests that use its parts one step at a time. */
import { Random } from '../../../../src/core/base/random.ts'
import { definitionFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import type { StoredRecord } from '../../../../src/core/model/records/record.ts'
import { Finale, type FinaleParts } from '../../../../src/tools/sim/finale.ts'
import { SimNemesis, type NemesisParts } from '../../../../src/tools/sim/nemesis/nemesis.ts'
import { Replacing } from '../../../../src/tools/sim/nemesis/replacing.ts'
import { Retargeting } from '../../../../src/tools/sim/nemesis/retargeting.ts'
import { drawCluster, type ClusterPlan, type GivenKeyspace } from '../../../../src/tools/sim/plans/cluster-plan.ts'
import type { Fault, NemesisPlan } from '../../../../src/tools/sim/plans/faults.ts'
import { RunGuarantees } from '../../../../src/tools/sim/plans/guarantees.ts'
import { withAdded, type GivenChanges, type TargetChange } from '../../../../src/tools/sim/plans/members-plan.ts'
import { Texts, type CallerSurroundings } from '../../../../src/tools/sim/workloads/caller.ts'
import { Recorder } from '../../../../src/tools/sim/workloads/history.ts'
import { AddressBook } from '../../../../src/tools/sim/world/address-book.ts'
import { NodeClock } from '../../../../src/tools/sim/world/clocks.ts'
import { SimDisk } from '../../../../src/tools/sim/world/disk.ts'
import { SimHost, type CallMaker } from '../../../../src/tools/sim/world/host.ts'
import { Network } from '../../../../src/tools/sim/world/network.ts'
import { Simulator } from '../../../../src/tools/sim/world/simulator.ts'

export const CALM = { lossRate: 0, duplicateRate: 0, replayRate: 0, inOrder: true, nearMs: 1, farMs: 1 }
export const MAJORITIES = { n: 3, r: 2, w: 2, sloppy: false } as const
export const KEY = 'k'

interface Setting extends GivenChanges {
  readonly replicas?: number
  readonly zones?: readonly string[]
  readonly keyspace?: GivenKeyspace
  readonly exchangeMs?: number
}

/** The hosts are the replicas, then those that wait to be added, then one client in the last zone. */
export class CalmCluster {
  readonly simulator = new Simulator()
  readonly random = new Random(1)
  readonly plan: ClusterPlan
  readonly network: Network
  readonly hosts: SimHost[]
  readonly replacing: Replacing
  readonly around: CallerSurroundings
  readonly expected: RunGuarantees

  constructor({ replicas = 3, zones = [''], keyspace, exchangeMs = 1_000, ...changes }: Setting = {}) {
    const { simulator, random } = this
    const streams = { systems: random, fallbacks: random, exchanges: random, tombstones: random }
    const given = { replicas, zones, keyspace: { ...MAJORITIES, ...keyspace }, exchangeMs, horizonMs: 0 }
    const plan = withAdded(drawCluster(random, { ...given, ...streams, breakage: undefined }), changes)
    const { membership } = plan
    const options = { ...plan.options, heartbeatMs: 500, leaseMsMax: 1_000 }
    const nodes = plan.hosts.filter(({ isReplica }) => isReplica)
    const places = [...nodes, { name: 'client', zone: zones.at(-1) ?? '', isReplica: false }]
    const addressBook = new AddressBook(nodes.length)
    const placed = [...places.map(({ zone }) => zone), '']
    const network = new Network({ simulator, random, zones: placed, conditions: CALM, freezes: false })
    const shared = { simulator, network, addressBook, membership, options, random, keyspace: plan.keyspace }
    const plain = { replacements: [], flushMs: 1, joinsEffects: false, adopts: false, breakage: undefined }
    const hosts = places.map(({ name, zone, isReplica }, index) => {
      const own = { clock: new NodeClock(0), disk: isReplica ? new SimDisk(random) : undefined }
      const isAdded = isReplica && index >= replicas
      return new SimHost({ ...shared, ...plain, ...own, name, zone, index, address: index, isAdded, isAltered: true })
    })
    for (const host of hosts) network.join(host)
    for (const host of hosts) host.start()
    const addresses = [hosts.length]
    this.replacing = new Replacing({ simulator, network, random, addressBook, hosts, addresses, hasElections: false })
    this.expected = new RunGuarantees({ cluster: plan, breakage: undefined, keys: [KEY], readLevels: [] })
    const [recorder, texts, { isStrict }] = [new Recorder(simulator), new Texts(), this.expected]
    this.around = { simulator, recorder, texts, isStrict, scansAreStrict: false, keys: [KEY] }
    this.plan = plan
    this.network = network
    this.hosts = hosts
  }

  at(index: number): SimHost {
    return this.hosts[index] as SimHost
  }

  get client(): SimHost {
    return this.at(this.hosts.length - 1)
  }

  run(spanMs: number): this {
    this.simulator.runFor(spanMs)
    return this
  }

  /** Runs until the call has ended, and returns its result. */
  call(host: SimHost, make: CallMaker): unknown {
    let result: unknown
    host.ask(make, (ended) => (result = ended))
    this.simulator.runWhile(() => result === undefined, 10_000)
    return result
  }

  /** Changes a disk behind its replica's back. */
  place(index: number, record: StoredRecord | undefined): void {
    const keyspace = definitionFingerprint(this.plan.keyspace.definition)
    this.at(index).config.disk?.replace({ keyspace, key: KEY, record })
  }

  /** Cuts a host off, and returns the function that ends this. */
  isolate(host: number, { holds = false } = {}): () => void {
    const others = [...this.hosts.keys()].filter((other) => other !== host)
    const links = [...others.map((to) => ({ from: host, to })), ...others.map((from) => ({ from, to: host }))]
    for (const link of links) this.network.cut(link, holds)
    return () => links.forEach((link) => this.network.mend(link, holds))
  }

  planOf(faults: readonly Fault[]): NemesisPlan {
    const core = this.hosts.flatMap(({ config }) => (config.disk === undefined ? [] : [config.index]))
    return { classes: [], conditions: CALM, crashesAreTold: false, faults, core }
  }

  /** The times of the faults count from now. */
  strike(faults: readonly Fault[], more: Partial<NemesisParts> = {}): SimNemesis {
    const { simulator, network, hosts, replacing } = this
    const nemesis = new SimNemesis({
      simulator,
      network,
      hosts,
      replacing,
      plan: this.planOf(faults),
      lossesMax: 1,
      ...more,
    })
    nemesis.start()
    return nemesis
  }

  /** Runs until the cluster has reached the last target, for two minutes at most. */
  retarget(...targets: readonly Pick<TargetChange, 'target' | 'n' | 'lost'>[]): Retargeting {
    const { simulator, random, hosts, replacing } = this
    const changes = targets.map((change) => ({ afterMs: 0, waits: true, ...change }))
    const retargeting = new Retargeting({ simulator, random, hosts, replacing, changes })
    retargeting.start()
    simulator.runWhile(() => retargeting.isPending, 120_000)
    return retargeting
  }

  /** Plays the finale, and returns its problems. */
  finish(more: Partial<FinaleParts> = {}): readonly string[] {
    const { around, random, hosts, expected } = this
    let process = 0
    const parts = { around, random, hosts, expected, clients: [], nemesis: this.strike([]), core: this.planOf([]).core }
    const plain = { unreadMs: 0, retargeting: undefined, reaps: false, usesMap: false, processes: () => process++ }
    const finale = new Finale({ ...parts, ...plain, ...more })
    finale.play()
    return finale.problems
  }
}
