/**
 * Two proposers and three acceptors, and the orders in which their requests can arrive.
 *
 * Usually the latest request arrives first, so that earlier ones come late. The search tries every order that differs
 * from this in a few choices. A choice is another message, a lost one, an answer that is held back, a process that ends,
 * or the next call. Time passes when nothing else can happen, and the rest follows without further choices.
 *
 * Machines cannot be copied, so each branch is played again from the start. Orders that leave every machine with the same
 * inputs are the same, and are continued once.
 */
import { Random } from '../../../../src/core/base/random.ts'
import { checkSettled, type RegisterLine, type RegisterValue } from '../../../../src/tools/check/index.ts'
import type { Answer, LocalMessage, Request } from '../../../../src/core/protocol/message.ts'
import { resolveKeyspace } from '../../../../src/core/model/options/options.ts'
import type { Step, Now } from '../../../../src/core/protocol/step.ts'
import type { Call } from '../../../../src/core/requests/coordinator-calls.ts'
import { HostedCoordinator, HostedReplica, membersNamed, MemoryDisk } from '../host.ts'

/** What a process does, one after the other: writes of these values, and reads. */
export type Program = readonly (number | 'read')[]

export interface Setting {
  /** Of both processes. Each call begins at any time after the one before. */
  readonly programs: readonly [Program, Program]
  /** Requests that may be lost. */
  readonly losses: number
  /** Answers that may be held back for any time. */
  readonly delays: number
  /** Processes that may end: an acceptor starts again, and the first proposer does not. */
  readonly restarts: number
  /** In how many choices an order may differ from the usual one. */
  readonly choices: number
  /** Whether the first write of a key reserves a ballot already. */
  readonly reservesEagerly?: boolean
  /** A fault: changes what a proposer is told. */
  readonly broken?: (answer: Answer) => Answer
}

type Event =
  | { readonly kind: 'deliver' | 'hold' | 'lose'; readonly letter: number }
  | { readonly kind: 'restart' | 'begin'; readonly process: number }
  | { readonly kind: 'wait' }

interface Letter {
  /** Equal for the same message of the same sender in the same state. */
  readonly name: number
  readonly proposer: number
  readonly acceptor: number
  readonly message: LocalMessage
  readonly isAnswer: boolean
}

const MEMBERSHIP = membersNamed()
const KEYSPACE = resolveKeyspace('accounts', { mode: 'cp' }, MEMBERSHIP)
const ACCEPTORS = [0, 1, 2]
const PROPOSERS = [0, 1]
const FIRST_PROPOSER = 1_000
const PRESENT_MS = 1_000
/** A process that is not done by then never will be. */
const WAITS_MAX = 300

/** Gives equal texts the same number. */
class Names {
  readonly #known = new Map<string, number>()

  of(text: string): number {
    const known = this.#known.get(text) ?? this.#known.size
    this.#known.set(text, known)
    return known
  }
}

function startReplica(index: number, run: number, disk: MemoryDisk): HostedReplica {
  const boot = { incarnation: index + 1, run }
  return new HostedReplica(disk, { index, boot, membership: MEMBERSHIP, monoMs: 0, wallMs: 0 })
}

/**
 * Replicas that know the keyspace, and what they store after that. They keep nothing in memory that a register depends
 * on, so all plays share them until one starts again.
 */
const FRESH = ACCEPTORS.map((index) => {
  const host = startReplica(index, 1, new MemoryDisk())
  host.register(KEYSPACE.definition)
  return { host, stored: host.disk.stored }
})

class Acceptor {
  state = 0
  readonly #index: number
  readonly #stored: MemoryDisk['stored']
  readonly #names: Names
  #host: HostedReplica

  constructor(index: number, names: Names) {
    const { host, stored } = FRESH[index] as (typeof FRESH)[number]
    this.#index = index
    this.#names = names
    this.#host = host
    this.#stored = new Map(stored)
  }

  /** Another process over the same records. */
  restart(): void {
    this.#host = startReplica(this.#index, 2, new MemoryDisk(this.#stored))
  }

  receive(request: Request, now: Now, from: number): readonly LocalMessage[] {
    this.#host.disk.stored = this.#stored
    const { writes, messages } = this.#host.receive(request, from, now)
    for (const { keyspace, record } of writes) {
      // Of its own records a replica writes more or less, depending on earlier plays.
      if (record !== undefined && keyspace !== 0) this.state = this.#names.of(JSON.stringify(record))
    }
    return messages
  }
}

const KEYSPACE_HANDLE = new HostedCoordinator({ name: 'p0', membership: MEMBERSHIP }).coordinator.keyspace(KEYSPACE)

class Proposer extends HostedCoordinator {
  state = 0
  isUp = true
  isBusy = false
  readonly program: Program
  done = 0

  constructor(index: number, { programs, reservesEagerly = false }: Setting) {
    super({ name: `p${index}`, membership: MEMBERSHIP, random: new Random(index + 1), reservesEagerly })
    this.program = programs[index] ?? []
  }

  /** The call that is under way, or the next one. */
  get next(): Program[number] | undefined {
    return this.program[this.done]
  }
}

/** One order of events. */
class Play {
  readonly #setting: Setting
  readonly #names: Names
  readonly #acceptors: readonly Acceptor[]
  readonly #proposers: readonly Proposer[]
  readonly history: RegisterLine[] = []
  #historyName = 0
  /** Requests under way, and answers that are held back. */
  #letters: Letter[] = []
  #nowMs = PRESENT_MS
  #wakeAtMs = Infinity
  #losses = 0
  #delays = 0
  #restarts = 0
  #waits = 0

  constructor(setting: Setting, names: Names) {
    this.#setting = setting
    this.#names = names
    this.#acceptors = ACCEPTORS.map((index) => new Acceptor(index, names))
    this.#proposers = PROPOSERS.map((index) => new Proposer(index, setting))
    for (const index of PROPOSERS) {
      for (const acceptor of ACCEPTORS) {
        this.#act(index, 'link', ({ coordinator }, step) => coordinator.linked(acceptor, true, this.#now, step))
      }
    }
  }

  get #now(): Now {
    return { monoMs: this.#nowMs, wallMs: this.#nowMs }
  }

  /** Equal where everything that follows is. */
  get state(): string {
    const machines = [...this.#acceptors, ...this.#proposers].map(({ state }) => state)
    const letters = this.#letters.map(({ name }) => name).toSorted((a, b) => a - b)
    const counts = [this.#losses, this.#delays, this.#restarts, this.#nowMs]
    return [machines, letters, counts, this.#historyName].join(';')
  }

  /** What can happen next. */
  events(): readonly Event[] {
    return this.#waits > 0 ? this.#possible().slice(0, 1) : this.#possible()
  }

  #possible(): readonly Event[] {
    const { losses, delays, restarts } = this.#setting
    const events: Event[] = this.#letters.map((_, letter) => ({ kind: 'deliver', letter }) as const).toReversed()
    for (const [letter, { isAnswer }] of this.#letters.entries()) {
      if (!isAnswer && this.#delays < delays) events.push({ kind: 'hold', letter })
      if (!isAnswer && this.#losses < losses) events.push({ kind: 'lose', letter })
    }
    for (const [process, { isUp, isBusy, next }] of this.#proposers.entries()) {
      if (isUp && !isBusy && next !== undefined) events.push({ kind: 'begin', process })
    }
    if (this.#restarts < restarts) {
      for (const process of [...ACCEPTORS, FIRST_PROPOSER]) events.push({ kind: 'restart', process })
    }
    const isQuiet = this.#letters.every(({ isAnswer }) => isAnswer)
    const isWaiting = this.#proposers.some(({ isUp, isBusy }) => isUp && isBusy)
    if (isQuiet && isWaiting && this.#waits < WAITS_MAX) events.push({ kind: 'wait' })
    return events
  }

  happen(event: Event): void {
    switch (event.kind) {
      case 'deliver':
      case 'hold':
        return this.#deliver(this.#take(event.letter), event.kind === 'hold')
      case 'lose':
        this.#losses++
        this.#take(event.letter)
        return
      case 'restart':
        this.#restarts++
        if (event.process === FIRST_PROPOSER) this.#end(0)
        else this.#acceptors[event.process]?.restart()
        return
      case 'begin':
        return this.#begin(event.process)
      case 'wait':
        return this.#wait()
    }
  }

  #take(at: number): Letter {
    return this.#letters.splice(at, 1)[0] as Letter
  }

  #deliver(letter: Letter, isHeld: boolean): void {
    const { name, proposer, acceptor, message, isAnswer } = letter
    if (isAnswer) return this.#answer(letter)
    if (isHeld) this.#delays++
    const receiver = this.#acceptors[acceptor] as Acceptor
    const before = receiver.state
    for (const answer of receiver.receive(message as Request, this.#now, FIRST_PROPOSER + proposer)) {
      const about = this.#names.of(`answer ${name} ${before}`)
      const answered = { name: about, proposer, acceptor, message: answer, isAnswer: true }
      if (isHeld) this.#letters.push(answered)
      else this.#answer(answered)
    }
  }

  #answer({ name, proposer, acceptor, message }: Letter): void {
    const answer = this.#setting.broken?.(message as Answer) ?? (message as Answer)
    this.#act(proposer, `${name}`, ({ coordinator }, step) => coordinator.receive(answer, acceptor, this.#now, step))
  }

  #wait(): void {
    this.#waits++
    this.#nowMs = Math.max(this.#nowMs + 1, Math.min(this.#wakeAtMs, this.#nowMs + 1_000))
    this.#wakeAtMs = Infinity
    for (const index of PROPOSERS) {
      this.#act(index, `tick ${this.#nowMs}`, ({ coordinator }, step) => coordinator.tick(this.#now, step))
    }
  }

  #act(index: number, input: string, run: (proposer: Proposer, step: Step) => void): void {
    const proposer = this.#proposers[index] as Proposer
    // What comes after the last call changes nothing.
    if (!proposer.isUp || (!proposer.isBusy && proposer.next === undefined)) return
    const step = proposer.act((_, effects) => run(proposer, effects), this.#now)
    proposer.state = this.#names.of(`proposer ${proposer.state} ${input}`)
    this.#wakeAtMs = Math.min(this.#wakeAtMs, step.wakeAt)
    const pinged: number[] = []
    for (const [at, message] of step.messages.entries()) {
      const acceptor = step.to[at] as number
      if (message.kind === 'ping') pinged.push(acceptor)
      else {
        const name = this.#names.of(`request ${proposer.state} ${at}`)
        this.#letters.push({ name, proposer: index, acceptor, message, isAnswer: false })
      }
    }
    for (const acceptor of pinged) {
      const boot = { incarnation: acceptor + 1, run: 1 }
      const pong = { kind: 'pong', sentAt: this.#nowMs, clock: 0, ...boot } as const
      this.#act(index, 'pong', ({ coordinator }, next) => coordinator.receive(pong, acceptor, this.#now, next))
    }
    for (const { result } of step.replies) this.#ended(index, result)
  }

  /** The process makes its next call. */
  #begin(index: number): void {
    const proposer = this.#proposers[index] as Proposer
    const what = proposer.next
    if (what === undefined) return
    const on = { keyspace: KEYSPACE_HANDLE, key: 'k', tag: index, timeoutMs: 60_000 }
    const change = { kind: 'set', value: new Uint8Array([Number(what)]), ifRevision: undefined } as const
    const call: Call =
      what === 'read' ? { kind: 'register-get', stale: false, ...on } : { kind: 'change', change, ...on }
    if (what === 'read') this.#note(index, { type: 'invoke', f: 'read', value: null })
    else this.#note(index, { type: 'invoke', f: 'write', value: what })
    proposer.isBusy = true
    this.#act(index, 'call', ({ coordinator }, step) => void coordinator.call(call, this.#now, step))
  }

  #ended(index: number, result: unknown): void {
    const proposer = this.#proposers[index] as Proposer
    if (result instanceof Error) throw result
    const { value } = result as { readonly value: Uint8Array | null }
    if (proposer.next === 'read') this.#note(index, { type: 'ok', f: 'read', value: value?.[0] ?? null })
    else this.#note(index, { type: 'ok', f: 'write' })
    proposer.isBusy = false
    proposer.done++
  }

  /** The process is gone, and what it has sent is not. */
  #end(index: number): void {
    const proposer = this.#proposers[index] as Proposer
    if (proposer.isBusy) this.#note(index, { type: 'info', f: proposer.next === 'read' ? 'read' : 'write' })
    proposer.isUp = false
  }

  #note(process: number, line: { type: string; f: string; value?: RegisterValue }): void {
    this.#historyName = this.#names.of(
      `${this.#historyName} ${process} ${line.type} ${line.f} ${JSON.stringify(line.value)}`,
    )
    this.history.push({ time: this.history.length, process, key: 'k', ...line } as RegisterLine)
  }
}

export interface Searched {
  /** How many different states were reached. */
  readonly states: number
  /** How many different histories were judged. */
  readonly histories: number
  /** The first history that no single register could have given, with what is wrong. */
  readonly violation: string | undefined
}

/** The beginning of an order, and how many choices are left in it. */
interface Branch {
  readonly events: readonly Event[]
  readonly choices: number
}

/** Plays every order of events with so many choices. */
export function searchOrders(setting: Setting): Searched {
  const names = new Names()
  /** By state: the most choices with which it was continued. */
  const seen = new Map<string, number>()
  const judged = new Set<string>()
  const open: Branch[] = [{ events: [], choices: setting.choices }]
  for (let branch = open.pop(); branch !== undefined; branch = open.pop()) {
    const play = new Play(setting, names)
    for (const event of branch.events) play.happen(event)
    continueFrom(play, branch, { seen, open })
    const text = JSON.stringify(play.history)
    if (judged.has(text)) continue
    judged.add(text)
    const [violation] = checkSettled(play.history).violations
    if (violation !== undefined) {
      return { states: seen.size, histories: judged.size, violation: `${violation.rule}: ${text}` }
    }
  }
  return { states: seen.size, histories: judged.size, violation: undefined }
}

/** Goes on in the usual order, and leaves the other choices for later. */
function continueFrom(
  play: Play,
  { events, choices }: Branch,
  { seen, open }: { readonly seen: Map<string, number>; readonly open: Branch[] },
): void {
  const path = [...events]
  for (let { state } = play; (seen.get(state) ?? -1) < choices; { state } = play) {
    seen.set(state, choices)
    const [usual, ...others] = play.events()
    if (usual === undefined) return
    if (choices > 0) for (const other of others) open.push({ events: [...path, other], choices: choices - 1 })
    play.happen(usual)
    path.push(usual)
  }
}
