/**
 * Connections between real processes that can be cut: each replica dials each other one through a proxy of its own.
 *
 * What is cut is silent, as in a partition: sockets stay open and nothing passes, in one direction or in both. Healing
 * closes them, as it ends for connections whose bytes were lost, and new ones pass again.
 */
import { TcpProxy } from '../../../src/cli/start/tcp-proxy.ts'
import { splice, type Direction } from '../../support/relay.ts'

/** The directions in which nothing passes. */
type Cut = Readonly<Record<Direction, boolean>>

const WHOLE: Cut = { there: false, back: false }

/** Connections to one process. */
interface Course {
  readonly port: number
  cut: Cut
}

class Proxy extends TcpProxy {
  #course: Course
  /** Whether connections to an earlier process can be open. */
  #hasTurned = false

  constructor(port: number) {
    super((inner, dial) => {
      const course = this.#course
      splice({ inner, outer: dial(course.port) }, (bytes, direction) => (course.cut[direction] ? undefined : bytes))
    })
    this.#course = { port, cut: WHOLE }
  }

  cut(cut: Cut): void {
    const { cut: before } = this.#course
    this.#course.cut = cut
    const isHealed = (before.back && !cut.back) || (before.there && !cut.there)
    if (isHealed || this.#hasTurned) this.disconnect()
    this.#hasTurned = false
  }

  /** New connections lead there and are whole. Open ones stay as they are, cut or not, until the next change. */
  turnTo(port: number): void {
    this.#course = { port, cut: WHOLE }
    this.#hasTurned = true
  }
}

/** The proxies of everybody who dials: replicas, and clients under names of their own. */
export class Proxies {
  readonly #ports: Record<string, number>
  readonly #proxies = new Map<string, Map<string, Proxy>>()

  /** @param ports where the replicas really listen. */
  constructor(ports: Readonly<Record<string, number>>) {
    this.#ports = { ...ports }
  }

  /** The ports that this process dials, for each replica; its own is the real one. */
  async portsFor(name: string): Promise<Record<string, number>> {
    const own = new Map<string, Proxy>()
    this.#proxies.set(name, own)
    const ports: Record<string, number> = {}
    for (const [id, port] of Object.entries(this.#ports)) {
      if (id === name) {
        ports[id] = port
        continue
      }
      const proxy = new Proxy(port)
      own.set(id, proxy)
      ports[id] = await proxy.listen()
    }
    return ports
  }

  /**
   * Another process is this replica now and listens there. The links of the earlier one stay as they are until the next
   * change. Gives the ports that the new one dials.
   */
  async succeed(id: string, port: number): Promise<Record<string, number>> {
    this.#ports[id] = port
    this.forget(`former ${id}`)
    this.#proxies.set(`former ${id}`, this.#proxies.get(id) ?? new Map<string, Proxy>())
    for (const own of this.#proxies.values()) own.get(id)?.turnTo(port)
    return this.portsFor(id)
  }

  /** This one is gone for good. */
  forget(name: string): void {
    for (const proxy of this.#proxies.get(name)?.values() ?? []) proxy.close()
    this.#proxies.delete(name)
  }

  /** From now on just these messages do not arrive, by who sent them and to whom. */
  cut(isCut: (from: string, to: string) => boolean): void {
    for (const [dialer, own] of this.#proxies) {
      for (const [to, proxy] of own) proxy.cut({ there: isCut(dialer, to), back: isCut(to, dialer) })
    }
  }

  /** Nothing passes between members of different sides any more. */
  partition(...sides: readonly (readonly string[])[]): void {
    const sideOf = (id: string): number => sides.findIndex((side) => side.includes(id))
    this.cut((from, to) => sideOf(from) !== sideOf(to))
  }

  heal(): void {
    this.cut(() => false)
  }

  close(): void {
    for (const name of this.#proxies.keys()) this.forget(name)
  }
}
