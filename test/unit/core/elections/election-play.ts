/**
 * Simulates the voters and candidates of one group: random delays, losses, copies, restarts and pauses, and clocks with
 * different rates. After each event it checks, by the true time, whether two processes lead.
 */
import { Random } from '../../../../src/core/base/random.ts'
import { Candidate, CampaignAgenda, type CampaignEvent } from '../../../../src/core/model/leases/candidate.ts'
import { Voter, type Ruling } from '../../../../src/core/model/leases/voter.ts'
import type { GroupRecord } from '../../../../src/core/model/leases/group.ts'
import { voterMs } from '../../../../src/core/model/leases/lease.ts'
import { CountQuorum, firstPositions, majorityOf } from '../../../../src/core/model/quorum/quorum.ts'

export interface PlaySetting {
  readonly seed: number
  readonly voters: number
  readonly candidates: number
  readonly drift: number
  /** Clocks run between `1 - spread` and `1 + spread`. */
  readonly spread: number
  readonly lossRate: number
  /** Voters restart, candidates pause. */
  readonly isRough: boolean
  /** A fault in the implementation, which the simulation has to find. */
  readonly wrong?: 'vote-not-kept' | 'no-wait-after-restart'
}

export interface PlayResult {
  readonly elected: number
  readonly generations: readonly number[]
  /** Moments at which two processes led. */
  readonly overlaps: number
  /** Terms with two leaders. */
  readonly doubles: number
  /** Elections after which an earlier leader had not been fenced. */
  readonly unfenced: number
}

const LEASE_MS = 1000
const END_MS = 30_000

interface Clock {
  readonly startMs: number
  readonly rate: number
}

interface Event {
  readonly atMs: number
  readonly run: () => void
}

interface CandidateProcess {
  readonly seat: Candidate
  readonly clock: Clock
  readonly holder: string
  readonly proposer: number
  pausedUntilMs: number
  wakesAtMs: number
}

type FenceEvent = Extract<CampaignEvent, { kind: 'fence' }>

interface VoterProcess {
  voter: Voter
  record: GroupRecord | undefined
  clock: Clock
}

class Play {
  readonly #setting: PlaySetting
  readonly #random: Random
  readonly #queue: Event[] = []
  readonly #voters: VoterProcess[]
  readonly #candidates: CandidateProcess[]
  #nowMs = 0
  #overlaps = 0
  #unfenced = 0
  /** By process: the term up to which it is fenced. */
  readonly #fences = new Map<string, number>()
  readonly #leaders: { generation: number; holder: string }[] = []

  constructor(setting: PlaySetting) {
    this.#setting = setting
    this.#random = new Random(setting.seed)
    const quorum = new CountQuorum(majorityOf(setting.voters), firstPositions(setting.voters))
    this.#voters = Array.from({ length: setting.voters }, () => {
      const clock = this.#clock()
      const voter = new Voter({ drift: setting.drift, nowMs: 0, waitMs: 0 })
      return { voter, record: undefined, clock }
    })
    this.#candidates = Array.from({ length: setting.candidates }, (_, index) => {
      const holder = `h${index}`
      const proposer = index + 1
      const { voters, drift } = setting
      const shared = { voters, electing: quorum, granting: quorum, leaseMs: LEASE_MS, drift }
      const seat = new Candidate({
        ...shared,
        fences: setting.wrong === undefined,
        holder,
        proposer,
        random: this.#random.fork(),
      })
      return { seat, clock: this.#clock(), holder, proposer, pausedUntilMs: 0, wakesAtMs: Infinity }
    })
  }

  play(): PlayResult {
    for (const candidate of this.#candidates) this.#after(0, () => this.#tick(candidate))
    if (this.#setting.isRough) this.#after(500, () => this.#fault())
    while (this.#nowMs < END_MS) {
      let next = 0
      for (let i = 1; i < this.#queue.length; i++) {
        if ((this.#queue[i] as Event).atMs < (this.#queue[next] as Event).atMs) next = i
      }
      const [event] = this.#queue.splice(next, 1)
      if (event === undefined) break
      this.#nowMs = event.atMs
      event.run()
      this.#look()
    }
    const generations = this.#leaders.map(({ generation }) => generation)
    const doubles = generations.length - new Set(generations).size
    const { length: elected } = generations
    return { elected, generations, overlaps: this.#overlaps, doubles, unfenced: this.#unfenced }
  }

  #look(): void {
    const leading = this.#candidates.filter(({ seat, clock }) => seat.leads(this.#local(clock)))
    if (leading.length > 1) this.#overlaps++
  }

  #clock(): Clock {
    const { spread } = this.#setting
    return { startMs: this.#random.below(100_000), rate: 1 - spread + 2 * spread * this.#random.fraction() }
  }

  #local({ startMs, rate }: Clock): number {
    return startMs + this.#nowMs * rate
  }

  #after(ms: number, run: () => void): void {
    this.#queue.push({ atMs: this.#nowMs + ms, run })
  }

  #tick(candidate: CandidateProcess): void {
    if (this.#nowMs < candidate.pausedUntilMs) {
      this.#after(candidate.pausedUntilMs - this.#nowMs, () => this.#tick(candidate))
      return
    }
    const agenda = new CampaignAgenda()
    candidate.seat.tick(this.#local(candidate.clock), agenda)
    this.#carryOut(candidate, agenda)
  }

  #isFenced({ holder, generation }: { holder: string; generation: number }): boolean {
    return generation <= (this.#fences.get(holder) ?? 0)
  }

  /** The previous leader stays fenced, even if the candidate that asked for it fails. */
  #fenced(candidate: CandidateProcess, { generation, before }: FenceEvent): void {
    this.#fences.set(before.id, before.generation)
    const agenda = new CampaignAgenda()
    candidate.seat.fenced(generation, this.#local(candidate.clock), agenda)
    this.#carryOut(candidate, agenda)
  }

  #carryOut(candidate: CandidateProcess, agenda: CampaignAgenda): void {
    const { seat, clock, holder, proposer } = candidate
    for (const event of agenda.events) {
      if (event.kind === 'fence') this.#after(this.#random.below(300), () => this.#fenced(candidate, event))
      if (event.kind !== 'elected') continue
      if (this.#leaders.some((led) => led.holder !== holder && !this.#isFenced(led))) this.#unfenced++
      this.#leaders.push({ generation: event.generation, holder })
    }
    for (const { kind, generation, acts, attempt } of agenda.asks) {
      for (let position = 0; position < this.#voters.length; position++) {
        const asked = { generation, acts, proposer, holder, leaseMs: LEASE_MS }
        this.#send(() => this.#serve(position, { kind, ...asked }, { candidate, attempt }))
      }
    }
    if (seat.wakeAtMs >= candidate.wakesAtMs && candidate.wakesAtMs > this.#local(clock)) return
    candidate.wakesAtMs = seat.wakeAtMs
    if (seat.wakeAtMs === Infinity) return
    this.#after(Math.max(0, (seat.wakeAtMs - this.#local(clock)) / clock.rate) + 0.01, () => {
      candidate.wakesAtMs = Infinity
      this.#tick(candidate)
    })
  }

  #send(arrive: () => void): void {
    const { lossRate, isRough } = this.#setting
    const random = this.#random
    const delay = (): number => (isRough && random.chance(0.05) ? random.below(1500) : 0.1 + random.fraction() * 20)
    if (!random.chance(lossRate)) this.#after(delay(), arrive)
    if (random.chance(lossRate / 2)) this.#after(delay() + random.below(3000), arrive)
  }

  #serve(
    position: number,
    asked: { kind: string; generation: number; acts: boolean; proposer: number; holder: string; leaseMs: number },
    back: { candidate: CandidateProcess; attempt: number },
  ): void {
    const process = this.#voters[position] as VoterProcess
    const nowMs = this.#local(process.clock)
    const { voter, record } = process
    let ruling: Ruling = { granted: false }
    if (asked.kind === 'resign') {
      voter.resign(asked, record, nowMs)
      return
    }
    if (asked.kind === 'pre-vote') ruling = { granted: voter.would(asked, record, nowMs) }
    else ruling = asked.kind === 'vote' ? voter.vote(asked, record, nowMs) : voter.renew(asked, record, nowMs)
    if (ruling.write !== undefined) process.record = ruling.write
    const { generation = 0, led } = process.record ?? {}
    const said = { granted: ruling.granted, generation, led, leftMs: voter.leftMs(nowMs) }
    const { candidate, attempt } = back
    const arrive = (): void => {
      if (this.#nowMs < candidate.pausedUntilMs) {
        this.#after(candidate.pausedUntilMs - this.#nowMs, arrive)
        return
      }
      const agenda = new CampaignAgenda()
      candidate.seat.answered(position, attempt, said, { nowMs: this.#local(candidate.clock), agenda })
      this.#carryOut(candidate, agenda)
    }
    this.#send(arrive)
  }

  #fault(): void {
    const random = this.#random
    if (random.chance(0.5)) {
      const candidate = random.pick(this.#candidates)
      candidate.pausedUntilMs = this.#nowMs + random.below(3 * LEASE_MS)
    } else {
      this.#restart(random.pick(this.#voters))
    }
    this.#after(random.below(2000), () => this.#fault())
  }

  #restart(process: VoterProcess): void {
    const { wrong, drift } = this.#setting
    if (wrong === 'vote-not-kept') process.record = undefined
    process.clock = { ...this.#clock(), startMs: this.#random.below(100_000) - this.#nowMs }
    const waitMs = wrong === 'no-wait-after-restart' ? 0 : voterMs(process.record?.leaseMs ?? 0, drift)
    process.voter = new Voter({ drift, nowMs: this.#local(process.clock), waitMs })
  }
}

export function playElections(setting: PlaySetting): PlayResult {
  return new Play(setting).play()
}
