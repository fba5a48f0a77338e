/**
 * Calls that depend on each other, and what the law Seen says of them. Each story has a map of its own and one writer, goes on through
 * all events, and makes each call through another process. It ends early if a call fails on which the rest depends.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { BackupKeyspace, type KeyCopy } from '../../src/api/backup/backup.ts'
import { Node } from '../../src/api/node/node.ts'
import type { KeyspaceDefinition, MapOptions, ReplicatedMap, Store } from '../../src/index.ts'
import { tellBank } from './bank.ts'
import { tellCart, tellManyCarts } from './cart.ts'
import type { Story } from './plan.ts'
import { tellSession } from './sessions.ts'
import type { Caller } from './site.ts'
import { Teller, type Stage, type Told } from './teller.ts'
import { tellInbox, tellLogout, tellTags } from './everyday.ts'
import { tellDrops, tellJournal, tellLateRetries, tellLeases, tellSiblings } from './turnover.ts'
import { tellCache, tellFences, tellHeirlooms, tellTallies, tellTwins } from './years.ts'

export function tell(story: Story, stage: Stage): Promise<unknown> {
  const teller = new Teller(story, stage)
  switch (story.kind) {
    case 'cart':
    case 'weak cart':
      return tellCart(teller, { hasWeak: story.kind === 'weak cart' })
    case 'many carts':
      return tellManyCarts(teller)
    case 'abandoned write':
      return tellAbandonedWrite(teller)
    case 'transfers':
      return Promise.all(BALLS.map((_, ball) => tellTransfers(teller, ball)))
    case 'alter after deletes':
      return Promise.all([tellAlterAfterDeletes(teller), tellAlterAfterAbandonedDeletes(teller)])
    case 'flag':
      return Promise.all([tellFlag(teller, 'flags', {}), tellFlag(teller, 'r1w3', { r: 1, w: 3 })])
    case 'session':
      return tellSession(teller)
    case 'expiry':
      return tellExpiry(teller)
    case 'restore':
      return tellRestore(teller)
    case 'alter and drop':
      return tellAlterAndDrop(teller)
    case 'retries':
      return tellRetries(teller)
    case 'bank':
      return tellBank(teller)
    case 'tallies':
      return Promise.all([tellTallies(teller), tellHeirlooms(teller)])
    case 'cache':
      return Promise.all([tellCache(teller), tellTwins(teller)])
    case 'fences':
      return Promise.all([tellFences(teller, 'fenced', {}), tellFences(teller, 'led-fenced', { leader: true })])
    case 'drops':
      return Promise.all([tellDrops(teller, 'dropped', {}), tellDrops(teller, 'cp-dropped', { mode: 'cp' })])
    case 'journal':
      return tellJournal(teller)
    case 'late retries':
      return Promise.all([
        tellLateRetries(teller, 'retried', { mode: 'ap' }),
        tellLateRetries(teller, 'lww-retried', { mode: 'ap', conflicts: 'lww' }),
        tellLateRetries(teller, 'cp-retried', { mode: 'cp' }),
      ])
    case 'siblings':
      return tellSiblings(teller)
    case 'leases':
      return Promise.all([
        tellLeases(teller, 'leases', {}),
        tellLeases(teller, 'lww-leases', { conflicts: 'lww' }),
        tellLeases(teller, 'cp-leases', { mode: 'cp' }),
      ])
    case 'inbox':
      return Promise.all([tellInbox(teller, 'inbox', {}), tellInbox(teller, 'cp-inbox', { mode: 'cp' })])
    case 'logout':
      return Promise.all([
        tellLogout(teller, 'merged-logins', { resolve: (siblings) => Math.max(...siblings) }),
        tellLogout(teller, 'cp-logins', { mode: 'cp' }),
      ])
    case 'tags':
      return tellTags(teller)
  }
}

/** A flag gets rising numbers, and every process reads each as soon as it is acknowledged. */
async function tellFlag(teller: Teller, name: string, options: MapOptions<number>): Promise<void> {
  const flags = (store: Store): ReplicatedMap<number> => store.map(name, options)
  let number = 0
  // A write in doubt can take effect after a later one.
  const inDoubt = new Set<number | undefined>()
  const write = async (by: Caller): Promise<Told<unknown>> => {
    const value = ++number
    const set = (store: Store): Promise<unknown> => flags(store).set('sale', value, { timeoutMs: 500 })
    const told = await teller.call(`${name}.set(sale, ${value})`, set, by)
    if (!told.isOk && told.error?.outcome !== 'none') inDoubt.add(value)
    return told
  }
  const read = async (by: Caller): Promise<void> => {
    const isBehindRemoval = teller.stage.site.isBehindRemoval(by)
    const told = await teller.call(`${name}.get(sale)`, (store) => flags(store).get('sale', { timeoutMs: 500 }), by)
    if (told.isOk && (told.value ?? 0) < number && !inDoubt.has(told.value))
      teller.report(
        'seen/stale',
        `${name}.get(sale) returns ${told.value} in ${by.name}, after ${number} was acknowledged`,
        teller.stage.site.hasWrongClocks ? 'clock' : name === 'r1w3' && isBehindRemoval && 'removed',
      )
  }
  const play = async (): Promise<void> => {
    for (const writer of teller.stage.callers())
      if ((await write(writer)).isOk) return void (await Promise.all(teller.stage.callers().map(read)))
  }
  await play()
  await teller.inRounds(play)
}

function abortedAtOnce(write: (signal: AbortSignal) => Promise<unknown>): Promise<unknown> {
  const controller = new AbortController()
  const written = write(controller.signal)
  controller.abort()
  return written
}

/** A write that is aborted at once can stay on one replica. Once a read has returned it, no later read returns the value before it. */
function tellAbandonedWrite(teller: Teller): Promise<void> {
  const drafts = (store: Store): ReplicatedMap<string> => store.map<string>('drafts')
  const abandon = (store: Store, key: string): Promise<unknown> =>
    abortedAtOnce((signal) => drafts(store).set(key, 'new', { signal }))
  return teller.inRounds(async (round) => {
    const [key, callers] = [`draft-${round}`, teller.stage.callers()]
    const inTurn = [...callers, ...callers].slice(round % callers.length).slice(0, callers.length)
    if (!(await teller.call(`drafts.set(${key})`, (store) => drafts(store).set(key, 'old'), inTurn[0])).isOk) return
    await teller.call(`drafts.set(${key}), aborted`, (store) => abandon(store, key), inTurn[0])
    await sleep(20)
    let hasSeenNew = false
    for (const caller of inTurn) {
      const told = await teller.call(`drafts.get(${key})`, (store) => drafts(store).get(key), caller)
      if (told.isOk && hasSeenNew && told.value !== 'new')
        teller.report('seen/back', `drafts.get(${key}) returns ${told.value} in ${caller.name}, after a read of new`)
      hasSeenNew ||= told.isOk && told.value === 'new'
    }
  })
}

const BALLS = ['red', 'green', 'blue', 'black', 'white', 'grey', 'pink', 'brown', 'gold']

/** A ball passes from key to key, and counts its moves. Each transaction deletes one key and fills another. Three maps have a leader each. */
async function tellTransfers(teller: Teller, number: number): Promise<void> {
  const ball = BALLS[number] as string
  const keys = ['left', 'middle', 'right'].map((place) => `${ball}-${place}`)
  const hands = (store: Store): ReplicatedMap<number> =>
    store.map<number>(`hands-${number % 3}`, { mode: 'cp', leader: true })
  const passed = (balls: readonly (number | undefined)[]): (number | undefined)[] =>
    keys.map((_, at) => balls.at(at - 1)).map((moves) => (moves === undefined ? undefined : moves + 1))
  if (!(await teller.call(`hands.set(${keys[0]})`, (store) => hands(store).set(keys[0] as string, 0))).isOk) return
  const moves = { least: 0, most: 0 }
  const pass = async (): Promise<boolean> => {
    const told = await teller.call('', (store) => hands(store).transact(keys, passed))
    if (told.isOk || told.error?.outcome !== 'none') moves.most++
    if (!told.isOk) return false
    const [count = 0, ...others] = told.value.filter((value) => value !== undefined)
    const what = `after ${moves.least} and at most ${moves.most} moves of the ${ball} ball, its keys have ${JSON.stringify(told.value)}`
    if (others.length > 0 || count <= moves.least || count > moves.most) teller.report('one/transaction', what)
    moves.least = count
    return true
  }
  // A leader has to end between the commit of a transaction and the writes of its keys.
  for (let dueAtMs = 0; teller.leftMs > 0;) {
    const isImminent = teller.isNearEvent({ aheadMs: 45, behindMs: 0 })
    const isDue = isImminent || teller.nowMs >= dueAtMs
    if (isDue) dueAtMs = teller.nowMs + 20_000
    if (!(isDue && (await pass()))) await sleep(20)
    else if (isImminent) await sleep(1)
  }
  await pass()
}

const TTL_MS = 800

/** A login is there until it expires, and gone afterwards, although an update that keeps its expiry runs at that moment. */
function tellExpiry(teller: Teller): Promise<void> {
  const logins = (store: Store): ReplicatedMap<number> => store.map<number>('logins')
  const report = (what: string): void => teller.report('seen/expiry', what, teller.stage.site.hasWrongClocks && 'clock')
  return teller.inRounds(async (round) => {
    const [key, fromMs] = [`user-${round}`, teller.nowMs]
    if (!(await teller.call(`logins.set(${key})`, (store) => logins(store).set(key, 0, { ttlMs: TTL_MS }))).isOk) return
    const goneAtMs = teller.nowMs + TTL_MS + 2
    const early = await teller.call(`logins.has(${key})`, (store) => logins(store).has(key))
    if (early.isOk && !early.value && teller.nowMs < fromMs + TTL_MS - 2) report(`${key} is gone before it expires`)
    await sleep(Math.max(0, fromMs + TTL_MS - 60 - teller.nowMs))
    let hasFoundNone = false
    const hit = async (hits: number | undefined): Promise<number> => {
      hasFoundNone ||= hits === undefined
      await sleep(100)
      return (hits ?? 0) + 1
    }
    await teller.call(`logins.update(${key}, keep)`, (store) => logins(store).update(key, hit, { ttlMs: 'keep' }))
    await sleep(Math.max(0, goneAtMs - teller.nowMs))
    const late = await teller.call(`logins.has(${key})`, (store) => logins(store).has(key))
    if (late.isOk && late.value && !hasFoundNone) report(`${key} is still there after it has expired`)
  })
}

async function backupOf(store: Store): Promise<BackupKeyspace> {
  return new BackupKeyspace(store, (await store.registered('archive')) as KeyspaceDefinition)
}

/** A key is saved, deleted, and much later filled again by an update. A restore of everything does not hide that. */
async function tellRestore(teller: Teller): Promise<void> {
  const archive = (store: Store): ReplicatedMap<string> => store.map<string>('archive')
  const copies: KeyCopy[] = []
  const steps = Object.entries<(store: Store) => Promise<unknown>>({
    set: (store) => archive(store).set('report', 'old'),
    backup: async (store) => {
      for await (const copy of (await backupOf(store)).copies('')) copies.push(copy)
    },
    delete: (store) => archive(store).delete('report'),
    update: (store) => archive(store).update('report', () => 'new'),
    restore: async (store) => {
      const target = await backupOf(store)
      for (const copy of copies) await target.restore(copy)
    },
  })
  for (const [name, work] of steps) {
    if (name === 'update') await sleep(teller.leftMs)
    if (!(await teller.call(`archive: ${name}`, work)).isOk) return
  }
  const told = await teller.call('archive.get(report)', (store) => archive(store).get('report'))
  if (told.isOk && told.value !== 'new')
    teller.report(
      'seen/restored',
      `after a restore, get returns ${told.value} for a key that was updated since the backup`,
      teller.stage.site.hasWrongClocks && 'clock',
    )
}

/** A key outlasts other quorums or fewer copies, and does not outlast a drop. */
async function tellAlterAndDrop(teller: Teller): Promise<void> {
  const scratch = (store: Store): ReplicatedMap<string> => store.map<string>('scratch')
  let waiting: readonly string[] = []
  const call = <Value>(text: string, work: (store: Store) => Promise<Value>): Promise<Told<Value>> => {
    if (waiting.length === 0) return teller.call(text, work)
    // A client may reach only replicas that wait.
    const told = teller.stage.callers().filter(({ store }) => store instanceof Node && !waiting.includes(store.id))
    teller.stage.site.excuse('untold', teller.stage.callers().length - told.length)
    return told[0] === undefined ? Promise.resolve({ isOk: false }) : teller.call(text, work, told[0])
  }
  const expect = async (value: string | undefined, after: string): Promise<void> => {
    const told = await call('scratch.get(note)', (store) => scratch(store).get('note'))
    if (told.isOk && told.value !== value)
      teller.report('seen/redefined', `after ${after}, get returns ${told.value}, and not ${value}`)
  }
  if (!(await teller.call('scratch.set(note)', (store) => scratch(store).set('note', 'first'))).isOk) return
  // What a replica keeps of collected and expiring keys has to go with the map.
  await teller.call('scratch: a key that expires', (store) => scratch(store).set('draft', 'first', { ttlMs: 1_000 }))
  await sleep(teller.leftMs / 3)
  const options = Math.random() < 0.5 ? { n: 2 } : { r: 1, w: 3 }
  const alter = (store: Store): Promise<unknown> =>
    store.alterKeyspace('scratch', options, { signal: AbortSignal.timeout(5_000) })
  await teller.call(`alterKeyspace(scratch, ${JSON.stringify(options)})`, alter)
  await expect('first', 'an alter')
  await sleep(teller.leftMs / 2)
  const dropped = await teller.stage.site.removals.dropping('scratch', () =>
    teller.call('dropKeyspace(scratch)', (store) => store.dropKeyspace('scratch')),
  )
  if (!dropped.isOk) return
  waiting = dropped.value.waiting
  await expect(undefined, 'a drop')
  if ((await call('scratch.set(note)', (store) => scratch(store).set('note', 'second'))).isOk)
    await expect('second', 'a drop and a set')
}

const NOTES = ['a', 'b', 'c', 'd']

async function fillNotes(teller: Teller, name: string): Promise<boolean> {
  const entries = NOTES.map((key) => [key, 'note'] as const)
  return (await teller.call(`${name}.setMany`, (store) => store.map(name).setMany(entries))).isOk
}

/** Keys are deleted while a replica is away. As soon as it is back, the map is altered. */
async function tellAlterAfterDeletes(teller: Teller): Promise<void> {
  const { callers } = teller.stage
  const reached = ({ machine, store }: Caller): number => {
    const members = machine.run(() => store.members())
    return members.filter(({ state }) => state === 'reachable').length / members.length
  }
  if (!(await fillNotes(teller, 'notes'))) return
  const inMajority = (): Caller | undefined => callers().find((caller) => reached(caller) > 0.5 && reached(caller) < 1)
  while (teller.leftMs > 2_000 && inMajority() === undefined) await sleep(250)
  await sleep(Math.min(teller.leftMs, 300))
  const deleted: string[] = []
  const deleter = inMajority()
  for (const key of NOTES.slice(1))
    if ((await teller.call(`notes.delete(${key})`, (store) => store.map('notes').delete(key), deleter)).isOk)
      deleted.push(key)
  while (teller.leftMs > 0 && callers().some((caller) => reached(caller) < 1)) await sleep(25)
  await alterAndRead(teller, 'notes', deleted)
}

/** A read spreads an aborted delete to a write quorum. The last replica lacks it, although it was never away and has nothing to catch up on. */
async function tellAlterAfterAbandonedDeletes(teller: Teller): Promise<void> {
  if (!(await fillNotes(teller, 'memos'))) return
  const [deleter] = teller.stage.callers()
  const deleted: string[] = []
  for (const key of NOTES.slice(1)) {
    const abandon = (store: Store): Promise<unknown> =>
      abortedAtOnce((signal) => store.map('memos').delete(key, { signal }))
    await teller.call(`memos.delete(${key}), aborted`, abandon, deleter)
    await sleep(20)
    const told = await teller.call(`memos.get(${key})`, (store) => store.map('memos').get(key), deleter)
    if (told.isOk && told.value === undefined) deleted.push(key)
  }
  await alterAndRead(teller, 'memos', deleted)
}

/** Alters the map to read from any one replica. Every process then finds the first key, and none of the deleted ones. */
async function alterAndRead(teller: Teller, name: string, deleted: readonly string[]): Promise<void> {
  const { callers, site } = teller.stage
  const alter = (store: Store): Promise<unknown> =>
    store.alterKeyspace(name, { r: 1, w: 3 }, { signal: AbortSignal.timeout(5_000) })
  await teller.call(`alterKeyspace(${name})`, alter)
  const check = async (caller: Caller): Promise<void> => {
    const isBehindRemoval = site.isBehindRemoval(caller)
    const told = await teller.call(`${name}.getMany`, (store) => store.map(name).getMany(['a', ...deleted]), caller)
    const found = told.isOk && told.value.errors.size === 0 ? [...told.value.keys()].join() : 'a'
    const what = `after an alter of ${name}, ${caller.name} finds [${found}] of a kept key a and the deleted keys ${deleted.join()}`
    if (found !== 'a') teller.report('seen/redefined', what, isBehindRemoval && 'removed')
  }
  await Promise.all(callers().map(check))
}

/** An addition that fails is repeated as its error says, and counts once. */
async function tellRetries(teller: Teller): Promise<void> {
  const count = { acknowledged: 0, inDoubt: 0 }
  await teller.inRounds(async () => {
    let [operation, mayCount] = [undefined as string | undefined, false]
    for (let attempt = 0; attempt < 3; attempt++, await sleep(500)) {
      const told = await teller.call('visits.add(home)', (store) =>
        store.map('visits', { type: 'counter' }).add('home', 1, { operation }),
      )
      if (told.isOk) return void count.acknowledged++
      mayCount ||= told.error?.outcome !== 'none'
      if (told.error === undefined || told.error.retry === 'no') break
      if (told.error.retry === 'same-operation') operation = told.error.operation
    }
    if (mayCount) count.inDoubt++
  })
  const told = await teller.call('visits.get(home)', (store) => store.map('visits', { type: 'counter' }).get('home'))
  const { acknowledged, inDoubt } = count
  if (told.isOk && (told.value < acknowledged || told.value > acknowledged + inDoubt))
    teller.report(
      'seen/count',
      `${acknowledged} additions were acknowledged and ${inDoubt} are in doubt, and the count is ${told.value}`,
    )
}
