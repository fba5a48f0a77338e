/** Writes the version vector of a record with the names of replicas, as in `a:2 b:1`. */
import { actorOfRun, ordinalOf } from './actor.ts'
import type { StoredRecord } from './record.ts'

/** A replica, with what this process knows of the actors under which it assigns dots. */
export interface NamedActors {
  readonly name: string
  readonly incarnation: number
  readonly run: number
}

/** Dots beyond a gap follow their counter, as in `a:2+4+6..9`. Only records with siblings have a vector. */
export function vectorText(record: StoredRecord | undefined, replicas: readonly NamedActors[]): string | undefined {
  if (record?.kind !== 'dotted') return undefined
  const { vector, cloud } = record.context
  const counters = new Map<number, string>()
  for (let i = 0; i < vector.length; i += 2) counters.set(vector[i] as number, String(vector[i + 1]))
  for (let i = 0; i < cloud.length; i += 2) {
    const [actor, counter] = [cloud[i] as number, cloud[i + 1] as number]
    counters.set(actor, `${counters.get(actor) ?? 0}${counter < 0 ? '..' : '+'}${Math.abs(counter)}`)
  }
  return [...counters]
    .map(([actor, seen]) => ({ name: nameOf(actor, replicas), seen }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, seen }) => `${name}:${seen}`)
    .join(' ')
}

/** Each actor of a replica has its own counter, and so its own name. */
function nameOf(actor: number, replicas: readonly NamedActors[]): string {
  for (const { name, incarnation } of replicas) {
    const ordinal = ordinalOf(actor, incarnation)
    if (ordinal >= 0) return ordinal === 0 ? name : `${name}#${ordinal + 1}`
  }
  const unconfirmed = replicas.find((replica) => actorOfRun(replica) === actor)
  return unconfirmed === undefined ? `?${actor.toString(16).padStart(13, '0').slice(0, 6)}` : `${unconfirmed.name}#run`
}
