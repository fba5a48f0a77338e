/**
 * The final phase of a run: all faults heal, calls in flight end, every host makes some calls, and the records of all
 * replicas are compared. With permanent faults only the replicas of the core have to work.
 */
import { isSameBallot } from '../../core/base/ballot.ts'
import type { Random } from '../../core/base/random.ts'
import { ABSENT, digestOf } from '../../core/model/records/merge.ts'
import { isDead } from '../../core/model/records/tombstone.ts'
import { definitionFingerprint } from '../../core/model/options/keyspace-definition.ts'
import { dependsOnOwnZone, type Level } from '../../core/model/quorum/level.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'
import { SimCaller, type CallerSurroundings, type CallSetting, type PutOutcome } from './workloads/caller.ts'
import type { Seen } from './workloads/history.ts'
import { RegisterCaller, type Held } from './workloads/register-caller.ts'
import type { Retargeting } from './nemesis/retargeting.ts'
import type { SimHost } from './world/host.ts'
import type { SimNemesis } from './nemesis/nemesis.ts'
import type { RunGuarantees } from './plans/guarantees.ts'

export interface FinaleParts {
  readonly around: CallerSurroundings
  readonly random: Random
  readonly hosts: readonly SimHost[]
  readonly clients: readonly { readonly isBusy: boolean }[]
  readonly nemesis: SimNemesis
  readonly expected: RunGuarantees
  /** The replicas that must work. */
  readonly core: readonly number[]
  /** After this time replicas must be equal without any read; 0 if this is not checked. */
  readonly unreadMs: number
  /** Present if the members change. */
  readonly retargeting: Retargeting | undefined
  /** Whether tombstones are collected during the run, which does not happen on all replicas at once. */
  readonly reaps: boolean
  /** Whether the clients write as maps do. */
  readonly usesMap: boolean
  readonly processes: () => number
}

/** Longer than any call and any delay of the network or a disk. */
const SETTLE_MS = 12_000
const CALL_MS = 2000
/** On a link that preserves the order, one late message delays all later ones. */
const TRIES = 10
/** If the quorums can be all replicas, one that recovers is needed. With a leader, renewals of its lease must arrive as well, and this network can lose a quarter of all messages. */
const TRIES_LED = 40
const PAUSE_MS = 1000
/** Enough for some sessions with repeated requests. */
const CATCH_UP_MS_MAX = 30_000
/** Enough for the moves that faults have delayed. */
const TARGET_MS_MAX = 120_000
/** Enough for some rounds of hinted handoff with delays. */
const HANDOFF_MS_MAX = 90_000
/** A repair that is delayed for too long is refused, and left to the next read. */
const REPAIR_ROUNDS = 3
/** Longer than the longest delay and flush of a healthy run. */
const QUIET_MS = 7000
/** The maximum duration of a session on a slow network. */
const SESSION_MS = 8000

interface Failure {
  readonly what: string
  readonly host: SimHost
  readonly why: string
  readonly triesLeft: number
}

/** How to read and write one key, in either kind of keyspace. */
interface Usage<State> {
  readonly host: SimHost
  readonly key: string
  /** The name of a write. */
  readonly change: string
  readonly read: (done: (state: State | undefined, why: string) => void) => void
  readonly write: (value: string, state: State, done: (end: Pick<PutOutcome, 'kind' | 'why'>) => void) => void
}

export class Finale {
  /** Failures after healing. */
  readonly problems: string[] = []
  readonly #parts: FinaleParts
  #underWay = 0

  constructor(parts: FinaleParts) {
    this.#parts = parts
  }

  play(): void {
    const { around, nemesis, hosts, core } = this.#parts
    nemesis.heal()
    this.#waitForTarget()
    const healedUs = around.simulator.nowUs
    around.simulator.runFor(SETTLE_MS)
    const isWorking = ({ config, hasLeft, isWaiting }: SimHost): boolean => {
      return config.disk === undefined || (!hasLeft && !isWaiting && core.includes(config.index))
    }
    const working = hosts.filter(isWorking)
    for (const host of working) this.#checkSettled(host, healedUs)
    for (const [process, client] of this.#parts.clients.entries()) {
      if (client.isBusy) this.problems.push(`process ${process} never finished its last operation`)
    }
    const isFullyHealed = hosts.every(({ config }) => config.disk === undefined || core.includes(config.index))
    if (isFullyHealed && this.#parts.unreadMs > 0) this.#compareUnread()
    for (const host of working) if (this.#hasQuorums(host)) this.#exercise(host)
    this.#work()
    this.#catchUp(working)
    if (!isFullyHealed) return
    this.#handOver(working)
    this.#finish(working)
  }

  /** False if the default level is local, and the last replica has left the zone of this host. */
  #hasQuorums({ config: { keyspace, zone } }: SimHost): boolean {
    const { read, write } = keyspace.definition
    const layout = this.#parts.retargeting?.layout
    if (layout === undefined || ![read, write].some(dependsOnOwnZone)) return true
    return layout.now.holders.some((holder) => layout.members[holder]?.zone === zone)
  }

  #waitForTarget(): void {
    const { retargeting, around } = this.#parts
    around.simulator.runWhile(() => retargeting?.isPending === true, TARGET_MS_MAX)
    if (retargeting?.isPending === true) this.problems.push('after healing, the members have not reached their target')
  }

  /** Waits until all replicas have recovered. */
  #catchUp(working: readonly SimHost[]): void {
    const { simulator } = this.#parts.around
    simulator.runWhile(() => working.some(({ isLost }) => isLost), CATCH_UP_MS_MAX)
    for (const { config, isLost } of working) {
      if (isLost) this.problems.push(`${config.name} has not caught up after healing`)
    }
    const { retargeting, expected } = this.#parts
    if (retargeting !== undefined) expected.moved(retargeting.layout)
  }

  /** Waits until all hints are delivered. */
  #handOver(working: readonly SimHost[]): void {
    const { simulator } = this.#parts.around
    const kept = (): readonly string[] =>
      working.flatMap(({ config }) => (config.disk?.hints() ?? []).map((hint) => `${config.name} for ${hint}`))
    simulator.runWhile(() => kept().length > 0, HANDOFF_MS_MAX)
    for (const hint of kept()) this.problems.push(`after healing, a hint was not handed over: ${hint}`)
  }

  /** Checks that anti-entropy alone makes the replicas equal. A session can still be running when the time is over. */
  #compareUnread(): void {
    const { around, expected, unreadMs } = this.#parts
    around.simulator.runFor(Math.max(0, unreadMs - SETTLE_MS) + SESSION_MS)
    const differs = (key: string): boolean => this.#digests(key, expected.holdersOf(key)).size > 1
    const differing = around.keys.filter(differs)
    const released = differing.filter((key) => this.#isBeingReleased(key))
    if (released.length > 0) around.simulator.runFor(QUIET_MS)
    for (const key of differing) {
      if (released.includes(key) && !differs(key)) continue
      this.problems.push(`the replicas of ${key} differ after two periods of anti-entropy without a read`)
    }
  }

  /**
   * Whether all replicas have one state and one promise, which some have accepted. A reservation is released a minute
   * after the last write, so that round can be under way at any time.
   */
  #isBeingReleased(key: string): boolean {
    const records = this.#records(key, this.#parts.expected.holdersOf(key))
    const registers = records.filter((record) => record?.kind === 'register')
    const texts = new Set(registers.map(({ promised, state }) => JSON.stringify([promised, state])))
    const isAccepted = registers.some(({ promised, accepted }) => isSameBallot(promised, accepted))
    return registers.length === records.length && texts.size === 1 && isAccepted
  }

  #records(key: string, holders: readonly number[]): readonly (StoredRecord | undefined)[] {
    return holders.map((index) => {
      const { config } = this.#parts.hosts[index] as SimHost
      return config.disk?.read(definitionFingerprint(config.keyspace.definition), key)
    })
  }

  #digests(key: string, holders: readonly number[]): Set<number> {
    const isGone = (record?: StoredRecord): boolean => this.#parts.reaps && record !== undefined && mayBeErased(record)
    return new Set(this.#records(key, holders).map((record) => (isGone(record) ? ABSENT : digestOf(record))))
  }

  /** Waits until all calls have ended. */
  #work(): void {
    const { simulator } = this.#parts.around
    simulator.runWhile(() => this.#underWay > 0, this.#workMsMax)
    if (this.#underWay > 0) this.problems.push(`after healing, ${this.#underWay} calls never ended`)
  }

  #checkSettled(host: SimHost, healedUs: number): void {
    const { name } = host.config
    if (!host.isReady) this.problems.push(`${name} could not open the keyspace after healing`)
    // Only older calls count, since watchers always make new ones.
    const unended = host.callsFromBefore(healedUs)
    if (unended > 0) this.problems.push(`${name} has ${unended} calls that never ended`)
  }

  /** Reads a key of the run, writes it with what was read, and reads it again. */
  #exercise(host: SimHost): void {
    if (!host.isReady) return
    const { around, random, processes, usesMap } = this.#parts
    const process = processes()
    const key = random.pick(around.keys)
    const how = this.#callSetting(host, undefined)
    if (this.#isCp) {
      const caller = new RegisterCaller(process, processes, around)
      this.#use<Held>({
        host,
        key,
        change: 'compare-and-set',
        read: (done) => caller.read(how, key, ({ held, why }) => done(held, why)),
        write: (value, expected, done) => caller.change({ how, key, value, expected, operation: undefined }, done),
      })
      return
    }
    const caller = new SimCaller(process, around)
    this.#use<Seen>({
      host,
      key,
      change: 'write',
      read: (done) =>
        caller.get({ how, key, repair: undefined, atLeast: undefined }, ({ seen, why }) => done(seen, why)),
      write: (value, follows, done) => {
        // A map's write in doubt can have a second copy, which only another write of a map has to replace.
        if (usesMap) caller.replace({ how, key, value, isDelete: false, follows: undefined }, done)
        else caller.put({ how, key, value, isDelete: false, follows, operation: undefined }, done)
      },
    })
  }

  /** Other hosts write as well, so a write can find the key changed or full. Then the key is read again. */
  #use<State>({ host, key, change, read, write }: Usage<State>): void {
    this.#underWay++
    const { simulator } = this.#parts.around
    const get = (then: (state: State) => void, triesLeft: number): void => {
      read((state, why) => {
        if (state !== undefined) simulator.after(1, () => then(state))
        else this.#again({ what: `a read of ${key}`, host, why, triesLeft }, (left) => get(then, left))
      })
    }
    const put = (state: State, triesLeft: number): void => {
      write(`last${host.config.index}.${triesLeft}`, state, ({ kind, why }) => {
        if (kind === 'ok') simulator.after(1, () => get(() => this.#underWay--, this.#tries))
        else
          this.#again({ what: `a ${change} of ${key}`, host, why, triesLeft }, (left) => {
            get((latest) => put(latest, left), this.#tries)
          })
      })
    }
    get((state) => put(state, this.#tries), this.#tries)
  }

  /** Reads every key at level `all`, then compares the records of all replicas. */
  #finish(working: readonly SimHost[]): void {
    const { around, random, expected } = this.#parts
    const hosts = working.filter((host) => host.isReady && (!this.#isCp || this.#hasQuorums(host)))
    if (hosts.length === 0) return
    let keys: readonly string[] = around.keys
    for (let round = 0; round < REPAIR_ROUNDS && keys.length > 0; round++) {
      for (const key of keys) {
        this.#underWay++
        this.#readAll(key, random.pick(hosts), this.#tries)
      }
      this.#work()
      if (this.#isCp) return
      around.simulator.runFor(QUIET_MS)
      keys = keys.filter((key) => this.#digests(key, expected.holdersOf(key)).size > 1)
    }
    for (const key of around.keys) this.#final(key, expected.holdersOf(key))
  }

  #readAll(key: string, host: SimHost, triesLeft: number): void {
    const { around, processes } = this.#parts
    if (this.#isCp) {
      new RegisterCaller(processes(), processes, around).read(
        this.#callSetting(host, undefined),
        key,
        ({ held, why }) => {
          if (held !== undefined) this.#underWay--
          else
            this.#again({ what: `a last read of ${key}`, host, why, triesLeft }, (left) =>
              this.#readAll(key, host, left),
            )
        },
      )
      return
    }
    const how = this.#callSetting(host, 'all')
    new SimCaller(processes(), around).get({ how, key, repair: 'blocking', atLeast: undefined }, ({ seen, why }) => {
      if (seen !== undefined) this.#underWay--
      else
        this.#again({ what: `a read of ${key} at level all`, host, why, triesLeft }, (left) =>
          this.#readAll(key, host, left),
        )
    })
  }

  /** Retries a failed call. A healed network still has delays, but not many in a row. */
  #again(failure: Failure, retry: (triesLeft: number) => void): void {
    const { what, host, why, triesLeft } = failure
    if (triesLeft > 1) {
      this.#parts.around.simulator.after(PAUSE_MS, () => retry(triesLeft - 1))
      return
    }
    this.#underWay--
    this.problems.push(`after healing, ${what} through ${host.config.name} failed: ${why}`)
  }

  #final(key: string, holders: readonly number[]): void {
    const { around, hosts } = this.#parts
    for (const index of holders) {
      const { config } = hosts[index] as SimHost
      const record = config.disk?.read(definitionFingerprint(config.keyspace.definition), key)
      around.recorder.final({ replica: config.name, key, value: around.texts.valuesOf(record) })
    }
    if (this.#digests(key, holders).size > 1)
      this.problems.push(`the replicas of ${key} differ in causal state after a read at level all`)
  }

  get #tries(): number {
    const { keyspace, isAltered } = this.#parts.hosts[0]?.config ?? {}
    return isAltered === true || keyspace?.definition.leader === true ? TRIES_LED : TRIES
  }

  /** By then all calls have succeeded or run out of retries. */
  get #workMsMax(): number {
    return 4 * this.#tries * (CALL_MS + PAUSE_MS)
  }

  get #isCp(): boolean {
    return this.#parts.hosts[0]?.config.keyspace.definition.mode === 'cp'
  }

  #callSetting(host: SimHost, level: Level | undefined): CallSetting {
    return { host, session: undefined, level, timeoutMs: CALL_MS, giveUpMs: 2 * CALL_MS }
  }
}

/**
 * Whether the record may have been removed on some replicas. A register can be removed once its promised ballot was
 * accepted.
 */
function mayBeErased(record: StoredRecord): boolean {
  return record.kind === 'register' ? record.state.value === null : isDead(record, 0)
}
