/** What the calls do that keep operations, contexts, revisions and sessions, or use those of earlier calls. */
import type { ApKeyspace, CpKeyspace, Store } from '../../../src/index.ts'
import type { Process } from './calls.ts'
import { hasCode, type Recorded } from './history.ts'
import { MAPS, type Attempt, type LateCall } from './programs.ts'

/** The keyspaces of these calls, beside the maps. */
export const KEYSPACES = {
  paid: { type: 'counter' },
  carts: { mode: 'ap' },
  stamps: { mode: 'ap', conflicts: 'lww' },
  own: { mode: 'ap' },
  lists: { mode: 'ap' },
  seats: { mode: 'cp' },
} as const

const KEYSPACE_OF = {
  pay: 'paid',
  balance: 'paid',
  claim: 'seats',
  check: 'seats',
  push: 'lists',
  list: 'lists',
  visit: 'visits',
  'own-put': 'own',
  'own-delete': 'own',
  'own-get': 'own',
} as const

export const isLate = (call: { readonly kind: string }): call is LateCall => 'in' in call || call.kind in KEYSPACE_OF

export const keyspaceOf = (call: LateCall): string => ('in' in call ? call.in : KEYSPACE_OF[call.kind])

/** About as long as one message takes. */
const HASTY_MS = 8
/** A leader may have to be elected first. */
export const PATIENTLY = { timeoutMs: 30_000 }

interface WriteOptions {
  readonly operation?: string
  readonly timeoutMs?: number
}

/** The options of an attempt. Its operation is kept before the write begins, as a program would store it. */
async function optionsOf(
  recorded: Recorded,
  attempt: Attempt,
  keyspace: { operation(key: string): Promise<string> },
): Promise<WriteOptions> {
  if (recorded.first === undefined && attempt === 'hasty') return { timeoutMs: HASTY_MS }
  if (recorded.first === undefined && attempt === 'named') recorded.operation = await keyspace.operation(recorded.key)
  const { operation } = recorded.first ?? recorded
  return operation === undefined ? {} : { operation }
}

async function onCarts(carts: ApKeyspace<string>, call: LateCall, recorded: Recorded): Promise<unknown> {
  const { key, name, source, isLast } = recorded
  if (call.kind !== 'put' && call.kind !== 'erase') {
    const { context, siblings } = await carts.get(key, isLast ? { level: 'all' } : {})
    recorded.context = context
    return siblings
  }
  const seen = source?.context === undefined ? {} : { context: source.context }
  const options = { ...(await optionsOf(recorded, call.attempt, carts)), ...seen }
  const { context } = await (call.kind === 'put' ? carts.put(key, name, options) : carts.delete(key, options))
  recorded.context = context
  return undefined
}

async function onRegisters(registers: CpKeyspace<string>, call: LateCall, recorded: Recorded): Promise<unknown> {
  const { key, name, source, isLast } = recorded
  if (call.kind === 'append') {
    const options = await optionsOf(recorded, call.attempt, registers)
    return (await registers.update(key, (value = 'none') => `${value}+${name}`, options)).value
  }
  if (call.kind === 'swap') return void (await registers.put(key, name, { ifRevision: source?.revision ?? 0 }))
  const { revision, value } = await registers.get(key, isLast ? PATIENTLY : {})
  recorded.revision = revision
  return value
}

/** One session for each key goes from process to process as a token. Its calls ask one replica. */
async function inSession(store: Store, { kind }: LateCall, recorded: Recorded): Promise<unknown> {
  const { key, name } = recorded
  const session = store.session(recorded.session)
  const own = store.keyspace<string>('own', KEYSPACES.own).with(session)
  const one = { level: 'one' } as const
  try {
    if (kind === 'own-get') return (await own.get(key, one)).siblings
    return void (await (kind === 'own-put' ? own.put(key, name, one) : own.delete(key, one)))
  } finally {
    recorded.session = session.token
  }
}

/** @param cutOff isolates the calling process */
export async function carryOutLate(
  { store, maps }: Process,
  call: LateCall,
  recorded: Recorded,
  cutOff: () => void,
): Promise<unknown> {
  const { key, name, isLast } = recorded
  switch (call.kind) {
    case 'pay': {
      const paid = store.map('paid', KEYSPACES.paid)
      return void (await paid.add(key, 8 ** call.digit, await optionsOf(recorded, call.attempt, paid)))
    }
    case 'balance':
      return store.map('paid', KEYSPACES.paid).get(key, isLast ? { level: 'all' } : {})
    case 'put':
    case 'erase':
    case 'read':
      return onCarts(store.keyspace<string>(call.in, KEYSPACES[call.in]), call, recorded)
    case 'append':
    case 'look':
    case 'swap':
      return onRegisters(store.keyspace<string>(call.in, MAPS[call.in]), call, recorded)
    case 'claim': {
      // The first write of its key. The function runs between the two phases.
      const claim = (value = 'none'): string => {
        if (call.attempt === 'cut-off') cutOff()
        return `${value}+${name}`
      }
      const timeoutMs = call.attempt === 'hasty' ? 2 * HASTY_MS : 300
      return (await store.keyspace<string>('seats', KEYSPACES.seats).update(key, claim, { timeoutMs })).value
    }
    case 'check':
      return store.map('seats', KEYSPACES.seats).get(key, isLast ? PATIENTLY : {})
    case 'push':
      return void (await store.map<string[]>('lists').update(key, (names = []) => [...names, name]))
    case 'list':
      return store.map<string[]>('lists').get(key, { level: 'all' })
    case 'visit':
      return void (await maps.visits.set(key, name))
    case 'own-put':
    case 'own-delete':
    case 'own-get':
      return inSession(store, call, recorded)
  }
}

export const isDropped = (error: unknown): boolean => hasCode(error, 'QUORATE_KEYSPACE_DROPPED')
