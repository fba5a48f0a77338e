/**
 * A model of moving a group to other members by numbered layouts, as it is to be built: join, seal, gather, switch, free.
 *
 * The group has values that are written and deleted, a register, and a lease. Calls and movers are coroutines that a seed
 * interleaves at every message, and that may act on any layout of the past. That layouts are chosen one after the other is
 * taken for granted. After Lynch and Shvartsman, "RAMBO" (2002), and Lamport, Malkhi and Zhou, "Vertical Paxos" (2009).
 */
import { Random } from '../../../../src/core/base/random.ts'

export type Variant =
  | 'no-seal'
  | 'seal-of-too-few'
  | 'no-floor'
  | 'lease-not-copied'
  | 'identity-over-empty-disk'
  | 'switch-before-gather'
  | 'taken-again-without-free'
  | 'collected-without-seal'

const MEMBERS = 5
const LEASE_TURNS = 150
const TURNS = 500

class Store {
  /** Requests under a lower layout are refused. */
  sealed = 0
  /** By key: `true` for a value, `false` for its tombstone. */
  values = new Map<number, boolean>()
  promised = 0
  accepted = { ballot: 0, changes: [] as readonly number[] }
  /** By holder: the turn in which its lease ends. */
  leases = new Map<number, number>()
  isLost = false

  merge(values: Iterable<readonly [number, boolean]>): void {
    for (const [key, isThere] of values) this.values.set(key, isThere && this.values.get(key) !== false)
  }

  free(number: number): void {
    Object.assign(this, new Store(), { sealed: number, isLost: this.isLost })
  }
}

interface Layout {
  readonly number: number
  readonly now: readonly Store[]
  readonly next?: readonly Store[]
}

/** Pauses at each message, and ends with whether it has succeeded. */
type Work = Generator<void, boolean>

class Model {
  readonly broken = new Set<string>()
  readonly counts = { moves: 0, reads: 0, rounds: 0, leases: 0, collected: 0 }
  readonly #random: Random
  readonly #variant: Variant | undefined
  readonly #stores = Array.from({ length: MEMBERS }, () => new Store())
  readonly #layouts: Layout[] = [{ number: 0, now: this.#stores.slice(0, 3) }]
  /** With the turn in which each began. */
  readonly #running = new Map<Work, number>()
  #turn = 0
  /** Acknowledged writes, and keys whose delete has begun, with the turn in which it was acknowledged. */
  readonly #written = new Set<number>()
  readonly #deleted = new Map<number, number>()
  /** By key: when all replicas of the group had its tombstone. */
  readonly #spread = new Map<number, { readonly number: number; readonly turn: number }>()
  #chosen: readonly number[] = []
  readonly #held = new Map<number, number>()

  constructor(seed: number, variant: Variant | undefined) {
    this.#random = new Random(seed)
    this.#variant = variant
  }

  run(): void {
    const random = this.#random
    // Each run keeps to one kind of call, so that calls of a kind meet.
    const call = random.pick([this.#value.bind(this), this.#round.bind(this), this.#lease.bind(this)])
    const rate = random.pick([0.05, 0.3])
    const calmTurns = random.pick([0, 40])
    this.#abandonRound()
    for (; this.#turn < TURNS; this.#turn++) {
      const known = random.chance(0.7) ? this.#latest : random.pick(this.#layouts)
      if (this.#running.size < 4 && random.chance(rate))
        this.#running.set(random.chance(0.3) || this.#turn < calmTurns ? this.#move() : call(known), this.#turn)
      if (random.chance(0.003)) this.#loseDisk()
      this.#collect()
      const [oldest, ...others] = this.#running.keys()
      // The oldest is slow, and so is overtaken by whole moves.
      const work = others.length === 0 || random.chance(0.1) ? oldest : random.pick(others)
      if (work?.next().done === true) this.#running.delete(work)
    }
  }

  /** A majority has promised a high ballot, and one member has accepted its value. */
  #abandonRound(): void {
    const [first, second] = this.#stores as [Store, Store]
    first.promised = second.promised = 50 * TURNS
    first.accepted = { ballot: first.promised, changes: [-1] }
  }

  get #latest(): Layout {
    return this.#layouts.at(-1) as Layout
  }

  #some(stores: readonly Store[], count: number): Store[] {
    const left = [...stores]
    return Array.from({ length: count }, () => left.splice(this.#random.below(left.length), 1)[0] as Store)
  }

  #majority(stores: readonly Store[]): Store[] {
    return this.#some(stores, (stores.length >> 1) + 1)
  }

  /** Asks one after the other, until one refuses. */
  *#ask(stores: readonly Store[], { number }: Layout, answer: (store: Store) => boolean | void): Work {
    for (const store of stores) {
      yield
      if (store.isLost || number < store.sealed || answer(store) === false) return false
    }
    return true
  }

  /** A majority of each list. */
  #quorum(layout: Layout, answer: (store: Store) => boolean | void): Work {
    const { now, next = now } = layout
    const both = next === now ? this.#majority(now) : [...new Set([...this.#majority(now), ...this.#majority(next)])]
    return this.#ask(both, layout, answer)
  }

  *#value(layout: Layout): Work {
    const live = [...this.#written].filter((key) => !this.#deleted.has(key))
    const what = this.#random.below(3)
    if (what === 0) return yield* this.#read(layout)
    const isDelete = what === 1 && live.length > 0
    const key = isDelete ? this.#random.pick(live) : this.#turn
    if (isDelete) this.#deleted.set(key, Infinity)
    if (!(yield* this.#quorum(layout, (store) => store.merge([[key, !isDelete]])))) return false
    if (isDelete) this.#deleted.set(key, this.#turn)
    else this.#written.add(key)
    return true
  }

  *#read(layout: Layout): Work {
    const [written, beganAt, seen] = [[...this.#written], this.#turn, new Store()]
    if (!(yield* this.#quorum(layout, (store) => seen.merge(store.values)))) return false
    this.counts.reads++
    for (const key of written) {
      const deletedAt = this.#deleted.get(key)
      if (deletedAt === undefined && !seen.values.has(key)) this.broken.add('a write is lost')
      if ((deletedAt ?? Infinity) < beganAt && seen.values.get(key) === true) this.broken.add('a deleted value is back')
    }
    return true
  }

  /**
   * A tombstone goes once all replicas of the group have it, nothing moves, and all that began before it has ended. They seal
   * the present layout first: a read under the joint one before it also asks members that have left, or were never switched
   * to, and these can still have the value.
   */
  #collect(): void {
    const { number, now, next } = this.#latest
    for (const [key, deletedAt] of next === undefined ? this.#deleted : []) {
      if (deletedAt === Infinity || now.some(({ isLost }) => isLost) || !now.some(({ values }) => values.has(key)))
        continue
      if (this.#spread.get(key)?.number !== number) {
        for (const store of now) store.merge([[key, false]])
        this.#spread.set(key, { number, turn: this.#turn })
      }
      if ((this.#spread.get(key)?.turn as number) >= Math.min(this.#turn, ...this.#running.values())) continue
      for (const store of now) store.values.delete(key)
      if (this.#variant !== 'collected-without-seal') for (const store of now) store.sealed = number
      this.counts.collected++
    }
  }

  /** A round of CASPaxos that appends a change, or none. Its proposer knows the promise of one acceptor. */
  *#round(layout: Layout, changesNothing = false): Work {
    const step = changesNothing ? 3 : 1 + this.#random.below(3)
    const ballot = (Math.floor(this.#random.pick(layout.now).promised / TURNS) + step) * TURNS + this.#turn
    const [before, change] = [this.#chosen, this.#turn]
    let found = new Store().accepted
    const prepare = (store: Store): boolean => {
      if (store.promised >= ballot) return false
      store.promised = ballot
      if (store.accepted.ballot > found.ballot) found = store.accepted
      return true
    }
    if (!(yield* this.#quorum(layout, prepare))) return false
    const changes = changesNothing ? found.changes : [...found.changes, change]
    const accept = (store: Store): boolean => {
      if (store.promised > ballot || this.#random.chance(0.1)) return false
      Object.assign(store, { promised: ballot, accepted: { ballot, changes } })
      return true
    }
    if (!(yield* this.#quorum(layout, accept))) return false
    this.counts.rounds++
    const begins = (all: readonly number[], part: readonly number[]): boolean =>
      part.every((one, at) => all[at] === one)
    if (begins(changes, this.#chosen)) this.#chosen = changes
    else if (!begins(changes, before) || !begins(this.#chosen, changes)) this.broken.add('a chosen change is lost')
    return true
  }

  *#lease(layout: Layout): Work {
    const [holder, endsAt] = [this.#random.below(2), this.#turn + LEASE_TURNS]
    const isFree = (leases: ReadonlyMap<number, number>): boolean => (leases.get(1 - holder) ?? 0) <= this.#turn
    const grant = ({ leases }: Store): boolean =>
      isFree(leases) && leases.set(holder, this.#turn + LEASE_TURNS).size > 0
    if (!(yield* this.#quorum(layout, grant)) || endsAt <= this.#turn) return false
    this.counts.leases++
    if (!isFree(this.#held)) this.broken.add('two hold one lease')
    this.#held.set(holder, Math.max(endsAt, this.#held.get(holder) ?? 0))
    return true
  }

  /** Another store takes the place of a lost one, under another identity. */
  #loseDisk(): void {
    const at = this.#random.below(MEMBERS)
    const store = this.#stores[at] as Store
    if (this.#variant === 'identity-over-empty-disk') return store.free(0)
    store.isLost = true
    this.#stores[at] = new Store()
  }

  /** Of two layouts with one number, one is chosen. */
  #choose(after: Layout, lists: Omit<Layout, 'number'>): boolean {
    return after === this.#latest && this.#layouts.push({ number: after.number + 1, ...lists }) > 0
  }

  /** Begins a move, or goes on with the one that is under way, or takes that back. */
  *#move(): Work {
    const { number, now, next } = this.#latest
    if (next !== undefined && this.#random.chance(0.2)) return this.#choose(this.#latest, { now })
    if (next === undefined) {
      const target = this.#some(this.#stores, this.#random.pick([1, 3, 3, 3, 5]))
      const newcomers =
        this.#variant === 'taken-again-without-free' ? [] : target.filter((store) => !now.includes(store))
      for (const store of newcomers) store.free(number + 1)
      this.#choose(this.#latest, { now, next: target })
    }
    const joint = this.#latest as Required<Layout>
    const gathered = new Store()
    if (!(yield* this.#seal(joint, gathered))) return false
    const isEarly = this.#variant === 'switch-before-gather' && this.#choose(joint, { now: joint.next })
    if (!(yield* this.#gather(joint, gathered))) return false
    if (isEarly || this.#choose(joint, { now: joint.next })) this.counts.moves++
    return true
  }

  #seal(joint: Layout, gathered: Store): Work {
    const sealed = this.#majority(joint.now).slice(this.#variant === 'seal-of-too-few' ? 1 : 0)
    return this.#ask(sealed, joint, (store) => {
      if (this.#variant !== 'no-seal') store.sealed = joint.number
      gathered.merge(store.values)
      gathered.promised = Math.max(gathered.promised, store.promised)
      if (store.accepted.ballot > 0) gathered.accepted = store.accepted
      for (const [holder, endsAt] of store.leases)
        gathered.leases.set(holder, Math.max(endsAt, gathered.leases.get(holder) ?? 0))
    })
  }

  *#gather(joint: Required<Layout>, gathered: Store): Work {
    if (gathered.accepted.ballot > 0 && !(yield* this.#round(joint, true))) return false
    return yield* this.#ask(this.#majority(joint.next), joint, (store) => {
      store.merge(gathered.values)
      if (this.#variant !== 'no-floor') store.promised = Math.max(store.promised, gathered.promised)
      if (this.#variant === 'lease-not-copied') return
      for (const [holder, endsAt] of gathered.leases)
        store.leases.set(holder, Math.max(endsAt, store.leases.get(holder) ?? 0))
    })
  }
}

export function runMoves(seed: number, variant?: Variant): Pick<Model, 'broken' | 'counts'> {
  const model = new Model(seed, variant)
  model.run()
  return model
}
