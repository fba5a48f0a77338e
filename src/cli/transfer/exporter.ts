/**
 * Turns the entries of a keyspace into the text of a file.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { Form, Outgoing, OutgoingVersion } from './outgoing.ts'

const PIECE_CHARS = 64 * 1024

export class Exporter {
  readonly #entries: AsyncIterable<Outgoing>
  readonly #form: Form
  readonly #step: (written: number) => void
  written = 0
  /** Keys in which a delete outranks the values. A map does not have them, so they are left out. */
  outranked = 0
  /** Entries whose values cannot be decoded. They do not stop the export. */
  unreadable: { readonly key: string; readonly count: number; readonly error: QuorateError } | undefined

  constructor(entries: AsyncIterable<Outgoing>, form: Form, step: (written: number) => void) {
    this.#entries = entries
    this.#form = form
    this.#step = step
  }

  async *pieces(): AsyncGenerator<string> {
    let piece = ''
    for await (const entry of this.#entries) {
      const versions = this.#read(entry)
      if (versions === undefined) continue
      if (versions.at(-1)?.deleted !== false) {
        this.outranked++
        continue
      }
      piece += this.#form.add(entry.key, versions)
      this.written++
      if (piece.length < PIECE_CHARS) continue
      this.#step(this.written)
      yield piece
      piece = ''
    }
    yield piece + this.#form.end()
  }

  #read({ key, read }: Outgoing): readonly OutgoingVersion[] | undefined {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      const { count = 0, ...first } = this.unreadable ?? { key, error }
      this.unreadable = { ...first, count: count + 1 }
      return undefined
    }
  }
}
