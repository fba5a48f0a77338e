/** The caller's side of an order about data that was set aside: it asks every member, and waits until all have carried it out. */
import { presentIn } from '../../core/model/membership/layout.ts'
import { nameIn, type Membership } from '../../core/model/membership/membership.ts'
import { nameFor } from '../../core/model/membership/places.ts'
import type { Peers } from '../../core/peers/peers.ts'
import type { SetAsideCopy, SetAsideReport, SetAsideRequest } from '../../core/protocol/offer-message.ts'
import { mayForceVotes } from '../../core/offers/earlier-data.ts'
import type { Engine } from '../../runtime/engine.ts'
import type { Duty } from '../../runtime/links/replica-refusals.ts'
import { randomId } from '../../runtime/membership/temporary-link.ts'
import { decided, until } from '../../runtime/system/until.ts'

/** The result of `mergeSetAside` and `discardSetAside`. */
export interface SetAsideResult {
  /** The copies that the members had set aside, and what has become of each. */
  readonly copies: readonly (SetAsideCopy & { readonly replica: string })[]
  /** The members that could not be asked, since they are away. */
  readonly unasked: readonly string[]
  /** True if the call has let replicas vote again that had lost their votes when they set their data aside. */
  readonly hasRestoredVotes: boolean
}

interface OrderParts {
  readonly membership: Membership
  readonly engine: Engine
  readonly peers: Peers
  readonly heartbeatMs: number
  /** Takes the reason for a wait, and throws if the caller waits no longer. */
  readonly waiting: (why: string) => void
  /** Forces a recovery that gives up no member. */
  readonly recover: () => Promise<unknown>
}

type Action = SetAsideRequest['action']
/** By member; `undefined` for one that cannot be asked. */
type Reports = ReadonlyMap<number, SetAsideReport | undefined>

const ASK_MS = 200
/** Replicas that have their records back regain their votes within this many heartbeats, if enough others have kept theirs. */
const VOTE_BEATS = 10

export async function orderSetAside(action: Action, parts: OrderParts): Promise<SetAsideResult> {
  const reports = await askAll(action, parts)
  const first = resultOf(reports, parts)
  const states = new Set([...reports.values()].map((report) => report?.olderCopy ?? 'pending'))
  const returnedTo = new Set([...reports.values()].flatMap((report) => report?.returnedTo ?? []))
  if (action === 'list' || states.has('pending') || (!states.has('resolved') && returnedTo.size === 0)) return first
  const holders = await voteless(parts)
  const hasRestoredVotes =
    mayForceVotes(holders.map((holder) => reports.get(holder)?.olderCopy ?? 'none')) ||
    (holders.length > 0 && holders.every((holder) => returnedTo.has(nameIn(parts.membership, holder))))
  if (hasRestoredVotes) await parts.recover()
  // The recovery has spread the records for which receipts were missing.
  const { copies, unasked } = resultOf(await askAll(action, parts), parts)
  return { copies: [...first.copies.filter(({ isErased }) => isErased), ...copies], unasked, hasRestoredVotes }
}

function resultOf(reports: Reports, { membership }: OrderParts): SetAsideResult {
  const named = [...reports].map(([member, report]) => ({
    replica: nameFor(membership.layout, nameIn(membership, member)),
    report,
  }))
  return {
    copies: named.flatMap(({ replica, report }) => report?.copies.map((copy) => ({ replica, ...copy })) ?? []),
    unasked: named.flatMap(({ replica, report }) => (report === undefined ? [replica] : [])),
    hasRestoredVotes: false,
  }
}

async function askAll(action: Action, parts: OrderParts): Promise<Reports> {
  const asking = presentIn(parts.membership).map(async (member) => [member, await ask(member, action, parts)] as const)
  return new Map(await Promise.all(asking))
}

async function ask(member: number, action: Action, parts: OrderParts): Promise<SetAsideReport | undefined> {
  const { engine, peers, membership, waiting } = parts
  const request = { kind: 'set-aside', id: randomId(), action } as const
  const last: { report?: SetAsideReport } = {}
  const isDone = (): boolean => last.report?.isDone === true
  while (!isDone()) {
    waiting(`${nameIn(membership, member)} offers the records that it has set aside`)
    if (!peers.usable(member, engine.system.monotonicMs())) return undefined
    const forget = engine.members.requestSetAside(member, request, (report) => (last.report = report))
    await until(isDone, { withinMs: ASK_MS })
    forget()
  }
  return last.report
}

/** Waits for all holders to have their records, and returns those that then do not regain their votes. Empty if one is away or full. */
function voteless({ membership, engine, peers, heartbeatMs, waiting }: OrderParts): Promise<readonly number[]> {
  let recoveringAtMs = 0
  return decided((elapsedMs) => {
    const nowMs = engine.system.monotonicMs()
    const refusing = (...duties: readonly Duty[]): readonly number[] =>
      membership.layout.now.holders.filter((holder) =>
        engine.refusals.refusedBy(holder, nowMs).some((duty) => duties.includes(duty)),
      )
    waiting('replicas are recovering their records and votes')
    if (presentIn(membership).some((member) => !peers.usable(member, nowMs)) || refusing('writes').length > 0) return []
    if (refusing('reads').length > 0) recoveringAtMs = elapsedMs
    const short = refusing('reads', 'cp-votes', 'leader-votes')
    return short.length === 0 || elapsedMs - recoveringAtMs >= VOTE_BEATS * heartbeatMs ? short : undefined
  }, ASK_MS)
}
