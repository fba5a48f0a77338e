/**
 * Replicas that need time for each message and take them in order, and processes whose callers never pause, in virtual
 * time: what a load does to both, the same in every run.
 */
import { ABSENT } from '../../src/core/model/records/merge.ts'
import { membershipOf } from '../../src/core/model/membership/membership.ts'
import { Coordinator } from '../../src/core/coordinator/coordinator.ts'
import { Random } from '../../src/core/base/random.ts'
import { QuorateError } from '../../src/core/base/errors.ts'
import type { Answer, LocalMessage } from '../../src/core/protocol/message.ts'
import { resolveCore, resolveKeyspace, type CoreOptions } from '../../src/core/model/options/options.ts'
import { Step } from '../../src/core/protocol/step.ts'
import type { Keyspace } from '../../src/core/requests/keyspace.ts'

const IDS = ['a', 'b', 'c']
const WALL = Date.UTC(2026, 0, 1)
const LINK_MS = 0.1
const VALUE = new Uint8Array(1)
/** A caller whose call fails makes the next one so soon. */
const AGAIN_MS = 1

interface Load {
  /** Calls that each process has under way. */
  readonly inFlight: number
  readonly processes?: number
  readonly forMs: number
  /** A replica's time for one message. */
  readonly messageMs?: readonly number[]
  /** From then on the first replica answers nothing, and its links stay up. */
  readonly silentFromMs?: number
  readonly options?: CoreOptions
}

export interface Outcomes {
  readonly answered: number
  readonly errors: Readonly<Record<string, number>>
  /** The number of times that a failure detector suspected a replica. */
  readonly givenUp: number
  readonly lastError: QuorateError | undefined
  /** The latency of the slowest answered call. */
  readonly slowestMs: number
  readonly refusals: Readonly<RefusalWork>
}

/** What the calls have cost that ended with `QUORATE_OVERLOADED`. */
interface RefusalWork {
  /** Those that were refused on arrival, and those whose error has a stack. */
  atOnce: number
  stacks: number
  /** The most that one input of a coordinator has refused, during which its process reads no answer. */
  inOneStep: number
}

/** Events in the order of their times. */
class Timeline<Of> {
  #items: { readonly atMs: number; readonly item: Of }[] = []
  #at = 0

  get nextAtMs(): number {
    return this.#items[this.#at]?.atMs ?? Infinity
  }

  push(atMs: number, item: Of): void {
    this.#items.push({ atMs, item })
  }

  take(): Of {
    const { item } = this.#items[this.#at++] as { readonly item: Of }
    if (this.#at >= 4_096) this.#items = this.#items.slice(this.#at)
    if (this.#at >= 4_096) this.#at = 0
    return item
  }
}

interface Process {
  readonly coordinator: Coordinator
  readonly keyspace: Keyspace
  readonly step: Step
  wakeAtMs: number
  /** Callers that call again: after an answer, and after an error. */
  readonly callers: Timeline<undefined>
  readonly failed: Timeline<undefined>
}

interface Arrival {
  readonly process: number
  readonly answer: Answer
}

export function runLoad(load: Load): Outcomes {
  return new BusyCluster(load).run()
}

class BusyCluster {
  readonly #load: Load
  readonly #processes: Process[]
  /** By replica: when it is done with all that it was sent, and its answers on their way. */
  readonly #busyUntilMs = IDS.map(() => 0)
  readonly #arrivals = IDS.map(() => new Timeline<Arrival>())
  readonly #now = { monoMs: 0, wallMs: WALL }
  readonly #errors: Record<string, number> = {}
  readonly #refusals: RefusalWork = { atOnce: 0, stacks: 0, inOneStep: 0 }
  #lastError: QuorateError | undefined
  #answered = 0
  #slowestMs = 0
  #givenUp = 0
  #keys = 0

  constructor(load: Load) {
    this.#load = load
    const membership = membershipOf(IDS.map((id) => ({ id, zone: '' })))
    const options = resolveCore(load.options ?? {})
    const resolved = resolveKeyspace('carts', { mode: 'ap', conflicts: 'lww', r: 2, w: 2 }, membership)
    this.#processes = Array.from({ length: load.processes ?? 4 }, (_, index) => {
      const place = { name: `client-${index}`, membership, local: -1, boot: undefined, zone: '' }
      const coordinator = new Coordinator({ ...place, options, random: new Random(index + 1) })
      const keyspace = coordinator.keyspace(resolved)
      return { coordinator, keyspace, step: new Step(), wakeAtMs: 0, callers: new Timeline(), failed: new Timeline() }
    })
  }

  run(): Outcomes {
    for (const [index, process] of this.#processes.entries()) {
      for (const replica of IDS.keys()) process.coordinator.linked(replica, true, this.#now, process.step)
      this.#carryOut(index)
    }
    this.#until(10)
    for (const { callers } of this.#processes) {
      for (let i = 0; i < this.#load.inFlight; i++) callers.push(this.#now.monoMs, undefined)
    }
    this.#until(this.#load.forMs)
    const [answered, errors, givenUp] = [this.#answered, this.#errors, this.#givenUp]
    return {
      answered,
      errors,
      givenUp,
      lastError: this.#lastError,
      slowestMs: this.#slowestMs,
      refusals: this.#refusals,
    }
  }

  #until(endsAtMs: number): void {
    for (;;) {
      const arrivesAtMs = this.#arrivals.map(({ nextAtMs }) => nextAtMs)
      const dueAtMs = this.#processes.map(({ wakeAtMs, callers, failed }) => {
        return Math.min(wakeAtMs, callers.nextAtMs, failed.nextAtMs)
      })
      const nextAtMs = Math.min(...arrivesAtMs, ...dueAtMs)
      if (nextAtMs > endsAtMs) break
      this.#now.monoMs = Math.max(this.#now.monoMs, nextAtMs)
      this.#now.wallMs = WALL + this.#now.monoMs
      const replica = arrivesAtMs.indexOf(nextAtMs)
      if (replica >= 0) this.#arrive(replica)
      else this.#act(dueAtMs.indexOf(nextAtMs))
    }
    this.#now.monoMs = endsAtMs
  }

  #arrive(replica: number): void {
    const { process, answer } = (this.#arrivals[replica] as Timeline<Arrival>).take()
    const { coordinator, step } = this.#processes[process] as Process
    coordinator.receive(answer, replica, this.#now, step)
    this.#carryOut(process)
  }

  #act(index: number): void {
    const process = this.#processes[index] as Process
    const { coordinator, step, callers, failed } = process
    if (process.wakeAtMs <= this.#now.monoMs) {
      process.wakeAtMs = Infinity
      coordinator.tick(this.#now, step)
    }
    for (const again of [callers, failed]) {
      while (again.nextAtMs <= this.#now.monoMs) {
        again.take()
        this.#call(process)
      }
    }
    this.#carryOut(index)
  }

  #call({ coordinator, keyspace, step }: Process): void {
    const call = { tag: this.#now.monoMs, keyspace, key: `key-${this.#keys++ % 1_000}` }
    if (this.#keys % 2 === 0) coordinator.call({ ...call, kind: 'get' }, this.#now, step)
    else coordinator.call({ ...call, kind: 'put', value: VALUE }, this.#now, step)
  }

  #carryOut(index: number): void {
    const process = this.#processes[index] as Process
    const { step, callers, failed } = process
    process.coordinator.flush(this.#now, step)
    step.unbatch()
    for (const [i, message] of step.messages.entries()) this.#serve(step.to[i] as number, index, message)
    this.#countRefusals(step)
    for (const { tag, result } of step.replies) {
      if (result instanceof Error) {
        this.#failed(result as QuorateError)
        failed.push(this.#now.monoMs + AGAIN_MS, undefined)
      } else {
        this.#answered++
        this.#slowestMs = Math.max(this.#slowestMs, this.#now.monoMs - (tag as number))
        callers.push(this.#now.monoMs, undefined)
      }
    }
    for (const notice of step.notices) {
      if (notice.kind === 'reachability' && notice.state === 'unreachable') this.#givenUp++
    }
    process.wakeAtMs = Math.min(process.wakeAtMs, step.wakeAt)
    step.clear()
  }

  #countRefusals({ replies }: Step): void {
    const work = this.#refusals
    let waited = 0
    for (const { tag, result } of replies) {
      if (!(result instanceof QuorateError) || result.code !== 'QUORATE_OVERLOADED') continue
      if (result.stack?.includes('\n') === true) work.stacks++
      if (tag === this.#now.monoMs) work.atOnce++
      else waited++
    }
    work.inOneStep = Math.max(work.inOneStep, waited)
  }

  #failed(error: QuorateError): void {
    this.#errors[error.code] = (this.#errors[error.code] ?? 0) + 1
    this.#lastError = error
  }

  #serve(replica: number, process: number, message: LocalMessage): void {
    const answer = answerTo(message, replica)
    const isSilent = replica === 0 && this.#now.monoMs >= (this.#load.silentFromMs ?? Infinity)
    if (answer === undefined || isSilent) return
    const messageMs = this.#load.messageMs?.[replica] ?? 0.1
    const startsAtMs = Math.max(this.#now.monoMs + LINK_MS, this.#busyUntilMs[replica] as number)
    this.#busyUntilMs[replica] = startsAtMs + messageMs
    this.#arrivals[replica]?.push(startsAtMs + messageMs + LINK_MS, { process, answer })
  }
}

function answerTo(message: LocalMessage, replica: number): Answer | undefined {
  switch (message.kind) {
    case 'ping':
      return { kind: 'pong', sentAt: message.sentAt, clock: 0, incarnation: 100 + replica, run: 1 }
    case 'read':
      return { kind: 'read-answer', id: message.id, round: message.round, digest: ABSENT, record: undefined }
    case 'write':
      return { kind: 'written', id: message.id, round: message.round }
    default:
      return undefined
  }
}
