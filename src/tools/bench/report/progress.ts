/**
 * Shows the running step and the elapsed time on the terminal.
 *
 * Lines are written between measurements and never during one, so watching costs what is measured nothing. Without a
 * terminal there is one line for each part, and one for a step if the last line is half a minute old.
 */
import { styleText } from 'node:util'

/** A shorter run is not announced. */
const LONG_MS = 10_000
const QUIET_MS = 30_000

export class BenchProgress {
  readonly #stream: NodeJS.WriteStream
  readonly #startedAt = performance.now()
  #loggedAt = this.#startedAt
  #part = ''
  #steps = 0
  #step = 0

  constructor(stream: NodeJS.WriteStream) {
    this.#stream = stream
  }

  /** Says how long the parts will take, if that is long and known of all of them. */
  expect(parts: readonly (readonly [name: string, ms: number | undefined])[]): void {
    const allMs = parts.reduce((sum, [, ms = NaN]) => sum + ms, 0)
    if (!(allMs >= LONG_MS)) return
    const each = parts.length > 1 ? ` (${parts.map(([name, ms = 0]) => `${name} ${roughly(ms)}`).join(', ')})` : ''
    this.#stream.write(`This takes about ${roughly(allMs)}${each}. Ctrl-C prints what has been measured.\n`)
  }

  /** A part begins; it will announce about this many steps. */
  part(name: string, steps: number): void {
    this.#part = name
    this.#steps = steps
    this.#step = 0
    if (!this.#stream.isTTY) this.#line(name)
  }

  /** The next step of the part begins. */
  step(what: string): void {
    this.#step++
    const left = Math.max(0, this.#steps - this.#step)
    const text = `${this.#part}: ${what}${left > 0 ? `, then ${left} more` : ''}`
    if (this.#stream.isTTY) {
      const room = Math.max(20, this.#stream.columns - 8)
      this.#stream.write(`\r\u001B[K${styleText('dim', this.#elapsed())} ${text.slice(0, room)}`)
    } else if (performance.now() - this.#loggedAt >= QUIET_MS) this.#line(text)
  }

  /** Writes a line that stays, also without a terminal. For parts that run for minutes. */
  log(what: string): void {
    this.done()
    this.#line(`${this.#part}: ${what}`)
  }

  /** Clears the line for what comes next. */
  done(): void {
    if (this.#stream.isTTY) this.#stream.write('\r\u001B[K')
  }

  #line(text: string): void {
    this.#loggedAt = performance.now()
    this.#stream.write(`${this.#elapsed()} ${text}\n`)
  }

  #elapsed(): string {
    const seconds = Math.floor((performance.now() - this.#startedAt) / 1000)
    return `${String(Math.floor(seconds / 60)).padStart(2)}:${String(seconds % 60).padStart(2, '0')}`
  }
}

function roughly(ms: number): string {
  if (ms < 90_000) return `${5 * Math.ceil(ms / 5_000)} s`
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`
}
