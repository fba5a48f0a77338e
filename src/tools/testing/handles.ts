/**
 * Proxies for the nodes, maps and keyspaces that a test holds. Each forwards to the real object in the node's current
 * process.
 *
 * A call is recorded in the timeline, and counts as a step at which a fault can be drawn. Its result waits while the
 * process is paused, and its callbacks run in the service's process.
 */
import { EventEmitter } from 'node:events'
import { isAsync } from '../../api/calls/call-options.ts'
import { isThenable } from '../../core/base/shape.ts'
import { currentProcess } from '../virtual/process.ts'
import type { SkippingClock } from './clock.ts'
import type { Host, SimulatedNode } from './host.ts'
import type { Ending, Timeline } from './timeline.ts'
import { bound } from '../../runtime/async-context.ts'

export interface CallObserver {
  readonly clock: SkippingClock
  readonly timeline: Timeline | undefined
  /** A call of this host has begun or ended. */
  readonly step: (host: Host) => void
}

type Method = (...given: unknown[]) => unknown

/** Methods whose result is opened again after a restart. */
const OPENERS: ReadonlySet<PropertyKey> = new Set(['map', 'keyspace', 'with'])
/** Methods of iterators that wait for other processes' writes, however long that takes. */
const WAITERS: ReadonlySet<PropertyKey> = new Set(['watch', 'changes'])
/** The labels of the library's own keyspaces, whose calls would fill a timeline. */
const OWN_KEYSPACE = /^\w: quorate-(schedule|node-cron)\./
/** A call to a killed node takes time, or a loop of retries would keep the clock from moving. */
const REFUSAL_MS = 10
/** A call that ends sooner has reached neither a disk nor another node, and leaves nothing to wait for. */
const LOCAL_MS = 0.1

export class Handles {
  readonly #host: Host
  readonly #observer: CallObserver

  constructor(host: Host, observer: CallObserver) {
    this.#host = host
    this.#observer = observer
  }

  node(): SimulatedNode {
    const host = this.#host
    const own = {
      run: async (work: () => unknown) => this.#relay(host.run(work)),
      onStart: (start: () => unknown) => host.onStart(start),
    }
    return this.#handle(`${host.id}: `, () => host.node, own) as SimulatedNode
  }

  /** @param own the methods that the real object lacks, or that the test has replaced, as a spy does. */
  #handle(label: string, real: () => object, own: object = {}): object {
    const methods = new Map<PropertyKey, Method>()
    const member = (name: string | symbol): unknown => {
      const value: unknown = Reflect.get(real(), name)
      if (typeof value !== 'function' || name === 'constructor') return value
      if (!methods.has(name)) methods.set(name, (...given) => this.#call({ label, real, name }, given))
      return methods.get(name)
    }
    let prototype: object | undefined
    return new Proxy(own, {
      getPrototypeOf: () => (prototype ??= forwardingPrototype(real(), member)),
      has: (_, name) => name in own || name in real(),
      get: (_, name) => (Object.hasOwn(own, name) ? (Reflect.get(own, name) as unknown) : member(name)),
    })
  }

  #call(
    callee: { readonly label: string; readonly real: () => object; readonly name: string | symbol },
    given: unknown[],
  ): unknown {
    const { label, real, name } = callee
    const call = (all: unknown[]): unknown => Reflect.apply(Reflect.get(real(), name) as Method, real(), all)
    if (OPENERS.has(name)) {
      const inner = name === 'with' ? label : `${label}${String(given[0])}.`
      return this.#handle(
        inner,
        this.#following(() => call(given) as object),
      )
    }
    const title = `${label}${String(name)}`
    if (name === 'withLock' || name === 'campaign') this.#noteLease(given.at(-1))
    if (name === 'withLock' && typeof given[1] === 'function') return this.#withLock(title, given, call)
    const result = call(given.map((one) => (typeof one === 'function' ? this.#inService(one as Method) : one)))
    if (isThenable(result))
      return this.#awaited(result, OWN_KEYSPACE.test(label) ? undefined : this.#observer.timeline?.call(title, given))
    if (result instanceof EventEmitter) return this.#seat(result, `${label}${String(given[0])}`)
    const isIterator =
      typeof result === 'object' && result !== null && Symbol.asyncIterator in result && 'next' in result
    return isIterator ? this.#iterator(result as AsyncGenerator, WAITERS.has(name)) : result
  }

  /** Opens now, so that invalid options throw at once, and again for each later node. */
  #following(open: () => object): () => object {
    let node = this.#host.node
    let opened = open()
    return () => {
      if (node !== this.#host.node) [node, opened] = [this.#host.node, open()]
      return opened
    }
  }

  #noteLease(options: unknown): void {
    const { leaseMs } = Object(options) as { readonly leaseMs?: unknown }
    if (typeof leaseMs === 'number' && Number.isFinite(leaseMs)) this.#observer.clock.leased(leaseMs)
  }

  /** The wrapper of an `async` function is `async` too, because the order of a CP map's writes depends on that. */
  #inService(callback: Method): Method {
    const { process } = this.#host.machines.service
    const wrapper: Method = (...given) => process.run(() => callback(...given))
    return isAsync(callback) ? async (...given) => wrapper(...given) : wrapper
  }

  /** Marks a call as in flight, until the returned function is called. */
  #begin(): () => void {
    const { clock, step } = this.#observer
    const beganAtMs = clock.nowMs
    let isOver = false
    clock.calls++
    step(this.#host)
    return () => {
      if (isOver) return
      isOver = true
      clock.calls--
      if (clock.nowMs - beganAtMs >= LOCAL_MS) clock.called()
      step(this.#host)
    }
  }

  #awaited(result: PromiseLike<unknown>, note: Ending | undefined, end: () => void = this.#begin()): Promise<unknown> {
    return this.#relay(result, (ended) => {
      note?.(ended)
      end()
    })
  }

  /** A lock that is held is no call in flight: its function can sleep for hours. */
  #withLock(title: string, [name, work, ...rest]: unknown[], call: (all: unknown[]) => unknown): Promise<unknown> {
    const host = this.#host
    const { process } = host.machines.service
    const held = (lock: { readonly token: number }): Promise<unknown> => {
      this.#observer.timeline?.note(`${host.id}: holds lock ${String(name)} with token ${lock.token}`)
      host.leases.add(lock)
      end()
      const run = bound(async () => (work as Method)(lock))
      return new Promise((resolve) => process.dispatch('io', () => resolve(run()))).finally(() =>
        host.leases.delete(lock),
      )
    }
    const end = this.#begin()
    const result = process.run(() => call([name, held, ...rest])) as Promise<unknown>
    return this.#awaited(result, this.#observer.timeline?.call(title, [name]), () => {
      end()
      this.#observer.clock.called()
    })
  }

  /** Passes a result to the caller once the process is not paused. A caller that died with the process gets none. */
  #relay(result: PromiseLike<unknown>, onEnd?: Ending): Promise<unknown> {
    const host = this.#host
    const caller = currentProcess()
    const { process } = host.machines.service
    return new Promise((resolve, reject) => {
      const end: Ending = (ended) => {
        host.killListeners.delete(onKill)
        onEnd?.(ended)
        // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- whatever the service has thrown
        const settle = (): void => ('error' in ended ? reject(ended.error) : resolve(ended.value))
        if (caller === undefined) settle()
        else caller.dispatch('io', settle)
      }
      const refuse = (outcome: 'none' | 'unknown'): void =>
        this.#observer.clock.after(REFUSAL_MS, () => end({ error: host.down(outcome) }))
      const onKill = (): void => refuse('unknown')
      const isKilled = host.state === 'killed'
      if (isKilled) refuse('none')
      else host.killListeners.add(onKill)
      const pass: Ending = (ended) => void (isKilled || process.dispatch('io', () => end(ended)))
      result.then(
        (value) => pass({ value }),
        (error: unknown) => pass({ error }),
      )
    })
  }

  #iterator(real: AsyncGenerator, waits: boolean): AsyncGenerator {
    const next = real.next.bind(real)
    const relayed = (): Promise<unknown> =>
      waits ? this.#relay(next(), () => this.#observer.clock.called()) : this.#awaited(next(), undefined)
    if (waits) this.#observer.clock.called()
    return Object.assign(real, { next: relayed })
  }

  /** Seats and observers of groups. An election takes time that must not be skipped. */
  #seat(real: EventEmitter, label: string): EventEmitter {
    const { clock, timeline } = this.#observer
    const emit = this.#inService(real.emit.bind(real) as Method)
    clock.disturbed()
    return Object.assign(real, {
      emit: (event: string, ...given: unknown[]) => {
        if (event !== 'newListener' && event !== 'removeListener' && event !== 'leader')
          timeline?.note(`${label} ${event}`)
        clock.disturbed()
        if (event === 'lost') this.#host.leases.delete(real)
        if (event === 'elected') {
          this.#host.leases.add(real)
          this.#observer.step(this.#host)
        }
        return emit(event, ...given)
      },
    })
  }
}

/** Spies take the original method from the prototype. The real one would not find its private fields on a proxy. */
function forwardingPrototype(real: object, member: (name: string | symbol) => unknown): object {
  const prototype = Object.create(Reflect.getPrototypeOf(real)) as object
  for (
    let from = Reflect.getPrototypeOf(real);
    from !== null && from !== Object.prototype;
    from = Reflect.getPrototypeOf(from)
  ) {
    for (const name of Reflect.ownKeys(from)) {
      if (typeof Reflect.getOwnPropertyDescriptor(from, name)?.value === 'function')
        Reflect.set(prototype, name, member(name))
    }
  }
  return prototype
}
