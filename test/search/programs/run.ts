/** Runs a program on real nodes in a virtual world, and records what its callers see. */
import { setTimeout as sleep } from 'node:timers/promises'
import { once } from '../../../src/adapters/schedule.ts'
import { QuorateError, type MapOptions } from '../../../src/index.ts'
import type { VirtualWorld } from '../../../src/tools/virtual/world.ts'
import { accountsIn, BRIEF_MS, carryOut, fillersOf, mapIn, mergedIn, processOf, type Process } from './calls.ts'
import { Fleet, REPLICAS, type MachineName, type ReplicaId } from './fleet.ts'
import { hasCode, isOpen, type Happening, type Line, type Observed, type Recorded } from './history.ts'
import { carryOutLate, isDropped, isLate, keyspaceOf, KEYSPACES, PATIENTLY } from './late-calls.ts'
import { Mirror } from './mirror.ts'
import { HANG_MS, Operator } from './operator.ts'
import {
  GRACE_MS,
  isHealthy,
  MAPS,
  type Call,
  type Change,
  type Chore,
  type LateCall,
  type MapName,
  type Program,
  type Step,
} from './programs.ts'

type Beginning = Pick<Recorded, 'by' | 'call' | 'name' | 'key'> & Partial<Pick<Recorded, 'source' | 'first' | 'isLast'>>

/** One watcher runs all the time. The other is interrupted, and goes on from its cursor in any process. */
interface Mirrors {
  readonly live: Mirror
  readonly resumed: Mirror
}

/** The most updates of a busy program. */
const PUSHES_MAX = 400
const REPLACING: ReadonlySet<Call['kind']> = new Set(['set', 'delete', 'clear'])
const COUNTED: ReadonlySet<Call['kind']> = new Set([
  'update',
  'slow-update',
  'set-new',
  'take',
  'count',
  'tag',
  'tag-many',
  'transfer',
  'hit',
  'merge',
])
const PROGRAM_MS_MAX = 5 * HANG_MS

class Run {
  readonly #program: Program
  readonly #fleet: Fleet
  readonly #operator: Operator
  readonly #processes: Map<MachineName, Process>
  readonly #lines: Line[]
  /** Those of all lives of the data. */
  readonly #calls: Recorded[] = []
  readonly #dues: number[] = []
  readonly #jobs = new Map<MachineName, ReturnType<typeof once>>()
  readonly #mirrors = new Map<MapName, Mirrors>()
  readonly #following: Promise<void>[] = []
  /** Ends the watchers that are to be resumed. */
  readonly #interrupt = new AbortController()
  #lifeBeganAtMs = 0
  #isBusy = false
  #pushes = 0
  /** Whether faults have ended for this life. A call of a paused process can still reach the point of its cut. */
  #isHealed = false

  constructor(program: Program, fleet: Fleet, processes: Map<MachineName, Process>, lines: Line[]) {
    this.#program = program
    this.#fleet = fleet
    this.#processes = processes
    this.#lines = lines
    this.#operator = new Operator(fleet, (id) => this.#killed(id))
    for (const call of this.#planned) {
      if ('map' in call)
        this.#mirrors.set(call.map, { live: new Mirror({ initial: program.seed % 3 > 0 }), resumed: new Mirror() })
    }
  }

  async play(): Promise<readonly Observed[]> {
    const lives: Observed[] = []
    const end = new AbortController()
    await this.#beginLife()
    for (const [name, { live, resumed }] of this.#mirrors) {
      const map = mapIn(this.#fleet.store('client'), name)
      this.#watch(live.follow(map, end.signal))
      this.#watch(resumed.follow(map, this.#interrupt.signal))
    }
    for (const step of this.#program.steps) {
      if (step.afterMs > 0) await sleep(step.afterMs)
      if ('change' in step && step.change.kind === 'start-over') lives.push(await this.#endLife())
      await this.#take(step)
    }
    lives.push(await this.#endLife())
    end.abort()
    await Promise.all(this.#following)
    return lives
  }

  get #planned(): readonly Call[] {
    return this.#program.steps.flatMap((step) => ('call' in step ? [step.call] : []))
  }

  get #life(): readonly Recorded[] {
    return this.#calls.filter(({ beganAtMs }) => beganAtMs >= this.#lifeBeganAtMs)
  }

  /** Its error is thrown when the program ends. */
  #watch(following: Promise<void>): void {
    this.#following.push(following)
    following.catch(() => {})
  }

  /** Registers the keyspaces, so that handles can leave out their options. */
  async #beginLife(): Promise<void> {
    this.#lifeBeganAtMs = this.#fleet.world.elapsedMs
    this.#isHealed = false
    const used = this.#planned.flatMap((call) => ('map' in call ? [call.map] : isLate(call) ? [keyspaceOf(call)] : []))
    const names = new Set(['plain', ...used, ...(this.#program.isBusy ? ['lists'] : [])])
    const keyspaces = Object.entries({ ...MAPS, ...KEYSPACES }).filter(([name]) => names.has(name))
    const store = this.#fleet.store('a')
    await Promise.all(
      keyspaces.map(([name, options]) =>
        store.map(name, { mode: 'ap', ...options } as MapOptions).get('none', PATIENTLY),
      ),
    )
    this.#isBusy = this.#program.isBusy
    if (this.#isBusy) void this.#keepBusy()
  }

  async #take(step: Step): Promise<void> {
    if ('call' in step) return this.#call(step.by, step.call, step.name)
    if ('chore' in step && step.chore.kind === 'retry') return this.#retry(step.by, step.chore.of)
    const line: Happening = { step, beganAtMs: this.#fleet.world.elapsedMs }
    this.#lines.push(line)
    if ('fault' in step) this.#operator.strike(step.fault)
    else if ('chore' in step) this.#doChore(step.by, step.chore)
    else await this.#change(step.change, line)
  }

  async #change(change: Change, line: Happening): Promise<void> {
    if (change.kind === 'rest') return sleep(change.forMs)
    if (change.kind === 'restart') {
      this.#isBusy = false
      await this.#until(() => !this.#calls.some(isOpen))
      await this.#operator.restart(change.ids)
      this.#isBusy = this.#program.isBusy
    } else if (change.kind === 'start-over') {
      await this.#operator.restart(this.#fleet.ids)
      await this.#beginLife()
    } else {
      const request = this.#operator.request(change).then((error) => (line.error = error))
      if (change.isAwaited) await request
    }
  }

  #isUp(by: MachineName): boolean {
    return by === 'client' || this.#operator.isUp(by)
  }

  /** From a timer of that machine, so that a process which is paused does nothing. */
  #on(by: MachineName, work: (process: Process) => void): void {
    this.#fleet.world.machine(by).run(() => setImmediate(() => work(this.#processes.get(by) as Process)))
  }

  #doChore(by: MachineName, chore: Chore): void {
    if (!this.#isUp(by)) return
    if (chore.kind === 'reopen')
      this.#on(by, ({ store }) => this.#processes.set(by, processOf(store, this.#program, chore.options)))
    if (chore.kind !== 'resume') return
    this.#on(by, ({ store }) => {
      const moment = new AbortController()
      setTimeout(() => moment.abort(), 100)
      const following = this.#mirrors.get(chore.map)?.resumed.followOnce(mapIn(store, chore.map), moment.signal)
      // The process can be killed before its watcher ends, so only a failure is waited for.
      following?.catch((error: Error) => {
        const isExcused = !isHealthy(this.#program) && error instanceof QuorateError
        if (!isExcused && !hasCode(error, 'QUORATE_CLOSED')) this.#watch(Promise.reject(error))
      })
    })
  }

  /** A call whose source has nothing for it yet is left out, except a `put`, which is then blind. */
  #call(by: MachineName, call: Call, name: string, isLast = false): void {
    const { keys } = this.#program
    const isOnFirst = !isLate(call) || keyspaceOf(call) in MAPS || call.kind === 'visit'
    for (const key of isOnFirst ? [keys[0]] : keys) {
      if (call.kind === 'claim' || call.kind === 'check') {
        const claim = call.kind === 'check' ? call.of : name
        for (const seat of [1, 2]) this.#begin({ by, call, name, key: `${key}/${claim}/${seat}`, isLast })
        continue
      }
      const of = 'of' in call ? call.of : undefined
      const source = this.#calls.find((one) => one.name === of && one.key === key && one.outcome === 'ok')
      if (of === undefined || source !== undefined) this.#begin({ by, call, name, key, source, isLast })
      else if (call.kind === 'put')
        this.#begin({ by, call: { kind: 'put', in: call.in, attempt: call.attempt }, name, key })
    }
  }

  #retry(by: MachineName, of: string): void {
    const firsts = this.#calls.filter(({ name, operation, first }) => name === of && operation && !first)
    for (const first of firsts)
      this.#begin({ by, call: first.call, name: of, key: first.key, source: first.source, first })
  }

  /** Repeats a plain write once, as its error says. Late calls have drawn retries. */
  #followAdvice(failed: Recorded, { retry, outcome }: QuorateError): void {
    const { by, call, name, key, isAdvised } = failed
    if (retry === 'no' || isAdvised === true || !(REPLACING.has(call.kind) || COUNTED.has(call.kind))) return
    // docs/reference/errors.md: a repeated `set` is a new write. The others still have to count once.
    const isNew = retry === 'safe' && (outcome === 'none' || REPLACING.has(call.kind))
    const again = { by, call, key, ...(isNew ? { name: `${name}r` } : { name, first: failed }) }
    const recorded = failed.isKilled === true ? undefined : this.#begin(again)
    if (recorded !== undefined)
      Object.assign(recorded, { isAdvised: true, operation: retry === 'safe' ? undefined : failed.operation })
  }

  #begin({ by, call, name, key, source, first, isLast = false }: Beginning): Recorded | undefined {
    const { world } = this.#fleet
    const isOwn = (one: Pick<Recorded, 'call' | 'key'>): boolean => one.call.kind.startsWith('own-') && one.key === key
    const before = isOwn({ call, key }) ? this.#calls.findLast(isOwn) : undefined
    // The calls of a session follow each other.
    if (!this.#isUp(by) || (before !== undefined && isOpen(before))) return undefined
    const times = { beganAtMs: world.elapsedMs, endedAtMs: Infinity }
    const recorded: Recorded = { by, call, name, key, source, first, isLast, ...times, outcome: 'open' }
    if (before?.session !== undefined) recorded.session = before.session
    this.#calls.push(recorded)
    this.#lines.push(recorded)
    const ended = (how: Partial<Recorded>): void => {
      if (recorded.isKilled !== true) Object.assign(recorded, how, { endedAtMs: world.elapsedMs })
    }
    const failed = (error: unknown): void => {
      const known = error instanceof QuorateError ? error : undefined
      ended({
        error,
        outcome: known?.outcome === 'none' ? 'none' : 'unknown',
        operation: recorded.operation ?? known?.operation,
      })
      if (known !== undefined) this.#followAdvice(recorded, known)
    }
    const cutOff = (): void =>
      void (by !== 'client' && !this.#isHealed && this.#operator.strike({ kind: 'isolate', replica: by }))
    this.#on(by, (process) => {
      if (call.kind === 'job') this.#schedule(by)
      const made = isLate(call) ? carryOutLate(process, call, recorded, cutOff) : carryOut(process, call, recorded)
      void made.then((result) => ended({ result, outcome: 'ok' }), failed)
    })
    return recorded
  }

  /** Each node has an update of each list under way while it sees keys move, and for a moment after. */
  async #keepBusy(): Promise<void> {
    const { world } = this.#fleet
    const writers = REPLICAS.flatMap((by) => this.#program.keys.map((key) => ({ by, key })))
    const last: (Recorded | undefined)[] = []
    const seesMove = (id: ReplicaId): boolean =>
      this.#isUp(id) &&
      this.#fleet
        .node(id)
        .members()
        .some(({ joins }) => joins === 'moving' || joins === 'leaving')
    for (let untilMs = 0; this.#pushes < PUSHES_MAX; await sleep(world.elapsedMs < untilMs ? 2 : 25)) {
      if (this.#isBusy && seesMove('a')) untilMs = world.elapsedMs + 40
      if (!this.#isBusy || world.elapsedMs >= untilMs) continue
      for (const [at, writer] of writers.entries()) {
        if (last[at]?.outcome !== 'open')
          last[at] = this.#begin({ ...writer, call: { kind: 'push' }, name: `p${this.#pushes++}` })
      }
    }
  }

  #killed(id: ReplicaId): void {
    this.#jobs.delete(id)
    const killed = { isKilled: true, endedAtMs: this.#fleet.world.elapsedMs }
    for (const call of this.#calls) if (call.by === id && isOpen(call)) Object.assign(call, killed)
  }

  #schedule(name: MachineName): void {
    const job = ({ due }: { readonly due: Date }): number => this.#dues.push(due.getTime())
    if (!this.#jobs.has(name))
      this.#jobs.set(name, once(this.#fleet.store(name), 'job', { every: 700, onError: () => {} }, job))
  }

  #has(...kinds: readonly Call['kind'][]): boolean {
    return this.#life.some(({ call }) => kinds.includes(call.kind))
  }

  async #until(holds: () => boolean | Promise<boolean>, forMs = HANG_MS): Promise<void> {
    const { world } = this.#fleet
    for (const endMs = world.elapsedMs + forMs; !(await holds()) && world.elapsedMs < endMs;) await sleep(50)
  }

  async #endLife(): Promise<Observed> {
    await sleep(300)
    this.#interrupt.abort()
    await this.#settle()
    await this.#readLast()
    const mirrors = [...this.#mirrors]
    const [read, observed] = [await Promise.all(mirrors.map(([name]) => this.#entries(name))), await this.#observe()]
    const end = new AbortController()
    for (const [name, { resumed }] of mirrors) {
      this.#watch(resumed.follow(mapIn(this.#fleet.store('client'), name), end.signal))
    }
    if (mirrors.length > 0) await sleep(2_000)
    end.abort()
    const maps = mirrors.map(([name, { live, resumed }], at) => {
      const watched = { live: Object.fromEntries(live.entries), resumed: Object.fromEntries(resumed.entries) }
      return [name, { ...read[at], ...watched }] as const
    })
    return { ...observed, maps: new Map(maps) }
  }

  /** Heals all faults, and waits until calls have ended, hints are delivered and brief values have expired. */
  async #settle(): Promise<void> {
    for (const job of this.#jobs.values()) void job.close()
    this.#jobs.clear()
    this.#isHealed = true
    await this.#operator.mend()
    this.#isBusy = false
    const hasHints = (id: ReplicaId): boolean =>
      Object.values(this.#fleet.node(id).health().hintBytes).some((bytes) => bytes > 0)
    await this.#until(() => !this.#calls.some(isOpen) && !this.#fleet.ids.some(hasHints))
    await this.#fleet.whole()
    await sleep(this.#has('set-brief') ? BRIEF_MS + 500 : 500)
    // Writes that failed below their level are settled by a read of all replicas.
    const fillers = this.#program.steps.flatMap((step) => ('call' in step ? fillersOf(step.call, step.name) : []))
    for (const name of [...this.#mirrors.keys()].filter((one) => !('mode' in MAPS[one]))) {
      const map = mapIn(this.#fleet.store('client'), name)
      await map.get(this.#program.keys[0], { level: 'all' })
      if (fillers.length > 0) await map.getMany(fillers, { level: 'all' })
    }
  }

  /** Reads what late calls have written. A claim is read through the node that made it, which may have the only copy. */
  async #readLast(): Promise<void> {
    const reads = new Map<string, readonly [MachineName, LateCall]>()
    for (const { by, call, name } of this.#life) {
      if (call.kind === 'pay') reads.set('paid', ['client', { kind: 'balance' }])
      if (call.kind === 'push') reads.set('lists', ['client', { kind: 'list' }])
      if (call.kind === 'claim') reads.set(name, [by, { kind: 'check', of: name }])
      if (call.kind === 'put') reads.set(call.in, ['client', { kind: 'read', in: call.in }])
      if (call.kind === 'append' || call.kind === 'swap') reads.set(call.in, ['client', { kind: 'look', in: call.in }])
    }
    for (const [by, call] of reads.values()) this.#call(by, call, 'last', true)
    await this.#until(() => !this.#calls.some(isOpen))
  }

  async #entries(name: MapName): Promise<Record<string, Record<string, string>>> {
    const through = async (by: MachineName): Promise<Record<string, string>> =>
      Object.fromEntries(await listOf(mapIn(this.#fleet.store(by), name).entries(PATIENTLY)))
    return { client: await through('client'), node: await through('b') }
  }

  /** A keyspace that was registered while the cluster grew can take another move. */
  async #copies(): Promise<Observed['copies']> {
    const altered = new Set(
      this.#program.steps.flatMap((step) =>
        'change' in step && step.change.kind === 'alter' && 'n' in step.change.options ? [step.change.keyspace] : [],
      ),
    )
    let copies: Observed['copies'] = {}
    const haveGrown = async (): Promise<boolean> => {
      const all = await this.#fleet.store('client').listKeyspaces(PATIENTLY)
      const own = all.filter(({ name, leader }) => leader !== true && !altered.has(name))
      copies = Object.fromEntries(own.map(({ name, n }) => [name, n]))
      return own.every(({ n }) => n >= 3)
    }
    await this.#until(haveGrown, 15_000)
    return copies
  }

  async #observe(): Promise<Omit<Observed, 'maps'>> {
    const client = this.#fleet.store('client')
    const [key] = this.#program.keys
    const all = { level: 'all' }
    const has = this.#has.bind(this)
    // A handle that was made before its process has heard of a drop fails.
    const notes = (): Promise<string[]> => listOf(client.map('notes').keys(all))
    return {
      beganAtMs: this.#lifeBeganAtMs,
      calls: this.#life,
      accounts: has('transfer') ? await accountsIn(client).transact(['from', 'to'], () => {}, PATIENTLY) : [],
      count: has('count') ? await client.map('counts', { type: 'counter' }).get(key, all) : 0,
      tags: has('tag', 'tag-many') ? await client.map<string>('tags', { type: 'set' }).get(key, all) : new Set(),
      merged: has('merge') ? ((await mergedIn(client).get(key, all)) ?? []) : [],
      notes: has('note')
        ? await notes().catch((error: Error) => (isDropped(error) ? notes() : Promise.reject(error)))
        : [],
      copies: await this.#copies(),
      hasLostDisk: this.#operator.hasLostDisk,
      losses: this.#operator.losses,
      dues: this.#dues.splice(0),
    }
  }
}

async function listOf<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = []
  for await (const item of items) list.push(item)
  return list
}

/** @param lines gets each call and step as it begins, so that they can be printed if the program cannot end */
export async function run(program: Program, world: VirtualWorld, lines: Line[]): Promise<readonly Observed[]> {
  const { founders, isInMemory, hasShortGrace, handles } = program
  const processes = new Map<MachineName, Process>()
  world.network.setLatency({ minMs: 0.2, maxMs: 9 })
  const fleet = await Fleet.start(world, {
    founders,
    isInMemory,
    options: hasShortGrace ? { horizonMs: GRACE_MS, hintAgeMsMax: GRACE_MS / 2 } : {},
    onOpened: (name, store) => processes.set(name, processOf(store, program, handles)),
  })
  const overdue = sleep(PROGRAM_MS_MAX).then(() => Promise.reject(new Error('the program does not end')))
  return Promise.race([new Run(program, fleet, processes, lines).play(), overdue])
}
