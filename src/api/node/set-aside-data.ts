/**
 * Looks after the data that a process has set aside: has its replica offer the records to the cluster, erases a copy against
 * receipts, and tells the operator of what stays. core/offers has the rules.
 */
import path from 'node:path'
import { errorFrom } from '../../core/base/shape.ts'
import { isSpare } from '../../core/model/membership/layout.ts'
import { indexOf, type Membership } from '../../core/model/membership/membership.ts'
import { numbersRecord, writeOwn } from '../../core/model/records/own-records.ts'
import type { EarlierPage, FormerReplica, OlderCopy, Provenance } from '../../core/offers/earlier-data.ts'
import type { OfferResult } from '../../core/offers/offer-sender.ts'
import type { RecordsLog } from '../../core/protocol/notice.ts'
import type { SetAsideCopy, SetAsideReport, SetAsideRequest } from '../../core/protocol/offer-message.ts'
import type { Replica } from '../../core/replica/replica.ts'
import { inBackground } from '../../runtime/async-context.ts'
import type { Engine } from '../../runtime/engine.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { fileSystem } from '../../runtime/storage/disk/file-system.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import { EarlierCopy } from './earlier-copy.ts'
import type { Notices } from './notices.ts'
import type { Now, Step } from '../../core/protocol/step.ts'
import { acceptsAlone, needsVotes } from '../../core/recovery/moving-keys.ts'
import { clearTimeout, nextTurn, setTimeout } from '../../runtime/system/timers.ts'

/** The parts of the process that this needs. The replica can change. */
export interface SetAsideHost {
  readonly id: string
  readonly replica: Replica | undefined
  readonly engine: Engine
  readonly membership: Membership
  readonly notices: Notices
  readonly limits: { readonly heartbeatMs: number }
}

export interface SetAsideConfig {
  /** The directory of the replica; `undefined` in memory. */
  readonly dataDir?: string | undefined
  readonly formerOf?: ((incarnation: number) => FormerReplica | undefined) | undefined
  readonly noteOlderCopy?: ((copy: OlderCopy) => Promise<void> | undefined) | undefined
}

interface Entry {
  readonly copy: EarlierCopy
  /** True once the cluster has all records of a copy that stays. */
  isMerged: boolean
  /** The reason why the copy cannot be read or erased. */
  problem: string
  hasWarned: boolean
  pauseBeats: number
  dueAtMs: number
}

/** The replica stores this key for each copy that it has merged and that stays on the disk. */
const MERGED_PREFIX = '/merged/'
/** The replica stores this key once its older copy was merged or discarded. */
const RESOLVED_KEY = '/merged'
const POLL_BEATS = 0.25
/** A replica that has copied its share has little to send, so the first offer waits up to this long for that. */
const COPY_BEATS = 30
/** Records that wait are warned of once the pauses between their offers have grown to this. */
const WARNING_BEATS = 4
/** The longest pause before a copy that could not be read is tried again. */
const UNREADABLE_BEATS = 60
const INTERRUPTED = new Error('the replica has stopped')

export class SetAsideData {
  readonly #host: SetAsideHost
  readonly #config: SetAsideConfig
  readonly #system = currentSystem()
  #entries: readonly Entry[] = []
  #startedAtMs = 0
  #hadOlderCopy = false
  /** The incarnations whose counts are in the log. */
  readonly #logged = new Set<number | undefined>()
  #isClosed = false
  #timer: NodeJS.Timeout | undefined
  #working: Promise<void> | undefined
  readonly #waits = new Set<(error: unknown) => void>()
  /** The last order of an operator, with the copies as it has left them. */
  #order: (SetAsideRequest & { result?: readonly SetAsideCopy[] }) | undefined
  /** As in `SetAsideReport`, for the last order. */
  readonly #returnedTo = new Set<string>()

  constructor(host: SetAsideHost, config: SetAsideConfig) {
    this.#host = host
    this.#config = config
  }

  /**
   * Looks for copies. Call it before a replica starts over this storage, and when a directory was set aside. All that was known of
   * directories is dropped, since a name can be reused.
   */
  find(storage?: Storage): void {
    const { dataDir } = this.#config
    const { disk = fileSystem } = this.#system
    const stored = new Set(storage?.own().map(({ key }) => key))
    this.#interrupt()
    this.#startedAtMs = this.#system.monotonicMs()
    this.#hadOlderCopy = stored.has(RESOLVED_KEY)
    this.#entries = this.#entries.filter(({ copy }) => copy.directory === '')
    for (const entry of this.#entries) this.#pause(entry, 0)
    for (const directory of dataDir === undefined ? [] : disk.setAsideFrom(dataDir)) {
      this.#add(new EarlierCopy({ disk, directory }), { isMerged: stored.has(mergedKey(directory)) })
    }
  }

  /** Takes over the storage of a replica in memory that the members have refused. */
  adopt(memory: Storage): void {
    this.#add(new EarlierCopy({ memory }), { isMerged: false })
  }

  #add(copy: EarlierCopy, { isMerged }: Pick<Entry, 'isMerged'>): void {
    // Reading a directory checks all its files, which the start of the replica should not wait for.
    const dueAtMs = this.#system.monotonicMs() + this.#host.limits.heartbeatMs
    this.#entries = [...this.#entries, { copy, isMerged, problem: '', hasWarned: false, pauseBeats: 0, dueAtMs }]
    this.#schedule(0)
  }

  /** As in `RecoveryConfig`. Most registers do not count, since no move or recovery copies them from an acceptor that abstains. */
  readonly hasOlderRecords = (keyspace?: number): boolean =>
    this.#olderCopies.some(({ provenance, unique }) => {
      return (
        provenance === undefined ||
        (keyspace === undefined ? ![...unique.values()].every(needsVotes) : unique.has(keyspace))
      )
    })

  /** The older copies of the running replica that are not merged. A copy that could not be read yet may be one. */
  get #olderCopies(): readonly EarlierCopy[] {
    const isOlder = ({ provenance }: EarlierCopy): boolean =>
      provenance === undefined || this.#host.replica?.offers.earlier.mayBeOlderCopy(provenance) === true
    return this.#entries.flatMap(({ copy, isMerged }) => (!isMerged && isOlder(copy) ? [copy] : []))
  }

  get #olderCopyState(): SetAsideReport['olderCopy'] {
    const copies = this.#olderCopies
    if (copies.some(({ provenance, counts }) => provenance === undefined || counts.missing > 0)) return 'pending'
    return copies.length > 0 || this.#hadOlderCopy ? 'resolved' : 'none'
  }

  /** True while records that the cluster would take may exist only here. */
  get hasUnoffered(): boolean {
    return this.#entries.some(({ copy: { provenance, counts }, isMerged, problem }) => {
      if (isMerged || problem !== '') return false
      return provenance === undefined || (provenance.former !== undefined && counts.unplaced > 0)
    })
  }

  get warnings(): readonly string[] {
    return this.#entries.map((entry) => this.#describe(entry).warning).filter((warning) => warning !== '')
  }

  /** Begins what an operator asks for, or reports how far it has come. One order runs at a time. */
  answer(request: SetAsideRequest): SetAsideReport {
    const { id, action } = request
    if (action !== 'list' && this.#order?.id !== id && this.#pendingOrder === undefined) {
      this.#order = { ...request }
      this.#returnedTo.clear()
      this.#schedule(0)
    }
    const result = this.#order?.id === id ? this.#order.result : undefined
    const copies = result ?? this.#entries.map((entry) => this.#describe(entry))
    return {
      kind: 'set-aside-report',
      id,
      isDone: action === 'list' || result !== undefined,
      olderCopy: this.#olderCopyState,
      copies,
      returnedTo: result === undefined ? [] : [...this.#returnedTo],
    }
  }

  get #pendingOrder(): SetAsideRequest | undefined {
    return this.#order?.result === undefined ? this.#order : undefined
  }

  /** Resolves once no directory is open any more. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#interrupt()
    for (const { copy, isMerged } of this.#entries) {
      const count = copy.provenance && copy.counts.missing + copy.counts.diverged
      if (isMerged || count === 0) continue
      const why = `the process closes, and the cluster may lack these records of ${nameOf(copy)}`
      this.#report(copy.directory === '' ? 'given-up' : 'kept', count, why)
    }
    await this.#working
  }

  #schedule(afterMs: number): void {
    if (this.#working !== undefined || this.#isClosed) return
    clearTimeout(this.#timer)
    const begin = (): void => {
      this.#working = this.#work().finally(() => {
        this.#working = undefined
        if (this.#pendingOrder !== undefined || this.#entries.some(({ isMerged }) => !isMerged))
          this.#schedule(POLL_BEATS * this.#host.limits.heartbeatMs)
      })
    }
    this.#timer = inBackground(() => setTimeout(begin, afterMs).unref(), this.#system)
  }

  async #work(): Promise<void> {
    const order = this.#pendingOrder
    const entries = (this.#entries = this.#entries.filter(({ copy }) => copy.exists))
    for (const entry of entries) {
      if (this.#isClosed || !this.#entries.includes(entry)) return
      if (order === undefined && (entry.isMerged || this.#system.monotonicMs() < entry.dueAtMs)) continue
      try {
        await this.#tend(entry, order?.action)
        entry.problem = ''
      } catch (error) {
        if (error === INTERRUPTED) return
        entry.problem = errorFrom(error).message
        this.#pause(entry, Math.min(UNREADABLE_BEATS, 2 * entry.pauseBeats + 1))
      }
      const advice = this.#adviceFor(entry)
      if (advice !== '' && !entry.hasWarned)
        this.#report('kept', entry.copy.provenance && entry.copy.counts.left, advice)
      entry.hasWarned ||= advice !== ''
    }
    if (order !== undefined) this.#order = { ...order, result: entries.map((entry) => this.#describe(entry)) }
  }

  async #tend(entry: Entry, action: SetAsideRequest['action'] | undefined): Promise<void> {
    const { copy } = entry
    if (action === 'discard' && entry.problem !== '') return this.#resolve(entry, { left: undefined, stays: false })
    if (copy.provenance === undefined) await this.#count(entry)
    const { provenance } = copy
    const earlier = this.#host.replica?.offers.earlier
    if (earlier === undefined || provenance === undefined) return
    const isOwn = earlier.isOfCluster(provenance) || (action === 'merge' && earlier.mayBeOlderCopy(provenance))
    const isOffered = !entry.isMerged && isOwn
    if (isOffered && (action !== undefined || (copy.counts.waiting > 0 && this.#mayOffer))) {
      const hasRoom = (): boolean => this.#host.replica?.offers.sender.hasRoom === true
      const hasSoleValues = (): boolean => [...copy.unique.values()].some(acceptsAlone)
      const mayReturn = action === 'merge' && provenance.former !== undefined && hasSoleValues()
      await copy.offer((page) => this.#offer(page), { isOrdered: action === 'merge', hasRoom })
      if (mayReturn && !hasSoleValues()) this.#returnedTo.add(provenance.replicaId)
      this.#pause(entry, action === undefined ? copy.counts.pauseAfter(entry.pauseBeats) : WARNING_BEATS)
    }
    const left = entry.isMerged ? 0 : copy.counts.left
    const isOwing = earlier.settles(provenance, action === 'discard' ? new Set() : copy.undelivered)
    if ((left > 0 && action !== 'discard') || (isOwing && action === undefined)) return
    const stays = action === undefined && copy.directory !== '' && !earlier.isDisposable(provenance)
    await this.#resolve(entry, { left, stays })
  }

  /** Notes that nothing more is to be merged, and erases the copy unless it `stays`. `left` is `undefined` if it is not known. */
  async #resolve(
    entry: Entry,
    { left, stays }: { readonly left: number | undefined; readonly stays: boolean },
  ): Promise<void> {
    const { copy } = entry
    const records = copy.counts.safe + copy.counts.left
    if (!this.#entries.includes(entry)) throw INTERRUPTED
    const isOlderCopy = this.#olderCopies.includes(copy)
    this.#hadOlderCopy ||= isOlderCopy
    const note = (_: Now, step: Step): void => {
      writeOwn(mergedKey(copy.directory), stays ? numbersRecord(1, []) : undefined, step)
      if (this.#hadOlderCopy) writeOwn(RESOLVED_KEY, numbersRecord(1, []), step)
    }
    // Some receipts are those of this replica, so its writes have to be on the disk first.
    await this.#await<void>((flushed) => this.#host.engine.toReplica(note, flushed))
    if (stays && isOlderCopy) await this.#noteMerged(copy)
    entry.isMerged = left === 0
    if (stays) return this.#report('merged', records, `the cluster has all of ${nameOf(copy)}, which can be deleted`)
    await copy.erase()
    this.#entries = this.#entries.filter((other) => other !== entry)
    if (left === 0) this.#report('merged', records, `the cluster has all of ${nameOf(copy)}, which is erased`)
    else this.#report('given-up', left, `an operator has discarded ${nameOf(copy)}`)
  }

  /** A snapshot that was put back twice leaves two copies of one incarnation, and the note stands for both. */
  async #noteMerged(copy: EarlierCopy): Promise<void> {
    const { incarnation } = copy.provenance as Provenance
    const isTwin = (other: EarlierCopy): boolean =>
      other !== copy && (other.provenance?.incarnation ?? incarnation) === incarnation
    if (!this.#olderCopies.some(isTwin)) await this.#config.noteOlderCopy?.({ incarnation, isMerged: true })
  }

  async #count({ copy, isMerged }: Entry): Promise<void> {
    const { formerOf = () => undefined } = this.#config
    // A copy in memory is that of a replica of this process, and a store never changes its cluster.
    await copy.count(
      copy.directory === '' ? () => ({ chosenIn: 0, isHandedOver: false, mayHaveForked: false }) : formerOf,
      async () => {
        await nextTurn()
        if (this.#isClosed) throw INTERRUPTED
      },
    )
    const { incarnation } = copy.provenance ?? {}
    if (!isMerged && copy.counts.left > 0 && !this.#logged.has(incarnation))
      this.#report('set-aside', copy.counts.left, nameOf(copy))
    this.#logged.add(incarnation)
  }

  get #mayOffer(): boolean {
    const { replica, membership, id, limits } = this.#host
    const { layout } = membership
    const index = indexOf(layout, id)
    const hasShare = layout.now.holders.includes(index) || replica?.reconfiguration.hasCopied === true
    const getsNone = layout.fleet?.size !== undefined && isSpare(layout, index)
    const hasWaited = this.#system.monotonicMs() - this.#startedAtMs >= COPY_BEATS * limits.heartbeatMs
    return replica?.standing.knowsCollections === true && (hasShare || getsNone || hasWaited)
  }

  #offer(page: EarlierPage): Promise<OfferResult> {
    const { engine, replica } = this.#host
    return this.#await((done) => engine.toReplica((now, step) => replica?.offers.earlier.offer(page, done, now, step)))
  }

  /** A replica that stops never calls back, so the wait also ends when the next one starts or the process closes. */
  #await<Result>(begin: (done: (result: Result) => void) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waits.add(reject)
      const done = (result: Result): void => {
        this.#waits.delete(reject)
        resolve(result)
      }
      if (this.#isClosed || this.#host.replica === undefined) this.#interrupt()
      else begin(done)
    })
  }

  #interrupt(): void {
    for (const reject of this.#waits) reject(INTERRUPTED)
    this.#waits.clear()
  }

  #pause(entry: Entry, beats: number): void {
    entry.pauseBeats = beats
    entry.dueAtMs = this.#system.monotonicMs() + beats * this.#host.limits.heartbeatMs
  }

  #describe(entry: Entry): SetAsideCopy {
    const { directory, counts } = entry.copy
    const left = entry.isMerged ? 0 : counts.left
    const advice = this.#adviceFor(entry)
    const warning =
      advice === '' || left === 0 ? advice : `${left} ${left === 1 ? 'record is' : 'records are'} set aside: ${advice}`
    return { directory, records: counts.safe + counts.left, left, isErased: !this.#entries.includes(entry), warning }
  }

  /** Empty while an operator has nothing to do. */
  #adviceFor(entry: Entry): string {
    const { copy, problem, isMerged, pauseBeats } = entry
    const { provenance, counts, directory } = copy
    const { replica } = this.#host
    const name = nameOf(copy)
    if (problem !== '')
      return `${name} was set aside, and cannot be used. If that lasts, give it up with quorate recover --set-aside discard. ${problem}`
    if (isMerged || provenance === undefined || counts.left === 0 || !this.#entries.includes(entry)) return ''
    const discard = 'give them up with quorate recover --set-aside discard'
    const save = `Save them for quorate restore with quorate recover FILE --data ${directory}, or ${discard}`
    const { earlier } = replica?.offers ?? {}
    if (earlier?.isOfCluster(provenance) === false) {
      const unknown = `${name} is not known to have been part of this cluster, so its records are not merged`
      if (earlier.mayBeOlderCopy(provenance) && replica?.standing.knowsCollections === true && counts.missing > 0)
        return `${unknown}. If it was, run quorate recover --set-aside merge. Otherwise ${discard}`
      if (replica?.standing.isInSync === true) return `${unknown}. ${save}`
    }
    if (counts.waiting > 0 && counts.undecided === 0) {
      const remedy = 'If that lasts, run quorate recover --set-aside merge'
      return pauseBeats < WARNING_BEATS
        ? ''
        : `${name} stays until all replicas have its records, and ${counts.why || 'some do not yet'}. ${remedy}`
    }
    if (counts.undecided === 0)
      return `${name} has ${counts.diverged > 0 ? 'writes that the cluster has gone on without' : 'damaged records'}, which no merge can add. ${save}`
    return `${name} has values that the cluster lacks, and they may have been deleted meanwhile. Bring them back with quorate recover --set-aside merge, or ${discard}`
  }

  #report(state: RecordsLog['state'], count: number | undefined, why: string): void {
    this.#host.notices.logRecords({ state, count, why })
  }
}

function mergedKey(directory: string): string {
  return MERGED_PREFIX + path.basename(directory)
}

function nameOf({ directory }: EarlierCopy): string {
  return directory === '' ? 'the earlier data in memory' : directory
}
