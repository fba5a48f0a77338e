/**
 * The hybrid logical clock from which a coordinator takes the timestamps of its writes (Kulkarni et al., 2014).
 *
 * It follows observed timestamps, so that the next write comes after them, but only within `driftMsMax`: replicas
 * refuse timestamps that lie further ahead, and one wrong clock must not spread to all processes.
 */
import { QuorateError } from '../base/errors.ts'
import { HybridClock, stampOf, wallOf } from '../model/records/hybrid-time.ts'
import type { Now } from '../protocol/step.ts'

/** A day before timestamps exceed the safe integers. */
const LAST_MS = wallOf(Number.MAX_SAFE_INTEGER) - 86_400_000
const YEAR_MS = 365.2425 * 86_400_000

export class WriteClock {
  readonly #clock = new HybridClock()
  readonly #driftMsMax: number
  /** The offset of the wall clock from the monotonic clock when this process began. */
  #offsetMs: number | undefined

  constructor({ driftMsMax }: { readonly driftMsMax: number }) {
    this.#driftMsMax = driftMsMax
  }

  /** The time that a timestamp would have now, in Unix milliseconds. */
  readMs(now: Now): number {
    return Math.max(now.wallMs, wallOf(this.#clock.last))
  }

  /** The timestamp of a new write. Throws `QUORATE_LIMIT` if the clock is decades ahead. */
  next(now: Now): number {
    if (now.wallMs > LAST_MS) {
      const year = 1970 + Math.floor(now.wallMs / YEAR_MS)
      const message = `the clock of this machine is in the year ${year}: correct it; nothing was sent`
      throw new QuorateError('QUORATE_LIMIT', message, { retry: 'safe' })
    }
    this.watch(now)
    return this.#clock.next(now.wallMs)
  }

  /** A timestamp after this one, for a write that replicas found too far ahead, or behind what they hold. */
  nextAfter(timestamp: number, now: Now): number {
    this.#clock.rewind(now.wallMs, this.#driftMsMax)
    return Math.max(this.next(now), timestamp + 1)
  }

  /** Follows a timestamp from elsewhere, unless replicas would refuse it. */
  observe(timestamp: number, now: Now): void {
    if (!this.isAhead(timestamp, now)) this.#clock.observe(timestamp)
  }

  /** Whether a timestamp lies further ahead than replicas accept. */
  isAhead(timestamp: number, { wallMs }: Now): boolean {
    return timestamp > stampOf(wallMs + this.#driftMsMax)
  }

  /** Compares the wall clock with the monotonic clock, to recognise the end of a jump ahead. */
  watch({ wallMs, monoMs }: Now): void {
    const offsetMs = wallMs - monoMs
    this.#offsetMs ??= offsetMs
    if (Math.abs(offsetMs - this.#offsetMs) <= this.#driftMsMax) this.#clock.rewind(wallMs, this.#driftMsMax)
  }
}
