/**
 * Maintains the link to one replica: dials, runs the handshake, and redials when the link ends.
 *
 * The backoff grows from 50 ms to 2 s, and each wait is drawn at random below it ("full jitter", Brooker 2015), so that
 * a returning replica is not hit by all peers at once. After a link breaks, the backoff stays at 100 ms for half a
 * minute: the replica is probably restarting, and a rolling deploy stops the next one as soon as it is back. The caller
 * owns one dialer per replica and closes it; until then it keeps the process alive, as an open link would.
 */
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { WebSocket } from 'ws'
import { QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import { redact } from '../../core/base/redact.ts'
import { certificateProblem } from './certificates.ts'
import { CLOSE, refusalFor, type HandshakeRefusal } from './close-codes.ts'
import { Connection, type ConnectionHandlers } from './connection.ts'
import { CannotEncrypt, channelOf, encryptedConnection, NoSharedKeys, OtherKey } from './encryption.ts'
import { asksForLayout, DialerHandshake } from './handshake.ts'
import { checkDial, isLoopback, isMissing, resolveLimits } from './limits.ts'
import { StepDeadline } from './step-deadline.ts'
import type { Dialer, DialFailure, DialOptions, Link, LinkEnd, TransportLimits } from './transport.ts'
import { openWebSocket } from './websocket.ts'
import { untrimmedOf, usedOf } from './key-id.ts'
import { PathProbe } from './path-probe.ts'
import { clearTimeout, performance, setTimeout } from '../system/timers.ts'

/** Starts to dial, and never gives up. Throws `QUORATE_INVALID_OPTION` for invalid options. */
export function dial(options: DialOptions): Dialer {
  checkDial(options)
  return new WebSocketDialer(options)
}

/** For this long after a link broke, the backoff doubles only once. */
const RESTART_MS = 30_000

/**
 * The wait after consecutive failures; `fraction` is drawn from 0 to 1. A refusal is not caused by load, so the wait
 * after one is long and never close to zero.
 */
export function backoffMs(
  failed: {
    readonly failures: number
    readonly refused: boolean
    readonly fraction: number
    /** Since the last link broke. `Infinity` if there was none. */
    readonly awayMs: number
  },
  limits: Pick<TransportLimits, 'backoffMsMin' | 'backoffMsMax'>,
): number {
  const { backoffMsMin, backoffMsMax } = limits
  if (failed.refused) return ((1 + failed.fraction) / 2) * backoffMsMax
  const doublings = Math.min(failed.failures - 1, failed.awayMs < RESTART_MS ? 1 : Infinity)
  return failed.fraction * Math.min(backoffMsMax, backoffMsMin * 2 ** Math.max(0, doublings))
}

/** The refusal behind an error that preceded the WebSocket; `undefined` for a network error. */
function refusalOf(cause: NodeJS.ErrnoException): Pick<HandshakeRefusal, 'errorCode' | 'reason'> | undefined {
  if (cause instanceof CannotEncrypt) return refusalFor(CLOSE.notEncrypted)
  if (cause instanceof OtherKey) return refusalFor(CLOSE.secretWrong)
  const reason = cause instanceof NoSharedKeys ? cause.message : certificateProblem(cause)
  return reason === undefined ? undefined : { errorCode: 'QUORATE_UNAUTHORIZED', reason }
}

class WebSocketDialer implements Dialer {
  readonly remoteId: string
  url: string
  refusal: number | undefined
  advancedAtMs: number = -Infinity
  /** The steps that the peer has answered in this handshake, and in the one that got furthest. */
  #steps = 0
  #stepsMax = 0
  readonly #options: DialOptions
  readonly #limits: TransportLimits
  readonly #probe: PathProbe
  #ws: WebSocket | undefined
  #connection: Connection | undefined
  #link: Link | undefined
  #problem: QuorateError | undefined
  #failures = 0
  #upAt = 0
  /** The time at which a long-lived link last broke. */
  #brokeAt = -Infinity
  /** The time at which any link last ended. */
  #downAt = -Infinity
  #deadline: StepDeadline | undefined
  #retry: NodeJS.Timeout | undefined
  #closed = false
  /** Whether the next attempt is likely to succeed, given the last one. */
  #isLikelyUp = true
  /** Whether the current attempt is being abandoned for a new one. */
  #isRedialing = false
  #isEncrypted = false
  /** Set if the peer requires encryption, or cannot encrypt. Trusted for one immediate attempt. */
  #encryptionOverride: { readonly isEncrypted: boolean } | undefined
  readonly #closeWaiters: (() => void)[] = []
  /** The secret of this attempt, if it is not the first. */
  #untrimmed: string | undefined

  constructor(options: DialOptions) {
    this.#options = options
    this.#limits = resolveLimits(options.limits)
    this.remoteId = options.remoteId
    this.url = options.url
    this.#probe = new PathProbe({
      open: () => openWebSocket(this.url, this.#limits, { tls: options.tls?.(), by: options.local.id }),
      timeoutMs: this.#limits.handshakeMsMax,
      onDead: (connection) => {
        this.#isRedialing = true
        connection.abort(CLOSE.normal, 'the connection went silent, while a new one gets through')
      },
    })
    this.#dial()
  }

  get link(): Link | undefined {
    return this.#link
  }

  get problem(): QuorateError | undefined {
    return this.#problem
  }

  hasten({ anew }: { readonly anew: boolean }): void {
    if (this.#closed || this.#link !== undefined) return
    this.#isLikelyUp = true
    if (this.#ws === undefined) {
      clearTimeout(this.#retry)
      this.#dial()
    } else if (anew) {
      this.#isRedialing = true
      if (this.#connection === undefined) this.#ws.terminate()
      else this.#connection.abort(CLOSE.normal, 'it is reconnecting')
    }
  }

  doubt(): boolean {
    const connection = this.#link && this.#connection
    if (connection === undefined) return false
    // An injected cut lets new connections open.
    return !this.#closed && this.#options.faults?.quiet !== false && this.#probe.start(connection)
  }

  close(): Promise<void> {
    this.#closed = true
    this.#probe.stop()
    clearTimeout(this.#retry)
    if (this.#ws === undefined) return Promise.resolve()
    const gone = new Promise<void>((resolve) => this.#closeWaiters.push(resolve))
    if (this.#connection === undefined) this.#ws.terminate()
    else this.#connection.close(CLOSE.normal, 'this side closed the connection')
    return gone
  }

  #dial(): void {
    this.url = this.#options.nextUrl?.() ?? this.url
    this.#isEncrypted = this.#encryptionOverride?.isEncrypted ?? this.#encrypts
    const { local } = this.#options
    const secret = this.#untrimmed ?? this.#options.secret
    const advanced = (): void => this.#advanced()
    this.#steps = 0
    const under = this.#isEncrypted ? encryptedConnection(this.url, usedOf(secret) as string, { advanced }) : undefined
    const ws = openWebSocket(this.url, this.#limits, { tls: this.#options.tls?.(), under, by: local.id, advanced })
    this.#ws = ws
    if (this.#isLikelyUp) this.#options.handlers.trying?.()
    let socket: Socket | undefined
    let cause: NodeJS.ErrnoException | undefined
    const { handshakeMsMax } = this.#limits
    const tooLate = (): void => {
      const reason = `a step of the handshake took longer than ${handshakeMsMax} ms`
      cause ??= new Error(reason)
      if (this.#connection === undefined) ws.terminate()
      else this.#connection.abort(CLOSE.handshakeTimeout, reason)
    }
    this.#deadline = new StepDeadline(handshakeMsMax, tooLate)
    const unreached = (): void => this.#unreached(cause)
    ws.on('error', (error) => (cause ??= error))
    ws.once('close', unreached)
    ws.once('upgrade', (response) => (socket = response.socket))
    ws.once('open', () => {
      advanced()
      // From here on the connection reports its own end.
      ws.off('close', unreached)
      if (this.#problem === undefined || this.#problem.code === 'QUORATE_UNAVAILABLE') {
        this.#options.handlers.trying?.()
      }
      this.#startHandshake(ws, socket as Socket)
    })
  }

  #advanced(): void {
    this.#deadline?.advance()
    if (++this.#steps <= this.#stepsMax) return
    this.#stepsMax = this.#steps
    this.advancedAtMs = performance.now()
  }

  /** Whether links are encrypted unless the other side cannot. */
  get #encrypts(): boolean {
    const { secret, encrypt } = this.#options
    const { protocol, hostname } = new URL(this.url)
    if (protocol === 'wss:' || isMissing(secret)) return false
    return encrypt ?? !isLoopback(hostname.replaceAll(/[[\]]/g, ''))
  }

  /** Redials at once with encryption toggled, unless that was just tried. Returns whether it did. */
  #redialToggled(): boolean {
    const { encrypt, secret } = this.#options
    const mayChange = encrypt === undefined && !isMissing(secret) && !this.url.startsWith('wss:')
    if (this.#closed || !mayChange || this.#encryptionOverride !== undefined) return false
    this.#encryptionOverride = { isEncrypted: !this.#isEncrypted }
    return this.#redial()
  }

  /** Redials at once with the untrimmed text of the secret, unless that was just tried. Returns whether it did. */
  #redialUntrimmed(): boolean {
    if (this.#closed || this.#untrimmed !== undefined) return false
    this.#untrimmed = untrimmedOf(this.#options.secret)
    return this.#untrimmed !== undefined && this.#redial()
  }

  #redial(): true {
    // The first attempt goes on in another way.
    if (this.#problem === undefined) this.#stepsMax = 0
    this.#deadline?.clear()
    this.#ws = undefined
    this.#connection = undefined
    this.#dial()
    return true
  }

  #startHandshake(ws: WebSocket, socket: Socket): void {
    const { local, faults, remoteId } = this.#options
    const secret = this.#untrimmed ?? this.#options.secret
    const isEncrypted = this.#isEncrypted
    const side = isEncrypted
      ? { channel: channelOf(socket as TLSSocket) }
      : { encryption: this.#encrypts ? ('wanted' as const) : undefined }
    const handshake = new DialerHandshake({ local, secret, ...side }, { remoteId })
    const handlers = this.#connectionHandlers()
    const limits = this.#limits
    this.#connection = new Connection({
      ws,
      socket,
      handshake,
      localId: local.id,
      isEncrypted,
      limits,
      faults,
      handlers,
    })
  }

  #connectionHandlers(): ConnectionHandlers {
    const { handlers, local } = this.#options
    return {
      advanced: () => this.#advanced(),
      admit: () => true,
      up: (link) => {
        this.#advanced()
        this.#deadline?.clear()
        this.#link = link
        this.#problem = this.refusal = undefined
        this.#upAt = performance.now()
        handlers.up(link)
      },
      frame: (link, bytes) => handlers.frame(link, bytes),
      ended: (connection, end, refusal) => {
        const isTooOld = refusal?.closeCode === CLOSE.otherEpoch && asksForLayout(local)
        this.#ended(connection, end, isTooOld ? refusalFor(CLOSE.tooOld) : refusal)
      },
    }
  }

  /** The attempt failed before there was a WebSocket. */
  #unreached(cause: NodeJS.ErrnoException | undefined): void {
    if (cause instanceof CannotEncrypt && this.#redialToggled()) return
    const refusal = cause && refusalOf(cause)
    if (refusal?.errorCode === 'QUORATE_UNAUTHORIZED' && this.#redialUntrimmed()) return
    this.refusal = undefined
    if (refusal !== undefined) {
      this.#refused(refusal)
      return
    }
    // If several addresses of a name were tried, the aggregate error has a code but no message.
    const detail = cause?.message || cause?.code || 'no answer'
    this.#problem = this.#error('QUORATE_UNAVAILABLE', `cannot be reached: ${detail}`, cause)
    this.#failed({ reason: unreachedReason(this.url, cause), isRefusal: false })
    this.#dialAgain({ refused: false, isThere: false })
  }

  /** One side refused the other before there was a WebSocket. */
  #refused({ errorCode, reason }: Pick<HandshakeRefusal, 'errorCode' | 'reason'>): void {
    const problem = this.#error(errorCode, `cannot be connected: ${reason}`, undefined)
    this.#problem = problem
    this.#failed({ reason: `${reason} (${this.url})`, isRefusal: true })
    this.#dialAgain({ refused: true, isThere: true })
    this.#options.handlers.refused(problem)
  }

  #failed(why: DialFailure): void {
    if (this.#isRedialing || this.#closed) return
    this.#isLikelyUp = false
    this.#options.handlers.failed?.({ ...why, reason: redact(why.reason) })
  }

  #ended(connection: Connection, end: LinkEnd, refusal: HandshakeRefusal | undefined): void {
    this.#link = undefined
    this.#connection = undefined
    this.#probe.stop()
    if (refusal?.closeCode === CLOSE.notEncrypted && this.#redialToggled()) return
    if (refusal?.closeCode === CLOSE.secretWrong && this.#redialUntrimmed()) return
    // A short-lived link counts as a failure, so that a flapping one is not redialed without backoff.
    if (connection.wasUp && performance.now() - this.#upAt >= this.#limits.backoffMsMax) {
      this.#failures = 0
      this.#brokeAt = performance.now()
    }
    // A process that is still bootstrapping will be a replica soon.
    const isRefusal = refusal !== undefined && refusal.errorCode !== 'QUORATE_UNAVAILABLE'
    const problem =
      refusal === undefined
        ? this.#error('QUORATE_UNAVAILABLE', `is not connected: ${end.reason}`, end.cause)
        : this.#error(refusal.errorCode, `cannot be connected: ${refusal.reason}`, undefined)
    this.#problem = problem
    this.refusal = isRefusal ? refusal.closeCode : undefined
    const { handlers } = this.#options
    // The replica has accepted the WebSocket, so a further reset soon after a break is no sign that it is down.
    const isInterrupted =
      refusal === undefined && end.code === CLOSE.broken && performance.now() - this.#downAt < this.#limits.backoffMsMax
    if (!connection.wasUp && !isInterrupted) {
      const reason = refusal?.reason ?? `the connection ended in the handshake: ${end.reason}`
      this.#failed({ reason: `${reason} (${this.url})`, isRefusal })
    }
    this.#dialAgain({ refused: isRefusal, isThere: !connection.wasUp && !isInterrupted })
    if (connection.wasUp) {
      this.#downAt = performance.now()
      handlers.down(connection, end)
      // After an idle timeout the replica is probably gone.
      this.#isLikelyUp = end.code !== CLOSE.idle
      if (this.#isLikelyUp && !this.#closed) handlers.trying?.()
    } else if (isRefusal) handlers.refused(problem)
  }

  #dialAgain({ refused, isThere }: { readonly refused: boolean; readonly isThere: boolean }): void {
    this.#deadline?.clear()
    this.#ws = undefined
    this.#encryptionOverride = this.#untrimmed = undefined
    for (const resolve of this.#closeWaiters.splice(0)) resolve()
    if (this.#closed) return
    this.#failures++
    // A replica that answers and takes no links is busy, not restarting.
    const awayMs = isThere ? Infinity : performance.now() - this.#brokeAt
    const waitMs = this.#isRedialing
      ? 0
      : backoffMs({ failures: this.#failures, refused, fraction: Math.random(), awayMs }, this.#limits)
    this.#isRedialing = false
    this.#retry = setTimeout(() => this.#dial(), waitMs)
  }

  #error(code: ErrorCode, detail: string, cause: unknown): QuorateError {
    return new QuorateError(code, `Replica ${this.remoteId} at ${this.url} ${detail}.`, { cause })
  }
}

/** Explanations by system error code. */
const REASONS: Readonly<Record<string, (at: URL) => string>> = {
  ECONNREFUSED: ({ host }) => `connection refused: nothing listens on ${host}`,
  ENOTFOUND: ({ hostname }) => `the name ${hostname} does not resolve`,
  EAI_AGAIN: ({ hostname }) => `the name ${hostname} does not resolve now; the name server did not answer`,
  ETIMEDOUT: ({ host }) => `no answer from ${host} in time`,
  EHOSTUNREACH: ({ hostname }) => `there is no route to ${hostname}`,
  ENETUNREACH: ({ hostname }) => `there is no route to ${hostname}`,
  ECONNRESET: ({ host }) => `the connection was reset by ${host}`,
}

/** Explains a failed attempt, ending with the system's error code. `cause` is `undefined` if the socket just closed. */
export function unreachedReason(url: string, cause: NodeJS.ErrnoException | undefined): string {
  const at = new URL(url)
  const { code = '', message = '' } = cause ?? {}
  const known = Object.hasOwn(REASONS, code) ? REASONS[code] : undefined
  if (known !== undefined) return `${known(at)} (${code})`
  const [, status] = /^Unexpected server response: (\d+)$/.exec(message) ?? []
  if (status !== undefined) return `the server at ${url} is not a quorate replica (HTTP ${status})`
  return `${at.host} cannot be reached: ${message || code || 'no answer'}`
}
