/**
 * Plays a plan on a platform in virtual time, and checks the laws of a fleet (docs/internals/discovery.md):
 *
 * - `one`: at most one cluster is ready.
 * - `kept`: no acknowledged write is lost.
 * - `alive`: no process ends whose store has opened, unless the platform ends it.
 * - `calm`: after each event all pods become ready, and in the end each key has its copies and no more.
 * - `served`: no call fails in an orderly deploy of three or more.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Node } from '../../../src/index.ts'
import { runVirtual, type RunWorld, type VirtualWorld } from '../../../src/tools/virtual/world.ts'
import { Controller } from './controller.ts'
import type { Event, Plan, Setting } from './plan.ts'
import { Pods, SECRET, ZONES, type Pod } from './pods.ts'

export interface Finding {
  readonly law: 'one' | 'kept' | 'alive' | 'calm' | 'served'
  readonly what: string
  readonly timeline: readonly string[]
}

const CALM_MS = 300_000
const WRITE_MS = 700
const CLIENT_MS = 100
const LARGE_VALUES = 60

export class Platform {
  readonly pods: Pods
  readonly controller: Controller
  readonly world: VirtualWorld
  /** Resolves with the first law that is broken. */
  readonly broken: Promise<Finding>
  readonly #setting: Setting
  #break: (finding: Finding) => void = () => {}
  #acknowledged: string[] = []
  #writes = 0
  #isWriting = false
  #isOrderly = false
  /** Until then DNS hides pods from each other, or they have had little time to meet. */
  #splitUntilMs = 0

  constructor(world: VirtualWorld, setting: Setting, folder: string) {
    this.world = world
    this.#setting = setting
    this.broken = new Promise((resolve) => (this.#break = resolve))
    world.network.isTraced = false
    world.network.setLatency({ minMs: 0.2, maxMs: 2 })
    this.pods = new Pods(world, setting, folder)
    this.controller = new Controller(this.pods, setting)
    this.pods.onEnded = (pod, { message }) => {
      if (this.pods.nowMs >= this.#splitUntilMs) this.#report('alive', `${pod.name} ends: ${message}`)
    }
    setInterval(() => this.#use(), WRITE_MS)
  }

  #report(law: Finding['law'], what: string): void {
    this.#break({ law, what, timeline: [...this.pods.timeline] })
  }

  /** The platform is about to hide pods from each other. */
  excuseSplit(forMs: number): void {
    this.#splitUntilMs = this.pods.nowMs + forMs
  }

  /** Runs a call in a pod. It never settles if the pod is killed meanwhile. */
  call<T>(pod: Pod, work: (node: Node) => T): T {
    return pod.machine.run(() => work(pod.node as Node))
  }

  /** The traffic of users, which reaches the pods that are ready. */
  #use(): void {
    const ready = this.pods.live.filter(({ readySinceMs, node }) => readySinceMs < Infinity && node !== undefined)
    for (const pod of ready.filter(({ cluster }) => cluster === undefined)) {
      const named = this.call(pod, (node) =>
        node.map<string>('cluster', { mode: 'cp' }).update('name', (name) => name ?? pod.name),
      )
      const { run } = pod
      named.then(
        (name) => void (pod.run === run && (pod.cluster = name)),
        () => {},
      )
    }
    const serving = ready.filter((pod) => pod.cluster !== undefined && this.call(pod, (node) => node.health().ready))
    const clusters = new Set(serving.map(({ cluster }) => cluster))
    if (clusters.size > 1 && this.pods.nowMs >= this.#splitUntilMs)
      this.#report('one', `the clusters of ${[...clusters].join(' and ')} are both ready`)
    const pod = ready[this.#writes % ready.length]
    if (pod === undefined || !this.#isWriting) return
    const [key, isOrderly, acknowledged] = [`key-${this.#writes++}`, this.#isOrderly, this.#acknowledged]
    this.call(pod, (node) => node.map('carts').set(key, 1)).then(
      () => acknowledged.push(key),
      ({ message }: Error) => void (isOrderly && this.#report('served', `a write at ${pod.name} fails: ${message}`)),
    )
  }

  /** A client knows the addresses only from the members, and calls often enough to meet a short gap. */
  async #startClient(): Promise<void> {
    // Its pings are not in step with the probes.
    await sleep(500 * Math.random())
    const client = await connect({ discover: 'shop:7101', secret: SECRET })
    const visits = client.map('visits')
    const fail = ({ message }: Error): void => this.#report('served', `a write of the client fails: ${message}`)
    setInterval(() => void (this.#isOrderly && visits.set('client', 1).catch(fail)), CLIENT_MS)
  }

  /** Waits until there is no problem. If one lasts, the law `calm` is broken, and the wait never ends. */
  async until(problem: () => string | undefined): Promise<void> {
    const endsAtMs = this.pods.nowMs + CALM_MS
    for (let what = problem(); what !== undefined; what = problem()) {
      if (this.pods.nowMs > endsAtMs) this.#report('calm', what)
      await sleep(250)
    }
  }

  #rolledOut(): Promise<void> {
    return this.until(() => (this.controller.isDone ? undefined : 'the pods do not all become ready'))
  }

  /** Waits until nothing moves, and each pod is a member. */
  async atRest({ awaitsRemovals = false } = {}): Promise<void> {
    await this.until(() => {
      const { all, live } = this.pods
      if (!this.controller.isDone || all.some(({ deleted, isGone }) => deleted && !isGone))
        return 'the pods do not all become ready'
      return live.map((pod) => this.#unrestOf(pod, awaitsRemovals)).find((why) => why !== undefined)
    })
  }

  #unrestOf(pod: Pod, awaitsRemovals: boolean): string | undefined {
    if (pod.node === undefined) return `${pod.name} has not opened`
    const [members, { obstacles }] = this.call(pod, (node) => [node.members(), node.health()] as const)
    const there = members.filter(({ state }) => state === 'reachable')
    const holders = there.filter(({ spare, joins }) => spare !== true && joins === undefined).length
    const fit = this.pods.live.filter(({ machine }) => !machine.disk.isFull).length
    const isAtRest =
      there.length === this.controller.count &&
      holders === Math.min(this.#setting.size ?? Infinity, fit) &&
      members.every(({ joins, refuses, spare }) => joins === undefined && (spare === true || refuses.length === 0)) &&
      (!awaitsRemovals || there.length === members.length)
    const seen = members.map(({ id, state, joins, spare }) =>
      [id, state, joins, spare && 'spare'].filter(Boolean).join(' '),
    )
    return obstacles[0]?.message ?? (isAtRest ? undefined : `${pod.name} sees ${seen.join(', ')}`)
  }

  async start(): Promise<void> {
    const { isHidden = false, isLarge = false, hasClient = false } = this.#setting
    if (isHidden) {
      this.controller.onCreated = (pod) => (this.pods.hidden = pod)
      this.excuseSplit(30_000)
      await sleep(15_000)
      this.pods.note(undefined, 'DNS lists all pods for all')
      this.pods.hidden = undefined
      await sleep(15_000)
    }
    await this.#rolledOut()
    if (hasClient) await this.#startClient()
    if (isLarge) {
      await this.fill(LARGE_VALUES, 100_000)
      this.world.network.bytesPerMs = 1_000
    }
    this.#isWriting = true
    await sleep(2 * WRITE_MS)
  }

  /** Writes values of this size. */
  async fill(count: number, sizeBytes: number): Promise<void> {
    const entries = Array.from({ length: count }, (_, at) => [`file-${at}`, new Uint8Array(sizeBytes)] as const)
    await this.call(this.pods.live[0] as Pod, (node) => node.map('carts').setMany(entries, { timeoutMs: 60_000 }))
    this.#acknowledged.push(...entries.map(([key]) => key))
  }

  async play(event: Event): Promise<void> {
    const { kind } = event
    // A rollout can follow at once. Failures come one at a time.
    if (kind !== 'rollout' || this.#setting.isLarge === true) await this.atRest({ awaitsRemovals: kind !== 'scale' })
    this.pods.note(undefined, JSON.stringify(event))
    const pod = this.pods.live[('at' in event ? event.at : 0) % this.controller.count] as Pod
    if (event.kind === 'rollout') await this.#rollOut(event.lateMs)
    else if (event.kind === 'scale') await this.#scale(event)
    else if (event.kind === 'pause' || event.kind === 'cut') await this.#isolate(pod, event)
    else if (kind === 'bad release' || kind === 'wrong secret') await this.#rollBack(kind)
    else if (kind === 'recreate') await this.#recreate()
    else if (kind === 'blue and green') await this.#blueAndGreen()
    else if (kind === 'lost zone') await this.#loseZone()
    else if (kind === 'full disk') await this.#fillDisk(pod)
    else await this.#strike(pod, kind)
    await this.#rolledOut()
    this.#isOrderly = false
  }

  async #rollOut(lateMs: number | undefined): Promise<void> {
    const { controller, world, pods } = this
    const isAtRest = pods.live.every((pod) => this.#unrestOf(pod, true) === undefined)
    this.#isOrderly = isAtRest && controller.count >= 3 && lateMs === undefined && this.#setting.isLarge !== true
    controller.release = { number: controller.release.number + 1 }
    controller.onCreated = (pod) => {
      if (lateMs === undefined) return
      pods.note(pod, `has no network for ${lateMs} ms`)
      world.ports.refused.add(pod.machine.name)
      setTimeout(() => world.ports.refused.delete(pod.machine.name), lateMs)
    }
    if (this.#setting.storage === 'volume') await this.#followRemedy()
  }

  /**
   * A StatefulSet that shrinks and restarts in one step can stop all pods, and then start no quorum. The pod has to name the
   * remedy, and that has to work.
   */
  async #followRemedy(): Promise<void> {
    const { controller, pods } = this
    const before = Math.max(...pods.all.map(({ slot, isGone }) => (isGone ? 0 : slot + 1)))
    if (before <= controller.count) return
    pods.warnings.length = 0
    await sleep(60_000)
    if (controller.isDone || !pods.warnings.some((line) => line.includes('Start them on their data'))) return
    pods.note(undefined, `the operator scales back to ${before}`)
    controller.count = before
  }

  /** Where a copy outlasts the grace period, the manual says to scale down one pod at a time, and not below three. */
  async #scale({ pods: count, stallMs }: Extract<Event, { kind: 'scale' }>): Promise<void> {
    const { controller, pods } = this
    const isLarge = this.#setting.isLarge === true
    controller.count = isLarge
      ? Math.min(4, Math.max(count, controller.count - 1, Math.min(3, controller.count)))
      : count
    if (stallMs === undefined || count >= pods.live.length) return
    const before = pods.live
    while (pods.live.length > count) await sleep(10)
    await sleep((this.#setting.preStopMs ?? 0) + 200 * Math.random())
    const going = before.filter(({ deleted, isGone }) => deleted !== undefined && !isGone)
    for (const { machine } of going) machine.pause()
    await sleep(stallMs)
    for (const { machine } of going) machine.resume()
  }

  async #isolate(pod: Pod, { kind, forMs }: Extract<Event, { forMs: number }>): Promise<void> {
    if (kind === 'pause') pod.machine.pause()
    else this.world.network.partition([pod.machine.name], this.pods.othersThan([pod]))
    pod.isPaused = kind === 'pause'
    await sleep(forMs)
    this.pods.note(pod, 'is back')
    pod.isPaused = false
    pod.machine.resume()
    this.world.network.heal()
    await sleep(2_000)
  }

  async #rollBack(kind: 'bad release' | 'wrong secret'): Promise<void> {
    const { controller, pods } = this
    const { release, minReadyMs } = controller
    const fault = kind === 'bad release' ? { crashes: true } : { options: { secret: 'a secret that was mistyped' } }
    controller.minReadyMs = 10_000
    controller.release = { number: release.number + 1, ...fault }
    await sleep(25_000)
    pods.note(undefined, 'the release is rolled back')
    controller.release = release
    controller.minReadyMs = minReadyMs
  }

  /** Without volumes the data is lost, and the new cluster has to say that it is new. */
  async #recreate(): Promise<void> {
    const { controller, pods } = this
    controller.isHeld = true
    await Promise.all(pods.live.map((pod) => pods.delete(pod)))
    controller.isHeld = false
    if (this.#setting.storage === 'volume') return
    this.#acknowledged = []
    pods.warnings.length = 0
    await this.#rolledOut()
    if (!pods.warnings.some((line) => line.includes('new cluster'))) this.#report('kept', 'all data is lost in silence')
  }

  async #blueAndGreen(): Promise<void> {
    const { controller, pods } = this
    if (this.#setting.storage === 'volume' || this.#setting.isLarge === true || controller.count > 6) return
    const blue = pods.live
    controller.isHeld = true
    controller.release = { number: controller.release.number + 1 }
    for (let made = 0; made < controller.count; made++) controller.create()
    const isReady = (): boolean => pods.live.every(({ readySinceMs }) => readySinceMs < Infinity)
    await this.until(() => (isReady() ? undefined : 'the green pods do not become ready'))
    await Promise.all(blue.map((pod) => pods.delete(pod)))
    controller.isHeld = false
  }

  async #loseZone(): Promise<void> {
    const { pods, controller } = this
    if (this.#setting.hasZones !== true || this.#setting.size !== undefined || controller.count < 3) return
    if (new Set(pods.live.map(({ slot }) => slot % ZONES.length)).size < ZONES.length) return
    const zone = pods.live.filter(({ slot }) => slot % ZONES.length === 0)
    if (this.#setting.storage !== 'volume') return zone.forEach((pod) => pods.lose(pod))
    this.world.network.partition(
      zone.map(({ machine }) => machine.name),
      pods.othersThan(zone),
    )
    await sleep(20_000)
    await this.#checkKept(pods.live.find((pod) => !zone.includes(pod)) as Pod)
    this.world.network.heal()
    await sleep(2_000)
  }

  async #fillDisk(pod: Pod): Promise<void> {
    if (this.#setting.storage === 'memory' || this.controller.count < 4) return
    pod.machine.disk.isFull = true
    const holds = (node: Node): boolean => node.members().some(({ id, spare }) => id === node.id && spare !== true)
    await this.until(() => (this.call(pod, holds) ? `the keys stay on the full disk of ${pod.name}` : undefined))
    pod.machine.disk.isFull = false
    if (this.#setting.storage === 'volume') this.pods.crash(pod, 'restarts on a larger disk')
    else await this.pods.delete(pod)
  }

  /** The only copy of a key is never destroyed. */
  async #strike(pod: Pod, kind: Event['kind']): Promise<void> {
    const { storage, isLarge = false } = this.#setting
    const { count } = this.controller
    if (kind === 'eviction' && (storage === 'volume' || count >= (isLarge ? 3 : 2))) await this.pods.delete(pod)
    else if (kind === 'lost pod' && storage !== 'volume' && count >= 3) this.pods.lose(pod)
    else if (kind !== 'eviction' && (storage !== 'memory' || count >= 3)) this.pods.crash(pod, 'is killed')
  }

  async #checkKept(pod: Pod): Promise<void> {
    const keys = [...this.#acknowledged]
    const values = await this.call(pod, (node) => node.map('carts').getMany(keys, { timeoutMs: 60_000 })).catch(
      (error: Error) => error,
    )
    if (values instanceof Error) return this.#report('kept', `${pod.name} cannot read: ${values.message}`)
    const [failed] = values.errors.values()
    if (failed !== undefined) return this.#report('kept', `${pod.name} cannot read: ${failed.message}`)
    const lost = keys.filter((key) => !values.has(key))
    if (lost.length > 0)
      this.#report('kept', `${lost.length} of ${keys.length} acknowledged writes are lost, first ${lost[0]}`)
  }

  #hidesCopy(pod: Pod): boolean {
    const copy = path.join(this.pods.dataOf(pod), 'replica.older-copy-1')
    return pod.machine.disk.has(copy) && !this.call(pod, (node) => node.health().warnings.join()).includes(copy)
  }

  async finish(): Promise<void> {
    await this.atRest()
    this.#isWriting = false
    const { live } = this.pods
    await this.#checkKept(live[0] as Pod)
    const copies = Math.min(3, live.length)
    const holds = (pod: Pod, key: string): boolean => (pod.node?.copy('carts', key)?.values.length ?? 0) > 0
    await this.until(() => {
      const odd = this.#acknowledged.find((key) => live.filter((pod) => holds(pod, key)).length !== copies)
      if (odd !== undefined) return `${odd} has ${live.filter((pod) => holds(pod, odd)).length} copies`
      const kept = live.find((pod) => this.#hidesCopy(pod))
      return kept === undefined || this.#setting.isHidden === true
        ? undefined
        : `${kept.name} keeps an old copy that health() does not name`
    })
  }
}

/** Gives the pods of one run a folder for their real files. */
export async function inFolder<Result>(work: (folder: string) => Promise<Result>): Promise<Result> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-platform-'))
  try {
    return await work(folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Runs a program on a platform that has started. Returns the first law that is broken meanwhile. */
export function onPlatform(
  { seed, setting }: Pick<Plan, 'seed' | 'setting'>,
  program: (platform: Platform) => Promise<void>,
  runWorld: RunWorld = (_, work) => runVirtual({ seed }, work),
): Promise<Finding | undefined> {
  return inFolder((folder) =>
    runWorld(seed, (world) => {
      const platform = new Platform(world, setting, folder)
      const played = platform.start().then(() => program(platform))
      return Promise.race([platform.broken, played.then(() => undefined)])
    }),
  )
}

export function runPlan(plan: Plan, runWorld?: RunWorld): Promise<Finding | undefined> {
  const program = async (platform: Platform): Promise<void> => {
    for (const event of plan.events) await platform.play(event)
    await platform.finish()
  }
  const { pods, isOrdered } = plan.setting
  const counts = plan.events.map((event) => (event.kind === 'scale' ? event.pods : Infinity))
  const setting = { minProcesses: Math.min(isOrdered === true ? 1 : pods, ...counts), ...plan.setting }
  return onPlatform({ ...plan, setting }, program, runWorld)
}

export function storyOf({ setting, events }: Plan, { law, what, timeline }: Finding): string {
  return [`${law}: ${what}`, JSON.stringify({ setting, events }), ...timeline].join('\n')
}
