/**
 * The WebSocket close codes of the transport, and the meaning of each handshake refusal for the dialer.
 *
 * 1000 to 1013 are defined by RFC 6455, 7.4.1; 4000 and up are ours. Only the number is trusted, since the text comes
 * from an unauthenticated peer.
 */
import type { ErrorCode } from '../../core/base/errors.ts'
import { PREVIOUS_RELEASE } from '../../core/protocol/features.ts'

export const CLOSE = {
  normal: 1000,
  goingAway: 1001,
  malformed: 1002,
  notBinary: 1003,
  broken: 1006,
  notText: 1007,
  policy: 1008,
  tooLarge: 1009,
  internal: 1011,
  tryLater: 1013,
  handshakeTimeout: 4000,
  otherVersion: 4001,
  otherCluster: 4002,
  otherEpoch: 4003,
  otherReplica: 4004,
  secretMissing: 4005,
  secretWrong: 4006,
  idle: 4007,
  /** Another process runs under the dialer's id. */
  idInUse: 4008,
  /** The link is plain, and has to be encrypted. */
  notEncrypted: 4009,
  /** Another process has replaced this one. */
  replaced: 4010,
  /**
   * One side runs a release before the previous one. Those show the text of a close frame only if they do not know its
   * code, so this is not `otherVersion`, and its reason has to fit into the frame's 123 bytes.
   */
  tooOld: 4011,
  /** As `goingAway`, from a replica that has answered every request that it read. So no request is in doubt. */
  drained: 4012,
  /** The dialer has the data of another cluster of this name, and ends. The reason is its address. */
  otherData: 4013,
} as const

/** Whether the other side has closed the link in an orderly stop. */
export function isGoodbye(code: number): boolean {
  return code === CLOSE.goingAway || code === CLOSE.drained
}

/** Whether something between the two processes may have closed the link. Only processes of quorate use the other codes. */
export function mayBeProxy(code: number): boolean {
  return code < CLOSE.handshakeTimeout
}

/** The close codes of handshake refusals. */
type RefusalCode = (typeof CLOSE)[
  | 'malformed'
  | 'otherVersion'
  | 'otherCluster'
  | 'otherEpoch'
  | 'otherReplica'
  | 'secretMissing'
  | 'secretWrong'
  | 'notEncrypted'
  | 'tooOld']

/** A handshake refusal: its close code, its error code, and a reason without a full stop. */
export interface HandshakeRefusal {
  readonly closeCode: RefusalCode
  readonly errorCode: ErrorCode
  readonly reason: string
}

const REFUSALS: Readonly<Record<RefusalCode, Omit<HandshakeRefusal, 'closeCode'>>> = {
  [CLOSE.malformed]: { errorCode: 'QUORATE_PROTOCOL', reason: 'the other side does not speak the protocol of quorate' },
  [CLOSE.otherVersion]: {
    errorCode: 'QUORATE_PROTOCOL',
    reason: 'the sides speak different versions of the protocol; run the same quorate on both',
  },
  [CLOSE.otherCluster]: {
    errorCode: 'QUORATE_UNAUTHORIZED',
    reason: 'it belongs to another cluster; compare the cluster ids and the address',
  },
  [CLOSE.otherEpoch]: {
    errorCode: 'QUORATE_UNAUTHORIZED',
    reason: 'the sides have different lists of replicas; use the same list on both',
  },
  [CLOSE.otherReplica]: {
    errorCode: 'QUORATE_UNAUTHORIZED',
    reason: 'another replica was expected at this address; compare the addresses of the replicas',
  },
  [CLOSE.secretMissing]: {
    errorCode: 'QUORATE_UNAUTHORIZED',
    reason: 'one side has a secret and the other has none; set the same `secret` on both',
  },
  [CLOSE.secretWrong]: {
    errorCode: 'QUORATE_UNAUTHORIZED',
    reason:
      'the sides have different secrets; set the same `secret` on both, or that of one of the `clients` of the node',
  },
  [CLOSE.notEncrypted]: {
    errorCode: 'QUORATE_UNAUTHORIZED',
    reason:
      'one side takes only encrypted links, and the other does not encrypt; compare `encrypt`, and the versions of quorate',
  },
  [CLOSE.tooOld]: {
    errorCode: 'QUORATE_PROTOCOL',
    reason: `one side runs a quorate before ${PREVIOUS_RELEASE}; upgrade all replicas and clients to ${PREVIOUS_RELEASE} first, and then to later releases`,
  },
}

/** The refusal for a close code, in words that reveal nothing to the peer. */
export function refusalFor(closeCode: RefusalCode): HandshakeRefusal {
  return { closeCode, ...REFUSALS[closeCode] }
}

/** The refusal that a peer's close code during the handshake stands for; `undefined` if it is none. */
export function remoteRefusal(closeCode: number): HandshakeRefusal | undefined {
  return closeCode in REFUSALS ? refusalFor(closeCode as RefusalCode) : undefined
}

/** Sanitises untrusted text for a log: printable ASCII, and no longer than a close frame can carry. */
export function printable(text: Uint8Array): string {
  return Buffer.from(text.buffer, text.byteOffset, Math.min(text.byteLength, 123))
    .toString('latin1')
    .replaceAll(/[^\u0020-\u007e]/g, '?')
}
