/**
 * How processes without names found a cluster: which of them is which replica, decided once.
 *
 * There is nobody to ask, so each process tells all others what it has chosen, and its choices are promises:
 *
 * 1. The first by name of those that hear each other draws a plan for exactly as many processes as there are replicas, unless
 *    it hears of a plan that is under way.
 * 2. Each of them *grants* it, and grants no other meanwhile.
 * 3. A process that has heard of all grants *takes* its place. One that waits in vain *declines*. Neither is undone.
 * 4. The cluster is founded once a majority has taken its places, and a plan is over once a majority has declined it.
 *    Until one of them is known, the process is bound.
 *
 * A majority cannot do both. Two clusters of one name, each with a majority, therefore need as many processes at one time as
 * there are replicas, and a majority more. A process that ends takes its promises with it, which this allows for.
 *
 * The host tells everybody what `says` returns, whenever it changes and in every heartbeat.
 */
import type { Random } from '../base/random.ts'

/** A process that has no place yet. */
export interface Fellow {
  /** Drawn at random, so no two are the same. */
  readonly name: string
  /** Where it can be reached. */
  readonly url: string
}

export interface Plan {
  /** Drawn at random. It becomes the number of the founding. */
  readonly number: number
  /** In the order of the replicas that they become. */
  readonly fellows: readonly Fellow[]
}

type Choice = 'granted' | 'taken' | 'declined'

/** What a process tells all others. */
export interface Said extends Fellow {
  /** Rises with everything that this process says: what arrives later can have been said before. */
  readonly turn: number
  /** The names of those that it hears. */
  readonly hears: readonly string[]
  /** The plan to which it is bound. */
  readonly plan: Plan | undefined
  readonly choice: Choice | undefined
  /** The numbers of plans that it has declined. */
  readonly declined: readonly number[]
}

export interface FoundingConfig {
  readonly self: Fellow
  /** How many replicas the cluster has. */
  readonly size: number
  readonly heartbeatMs: number
  readonly random: Random
}

/** A fellow is there as long as it is heard within so many heartbeats. */
const PRESENT_BEATS = 3
/** How long all grants may take. */
const GRANT_BEATS = 5
/** After so many heartbeats without a majority for either choice, the others are gone. */
const BOUND_BEATS = 20
const DECLINED_MAX = 32

export class Founding {
  readonly #config: FoundingConfig
  readonly #heard = new Map<string, { readonly said: Said; readonly atMs: number }>()
  /** Foundings of processes that are replicas already, and when one was met last. */
  readonly #founded = new Map<number, number>()
  #plan: Plan | undefined
  #choice: Choice | undefined
  #declined: readonly number[] = []
  /** When the plan was granted. */
  #boundAtMs = 0
  #proposesAtMs = -Infinity
  #turn = 0

  constructor(config: FoundingConfig) {
    this.#config = config
  }

  /** For all others. `hears` is as of then. */
  says(nowMs: number): Said {
    const hears = this.#present(nowMs).map(({ name }) => name)
    const { self } = this.#config
    return { ...self, turn: ++this.#turn, hears, plan: this.#plan, choice: this.#choice, declined: this.#declined }
  }

  /** The plan by which this process is a replica now. */
  get founded(): Plan | undefined {
    const plan = this.#plan
    if (plan === undefined || this.#choice !== 'taken') return undefined
    return this.#founded.has(plan.number) || this.#isMajority(this.#count('taken')) ? plan : undefined
  }

  /** Whether this process is bound to a plan that nobody else will decide. It has to begin again under another name. */
  isLeftAlone(nowMs: number): boolean {
    return (
      this.#plan !== undefined &&
      this.founded === undefined &&
      nowMs - this.#boundAtMs >= BOUND_BEATS * this.#config.heartbeatMs
    )
  }

  /** Another process told this. */
  heard(said: Said, nowMs: number): void {
    if (said.name === this.#config.self.name || said.turn <= (this.#heard.get(said.name)?.said.turn ?? 0)) return
    this.#heard.set(said.name, { said, atMs: nowMs })
    this.#decide(nowMs)
  }

  /** A process is a replica of the cluster that was founded under this number. */
  met(founding: number, nowMs: number): void {
    this.#founded.set(founding, nowMs)
    this.#decide(nowMs)
  }

  /** In every heartbeat, several times. `isClear` unless somebody may be there that this process does not hear. */
  tick(nowMs: number, { isClear }: { readonly isClear: boolean }): void {
    this.#decide(nowMs)
    if (this.#plan === undefined && isClear && !this.#knowsCluster(nowMs)) this.#propose(nowMs)
  }

  #decide(nowMs: number): void {
    if (this.#plan === undefined) this.#grant(nowMs)
    const plan = this.#plan
    if (plan === undefined) return
    if (this.#choice === 'granted') {
      const isTaken = this.#founded.has(plan.number) || this.#count('taken') > 0
      const isGranted = this.#count('granted') + 1 === plan.fellows.length
      const isLate = nowMs - this.#boundAtMs >= GRANT_BEATS * this.#config.heartbeatMs
      if (isTaken || isGranted) this.#choice = 'taken'
      else if (isLate || this.#count('declined') > 0) this.#decline(plan, nowMs)
    }
    if (!this.#founded.has(plan.number) && this.#isMajority(this.#count('declined')))
      this.#plan = this.#choice = undefined
  }

  /** Somebody that is heard has drawn a plan with this process in it. */
  #grant(nowMs: number): void {
    const { self } = this.#config
    if (this.#knowsCluster(nowMs)) return
    for (const { plan, choice } of this.#present(nowMs)) {
      const isOpen = plan !== undefined && choice === 'granted' && !this.#declined.includes(plan.number)
      if (isOpen && plan.fellows.some(({ name }) => name === self.name)) return this.#bind(plan, nowMs)
    }
  }

  #bind(plan: Plan, nowMs: number): void {
    this.#plan = plan
    this.#choice = 'granted'
    this.#boundAtMs = nowMs
  }

  /** Two plans can have met half-way, so the next one is drawn after a random time. */
  #decline({ number }: Plan, nowMs: number): void {
    const { random, heartbeatMs } = this.#config
    this.#choice = 'declined'
    this.#declined = [...this.#declined, number].slice(-DECLINED_MAX)
    this.#proposesAtMs = nowMs + random.below(GRANT_BEATS * heartbeatMs)
  }

  #propose(nowMs: number): void {
    const { self, size, random } = this.#config
    const isUnderWay = this.#present(nowMs).some(({ plan, choice }) => plan !== undefined && choice !== 'declined')
    if (nowMs < this.#proposesAtMs || isUnderWay) return
    const free = this.#present(nowMs).filter(({ plan, hears }) => plan === undefined && hears.includes(self.name))
    if (free.some(({ name }) => name < self.name)) return
    const chosen: Said[] = []
    for (const said of free.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      const hearsAll = chosen.every(({ name, hears }) => hears.includes(said.name) && said.hears.includes(name))
      if (hearsAll && chosen.length < size - 1) chosen.push(said)
    }
    if (chosen.length < size - 1) return
    const fellows = [self, ...chosen.map(({ name, url }) => ({ name, url }))]
    this.#bind({ number: random.identity(), fellows }, nowMs)
    this.#decide(nowMs)
  }

  #knowsCluster(nowMs: number): boolean {
    return [...this.#founded.values()].some((atMs) => nowMs - atMs < BOUND_BEATS * this.#config.heartbeatMs)
  }

  #present(nowMs: number): readonly Said[] {
    const sinceMs = nowMs - PRESENT_BEATS * this.#config.heartbeatMs
    return [...this.#heard.values()].filter(({ atMs }) => atMs > sinceMs).map(({ said }) => said)
  }

  /** How many of the plan's processes have made this choice, this one among them. Whoever has taken has granted. */
  #count(choice: Choice): number {
    const plan = this.#plan as Plan
    const own = this.#choice === choice && choice !== 'granted' ? 1 : 0
    const others = plan.fellows.filter(({ name }) => {
      const said = this.#heard.get(name)?.said
      if (said === undefined) return false
      if (choice === 'declined') return said.declined.includes(plan.number)
      if (said.plan?.number !== plan.number) return false
      return choice === 'taken' ? said.choice === 'taken' : said.choice !== 'declined'
    })
    return own + others.length
  }

  #isMajority(count: number): boolean {
    return 2 * count > this.#config.size
  }
}
