/**
 * A client, which makes one operation after another during the first phase of a run, as its plan says. It passes on
 * contexts and sessions as an application would, and repeats writes in doubt through another coordinator under the same
 * identity.
 */
import type { Guarantee } from '../../check/history/history.ts'
import type { OperationId } from '../../../core/requests/operation-name.ts'
import type { Level } from '../../../core/model/quorum/level.ts'
import { SimCaller, type CallSetting, type PutOutcome } from './caller.ts'
import { ClientBase, type ClientParts } from './client-base.ts'
import { spanMs } from '../world/delays.ts'
import { joinSeen, type Seen } from './history.ts'

interface Session {
  readonly name: string
  readonly guarantees: readonly Guarantee[]
  readonly seen: Map<string, Seen>
}

/** A write with all its attempts. */
interface RetriedWrite {
  readonly key: string
  readonly value: string
  readonly isDelete: boolean
  readonly follows: Seen | undefined
  readonly session: Session | undefined
  operation: OperationId | 'plan' | undefined
  /** Whether an attempt is in doubt. */
  isOpen: boolean
  attemptsLeft: number
}

const SESSION_GUARANTEES: readonly (readonly Guarantee[])[] = [
  ['ryw', 'mr', 'mw', 'wfr'],
  ['ryw', 'mr', 'mw', 'wfr'],
  ['ryw', 'mr'],
  ['mw', 'wfr'],
]

export class SimClient extends ClientBase {
  readonly #caller: SimCaller
  /** What the last read or write of a key showed, for clients without a session. */
  readonly #last = new Map<string, Seen>()
  #session: Session | undefined
  #sessions = 0
  #writes = 0

  constructor(parts: ClientParts) {
    super(parts)
    this.#caller = new SimCaller(parts.process, parts.around)
  }

  override start(): void {
    if (this.random.chance(this.parts.plan.sessionRate) && !this.#usesMap) this.#newSession()
    super.start()
  }

  protected act(): void {
    if (this.#session !== undefined && this.random.chance(0.02)) this.#newSession()
    const key = this.random.pick(this.parts.plan.keys)
    const kind = this.drawKind()
    this.isBusy = true
    if (kind === 'get') this.#get(key, () => this.next())
    else if (kind === 'scan') this.#scan('')
    else if (kind === 'update') this.#get(key, (seen) => this.#afterRead(key, seen))
    else this.#write({ key, isDelete: kind === 'delete', follows: kind === 'blind' ? undefined : this.#last.get(key) })
  }

  #get(key: string, then: (seen: Seen | undefined) => void): void {
    const session = this.#session
    const guards = session?.guarantees.includes('mr') ?? false
    const how = this.#callSetting(session, this.parts.plan.readLevels)
    if (how === undefined) return
    const atLeast = guards ? session?.seen.get(key) : undefined
    this.#caller.get({ how, key, repair: undefined, atLeast }, ({ seen }) => {
      // A map remembers its own writes only.
      if (seen !== undefined && !this.#usesMap) this.#see(session, key, seen)
      then(seen)
    })
  }

  /** The write of an update, after its read. */
  #afterRead(key: string, seen: Seen | undefined): void {
    if (seen === undefined || this.parts.isOver()) {
      this.next()
      return
    }
    this.parts.around.simulator.after(this.random.fraction() * 5, () => {
      this.#write({ key, isDelete: false, follows: this.#usesMap ? this.#last.get(key) : seen })
    })
  }

  get #usesMap(): boolean {
    return this.parts.usesMap === true
  }

  #replace({ key, isDelete, follows }: Pick<RetriedWrite, 'key' | 'isDelete' | 'follows'>): void {
    const how = this.#callSetting(undefined, this.parts.plan.writeLevels)
    if (how === undefined) return
    this.#caller.replace({ how, key, value: this.#newValue(isDelete), isDelete, follows }, ({ seen }) => {
      if (seen !== undefined) this.#see(undefined, key, seen)
      this.next()
    })
  }

  #newValue(isDelete: boolean): string {
    return `${isDelete ? 'd' : 'v'}${this.parts.process}.${++this.#writes}`
  }

  #write({ key, isDelete, follows }: Pick<RetriedWrite, 'key' | 'isDelete' | 'follows'>): void {
    if (this.#usesMap) return this.#replace({ key, isDelete, follows })
    const { plan } = this.parts
    const session = this.#session
    const threads = session?.guarantees.includes('mw') ?? false
    const context = threads ? session?.seen.get(key) : follows
    // With `lww`, a timestamp that the coordinator assigned before it received the context can be older than the
    // context.
    const mayPlan = !plan.isLww || context === undefined
    this.#attempt({
      key,
      value: this.#newValue(isDelete),
      isDelete,
      follows: context,
      session,
      operation: mayPlan && this.random.chance(plan.plannedRate) ? 'plan' : undefined,
      isOpen: false,
      attemptsLeft: 3,
    })
  }

  #attempt(write: RetriedWrite): void {
    const how = this.#callSetting(write.session, this.parts.plan.writeLevels)
    if (how === undefined) return
    const { key, value, isDelete, follows, operation } = write
    this.#caller.put({ how, key, value, isDelete, follows, operation }, (outcome) => {
      this.#afterWrite(write, outcome)
    })
  }

  #afterWrite(write: RetriedWrite, { kind, seen, operation }: PutOutcome): void {
    const { simulator } = this.parts.around
    const { plan, isOver } = this.parts
    if (seen !== undefined) this.#see(write.session, write.key, seen)
    write.attemptsLeft--
    write.isOpen ||= kind === 'info'
    // A write in doubt without an identity must not be repeated: it would be another write of the same value.
    const canRepeat = kind !== 'ok' && (operation !== undefined || !write.isOpen)
    if (!canRepeat || !this.random.chance(plan.retryRate) || write.attemptsLeft === 0 || isOver()) {
      this.next()
      return
    }
    // With `lww` a write keeps the timestamp of its identity, so one that has certainly failed gets a new identity.
    write.operation = write.isOpen || (!plan.isLww && this.random.chance(0.5)) ? operation : undefined
    simulator.after(spanMs(this.random, { min: 0, max: plan.retryMs }), () => this.#attempt(write))
  }

  #scan(after: string): void {
    const how = this.#callSetting(undefined, this.parts.plan.readLevels)
    if (how === undefined) return
    const limit = this.random.chance(0.5) ? 1 + this.random.below(3) : 100
    this.#caller.scan({ how, after, limit, isLive: limit < 100 }, this.parts.readers, (next) => {
      if (next === undefined) this.next()
      else this.parts.around.simulator.after(this.random.fraction() * 5, () => this.#scan(next))
    })
  }

  /** The host and options of a call; `undefined` if no host is ready. */
  #callSetting(session: Session | undefined, levels: readonly Level[]): CallSetting | undefined {
    const how = this.callSetting(session?.name)
    if (how === undefined || levels.length === 0) return how
    return this.random.chance(this.parts.plan.levelRate) ? { ...how, level: this.random.pick(levels) } : how
  }

  #see(session: Session | undefined, key: string, seen: Seen): void {
    session?.seen.set(key, joinSeen(session.seen.get(key), seen))
    this.#last.set(key, seen)
  }

  #newSession(): void {
    const name = `s${this.parts.process}.${++this.#sessions}`
    const guarantees = this.random.pick(SESSION_GUARANTEES)
    this.#session = { name, guarantees, seen: new Map() }
    this.parts.around.recorder.session(name, guarantees)
  }
}
