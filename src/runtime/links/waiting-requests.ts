/** The requests of one link that wait in the lane of values, and that later ones with the same subject must not pass. */
import { passesNothing, subjectsOf } from '../../core/protocol/lanes.ts'
import type { Message } from '../../core/protocol/message.ts'

export class WaitingRequests {
  /** By subject: the number of requests. */
  readonly #counts = new Map<string | number, number>()

  /** Returns the function to call when they have left. */
  add(requests: readonly Message[]): () => void {
    const subjects = requests.flatMap(subjectsOf)
    this.#count(subjects, 1)
    return () => this.#count(subjects, -1)
  }

  precede(request: Message): boolean {
    if (this.#counts.size === 0) return false
    return passesNothing(request) || subjectsOf(request).some((subject) => this.#counts.has(subject))
  }

  #count(subjects: readonly (string | number)[], by: number): void {
    for (const subject of subjects) {
      const count = (this.#counts.get(subject) ?? 0) + by
      if (count === 0) this.#counts.delete(subject)
      else this.#counts.set(subject, count)
    }
  }
}
