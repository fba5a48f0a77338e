/** The law Seen for sessions: every read shows the session's writes or fails, and in a healthy cluster it does not fail. */
import type { ReplicatedMap } from '../../src/index.ts'
import type { Caller } from './site.ts'
import type { Teller, Told } from './teller.ts'

type Drafts = ReplicatedMap<string>

async function firstValueOf(drafts: Drafts, key: string): Promise<string | undefined> {
  const watcher = drafts.watch({ key })
  const first = await watcher.next()
  await watcher.return(undefined)
  return (first.value as { readonly value: string | undefined }).value
}

const READS = Object.entries<(drafts: Drafts, key: string) => Promise<string | undefined>>({
  get: (drafts, key) => drafts.get(key),
  values: async (drafts, key) => (await drafts.values({ prefix: key }).next()).value as string | undefined,
  watch: firstValueOf,
})

/** A session at `one` on a single key, whose token goes from process to process. */
class User {
  readonly #teller: Teller
  readonly #key: string
  #token: string | undefined
  #reads = 0
  /** What a read may return; `undefined` while that can be anything. */
  #allowed: ReadonlySet<string | undefined> | undefined
  readonly #inDoubt = new Set<string | undefined>()
  /** When the last write began, if at most one replica has confirmed it. */
  #exposedAtMs: number | undefined

  constructor(teller: Teller, key: string) {
    this.#teller = teller
    this.#key = key
  }

  async write(value: string | undefined, { level = 'one', by }: { level?: string; by?: Caller } = {}): Promise<void> {
    const [key, atMs] = [this.#key, this.#teller.nowMs]
    const write = (drafts: Drafts) =>
      value === undefined ? drafts.delete(key, { level }) : drafts.set(key, value, { level })
    const told = await this.#call(`set(${key}, ${value})`, write, by)
    if (told.isOk) this.#exposedAtMs = level === 'one' || told.value.reached < 2 ? atMs : undefined
    else if (told.error?.outcome !== 'none') this.#inDoubt.add(value)
    this.#allowed = told.isOk ? new Set([value, ...this.#inDoubt]) : undefined
  }

  /** Another program writes the key, without the session. */
  async overrule(value: string | undefined): Promise<void> {
    const key = this.#key
    this.#allowed = undefined
    await this.#teller.call(`drafts.set(${key}, ${value})`, (store) =>
      value === undefined ? store.map('drafts').delete(key, { level: 'all' }) : store.map('drafts').set(key, value),
    )
  }

  async read(): Promise<void> {
    const teller = this.#teller
    const { site } = teller.stage
    const [name, how] = READS[this.#reads++ % READS.length] as (typeof READS)[number]
    const fromMs = teller.nowMs
    const wasHealthy = teller.isHealthySince(fromMs)
    const told = await this.#call(`${name}(${this.#key})`, (drafts) => how(drafts, this.#key))
    const what = `${name}(${this.#key}) in a session`
    if (told.isOk && this.#allowed?.has(told.value) === false)
      teller.report(
        'seen/session',
        `${what} returns ${told.value}, and not its own write`,
        site.hasWrongClocks && 'clock',
      )
    if (told.isOk || !wasHealthy || !teller.isHealthySince(fromMs)) return
    const since = { fromMs: this.#exposedAtMs ?? Infinity, toMs: fromMs }
    const mayBeLost = since.fromMs < Infinity && (site.hasLostData || site.isDisturbed(since))
    teller.report(
      'seen/session-fails',
      `${what} fails in a healthy cluster: ${told.error?.message}`,
      mayBeLost && 'exposed',
    )
  }

  #call<Value>(text: string, work: (drafts: Drafts) => Promise<Value>, by?: Caller): Promise<Told<Value>> {
    return this.#teller.call(
      `drafts.${text} in a session`,
      async (store) => {
        const session = store.session(this.#token)
        const value = await work(store.map<string>('drafts', { level: 'one' }).with(session))
        this.#token = session.token
        return value
      },
      by,
    )
  }
}

/**
 * One user writes, and reads at once elsewhere. In each round, every process also writes a new key, which is read in the next round and
 * in the end, when that process may be gone. A stranger deletes the keys of two more users, and writes those anew in the end.
 */
export async function tellSession(teller: Teller): Promise<void> {
  const overruled = await Promise.all(
    ['one', 'quorum'].map(async (level) => {
      const user = new User(teller, `shared-${level}`)
      await user.write('first', { level })
      await user.overrule(undefined)
      return user
    }),
  )
  const own = new User(teller, 'own')
  const visitors: User[][] = []
  await teller.inRounds(async (round) => {
    await own.write(round % 4 === 3 ? undefined : `draft ${round}`)
    await Promise.all([own, ...(visitors.at(-1) ?? [])].map((user) => user.read()))
    const arriving = teller.stage.callers().map(async (by, at) => {
      const user = new User(teller, `note-${round}-${at}`)
      await user.write('first', { by })
      return user
    })
    visitors.push(await Promise.all(arriving))
  })
  await Promise.all(overruled.map((user) => user.overrule('anew')))
  await Promise.all([...overruled, ...visitors.flat()].map((user) => user.read()))
}
