/** Injects the faults of a run, and heals them. */
import type { CutFault, CrashFault, Fault, NemesisPlan } from '../plans/faults.ts'
import type { SimHost, HostWatcher } from '../world/host.ts'
import type { Link, Network } from '../world/network.ts'
import type { Replacing } from './replacing.ts'
import type { Simulator } from '../world/simulator.ts'

export interface NemesisParts {
  readonly simulator: Simulator
  readonly network: Network
  readonly hosts: readonly SimHost[]
  /** Present if replicas can be replaced. */
  readonly replacing?: Replacing | undefined
  readonly plan: NemesisPlan
  /** How many disks can be lost at once without losing a write. */
  readonly lossesMax: number
  /** How many voters can have lost their votes at once. Omitted without elections. */
  readonly forgetfulMax?: number
}

/** A crash that waits for a moment happens after this time at the latest. */
const MOMENT_MS_MAX = 1500
/** The time until a permanent fault is tried again, and until others notice a closed connection. */
const NEW_MS = 200
const NOTICE_MS = 2

/** Ends a fault. Idempotent. */
type Undo = () => void

export class SimNemesis implements HostWatcher {
  /** The number of faults so far. */
  begun = 0
  /** The number of disks replaced by an older copy. */
  restored = 0
  /** The most replicas that were without their data at once, after a disk was emptied. */
  mostLost = 0
  readonly #parts: NemesisParts
  readonly #undo = new Set<Undo>()
  /** Hosts that stay down or paused permanently. */
  readonly #lost = new Set<SimHost>()
  #isHealed = false

  constructor(parts: NemesisParts) {
    this.#parts = parts
  }

  start(): void {
    const { simulator, plan, hosts } = this.#parts
    for (const host of hosts) host.watcher = this
    for (const fault of plan.faults) {
      simulator.after(fault.atMs, () => this.#start(fault))
    }
  }

  /**
   * A permanent fault begins only after every acceptor has voted once, since a new acceptor needs answers from all
   * others. A replica is replaced only after all others have recovered from earlier faults.
   */
  #start(fault: Fault): void {
    const { simulator, hosts, replacing, lossesMax } = this.#parts
    const isTooEarly = fault.permanent === true && hosts.some(({ isNewAcceptor }) => isNewAcceptor)
    if (fault.kind === 'replace' && (lossesMax === 0 || this.#isHealed)) return
    if (isTooEarly || (fault.kind === 'replace' && replacing?.canReplace(fault.host) !== true)) {
      if (!this.#isHealed) simulator.after(NEW_MS, () => this.#start(fault))
      return
    }
    this.begun++
    this.#begin(fault)
  }

  /** Ends every fault that is not permanent, and restarts every process that is not permanently down. */
  heal(): void {
    const { network, hosts, simulator } = this.#parts
    this.#isHealed = true
    network.calm()
    for (const undo of this.#undo) undo()
    for (const host of hosts) {
      host.disarm()
      host.config.clock.set(0, simulator.nowUs)
      this.#restart(host)
    }
    for (const { from, to } of this.#allLinks()) hosts[from]?.linked(to, true)
  }

  #begin(fault: Fault): void {
    const { simulator } = this.#parts
    const end = this.#carryOut(fault)
    if (end === undefined || fault.permanent === true) return
    const undo = (): void => {
      if (this.#undo.delete(undo)) end()
    }
    this.#undo.add(undo)
    simulator.after(fault.forMs, undo)
  }

  /** Begins a fault, and returns the function that ends it. */
  #carryOut(fault: Fault): Undo | undefined {
    const { network, simulator, hosts } = this.#parts
    if (fault.kind === 'cut') return this.#cut(fault)
    if (fault.kind === 'reset') return this.#reportDown([fault.link])
    if (fault.kind === 'replace') return this.#parts.replacing?.begin(fault)
    const host = hosts[fault.host] as SimHost
    const { clock } = host.config
    switch (fault.kind) {
      case 'crash':
        return this.#crash(fault, host)
      case 'pause':
        host.pause()
        if (fault.permanent === true) this.#lost.add(host)
        return () => {
          if (!this.#lost.has(host)) host.resume()
        }
      case 'jump':
        clock.set(fault.aheadMs, simulator.nowUs)
        return undefined
      case 'rate':
        return this.#rate(fault.rate, host)
      case 'slow':
        return this.#change(fault.factor, 1, (factor) => network.slow(host.config.address, factor))
      case 'disk':
        return this.#change(fault.factor, 1, (factor) => {
          host.diskSlowness = factor
        })
    }
  }

  #change(faulty: number, healthy: number, set: (value: number) => void): Undo {
    set(faulty)
    return () => set(healthy)
  }

  #rate(faulty: number, host: SimHost): Undo {
    const { simulator } = this.#parts
    const { clock } = host.config
    const aheadMs = clock.offsetMs(simulator.nowUs)
    const change = (rate: number): void => {
      clock.setRate(rate, simulator.nowUs)
      host.clockChanged()
    }
    change(faulty)
    return () => {
      change(1)
      clock.set(aheadMs, simulator.nowUs)
    }
  }

  #cut({ links, holds, isTold }: CutFault): Undo {
    const { network, hosts } = this.#parts
    const addressOf = (host: number): number => hosts[host]?.config.address ?? host
    const between = links.map(({ from, to }) => ({ from: addressOf(from), to: addressOf(to) }))
    for (const link of between) network.cut(link, holds)
    const end = isTold ? this.#reportDown(links) : undefined
    return () => {
      for (const link of between) network.mend(link, holds)
      end?.()
    }
  }

  /** Reports these links as lost to the sending hosts, and later as established again. */
  #reportDown(links: readonly Link[]): Undo {
    const { hosts } = this.#parts
    for (const { from, to } of links) if (this.#isReplica(to)) hosts[from]?.linked(to, false)
    return () => {
      for (const { from, to } of links) if (this.#isReplica(to)) hosts[from]?.linked(to, true)
    }
  }

  #crash(fault: CrashFault, host: SimHost): undefined {
    const { forMs, moment, wipes, copiedMs, permanent = false } = fault
    const { simulator } = this.#parts
    if (wipes && copiedMs !== undefined) return this.#copy(copiedMs, fault, host)
    if (permanent) {
      this.#lost.add(host)
      host.crash()
      return
    }
    host.arm(moment)
    simulator.after(moment === 'now' ? 0 : MOMENT_MS_MAX, () => {
      if (this.#isHealed) return
      host.crash()
      if (!wipes || !this.#mayLose(host)) return
      host.wipe()
      this.mostLost = Math.max(this.mostLost, this.#parts.hosts.filter(({ isLost }) => isLost).length)
    })
    // The wait for the moment counts as part of the fault. Otherwise the restart could come before the crash.
    simulator.after(MOMENT_MS_MAX + forMs, () => this.#restart(host))
  }

  #mayLose(host: SimHost): boolean {
    const { hosts, replacing, lossesMax, forgetfulMax = Infinity } = this.#parts
    if (replacing?.isUnderWay === true) return false
    const others = hosts.filter((other) => other !== host)
    const forgetful = others.filter((other) => other.votesAreLost).length
    return others.filter((other) => other.isLost || other.isMissed).length < lossesMax && forgetful < forgetfulMax
  }

  /**
   * Replaces the disk by an older copy, if all other replicas know a later boot counter. A replica that was cut off has
   * announced none.
   */
  #copy(copiedMs: number, { forMs }: CrashFault, host: SimHost): undefined {
    const { simulator, hosts } = this.#parts
    const copy = host.config.disk?.copy()
    if (copy === undefined || host.isLost) return
    simulator.after(copiedMs, () => {
      if (this.#isHealed) return
      host.crash()
      const others = hosts.flatMap(({ config }) =>
        config.disk === undefined || config === host.config ? [] : [config],
      )
      const { incarnation, bootCounter } = copy
      const isNoticed = others.every(({ disk }) => (disk?.remembers(host.config.name, incarnation) ?? 0) > bootCounter)
      if (isNoticed && this.#mayLose(host)) {
        this.restored++
        host.restore(copy)
      }
      simulator.after(forMs, () => this.#restart(host))
    })
  }

  #restart(host: SimHost): void {
    if (!host.isUp && !this.#lost.has(host)) host.start()
  }

  /** Called by the hosts. The connections of a crashed process are closed, and established again after its restart. */
  crashed(host: SimHost): void {
    if (this.#parts.plan.crashesAreTold) this.#reportToAll(host, false)
  }

  started(host: SimHost): void {
    if (this.#parts.plan.crashesAreTold) this.#reportToAll(host, true)
  }

  #reportToAll(host: SimHost, up: boolean): void {
    const { index } = host.config
    if (!this.#isReplica(index)) return
    const { hosts, simulator } = this.#parts
    simulator.after(NOTICE_MS, () => {
      // Others have links to the successor of a replaced process.
      if (hosts[index] !== host || host.isUp !== up) return
      for (const other of hosts) if (other !== host) other.linked(index, up)
    })
  }

  #isReplica(index: number): boolean {
    return this.#parts.hosts[index]?.config.disk !== undefined
  }

  #allLinks(): Link[] {
    const links: Link[] = []
    for (const { config } of this.#parts.hosts) {
      for (const host of this.#parts.hosts) {
        if (this.#isReplica(host.config.index)) links.push({ from: config.index, to: host.config.index })
      }
    }
    return links
  }
}
