/** Most drawn calls come while the world changes. These come once it has been unchanged, so that the law Served has calls to judge. */
import type { Calls } from './calls.ts'
import type { Call } from './plan.ts'
import { QUIET_MS } from './served.ts'
import type { Caller, Site } from './site.ts'

const KINDS = ['set', 'get', 'update', 'watch', 'scan', 'delete', 'setMany'] as const
/** The times of the rounds after a change. The second one is for maps with a leader. */
const ROUNDS_MS = [QUIET_MS, 3 * QUIET_MS]
const PROBES_MAX = 80

export class Probes {
  readonly #site: Site
  readonly #calls: Calls
  /** The maps of which all replicas have got the key that watchers ask for. */
  readonly #watched = new Set<string>()
  #count = 0
  #last = { changedAtMs: -1, rounds: 0 }

  constructor(site: Site, calls: Calls) {
    this.#site = site
    this.#calls = calls
  }

  /** Creates the maps, and tells the judge of them. */
  async prepare([caller]: readonly Caller[]): Promise<void> {
    if (caller === undefined) return
    for (const [map, { mode }] of Object.entries(this.#site.plan.maps)) {
      const call = { kind: 'set', by: 0, map, keys: [`${map}9999`], ...(mode === 'ap' && { level: 'all' }) } as const
      const [write] = await this.#calls.make(caller, call)
      if (write?.outcome === 'ok') this.#watched.add(map)
    }
    this.#calls.served.learn(await caller.machine.run(() => caller.store.registeredKeyspaces()).catch(() => []))
  }

  stop(): void {
    this.#count = PROBES_MAX
  }

  tick(callers: readonly Caller[]): void {
    const { pods, plan } = this.#site
    const { changedAtMs } = this.#calls.served
    if (changedAtMs !== this.#last.changedAtMs) this.#last = { changedAtMs, rounds: 0 }
    if (this.#count >= PROBES_MAX || pods.nowMs - changedAtMs < (ROUNDS_MS[this.#last.rounds] ?? Infinity)) return
    this.#last.rounds++
    for (const map of Object.keys(plan.maps)) {
      for (const caller of callers) void this.#calls.make(caller, this.#next(map))
    }
  }

  #next(map: string): Call {
    const { plan, harmedDisks } = this.#site
    const kind = KINDS[(plan.seed + this.#count++) % (plan.maps[map]?.type === undefined ? KINDS.length : 2)] ?? 'set'
    if (kind === 'watch' || kind === 'get')
      return { kind, by: 0, map, keys: [`${map}9999`], wasStored: harmedDisks === 0 && this.#watched.has(map) }
    return { kind, by: 0, map, keys: [`${map}${9_000 + this.#count}`] }
  }
}
