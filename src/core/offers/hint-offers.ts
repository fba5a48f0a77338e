/**
 * Hinted handoff: offers the records of hints to their owners, and drops each hint against its owner's receipt.
 *
 * A *pass* reads the hints of one owner page by page. A hint is dropped without a receipt if it is older than `hintAgeMsMax`, or
 * if its owner no longer holds the key. Its record then becomes a leftover like that of a delivered hint, and is offered to all
 * replicas of the key (leftovers.ts). A hint whose record cannot be read stays, since the next read may succeed.
 */
import { QuorateError } from '../base/errors.ts'
import type { HintStore } from '../hints/hint-store.ts'
import { hintPrefix, HINTS_KEYSPACE, parseHint, type Hint, type HintedKey } from '../hints/hint.ts'
import { isPresent, type Member } from '../model/membership/layout.ts'
import { isIn } from '../model/membership/member-set.ts'
import { nameIn, type Membership } from '../model/membership/membership.ts'
import { partitionOf, type Placements } from '../model/membership/placement.ts'
import { publicName } from '../model/membership/places.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import { stampOf } from '../model/records/hybrid-time.ts'
import { digestOf } from '../model/records/merge.ts'
import type { RecordWrite } from '../model/records/record.ts'
import { lastKeyOf, type RecordPage } from '../model/records/scan-cursor.ts'
import type { Records } from '../model/records/storage-view.ts'
import { OFFERED_MAX } from '../protocol/offer-message.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import type { OfferResult, OfferSender } from './offer-sender.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'

export interface HintOffersConfig {
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'heartbeatMs' | 'hintAgeMsMax'>
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  readonly records: Records
  readonly hints: HintStore
  readonly standing: Pick<ReplicaStanding, 'isTrusted'>
  readonly sender: Pick<OfferSender, 'offer' | 'hasRoom'>
  readonly usable: (replica: number, nowMs: number) => boolean
}

/** The address to which pages of the scan are returned. */
export const HINT_SCAN: Address = -6

const PAGE_BYTES = 1_048_576
/** The hints of an unreachable owner are searched for expired ones this often within `hintAgeMsMax`. */
const SWEEPS = 4
/** The pause after a pass doubles up to so many heartbeats while hints remain. */
const PAUSE_BEATS_MAX = 10

/** `deliver` offers the hints. `sweep` only drops those that have expired, since the owner cannot be reached. */
type Purpose = 'deliver' | 'sweep'

interface Pass {
  readonly owner: number
  readonly purpose: Purpose
  /** The key after which the next page begins; `undefined` once the last page is read. */
  after: string | undefined
  /** The id of the page that is being read, or 0. */
  page: number
  /** The offers that have no result yet. */
  open: number
  /** The hints that the pass has read, those that it has dropped, and those of them that got a receipt. */
  found: number
  dropped: number
  delivered: number
}

/** The time between two passes with the same purpose. */
interface Pause {
  readonly purpose: Purpose
  readonly beats: number
  readonly untilMs: number
}

export class HintOffers {
  readonly #config: HintOffersConfig
  /** Both by owner. */
  readonly #passes = new Map<number, Pass>()
  readonly #pauses = new Map<number, Pause>()
  #pages = 0

  constructor(config: HintOffersConfig) {
    this.#config = config
  }

  tick({ monoMs }: Now, step: Step): void {
    const { membership, hints, standing, sender, usable } = this.#config
    // Data that no peer has confirmed may be an older copy, with keys that were deleted since.
    if (!standing.isTrusted) return
    const { owners } = hints
    for (const owner of membership.members.keys()) {
      if (!isIn(owners, owner) && !this.#passes.has(owner)) continue
      const purpose = isPresent(membership, owner) && !usable(owner, monoMs) ? 'sweep' : 'deliver'
      const pass = this.#passes.get(owner) ?? this.#begin(owner, purpose, monoMs)
      if (pass === undefined || pass.page !== 0) continue
      if (pass.purpose !== purpose) pass.after = undefined
      if (pass.after === undefined) {
        if (pass.open === 0) this.#end(pass, monoMs, step)
      } else if (pass.open === 0 || sender.hasRoom) {
        this.#requestPage(pass, pass.after, step)
      }
    }
  }

  /** An owner that has become reachable ends the pause after a sweep. */
  #begin(owner: number, purpose: Purpose, nowMs: number): Pass | undefined {
    const pause = this.#pauses.get(owner)
    if (pause?.purpose === purpose && nowMs < pause.untilMs) return undefined
    const pass = { owner, purpose, after: '', page: 0, open: 0, found: 0, dropped: 0, delivered: 0 }
    this.#passes.set(owner, pass)
    this.#config.hints.scanBegins(owner)
    return pass
  }

  #requestPage(pass: Pass, after: string, step: Step): void {
    const id = ++this.#pages
    const prefix = hintPrefix(nameIn(this.#config.membership, pass.owner))
    pass.page = id
    step.scans.push({
      to: HINT_SCAN,
      request: { kind: 'scan', id, round: 0, keyspace: HINTS_KEYSPACE, prefix, after, limit: OFFERED_MAX },
    })
  }

  /** The host has read a page of hints; `undefined` if it could not be read. */
  paged(id: number, page: RecordPage | undefined, now: Now, step: Step): void {
    const pass = [...this.#passes.values()].find((other) => other.page === id)
    if (pass === undefined) return
    const isFirstPage = pass.after === ''
    pass.page = 0
    pass.after = undefined
    step.wakeAt = Math.min(step.wakeAt, now.monoMs)
    if (page === undefined) return

    const { entries, done } = page
    if (isFirstPage && done && lastKeyOf(page) === undefined) this.#config.hints.scanFoundNone(pass.owner, step)
    const hints = hintsOfOneOffer(page)
    if (hints.length < entries.length) pass.after = entries[hints.length - 1]?.key
    else if (!done) pass.after = lastKeyOf(page)
    if (pass.found === 0 && hints.length > 0) this.#notify(pass, 'started', entries.length, step)
    pass.found += hints.length

    const records: RecordWrite[] = []
    for (const hint of hints) {
      unlessDamaged(() => {
        const { keyspace, key } = hint
        const isOwed = this.#isOwed(hint, pass.owner, now)
        if (isOwed && pass.purpose === 'sweep') return
        const record = isOwed ? this.#config.records.read(keyspace, key) : undefined
        if (record === undefined) this.#drop(pass, hint, undefined, step)
        else records.push({ keyspace, key, record })
      })
    }
    this.#offer(pass, records, now, step)
  }

  /** Whether the hint is young enough, and its owner still holds the key. */
  #isOwed({ keyspace, key, at }: Hint, owner: number, { wallMs }: Now): boolean {
    const { definitions, placements, options } = this.#config
    const definition = definitions.get(keyspace)
    if (definition === undefined || at < stampOf(wallMs - options.hintAgeMsMax)) return false
    return isIn(placements.of(definition).holdersOf(partitionOf(key)), owner)
  }

  #offer(pass: Pass, records: readonly RecordWrite[], now: Now, step: Step): void {
    if (records[0] === undefined) return
    const done = ({ fates }: OfferResult, { monoMs }: Now, then: Step): void => {
      for (const [at, write] of records.entries()) {
        if (fates[at] === 'unplaced') continue
        pass.delivered++
        unlessDamaged(() => this.#drop(pass, write, digestOf(write.record), then))
      }
      pass.open--
      then.wakeAt = Math.min(then.wakeAt, monoMs)
    }
    // The record itself stays here until it has durable receipts as a leftover, so any receipt will do for the hint.
    const page = { keyspace: records[0].keyspace, records, receiver: pass.owner, isDurable: false }
    pass.open++
    this.#config.sender.offer({ ...page, source: 'member', seen: [], mayLackChosen: false }, done, now, step)
  }

  #drop(pass: Pass, { keyspace, key }: HintedKey, digest: number | undefined, step: Step): void {
    const { hints, definitions } = this.#config
    hints.drop({ owner: pass.owner, keyspace, key, digest }, definitions.get(keyspace), step)
    pass.dropped++
  }

  #end(pass: Pass, nowMs: number, step: Step): void {
    const { heartbeatMs, hintAgeMsMax } = this.#config.options
    const { owner, purpose } = pass
    const before = this.#pauses.get(owner)
    let beats = 1
    if (purpose === 'sweep') beats = Math.max(PAUSE_BEATS_MAX, hintAgeMsMax / SWEEPS / heartbeatMs)
    else if (pass.dropped < pass.found && before?.purpose === purpose)
      beats = Math.min(PAUSE_BEATS_MAX, 2 * before.beats)
    this.#passes.delete(owner)
    this.#pauses.set(owner, { purpose, beats, untilMs: nowMs + beats * heartbeatMs })
    if (pass.found > 0) this.#notify(pass, 'ended', pass.delivered, step)
  }

  #notify({ owner, purpose }: Pass, state: 'started' | 'ended', count: number, step: Step): void {
    const member = this.#config.membership.members[owner] as Member
    if (purpose === 'deliver') step.notices.push({ kind: 'handoff', owner: publicName(member), state, count })
  }
}

/** The first hints of a page whose records fit into one offer: they are of one keyspace, and not too large together. */
export function hintsOfOneOffer({ entries }: Pick<RecordPage, 'entries'>): readonly Hint[] {
  const hints: Hint[] = []
  let sizeBytes = 0
  for (const entry of entries) {
    const hint = parseHint(entry)
    sizeBytes += hint.bytes
    if (hints[0] !== undefined && (hint.keyspace !== hints[0].keyspace || sizeBytes > PAGE_BYTES)) break
    hints.push(hint)
  }
  return hints
}

/** The work has to read all records before its first write. */
function unlessDamaged(work: () => void): void {
  try {
    work()
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
  }
}
