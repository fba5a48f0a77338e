/**
 * Tells and learns which members were added, and answers those that ask to add one.
 *
 * `core/model/membership/additions.ts` has the rules. As with replaced processes, what this process knows leaves on
 * each link ahead of everything that it sends afterwards, or the link ends.
 */
import { Additions, isBefore, isRemoval, type Addition, type Advance } from '../../core/model/membership/additions.ts'
import { hasReached, isLostAt, stepsOf } from '../../core/model/membership/departure.ts'
import { indexOf, type Membership } from '../../core/model/membership/membership.ts'
import { heirFor } from '../../core/model/membership/voters.ts'
import { FEATURES } from '../../core/protocol/features.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { Advanced, AdvanceRequest } from '../../core/protocol/message.ts'
import { POSITIONS_MAX } from '../../core/model/quorum/quorum.ts'
import { whyNotAdded, whyNotGivenUp, whyNotLeft, whyVoterStays } from '../../core/model/membership/resize-checks.ts'
import type { Admit, Admitted } from '../codec/message-tables.ts'
import type { Outbox } from '../links/outbox.ts'
import { CLOSE } from '../transport/close-codes.ts'

export interface MemberKeeperConfig {
  readonly membership: Membership
  readonly known: Additions
  /** By index those of the replicas that were dialed, and above them those of the processes that have dialed. */
  readonly outboxes: ReadonlyMap<number, Outbox>
  readonly definitions: () => Iterable<KeyspaceDefinition>
  /** The index of the replica in this process; -1 for a client. */
  readonly local: number
  /** Whether processes without ids take the places of the first members (discovery/). */
  readonly hasPlaces: boolean
  /** Sends what waits in the outboxes. */
  readonly flush: () => void
  /** Why no keys can move now, as far as this process sees. `absent` is a member that must not be there, or -1. */
  readonly obstacle: (absent: number) => string | undefined
  /** Whether the replica here has done what a member that leaves waits for in a stage. */
  readonly isReadyFor: (advance: Advance) => boolean
  /** Stores an addition, and calls back once it is on disk. */
  readonly keep: (member: number, addition: Addition, done: () => void) => void
  /** A member has reached a stage. */
  readonly onAdvance: (advance: Advance) => void
}

/** Why a member does not agree. */
type Refusal = Pick<Admitted, 'why' | 'isFinal'>

const AGREED: Refusal = { why: '', isFinal: false }

export class MemberKeeper {
  readonly #config: MemberKeeperConfig
  /** Who waits for answers of members that were asked to admit another one, by id. */
  readonly #waiting = new Map<number, (answer: Admitted) => void>()
  /** The highest token of a change: what an earlier holder of the lock still asks for is refused. */
  #token = 0

  constructor(config: MemberKeeperConfig) {
    this.#config = config
  }

  /** A link came up. Returns false if nothing may be exchanged over it: then it ends. */
  greet(outbox: Outbox, isDialed: boolean): boolean {
    const { link } = outbox
    const { all } = this.#config.known
    if (link === undefined || all.length === 0) return true
    if ((link.features & FEATURES.additions) === 0) {
      // Those that were removed are no concern of an earlier version.
      if (all.every(({ stage, heir }) => stage === 'removed' && heir === undefined)) return true
      link.close(CLOSE.otherEpoch, 'a member was added, and this version cannot know it; upgrade it')
      return false
    }
    if ((link.features & FEATURES.departures) === 0 && all.some(({ stage }) => stepsOf(stage) >= 0)) {
      link.close(CLOSE.otherEpoch, 'a member is leaving, and this version cannot know it; upgrade it')
      return false
    }
    if ((link.features & FEATURES.heirs) === 0 && all.some(({ heir }) => heir !== undefined)) {
      link.close(CLOSE.otherEpoch, 'a voter has left, and this version cannot know it; upgrade it')
      return false
    }
    this.#tell(outbox, isDialed)
    return true
  }

  /** Another process told what it knows. */
  learn(told: readonly Addition[], done?: () => void): void {
    const { known, membership, outboxes, keep, onAdvance } = this.#config
    const before = membership.members.length
    const advances = known.learn(told)
    if (advances.length > 0) {
      for (const [address, outbox] of outboxes) if (outbox.link !== undefined) this.#tell(outbox, address < before)
    }
    for (const advance of advances) onAdvance(advance)
    const changed = new Set(advances.map(({ member }) => member))
    for (const member of changed) keep(member, known.of(member), () => {})
    const last = membership.members.length - 1
    if (done !== undefined && last >= membership.founders) keep(last, known.of(last), done)
  }

  /** Asks a member to admit another one. */
  ask(member: number, request: Admit, answered: (answer: Admitted) => void): void {
    const { local, outboxes, flush } = this.#config
    if (member === local) return this.#asked(request, answered)
    this.#waiting.set(request.id, answered)
    outboxes.get(member)?.add(request)
    flush()
  }

  answered(answer: Admitted): void {
    this.#waiting.get(answer.id)?.(answer)
    this.#waiting.delete(answer.id)
  }

  /** A request of another process. It is answered once what it tells is on disk. */
  requested(
    request: Admit | AdvanceRequest,
    { member, outbox }: { readonly member: number; readonly outbox: Outbox },
  ): void {
    const answer = (message: Admitted | Advanced): void => {
      outbox.add(message)
      this.#config.flush()
    }
    if (request.kind === 'admit') return this.#asked(request, answer)
    const { id, stage } = request
    const { known, isReadyFor } = this.#config
    if (member < 0 || !known.takes({ member, stage })) return
    this.learn(known.advanced({ member, stage }), () => {
      // If not, it asks again.
      if (isReadyFor({ member, stage })) answer({ kind: 'advanced', id })
    })
  }

  #asked({ id, addition, member, binds, token }: Admit, answer: (answer: Admitted) => void): void {
    if (token < this.#token) {
      const why = 'another process changes the members since'
      return answer({ kind: 'admitted', id, why, isFinal: false })
    }
    this.#token = token
    const { stage } = addition
    const refusal = this.#refusalOf(addition, member)
    const said: Admitted = { kind: 'admitted', id, ...refusal }
    if (!binds || refusal.why !== '') return answer(said)
    const { known, membership } = this.#config
    const isKnown = indexOf(membership, addition.id) >= 0
    this.learn(isKnown ? known.advanced({ ...addition, member }) : [...known.all, addition], () => {
      const isReady = this.#config.isReadyFor({ member, stage })
      answer(isReady ? said : { ...said, why: 'it gathers the keys that it takes over' })
    })
  }

  /** A member that has its keys, or that another one takes for such, stays. */
  #whyNotRemoved({ id, stage }: Addition, member: number): Refusal {
    const { membership, known } = this.#config
    if (indexOf(membership, id) !== member) return { why: 'it knows other members', isFinal: false }
    const present = known.stageOf(member)
    const hasLeft = present === 'removed' || hasReached(stepsOf(present), 'joined')
    if (!isBefore(present, 'placed') && !hasLeft) {
      return { why: `keys were placed on ${id} meanwhile: let it join`, isFinal: true }
    }
    if (stage === 'removed' && present === 'known') return { why: 'it has yet to refuse it its keys', isFinal: false }
    return AGREED
  }

  #refusalOf(addition: Addition, member: number): Refusal {
    if (isRemoval(addition.stage)) return this.#whyNotRemoved(addition, member)
    return stepsOf(addition.stage) < 0 ? this.#whyNotAdded(addition, member) : this.#whyNotLeaving(addition, member)
  }

  /**
   * Its keys can only go to members that have what they should have. One that is gone for good cannot ask for the stages itself, so
   * somebody else does, beginning with the second.
   */
  #whyNotLeaving({ id, stage, heir = -1 }: Addition, member: number): Refusal {
    const { membership, known, definitions, obstacle } = this.#config
    if (indexOf(membership, id) !== member) return { why: 'it knows other members', isFinal: false }
    const present = known.stageOf(member)
    if (stepsOf(present) >= 0 || present === 'removed') return AGREED
    const pending = this.#pendingChange()
    if (pending !== undefined) return pending
    const stays = whyVoterStays(membership, member)
    if (stays !== undefined) return { why: stays, isFinal: true }
    if (heir >= 0 && this.#config.hasPlaces) {
      return {
        why: 'processes without ids take the places of the first members: stop its process instead',
        isFinal: true,
      }
    }
    if (heir !== heirFor(member, membership)) return { why: 'it knows other members', isFinal: false }
    const isAbsent = isLostAt(stepsOf(stage))
    for (const definition of definitions()) {
      const why =
        whyNotLeft(definition, membership, member) ??
        (isAbsent ? whyNotGivenUp(definition, membership, member) : undefined)
      if (why !== undefined) return { why, isFinal: true }
    }
    const why =
      this.#olderProcess(heir < 0 ? FEATURES.departures : FEATURES.heirs, 'that a member leaves') ??
      obstacle(isAbsent ? member : -1)
    return why === undefined ? AGREED : { why, isFinal: false }
  }

  #pendingChange(): Refusal | undefined {
    const pending = this.#config.known.all.find(({ stage }) => stage !== 'joined' && stage !== 'removed')
    if (pending === undefined) return undefined
    const isAdded = isBefore(pending.stage, 'joined') && pending.stage !== 'removing'
    const change = isAdded ? 'added: wait until it serves, or remove it' : 'removed: finish that first'
    return { why: `${pending.id} is being ${change}`, isFinal: false }
  }

  #whyNotAdded(addition: Addition, member: number): Refusal {
    const { membership, known, definitions, obstacle } = this.#config
    const { id, url, zone } = addition
    const before = known.all.find((other) => other.id === id)
    if (before?.stage === 'removing')
      return { why: `${id} is being removed: finish that, and choose another id`, isFinal: true }
    if (before?.stage === 'removed') return { why: `${id} was removed before: choose another id`, isFinal: true }
    if (before !== undefined && indexOf(membership, id) === member && member >= membership.founders) {
      if (before.url === url && before.zone === zone) return AGREED
      return { why: `${id} was added with the address ${before.url}`, isFinal: true }
    }
    if (indexOf(membership, id) >= 0) return { why: `${id} is a member already`, isFinal: true }
    const pending = this.#pendingChange()
    if (pending !== undefined) return pending
    if (member !== membership.members.length) return { why: 'it knows other members', isFinal: false }
    if (member >= POSITIONS_MAX) return { why: `a cluster has at most ${POSITIONS_MAX} members`, isFinal: true }
    for (const definition of definitions()) {
      const why = whyNotAdded(definition, membership, addition)
      if (why !== undefined) return { why, isFinal: true }
    }
    const why = this.#olderProcess(FEATURES.additions, 'of a new member') ?? obstacle(-1)
    return why === undefined ? AGREED : { why, isFinal: false }
  }

  /** A connected process that would not learn of the change. */
  #olderProcess(feature: number, what: string): string | undefined {
    for (const { link } of this.#config.outboxes.values()) {
      if (link === undefined || (link.features & feature) !== 0) continue
      return `${link.remote.id} is connected, whose version cannot know ${what}: upgrade it first`
    }
    return undefined
  }

  #tell(outbox: Outbox, isDialed: boolean): void {
    const additions = this.#config.known.all
    const isTold = outbox.sendNow({ kind: isDialed ? 'inform-members' : 'members', additions })
    if (!isTold) outbox.link?.close(CLOSE.tryLater, 'the link is too slow for news of the members')
  }
}
