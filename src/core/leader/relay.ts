/**
 * Passes calls on to the leader for processes that cannot reach it, and their answers back.
 *
 * The relay repeats nothing and decides nothing: to the caller and the leader it is a link that can lose messages.
 */
import { RELAY_IDS } from '../protocol/request-ids.ts'
import type { Address, Step } from '../protocol/step.ts'
import type { Submit, Submitted } from '../protocol/submit-message.ts'

export class Relay {
  /** By the id under which a call was passed on: its sender and its own id. The oldest is first. */
  readonly #calls = new Map<number, { readonly from: Address; readonly id: number }>()
  readonly #callsMax: number
  #lastId: number | undefined
  readonly #drawOffset: () => number

  /** The ids begin at a random offset, so that an answer to an earlier run of this process finds no call. */
  constructor(callsMax: number, drawOffset: () => number) {
    this.#callsMax = callsMax
    this.#drawOffset = drawOffset
  }

  pass(request: Submit, { from, to, serial }: Readonly<Record<'from' | 'to' | 'serial', number>>, step: Step): void {
    const id = (this.#lastId = (this.#lastId ?? RELAY_IDS + this.#drawOffset()) + 1)
    this.#calls.set(id, { from, id: request.id })
    if (this.#calls.size > this.#callsMax) this.#calls.delete(this.#calls.keys().next().value as number)
    step.send(to, { ...request, id, serial })
  }

  answered(answer: Submitted, step: Step): void {
    const call = this.#calls.get(answer.id)
    this.#calls.delete(answer.id)
    if (call !== undefined) step.send(call.from, { ...answer, id: call.id })
  }
}
