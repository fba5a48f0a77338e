/**
 * The link options of a process, and temporary links that it dials as a client, outside its engine: to ask for the layout, to request
 * a replacement, or to see which process answers at an address.
 */
import { randomBytes } from 'node:crypto'
import type { QuorateError } from '../../core/base/errors.ts'
import type { ResolvedCore } from '../../core/model/options/options.ts'
import { ByteReader } from '../codec/bytes.ts'
import type { MessageLimits } from '../codec/fields.ts'
import { readAnswer, readFrameHead, type AnswerMessage } from '../codec/message-codec.ts'
import type { Certificates } from '../transport/certificates.ts'
import {
  ANY_REPLICA,
  type DialOptions,
  type Dialer,
  type DialerHandlers,
  type Link,
  type LinkIdentity,
  type Network,
  type TransportOptions,
} from '../transport/transport.ts'
import { webSockets } from '../transport/web-sockets.ts'
import { performance } from '../system/timers.ts'

/** Shared by all links of a process. */
export interface LinkOptions extends Omit<TransportOptions, 'local'> {
  readonly network: Network
  readonly messages: MessageLimits
}

/** The options of a node or client that concern its links. */
interface GivenLinkOptions extends Pick<TransportOptions, 'secret' | 'encrypt' | 'faults'> {
  readonly tls?: Certificates | undefined
  readonly transport?: TransportOptions['limits']
  /** WebSockets by default. */
  readonly network?: Network | undefined
}

/** Siblings in a record: the sum over all replicas of a key, each at its own limit. */
const ENTRIES_MAX = 16_384
const PAGE_ENTRIES_MAX = 1_024

export function linkOptionsOf(given: GivenLinkOptions, { keyBytesMax, valueBytesMax }: ResolvedCore): LinkOptions {
  const { secret, encrypt, tls, transport, faults, network = webSockets } = given
  const messages = { keyBytesMax, valueBytesMax, entriesMax: ENTRIES_MAX, pageEntriesMax: PAGE_ENTRIES_MAX }
  return { secret, encrypt, tls: () => tls, limits: transport, faults, network, messages }
}

/** A random number that is unique in practice. Used for incarnations and seeds. */
export function randomId(): number {
  return randomBytes(6).readUIntLE(0, 6) + 1
}

export interface TemporaryLink extends Pick<DialOptions, 'url' | 'nextUrl' | 'limits'>, Partial<DialerHandlers> {
  readonly local: Omit<LinkIdentity, 'role'>
  /** The expected replica. Any process is accepted by default. */
  readonly remoteId?: string
  /** Called with each message from a replica. */
  readonly answer?: (answer: AnswerMessage, link: Link) => void
}

const IGNORE = { up: () => {}, down: () => {}, refused: () => {} }

/** Redials until the caller closes the dialer. `limits` override those of `links`. */
export function dialTemporary(links: LinkOptions, temporary: TemporaryLink): Dialer {
  const { url, nextUrl, remoteId = ANY_REPLICA, local, limits, answer, ...handlers } = temporary
  const frame = (link: Link, bytes: Uint8Array): void => {
    handlers.frame?.(link, bytes)
    if (answer === undefined || link.remote.role !== 'node') return
    const reader = new ByteReader(bytes)
    readFrameHead(reader, link.remote.epoch)
    while (!reader.done) answer(readAnswer(reader, links.messages), link)
  }
  return links.network.dial({
    ...links,
    ...(nextUrl && { nextUrl }),
    url,
    remoteId,
    local: { ...local, role: 'client' },
    limits: { ...links.limits, ...limits },
    handlers: { ...IGNORE, ...handlers, frame },
  })
}

/**
 * The time since a handshake of these dialers last advanced; `Infinity` if none has. A handshake takes up to six round trips, so time
 * limits count from then, and hold at any distance.
 */
export function quietMsOf(dialers: Iterable<Dialer>): number {
  return performance.now() - Math.max(...Array.from(dialers, ({ advancedAtMs = -Infinity }) => advancedAtMs))
}

/** Whether the other side refused the handshake, as opposed to not answering. */
export function isRefusal(problem: QuorateError | undefined): problem is QuorateError {
  return problem !== undefined && problem.code !== 'QUORATE_UNAVAILABLE'
}

/** Host, port and path of an address: equal for all ways to write it. Empty for an invalid address. */
export function endpointOf(url: string): string {
  if (!URL.canParse(url)) return ''
  const { host, pathname } = new URL(url)
  return `${host}${pathname}`
}
