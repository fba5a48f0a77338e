/**
 * An update or transaction of a CP keyspace whose function cannot run inside a round, since it or an earlier one is asynchronous.
 *
 * Calls on the same keys share a read. Each function gets the results of those before it that have one of its keys
 * (core/leader/update-chains.ts), and runs beside the others. All results are sent at once, each as an operation of its own whose
 * condition is the state that its function got.
 *
 * An update waits in the queue of its key. A transaction waits for the earlier calls on all its keys (calls/shared-rounds.ts).
 */
import { isSameBytes } from '../../core/base/same-bytes.ts'
import { UpdateChains, type ChangedKeys } from '../../core/leader/update-chains.ts'
import type { Visible } from '../../core/model/paxos/change.ts'
import type { Allowance } from '../calls/call-options.ts'
import { functionsEndAtMs, QueuedCall, until, type CallQueue } from '../calls/call-queues.ts'
import type { SharedRounds, SharingCall } from '../calls/shared-rounds.ts'
import { nextTurn, performance } from '../../runtime/system/timers.ts'

/** The result of a function, ready to be written. */
export interface Link<Out> {
  readonly value: Uint8Array
  readonly expires: number | undefined
  /** If the keys do not have the state that the function got, a leader says what they have `now`, and keeps them so for a moment. */
  write(condition: { readonly isPredicted: boolean }): Promise<{ readonly out: Out } | { readonly now?: Visible }>
}

export interface ChainSteps<Value, Out> extends ChangedKeys {
  readonly valueBytesMax: number
  readonly isAsync: boolean
  /** A retry has to read for itself, since its function must not see its own effect. */
  readonly isRetry: boolean
  /** The current state, or the result if the operation was applied before. */
  read(): Promise<{ readonly now: Visible } | { readonly out: Out }>
  compute(given: Visible): Value | Promise<Value>
  linkOf(value: Value, given: Visible): Link<Out>
  /** Puts the call behind all others on its keys. */
  requeue(): void
}

type Result<Value> = { readonly value: Value } | { readonly error: unknown }

interface Chained {
  readonly call: SharingCall
  /** The `name` of its call. */
  readonly name: string
  readonly value: Uint8Array
  /** Resolves to whether the value was stored. */
  readonly write: () => Promise<boolean>
  readonly onStored: (() => void)[]
}

/** What the calls of one round share. */
class ChainRound {
  readonly chains: UpdateChains
  /** By the `name` of the calls. A read that has failed gives `undefined`. */
  readonly reads = new Map<string, Promise<Visible | undefined>>()
  /** The calls that had begun when their keys were read. */
  readonly readers = new Set<Pick<QueuedCall, 'allowance'>>()
  readonly links: Chained[] = []
  readonly firstKeys = new Set<string>()
  /** By key, the last of them that changes it. */
  readonly last = new Map<string, Chained>()
  /** The first keys of calls that wait for the next round. Later calls on those do not pass them. */
  readonly waiting = new Set<string>()
  /** Whether its first call has given up its place. */
  isSlow = false

  constructor(valueBytesMax: number) {
    this.chains = new UpdateChains(valueBytesMax)
  }
}

/** One round of a register takes no more. */
const UPDATES_MAX = 32
/** The first run of a function holds the queue until a call has only this share of its time left. */
const PATIENT_SHARE = 3 / 4
/** A write can have waited for the turns of others, so only this share of a timeout counts as its duration. */
const WRITE_SHARE_MAX = 1 / 32

export class ChainedUpdate<Value, Out> extends QueuedCall<Out> implements SharingCall {
  readonly keys: readonly string[]
  /** Equal for calls on the same keys. */
  readonly #name: string
  readonly #steps: ChainSteps<Value, Out>
  /** The latest run of the function. It counts for as long as the key has that state. */
  #run: { readonly given: Visible; readonly result: Promise<Result<Value>> } | undefined
  #runs = 0
  /** How long the writes of the last round took. A leader answers a read much faster. */
  #writeMs = 0
  /** A state that has only just been read. */
  #read: Visible | undefined
  /** Set if it waits there, and not in the queue of its key. */
  #rounds: SharedRounds | undefined

  constructor(allowance: Allowance, steps: ChainSteps<Value, Out>) {
    super(allowance)
    const { key, others } = steps
    this.keys = [key, ...(others ?? [])]
    this.#name = JSON.stringify([key, others])
    this.#steps = steps
  }

  get isAsync(): boolean {
    return this.#steps.isAsync
  }

  get isRetry(): boolean {
    return this.#steps.isRetry
  }

  get isInvited(): boolean {
    return this.#read !== undefined
  }

  /** Takes over a run that began in a round. */
  adopt(given: Visible, made: Promise<Value>, { isFirst }: { readonly isFirst: boolean }): void {
    void this.#resultFor(given, () => made)
    if (isFirst) this.#read = given
  }

  override async serve(queue: CallQueue): Promise<void> {
    const follows = (call: QueuedCall): boolean => call instanceof ChainedUpdate && !call.#steps.isRetry
    const { links } = await this.#computeRound(() =>
      this.#steps.isRetry ? [this] : (queue.leading(follows, UPDATES_MAX) as ChainedUpdate<Value, Out>[]),
    )
    if (links.length === 0) return
    const sentAtMs = performance.now()
    await Promise.all(links.map(send))
    const next = queue.first
    if (next instanceof ChainedUpdate) next.#writeMs = performance.now() - sentAtMs
    // The callers' next updates then share one round.
    if (queue.size > 0) await nextTurn()
  }

  /** Waits behind the earlier calls on any of its keys. */
  share(rounds: SharedRounds): void {
    this.#rounds = rounds
    rounds.add(this)
  }

  override leave(): void {
    super.leave()
    this.#rounds?.delete(this)
  }

  async lead(calls: readonly SharingCall[]): Promise<ReadonlyMap<SharingCall, Promise<void>>> {
    const all = calls as readonly ChainedUpdate<Value, Out>[]
    const { links } = await this.#computeRound(() => all)
    const sentAtMs = performance.now()
    const writes = new Map(links.map((link) => [link.call, send(link)]))
    const measure = (): void => {
      for (const call of all) call.#writeMs = performance.now() - sentAtMs
    }
    void Promise.race(writes.values()).then(measure)
    return writes
  }

  /** @param callsNow this call and its followers. More of them can join while the keys are read. */
  async #computeRound(callsNow: () => readonly ChainedUpdate<Value, Out>[]): Promise<ChainRound> {
    const startedAtMs = performance.now()
    const round = new ChainRound(this.#steps.valueBytesMax)
    this.unwatch()
    this.#beginReads(round, callsNow())
    const read = await round.reads.get(this.#name)
    if (read === undefined) return round
    const calls = callsNow()
    this.#beginReads(round, calls)
    if (round.reads.size > 1) await Promise.all(round.reads.values())
    const writeMs = Math.min(this.#writeMs, WRITE_SHARE_MAX * this.allowance.timeoutMs)
    await this.#runFunctions(round, calls, functionsEndAtMs(Math.max(writeMs, performance.now() - startedAtMs)))
    return round
  }

  #beginReads({ reads, readers }: ChainRound, calls: readonly ChainedUpdate<Value, Out>[]): void {
    const begun = new Set<string>()
    for (const call of calls) {
      const [name, known] = [call.#name, call.#read]
      call.#read = undefined
      if (!reads.has(name)) {
        reads.set(name, known === undefined ? call.#readKeys() : Promise.resolve(known))
        if (known === undefined) begun.add(name)
      }
      if (known !== undefined || begun.has(name)) readers.add(call)
    }
  }

  async #readKeys(): Promise<Visible | undefined> {
    try {
      const found = await this.run(() => this.#steps.read())
      if ('now' in found) return found.now
      this.resolve(found.out)
    } catch (error) {
      this.reject(error)
    }
    return undefined
  }

  /** Each call begins when those before it that have one of its keys are done. Only the first may take longer than the round. */
  async #runFunctions(round: ChainRound, calls: readonly ChainedUpdate<Value, Out>[], endsAtMs: number): Promise<void> {
    const last = new Map<string, Promise<void>>()
    const follow = async (call: ChainedUpdate<Value, Out>): Promise<void> => {
      await Promise.all(call.keys.flatMap((key) => last.get(key) ?? []))
      const { key } = call.#steps
      if (call.isOver || round.waiting.has(key)) return
      const read = await round.reads.get(call.#name)
      // After one slow function, the others of its kind begin at once. Those that write nothing then end together.
      const isFree =
        round.isSlow && call.#runs === 0 && round.readers.has(call) && call.#rounds?.holdsUpOnlyOthers(call)
      if (read !== undefined && isFree === true) return call.#runAside(call.#resultFor(read))
      const resultFor = (given: Visible): Promise<Result<Value> | undefined> => until(endsAtMs, call.#resultFor(given))
      const isDone = read !== undefined && performance.now() < endsAtMs && (await call.#link(round, read, resultFor))
      if (!isDone) round.waiting.add(key)
    }
    const running = calls.map((call) => {
      const done = call === this ? this.#linkFirst(round, endsAtMs) : follow(call)
      for (const key of call.keys) last.set(key, done)
      return done
    })
    await Promise.all(running)
  }

  /** A function that is slow in its first run gives up its place. */
  async #linkFirst(round: ChainRound, endsAtMs: number): Promise<void> {
    const read = (await round.reads.get(this.#name)) as Visible
    await this.#link(round, read, async (given) => {
      const own = this.#resultFor(given)
      const result = await (this.#runs > 1 ? own : this.#inTime(own, endsAtMs, patienceEndsAtMs(round.readers)))
      if (result !== undefined) return result
      round.isSlow = true
      return this.#runAside(own)
    })
  }

  /** Gives up its place while the function runs. */
  #runAside(own: Promise<Result<Value>>): undefined {
    this.leave()
    void own.then((late) => ('error' in late ? this.reject(late.error) : this.isOver || this.#steps.requeue()))
    return undefined
  }

  /** Calls that began with other keys owe this one no order, and so wait for it only as long as the round. */
  async #inTime<T>(result: Promise<T>, endsAtMs: number, latestAtMs: number): Promise<T | undefined> {
    const rounds = this.#rounds
    for (let atMs = rounds === undefined ? Math.max(endsAtMs, latestAtMs) : endsAtMs; ;) {
      const found = await until(atMs, result)
      if (found !== undefined || atMs >= latestAtMs || rounds?.holdsUpOnlyOthers(this) === true) return found
      atMs = Math.min(latestAtMs, functionsEndAtMs(0))
    }
  }

  /** Adds the result of the function to the round. Resolves to false if the call has to wait for the next round. */
  async #link(
    round: ChainRound,
    read: Visible,
    resultFor: (given: Visible) => Promise<Result<Value> | undefined>,
  ): Promise<boolean> {
    const before = this.keys.map((key) => round.last.get(key))
    const place = round.chains.join(0, this.#steps, read)
    const given = place?.expected ?? read
    const isPredicted = given !== read
    // A transaction that has read another state than those before it may well lose, but then gets the current one together with them.
    const isBehind = place === undefined ? before.some(Boolean) : round.firstKeys.has(this.#steps.key)
    if (!isPredicted && isBehind) return false
    const result = await resultFor(given)
    if (result === undefined) return false
    try {
      if ('error' in result) throw result.error
      const link = this.#steps.linkOf(result.value, given)
      const write = (): Promise<boolean> => this.#write(link, { isPredicted })
      const chained = { call: this, name: this.#name, value: link.value, write, onStored: [] }
      place?.extend(link)
      round.links.push(chained)
      round.firstKeys.add(this.#steps.key)
      for (const key of this.keys) round.last.set(key, chained)
    } catch (error) {
      // An error counts only for a state that all its keys had at one moment of the call.
      const [previous] = before
      if (previous?.name === this.#name && given.value !== null && isSameBytes(given.value, previous.value))
        previous.onStored.push(() => this.reject(error))
      else if (!isPredicted && round.readers.has(this)) this.reject(error)
      else return false
    }
    return true
  }

  /** Resolves to whether the value was stored. */
  async #write(link: Link<Out>, condition: { readonly isPredicted: boolean }): Promise<boolean> {
    if (this.isOver) return false
    this.unwatch()
    try {
      const written = await this.run(() => link.write(condition))
      if ('out' in written) this.resolve(written.out)
      else {
        if (!this.#steps.isRetry) this.#read = written.now
        this.watch()
      }
      return 'out' in written
    } catch (error) {
      this.reject(error)
      return false
    }
  }

  #resultFor(
    given: Visible,
    compute = (): Value | Promise<Value> => this.#steps.compute(given),
  ): Promise<Result<Value>> {
    if (this.#run !== undefined && isSameState(this.#run.given, given)) return this.#run.result
    const computing = this.run(async () => ({ value: await this.allowance.spentOn(compute) }))
    this.#runs++
    this.#run = { given, result: computing.catch((error: unknown) => ({ error })) }
    return this.#run.result
  }
}

async function send({ write, onStored }: Chained): Promise<void> {
  if (await write()) for (const end of onStored) end()
}

function patienceEndsAtMs(calls: Iterable<Pick<QueuedCall, 'allowance'>>): number {
  const spareMs = [...calls].map(({ allowance }) => allowance.leftMs - PATIENT_SHARE * allowance.timeoutMs)
  return performance.now() + Math.min(...spareMs)
}

function isSameState({ revision, value }: Visible, other: Visible): boolean {
  if (revision !== other.revision) return false
  return value === null || other.value === null ? value === other.value : isSameBytes(value, other.value)
}
