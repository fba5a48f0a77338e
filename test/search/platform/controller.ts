/** The controllers of Kubernetes, as far as a fleet notices them: a Deployment, or with volumes a StatefulSet. */
import type { Setting } from './plan.ts'
import type { Pod, Pods, Release } from './pods.ts'

const SYNC_MS = 200

export class Controller {
  count: number
  release: Release = { number: 1 }
  /** While set, it neither creates nor deletes pods. */
  isHeld = false
  minReadyMs: number
  /** The slots of a StatefulSet whose pods cannot be scheduled for now. */
  readonly blocked = new Set<number>()
  /** The slots whose fixed ids have left the cluster for good. */
  readonly retired = new Set<number>()
  /** Called for the next pod that is created. */
  onCreated: ((pod: Pod) => void) | undefined
  #isStarting: boolean
  readonly #pods: Pods
  readonly #setting: Setting

  constructor(pods: Pods, setting: Setting) {
    this.#pods = pods
    this.#setting = setting
    this.count = setting.pods
    this.#isStarting = setting.isOrdered === true
    this.minReadyMs = setting.preStopMs === undefined ? 0 : setting.preStopMs + 1_000
    setInterval(() => this.#sync(), SYNC_MS)
  }

  /** Whether all pods run the release and are ready. Terminating pods do not count. */
  get isDone(): boolean {
    const { live } = this.#pods
    return (
      live.length === this.count - this.retired.size &&
      live.every((pod) => pod.release === this.release && this.#isAvailable(pod))
    )
  }

  /** The defaults of a Deployment. Where a copy outlasts the grace period, those of the manifests. */
  get limits(): { readonly surge: number; readonly unavailable: number } {
    if (this.#setting.isLarge === true) return { surge: 1, unavailable: 0 }
    return { surge: Math.ceil(this.count / 4), unavailable: Math.floor(this.count / 4) }
  }

  #isAvailable({ readySinceMs }: Pod): boolean {
    return this.#pods.nowMs - readySinceMs >= this.minReadyMs
  }

  #sync(): void {
    const { live } = this.#pods
    this.#isStarting &&= live.length < this.count
    if (this.isHeld || (this.#isStarting && !live.every((pod) => this.#isAvailable(pod)))) return
    if (this.#setting.storage === 'volume') this.#syncStatefulSet()
    else this.#syncDeployment()
  }

  #syncDeployment(): void {
    const pods = this.#pods
    const { surge, unavailable } = this.limits
    const current = pods.live.filter(({ release }) => release === this.release)
    const old = pods.live.filter(({ release }) => release !== this.release)
    for (const pod of current.slice(this.count)) void pods.delete(pod)
    const missing = Math.min(this.count - current.length, this.count + surge - pods.live.length)
    for (let made = 0; made < (this.#isStarting ? 1 : missing); made++) this.create()
    for (const pod of old) {
      const available = pods.live.filter((one) => this.#isAvailable(one)).length
      const isBad = pod.release.number > this.release.number && !this.#isAvailable(pod)
      if (isBad || available > this.count - unavailable) void pods.delete(pod)
    }
  }

  #syncStatefulSet(): void {
    const pods = this.#pods
    for (const pod of pods.live) if (pod.slot >= this.count || this.retired.has(pod.slot)) void pods.delete(pod)
    for (let slot = 0; slot < this.count; slot++) {
      if (this.blocked.has(slot) || this.retired.has(slot)) continue
      if (pods.all.some((pod) => pod.slot === slot && !pod.isGone)) continue
      this.create(slot)
      if (this.#isStarting) return
    }
    const old = pods.live.filter(({ release }) => release !== this.release).toSorted((a, b) => b.slot - a.slot)
    const isWhole =
      pods.live.length === this.count - this.retired.size && pods.live.every((pod) => this.#isAvailable(pod))
    // A pod of a release that was rolled back has to be deleted by hand.
    const next = old.find(({ release }) => release.number > this.release.number) ?? (isWhole ? old[0] : undefined)
    if (next !== undefined) void pods.delete(next)
  }

  create(slot: number = this.#freeSlot): void {
    const pod = this.#pods.create(this.release, slot)
    this.onCreated?.(pod)
    this.onCreated = undefined
  }

  /** Spreads the pods of each release over the zones. */
  get #freeSlot(): number {
    const taken = new Set(this.#pods.live.filter(({ release }) => release === this.release).map(({ slot }) => slot))
    let slot = 0
    while (taken.has(slot)) slot++
    return slot
  }
}
