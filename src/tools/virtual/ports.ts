/**
 * The TCP ports of a virtual world: servers that listen, and the handshakes that connect to them.
 *
 * All machines share one range of ports on the loopback address. A program therefore runs with the addresses that it has
 * on a laptop, while the network knows the machines at the two ends of each connection. A machine can also be given an address
 * of its own, as a pod has, or be a named host with ports of its own.
 */
import type { AddressInfo, Server } from 'node:net'
import { Pipe, type VirtualNetwork } from './network.ts'
import type { VirtualProcess } from './process.ts'
import type { Scheduler } from './scheduler.ts'
import { LOOPBACK, systemError, VirtualSocket } from './socket.ts'

const LOCAL_HOST = /^(127\.\d+\.\d+\.\d+|localhost|::1?|0\.0\.0\.0)$/
const FIRST_EPHEMERAL = 40_000
const LAST_EPHEMERAL = 60_000

export interface Endpoint {
  readonly host?: string | null | undefined
  readonly port?: number | string | undefined
  readonly allowHalfOpen?: boolean | undefined
}

interface Listening {
  readonly server: Server
  readonly owner: VirtualProcess
  readonly address: AddressInfo
  readonly connections: Set<VirtualSocket>
  readonly release: () => void
}

export function isLocalHost(host: string): boolean {
  return LOCAL_HOST.test(host)
}

/**
 * An HTTP server looks for slow requests with a real timer, which only its `close` ends. For a process that is killed, or still
 * runs when its world ends, that would keep the whole world in memory.
 */
function stopRealChecks(server: Server): void {
  const timer = Object.getOwnPropertySymbols(server).find(
    ({ description }) => description === 'http.server.connectionsCheckingInterval',
  )
  if (timer !== undefined) clearInterval(Reflect.get(server, timer) as NodeJS.Timeout)
}

const PORTS = new WeakMap<Scheduler, Ports>()

/** The ports of the world that a process belongs to. */
export function portsOf({ hardware }: VirtualProcess): Ports {
  return PORTS.get(hardware.scheduler) as Ports
}

export class Ports {
  /** Called for each attempt to connect to an address at which nothing in this world has ever listened. */
  onUnknown: ((address: string) => void) | undefined
  /** @internal The addresses of a name, as a machine resolves it. None by default. */
  resolve: (name: string, machine: string) => readonly string[] = () => []
  /** @internal Machines whose connections to others are refused, as before a sidecar has started. */
  readonly refused: Set<string> = new Set()
  /** Machines with ports of their own, whose name is their host name. */
  readonly hosts: Set<string> = new Set()
  readonly #network: VirtualNetwork
  /** By `#keyOf`. */
  readonly #byPort = new Map<string, Listening>()
  /** The machine that had a port last: a refusal travels from there, and meets the cuts on its way. */
  readonly #machines = new Map<string, string>()
  /** By address: the machine that has it for itself; `undefined` once it is given up. */
  readonly #owners = new Map<string, string | undefined>()
  #nextEphemeral = FIRST_EPHEMERAL

  constructor(network: VirtualNetwork, scheduler: Scheduler) {
    PORTS.set(scheduler, this)
    this.#network = network
  }

  /** @internal Gives a machine a loopback address with ports of its own. Without a machine, nothing answers there any more. */
  assign(address: string, machine: { readonly name: string } | undefined): void {
    this.#owners.set(address, machine?.name)
  }

  #keyOf(host: string, port: number): string {
    return this.#owners.has(host) || this.hosts.has(host) ? `${host}:${port}` : `${port}`
  }

  /** The loopback address leads to the caller's own host if that has used the port, and else to the first that uses it. */
  #destination(host: string, port: number, from: string): string {
    if (this.hosts.size === 0 || !isLocalHost(host)) return this.#keyOf(host, port)
    const own = this.#keyOf(from, port)
    const keys = [host, ...this.hosts].map((name) => this.#keyOf(name, port))
    if (this.#machines.has(own)) return own
    return keys.find((key) => this.#byPort.has(key)) ?? keys.find((key) => this.#machines.has(key)) ?? own
  }

  /** Whether this is a named host, or an address at which something in this world has listened. */
  knows({ hardware }: VirtualProcess, host: string, port: number): boolean {
    return (
      this.hosts.has(host) || (isLocalHost(host) && this.#machines.has(this.#destination(host, port, hardware.name)))
    )
  }

  listen(owner: VirtualProcess, server: Server, { host, port: asked }: Endpoint): void {
    const port = Number(asked ?? 0) || this.#ephemeral()
    const at = host === 'localhost' ? LOOPBACK : (host ?? '0.0.0.0')
    const key = this.#keyOf(this.hosts.has(owner.hardware.name) ? owner.hardware.name : at, port)
    const isOwn = this.#owners.has(at) ? this.#owners.get(at) === owner.hardware.name : isLocalHost(at)
    const code = isOwn ? this.#byPort.has(key) && 'EADDRINUSE' : 'EADDRNOTAVAIL'
    if (owner.isDead) return
    if (code !== false)
      return process.nextTick(() => server.emit('error', systemError('listen', code, `${at}:${port}`)))
    const release = (): void => void this.#byPort.delete(key)
    const address = { address: at, family: at.includes(':') ? 'IPv6' : 'IPv4', port }
    const listening = { server, owner, address, connections: new Set<VirtualSocket>(), release }
    this.#byPort.set(key, listening)
    this.#machines.set(key, owner.hardware.name)
    owner.releases.add(release)
    Object.defineProperties(server, {
      listening: { configurable: true, value: true },
      address: { configurable: true, value: () => address },
    })
    process.nextTick(() => {
      server.emit('listening')
      stopRealChecks(server)
    })
  }

  /** Returns false if the server does not listen here. As in Node.js, it has closed when its last connection has. */
  close(server: Server, done: (() => void) | undefined): boolean {
    const listening = [...this.#byPort.values()].find((one) => one.server === server)
    if (listening === undefined) return false
    const { owner, connections, release } = listening
    release()
    owner.releases.delete(release)
    for (const name of ['listening', 'address']) Reflect.deleteProperty(server, name)
    if (done !== undefined) server.once('close', done)
    const closeIfIdle = (): void => {
      if (connections.size === 0) process.nextTick(() => server.emit('close'))
    }
    for (const socket of connections) socket.once('close', closeIfIdle)
    closeIfIdle()
    return true
  }

  connect(owner: VirtualProcess, { host, port: asked, allowHalfOpen = false }: Endpoint): VirtualSocket {
    const network = this.#network
    const socket = new VirtualSocket({ owner, network, localPort: this.#ephemeral(), allowHalfOpen })
    const port = Number(asked)
    const from = owner.hardware.name
    const name = host ?? LOOPBACK
    const key = this.#destination(name, port, from)
    const to = this.#owners.get(name) ?? this.#machines.get(key) ?? from
    const [there, back] = [new Pipe({ from, to }), new Pipe({ from: to, to: from })]
    const answer = (work: () => void): void => network.send(back, undefined, () => owner.dispatch('io', work))
    if (owner.isDead || (this.#owners.has(name) && this.#owners.get(name) === undefined)) return socket
    if (!this.knows(owner, name, port)) this.onUnknown?.(`${name}:${port}`)
    network.send(there, undefined, () => {
      const listening = this.#byPort.get(key)
      if (!isLocalHost(name) && !this.hosts.has(name))
        return answer(() => socket.destroy(systemError('getaddrinfo', 'ENOTFOUND', name)))
      if (listening?.owner.hardware.name !== to || (from !== to && this.refused.has(from))) {
        return answer(() => socket.destroy(systemError('connect', 'ECONNREFUSED', `${LOOPBACK}:${port}`)))
      }
      answer(() => {
        if (socket.destroyed) return
        socket.established()
        socket.emit('connect')
        socket.emit('ready')
      })
      const accepted = this.#accept(listening)
      accepted.join(socket, back)
      socket.join(accepted, there)
      listening.owner.dispatch('io', () => {
        if (listening.server.listening) listening.server.emit('connection', accepted)
        else accepted.resetAndDestroy()
      })
    })
    return socket
  }

  #accept({ server, owner, address, connections }: Listening): VirtualSocket {
    const { allowHalfOpen = false } = server as Endpoint
    const socket = new VirtualSocket({ owner, network: this.#network, localPort: address.port, allowHalfOpen })
    connections.add(socket)
    socket.once('close', () => connections.delete(socket))
    socket.established()
    return Object.assign(socket, { server })
  }

  #ephemeral(): number {
    do {
      if (++this.#nextEphemeral > LAST_EPHEMERAL) this.#nextEphemeral = FIRST_EPHEMERAL
    } while (this.#byPort.has(`${this.#nextEphemeral}`))
    return this.#nextEphemeral
  }
}
