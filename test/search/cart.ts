/**
 * The law Seen for updates: those at the default quorums add up. All processes update the same keys. Each update stores its number, and notes
 * the number that its function got, so the last value leads back through every update that counts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { append } from '../../src/core/base/append.ts'
import type { Caller } from './site.ts'
import type { Teller, Told } from './teller.ts'

export interface CartUpdate {
  readonly isStrict: boolean
  readonly beganAtMs: number
  /** `Infinity` unless it was acknowledged. */
  endedAtMs: number
  /** The update whose result its function got last. */
  parent: number | undefined
}

/** An acknowledged strict update that does not count. */
export interface LostUpdate {
  readonly number: number
  /** Whether a strict update that began before its end has taken its place. Otherwise only weak or later ones have. */
  readonly hasRival: boolean
}

/** The pause between two updates of a process: as a rule, after a weak one, and while a process starts or a link is cut. */
const CALM_MS = 1_200
const WEAK_MS = 200
const BUSY_MS = 25
const START_MS = 700
const BUSY_UPDATES_MAX = 900
const CARTS = 16

export function lostAmong(updates: readonly CartUpdate[], last: number | undefined): readonly LostUpdate[] {
  const lineOf = (from: number | undefined): Set<number> => {
    const line = new Set<number>()
    for (let at = from; at !== undefined && !line.has(at); at = updates[at]?.parent) line.add(at)
    return line
  }
  const counted = lineOf(last)
  return updates.flatMap(({ isStrict, endedAtMs }, number) => {
    if (!isStrict || endedAtMs === Infinity || counted.has(number)) return []
    const own = lineOf(number)
    const winners = [...counted].filter((other) => !own.has(other)).map((other) => updates[other] as CartUpdate)
    return [{ number, hasRival: winners.some((other) => other.isStrict && other.beganAtMs <= endedAtMs) }]
  })
}

/** The updates of some carts. */
class Carts {
  readonly #teller: Teller
  readonly #updates = new Map<string, CartUpdate[]>()

  constructor(teller: Teller) {
    this.#teller = teller
  }

  async add(key: string, caller: Caller, isStrict = true): Promise<Told<unknown>> {
    const teller = this.#teller
    const update: CartUpdate = { isStrict, beganAtMs: teller.nowMs, endedAtMs: Infinity, parent: undefined }
    append(this.#updates, key, update)
    const number = (this.#updates.get(key) as CartUpdate[]).length - 1
    const change = (parent: number | undefined): number => {
      update.parent = parent
      return number
    }
    const how = isStrict ? {} : { level: 'one' }
    const told = await teller.call('', (store) => store.map<number>('carts').update(key, change, how), caller)
    if (told.isOk) update.endedAtMs = teller.nowMs
    return told
  }

  async judge(): Promise<void> {
    for (const [key, updates] of this.#updates) {
      const last = await this.#teller.call(`carts.get(${key})`, (store) => store.map<number>('carts').get(key))
      for (const lost of last.isOk ? lostAmong(updates, last.value) : []) this.#judge(key, updates, lost)
    }
  }

  #judge(key: string, updates: readonly CartUpdate[], { number, hasRival }: LostUpdate): void {
    const teller = this.#teller
    const { site } = teller.stage
    const { beganAtMs } = updates[number] as CartUpdate
    const what = `the update of ${key} at ${(beganAtMs / 1_000).toFixed(3)} s was acknowledged, and does not count`
    const erased = `${what}: only weak or later updates have taken its place`
    if (hasRival) teller.report('seen/lost', what)
    else
      teller.report('seen/erased', erased, site.hasWrongClocks && updates.some(({ isStrict }) => !isStrict) && 'clock')
  }
}

/** One busy cart. With `hasWeak`, an update that fails at the default quorums without an effect is followed by one at `one`. */
export async function tellCart(teller: Teller, { hasWeak }: { readonly hasWeak: boolean }): Promise<void> {
  const { site, callers } = teller.stage
  const carts = new Carts(teller)
  const dueAtMs = new Map<string, number>()
  let count = 0
  const add = async (caller: Caller): Promise<void> => {
    count++
    const told = await carts.add('alice', caller)
    if (!hasWeak || told.isOk || told.error?.outcome !== 'none') return
    count++
    await carts.add('alice', caller, false)
    dueAtMs.set(caller.name, teller.nowMs + WEAK_MS)
  }
  const open = new Map<string, Promise<unknown>>()
  for (; teller.leftMs > 0; await sleep(BUSY_MS / 2)) {
    const isStarting = site.pods.live.some((pod) => pod.isRunning && teller.nowMs - pod.readySinceMs < START_MS)
    // Processes that do not reach each other, and both reach a third, can each have a majority.
    const running = site.pods.live.filter(({ isRunning }) => isRunning)
    const isBridged = running.some((one) =>
      running.some(
        (other) =>
          !site.areLinked(one, other) &&
          running.some((third) => site.areLinked(one, third) && site.areLinked(other, third)),
      ),
    )
    const isBusy = (isStarting || isBridged) && count < BUSY_UPDATES_MAX && site.controller.count > 1
    for (const caller of callers().filter(({ name }) => !open.has(name))) {
      if (!isBusy && teller.nowMs < (dueAtMs.get(caller.name) ?? 0)) continue
      dueAtMs.set(caller.name, teller.nowMs + 2 * CALM_MS * Math.random())
      const added = add(caller).then(() => sleep(BUSY_MS * Math.random()))
      open.set(
        caller.name,
        added.finally(() => open.delete(caller.name)),
      )
    }
  }
  await Promise.all(open.values())
  await carts.judge()
}

/**
 * On one busy key, all callers wait behind the first update that meets a stall. Here each update begins whatever has become of the
 * earlier ones. Many are in flight when an event begins, and more follow for as long as a stall can last.
 */
export async function tellManyCarts(teller: Teller): Promise<void> {
  const carts = new Carts(teller)
  const added: Promise<unknown>[] = []
  const pick = (length: number): number => Math.floor(Math.random() * length)
  for (let dueAtMs = 0; teller.leftMs > 0 && added.length < BUSY_UPDATES_MAX;) {
    await sleep(teller.isNearEvent({ aheadMs: 2 * BUSY_MS, behindMs: 0 }) ? 1 : BUSY_MS)
    const isImminent = teller.isNearEvent({ aheadMs: 12, behindMs: 0 })
    if (!isImminent && teller.nowMs < dueAtMs) continue
    dueAtMs = teller.nowMs + (teller.isNearEvent({ aheadMs: 0, behindMs: 5_500 }) ? 2 * BUSY_MS : CALM_MS)
    const callers = teller.stage.callers()
    const caller = callers[pick(callers.length)]
    if (caller !== undefined) added.push(carts.add(`cart-${pick(CARTS)}`, caller))
  }
  await Promise.all(added)
  await carts.judge()
}
