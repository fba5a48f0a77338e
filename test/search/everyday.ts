/** Stories of everyday calls: a paged inbox, a session that is logged out while it is extended, and a burst of changes of one set. */
import { setTimeout as sleep } from 'node:timers/promises'
import { REMOVE, type MapOptions, type ReplicatedMap, type Store } from '../../src/index.ts'
import type { Teller, Told } from './teller.ts'

const PAGE = 4
const MAILS = 6

/** What is known of the keys or elements of one writer. A call in doubt can take effect at any time. */
class Expected {
  readonly #there = new Set<string>()
  readonly #inDoubt = new Set<string>()

  note(told: Told<unknown>, names: readonly string[], { isThere }: { readonly isThere: boolean }): void {
    for (const name of names) {
      if (!told.isOk) this.#inDoubt.add(name)
      else if (isThere) this.#there.add(name)
      else this.#there.delete(name)
    }
  }

  /** The sure ones among these, and all that have to be there, highest first. */
  beside(found: readonly string[]): { readonly found: string; readonly wanted: string } {
    const sure = (names: readonly string[]): string => names.filter((name) => !this.#inDoubt.has(name)).join()
    return { found: sure(found), wanted: sure([...this.#there].toSorted().toReversed()) }
  }
}

/** Mails arrive, and an update removes some. Reverse pages then show the rest, newest first. */
export function tellInbox(teller: Teller, name: string, options: MapOptions<string>): Promise<void> {
  const inbox = (store: Store): ReplicatedMap<string> => store.map(name, options)
  const expected = new Expected()
  const list = async (store: Store): Promise<string[]> => {
    const keys: string[] = []
    for (let count = PAGE; count === PAGE;) {
      const page = await Array.fromAsync(inbox(store).keys({ reverse: true, before: keys.at(-1), limit: PAGE }))
      count = page.length
      keys.push(...page)
    }
    return keys
  }
  return teller.inRounds(async (round) => {
    const keys = Array.from({ length: MAILS }, (_, at) => `mail-${round}${at}`)
    const sent = await teller.call(`${name}.setMany`, (store) => inbox(store).setMany(keys.map((key) => [key, key])))
    expected.note(sent, keys, { isThere: true })
    for (const key of keys.slice(-2)) {
      const removed = await teller.call(`${name}.update(${key}, REMOVE)`, (store) =>
        inbox(store).update(key, () => REMOVE),
      )
      expected.note(removed, [key], { isThere: false })
    }
    const told = await teller.call(`${name}.keys(reverse)`, list)
    const { found, wanted } = expected.beside(told.isOk ? told.value : [])
    if (told.isOk && found !== wanted)
      teller.report(
        'seen/listed',
        `${name} lists [${found}], and not [${wanted}]`,
        teller.stage.site.hasWrongClocks && 'clock',
      )
  })
}

/** One process extends a session while another logs it out. Afterwards it is gone. */
export function tellLogout(teller: Teller, name: string, options: MapOptions<number>): Promise<void> {
  const logins = (store: Store): ReplicatedMap<number> => store.map(name, options)
  // A handle with `resolve` refuses `expire`.
  const plain = 'resolve' in options ? {} : options
  return teller.inRounds(async (round) => {
    const key = `user-${round}`
    if (!(await teller.call(`${name}.set(${key})`, (store) => logins(store).set(key, 1))).isOk) return
    const how = options.mode === 'cp' || round % 2 === 0 ? {} : { level: 'one' }
    const [, deleted] = await Promise.all([
      teller.call(`${name}.expire(${key})`, (store) => store.map(name, plain).expire(key, 600_000, how)),
      sleep(Math.random() * 4).then(() => teller.call(`${name}.delete(${key})`, (store) => logins(store).delete(key))),
    ])
    const told = await teller.call(`${name}.has(${key})`, (store) => logins(store).has(key))
    if (deleted.isOk && told.isOk && told.value)
      teller.report(
        'seen/revived',
        `${key} of ${name} is there after its delete`,
        teller.stage.site.hasWrongClocks && 'clock',
      )
  })
}

/** One process adds tags to a set without waiting, and removes some again. */
export function tellTags(teller: Teller): Promise<void> {
  const tags = (store: Store) => store.map<string>('tags', { type: 'set' })
  const expected = new Expected()
  return teller.inRounds(async (round) => {
    const names = Array.from({ length: MAILS }, (_, at) => `tag-${round}${at}`)
    const removed = names.slice(MAILS / 2)
    const changed = await teller.call('tags: a burst', (store) =>
      Promise.all([
        ...names.map((tag) => tags(store).add('post', tag)),
        ...removed.map((tag) => tags(store).remove('post', tag)),
      ]),
    )
    expected.note(changed, names, { isThere: true })
    expected.note(changed, removed, { isThere: false })
    const told = await teller.call('tags.get(post)', (store) => tags(store).get('post'))
    const { found, wanted } = expected.beside(told.isOk ? [...told.value].toSorted().toReversed() : [])
    if (told.isOk && found !== wanted) teller.report('seen/listed', `the set has [${found}], and not [${wanted}]`)
  })
}
