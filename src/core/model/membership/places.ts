/**
 * The names under which programs know the members. In a fleet with a `size`, `a`, `b`, `c` and so on are places, which pass to
 * a successor when it gets the keys. Links, stored records and placement use the ids, which never change.
 */
import { presentIn, type ClusterLayout, type Member } from './layout.ts'

const LETTERS = 'abcdefghijklmnopqrstuvwxyz'.split('')
const IDS = ['', ...LETTERS].flatMap((first) => LETTERS.map((second) => first + second))

export const SIZE_MAX: number = LETTERS.length

export function placesOf(size: number): readonly string[] {
  return LETTERS.slice(0, size)
}

/** The places of a fleet. One without a size has none. */
export function placesIn({ fleet }: ClusterLayout): readonly string[] {
  return (fleet?.isPinned === true ? fleet.places : undefined) ?? placesOf(fleet?.size ?? 0)
}

export function publicName({ id, place = id }: Pick<Member, 'id' | 'place'>): string {
  return place
}

/** The id of the member that programs know under this name. The name itself if there is none. */
export function idBehind(layout: ClusterLayout, name: string): string {
  const members = presentIn(layout).map((member) => layout.members[member] as Member)
  return members.find((member) => publicName(member) === name)?.id ?? name
}

/** The public name of the member with this id. */
export function nameFor({ members }: ClusterLayout, id: string): string {
  return publicName(members.find((member) => member.id === id) ?? { id })
}

/** Whether the name of a member is one of the places of its fleet. */
export function hasPlace(layout: ClusterLayout, member: number): boolean {
  return placesIn(layout).includes(publicName(layout.members[member] as Member))
}

/** The successor of each holder that a fleet with a size exchanges, if it moves to these holders. */
export function successorsAmong(holders: readonly number[], layout: ClusterLayout): ReadonlyMap<number, number> {
  const { fleet, now } = layout
  if (fleet?.size === undefined) return new Map()
  const placesLast = (a: number, b: number): number => Number(hasPlace(layout, a)) - Number(hasPlace(layout, b))
  const going = now.holders.filter((holder) => !holders.includes(holder)).toSorted((a, b) => placesLast(b, a))
  const coming = holders.filter((holder) => !now.holders.includes(holder)).toSorted(placesLast)
  return new Map(going.slice(0, coming.length).map((holder, at) => [holder, coming[at] as number]))
}

/**
 * The members after a move to these holders. Each successor has exchanged names with its predecessor, and further newcomers have
 * the vacant places. Holders that stay keep their names, which quorums may use.
 */
export function namedAfterMove(layout: ClusterLayout, holders: readonly number[]): readonly Member[] {
  const newcomers = new Set(holders.filter((holder) => !layout.now.holders.includes(holder)))
  if (newcomers.size === 0) return layout.members
  const members = [...layout.members]
  for (const [from, to] of successorsAmong(holders, layout)) {
    const [going, coming] = [members[from] as Member, members[to] as Member]
    members[from] = { ...going, place: publicName(coming) }
    members[to] = { ...coming, place: publicName(going) }
    newcomers.delete(to)
  }
  return withPlaces({ ...layout, members, now: { ...layout.now, holders } }, [...newcomers]).members
}

/** The ids that a new member can take, in order. */
export function freeIds(layout: ClusterLayout): readonly string[] {
  const members = presentIn(layout).map((member) => layout.members[member] as Member)
  const taken = new Set([...members.flatMap((member) => [member.id, publicName(member)]), ...layout.target])
  return IDS.filter((id) => !taken.has(id))
}

/** Gives each vacant place to one of these holders that has none. A predecessor that is still a member gets its name in exchange. */
export function withPlaces(layout: ClusterLayout, holders: readonly number[] = layout.now.holders): ClusterLayout {
  const places = placesIn(layout)
  const members = [...layout.members]
  const nameAt = (member: number): string => publicName(members[member] as Member)
  const vacant = places.filter((place) => !layout.now.holders.some((holder) => nameAt(holder) === place))
  const homeless = holders.filter((holder) => !hasPlace(layout, holder)).slice(0, vacant.length)
  for (const [at, holder] of homeless.entries()) {
    const predecessor = presentIn(layout).find((member) => nameAt(member) === vacant[at])
    if (predecessor !== undefined) members[predecessor] = { ...(members[predecessor] as Member), place: nameAt(holder) }
    members[holder] = { ...(members[holder] as Member), place: vacant[at] as string }
  }
  return homeless.length === 0 ? layout : { ...layout, members }
}
