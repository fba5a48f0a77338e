/**
 * Has the members of a cluster admit another one, which is started afterwards.
 *
 * It asks twice: first whether anything speaks against it, and nothing changes; then the members store it. So a refusal leaves
 * no trace. All of them have to agree, since the new member copies from them.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import {
  hasJoined,
  isBefore,
  isRemoval,
  type Addition,
  type Additions,
  type Progress,
} from '../../core/model/membership/additions.ts'
import { isLostAt, LOST_DEPARTURES, stepsOf } from '../../core/model/membership/departure.ts'
import { checkId, indexOf, nameIn, type Membership } from '../../core/model/membership/membership.ts'
import { heirFor } from '../../core/model/membership/voters.ts'
import { checkFields, checkTimeout } from '../../core/model/options/options.ts'
import type { CallOptions } from '../calls/call-options.ts'
import type { Admit, Admitted } from '../../runtime/codec/message-tables.ts'
import { checkSignal } from '../../runtime/system/abort-signals.ts'
import { advertisedProblem } from '../../runtime/transport/advertised.ts'
import type { Dialer } from '../../runtime/transport/transport.ts'
import type { Secret } from '../../runtime/transport/key-id.ts'

export interface AddOptions extends CallOptions {
  /** Where the new member will be reached: its `advertise`. */
  readonly url: string
  /** Its zone: needed if all members have one. */
  readonly zone?: string
}

export interface AddingPlan {
  readonly membership: Membership
  /** Tries to reach the new member, to see who answers there. */
  readonly dial: (id: string, url: string) => Dialer
  /** Asks a member. */
  readonly admit: (member: number, request: Admit, answered: (answer: Admitted) => void) => void
  /** That of the lock under which members change. */
  readonly token: number
  readonly drawId: () => number
  /** Why this has to end before, if it has to. */
  readonly givenUp: () => QuorateError | undefined
}

/** What a new member is checked against. */
export interface AddingSite {
  readonly membership: Membership
  /** Where the others are reached, by id. */
  readonly addresses: Readonly<Record<string, string>>
  readonly secret: Secret | undefined
}

const CALL_FIELDS: readonly string[] = ['signal', 'timeoutMs']
const FIELDS: readonly string[] = ['url', 'zone', ...CALL_FIELDS]
const ASK_MS = 200
const LOOK_MS = 20

/** Throws `QUORATE_INVALID_OPTION` for a member that can never be added. */
export function checkAddition(
  id: string,
  options: AddOptions,
  { membership, addresses, secret }: AddingSite,
): Addition {
  checkFields(options, FIELDS, 'a new member')
  checkId(id, 'the id of a replica')
  const problem = advertisedProblem(options.url, { secret })
  if (problem !== undefined) throw invalid(`url ${problem}`)
  checkSignal(options.signal)
  if (options.timeoutMs !== undefined) checkTimeout(options.timeoutMs)
  const { url, zone = '' } = options
  const isZoned = membership.members[0]?.zone !== ''
  if (zone !== '') checkId(zone, 'a zone')
  if (isZoned && zone === '') throw invalid('zone is missing: all members have one')
  const there = Object.keys(addresses).find((other) => other !== id && isSamePlace(addresses[other] as string, url))
  if (there !== undefined) throw invalid(`${url} is the address of replica ${there}: give that of ${id}`)
  return { id, zone: isZoned ? zone : '', url, stage: 'known' }
}

/** Resolves once all others have stored it. */
export async function admitted(addition: Addition, endsAtMs: number, plan: AddingPlan): Promise<void> {
  await checkPlace(addition, plan, endsAtMs)
  await askAll(addition, false, plan, endsAtMs)
  await askAll(addition, true, plan, endsAtMs)
}

/** Gives the member with its heir, if it is a voter. Throws `QUORATE_INVALID_OPTION` if there is no such member. */
export function checkRemoval(
  id: string,
  options: CallOptions,
  { membership, additions }: { readonly membership: Membership; readonly additions: Additions },
): Addition {
  checkFields(options, CALL_FIELDS, 'a removal')
  checkId(id, 'the id of a replica')
  checkSignal(options.signal)
  if (options.timeoutMs !== undefined) checkTimeout(options.timeoutMs)
  const member = indexOf(membership, id)
  if (member < 0) throw invalid(`${id} is no replica of this cluster`)
  const addition = additions.of(member)
  const heir = addition.stage === 'joined' ? heirFor(member, membership) : -1
  return heir < 0 ? addition : { ...addition, heir }
}

export interface RemovalPlan extends Omit<AddingPlan, 'dial'> {
  /** Whether the member cannot be reached, so that it cannot hand over anything itself. */
  readonly isAbsent: boolean
  readonly heartbeatMs: number
}

/**
 * Resolves once all others have removed a member, or know that it leaves: then its keys move, and it is removed at the end. It can
 * be repeated after each step.
 */
export async function removed(addition: Addition, endsAtMs: number, plan: RemovalPlan): Promise<Progress> {
  const { id, stage } = addition
  if (stage === 'removed') return stage
  if (isBefore(stage, 'placed')) {
    await askAll({ ...addition, stage: 'removing' }, true, plan, endsAtMs)
    await askAll({ ...addition, stage: 'removed' }, true, plan, endsAtMs)
    return 'removed'
  }
  if (!hasJoined(stage)) throw unavailable(`keys are moving to ${id}: remove it once it serves`)
  // One that was given up does nothing for its departure, even if it returns.
  const isLost = plan.isAbsent || isLostAt(stepsOf(stage))
  const [first, ...others] = isLost ? LOST_DEPARTURES : (['leaving'] as const)
  if (stepsOf(stage) < 0) await askAll({ ...addition, stage: first as Progress }, false, plan, endsAtMs)
  await askAll({ ...addition, stage: first as Progress }, true, plan, endsAtMs)
  if (!isLost) return 'leaving'
  // Most calls that were begun before end by themselves in this time.
  await delay(plan.heartbeatMs)
  for (const next of [...others, 'removed' as const]) await askAll({ ...addition, stage: next }, true, plan, endsAtMs)
  return 'removed'
}

export interface DeparturePlan {
  readonly stage: () => Progress
  readonly isClosed: () => boolean
  readonly options: CallOptions
}

/** Resolves once the member is removed. It asks for that itself, so it goes on if the caller gives up. */
export async function departed(id: string, { stage, isClosed, options }: DeparturePlan): Promise<void> {
  const { timeoutMs = Infinity, signal } = options
  const endsAtMs = performance.now() + timeoutMs
  while (stage() !== 'removed') {
    const goesOn = `${id} goes on handing its keys over, and is removed then`
    if (signal?.aborted === true) throw new QuorateError('QUORATE_ABORTED', `the wait was aborted; ${goesOn}`)
    if (isClosed()) throw new QuorateError('QUORATE_CLOSED', `this store was closed; ${goesOn}`)
    if (performance.now() >= endsAtMs)
      throw new QuorateError('QUORATE_TIMEOUT', `${goesOn}; members() tells how far it is`)
    await delay(LOOK_MS)
  }
}

function unavailable(message: string): QuorateError {
  return new QuorateError('QUORATE_UNAVAILABLE', message, { retry: 'safe' })
}

function isSamePlace(one: string, other: string): boolean {
  const [{ host, pathname }, there] = [new URL(one), new URL(other)]
  return host === there.host && pathname === there.pathname
}

/** Nothing has to answer there yet, but no other process may. */
async function checkPlace({ id, url }: Addition, { dial }: AddingPlan, endsAtMs: number): Promise<void> {
  const dialer = dial(id, url)
  try {
    while (dialer.link === undefined && dialer.problem === undefined && performance.now() < endsAtMs) {
      await delay(LOOK_MS)
    }
    const { problem } = dialer
    if (problem !== undefined && problem.code !== 'QUORATE_UNAVAILABLE') throw problem
  } finally {
    await dialer.close()
  }
}

async function askAll(
  addition: Addition,
  binds: boolean,
  plan: Omit<AddingPlan, 'dial'>,
  endsAtMs: number,
): Promise<void> {
  const { membership, admit, token, drawId, givenUp } = plan
  const known = indexOf(membership, addition.id)
  const member = known < 0 ? membership.members.length : known
  const others = membership.members.flatMap(({ isRemoved }, index) => (index === member || isRemoved ? [] : [index]))
  const change = isRemoval(addition.stage) || stepsOf(addition.stage) >= 0 ? 'removed' : 'added'
  const answers = new Map<number, Admitted>()
  let askAtMs = -Infinity
  for (;;) {
    const nowMs = performance.now()
    const isAgreed = (index: number): boolean => answers.get(index)?.why === ''
    if (others.every(isAgreed)) return
    const final = [...answers.values()].find(({ isFinal }) => isFinal)
    if (final !== undefined) throw invalid(`${addition.id} cannot be ${change}: ${final.why}`)
    const why = givenUp()
    if (why !== undefined) throw why
    if (nowMs >= endsAtMs) {
      const reasons = others.flatMap((index) => {
        const reason = answers.get(index)?.why ?? 'it does not answer'
        return reason === '' ? [] : [`${nameIn(membership, index)}: ${reason}`]
      })
      const begun = binds ? ' Some members may know it already: try again.' : ''
      const message = `${addition.id} cannot be ${change} now. ${reasons.join('. ')}.${begun}`
      throw unavailable(message)
    }
    if (nowMs >= askAtMs) {
      askAtMs = nowMs + ASK_MS
      for (const index of others) {
        if (isAgreed(index)) continue
        const request = { kind: 'admit', id: drawId(), addition, member, binds, token } as const
        admit(index, request, (answer) => answers.set(index, answer))
      }
    }
    await delay(LOOK_MS)
  }
}
