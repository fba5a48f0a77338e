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

/** The successor of each holder that a fleet with a size exchanges, if it moves to these holders. */
export function successorsAmong(holders: readonly number[], layout: ClusterLayout): ReadonlyMap<number, number> {
  const { fleet, now, members } = layout
  if (fleet?.size === undefined) return new Map()
  const places = placesOf(fleet.size)
  const hasPlace = (member: number): number => Number(places.includes(publicName(members[member] as Member)))
  const going = now.holders.filter((holder) => !holders.includes(holder)).toSorted((a, b) => hasPlace(b) - hasPlace(a))
  const coming = holders.filter((holder) => !now.holders.includes(holder)).toSorted((a, b) => hasPlace(a) - hasPlace(b))
  return new Map(going.slice(0, coming.length).map((holder, at) => [holder, coming[at] as number]))
}

/** The members after a move to these holders. Each successor has exchanged names with its predecessor. */
export function namedAfterMove(layout: ClusterLayout, holders: readonly number[]): readonly Member[] {
  return [...successorsAmong(holders, layout)].reduce((members, [from, to]) => {
    const [going, coming] = [members[from] as Member, members[to] as Member]
    return members.with(from, { ...going, place: publicName(coming) }).with(to, { ...coming, place: publicName(going) })
  }, layout.members)
}

/** The ids that a new member can take, in order. */
export function freeIds(layout: ClusterLayout): readonly string[] {
  const members = presentIn(layout).map((member) => layout.members[member] as Member)
  const taken = new Set([...members.flatMap((member) => [member.id, publicName(member)]), ...layout.target])
  return IDS.filter((id) => !taken.has(id))
}

/** Gives each vacant place to a holder that has none. A predecessor that is still a member gets its name in exchange. */
export function withPlaces(layout: ClusterLayout): ClusterLayout {
  const places = placesOf(layout.fleet?.size ?? 0)
  const members = [...layout.members]
  const nameAt = (member: number): string => publicName(members[member] as Member)
  const vacant = places.filter((place) => !layout.now.holders.some((holder) => nameAt(holder) === place))
  const homeless = layout.now.holders.filter((holder) => !places.includes(nameAt(holder))).slice(0, vacant.length)
  for (const [at, holder] of homeless.entries()) {
    const predecessor = presentIn(layout).find((member) => nameAt(member) === vacant[at])
    if (predecessor !== undefined) members[predecessor] = { ...(members[predecessor] as Member), place: nameAt(holder) }
    members[holder] = { ...(members[holder] as Member), place: vacant[at] as string }
  }
  return homeless.length === 0 ? layout : { ...layout, members }
}
