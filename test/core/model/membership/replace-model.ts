/**
 * A model of replacing a member that will not return: another process takes its seat while rounds, reads and elections go
 * on, messages come at any later moment, and processes crash. Nothing of it is in the store yet.
 *
 * - The configuration is a register of its own. It is changed by a round among the present members, one number at a time.
 * - Every request carries the configuration of its sender. A process takes over a higher number, and then refuses lower ones.
 *   So the members that a new one asks are sealed: no quorum of an earlier configuration can form without one of them.
 * - The new member copies what they have accepted after that, and votes once these members meet every quorum of either phase.
 * - A seat names the configuration with which it was given away. A process votes if it has joined since then, so one that was
 *   replaced and is taken in again begins anew.
 * - In elections it votes above every generation that these members voted for, and after the longest lease.
 */
import type { Random } from '../../../../src/core/base/random.ts'
import { NO_BALLOT, type Ballot } from '../../../../src/core/base/ballot.ts'
import type { RegisterRecord, RegisterState } from '../../../../src/core/model/records/record.ts'
import { EMPTY_REGISTER, takeOver } from '../../../../src/core/model/paxos/acceptor.ts'
import { Observed, Rounds, type Attempt, type Voter } from '../../registers/rounds-play.ts'

/** A rule that is left out. */
export type Omission =
  /** A proposer replaces a member without a round. */
  | 'agreement'
  /** Requests of an earlier configuration are served. */
  | 'seal'
  /** What was copied before the seal counts. */
  | 'session'
  /** A new member answers before its copy is on disk. */
  | 'disk'
  /** A process with data votes, whenever it had the seat. */
  | 'since'
  /** A new member votes for any generation. */
  | 'generation'
  /** A new member votes at once. */
  | 'lease'

export interface Setting {
  readonly seats: number
  readonly phase1: number
  readonly phase2: number
  /** Whether a member may be replaced before the last one that came has joined. */
  readonly overlaps: boolean
  readonly omits?: Omission
}

interface Seat {
  readonly id: number
  /** The configuration with which this process was given the seat. */
  readonly since: number
}

interface Configuration {
  readonly number: number
  readonly seats: readonly Seat[]
}

interface Wish {
  readonly configuration: Configuration
  /** The configuration that a round proposes; nothing for rounds of the other register. */
  readonly next?: Configuration
}

/** What a process has on its disk. */
interface Memory {
  readonly configuration: Configuration
  /** The `since` of the seat for which it has copied everything; 0 if there is none. */
  readonly joined: number
  readonly registers: readonly RegisterRecord[]
  /** The highest generation for which it voted. */
  readonly voted: number
}

interface Process {
  readonly id: number
  memory: Memory
  disk: Memory
  /** It votes for no other holder until then. */
  lease: { readonly holder: number; readonly untilAt: number }
  /** By seat, what the sealed members told since it has the present configuration. */
  readonly copies: Map<number, Pick<Memory, 'registers' | 'voted'>>
  /** What it had at its last exchange of records. */
  exchanged: readonly RegisterRecord[]
}

interface Term {
  readonly holder: number
  readonly generation: number
  untilAt: number
}

interface Letter {
  /** The process that receives it, or -1 for a proposer. */
  readonly to: number
  readonly arrive: () => void
}

const PROPOSERS = 3
const STEPS = 900
/** Some leases end before a member can be replaced, others last longer than that takes. */
const LEASES = [20, 400]
const CONFIGURATION = 0
const DATA = 1
/** Messages that come next, in any order. */
const NEWEST = 8
const NONE = -1

export class ReplaceModel {
  /** New members that have joined. */
  joins = 0
  terms = 0
  readonly #random: Random
  readonly #setting: Setting
  readonly #processes: Process[] = []
  readonly #mail: Letter[] = []
  /** By proposer. */
  readonly #known: Configuration[]
  readonly #counters: number[] = Array.from({ length: PROPOSERS }, () => 0)
  /** By proposer, the highest generation of which it has heard. */
  readonly #generations: number[] = Array.from({ length: PROPOSERS }, () => 0)
  readonly #led: Term[] = []
  /** By proposer, the last term for which it stood: answers about earlier ones are ignored. */
  readonly #stood: Term[] = []
  readonly #chosen = new Map<number, string>()
  readonly #observed = new Observed()
  readonly #problems: string[] = []
  readonly #data: Rounds<Wish>
  readonly #configurations: Rounds<Wish>
  readonly #cut = new Set<number>()
  readonly #lease: number
  #now = 0

  constructor(random: Random, setting: Setting) {
    const { seats } = setting
    const first = { number: 1, seats: Array.from({ length: seats }, (_, id) => ({ id, since: 1 })) }
    this.#random = random
    this.#setting = setting
    this.#lease = random.pick(LEASES)
    this.#known = Array.from({ length: PROPOSERS }, () => first)
    for (const { id, since } of first.seats) this.#processes.push(processOf(id, first, since))
    this.#data = this.#roundsOf(DATA, {
      change: (before) => this.#observed.append(before),
      observe: (state, attempt) => this.#observed.add(state, attempt),
    })
    this.#configurations = this.#roundsOf(CONFIGURATION, {
      change: (before, { known: { configuration, next } }) => {
        const isCurrent = (decoded(before)?.number ?? 1) === configuration.number
        return isCurrent && next !== undefined ? encoded(next) : before
      },
      observe: (state, { ballot }) => {
        const configuration = decoded(state)
        if (configuration !== undefined) this.#decided(configuration, ballot.proposer - 1)
      },
    })
  }

  #roundsOf(
    register: number,
    what: {
      readonly change: (before: RegisterState, attempt: Attempt<Wish>) => RegisterState
      readonly observe: (state: RegisterState, attempt: Attempt<Wish>) => void
    },
  ): Rounds<Wish> {
    const { seats, phase1, phase2 } = this.#setting
    return new Rounds<Wish>({
      ...what,
      acceptors: seats,
      phase1,
      phase2,
      // The receiver depends on the configuration of the sender, so a cut is looked up by `#voter`.
      send: (_to, arrive) => this.#send(NONE, arrive),
      voter: (seat, { known: { configuration }, ballot }) => {
        const process = this.#admitted(configuration, seat, ballot.proposer - 1)
        return process && voterOf(process, register)
      },
      preempted: (counter, { ballot }) => {
        const proposer = ballot.proposer - 1
        this.#counters[proposer] = Math.max(this.#counters[proposer] as number, counter)
      },
    })
  }

  get problems(): readonly string[] {
    return [...this.#problems, ...this.#observed.problems]
  }

  get observed(): number {
    return this.#observed.list.length
  }

  play(): void {
    for (this.#now = 1; this.#now <= STEPS; this.#now++) this.#next()
    this.#cut.clear()
    for (; this.#mail.length > 0; this.#now++) this.#deliver()
  }

  #next(): void {
    const choice = this.#random.fraction()
    const proposer = this.#random.below(PROPOSERS)
    if (choice < 0.04) this.#begin(this.#data, proposer, this.#random.chance(0.4))
    else if (choice < 0.05) this.#replace(proposer)
    else if (choice < 0.12) this.#ask()
    else if (choice < 0.15) this.#elect(proposer)
    else if (choice < 0.155) this.#crash(this.#random.pick(this.#processes))
    else if (choice < 0.165) {
      const process = this.#random.pick(this.#processes)
      process.exchanged = process.memory.registers
    } else if (choice < 0.19) this.#cutAnother()
    else if (choice < 0.195 && this.#mail.length > 0) this.#mail.splice(this.#random.below(this.#mail.length), 1)
    else this.#deliver()
  }

  #cutAnother(): void {
    this.#cut.clear()
    while (this.#random.chance(0.4)) this.#cut.add(this.#random.pick(this.#processes).id)
  }

  #send(to: number, arrive: () => void): void {
    this.#mail.push({ to, arrive })
  }

  #deliver(): void {
    const { length } = this.#mail
    if (length === 0) return
    // Most come soon; some stay behind for long.
    const newest = this.#random.chance(0.95) ? Math.min(length, NEWEST) : length
    const at = length - 1 - this.#random.below(newest)
    const { to, arrive } = this.#mail[at] as Letter
    if (this.#cut.has(to)) return
    // Some come twice.
    if (!this.#random.chance(0.05)) this.#mail.splice(at, 1)
    arrive()
  }

  #crash(process: Process): void {
    process.memory = process.disk
    process.copies.clear()
    process.lease = { holder: NONE, untilAt: this.#now + this.#lease }
  }

  #begin(rounds: Rounds<Wish>, proposer: number, isRead: boolean, next?: Configuration): void {
    const counter = (this.#counters[proposer] as number) + 1 + this.#random.below(3)
    this.#counters[proposer] = counter
    const ballot: Ballot = { counter, proposer: proposer + 1, step: 0 }
    const known = { configuration: this.#known[proposer] as Configuration, ...(next && { next }) }
    rounds.begin({ known, ballot, after: this.observed, isRead })
  }

  /** Gives a seat to a new process, or now and then to one that had a seat before. */
  #replace(proposer: number): void {
    const { number, seats } = this.#known[proposer] as Configuration
    const isOver = seats.every(({ id, since }) => (this.#processes[id] as Process).memory.joined === since)
    if (!isOver && !this.#setting.overlaps) return
    const former = this.#processes.filter(({ id }) => seats.every((seat) => seat.id !== id))
    const isFormer = former.length > 0 && this.#random.chance(0.3)
    const { id } = isFormer ? this.#random.pick(former) : this.#newProcess(proposer)
    const next = { number: number + 1, seats: seats.with(this.#random.below(seats.length), { id, since: number + 1 }) }
    if (this.#setting.omits === 'agreement') this.#decided(next, proposer)
    else this.#begin(this.#configurations, proposer, false, next)
  }

  #newProcess(proposer: number): Process {
    const process = processOf(this.#processes.length, this.#known[proposer] as Configuration, 0)
    this.#processes.push(process)
    return process
  }

  /** A proposer knows that a configuration was chosen, and tells its members. */
  #decided(configuration: Configuration, proposer: number): void {
    const { number, seats } = configuration
    const text = JSON.stringify(seats)
    const before = this.#chosen.get(number) ?? text
    if (before !== text) this.#problems.push(`configuration ${number} is ${before} and ${text}`)
    this.#chosen.set(number, text)
    this.#learn(configuration, proposer)
    for (const { id } of seats) this.#send(id, () => adopt(this.#processes[id] as Process, configuration))
  }

  #learn(configuration: Configuration, proposer: number): void {
    if (configuration.number > (this.#known[proposer] as Configuration).number) this.#known[proposer] = configuration
  }

  /** The process that has this seat in the sender's configuration, if it answers as a member. */
  #admitted(configuration: Configuration, seat: number, proposer: number): Process | undefined {
    const process = this.#processes[(configuration.seats[seat] as Seat).id] as Process
    if (this.#cut.has(process.id)) return undefined
    adopt(process, configuration)
    const { configuration: own } = process.memory
    if (own.number > configuration.number && this.#setting.omits !== 'seal') {
      this.#send(NONE, () => this.#learn(own, proposer))
      return undefined
    }
    return this.#votes(process) ? process : undefined
  }

  #votes({ id, memory: { configuration, joined } }: Process): boolean {
    const { omits } = this.#setting
    const seat = configuration.seats.find((other) => other.id === id)
    if (seat === undefined) return omits === 'seal' && joined > 0
    return omits === 'since' ? joined > 0 : joined === seat.since
  }

  /** A process that has a seat and has not joined yet asks another member: that one is sealed, and then copied. */
  #ask(): void {
    const newcomers = this.#processes.filter((process) => {
      return process.memory.configuration.seats.some(({ id }) => id === process.id) && !this.#votes(process)
    })
    if (newcomers.length === 0) return
    const process = this.#random.pick(newcomers)
    const { configuration } = process.memory
    const seat = this.#random.below(configuration.seats.length)
    const { id } = configuration.seats[seat] as Seat
    if (id === process.id) return
    this.#send(id, () => {
      const member = this.#processes[id] as Process
      adopt(member, configuration)
      const { configuration: own } = member.memory
      if (own.number > configuration.number) this.#send(process.id, () => adopt(process, own))
      else if (this.#votes(member)) this.#send(id, () => this.#copy(member, process, { seat, number: own.number }))
    })
  }

  #copy(member: Process, process: Process, { seat, number }: { readonly seat: number; readonly number: number }): void {
    if (!this.#votes(member)) return
    const { voted } = member.memory
    const registers = this.#setting.omits === 'session' ? member.exchanged : member.memory.registers
    this.#send(process.id, () => {
      if (process.memory.configuration.number !== number || this.#votes(process)) return
      process.copies.set(seat, { registers, voted })
      if (this.#isRecoveryQuorum(process.copies.size)) this.#join(process)
    })
  }

  /** Whether so many of the other members are a majority of them, and meet every quorum of either phase. */
  #isRecoveryQuorum(members: number): boolean {
    const { seats, phase1, phase2 } = this.#setting
    return 2 * members > seats - 1 && seats - members < Math.min(phase1, phase2)
  }

  #join(process: Process): void {
    const { omits } = this.#setting
    const copies = [...process.copies.values()]
    const empty = process.memory.registers.map(() => EMPTY_REGISTER)
    const registers = empty.map((none, register) => {
      return copies.reduce((own, copy) => takeOver(own, copy.registers[register] as RegisterRecord), none)
    })
    const voted = omits === 'generation' ? 0 : Math.max(...copies.map((copy) => copy.voted))
    const seat = process.memory.configuration.seats.find(({ id }) => id === process.id) as Seat
    process.memory = { ...process.memory, joined: seat.since, registers, voted }
    process.disk = omits === 'disk' ? { ...process.memory, registers: empty } : process.memory
    process.lease = { holder: NONE, untilAt: omits === 'lease' ? 0 : this.#now + this.#lease }
    process.copies.clear()
    this.joins++
    if (this.#random.chance(0.2)) this.#send(NONE, () => this.#crash(process))
  }

  /** Renews the lease of a proposer that leads, or lets it stand for the next generation. */
  #elect(proposer: number): void {
    const own = this.#stood[proposer]
    if (own !== undefined && own.untilAt > this.#now) return this.#renew(own)
    const generation = (this.#generations[proposer] as number) + 1
    this.#generations[proposer] = generation
    const term = { holder: proposer, generation, untilAt: 0 }
    this.#stood[proposer] = term
    this.#poll(term, { isRenewal: false, won: () => this.#renew(term) })
  }

  #renew(term: Term): void {
    const untilAt = this.#now + this.#lease
    this.#poll(term, { isRenewal: true, won: () => this.#leads(term, untilAt) })
  }

  /** Asks every member, and goes on once a majority has agreed. */
  #poll(term: Term, { isRenewal, won }: { readonly isRenewal: boolean; readonly won: () => void }): void {
    const configuration = this.#known[term.holder] as Configuration
    const agreed = new Set<number>()
    for (let seat = 0; seat < configuration.seats.length; seat++) {
      // Many are lost, so that some members never hear of a generation.
      if (!isRenewal && this.#random.chance(0.3)) continue
      this.#send(NONE, () => {
        const voter = this.#admitted(configuration, seat, term.holder)
        if (voter === undefined || !this.#agrees(voter, term, isRenewal)) return
        this.#send(NONE, () => {
          if (agreed.has(seat)) return
          agreed.add(seat)
          if (agreed.size === Math.floor(configuration.seats.length / 2) + 1) won()
        })
      })
    }
  }

  #agrees(voter: Process, { holder, generation }: Term, isRenewal: boolean): boolean {
    const { voted } = voter.memory
    if (isRenewal) {
      if (voted !== generation) return false
      voter.lease = { holder, untilAt: this.#now + this.#lease }
      return true
    }
    const isFree = voter.lease.holder === holder || voter.lease.untilAt <= this.#now
    if (!isFree || generation <= voted) {
      this.#send(NONE, () => {
        this.#generations[holder] = Math.max(this.#generations[holder] as number, voted)
      })
      return false
    }
    keep(voter, { ...voter.memory, voted: generation })
    return true
  }

  #leads(term: Term, untilAt: number): void {
    const { holder, generation } = term
    if (untilAt <= this.#now || this.#stood[holder] !== term) return
    for (const other of this.#led) {
      if (other === term) continue
      if (other.holder !== holder && other.untilAt > this.#now) {
        this.#problems.push(`${holder} leads in ${generation}, and ${other.holder} in ${other.generation}`)
      }
      if (other.generation >= generation) this.#problems.push(`${generation} follows ${other.generation}`)
    }
    if (!this.#led.includes(term)) {
      this.#led.push(term)
      this.terms++
    }
    term.untilAt = Math.max(term.untilAt, untilAt)
  }
}

function processOf(id: number, configuration: Configuration, joined: number): Process {
  const registers = [EMPTY_REGISTER, EMPTY_REGISTER]
  const memory = { configuration, joined, registers, voted: 0 }
  return {
    id,
    memory,
    disk: memory,
    lease: { holder: NONE, untilAt: 0 },
    copies: new Map(),
    exchanged: registers,
  }
}

/** Durable before anything else is done. */
function keep(process: Process, memory: Memory): void {
  process.memory = memory
  process.disk = memory
}

function adopt(process: Process, configuration: Configuration): void {
  if (configuration.number <= process.memory.configuration.number) return
  process.copies.clear()
  process.memory = { ...process.memory, configuration }
  process.disk = { ...process.disk, configuration }
}

function voterOf(process: Process, register: number): Voter {
  return {
    get record(): RegisterRecord {
      return process.memory.registers[register] as RegisterRecord
    },
    set record(record: RegisterRecord) {
      keep(process, { ...process.memory, registers: process.memory.registers.with(register, record) })
    },
    get promised(): Ballot {
      return (process.memory.registers[register] as RegisterRecord).promised
    },
    floor: NO_BALLOT,
    promise: () => {},
  }
}

function encoded(configuration: Configuration): RegisterState {
  const value = new TextEncoder().encode(JSON.stringify(configuration))
  return { ...EMPTY_REGISTER.state, revision: configuration.number, value }
}

function decoded({ value }: RegisterState): Configuration | undefined {
  return value === null ? undefined : (JSON.parse(new TextDecoder().decode(value)) as Configuration)
}
