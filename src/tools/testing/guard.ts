/** Keeps nondeterminism out of a simulated test: real connections, and the fake timers of a test runner. */
import { createHook } from 'node:async_hooks'
import dgram from 'node:dgram'
import http from 'node:http'
import net from 'node:net'
import { invalid, type QuorateError } from '../../core/base/errors.ts'
import { isFake } from '../../runtime/system/timers.ts'
import { Replacements } from '../virtual/globals.ts'
import { portsOf } from '../virtual/ports.ts'
import { currentProcess } from '../virtual/process.ts'
import { simulatedFetch } from './fetch.ts'
import { takeOverSleep } from './stored-sleeps.ts'
import { takeOverJob } from './thread-pool.ts'

/** What no seed decides, by the type of its async resource. */
const UNSEEDED: Readonly<Record<string, string>> = {
  Timeout: 'a real timer, whose function a module has saved while it was loaded',
  RANDOMBYTESREQUEST: 'real random bytes, whose function a module has saved while it was loaded',
  KEYGENREQUEST: 'a generated key',
  KEYPAIRGENREQUEST: 'a generated key',
  bcrypt: 'the addon bcrypt, whose jobs end in any order',
  argon2: 'the addon argon2, whose jobs end in any order',
  PROCESSWRAP: 'a child process',
  WORKER: 'a worker thread',
}
/** These use real timers and random bytes, without an effect on a run. */
const HARMLESS = /node:_http_server|node:internal\/http|[\\/]ws[\\/]lib[\\/]/

function fakeTimers(): QuorateError {
  return invalid(
    'explore cannot run under the fake timers of a test runner, since it has a clock of its own: switch them off for this test ' +
      '(vi.useRealTimers(), jest.useRealTimers(), mock.timers.reset()), and use clock.advance',
  )
}

export function realConnection(what: string): QuorateError {
  return invalid(
    `a simulated test ${what}, which is outside the simulation: give the service a fake for it, or start the server ` +
      'inside the test',
  )
}

export function refuseFakeTimers(): void {
  if ([setTimeout, setInterval, setImmediate].some(isFake) || isFake(Date) || Date.name !== 'Date') throw fakeTimers()
}

/** Created after the virtual world has replaced the globals, and closed before it restores them. */
export class Guard {
  /** Ends the current run. */
  onRefused: (error: QuorateError) => void = () => {}
  /** What the runs have used although no seed decides it. Noted only while `isNoting`, since that takes time. */
  readonly unseeded: Set<string> = new Set()
  isNoting = false
  readonly #replacements = new Replacements()
  readonly #globals = { setTimeout, setInterval, setImmediate, Date }
  readonly #agent = http.globalAgent
  readonly #hook = createHook({
    init: (id, type, _trigger, resource) =>
      void (type === 'PROMISE' || type === 'TickObject' || this.#made({ id, type, resource })),
  }).enable()

  constructor() {
    const refuse = (what: string): never => {
      const error = realConnection(what)
      this.onRefused(error)
      throw error
    }
    this.#replacements.route(net.Socket.prototype, 'connect', () => refuse('connects a real socket'))
    this.#replacements.route(dgram.Socket.prototype, 'bind', () => refuse('opens a UDP socket'))
    // A test's fake is left alone.
    if (!/undici/i.test(String(globalThis.fetch))) return
    this.#replacements.route(globalThis, 'fetch', async ({ owner }, ...given: Parameters<typeof fetch>) =>
      simulatedFetch(new Request(...given), ({ protocol, hostname, port, href }) => {
        const host = hostname.replaceAll(/[[\]]/g, '')
        if (protocol !== 'http:' || !portsOf(owner).knows(owner, host, Number(port || 80))) refuse(`fetches ${href}`)
      }),
    )
  }

  #made(made: { id: number; type: string; resource: object }): void {
    const { type, resource } = made
    const owner = currentProcess()
    if (owner === undefined || (type === 'Timeout' && takeOverSleep(owner, resource as NodeJS.Timeout))) return
    takeOverJob(owner, made)
    const what = this.isNoting ? UNSEEDED[type.replace(/:.*/, '')] : undefined
    if (what !== undefined && !HARMLESS.test(new Error().stack ?? '')) this.unseeded.add(what)
  }

  /** Connections are not kept alive, or another run or process would reuse them. */
  beginRun(): void {
    http.globalAgent = new http.Agent()
  }

  /** Refuses fake timers that the test has switched on. */
  check(): void {
    const known = this.#globals
    const isSame =
      setTimeout === known.setTimeout &&
      setInterval === known.setInterval &&
      setImmediate === known.setImmediate &&
      Date === known.Date
    if (!isSame) this.onRefused(fakeTimers())
  }

  close(): void {
    http.globalAgent = this.#agent
    this.#hook.disable()
    this.#replacements.restore()
  }
}
