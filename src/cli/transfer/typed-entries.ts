/**
 * Keyspaces with a type in files: a counter is a number, a set is a list, and a map is an object.
 */
import { isDeepStrictEqual } from 'node:util'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import type { AnyTyped } from '../../http/json/typed-change.ts'
import type { ScanOptions } from '../../api/calls/call-options.ts'
import { CounterKeyspace, SetKeyspace, type MapKeyspace } from '../../api/maps/typed-keyspace.ts'
import type { Writable } from './importer.ts'
import { resumed, type Outgoing } from './outgoing.ts'

/** The entries of a keyspace with a type, in key order. */
export async function* typedOutgoing(
  keyspace: AnyTyped,
  options: Omit<ScanOptions, 'after' | 'limit'>,
): AsyncGenerator<Outgoing> {
  async function* entries(after: string): AsyncGenerator<{ readonly key: string; readonly value: unknown }> {
    for await (const [key, value] of keyspace.entries({ ...options, after })) yield { key, value }
  }
  for await (const { key, value } of resumed(entries)) {
    const told = value instanceof Set ? [...(value as Set<unknown>)] : value
    yield { key, read: () => [{ value: told, deleted: false, expiresAt: undefined }] }
  }
}

/** Makes the value of a key that of the file, by the changes that are missing: to do it again changes nothing. */
export function typedTarget(keyspace: AnyTyped): Writable {
  return {
    has: async (key) => (await keyspace.details(key)).found,
    set: (key, value) => {
      if (keyspace instanceof CounterKeyspace) return setCounter(keyspace, key, value)
      return keyspace instanceof SetKeyspace ? setSet(keyspace, key, value) : setMap(keyspace, key, value)
    },
  }
}

async function setCounter(keyspace: CounterKeyspace, key: string, value: unknown): Promise<Receipt> {
  if (!Number.isSafeInteger(value)) throw invalid(`${shown(value)} is no value of a counter: it has whole numbers`)
  return keyspace.add(key, (value as number) - (await keyspace.get(key)))
}

async function setSet(keyspace: SetKeyspace, key: string, value: unknown): Promise<Receipt> {
  if (!Array.isArray(value)) throw invalid(`${shown(value)} is no value of a set: it has a list`)
  const wanted = value as readonly unknown[]
  const details = await keyspace.details(key)
  const held = [...details.value]
  let { receipt } = details
  for (const one of wanted) if (!includes(held, one)) receipt = await keyspace.add(key, one)
  for (const one of held) if (!includes(wanted, one)) receipt = await keyspace.remove(key, one)
  return receipt
}

async function setMap(keyspace: MapKeyspace, key: string, value: unknown): Promise<Receipt> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw invalid(`${shown(value)} is no value of a map: it has an object`)
  }
  const details = await keyspace.details(key)
  let { receipt } = details
  for (const [field, wanted] of Object.entries(value)) {
    if (!isDeepStrictEqual(details.value[field], wanted)) receipt = await keyspace.set(key, field, wanted)
  }
  for (const field of Object.keys(details.value)) {
    if (!Object.hasOwn(value, field)) receipt = await keyspace.remove(key, field)
  }
  return receipt
}

function includes(values: readonly unknown[], wanted: unknown): boolean {
  return values.some((value) => isDeepStrictEqual(value, wanted))
}
