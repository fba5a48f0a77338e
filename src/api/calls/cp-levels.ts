/** The levels of AP maps whose promise a CP map keeps, so that a program works in both modes. */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { plainLevel, type Levels } from '../../core/model/quorum/level.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'

/** A linearizable read sees all that a read of all replicas would. A write waits for the quorum of phase 2, and for no more. */
const HONOURED: Readonly<Record<'read' | 'write', readonly unknown[]>> = {
  read: ['one', 1, 'quorum', 'all'],
  write: ['one', 1, 'quorum'],
}

type Fields = Readonly<Record<string, unknown>>

/** Whether a linearizable read keeps the promise of this level. */
export function isHonouredInReads(level: unknown): boolean {
  return HONOURED.read.includes(plainLevel(level))
}

/** Whether a CP map takes the levels that a handle gives to its reads and to its writes. */
export function areHonoured({ read = 'all', write = 'one' }: Levels): boolean {
  return isHonouredInReads(read) && HONOURED.write.includes(plainLevel(write))
}

/** The options of a read or a scan as a CP keyspace takes them. Any other level stays, and the keyspace refuses it. */
export function asCpRead<Options extends object | undefined>(options: Options, call: 'key' | 'scan'): Options {
  const fields = (options ?? {}) as Fields
  const field = ['level', 'r', 'read'].find((name) => fields[name] !== undefined)
  if (field === undefined || !isHonouredInReads(fields[field])) return options
  const { [field]: level, ...others } = fields
  const isNearest = call === 'key' && fields['maxStaleMs'] === undefined && ['one', 1].includes(plainLevel(level) as 1)
  return (isNearest ? { level: 'stale', ...others } : others) as Options
}

/** A write or an update as a CP keyspace takes it. */
export interface CpWrite<Options> {
  readonly options: Options
  /** Whether it has to pass `checkMajority`. */
  readonly isAtQuorum: boolean
}

/** Throws `QUORATE_INVALID_OPTION` for a level that is not honoured. */
export function asCpWrite<Options extends object | undefined>(options: Options): CpWrite<Options> {
  const { level, r, read, w, write, ...others } = (options ?? {}) as Fields
  if ((level ?? r ?? read ?? w ?? write) === undefined) return { options, isAtQuorum: false }
  for (const [field, given] of Object.entries({ level, r, read, w, write })) {
    const side = field === 'r' || field === 'read' ? 'read' : 'write'
    if (given === undefined || HONOURED[side].includes(plainLevel(given))) continue
    const use = side === 'read' ? 'one, quorum or all' : 'one or quorum, or set phase2 of the map'
    throw invalid(`a ${side} of a map with mode 'cp' cannot have the level ${shown(given)}: use ${use}`)
  }
  return { options: others as Options, isAtQuorum: [level, w, write].some((given) => plainLevel(given) === 'quorum') }
}

/** Throws `QUORATE_INVALID_OPTION` unless the writes of the keyspace have the level `quorum`. */
export function checkMajority(keyspace: Keyspace): void {
  if (keyspace.writesToMajority) return
  throw invalid(`phase2 of map ${keyspace.name} is less than a majority, so its writes cannot have the level quorum`)
}
