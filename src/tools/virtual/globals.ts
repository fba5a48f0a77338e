/**
 * Routes the clocks, timers, randomness and TCP of Node.js to the virtual process that calls them.
 *
 * They are replaced where Node.js keeps them, since `ws`, `node:http` and an application's own code take them from there.
 * A replacement that is called outside a virtual process calls the original, also if a module has kept a reference to it
 * after the world has ended.
 */
import crypto from 'node:crypto'
import dns from 'node:dns/promises'
import fs from 'node:fs'
import http from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import timers from 'node:timers'
import promisedTimers from 'node:timers/promises'
import tls from 'node:tls'
import { promisify } from 'node:util'
import { supplySystems } from '../../runtime/host-system.ts'
import { isLocalHost, portsOf, type Endpoint } from './ports.ts'
import { currentProcess, forgetProcesses, type VirtualProcess } from './process.ts'
import { LOOPBACK, systemError } from './socket.ts'
import { promised, ticks, VirtualImmediate, VirtualTimeout, virtualTimerOf, type SleepOptions } from './timers.ts'

type Callback = (...given: unknown[]) => unknown

const SECOND_NS = 1_000_000_000n

export interface Call {
  readonly owner: VirtualProcess
  readonly self: unknown
  /** Calls the original, with the same arguments by default. */
  readonly real: (given?: unknown[]) => unknown
}

export class Replacements {
  readonly #undo: (() => void)[] = []
  readonly #set: { readonly holder: object; readonly name: string; readonly value: unknown }[] = []
  #isRestored = false

  set<Value>(holder: object, name: string, replace: (original: Value) => Value): void {
    const before = Object.getOwnPropertyDescriptor(holder, name)
    const value = replace(Reflect.get(holder, name) as Value)
    Object.defineProperty(holder, name, {
      value,
      configurable: true,
      writable: true,
      enumerable: before?.enumerable === true,
    })
    this.#set.push({ holder, name, value })
    this.#undo.push(() => (before ? Object.defineProperty(holder, name, before) : Reflect.deleteProperty(holder, name)))
  }

  route(holder: object, name: string, virtual: (call: Call, ...given: never[]) => unknown): void {
    // Fake timers can put a replacement back after its world has ended. It must not serve the next one.
    const isRestored = (): boolean => this.#isRestored
    this.set<Callback>(holder, name, (original) => {
      return function (this: unknown, ...given: unknown[]): unknown {
        const owner = isRestored() ? undefined : currentProcess()
        if (owner === undefined) return original.apply(this, given)
        const real = (others = given): unknown => original.apply(this, others)
        return virtual({ owner, self: this, real }, ...(given as never[]))
      }
    })
  }

  routeGetter(holder: object, name: string, virtual: (call: Call) => unknown): void {
    const before = Object.getOwnPropertyDescriptor(holder, name)
    const original = Object.create(Object.getPrototypeOf(holder) as object, {
      ...(before && { [name]: before }),
    }) as object
    function get(this: unknown): unknown {
      const [owner, real] = [currentProcess(), (): unknown => Reflect.get(original, name, this)]
      return owner === undefined ? real() : virtual({ owner, self: this, real })
    }
    Object.defineProperty(holder, name, { get, configurable: true })
    this.#undo.push(() => (before ? Object.defineProperty(holder, name, before) : Reflect.deleteProperty(holder, name)))
  }

  /** Anything that other code has replaced meanwhile, such as fake timers, is left for that code to undo. */
  restore(): void {
    this.#isRestored = true
    const foreign = this.#set.flatMap(({ holder, name, value }) => {
      const present: unknown = Reflect.get(holder, name)
      return present === value ? [] : [{ holder, name, present }]
    })
    for (const undo of this.#undo.toReversed()) undo()
    syncBuiltinESMExports()
    for (const { holder, name, present } of foreign) Reflect.set(holder, name, present)
  }
}

/** Returns a function that puts the originals back. */
export function replaceGlobals(): () => void {
  const replacements = new Replacements()
  replaceClocks(replacements)
  replaceFormats(replacements)
  replaceTimers(replacements)
  replaceSleeps(replacements)
  replaceRandomness(replacements)
  replaceSockets(replacements)
  replaceResolver(replacements)
  awaitFiles(replacements)
  syncBuiltinESMExports()
  supplySystems(currentProcess)
  return () => {
    supplySystems(undefined)
    replacements.restore()
    forgetProcesses()
  }
}

function replaceClocks(replacements: Replacements): void {
  replacements.route(performance, 'now', ({ owner }) => owner.hardware.clock.read().monoMs)
  replacements.route(Date, 'now', ({ owner }) => Math.floor(owner.hardware.clock.read().wallMs))
  replacements.set<DateConstructor>(globalThis, 'Date', (original) => {
    const construct = (_: unknown, given: unknown[], as: Function): object => {
      return Reflect.construct(original, given.length > 0 ? given : [Date.now()], as) as object
    }
    return new Proxy<DateConstructor>(original, { construct, apply: () => String(new Date()) })
  })
  replacements.set(Date.prototype, 'constructor', () => Date)
  const nanoseconds = ({ owner }: Call): bigint => BigInt(Math.round(owner.hardware.clock.read().monoMs * 1e6))
  const { hrtime } = process
  replacements.route(hrtime, 'bigint', nanoseconds)
  replacements.route(process, 'hrtime', (call, [seconds, rest]: [number, number] = [0, 0]) => {
    const passed = nanoseconds(call) - BigInt(seconds) * SECOND_NS - BigInt(rest)
    return [Number(passed / SECOND_NS), Number(passed % SECOND_NS)]
  })
  Object.assign(process.hrtime, hrtime)
  replacements.route(process, 'uptime', () => performance.now() / 1_000)
  replacements.routeGetter(performance, 'timeOrigin', ({ owner }) => {
    const { wallMs, monoMs } = owner.hardware.clock.read()
    return Math.round(wallMs - monoMs)
  })
}

/** Without a date they format the present. */
function replaceFormats(replacements: Replacements): void {
  const { prototype } = Intl.DateTimeFormat
  replacements.route(prototype, 'formatToParts', ({ real }, date: unknown = Date.now()) => real([date]))
  replacements.routeGetter(prototype, 'format', ({ real }) => {
    const format = real() as Callback
    return (date: unknown = Date.now()) => format(date)
  })
}

function replaceTimers(replacements: Replacements): void {
  for (const holder of [globalThis, timers]) {
    for (const [name, repeats] of [
      ['setTimeout', false],
      ['setInterval', true],
    ] as const) {
      replacements.route(holder, name, ({ owner }, callback: Callback, delayMs: unknown, ...given: unknown[]) => {
        return new VirtualTimeout(owner, () => callback(...given), { delayMs, repeats })
      })
    }
    replacements.route(holder, 'setImmediate', ({ owner }, callback: Callback, ...given: unknown[]) => {
      return new VirtualImmediate(owner, () => callback(...given))
    })
    for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate']) {
      replacements.set<Callback>(holder, name, (clear) => (timer) => {
        const virtual = virtualTimerOf(timer)
        return virtual === undefined ? clear(timer) : virtual.close()
      })
    }
    for (const name of ['setTimeout', 'setImmediate'] as const)
      Object.defineProperty(holder[name], promisify.custom, { get: () => promisedTimers[name] })
  }
}

function replaceSleeps(replacements: Replacements): void {
  replacements.route(
    promisedTimers,
    'setInterval',
    ({ owner }, delayMs: unknown, value: unknown, options?: SleepOptions) => {
      return ticks((tick) => new VirtualTimeout(owner, tick, { delayMs, repeats: true }), value, options)
    },
  )
  replacements.route(promisedTimers.scheduler, 'wait', (_, delayMs: number, options?: SleepOptions) => {
    return promisedTimers.setTimeout(delayMs, undefined, options)
  })
  replacements.route(promisedTimers.scheduler, 'yield', () => promisedTimers.setImmediate())
  replacements.route(
    promisedTimers,
    'setTimeout',
    ({ owner }, delayMs: unknown, value: unknown, options?: SleepOptions) => {
      return promised((done) => new VirtualTimeout(owner, done, { delayMs, repeats: false }), value, options)
    },
  )
  replacements.route(promisedTimers, 'setImmediate', ({ owner }, value: unknown, options?: SleepOptions) => {
    return promised((done) => new VirtualImmediate(owner, done), value, options)
  })
  replacements.route(AbortSignal, 'timeout', (_, delayMs: number) => {
    const controller = new AbortController()
    setTimeout(
      () => controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
      delayMs,
    )
    return controller.signal
  })
}

function replaceRandomness(replacements: Replacements): void {
  const fill = ({ hardware }: VirtualProcess, bytes: Uint8Array): Uint8Array => {
    for (let at = 0; at < bytes.length; at++) bytes[at] = hardware.random.uint32()
    return bytes
  }
  replacements.route(Math, 'random', ({ owner }) => owner.hardware.random.fraction())
  replacements.route(
    crypto,
    'randomBytes',
    calledBack(({ owner }, size: number) => fill(owner, Buffer.alloc(size))),
  )
  const fillView = ({ owner }: Call, view: ArrayBufferView | ArrayBuffer, offset = 0, size?: number): unknown => {
    const bytes = ArrayBuffer.isView(view)
      ? new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
      : new Uint8Array(view)
    const { BYTES_PER_ELEMENT: unit = 1 } = view as Partial<Uint8Array>
    fill(owner, bytes.subarray(unit * offset, size === undefined ? undefined : unit * (offset + size)))
    return view
  }
  replacements.route(crypto, 'randomFillSync', fillView)
  replacements.route(crypto, 'randomFill', calledBack(fillView))
  replacements.route(crypto.webcrypto, 'getRandomValues', (call, view: ArrayBufferView) => fillView(call, view))
  const integer = ({ owner }: Call, first: number, second?: number): number => {
    const [min, max] = second === undefined ? [0, first] : [first, second]
    return min + owner.hardware.random.below(max - min)
  }
  replacements.route(crypto, 'randomInt', calledBack(integer))
  for (const holder of [crypto, crypto.webcrypto]) {
    replacements.route(holder, 'randomUUID', ({ owner }) => {
      const digits = Buffer.from(fill(owner, new Uint8Array(15))).toString('hex')
      return digits.replace(/^(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-')
    })
  }
}

/** If the last argument is a callback, that gets the result. */
function calledBack(draw: (call: Call, ...given: never[]) => unknown): typeof draw {
  return (call, ...given) => {
    const done = callbackIn(given)
    if (done === undefined) return draw(call, ...given)
    const result = draw(call, ...given.slice(0, -1))
    return void new VirtualImmediate(call.owner, () => done(null, result))
  }
}

/**
 * Parses the arguments of `listen` and `connect`. `undefined` for a socket with a path, which serves as a lock and
 * stays real.
 */
function endpointIn([first, second]: readonly unknown[]): Endpoint | undefined {
  if (typeof first === 'object' && first !== null)
    return 'port' in first && first.port !== undefined ? (first as Endpoint) : undefined
  if (first === undefined || typeof first === 'function') return {}
  return Number.isNaN(Number(first))
    ? undefined
    : { port: Number(first), host: typeof second === 'string' ? second : undefined }
}

function callbackIn(given: readonly unknown[]): Callback | undefined {
  const last = given.at(-1)
  return typeof last === 'function' ? (last as Callback) : undefined
}

function replaceSockets(replacements: Replacements): void {
  replacements.route(net.Server.prototype, 'listen', ({ owner, self, real }, ...given: unknown[]) => {
    const [server, endpoint, listener] = [self as net.Server, endpointIn(given), callbackIn(given)]
    if (endpoint === undefined) return real()
    portsOf(owner).listen(owner, listener === undefined ? server : server.once('listening', listener), endpoint)
    return server
  })
  replacements.route(net.Server.prototype, 'close', ({ owner, self, real }, done?: Callback) => {
    return portsOf(owner).close(self as net.Server, done) ? self : real()
  })
  const connect = ({ owner, real }: Call, ...given: unknown[]): unknown => {
    const [endpoint, listener] = [endpointIn(given), callbackIn(given)]
    if (endpoint === undefined) return real()
    const socket = portsOf(owner).connect(owner, endpoint)
    return listener === undefined ? socket : socket.once('connect', listener)
  }
  replacements.route(net, 'connect', connect)
  replacements.route(net, 'createConnection', connect)
  replacements.route(http.Agent.prototype, 'createConnection', connect)
  replacements.route(tls, 'connect', ({ owner, real }, ...given: unknown[]) => {
    const endpoint = endpointIn(given)
    const options = given.find((one) => typeof one === 'object') ?? {}
    if (endpoint === undefined || 'socket' in options) return real()
    return real([{ ...endpoint, ...options, socket: portsOf(owner).connect(owner, endpoint) }, callbackIn(given)])
  })
}

function replaceResolver(replacements: Replacements): void {
  replacements.route(dns, 'lookup', async ({ owner }, host: string, options?: { readonly all?: boolean }) => {
    const own = host === 'localhost' ? LOOPBACK : host
    const addresses = isLocalHost(host) ? [own] : portsOf(owner).resolve(host, owner.hardware.name)
    if (addresses.length === 0) throw systemError('getaddrinfo', 'ENOTFOUND', host)
    const found = addresses.map((address) => ({ address, family: net.isIP(address) }))
    return options?.all === true ? found : found[0]
  })
  replacements.route(dns, 'resolveSrv', (_, name: string) => Promise.reject(systemError('querySrv', 'ENOTFOUND', name)))
}

/** Node.js 26 does not list these among its active requests, by which the scheduler knows that time has to stand still. */
function awaitFiles(replacements: Replacements): void {
  for (const name of ['readFile', 'writeFile', 'appendFile', 'cp']) {
    replacements.route(fs.promises, name, ({ owner, real }, ...given: unknown[]) => {
      const ended = Promise.resolve(real())
      return given.some(mayNeedTime) ? ended : ended.finally(owner.hardware.scheduler.hold())
    })
    replacements.route(fs, name, ({ owner, real }, ...given: unknown[]) => {
      const done = callbackIn(given)
      if (done === undefined || given.some(mayNeedTime)) return real()
      // It may throw, or call back at once.
      let end = (): void => {}
      const ended = new Promise<void>((resolve) => (end = resolve))
      real([...given.slice(0, -1), (...results: unknown[]) => (end(), done(...results))])
      return void ended.then(owner.hardware.scheduler.hold())
    })
  }
}

/** A stream of data, or the filter of a copy, can wait for a timer. */
function mayNeedTime(given: unknown): boolean {
  if (typeof given !== 'object' || given === null || ArrayBuffer.isView(given)) return false
  return Symbol.asyncIterator in given || Symbol.iterator in given || 'filter' in given
}
