/**
 * Asks for the list of the members that were added, before a process opens: a new member has to know its own index, and any
 * process without data has to find the members once those that its options name have left.
 *
 * Any member may answer at these addresses, since options name the first members for good.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import type { Addition } from '../../core/model/membership/additions.ts'
import { ByteReader } from '../codec/bytes.ts'
import { readAnswer, readFrameHead, type MessageLimits } from '../codec/message-codec.ts'
import { OTHER_REPLICA } from '../transport/handshake.ts'
import { ANYBODY, type Dialer, type DialOptions, type LinkIdentity, type Network } from '../transport/transport.ts'

export interface IntroductionPlan extends Pick<DialOptions, 'secret' | 'encrypt' | 'tls' | 'limits' | 'faults'> {
  /** The identity of this process, with the epoch of the first members. */
  readonly identity: LinkIdentity
  /** The addresses of these members by id. */
  readonly peers: Readonly<Record<string, string>>
  readonly network: Network
  readonly messages: MessageLimits
}

const LOOK_MS = 25
const WAIT_MS = 10_000
/** Members tell what they know as soon as a link is up. */
const AROUND_MS = 1_000

/** Rejects with `QUORATE_UNAVAILABLE` if no member tells of this one in time, or with what they refuse it for. */
export async function introduce(plan: IntroductionPlan): Promise<readonly Addition[]> {
  const { id } = plan.identity
  let known: readonly Addition[] = []
  const dialers = dialAll(plan, (told) => {
    if (told.length >= known.length) known = told
  })
  const endsAtMs = performance.now() + WAIT_MS
  let isReached = false
  try {
    for (;;) {
      const own = known.find((addition) => addition.id === id)
      if (own?.stage === 'removed') throw wasRemoved(id)
      if (own !== undefined) return known
      const refused = dialers.map(({ problem }) => problem).find((problem) => isRefusal(problem))
      if (refused !== undefined) throw refused
      isReached ||= dialers.some(({ link }) => link !== undefined)
      if (performance.now() >= endsAtMs) break
      await delay(LOOK_MS)
    }
  } finally {
    await Promise.all(dialers.map((dialer) => dialer.close()))
  }
  const why = isReached ? 'they do not know it' : 'none of them can be reached'
  const message = `replica ${id} cannot join the members that \`peers\` names: ${why}. Add it with addMember first`
  throw new QuorateError('QUORATE_UNAVAILABLE', message, { retry: 'safe' })
}

function isRefusal(problem: QuorateError | undefined): boolean {
  return problem !== undefined && problem.code !== 'QUORATE_UNAVAILABLE'
}

export function wasRemoved(id: string): QuorateError {
  return invalid(`replica ${id} was removed from the cluster: add one with another id`)
}

/**
 * For an error that says that other replicas answer than options name: what these tell of the members, if some that options name have
 * left. Throws the error otherwise.
 */
export async function membersInstead(error: unknown, plan: IntroductionPlan): Promise<readonly Addition[]> {
  if (!(error instanceof QuorateError) || !error.message.includes(OTHER_REPLICA)) throw error
  let known: readonly Addition[] = []
  const dialers = dialAll(plan, (told) => {
    if (told.some(({ id, stage }) => stage === 'removed' && Object.hasOwn(plan.peers, id))) known = told
  })
  const endsAtMs = performance.now() + AROUND_MS
  while (known.length === 0 && performance.now() < endsAtMs) await delay(LOOK_MS)
  await Promise.all(dialers.map((dialer) => dialer.close()))
  if (known.length === 0) throw error
  return known
}

function dialAll(plan: IntroductionPlan, told: (additions: readonly Addition[]) => void): readonly Dialer[] {
  const { identity, peers, network, messages, secret, encrypt, tls, limits, faults } = plan
  const { epoch } = identity
  return Object.values(peers).map((url) => {
    return network.dial({
      url,
      remoteId: ANYBODY,
      local: { ...identity, role: 'client' },
      secret,
      encrypt,
      tls,
      limits,
      faults,
      handlers: {
        up: () => {},
        down: () => {},
        frame: (_, bytes) => {
          const reader = new ByteReader(bytes)
          readFrameHead(reader, epoch)
          while (!reader.done) {
            const answer = readAnswer(reader, messages)
            if (answer.kind === 'members') told(answer.additions)
          }
        },
        refused: () => {},
      },
    })
  })
}
