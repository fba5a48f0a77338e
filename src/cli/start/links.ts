/**
 * The network between replica processes. They dial each other through proxies in this process, which can cut, slow and heal each
 * direction.
 *
 * Clients dial the replicas directly, so faults affect only links between replicas.
 */
import { invalid } from '../../core/base/errors.ts'
import { HOST } from './cluster-plan.ts'
import { dialerIn } from '../../runtime/transport/user-agent.ts'
import { OPEN, Way, type Condition } from './link-way.ts'
import { TcpProxy } from './tcp-proxy.ts'

export interface LinkStatus extends Condition {
  readonly from: string
  readonly to: string
  readonly heldBytes: number
  readonly passedBytes: number
}

export class Links {
  #period = { sides: '', number: 0 }
  #ends: LinkEnd[] = []
  readonly #ways = new Map<string, Way>()
  readonly #proxies = new Map<string, TcpProxy>()

  constructor(replicas: readonly LinkEnd[]) {
    for (const replica of replicas) this.#join(replica)
  }

  async listen(): Promise<void> {
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.listen()))
  }

  /** Adds a replica, which all others dial at the same address. */
  async add(replica: LinkEnd): Promise<void> {
    if (!this.#proxies.has(replica.id)) this.#join(replica)
    await this.listen()
  }

  /** Removes the links of a replica. */
  remove(id: string): void {
    const isOf = (name: string): boolean => name.split(' ').includes(id)
    for (const name of this.#ways.keys()) if (isOf(name)) this.#ways.delete(name)
    for (const [name, proxy] of this.#proxies) {
      if (!isOf(name)) continue
      proxy.close()
      this.#proxies.delete(name)
    }
    this.#ends = this.#ends.filter((end) => end.id !== id)
  }

  /** The machine of a replica is lost. What it has sent into a cut or slow link never arrives. */
  lose(id: string): void {
    for (const way of this.#ways.values()) if (way.from === id) way.loseSender()
  }

  #join(added: LinkEnd): void {
    const { id, port } = added
    for (const other of this.#ends) {
      const there = new Way({ from: id, to: other.id })
      const back = new Way({ from: other.id, to: id })
      this.#ways.set(nameOf(id, other.id), there)
      this.#ways.set(nameOf(other.id, id), back)
      this.#proxies.set(nameOf(id, other.id), proxyTo(other.port, { there, back }))
      this.#proxies.set(nameOf(other.id, id), proxyTo(port, { there: back, back: there }))
    }
    this.#ends.push(added)
    this.#proxies.set(
      id,
      proxyTo(port, (from) => this.#waysOf(from, id)),
    )
  }

  /** The two directions of a connection. Clients get their own, which are never cut. */
  #waysOf(from: string | undefined, to: string): Ways {
    const isReplica = from !== to && this.#ends.some(({ id }) => id === from)
    if (from === undefined || !isReplica) {
      return { there: new Way({ from: '', to }), back: new Way({ from: to, to: '' }) }
    }
    return { there: this.#way(from, to), back: this.#way(to, from) }
  }

  /** The address at which one replica dials another. */
  urlFor(from: string, to: string): string {
    return `ws://${HOST}:${this.#proxies.get(nameOf(from, to))?.port}`
  }

  /** The address at which all others dial an added replica. */
  urlOf(id: string): string {
    return `ws://${HOST}:${this.#proxies.get(id)?.port}`
  }

  get status(): readonly LinkStatus[] {
    return [...this.#ways.values()].map(({ from, to, condition, heldBytes, passedBytes }) => {
      return { from, to, ...condition, heldBytes, passedBytes }
    })
  }

  /**
   * The replicas, divided where no open link connects them, directly or through others. One side if the network is whole. A
   * link counts as open only if both directions are, since a request needs its response.
   */
  get sides(): readonly (readonly string[])[] {
    const ids = this.#ends.map(({ id }) => id)
    const isOpen = (a: string, b: string): boolean =>
      [this.#way(a, b), this.#way(b, a)].every(({ condition }) => !condition.isCut)
    const sides: string[][] = []
    for (const id of ids) {
      const joined = sides.filter((side) => side.some((other) => isOpen(id, other)))
      const others = sides.filter((side) => !joined.includes(side))
      sides.splice(0, sides.length, ...others, [...joined.flat(), id].toSorted())
    }
    return sides.toSorted(([a = ''], [b = '']) => a.localeCompare(b))
  }

  /** Sets one direction. Throws `QUORATE_INVALID_OPTION` for an unknown link. */
  set(from: string, to: string, condition: Condition): void {
    this.#way(from, to).condition = condition
    this.#noteSides()
  }

  /** Cuts all links between different sides. Unlisted replicas form one more side. */
  partition(sides: readonly (readonly string[])[]): void {
    const sideOf = (id: string): number => sides.findIndex((side) => side.includes(id))
    for (const way of this.#ways.values()) {
      const isCut = sideOf(way.from) !== sideOf(way.to)
      way.condition = { ...way.condition, isCut }
    }
    this.#noteSides()
  }

  heal(): void {
    for (const way of this.#ways.values()) way.condition = OPEN
    this.#noteSides()
  }

  /** Rises whenever the sides change, so that two cuts of the same shape differ. */
  get period(): number {
    this.#noteSides()
    return this.#period.number
  }

  #noteSides(): void {
    const sides = JSON.stringify(this.sides)
    if (sides !== this.#period.sides) this.#period = { sides, number: this.#period.number + 1 }
  }

  close(): void {
    for (const proxy of this.#proxies.values()) proxy.close()
  }

  #way(from: string, to: string): Way {
    const way = this.#ways.get(nameOf(from, to))
    if (way === undefined) throw invalid(`there is no link from ${JSON.stringify(from)} to ${JSON.stringify(to)}`)
    return way
  }
}

/** A replica, and the port on which it listens. */
export interface LinkEnd {
  readonly id: string
  readonly port: number
}

interface Ways {
  readonly there: Way
  readonly back: Way
}

/** @param ways the directions of all connections, or a function of the id that the dialing process announces */
function proxyTo(port: number, ways: Ways | ((from: string | undefined) => Ways)): TcpProxy {
  return new TcpProxy((inner, dial) => {
    const carry = ({ there, back }: Ways): void => {
      const outer = dial(port)
      there.carry(inner, outer)
      back.carry(outer, inner)
    }
    if (typeof ways === 'object') return carry(ways)
    inner.once('data', (head: Buffer) => {
      inner.pause()
      inner.unshift(head)
      carry(ways(dialerIn(head.toString('latin1'))))
      inner.resume()
    })
  })
}

function nameOf(from: string, to: string): string {
  return `${from} ${to}`
}
