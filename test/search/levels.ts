/** What a call needs of the replicas of its key, computed from its level alone. It shares no code with the store's quorums. */
import type { Operation } from './history.ts'
import { isAmong, namedLevel, type Level, type MapPlan } from './plan.ts'

export interface Copy {
  readonly id: string
  readonly zone: string | undefined
  readonly isUp: boolean
}

type Side = 'read' | 'write'
type Asked = Pick<Operation, 'kind' | 'level'>
type Rule = (up: (id: string) => boolean) => boolean

const twoOfThree: Rule = (up) => ['a', 'b', 'c'].filter(up).length >= 2

/** The write quorums that are drawn, each with the read quorums that follow from it. */
export const EXPRESSIONS: Readonly<Record<string, Readonly<Record<Side, Rule>>>> = {
  'all of (a)': { write: (up) => up('a'), read: (up) => up('a') },
  '2 of (a, b, c)': { write: twoOfThree, read: twoOfThree },
  'a and (b or c)': { write: (up) => up('a') && (up('b') || up('c')), read: (up) => up('a') || (up('b') && up('c')) },
  'a and b or c': { write: (up) => (up('a') && up('b')) || up('c'), read: (up) => (up('a') || up('b')) && up('c') },
}

type SetRule = (copies: readonly Copy[]) => boolean

const ofZone = (zone: string, copies: readonly Copy[]): readonly Copy[] => copies.filter((copy) => copy.zone === zone)
const hasUp = (id: string, copies: readonly Copy[]): boolean => copies.some((copy) => copy.id === id && copy.isUp)

/** The sets over zones that are drawn: as the write quorums of a map, and as the levels of calls. */
export const ZONE_SETS: Readonly<Record<string, SetRule>> = {
  'majority of @east': (copies) => isMajority(ofZone('east', copies)),
  'any of @east and any of @west': (copies) => ['east', 'west'].every((zone) => upIn(ofZone(zone, copies)) > 0),
  '2 of (majority of @east, majority of @west, majority of @north)': (copies) =>
    ['east', 'west', 'north'].filter((zone) => isMajority(ofZone(zone, copies))).length >= 2,
}

/** The sets over replicas that are drawn as the levels of calls. */
export const NAMED_SETS: Readonly<Record<string, SetRule>> = {
  'a and b': (copies) => hasUp('a', copies) && hasUp('b', copies),
  'b and c': (copies) => hasUp('b', copies) && hasUp('c', copies),
  'all of (c)': (copies) => hasUp('c', copies),
}

/**
 * A read that follows from the writes of its map meets every one of them. While the copies lack a zone, the quorums of a map are all
 * of them.
 */
function meetsSet(level: string, use: 'call' | 'write' | 'derived', copies: readonly Copy[]): boolean | undefined {
  const rule = (ZONE_SETS[level] ?? NAMED_SETS[level]) as SetRule
  const isThere = (word: string): boolean => copies.some(({ id, zone }) => word === id || word === `@${zone}`)
  if (!(level.match(/@\w+|\b[a-z]\b/g) ?? []).every(isThere))
    return use === 'call' ? undefined : upIn(copies) === copies.length
  return use === 'derived' ? !rule(copies.map((copy) => ({ ...copy, isUp: !copy.isUp }))) : rule(copies)
}

const upIn = (copies: readonly Copy[]): number => copies.filter(({ isUp }) => isUp).length
const isMajority = (copies: readonly Copy[]): boolean => 2 * upIn(copies) > copies.length

/** The quorums that a call needs. The delete of a typed key removes what it has read. */
export function sidesOf({ mode, type }: MapPlan, { kind }: Asked): readonly Side[] {
  if (mode === 'cp' || isAmong(['update', 'clear'], kind)) return ['read', 'write']
  if (kind === 'delete' && type !== undefined) return ['read', 'write']
  return isAmong(['set', 'setMany', 'delete'], kind) ? ['write'] : ['read']
}

export function levelOf(map: MapPlan, call: Asked, side: Side): Level {
  const level = namedLevel(map, call, side)
  const write = map.write ?? map.phase2
  if (side === 'write') return level ?? map.w ?? write ?? 'quorum'
  return (
    level ??
    map.r ??
    map.read ??
    (String(write) in EXPRESSIONS || String(write) in ZONE_SETS ? (write as string) : 'quorum')
  )
}

/** Whether the level of a call is an expression that names a replica which is not among these. */
export function namesAbsent(map: MapPlan, call: Asked, copies: readonly Copy[]): boolean {
  const level = String(levelOf(map, call, 'write'))
  const names = level in EXPRESSIONS ? (level.match(/\b[a-z]\b/g) ?? []) : []
  return names.some((name) => copies.every(({ id }) => id !== name))
}

/** Whether the copies that are up are such a quorum; `undefined` if the level does not say that for these copies. */
export function isMet(
  map: MapPlan,
  call: Asked & { readonly side: Side; readonly zone: string | undefined },
  copies: readonly Copy[],
): boolean | undefined {
  const level = levelOf(map, call, call.side)
  const inZone = (zone: Copy['zone']): readonly Copy[] => copies.filter((copy) => copy.zone === zone)
  if (level in ZONE_SETS || level in NAMED_SETS) {
    const own = call.side === 'read' ? 'derived' : 'write'
    return meetsSet(String(level), namedLevel(map, call, call.side) === undefined ? own : 'call', copies)
  }
  const rule = EXPRESSIONS[level]?.[call.side]
  if (rule !== undefined) return rule((id) => copies.some((copy) => copy.id === id && copy.isUp))
  if (level === 'quorum') return isMajority(copies)
  if (level === 'each-quorum') return copies.every(({ zone }) => isMajority(inZone(zone)))
  if (level === 'local-one' || level === 'local-quorum') {
    const near = inZone(call.zone)
    if (near.length === 0) return undefined
    return level === 'local-one' ? upIn(near) > 0 : isMajority(near)
  }
  const count = typeof level === 'number' ? level : ({ two: 2, all: Infinity }[level] ?? 1)
  if (count < Infinity && count > (map.n ?? 3)) return undefined
  // The counts of a map are scaled while it has fewer copies than it asks for.
  const isScaled = namedLevel(map, call, call.side) === undefined && copies.length !== (map.n ?? 3)
  if (isScaled && upIn(copies) < copies.length) return undefined
  return upIn(copies) >= Math.min(count, copies.length)
}
