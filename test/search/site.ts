/** The world of an overlapping run as the judge knows it: the pods, the network between them, and what each can know. */
import { rmSync } from 'node:fs'
import path from 'node:path'
import { QuorateError, type Store } from '../../src/index.ts'
import { rejectionOf } from '../../src/runtime/membership/layout-query.ts'
import { Wire } from '../../src/tools/virtual/wire.ts'
import type { VirtualWorld } from '../../src/tools/virtual/world.ts'
import { Controller } from '../platform/controller.ts'
import { Pods, zoneOf, type Pod } from '../platform/pods.ts'
import type { Exception, Finding, Tenure } from './history.ts'
import { Ledger, memoryOf } from './ledger.ts'
import type { Overlapping } from './plan.ts'

export type Host = Pick<Pod, 'machine' | 'slot'>

export interface Caller extends Host {
  readonly name: string
  readonly store: Store
}

/** The delay that a fault adds to one direction. `Infinity` cuts it. */
export type LinkFault = (from: Host, to: Host) => number

/** A process waits for a minute for addresses that refuse connections (docs/internals/discovery.md). */
const REFUSED_MS = 58_000
/** The time from the evidence for a new cluster to the end of `openNode`. */
const FOUNDING_MS = 3_000

export class Site {
  readonly world: VirtualWorld
  readonly plan: Overlapping
  readonly pods: Pods
  readonly controller: Controller
  readonly ledger: Ledger
  readonly client: Host
  readonly tenures: Tenure[] = []
  readonly findings: Finding[] = []
  readonly exceptions = new Set<Exception>()
  readonly linkFaults = new Set<LinkFault>()
  /** Each is applied to every pod that is created. */
  readonly flaws = new Set<(pod: Pod) => void>()
  /** From then on, the exception of this name applies. */
  amnesiaAtMs = Infinity
  blindAtMs = Infinity
  hasWrongClocks = false
  /** Counts the changes of the links. */
  rewirings = 0
  slowMoments = 0
  onSurge: () => void = () => {}
  /** By direction, if a load has a bandwidth. */
  readonly #wires = new Map<string, Wire>()
  #narrowMoments = 0
  /** The disks on which a store has opened. */
  readonly #knowing = new Set<string>()
  readonly #harmed = new Set<string>()
  readonly #lastBlindAtMs = new Map<Pod, number>()
  #lastOpenAtMs = 0
  #hasRolledBack = false

  constructor(world: VirtualWorld, plan: Overlapping, folder: string) {
    this.world = world
    this.plan = plan
    world.network.isTraced = false
    world.network.setLatency({ minMs: 0.2, maxMs: 2 })
    world.network.bytesPerMs = plan.setting.bytesPerMs ?? Infinity
    if (plan.load?.bytesPerMs !== undefined) world.network.wireOf = ({ from, to }) => this.#wireOf(`${from} ${to}`)
    const pods = (this.pods = new Pods(world, plan.setting, path.join(folder, 'disks')))
    this.controller = new Controller(pods, plan.setting)
    this.ledger = new Ledger(pods)
    this.client = { machine: world.machine('client'), slot: 0 }
    this.linkFaults.add((from, to) => (zoneOf(from.slot) === zoneOf(to.slot) ? 0 : (plan.setting.regionMs ?? 0)))
    pods.onCreated = (pod) => {
      for (const flaw of this.flaws) flaw(pod)
      this.rewire()
    }
    pods.onOpened = (pod) => {
      this.#knowing.add(this.#diskOf(pod))
      if (pods.nowMs - (this.#lastBlindAtMs.get(pod) ?? -Infinity) < FOUNDING_MS)
        this.blindAtMs = Math.min(this.blindAtMs, pods.nowMs - FOUNDING_MS)
    }
    pods.onKilling = (pod) => {
      this.endTenures(pod)
      if (!pods.hasDisk(pod)) this.#destroy(memoryOf(pod), () => {})
    }
    pods.onGone = (pod) => void (plan.setting.storage === 'ephemeral' && this.wipe(pod))
    pods.onEnded = pods.onNotOpened = (pod, error) => {
      if (plan.setting.hasIds === true && rejectionOf(error) === 'removed') this.controller.retired.add(pod.slot)
      if (!(error instanceof QuorateError) || error.code === 'QUORATE_INVARIANT')
        this.report({ kind: 'alive/exception', what: `${pod.name} ends: ${error.stack}` })
    }
  }

  /** Keeps the first finding of each kind. */
  report(finding: Finding): void {
    if (this.findings.every(({ kind }) => kind !== finding.kind)) this.findings.push(finding)
  }

  /** Applies `linkFaults` to the machines that exist now. */
  rewire(): void {
    const { network } = this.world
    const hosts = [...new Map([this.client, ...this.pods.all].map((host) => [host.machine, host])).values()]
    network.heal()
    this.rewirings++
    for (const from of hosts) {
      for (const to of hosts.filter((other) => other !== from)) {
        const delayMs = [...this.linkFaults].reduce((sum, fault) => sum + fault(from, to), 0)
        const link = { from: from.machine.name, to: to.machine.name, delayMs }
        if (delayMs === Infinity) network.cut(link)
        else if (delayMs > 0) network.slow(link)
      }
    }
  }

  /** Breaks the present connections that a fault would cut. */
  breakConnections(how: 'reset' | 'forget', fault: LinkFault): void {
    const hosts = new Map([this.client, ...this.pods.all].map((host) => [host.machine.name, host]))
    this.rewirings++
    this.world.network[how](({ from, to }) => {
      const [one, other] = [hosts.get(from), hosts.get(to)]
      return one !== undefined && other !== undefined && one !== other && fault(one, other) === Infinity
    })
  }

  /** Begins or ends a time in which all wires have a tenth of their bandwidth. */
  narrow(isOn: boolean): void {
    this.#narrowMoments += isOn ? 1 : -1
    for (const wire of this.#wires.values()) wire.bytesPerMs = this.#bytesPerMs
  }

  get #bytesPerMs(): number {
    return (this.plan.load?.bytesPerMs ?? Infinity) / (this.#narrowMoments > 0 ? 10 : 1)
  }

  #wireOf(direction: string): Wire {
    const wire = this.#wires.get(direction) ?? new Wire(this.world.scheduler, { bytesPerMs: this.#bytesPerMs })
    this.#wires.set(direction, wire)
    return wire
  }

  /** Whether messages get through in both directions. */
  areLinked(one: Host, other: Host): boolean {
    return (
      one.machine === other.machine ||
      [...this.linkFaults].every((fault) => fault(one, other) + fault(other, one) < Infinity)
    )
  }

  get isSlow(): boolean {
    return this.slowMoments > 0 || (this.plan.setting.bytesPerMs ?? Infinity) < 1_000
  }

  /** The number of disks with data that the run has destroyed or rolled back. */
  get harmedDisks(): number {
    return this.#harmed.size
  }

  /** A process that is paused or dead does not act on its lock. */
  endTenures({ name }: Pod): void {
    for (const tenure of this.tenures)
      if (tenure.by === name) tenure.endedAtMs = Math.min(tenure.endedAtMs, this.pods.nowMs)
  }

  /** Destroys the disk of a pod whose process is down. `restore` puts an older copy on it. */
  wipe(pod: Pod, restore?: () => void): void {
    const { name, disk } = pod.machine
    this.#hasRolledBack ||= restore !== undefined
    this.#destroy(name, () => {
      disk.remove(path.dirname(this.pods.dataOf(pod)))
      rmSync(this.pods.dataOf(pod), { recursive: true, force: true })
      restore?.()
    })
    if (disk.contents(this.pods.dataOf(pod)).size > 0) this.#knowing.add(name)
  }

  /** Notes the processes that have no way to learn of their cluster now. Call it several times a second. */
  noteBlindness(): void {
    const { pods } = this
    if (this.plan.setting.hasIds === true) return
    if (pods.all.some(({ node }) => node !== undefined)) this.#lastOpenAtMs = pods.nowMs
    const knows = (pod: Pod): boolean => this.#knowing.has(this.#diskOf(pod))
    for (const pod of pods.live.filter((one) => !knows(one))) {
      if (
        pods.nowMs - this.#lastOpenAtMs > REFUSED_MS ||
        (!pods.isDnsDown && !pods.listedFor(pod.machine.name).some(knows))
      )
        this.#lastBlindAtMs.set(pod, pods.nowMs)
    }
  }

  #diskOf(pod: Pod): string {
    return this.pods.hasDisk(pod) ? pod.machine.name : memoryOf(pod)
  }

  #destroy(disk: string, destroy: () => void): void {
    const { pods, controller, plan } = this
    this.ledger.destroy(disk, destroy)
    if (this.#knowing.delete(disk)) this.#harmed.add(disk)
    const isKnown = pods.all.some((pod) => !controller.retired.has(pod.slot) && this.#knowing.has(this.#diskOf(pod)))
    const holders = Math.min(plan.setting.size ?? plan.setting.pods, controller.count - controller.retired.size)
    if (!isKnown || (this.#hasRolledBack && 2 * this.#harmed.size >= Math.min(5, holders)))
      this.amnesiaAtMs = Math.min(this.amnesiaAtMs, pods.nowMs)
  }
}
