/**
 * The law Served: a call needs the quorum of its level, and nothing else.
 *
 * The judge takes from the store only where keys are placed and which replicas recover lost data. It judges a call if the world
 * has been unchanged from some heartbeats before its start to its end.
 */
import { presentIn } from '../../src/core/model/membership/layout.ts'
import { partsOf, placementOf, type PreferenceList } from '../../src/core/model/membership/placement.ts'
import { publicName } from '../../src/core/model/membership/places.ts'
import { lostZonesIn } from '../../src/core/model/membership/zones.ts'
import type { KeyspaceDefinition, Store } from '../../src/index.ts'
import { zoneOf, type Pod } from './platform/pods.ts'
import { textOf, type Exception, type Operation } from './history.ts'
import { mayMissReplacement } from './kept.ts'
import { EXPRESSIONS, isMet, levelOf, namesAbsent, sidesOf, type Copy } from './levels.ts'
import { isAmong, namedLevel, type MapPlan } from './plan.ts'
import type { Caller, Site } from './site.ts'

/** Failures are detected within two heartbeats, and a link that has healed is dialed again within about as many. */
export const QUIET_MS = 4_500
/** A new leader has to wait for the lease of the last one. */
const LEADER_MS = 10_000
/** A process that restarts on its disk waits this long for the others (docs/start/services.md). */
const OPEN_MS = 25_000

/** `unsure`: the process can be reached, but starts, stops, recovers, or has trouble with its disk. */
type Health = 'up' | 'unsure' | 'down'

export class ServedLaw {
  /** The calls that had to succeed or had to fail. */
  judged = 0
  readonly definitions = new Map<string, KeyspaceDefinition>()
  readonly #site: Site
  readonly #opened = new WeakMap<Store, Set<string>>()
  readonly #wasReady = new WeakSet<Store>()
  #world = ''
  readonly #changes = [0]

  constructor(site: Site) {
    this.#site = site
  }

  /** The time of the last change of a process, a link, a disk or the members. */
  get changedAtMs(): number {
    const { pods, rewirings } = this.#site
    const states = this.#pods.map(({ name, run, node, isPaused, deleted, machine }) => {
      const { isFull, flushMs, changesMax } = machine.disk
      const isRecovered = node?.host.wiring.replica && node.host.wiring.replica.standing.state === 'voting'
      return [
        name,
        run,
        node?.memberChanges.layout.number,
        isRecovered,
        isPaused,
        deleted === undefined,
        isFull,
        flushMs,
        changesMax,
      ]
    })
    const world = String([rewirings, ...this.#site.world.ports.refused, ...states])
    if (world !== this.#world) this.#changes.push(pods.nowMs)
    this.#world = world
    return this.#changes.at(-1) as number
  }

  /** Whether nothing has changed or was disturbed from well before this time to its end. */
  wasCalm(fromMs: number, toMs: number): boolean {
    const hasChanged = this.#changes.some((atMs) => atMs > fromMs - QUIET_MS && atMs <= toMs)
    return !hasChanged && !this.#site.isSlow && !this.#site.isDisturbed({ fromMs, toMs })
  }

  get #pods(): readonly Pod[] {
    return this.#site.pods.all.filter(({ isGone }) => !isGone)
  }

  /** Notes where the keys of the maps are placed. */
  learn(definitions: readonly KeyspaceDefinition[]): void {
    for (const definition of definitions) this.definitions.set(definition.name, definition)
  }

  /** Returns the function to call when all keys of the call have ended, with the first error. */
  begin(caller: Caller, operations: readonly Operation[]): (error: string | undefined) => void {
    const site = this.#site
    const [first] = operations
    if (first === undefined) return () => {}
    const { changedAtMs } = this
    const map = site.plan.maps[first.map] as MapPlan
    const opened = this.#opened.get(caller.store) ?? new Set()
    const wasOpen = opened.has(first.map)
    const isQuiet = first.beganAtMs - changedAtMs >= (map.leader === true ? LEADER_MS : QUIET_MS)
    const health = isQuiet ? this.#healthFor(caller) : undefined
    const verdict = health && this.#expected(caller, operations, health)
    const excuse = health && verdict === true ? this.#excuse(caller, first, { health, wasOpen }) : undefined
    return (error) => {
      if (error === undefined) this.#opened.set(caller.store, opened.add(first.map))
      if (verdict === undefined || this.changedAtMs !== changedAtMs) return
      // A replica answers before its `open()` has resolved, so it can return during a call without a change of the world.
      if (!verdict && error === undefined && this.#expected(caller, operations, this.#healthFor(caller)) !== false)
        return
      if (excuse !== undefined) return void (error !== undefined && site.excuse(excuse))
      this.judged++
      const what = `${textOf(first)}, with the members ${health?.join(' ')},`
      const tookMs = Math.round(site.pods.nowMs - first.beganAtMs)
      if (verdict && error !== undefined) site.report({ kind: 'served/refused', what: `${what} fails: ${error}` })
      else if (!verdict && error === undefined) site.report({ kind: 'served/lowered', what: `${what} succeeds` })
      else if (verdict && wasOpen && this.#hasLeftRegion(first, tookMs))
        site.report({ kind: 'served/far', what: `${what} takes ${tookMs} ms` })
    }
  }

  /** Checks that processes open, and stay ready. Call it several times a second. */
  watch(): void {
    const site = this.#site
    const isQuiet = site.pods.nowMs - this.changedAtMs >= QUIET_MS && !site.isSlow
    for (const pod of site.pods.live.filter(({ isPaused }) => !isPaused)) {
      const { name, node, machine, slot, readySinceMs } = pod
      if (node !== undefined && readySinceMs < Infinity) this.#wasReady.add(node)
      else if (!isQuiet || !hasGoodDisk(pod)) continue
      else if (node === undefined) this.#checkOpens(pod)
      else if (this.#wasReady.has(node)) this.#checkReady({ name, machine, slot, store: node })
    }
  }

  /**
   * The reason why a fleet that is not at rest in the end should be: it has lost at most one of three or more holders, and the others
   * are healthy. `undefined` if it may wait for an operator.
   */
  whyStuck(caller: Caller): string | undefined {
    const { pods, plan, harmedDisks } = this.#site
    const health = this.#healthFor(caller)
    const holders = caller.store.memberChanges.layout.now.holders.map((holder) => health[holder])
    const waiting = pods.live.find(({ readySinceMs }) => readySinceMs === Infinity)
    const lost = holders.filter((state) => state !== 'up')
    if (waiting === undefined || plan.setting.hasIds === true || holders.length < 3) return undefined
    if (lost.length > 1 || lost[0] === 'unsure' || harmedDisks > 1 || pods.live.length < holders.length)
      return undefined
    if (lost.length > 0 && Object.values(plan.maps).some(({ mode, n }) => mode === 'cp' && n === 1))
      return void this.#site.exceptions.add('register')
    if (caller.store.memberChanges.layout.members.some(({ isUnfit }) => isUnfit))
      return void this.#site.exceptions.add('unfit')
    const why = waiting.machine.run(() => waiting.node?.health().obstacles[0]?.message) ?? 'it does not open'
    return `${waiting.name} never becomes ready, with the holders ${holders.join(' ')}: ${why}`
  }

  #checkOpens({ name, restartedAtMs }: Pod): void {
    const { pods, plan, harmedDisks } = this.#site
    const isPlain = harmedDisks === 0 && pods.all.length === plan.setting.pods && pods.all.length >= 3
    if (isPlain && pods.nowMs - Math.max(restartedAtMs, this.changedAtMs) > OPEN_MS)
      this.#site.report({ kind: 'served/closed', what: `${name} does not open on its disk within ${OPEN_MS} ms` })
  }

  #checkReady(caller: Caller): void {
    const { name, machine, store } = caller
    const health = this.#healthFor(caller)
    const [obstacle] = machine.run(() => store.health().obstacles)
    const { holders } = store.memberChanges.layout.now
    const lost = holders.filter((holder) => health[holder] !== 'up').length
    if (obstacle?.code === 'no-quorum' && holders.length >= 3 && lost <= 1 && !health.includes('unsure'))
      this.#site.report({ kind: 'served/unready', what: `${name} is no longer ready: ${obstacle.message}` })
  }

  /** By index of the member. */
  #healthFor(caller: Caller): readonly Health[] {
    const site = this.#site
    const { layout } = caller.store.memberChanges
    const urls = new Map(caller.machine.run(() => caller.store.members()).map(({ id, url }) => [id, url]))
    const secret = this.#pods.find(({ node }) => node === caller.store)?.release.options?.secret
    return layout.members.map((member, index) => {
      const id = publicName(member)
      const url = urls.get(id)
      const isIt = (pod: Pod): boolean =>
        url === undefined ? pod.node === caller.store : url.includes(`/${pod.address}:`)
      const pod = presentIn(layout).includes(index) ? this.#pods.find(isIt) : undefined
      if (pod === undefined || pod.isPaused || !pod.isRunning || !site.areLinked(caller, pod)) return 'down'
      if (pod.release.options?.secret !== secret) return 'down'
      const own = pod.machine.run(() => pod.node?.members().find((other) => other.url === undefined))
      const serves = own?.id === id && own.refuses.length === 0 && pod.deleted === undefined
      return serves && hasGoodDisk(pod) && site.world.ports.refused.size === 0 ? 'up' : 'unsure'
    })
  }

  /** True if the call has to succeed, and false if it has to fail. */
  #expected(caller: Caller, operations: readonly Operation[], health: readonly Health[]): boolean | undefined {
    const { plan } = this.#site
    const { map: name, kind, level } = operations[0] as Operation
    const [map, definition] = [plan.maps[name] as MapPlan, this.definitions.get(name)]
    const isClosing = this.#pods.some(({ node, deleted }) => node === caller.store && deleted !== undefined)
    if (definition === undefined || isClosing) return undefined
    const { layout } = caller.store.memberChanges
    const placement = placementOf(definition, { layout })
    const lists = isAmong(['scan', 'clear'], kind)
      ? placement.distinct
      : operations.map(({ key }) => placement.listOf(key))
    const zone = plan.setting.hasZones === true ? zoneOf(caller.slot) : ''
    // A map whose quorums name replicas has a copy on each member of its time.
    const named = String(map.write) in EXPRESSIONS ? { ...map, n: definition.n } : map
    const mayVacate = plan.setting.size === undefined && Object.values(plan.maps).some(({ n }) => n === 1)
    const hasVacancy = mayVacate && layout.now.holders.length < (layout.fleet?.size ?? 0)
    const metBy = (...states: readonly Health[]): readonly (boolean | undefined)[] =>
      lists.flatMap(partsOf).flatMap(({ replicas, zones }) => {
        const copies = replicas.map((member, at): Copy => {
          const id = publicName(layout.members[member] ?? { id: '' })
          return { id, zone: zones[at], isUp: states.includes(health[member] as Health) }
        })
        // A named member has left to save its only copies (docs/operate/fleets.md).
        if (hasVacancy && namesAbsent(map, { kind, level }, copies)) return copies.every(({ isUp }) => isUp)
        return sidesOf(map, { kind, level }).map((side) => isMet(named, { kind, level, side, zone }, copies))
      })
    // Where a fleet may have gone on without the caller, the law Seen lets a read of few replicas fail.
    const { voters } = layout.now
    const isApart =
      layout.fleet !== undefined && 2 * voters.filter((voter) => health[voter] === 'up').length < voters.length
    const writesAll = map.write === 'each-quorum' && lists.flatMap(partsOf).some(hasOnlySmallZones)
    const mayBeReplaced =
      isApart &&
      sidesOf(map, { kind, level }).includes('read') &&
      mayMissReplacement(writesAll ? { ...map, write: 'all' } : map, { kind, level })
    // A level keeps needing a zone that the fleet has dropped in silence (docs/guide/regions.md).
    const needsLost = (side: 'read' | 'write'): boolean =>
      /each-quorum|@/.test(String(namedLevel(map, { level }, side)))
    if (lostZonesIn(layout).length > 0 && sidesOf(map, { kind, level }).some(needsLost)) return undefined
    if (metBy('up').every((met) => met === true)) return mayBeReplaced ? undefined : true
    // Fallback replicas and a leader act for a caller, and some calls end early if they find nothing.
    const mayDoWithLess =
      map.sloppy === true ||
      map.leader === true ||
      (map.mode === 'cp' && isAmong(['scan', 'watch'], kind)) ||
      isAmong(['bounded get', 'clear'], kind) ||
      (kind === 'delete' && map.type !== undefined)
    return !mayDoWithLess && metBy('up', 'unsure').includes(false) ? false : undefined
  }

  /** The exception under which the call may fail although its quorum is there. */
  #excuse(
    { store }: Caller,
    { map, kind, key, level }: Operation,
    { health, wasOpen }: { readonly health: readonly Health[]; readonly wasOpen: boolean },
  ): Exception | undefined {
    const site = this.#site
    const { now, next = now, fleet } = store.memberChanges.layout
    const hasMajority = ({ voters }: typeof now): boolean =>
      2 * voters.filter((voter) => health[voter] === 'up').length > voters.length
    const options = site.plan.maps[map] as MapPlan
    if (site.hasBlindCluster) return 'blind'
    if (site.hasAmnesia) return 'amnesia'
    if (!wasOpen && ![now, next].every(hasMajority)) return 'unopened'
    const needsTwo = (['read', 'write'] as const).some((side) => namedLevel(options, { level }, side) === 'two')
    if (fleet === undefined && needsTwo && now.holders.length < 2) return 'fixed'
    if (site.isSlow || (key.endsWith('busy') && options.mode === 'cp')) return 'load'
    if (site.hasWrongClocks && options.conflicts === 'lww') return 'clock'
    const isWeak = options.n === 1 || (options.w ?? options.write ?? 'quorum') !== 'quorum'
    if (fleet?.debts !== undefined && isWeak && sidesOf(options, { kind, level: undefined }).includes('read'))
      return 'owed'
    return kind === 'bounded get' && (isWeak || levelOf(options, { kind, level: undefined }, 'read') !== 'quorum')
      ? 'bound'
      : undefined
  }

  #hasLeftRegion(operation: Operation, tookMs: number): boolean {
    const { maps, setting } = this.#site.plan
    const map = maps[operation.map] as MapPlan
    const isLocal = (['read', 'write'] as const).every((side) =>
      String(levelOf(map, operation, side)).startsWith('local'),
    )
    const { regionMs = 0 } = setting
    return isLocal && regionMs >= 40 && isAmong(['get', 'update'], operation.kind) && tookMs >= 2 * regionMs
  }
}

/** Whether a majority of each zone is all of its copies. */
function hasOnlySmallZones({ zones }: Pick<PreferenceList, 'zones'>): boolean {
  return zones.every((zone) => zones.filter((other) => other === zone).length <= 2)
}

function hasGoodDisk({ machine: { disk } }: Pod): boolean {
  return !disk.isFull && disk.flushMs < 100 && disk.changesMax === Infinity
}
