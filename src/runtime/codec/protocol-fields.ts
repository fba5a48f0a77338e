/** Fields that messages of several kinds have: keys, terms, leaders and sets of replicas. */
import { GENERATION_MAX, type Leader } from '../../core/model/leases/group.ts'
import { MEMBERS_MAX, NO_MEMBERS, type MemberSet } from '../../core/model/membership/member-set.ts'
import { POSITIONS_MAX } from '../../core/model/quorum/quorum.ts'
import type { Read } from '../../core/protocol/message.ts'
import { Malformed, type ByteReader, type ByteWriter } from './bytes.ts'
import { only, uint32, whole, type Field, type MessageLimits } from './fields.ts'

export const HOLDER_BYTES_MAX = 1_024

export function readKey(reader: ByteReader, limits: MessageLimits): string {
  const key = reader.text(limits.keyBytesMax)
  if (key === '') throw new Malformed('a key is empty')
  return key
}

export const someKey: Field<string> = { write: (writer, key) => writer.text(key), read: readKey }

/** A key or a prefix, which may be empty. */
export const keyText: Field<string> = {
  write: (writer, key) => writer.text(key),
  read: (reader, { keyBytesMax }) => reader.text(keyBytesMax),
}

/** From `least` to the highest term. */
export function term(least: number, flaw: string): Field<number> {
  return only(
    whole,
    (number) => number >= least && number <= GENERATION_MAX,
    (number) => `${number} is ${flaw}`,
  )
}

export const generation: Field<number> = term(1, 'not a generation')

export function leader(itsGeneration: Field<number>): Field<Leader | undefined> {
  return {
    write: (writer, led) => {
      writer.text(led?.id ?? '')
      if (led !== undefined) itsGeneration.write(writer, led.generation)
    },
    read: (reader, limits, earlier) => {
      const id = reader.text(HOLDER_BYTES_MAX)
      return id === '' ? undefined : { id, generation: itsGeneration.read(reader, limits, earlier) }
    },
  }
}

export const replicas: Field<number> = only(
  uint32,
  (positions) => positions < 2 ** POSITIONS_MAX,
  (positions) => `${positions} names unknown replicas`,
)

/** The top bit of a word says that another follows. */
const MORE = 2 ** 31

/** In words of 31 members, the lowest first. */
export const memberSet: Field<MemberSet> = {
  write: (writer, members) => {
    let rest = BigInt.asUintN(MEMBERS_MAX, members)
    for (; rest >= MORE; rest >>= 31n) writer.uint32(MORE + Number(BigInt.asUintN(31, rest)))
    writer.uint32(Number(rest))
  },
  read: (reader) => {
    let members = NO_MEMBERS
    for (let first = 0; first < MEMBERS_MAX; first += 31) {
      const word = reader.uint32()
      if (word === 0 && first > 0) break
      members |= BigInt(word % MORE) << BigInt(first)
      if (word < MORE && members === BigInt.asUintN(MEMBERS_MAX, members)) return members
    }
    throw new Malformed('a set of members names unknown replicas')
  },
}

/**
 * What a read asks for: the record, its digest, a small record only if it has another digest than the one that follows, or the record
 * without its values. No batch asks for the last.
 */
export const WANTED = { record: 0, digest: 1, other: 2, withoutValues: 3 } as const

export function writeWanted(
  writer: ByteWriter,
  { digest, held, omitsValues }: Pick<Read, 'digest' | 'held' | 'omitsValues'>,
): void {
  if (digest) writer.uint8(held === undefined ? WANTED.digest : WANTED.other)
  else writer.uint8(omitsValues === true ? WANTED.withoutValues : WANTED.record)
  if (digest && held !== undefined) writer.float64(held)
}

export function readWanted(reader: ByteReader, most: number = WANTED.other): number {
  const wanted = reader.uint8()
  if (wanted > most) throw new Malformed(`unknown value ${wanted} for what a read asks for`)
  return wanted
}
