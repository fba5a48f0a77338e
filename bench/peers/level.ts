/** classic-level, on which a lone store is built, with JSON values. Every write is flushed, as quorate's are. */
import { ClassicLevel } from 'classic-level'
import type { Calls } from './calls.ts'
import { knownKey, listedKeys, newKeys, readAll, userOf, type User } from './records.ts'

const FLUSHED = { sync: true }

export async function levelCalls(directory: string): Promise<Calls> {
  const level = new ClassicLevel<string, User>(directory, { valueEncoding: 'json', compression: false })
  const putAll = (keys: readonly string[]): Promise<void> =>
    level.batch(
      keys.map((key, at) => ({ type: 'put', key, value: userOf(at) })),
      FLUSHED,
    )
  await level.open()
  return {
    set: () => ({ run: (index) => level.put(knownKey(index), userOf(index), FLUSHED) }),
    fill: () => ({ run: (index) => putAll(newKeys(index)) }),
    entries: () => ({
      prepare: (index) => putAll(listedKeys(index)),
      run: () => readAll(level.iterator({ gte: 'listed:', lt: 'listed;' })),
    }),
  }
}
