/**
 * The law Seen for updates: those at the default quorums add up. All processes update one key. Each update stores its number, and notes
 * the number that its function got, so the last value leads back through every update that counts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Caller } from './site.ts'
import type { Teller } from './teller.ts'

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

/** The pause between two updates of a process: as a rule, after a weak one, and while a process starts. */
const CALM_MS = 1_200
const WEAK_MS = 200
const BUSY_MS = 25
const START_MS = 700
const BUSY_UPDATES_MAX = 900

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

/** With `hasWeak`, an update that fails at the default quorums without an effect is followed by one at `one`. */
export async function tellCart(teller: Teller, { hasWeak }: { readonly hasWeak: boolean }): Promise<void> {
  const { site, callers } = teller.stage
  const updates: CartUpdate[] = []
  const dueAtMs = new Map<string, number>()
  const add = async (caller: Caller, isStrict: boolean): Promise<void> => {
    const update: CartUpdate = { isStrict, beganAtMs: teller.nowMs, endedAtMs: Infinity, parent: undefined }
    const number = updates.push(update) - 1
    const change = (parent: number | undefined): number => ((update.parent = parent), number)
    const how = isStrict ? {} : { level: 'one' }
    const told = await teller.call('', (store) => store.map<number>('carts').update('alice', change, how), caller)
    if (told.isOk) update.endedAtMs = teller.nowMs
    else if (hasWeak && isStrict && told.error?.outcome === 'none') {
      await add(caller, false)
      dueAtMs.set(caller.name, teller.nowMs + WEAK_MS)
    }
  }
  const open = new Map<string, Promise<unknown>>()
  for (; teller.leftMs > 0; await sleep(BUSY_MS / 2)) {
    const isStarting = site.pods.live.some((pod) => pod.isRunning && teller.nowMs - pod.readySinceMs < START_MS)
    const isBusy = isStarting && updates.length < BUSY_UPDATES_MAX && site.controller.count > 1
    for (const caller of callers().filter(({ name }) => !open.has(name))) {
      if (!isBusy && teller.nowMs < (dueAtMs.get(caller.name) ?? 0)) continue
      dueAtMs.set(caller.name, teller.nowMs + 2 * CALM_MS * Math.random())
      const added = add(caller, true).then(() => sleep(BUSY_MS * Math.random()))
      open.set(
        caller.name,
        added.finally(() => open.delete(caller.name)),
      )
    }
  }
  await Promise.all(open.values())
  const last = await teller.call('carts.get(alice)', (store) => store.map<number>('carts').get('alice'))
  for (const lost of last.isOk ? lostAmong(updates, last.value) : []) judge(teller, updates, lost)
}

function judge(teller: Teller, updates: readonly CartUpdate[], { number, hasRival }: LostUpdate): void {
  const { site } = teller.stage
  const { beganAtMs: fromMs, endedAtMs: toMs } = updates[number] as CartUpdate
  const what = `the update of a cart at ${(fromMs / 1_000).toFixed(3)} s was acknowledged, and does not count`
  if (hasRival) teller.report('seen/lost', what, site.isDisturbed({ fromMs, toMs }) && 'concurrent')
  else
    teller.report(
      'seen/erased',
      `${what}: only weak or later updates have taken its place`,
      site.hasWrongClocks && 'clock',
    )
}
