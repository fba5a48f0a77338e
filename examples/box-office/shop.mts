/** The box office, as each process runs it. Every kind of data has the consistency that it needs. */
import { EventEmitter } from 'node:events'
import type { CounterKeyspace, ReplicatedMap, SetKeyspace, Store } from 'quorate'

export type Mode = 'ap' | 'cp'

export const SEATS = ['1A', '1B', '1C', '2A', '2B', '2C']
/** One replica is enough, so both sides of a partition go on. */
const ANYWHERE = { r: 1, w: 1 }

interface Sale {
  readonly customer: string
  /** By the clock of the process that made the sale. */
  readonly atMs: number
}

/** Keeps every sale of a seat, in the same order everywhere. The earliest buyer gets the seat. */
function union(siblings: Sale[][]): Sale[] {
  const sales = siblings.flat().toSorted((a, b) => a.atMs - b.atMs || (a.customer < b.customer ? -1 : 1))
  return sales.filter(({ customer }, at) => sales.findIndex((sale) => sale.customer === customer) === at)
}

export class Shop extends EventEmitter<{ change: [] }> {
  readonly #seats: Record<Mode, ReplicatedMap<Sale[]>>
  readonly #carts: SetKeyspace<string>
  readonly #refunds: SetKeyspace<string>
  readonly #visits: CounterKeyspace
  readonly #prices: ReplicatedMap<number>
  /** The owner of each seat, as far as this process has heard. Only for display. */
  readonly #owners = { ap: new Map<string, string | undefined>(), cp: new Map<string, string | undefined>() }

  constructor(store: Store) {
    super()
    this.#seats = {
      ap: store.map<Sale[]>('seats-ap', { r: 1, w: 1, resolve: union }),
      cp: store.map<Sale[]>('seats-cp', { mode: 'cp' }),
    }
    this.#carts = store.map<string>('carts', { type: 'set', ...ANYWHERE })
    this.#refunds = store.map<string>('refunds', { type: 'set', ...ANYWHERE })
    this.#visits = store.map('visits', { type: 'counter', ...ANYWHERE })
    this.#prices = store.map<number>('prices', { maxStaleMs: 300_000 })
  }

  /** The first call of a map needs a majority, so each gets one before customers come. */
  async prepare(): Promise<void> {
    await this.#prices.update('seat', (euros = 40) => euros)
    await Promise.all([this.view('nobody', 'ap'), this.#seats.ap.has('1A')])
    // A watcher waits where a read would be refused, as it is while the members of a new cluster meet.
    for await (const _ of this.#seats.cp.watch({ key: '1A' })) break
  }

  /** Runs until the store closes. Every process makes double sales good, which is safe since refunds are a set. */
  async follow(mode: Mode): Promise<void> {
    for await (const { key: seat, value: [owner, ...others] = [] } of this.#seats[mode].watch()) {
      this.#owners[mode].set(seat, owner?.customer)
      for (const { customer } of others) await this.#refunds.add(`${mode}/${customer}`, seat)
      this.emit('change')
    }
  }

  async visit(): Promise<void> {
    await this.#visits.add('shop')
    this.emit('change')
  }

  /** Puts a seat into the cart, or takes it out again. */
  async pick(customer: string, seat: string): Promise<void> {
    const isIn = (await this.#carts.get(customer)).has(seat)
    await (isIn ? this.#carts.remove(customer, seat) : this.#carts.add(customer, seat))
    this.emit('change')
  }

  /** Buys the cart, and resolves to the seats that were still free. It can be repeated after any error. */
  async buy(customer: string, mode: Mode): Promise<string[]> {
    const bought: string[] = []
    for (const seat of await this.#carts.get(customer)) {
      const [owner] = await this.#seats[mode].update(seat, (sales) => sales ?? [{ customer, atMs: Date.now() }])
      if (owner?.customer === customer) bought.push(seat)
      await this.#carts.remove(customer, seat)
      this.emit('change')
    }
    return bought
  }

  async view(customer: string, mode: Mode) {
    const [cart, refunds, visits, price] = await Promise.all([
      this.#carts.get(customer),
      this.#refunds.get(`${mode}/${customer}`),
      this.#visits.get('shop'),
      // After a long partition no price is better than one of any age.
      this.#prices.get('seat').catch(() => undefined),
    ])
    const seats = SEATS.map((seat) => ({ seat, owner: this.#owners[mode].get(seat), isInCart: cart.has(seat) }))
    return { seats, refunds: [...refunds], visits, price }
  }
}
