/**
 * The network between virtual machines: the latency of each direction, and which directions are cut.
 *
 * It behaves like TCP. The segments of a connection arrive in order, and none is lost: those that hit a cut arrive when
 * it has healed, as retransmissions would.
 */
import { createHash } from 'node:crypto'
import { invalid } from '../../core/base/errors.ts'
import type { Random } from '../../core/base/random.ts'
import { shown } from '../../core/base/shape.ts'
import type { Scheduler } from './scheduler.ts'
import type { Wire } from './wire.ts'

/** A direction between two machines, by name. */
export interface Direction {
  readonly from: string
  readonly to: string
}

/** Each segment takes a time between these, drawn from the seed. */
export interface Latency {
  readonly minMs: number
  readonly maxMs: number
}

/** One direction of one connection. */
export class Pipe {
  readonly direction: Direction
  /** Sent and not delivered, the oldest first. */
  readonly segments: { readonly dueUs: number; readonly deliver: () => void }[] = []
  /** Whether nothing arrives any more. */
  isBroken = false

  constructor(direction: Direction) {
    this.direction = direction
  }
}

/** `ws` takes its source of random bytes when it is loaded, which may be before the world began. */
const WEBSOCKET_NONCE = /^sec-websocket-(key|accept): .*$/gim
const HTTP_HEAD = /^(GET |HTTP)/

export class VirtualNetwork {
  /** Whether `traceHash` is kept, which takes time. */
  isTraced = true
  /** @internal The rate of each direction of a connection. */
  bytesPerMs = Infinity
  /** @internal The bytes of all connections so far. */
  sentBytes = 0
  /** @internal The line that a direction shares with others, if any. It has to stay the same, and `heal` does not change it. */
  wireOf: ((direction: Direction) => Wire | undefined) | undefined
  /** @internal The pipes of the open sockets, each with a function that resets the socket that writes to it. */
  readonly open: Map<Pipe, () => void> = new Map()
  readonly #scheduler: Scheduler
  readonly #random: Random
  readonly #isMachine: (name: string) => boolean
  readonly #cuts = new Set<string>()
  readonly #delaysMs = new Map<string, number>()
  /** Pipes whose oldest segment waits at a cut. */
  readonly #blocked = new Set<Pipe>()
  readonly #trace = createHash('sha256')
  /** By machine: how often it was destroyed. */
  readonly #losses = new Map<string, number>()
  #latency: Latency = { minMs: 1, maxMs: 1 }

  constructor(parts: {
    readonly scheduler: Scheduler
    readonly random: Random
    readonly isMachine: (name: string) => boolean
  }) {
    this.#scheduler = parts.scheduler
    this.#random = parts.random
    this.#isMachine = parts.isMachine
  }

  /** A hash of all bytes that were sent so far, with their times and directions. */
  get traceHash(): string {
    return this.#trace.copy().digest('hex').slice(0, 16)
  }

  /** Sets the latency of all links. 1 ms by default. */
  setLatency({ minMs, maxMs }: Latency): void {
    checkSpan('minMs', minMs)
    checkSpan('maxMs less minMs', maxMs - minMs)
    this.#latency = { minMs, maxMs }
  }

  /** Nothing arrives in this direction until `heal`. The other direction still works. */
  cut(direction: Direction): void {
    this.#cuts.add(this.#checked(direction))
  }

  /** Cuts all links between machines of different groups, in both directions. Other machines reach all groups. */
  partition(...groups: readonly (readonly string[])[]): void {
    for (const group of groups) {
      const others = groups.flat().filter((name) => !group.includes(name))
      for (const from of group) for (const to of others) this.cut({ from, to })
    }
  }

  /** Delays everything sent in this direction, until `heal`. */
  slow(link: Direction & { readonly delayMs: number }): void {
    checkSpan('delayMs', link.delayMs)
    this.#delaysMs.set(this.#checked(link), link.delayMs)
  }

  /** Ends all cuts and delays. */
  heal(): void {
    this.#cuts.clear()
    this.#delaysMs.clear()
    for (const pipe of this.#blocked) this.#scheduleOldest(pipe, this.#dueUs(pipe))
    this.#blocked.clear()
  }

  /** @internal Drops the bytes of a machine that have not arrived yet. The kernel of a machine that survives would still send them. */
  dropFrom(machine: string): void {
    this.#losses.set(machine, (this.#losses.get(machine) ?? 0) + 1)
  }

  /** @internal Resets both ends of the connections of which a direction matches, as a proxy does when it reloads. */
  reset(matches: (direction: Direction) => boolean): void {
    for (const pipe of this.#break(matches)) this.#scheduler.at(this.#dueUs(pipe), () => this.open.get(pipe)?.())
  }

  /** @internal The connections of which a direction matches stay silent for ever, as when a NAT has forgotten them. New ones work. */
  forget(matches: (direction: Direction) => boolean): void {
    this.#break(matches)
  }

  #break(matches: (direction: Direction) => boolean): readonly Pipe[] {
    const pipes = [...this.open.keys()].filter(
      ({ direction: { from, to } }) => matches({ from, to }) || matches({ from: to, to: from }),
    )
    for (const pipe of pipes) {
      pipe.isBroken = true
      this.wireOf?.(pipe.direction)?.drop(pipe)
    }
    return pipes
  }

  /** @internal Calls `deliver` when the segment arrives. */
  send(pipe: Pipe, bytes: Buffer | undefined, deliver: () => void): void {
    if (this.isTraced) this.#trace.update(`${this.#scheduler.nowUs} ${keyOf(pipe.direction)} `)
    if (this.isTraced && bytes !== undefined) this.#trace.update(withoutNonce(bytes))
    const sizeBytes = bytes?.length ?? 0
    this.sentBytes += sizeBytes
    if (pipe.isBroken) return
    const losses = this.#losses.get(pipe.direction.from)
    const unlessLost = (): void => {
      if (!pipe.isBroken && (bytes === undefined || losses === this.#losses.get(pipe.direction.from))) deliver()
    }
    const wire = this.wireOf?.(pipe.direction)
    const travel = (): void => {
      const arrivesUs = this.#dueUs(pipe) + Math.ceil(1_000 * (wire?.delayMs ?? 0))
      const sendsUs = Math.floor((1_000 * sizeBytes) / this.bytesPerMs)
      const dueUs = Math.max(arrivesUs, pipe.segments.at(-1)?.dueUs ?? 0) + sendsUs
      if (pipe.segments.push({ dueUs, deliver: unlessLost }) === 1) this.#scheduleOldest(pipe, 0)
    }
    if (wire === undefined) travel()
    else wire.send(pipe, sizeBytes, travel)
  }

  #dueUs({ direction }: Pipe): number {
    const { minMs, maxMs } = this.#latency
    const ms = minMs + (maxMs - minMs) * this.#random.fraction() + (this.#delaysMs.get(keyOf(direction)) ?? 0)
    return this.#scheduler.nowUs + Math.ceil(ms * 1_000)
  }

  #scheduleOldest(pipe: Pipe, earliestUs: number): void {
    const [oldest] = pipe.segments
    if (oldest === undefined) return
    this.#scheduler.at(Math.max(oldest.dueUs, earliestUs), () => {
      if (this.#cuts.has(keyOf(pipe.direction))) return void this.#blocked.add(pipe)
      pipe.segments.shift()
      this.#scheduleOldest(pipe, 0)
      oldest.deliver()
    })
  }

  #checked(direction: Direction): string {
    for (const name of [direction.from, direction.to]) {
      if (!this.#isMachine(name)) throw invalid(`there is no machine ${shown(name)} in this virtual world`)
    }
    return keyOf(direction)
  }
}

function keyOf({ from, to }: Direction): string {
  return `${from}\n${to}`
}

function checkSpan(name: string, ms: number): void {
  if (!(Number.isFinite(ms) && ms >= 0)) throw invalid(`${name} is ${shown(ms)}: use 0 or more milliseconds`)
}

function withoutNonce(bytes: Buffer): Buffer | string {
  return HTTP_HEAD.test(bytes.toString('latin1', 0, 4)) ? bytes.toString('latin1').replace(WEBSOCKET_NONCE, '') : bytes
}
