/**
 * Draws the program of a seed. It has a few acts of calls, and between them keys move there and back, nodes restart, and time
 * passes. A program keeps to a few subjects, so that their calls meet (Groce et al., "Swarm Testing", 2012).
 */
import { Random } from '../../../src/core/base/random.ts'
import { MACHINES, NEWCOMERS, REPLICAS, type MachineName, type ReplicaId } from './fleet.ts'
import {
  FEATURES,
  GRACE_MS,
  isHealthy,
  MAPS,
  type Action,
  type Attempt,
  type Call,
  type CartsName,
  type Change,
  type Fault,
  type Feature,
  type HandleOptions,
  type MapName,
  type PlainCall,
  type Program,
  type RegistersName,
  type Setting,
  type Step,
} from './programs.ts'

/** The subjects of late calls, by their keyspace. Only `cursors` has none of its own. */
const SUBJECTS = ['paid', 'carts', 'carts', 'stamps', 'registers', 'led', 'seats', 'own', 'visits', 'cursors'] as const
type Subject = (typeof SUBJECTS)[number]

/** Each payment has an octal digit of its counter to itself. */
const PAYMENTS_MAX = 16
const REVISITS_MAX = 16
const EVERYONE = [...REPLICAS, ...NEWCOMERS]

const QUORUMS = [
  { read: 'one', write: 'all' },
  { read: 'all', write: 'one' },
  { read: 'all', write: 'all' },
] as const

function drawHandles(random: Random): HandleOptions {
  const local = random.pick([{}, { ttlMs: 3_600_000 }, { timeoutMs: 6_000 }])
  return { names: random.pick(['all', 'mode', 'none']), ...local }
}

function drawSetting(seed: number, random: Random): Setting {
  const faults = (['none', 'failures', 'delays', 'none', 'failures'] as const)[Math.floor(seed / 2) % 5] ?? 'none'
  const isSmall = changesMembers(seed) && faults !== 'failures' && random.chance(0.2)
  const isLarge = !changesMembers(seed) && faults === 'failures' && random.chance(0.15)
  const key = (): string => `key-${random.below(1_000)}`
  return {
    faults,
    founders: isSmall ? ['a'] : isLarge ? EVERYONE : REPLICAS,
    isInMemory: !changesMembers(seed) && faults !== 'failures' && random.chance(0.25),
    hasShortGrace: random.chance(0.25),
    isBusy: changesMembers(seed) && faults !== 'failures' && random.chance(0.25),
    handles: random.chance(isSmall ? 0.7 : 0.2) ? drawHandles(random) : { names: 'all' },
    keys: [`${key()}a`, `${key()}b`, `${key()}c`],
  }
}

const changesMembers = (seed: number): boolean => seed % 2 === 1

class Drawing {
  readonly steps: Step[] = []
  readonly #random: Random
  readonly #setting: Setting
  readonly #maps: readonly MapName[]
  readonly #features: readonly Feature[]
  readonly #subjects: readonly Subject[]
  /** The changes that take keys away, and those that bring them back. */
  readonly #moves: readonly (readonly Change[])[]
  /** Whether targets also come at any moment, often before the last one is reached. */
  readonly #isRestless: boolean
  readonly #favourite: MachineName
  #moved = 0

  constructor(seed: number, setting: Setting, random: Random) {
    this.#random = random
    this.#setting = setting
    const maps = ['plain', 'plain', 'plain', ...Object.keys(MAPS)] as MapName[]
    // Only the default levels order the calls of a map, and a restore brings back CP and `lww` values whose tombstones are gone.
    const fits = (kind: Feature): boolean =>
      kind === 'alter' ? !isHealthy(setting) : kind !== 'restore' || !setting.hasShortGrace
    const likely: Subject = setting.isInMemory
      ? 'registers'
      : isHealthy(setting)
        ? random.pick(['paid', 'carts'])
        : 'seats'
    this.#favourite = setting.isInMemory ? 'client' : random.pick(MACHINES)
    this.#maps = this.#some(maps, 3)
    this.#features = this.#some(FEATURES.filter(fits), 3)
    this.#subjects = [random.pick(SUBJECTS), ...(random.chance(0.6) ? [likely] : [])]
    this.#moves = changesMembers(seed) ? this.#movesOfMembers() : this.#movesOfCopies()
    this.#isRestless = changesMembers(seed) && setting.founders.length > 1 && random.chance(0.25)
  }

  draw(): void {
    const random = this.#random
    const lateShare = random.pick([0.2, 0.6, 0.9])
    for (let acts = random.pick([3, 3, 4]); acts > 0; acts--) {
      for (let left = 3 + random.below(10); left > 0; left--) {
        if (this.#setting.faults !== 'none' && random.chance(0.16)) this.#add({ fault: this.#fault() })
        else if (this.#isRestless && random.chance(0.12)) this.#add({ change: this.#target(this.#members()) })
        else if (random.chance(lateShare)) this.#late(random.pick(this.#subjects))
        else this.#call(this.#plainCall())
      }
      if (acts === 1) return
      this.#interlude()
      if (random.chance(0.7)) this.#revisit()
    }
  }

  /** Uses much of what earlier acts have left, as a worker does that goes through its journal. */
  #revisit(): void {
    const random = this.#random
    for (const step of this.steps.filter(() => random.chance(0.7)).slice(0, REVISITS_MAX)) {
      if (!('call' in step)) continue
      const { name: of, by, call } = step
      if (call.kind === 'claim') this.#add({ by: 'client', call: { kind: 'check', of } })
      else if ('attempt' in call && call.attempt !== 'usual') this.#add({ by, chore: { kind: 'retry', of } })
      if (call.kind === 'append') this.#add({ by, call: { ...call, attempt: 'usual' } })
      if (call.kind !== 'read' && (call.kind !== 'put' || random.chance(0.7))) continue
      // The old context meets a value that it has not seen.
      const put = { kind: 'put', in: call.in, attempt: 'usual' } as const
      this.#add({ by, call: put })
      this.#call({ ...put, of }, 40)
    }
  }

  #some<Item>(items: readonly Item[], most: number): Item[] {
    return Array.from({ length: 1 + this.#random.below(most) }, () => this.#random.pick(items))
  }

  #add(action: Action, afterMs = this.#pause()): string {
    const name = `v${this.steps.length}`
    this.steps.push({ name, afterMs, ...action })
    return name
  }

  /** In a healthy cluster calls are so close that they overlap. */
  #pause(): number {
    return this.#random.pick(isHealthy(this.#setting) ? [0, 1, 3, 6, 12, 40, 40, 300] : [0, 2, 6, 20, 40, 300, 1_500])
  }

  #machine(): MachineName {
    return this.#random.pick(MACHINES)
  }

  /** Mostly the same process, so that its writes follow each other. */
  #worker(): MachineName {
    return this.#random.chance(0.7) ? this.#favourite : this.#machine()
  }

  #call(call: Call, afterMs?: number): string {
    return this.#add({ by: this.#machine(), call }, afterMs)
  }

  #plainCall(): PlainCall {
    const random = this.#random
    const [map, at] = [random.pick(this.#maps), random.below(17)]
    const way = random.pick(['map', 'map', 'map', 'many', 'keyv', 'unstorage'] as const)
    if (at < 3 && (map === 'registers' || map === 'led')) return { kind: random.pick(['take', 'set-new']), map }
    if (at < 8) return { kind: random.pick(['set', 'set', 'get', 'get', 'delete']), map, way }
    if (at < 12) {
      const kind = random.pick(['update', 'slow-update'] as const)
      // A last-writer-wins map refuses a strict update.
      return map === 'latest' ? { kind: 'set', map, way } : { kind, map }
    }
    if (at < 13) return { kind: random.pick(['set-brief', 'scan', 'clear']), map }
    return { kind: random.pick(this.#features.includes('drop') ? [...this.#features, 'note'] : this.#features) }
  }

  /** The names of the steps so far with such calls. */
  #named(kinds: readonly Call['kind'][], keyspace?: string): string[] {
    const fits = (call: Call): boolean => kinds.includes(call.kind) && (!('in' in call) || call.in === keyspace)
    return this.steps.filter((step) => 'call' in step && fits(step.call)).map(({ name }) => name)
  }

  /** Uses one of these steps with the given probability. */
  #uses(names: readonly string[], probability: number, use: (of: string) => unknown): boolean {
    const isUsed = names.length > 0 && this.#random.chance(probability)
    if (isUsed) use(this.#random.pick(names))
    return isUsed
  }

  #retries(names: readonly string[], probability: number): boolean {
    return this.#uses(names, probability, (of) => this.#add({ by: this.#machine(), chore: { kind: 'retry', of } }))
  }

  #attempt(): Attempt {
    return this.#random.pick(['named', 'named', 'named', 'hasty', 'usual'])
  }

  #late(subject: Subject): unknown {
    const random = this.#random
    switch (subject) {
      case 'paid': {
        const paid = this.#named(['pay'])
        if (this.#retries(paid, 0.25)) return
        const pays = paid.length < PAYMENTS_MAX && random.chance(0.85)
        if (!pays) return this.#call({ kind: 'balance' })
        return this.#add({ by: this.#worker(), call: { kind: 'pay', digit: paid.length, attempt: this.#attempt() } })
      }
      case 'carts':
      case 'stamps':
        return this.#onCarts(subject)
      case 'registers':
      case 'led':
        return this.#onRegisters(subject)
      case 'seats': {
        if (this.#uses(this.#named(['claim']), 0.6, (of) => this.#call({ kind: 'check', of }))) return
        const attempt = isHealthy(this.#setting) ? 'hasty' : 'cut-off'
        return this.#add({ by: this.#worker(), call: { kind: 'claim', attempt } })
      }
      case 'own':
        return this.#call({ kind: random.pick(['own-put', 'own-put', 'own-get', 'own-get', 'own-delete']) }, 30)
      case 'visits':
        if (random.chance(0.7)) return this.#call({ kind: 'visit' })
        return this.#add({ by: this.#machine(), chore: { kind: 'reopen', options: drawHandles(random) } })
      case 'cursors':
        if (random.chance(0.6)) return this.#call(this.#plainCall())
        return this.#add({ by: this.#machine(), chore: { kind: 'resume', map: random.pick(this.#maps) } })
    }
  }

  #onCarts(keyspace: CartsName): void {
    const random = this.#random
    const write = { in: keyspace, attempt: this.#attempt() }
    const writeWith = (kind: 'put' | 'erase') => (of: string) => this.#call({ kind, ...write, of })
    const contexts = this.#named(['read', 'put'], keyspace)
    if (this.#retries(this.#named(['put', 'erase'], keyspace), 0.25)) return
    if (this.#uses(contexts, 0.25, writeWith(random.pick(['put', 'put', 'erase'])))) return
    if (contexts.length === 0 || random.chance(0.55)) return void this.#call({ kind: 'put', ...write })
    const of = this.#call({ kind: 'read', in: keyspace })
    if (random.chance(0.5)) this.#call({ kind: random.pick(['put', 'erase']), ...write, of }, 40)
  }

  #onRegisters(keyspace: RegistersName): void {
    const random = this.#random
    if (this.#retries(this.#named(['append'], keyspace), 0.2)) return
    if (this.#uses(this.#named(['look'], keyspace), 0.2, (of) => this.#call({ kind: 'swap', in: keyspace, of }))) return
    if (random.chance(0.1)) return void this.#call({ kind: 'delete', map: keyspace, way: 'map' })
    if (random.chance(0.3)) return void this.#call({ kind: 'look', in: keyspace })
    // A process that writes a key twice in a row reserves its next ballot.
    const by = this.#setting.isInMemory ? this.#favourite : this.#worker()
    this.#add({ by, call: { kind: 'append', in: keyspace, attempt: this.#attempt() } })
    while (random.chance(0.5)) this.#add({ by, call: { kind: 'append', in: keyspace, attempt: 'usual' } }, 40)
  }

  #fault(): Fault {
    const random = this.#random
    const [from, to, replica] = [this.#machine(), this.#machine(), random.pick(REPLICAS)]
    const at = random.below(isHealthy(this.#setting) ? 10 : 42)
    if (at < 5) return { kind: 'slow', from, to, delayMs: random.pick([5, 12, 30, 100]) }
    if (at < 10) return { kind: 'skew', machine: from, aheadMs: random.pick([-200, -20, 20, 200]) }
    if (at < 20) return { kind: 'cut', from, to }
    if (at < 30) return { kind: random.pick(['isolate', 'pause', 'crash', 'drain']), replica }
    return at < 40 ? { kind: 'heal' } : { kind: 'wipe', replica }
  }

  /** In a healthy cluster the processes that make calls stay. */
  #members(): readonly ReplicaId[] {
    const stays = (id: ReplicaId): boolean => isHealthy(this.#setting) && id <= 'c'
    const ids = EVERYONE.filter((id) => stays(id) || this.#random.chance(0.7))
    return ids.length < 3 ? this.#members() : ids
  }

  #target(ids: readonly ReplicaId[], isAwaited = false): Change {
    return { kind: 'members', ids, isAwaited }
  }

  #movesOfMembers(): readonly (readonly Change[])[] {
    const isSmall = this.#setting.founders.length === 1
    const there = this.#random.chance(0.5) ? EVERYONE : this.#members()
    const targets = isSmall ? [this.#random.pick([REPLICAS, ['a', 'b'] as const]), REPLICAS, there] : [there, REPLICAS]
    return targets.map((ids) => [this.#target(ids)])
  }

  #movesOfCopies(): readonly (readonly Change[])[] {
    const { isInMemory, founders } = this.#setting
    const names = new Set([...this.#subjects, ...this.#maps.slice(0, 1)])
    const keyspaces = [...names].filter((name) => name !== 'led' && name !== 'cursors' && name !== 'visits')
    const isLarge = founders.length > 3
    if (isInMemory || (!isLarge && this.#random.chance(0.5))) return []
    // A write at `quorum` has to survive a lost disk.
    const there = isLarge ? 5 : this.#random.pick(isHealthy(this.#setting) ? [1, 2, 2] : [2])
    return [there, 3].map((n) =>
      keyspaces.slice(0, 2).map((keyspace) => ({ kind: 'alter', keyspace, options: { n }, isAwaited: false })),
    )
  }

  #interlude(): void {
    const random = this.#random
    const { hasShortGrace, isInMemory, founders } = this.#setting
    const change = (one: Change): unknown => this.#add({ change: one })
    if (hasShortGrace && random.chance(this.#moved % 2 === 1 ? 0.9 : 0.3)) this.#outlastGrace()
    if (this.#moves.length > 0 && (this.#moved === 0 || random.chance(0.9))) {
      const isAwaited = random.chance(0.8)
      for (const move of this.#moves[this.#moved++ % this.#moves.length] ?? []) change({ ...move, isAwaited } as Change)
      // The former holders erase the keys after a heartbeat.
      if (isAwaited && random.chance(0.8)) change({ kind: 'rest', forMs: 1_500 })
    }
    if (!isHealthy(this.#setting)) return
    if (this.#subjects.includes('visits') && founders.length > 1 && !isInMemory) {
      change({ kind: 'alter', keyspace: 'visits', options: random.pick(QUORUMS), isAwaited: true })
    }
    if (!random.chance(isInMemory || this.#moved === 2 ? 0.6 : 0.15)) return
    change(
      isInMemory ? { kind: 'start-over' } : { kind: 'restart', ids: random.pick([REPLICAS, [random.pick(REPLICAS)]]) },
    )
  }

  /** Deletes keys, and waits until their tombstones are collected. */
  #outlastGrace(): void {
    for (const subject of new Set(this.#subjects)) {
      if (subject === 'own') this.#call({ kind: 'own-delete' }, 60)
      if (subject === 'registers' || subject === 'led') this.#call({ kind: 'delete', map: subject, way: 'map' }, 60)
      if (subject !== 'carts' && subject !== 'stamps') continue
      const of = this.#call({ kind: 'read', in: subject }, 60)
      this.#call({ kind: 'erase', in: subject, attempt: 'usual', of }, 60)
    }
    this.#add({ change: { kind: 'rest', forMs: 1.5 * GRACE_MS } })
  }
}

/** The members change in the programs of odd seeds. Of five programs two have no fault, one has delays, and two have failures. */
export function programOf(seed: number): Program {
  const random = new Random(seed)
  const setting = drawSetting(seed, random)
  const drawing = new Drawing(seed, setting, random)
  drawing.draw()
  return { seed, ...setting, steps: withBoundedReads(drawing.steps, random) }
}

/** In half of the programs one process keeps reading a map that the others write. */
function withBoundedReads(steps: readonly Step[], random: Random): readonly Step[] {
  const maps = steps.flatMap((step) =>
    'call' in step && 'map' in step.call && step.call.map !== 'sloppy' ? [step.call.map] : [],
  )
  if (maps.length === 0 || random.chance(0.5)) return steps
  const [map, by, usualMs] = [random.pick(maps), random.pick(MACHINES), random.pick([5, 40, 300, 2_000])]
  return steps.flatMap((step) => {
    if (!('call' in step) || random.chance(0.4)) return [step]
    const call = {
      kind: 'bounded-get',
      map,
      maxStaleMs: random.chance(0.8) ? usualMs : random.pick([0, 5, 40]),
    } as const
    return [step, { name: `r${step.name}`, afterMs: 0, by, call }]
  })
}
