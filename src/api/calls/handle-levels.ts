/** The default levels of a handle, as its option `level` gives them. */
import { checkFields } from '../../core/model/options/options.ts'
import { plainLevel, readLevelOf, type HandleLevel, type Level, type Levels } from '../../core/model/quorum/level.ts'
import { levelIn } from './call-options.ts'

export interface HandleLevels extends Levels {
  /** Whether the option has given the two sides separately. */
  readonly areSeparate: boolean
  /** Whether its reads have a `maxStaleMs`, which needs a strict level. */
  readonly isBounded?: boolean
}

/** Those of a handle that names no level. */
export const OWN_QUORUMS: HandleLevels = { read: undefined, write: undefined, areSeparate: false }

/** Throws `QUORATE_INVALID_OPTION`. Whether the map can form a level shows only in a call. */
export function handleLevelsOf(
  level: HandleLevel | undefined,
  members: readonly { readonly id: string }[],
): HandleLevels {
  const plain = (given: unknown): Level | undefined => plainLevel(levelIn({ level: given as Level }), members)
  if (typeof level !== 'object' || level === null || Array.isArray(level)) {
    const write = plain(level)
    return { read: readLevelOf(write), write: isOfCpReads(write) ? undefined : write, areSeparate: false }
  }
  checkFields(level, ['read', 'write'], 'level')
  return { read: plain(level.read), write: plain(level.write), areSeparate: true }
}

/** The levels without those that only a CP map has. */
export function inApMap(levels: HandleLevels): HandleLevels {
  return isOfCpReads(levels.read) ? { ...levels, read: undefined } : levels
}

/** These levels of a CP map apply only to reads. */
function isOfCpReads(level: Level | undefined): boolean {
  return level === 'stale' || level === 'linearizable'
}

/** Whether a handle names a level, in any spelling. */
export function hasLevel({ read, write }: Levels): boolean {
  return read !== undefined || write !== undefined
}
