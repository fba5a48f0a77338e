/**
 * Workloads, as streams of steps that are independent of the client: all targets run the very same ones.
 *
 * A to F are the core workloads of YCSB (Cooper and others, "Benchmarking Cloud Serving Systems with YCSB", SoCC 2010)
 * with its default of 1,000 records.
 */
import type { Random } from '../../../core/base/random.ts'
import { keyOf, type Step, type StepKind } from '../harness/caller.ts'
import { Zipfian } from '../harness/zipfian.ts'
import type { Load } from '../report/section.ts'

export interface Workload extends Pick<Load, 'rate' | 'inFlight' | 'durationMs'> {
  readonly name: string
  /** Its name in titles. */
  readonly title: string
  readonly about: string
  /** Shares of the kinds; they add up to 1. */
  readonly mix: readonly (readonly [StepKind, number])[]
  readonly keys: number
  readonly valueBytes: number
  /** The distribution of keys. */
  readonly choice: 'zipfian' | 'uniform' | 'latest'
}

const KEYS = 1_000
const VALUE_BYTES = 100
const ycsb = (
  letter: string,
  title: string,
  about: string,
  mix: Workload['mix'],
  choice: Workload['choice'] = 'zipfian',
): Workload => {
  return { name: `ycsb-${letter}`, title, about, mix, keys: KEYS, valueBytes: VALUE_BYTES, choice }
}

export const WORKLOADS: readonly Workload[] = [
  ycsb('a', 'half reads', 'half reads, half updates', [
    ['read', 0.5],
    ['update', 0.5],
  ]),
  ycsb('b', '95 % reads', '95 % reads, 5 % updates', [
    ['read', 0.95],
    ['update', 0.05],
  ]),
  ycsb('c', 'only reads', 'only reads', [['read', 1]]),
  ycsb(
    'd',
    'reads of new records',
    '95 % reads of what is new, 5 % inserts',
    [
      ['read', 0.95],
      ['insert', 0.05],
    ],
    'latest',
  ),
  ycsb('e', 'scans', '95 % short scans, 5 % inserts', [
    ['scan', 0.95],
    ['insert', 0.05],
  ]),
  ycsb('f', 'read-modify-writes', 'half reads, half read-modify-writes', [
    ['read', 0.5],
    ['modify', 0.5],
  ]),
  {
    name: 'hot-key',
    title: 'one key',
    about: 'one key, half reads, half updates',
    mix: [
      ['read', 0.5],
      ['update', 0.5],
    ],
    keys: 1,
    valueBytes: VALUE_BYTES,
    choice: 'uniform',
  },
  {
    name: 'carts',
    title: 'shared carts',
    about: 'three carts that all clients add to, read before each write',
    mix: [
      ['read', 0.2],
      ['modify', 0.8],
    ],
    keys: 3,
    valueBytes: VALUE_BYTES,
    choice: 'uniform',
  },
]

export function takes({ mix }: Workload, wanted: StepKind): boolean {
  return mix.some(([kind]) => kind === wanted)
}

/** A workload with the changes that the user has asked for. It keeps its name. */
export function adjusted(workload: Workload, load: Load = {}): Workload {
  const { readPercent, call, rate, inFlight, durationMs } = load
  const { keys = workload.keys, valueBytes = workload.valueBytes, distribution: choice = workload.choice } = load
  const sized = { ...workload, keys, valueBytes, choice, rate, inFlight, durationMs }
  if (readPercent === undefined && call === undefined) return sized
  const [[read, usualShare] = ['read', 1] as const, [usualWrite] = ['update'] as const] = workload.mix
  const percent = readPercent ?? Math.round(100 * usualShare)
  const write = call === undefined ? usualWrite : call === 'set' ? 'update' : 'modify'
  const title = `${percent} % ${read}s, ${100 - percent} % ${write === 'modify' ? 'update' : 'set'}`
  return {
    ...sized,
    title,
    mix: [
      [read, percent / 100],
      [write, 1 - percent / 100],
    ],
  }
}

const THETA = 0.99
const SCAN_MAX = 10

/** The steps of one run, shared by its clients. */
export class Steps {
  /** Keys in order of their insertion; inserts append to it. */
  readonly keys: string[]
  readonly #workload: Workload
  readonly #random: Random
  readonly #zipfian: Zipfian

  constructor(workload: Workload, random: Random) {
    this.#workload = workload
    this.#random = random
    this.keys = Array.from({ length: workload.keys }, (_, index) => keyOf(index))
    this.#zipfian = new Zipfian({ items: workload.keys, theta: THETA, random })
  }

  next(): Step {
    const kind = this.#drawKind()
    const limit = kind === 'scan' ? 1 + this.#random.below(SCAN_MAX) : 0
    if (kind !== 'insert') return { kind, key: this.#drawKey(), limit }
    const key = keyOf(this.keys.length)
    this.keys.push(key)
    return { kind, key, limit }
  }

  #drawKind(): StepKind {
    let left = this.#random.fraction()
    for (const [kind, share] of this.#workload.mix) {
      left -= share
      if (left < 0) return kind
    }
    return 'read'
  }

  #drawKey(): string {
    const { keys } = this
    switch (this.#workload.choice) {
      case 'uniform':
        return this.#random.pick(keys)
      case 'zipfian':
        return keys[this.#zipfian.next()] as string
      case 'latest':
        return keys[Math.max(0, keys.length - 1 - this.#zipfian.rank())] as string
    }
  }
}
