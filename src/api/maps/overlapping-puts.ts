/**
 * Keeps the overlapping puts of one key in order on their way to the coordinating replica.
 *
 * A map's put replaces all that this replica holds when it arrives. So a late one would undo a later put that went through another
 * replica, and whatever was written on top of that. Overlapping puts therefore go to one replica, whose link keeps their order. When
 * the coordinator comes to prefer another one, further puts wait for those in flight, within the limits of `WriteOrder`.
 */
import type { Affinity } from '../../core/ap/coordinating-replica.ts'
import { queueMicrotask } from '../../runtime/system/timers.ts'
import type { Allowance } from '../calls/call-options.ts'
import type { WriteKind, WriteOrder } from '../calls/write-order.ts'

const IN_FLIGHT: WriteKind = { group: 'in flight' }
const FOLLOWING: WriteKind = { group: 'following' }

/** Where a put waits if it has to. */
interface Waiting {
  readonly order: WriteOrder
  /** The name of these puts in `order`. */
  readonly name: string
  readonly allowance: Pick<Allowance, 'signal' | 'leftMs'>
  /** Whether the coordinator would choose this replica for a new write. */
  readonly isPreferred: (replica: number) => boolean
}

export class OverlappingPuts implements Affinity {
  replica = -1
  #inFlight = 0
  /** It is set while further puts have to wait, and lets them start. */
  #release: (() => void) | undefined = undefined

  began(): void {
    this.#inFlight++
  }

  /** Waiting puts begin after the input that the engine is handling. */
  ended(): void {
    if (--this.#inFlight > 0) return
    this.replica = -1
    if (this.#release !== undefined) queueMicrotask(this.#release)
  }

  /** Starts a put that may follow others, now or after them. */
  follow<Out>({ order, name, allowance, isPreferred }: Waiting, put: () => Promise<Out>): Promise<Out> {
    if (this.#release === undefined && this.replica >= 0 && !isPreferred(this.replica)) this.#close(order, name)
    if (allowance.signal?.aborted === true || !order.holds(name, FOLLOWING)) return this.#send(put)
    return order.wait(name, FOLLOWING, allowance, () => {
      // The first put that starts early gives the replica up. The others follow it, and no later one waits for the late puts.
      const release = this.#release
      if (release !== undefined) this.replica = -1
      try {
        return this.#send(put)
      } finally {
        release?.()
      }
    })
  }

  #send<Out>(put: () => Promise<Out>): Promise<Out> {
    const sent = put()
    this.began()
    return sent.finally(() => this.ended())
  }

  #close(order: WriteOrder, name: string): void {
    order.began(name, IN_FLIGHT)
    const release = (): void => {
      if (this.#release !== release) return
      this.#release = undefined
      order.ended(name)
    }
    this.#release = release
  }
}
