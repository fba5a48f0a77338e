/**
 * Keeps the overlapping puts of one key in order on their way to the coordinating replica.
 *
 * A map's put replaces all that this replica holds when it arrives. So a late one would undo a later put that went
 * through another replica, and whatever was written on top of that. Overlapping puts therefore go to one replica, whose
 * link keeps their order. When the coordinator comes to prefer another one, further puts wait for those in flight. Only
 * a put that has waited for half of its time gives the replica up.
 */
import { EMPTY_CONTEXT, type CausalContext } from '../../core/model/records/causal-context.ts'
import type { Affinity } from '../../core/requests/coordinator-calls.ts'
import { queueMicrotask } from '../../runtime/system/timers.ts'
import type { Allowance } from '../calls/call-options.ts'
import type { WriteKind, WriteOrder } from '../calls/write-order.ts'

const IN_FLIGHT: WriteKind = { group: 'in flight' }
const FOLLOWING: WriteKind = { group: 'following' }

/** Where a put waits if it has to. */
interface Waiting {
  readonly order: WriteOrder
  readonly key: string
  readonly allowance: Pick<Allowance, 'signal' | 'leftMs'>
  /** Whether the coordinator would choose this replica for a new write. */
  readonly isPreferred: (replica: number) => boolean
}

export class OverlappingPuts implements Affinity {
  replica = -1
  /** Revokes the attempts of all that are in doubt, since an earlier write may end with the repetition of a later one. */
  revocations: CausalContext = EMPTY_CONTEXT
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
  follow<Out>({ order, key, allowance, isPreferred }: Waiting, put: () => Promise<Out>): Promise<Out> {
    if (this.#release === undefined && this.replica >= 0 && !isPreferred(this.replica)) this.#close(order, key)
    if (allowance.signal?.aborted === true || !order.mustWait(key, FOLLOWING)) return this.#send(put)
    return order.wait(key, FOLLOWING, allowance, (cause) => {
      if (cause === 'overdue') this.replica = -1
      try {
        return this.#send(put)
      } finally {
        this.#release?.()
      }
    })
  }

  #send<Out>(put: () => Promise<Out>): Promise<Out> {
    const sent = put()
    this.began()
    return sent.finally(() => this.ended())
  }

  #close(order: WriteOrder, key: string): void {
    order.began(key, IN_FLIGHT)
    const release = (): void => {
      if (this.#release !== release) return
      this.#release = undefined
      order.ended(key)
    }
    this.#release = release
  }
}
