/** Plays an overlapping plan, lets everything heal, and applies the laws. */
import { setTimeout as sleep } from 'node:timers/promises'
import { append } from '../../src/core/base/append.ts'
import { indexOf } from '../../src/core/model/membership/membership.ts'
import { connect, type Node } from '../../src/index.ts'
import { idOf, SECRET, sharedOptionsOf, urlOf, zoneOf, type Pod } from './platform/pods.ts'
import { askForAdvice, asksForAdvice } from './advice.ts'
import { Calls } from './calls.ts'
import { play, targetOf } from './events.ts'
import { hamperStart } from './first-start.ts'
import { textOf, type Finding, type Operation, type Tenure } from './history.ts'
import { KeyLaw, strengthOf, type Evidence } from './kept.ts'
import { kindsOf, type Span } from './kinds.ts'
import { EXPRESSIONS } from './levels.ts'
import { Load } from './load.ts'
import { historyFrom, judgeLock, judgeRegister, strictCallsOf } from './one.ts'
import { isDefaultMap, isAmong, ORDERLY, STARTS, SURGES, wordsOf, type MapPlan, type Step } from './plan.ts'
import { runEarlierFleet } from './strays.ts'
import { tell } from './stories.ts'
import type { Caller, Period, Site } from './site.ts'
import { Probes } from './probes.ts'

const WATCH_MS = 500
/** The longest wait for rest. It covers the trial of a newcomer. A fleet that stays restless is judged as it is. */
const REST_MS = 30_000
/** The time that hints, offers and anti-entropy get to deliver a write after that. */
const DELIVERY_MS = 30_000
/** Calls time out sooner, unless their process is killed. */
const CALL_MS = 12_000
/** A merge can wait for the longest lease to end. */
const MERGE_MS = 90_000

/** A fleet leaves a member out after two minutes at the latest. */
const STUCK_MS = 130_000

/** What the final reads show. */
interface Audit {
  readonly missing: readonly Operation[]
  readonly returned: Finding | undefined
  /** The maps with a key that cannot be read. */
  readonly unread: readonly string[]
}

const callerOf = ({ name, machine, slot, node }: Pod): Caller => ({ name, machine, slot, store: node as Node })

export class Run {
  readonly spans: Span[] = []
  readonly calls: Calls
  readonly #site: Site
  readonly #clients: Caller[] = []
  readonly #greeted = new WeakSet<Node>()
  readonly #sawThree = new WeakSet<Node>()
  readonly #probes: Probes

  /** Whether there was a moment without a running process that holds keys. */
  #wasDeserted = false
  #recoveredAtMs = -Infinity
  #mergedAtMs: number | undefined

  constructor(site: Site) {
    this.#site = site
    this.calls = new Calls(site)
    this.#probes = new Probes(site, this.calls)
  }

  async play(): Promise<void> {
    const site = this.#site
    const { pods, plan, controller } = site
    if (plan.setting.strays !== undefined) await runEarlierFleet(site)
    const opening = plan.setting.opensEarly === true ? this.#openEarly() : undefined
    await hamperStart(site)
    const hasStarted = await this.#until(() => controller.isDone, 120_000)
    clearInterval(opening)
    if (!hasStarted) return site.report({ kind: 'calm/start', what: 'the first pods do not become ready' })
    pods.isPastWindow = plan.setting.isPastWindow === true
    if (plan.setting.hasClient === true) await this.#connect()
    await sleep(plan.setting.ageMs ?? 1_000)
    pods.timeline.length = 0
    pods.note(undefined, `ready: ${pods.live.map(({ name, node }) => `${name} as ${node?.id}`).join(', ')}`)
    await this.#probes.prepare(this.#callers)
    const load = plan.load && new Load(site, this.calls, plan.load, () => this.#callers)
    site.onSurge = () => void load?.burst()
    // Calls that need fewer copies before the events than after them cannot be compared.
    if (load !== undefined)
      await this.#until(
        () =>
          this.#open.every(({ node }) =>
            node
              ?.members()
              .every(({ joins, spare }) => joins === undefined && (spare !== true || plan.setting.size !== undefined)),
          ),
        120_000,
      )
    await load?.begin()
    setInterval(() => this.#watch(), WATCH_MS)
    if (asksForAdvice(site)) void askForAdvice(site, this.calls, () => this.#callers)
    await Promise.all(plan.steps.map((step) => sleep(step.atMs).then(() => this.#take(step))))
    await (load?.end() ?? sleep(2_000))
    this.#probes.stop()
    await this.#checkDataWins()
    await this.#finish()
    await this.#checkStuck()
    await this.#checkUnattended()
    this.#judgeHistory()
  }

  /** Each pod reads as soon as it is ready, which creates the maps that name their options. */
  #openEarly(): NodeJS.Timeout {
    const opened = new Set<Pod>()
    return setInterval(() => {
      for (const pod of this.#open.filter((one) => one.readySinceMs < Infinity && !opened.has(one))) {
        opened.add(pod)
        for (const map of Object.keys(this.#site.plan.maps))
          void this.calls.make(callerOf(pod), { kind: 'get', by: 0, map, keys: [`${map}8888`] })
      }
    }, WATCH_MS / 10)
  }

  get #open(): readonly Pod[] {
    return this.#site.pods.all.filter(({ node, isPaused }) => node !== undefined && !isPaused)
  }

  get #callers(): readonly Caller[] {
    return [...this.#open.map(callerOf), ...this.#clients]
  }

  get #evidence(): Evidence {
    const { plan, ledger, hasWrongClocks, exceptions } = this.#site
    const wasCalm = (fromMs: number, toMs: number): boolean => this.calls.served.wasCalm(fromMs, toMs)
    const isIntact = !this.#site.hasLostData && this.#site.amnesias.length === 0
    return { plan, fates: ledger.fates, isIntact, hasWrongClocks, wasCalm, exceptions, mergedAtMs: this.#mergedAtMs }
  }

  async #until(holds: () => boolean, withinMs: number): Promise<boolean> {
    for (let waitedMs = 0; waitedMs < withinMs && !holds(); waitedMs += WATCH_MS) await sleep(WATCH_MS)
    return holds()
  }

  async #connect(): Promise<void> {
    const { machine, slot } = this.#site.client
    const { hasIds, hasZones } = this.#site.plan.setting
    const where = {
      ...(hasIds === true ? { replicas: { [idOf(0)]: urlOf(0) } } : { discover: 'shop:7101' }),
      ...(hasZones === true && { zone: zoneOf(slot) }),
    }
    const store = await machine.run(() =>
      connect({ ...where, secret: SECRET, ...sharedOptionsOf(this.#site.plan.setting) }),
    )
    this.#clients.push({ name: machine.name, machine, slot, store })
  }

  /** Resolves when an event is over, or a call has begun. */
  async #take(step: Step): Promise<void> {
    const site = this.#site
    let fromMs = site.pods.nowMs
    if ('by' in step) {
      const callers = this.#callers
      const caller = callers[step.by % callers.length]
      if (caller === undefined) return
      void (step.kind === 'lock' ? this.calls.lock(caller, step) : this.calls.make(caller, step))
    } else if ('first' in step) await tell(step, { site, calls: this.calls, callers: () => this.#callers })
    else {
      const pod = await targetOf(site, step)
      if (pod === undefined) return
      fromMs = site.pods.nowMs
      const { kind, at: _at, atMs: _atMs, ...details } = step
      const named = ['rollout', 'scale', 'all snapshots', 'no DNS', ...SURGES].includes(kind) ? undefined : pod
      site.pods.note(named, `* ${kind} ${wordsOf(details)}`)
      const period = { fromMs, toMs: Infinity }
      if (!isAmong(ORDERLY, kind) || step.flaw !== undefined) site.disturbances.push(period)
      await play(site, step, pod)
      period.toMs = site.pods.nowMs
      site.pods.note(named, `* end of ${kind}`)
    }
    this.spans.push({ kinds: kindsOf(step, site.plan), fromMs, toMs: site.pods.nowMs })
  }

  /** The keys of a map to which a write was acknowledged. */
  #keysOf(map: string): readonly string[] {
    const writes = [...this.#site.ledger.fates.keys()].filter((write) => write.map === map && write.outcome === 'ok')
    return [...new Set(writes.map(({ key }) => key))]
  }

  /** A process reads as soon as it is ready: the oldest keys, which show an empty cluster, and the hot ones, which it has missed. */
  #watch(): void {
    const site = this.#site
    site.noteBlindness()
    this.#wasDeserted ||= this.#holders.every(({ deleted }) => deleted !== undefined)
    if (site.hasAmnesia && this.#isAtRest()) site.rests()
    this.calls.served.watch()
    this.#probes.tick(this.#callers)
    for (const pod of this.#open) site.checkDisks(pod)
    for (const pod of this.#open.filter(({ readySinceMs }) => readySinceMs < Infinity)) {
      const node = pod.node as Node
      this.#checkVisible(pod, node)
      if (node.wiring.replica?.dots.reservation.isHeir === true) site.reached.add('had an heir')
      if (this.#greeted.has(node)) continue
      this.#greeted.add(node)
      for (const map of Object.keys(site.plan.maps))
        void this.calls.make(
          callerOf(pod),
          { kind: 'get', by: 0, map, keys: this.#keysOf(map).filter((key, at) => at === 0 || key.includes('hot')) },
          { isNoted: false },
        )
    }
  }

  /** Silence does not shrink a fleet below three. Only a process that is told to stop, or an operator, does. */
  #checkVisible({ name, machine }: Pod, node: Node): void {
    const site = this.#site
    if (site.plan.setting.hasIds === true || site.pods.hasSignalled) return
    const members = machine.run(() => node.members())
    if (members.filter(({ spare, joins }) => spare !== true && joins === undefined).length >= 3)
      this.#sawThree.add(node)
    if (members.length < 3 && this.#sawThree.has(node) && site.amnesias.length === 0)
      site.report({
        kind: 'one/forgotten',
        what: `${name} lists only ${members.length} members, though none of its three was told to stop`,
      })
  }

  #isAtRest(): boolean {
    const { controller, pods } = this.#site
    const rests = ({ node, machine, deleted }: Pod): boolean =>
      node !== undefined &&
      deleted === undefined &&
      machine.run(() => node.members().every(({ joins }) => joins === undefined) && node.health().ready)
    return controller.isDone && pods.all.every((pod) => pod.isGone || rests(pod))
  }

  /** Reads the keys of a map. On narrow links, large values are read one after the other, since all at once can outlast a timeout. */
  async #readAll(pod: Pod, map: string): Promise<readonly Operation[]> {
    const { setting, steps } = this.#site.plan
    const isLarge = (key: string): boolean =>
      setting.bytesPerMs !== undefined &&
      steps.some((step) => 'keys' in step && step.bytes !== undefined && step.keys.includes(key))
    const keys = this.#keysOf(map)
    const reads: Operation[] = []
    for (const some of [keys.filter((key) => !isLarge(key)), ...keys.filter(isLarge).map((key) => [key])])
      reads.push(...(await this.#read(pod, map, some)))
    return reads
  }

  /** Reads these keys from all their replicas, or at the map's own level where that fails. */
  async #read(pod: Pod, map: string, keys: readonly string[]): Promise<readonly Operation[]> {
    const read = async (some: readonly string[], how: object): Promise<readonly Operation[]> => {
      if (pod.node === undefined) return []
      const made = this.calls.make(callerOf(pod), { kind: 'get', by: 0, map, keys: some, ...how }, { isNoted: false })
      return (await Promise.race([made, sleep(CALL_MS, [])])).filter(({ outcome }) => outcome === 'ok')
    }
    const first = this.#site.plan.maps[map]?.mode === 'ap' ? await read(keys, { level: 'all' }) : []
    const unread = keys.filter((key) => first.every((one) => one.key !== key))
    return [...first, ...(await read(unread, {}))]
  }

  /** A key that cannot be read is looked for on the disks. So is every key if there are several clusters. */
  async #audit(): Promise<Audit> {
    const { plan, ledger, pods, hasBlindCluster } = this.#site
    const beganAtMs = pods.nowMs
    const ready = this.#open.filter(({ readySinceMs }) => readySinceMs < Infinity)
    const pod = ready[plan.seed % ready.length] ?? this.#open[0]
    const maps = Object.keys(plan.maps)
    // A write of a new key can be acknowledged while the reads are under way.
    const counts = maps.map((map) => this.#keysOf(map).length)
    const made = pod === undefined ? [] : (await Promise.all(maps.map((map) => this.#readAll(pod, map)))).flat()
    const reads = hasBlindCluster ? [] : made
    const places = ledger.places()
    const keys = maps.flatMap((map) => this.#keysOf(map).map((key) => ({ map, key })))
    const missing = keys.flatMap((about) => {
      const seen = reads.find(({ key }) => key === about.key)?.seen
      return new KeyLaw(this.#evidence, about).missing(
        (write) => seen?.includes(write.value as string) ?? places.some(({ has }) => has(write) !== false),
      )
    })
    const returned = reads.map((read) => new KeyLaw(this.#evidence, read).returned(read)).find(Boolean)
    return {
      missing: missing.filter((write) => write.endedAtMs < beganAtMs && !this.#isOutvotedForGood(write)),
      returned,
      unread: maps.filter((map, at) => reads.filter((read) => read.map === map).length < (counts[at] as number)),
    }
  }

  /** A quorum of acceptors that were put back to before a write chooses a later state, which replaces the write everywhere. */
  #isOutvotedForGood(write: Operation): boolean {
    const { plan, ledger, amnesias, exceptions } = this.#site
    const isRolledBack = plan.maps[write.map]?.mode === 'cp' && ledger.fates.get(write)?.isRolledBack === true
    const isOutvoted = isRolledBack && amnesias.some(({ fromMs }) => fromMs >= write.endedAtMs)
    if (isOutvoted) exceptions.add('amnesia')
    return isOutvoted
  }

  /** Waits for rest, and then for the writes that are still on their way. */
  async #settle(): Promise<Audit> {
    const site = this.#site
    await this.#until(() => site.hasBlindCluster || this.#isAtRest(), REST_MS)
    const endsAtMs = site.pods.nowMs + DELIVERY_MS
    for (let pauseMs = 2_000; ; pauseMs *= 2) {
      const audit = await this.#audit()
      const isRight = audit.missing.length === 0 && audit.returned === undefined
      if (isRight || site.pods.nowMs >= endsAtMs || site.hasBlindCluster) return audit
      await sleep(pauseMs)
    }
  }

  /** The operator starts a pod on each volume that scaling has left without one. Returns whether there was any. */
  #bringVolumesBack(): boolean {
    const { pods, controller, plan } = this.#site
    const count = Math.max(...pods.all.map(({ slot }) => slot + 1))
    if (plan.setting.storage !== 'volume' || count <= controller.count) return false
    pods.note(undefined, `* the operator scales back to ${count}`)
    controller.count = count
    return true
  }

  /** The operator merges what was set aside, if `health()` warns where that may be. Returns whether it did. */
  async #merge(): Promise<boolean> {
    const { pods, ledger } = this.#site
    const places = ledger.places().filter(({ isSetAside, directory }) => isSetAside || directory === undefined)
    const warns = ({ machine, node }: Pod): boolean => machine.run(() => node?.health().warnings.length) !== 0
    const pod = this.#open.find((one) => places.some((place) => place.pod === one) && warns(one))
    if (pod === undefined) return false
    this.#mergedAtMs ??= pods.nowMs
    const merged = pod.machine.run(async () => pod.node?.mergeSetAside({ timeoutMs: MERGE_MS }))
    const result = await Promise.race([merged.then(JSON.stringify, String), sleep(MERGE_MS + CALL_MS, 'no end')])
    pods.note(pod, `* mergeSetAside() -> ${result}`)
    return true
  }

  /** The open processes that hold keys. */
  get #holders(): readonly Pod[] {
    return this.#open.filter(({ node }) =>
      node?.memberChanges.layout.now.holders.includes(indexOf(node.membership, node.wiring.id)),
    )
  }

  /** If all members run and several have lost their votes with their disks, the runbook has the operator stop one of those. */
  async #stopOneWithoutVotes(): Promise<void> {
    const { pods, controller, mayHaveLostQuorum, amnesias } = this.#site
    const [first] = this.#holders
    const members = first?.machine.run(() => first.node?.members()) ?? []
    if (!mayHaveLostQuorum || amnesias.length > 0 || members.some(({ state }) => state !== 'reachable')) return
    const [, second] = members.filter(({ refuses }) => refuses.includes('cp-votes'))
    const pod = second && this.#holders.find(({ node }) => node?.id === second.id)
    if (pod === undefined) return
    controller.retired.add(pod.slot)
    await pods.delete(pod)
    await sleep(CALL_MS)
  }

  /** The operator runs `quorate recover`: for the members that cannot be reached, and then for the debts. Returns whether it did. */
  async #recover(): Promise<boolean> {
    const site = this.#site
    await this.#stopOneWithoutVotes()
    const [pod] = this.#holders
    const changes = pod?.node?.memberChanges
    if (pod === undefined || changes === undefined) return false
    const lost = pod.machine.run(() => changes.unreached)
    if (lost.length === 0 && changes.debtors.length === 0) return false
    site.forget()
    this.#recoveredAtMs = site.pods.nowMs
    const recovered = pod.machine.run(async () => {
      if (lost.length > 0) await changes.recover({ timeoutMs: MERGE_MS }, lost)
      for (const debtor of changes.debtors) await changes.remove(debtor, {})
    })
    const result = await Promise.race([recovered.then(() => 'ok', String), sleep(MERGE_MS + CALL_MS, 'no end')])
    site.pods.note(pod, `* quorate recover, which gives up [${lost.join(', ')}] -> ${result}`)
    return true
  }

  /** Whether each process that has stopped could hand its keys to another. A fleet of a fixed size has no smaller shape. */
  get #managesAlone(): boolean {
    const { plan, pods, controller, disturbances, hasBlindCluster } = this.#site
    const { hasIds, size } = plan.setting
    const isPinned =
      hasIds === true ||
      size !== undefined ||
      Object.values(plan.maps).some(({ write }) => String(write) in EXPRESSIONS)
    // A fleet that was scaled below its minimum does not go on with one disk (docs/operate/fleets.md).
    const isTooSmall = pods.hasDefaultMinimum && controller.count < 2
    return disturbances.length === 0 && !hasBlindCluster && !this.#wasDeserted && !isPinned && !isTooSmall
  }

  /** One of two replicas that has lost its disk votes for leaders only after `leaseMsMax`. Returns whether the operator has waited for that. */
  async #awaitLeases(audit: Audit): Promise<boolean> {
    const { plan, hasLostData } = this.#site
    const abstains = ({ machine, node }: Pod): boolean =>
      machine.run(() => node?.members().some(({ refuses }) => refuses.includes('leader-votes'))) === true
    const needsLeader = this.#lacksOnly(audit, (map) => plan.maps[map]?.leader === true)
    if (!hasLostData || !needsLeader || this.#holders.length !== 2 || !this.#holders.some(abstains)) return false
    return this.#until(() => !this.#holders.some(abstains), MERGE_MS)
  }

  /** Whether such a map is unread, and a wait for it would hide no finding in another map. */
  #lacksOnly({ unread }: Audit, isAwaited: (map: string) => boolean): boolean {
    return unread.some(isAwaited) && unread.every((map) => isAwaited(map) || this.#mayStayUnread(map))
  }

  get #hasRestingMember(): boolean {
    const layout = this.#holders[0]?.node?.memberChanges.layout
    return layout?.now.holders.some((holder) => layout.members[holder]?.intent === 'rests') === true
  }

  /** Does what an operator would, for as long as a write is missing or a key cannot be read. */
  async #attend(): Promise<Audit> {
    const site = this.#site
    const isShort = ({ missing, unread }: Audit): boolean => !site.hasBlindCluster && missing.length + unread.length > 0
    const needsAll = (map: string): boolean => {
      const { n, r } = site.plan.maps[map] ?? {}
      // The default read quorum of two copies is both.
      return r === undefined ? n === 2 : r === n
    }
    let audit = await this.#settle()
    // A member that has stopped counts in the quorums for up to two minutes (docs/operate/fleets.md).
    if (
      this.#managesAlone &&
      audit.missing.length === 0 &&
      audit.returned === undefined &&
      this.#lacksOnly(audit, needsAll) &&
      this.#hasRestingMember
    ) {
      await this.#until(() => !this.#hasRestingMember, STUCK_MS)
      audit = await this.#settle()
    }
    if (this.#managesAlone && (audit.missing.length > 0 || audit.unread.some((map) => !this.#mayStayUnread(map))))
      site.report({ kind: 'recovers/operator', what: 'after orderly stops and starts, reads fail or miss writes' })
    if ((isShort(audit) || audit.returned !== undefined) && this.#bringVolumesBack()) audit = await this.#settle()
    const { returned } = audit
    if (isShort(audit) && (await this.#merge())) audit = await this.#settle()
    if (isShort(audit) && audit.unread.length > 0 && (await this.#recover())) {
      audit = await this.#settle()
      if (isShort(audit) && (await this.#merge())) audit = await this.#settle()
    }
    if (isShort(audit) && (await this.#awaitLeases(audit))) audit = await this.#settle()
    if (returned === undefined && audit.returned !== undefined) site.excuse('merged')
    return { ...audit, returned }
  }

  /** Whether a map may stay unreadable after all that an operator can do in place. */
  #mayStayUnread(name: string): boolean {
    const { plan, amnesias, hasLostData } = this.#site
    const { mode, n, write, level, read } = plan.maps[name] as MapPlan
    const hasOwnQuorums = mode === 'ap' ? [write, read, level].some((one) => one !== undefined) : n === 1
    return this.#holders.length === 0 || hasOwnQuorums || (mode === 'cp' && hasLostData && amnesias.length > 0)
  }

  /** No merge adds a CP write that the operator has given up. It has to stay in set-aside data, with a warning that says how to restore it. */
  #awaitsRestore(write: Operation): boolean {
    const { plan, ledger } = this.#site
    if (plan.maps[write.map]?.mode !== 'cp' || write.endedAtMs > this.#recoveredAtMs) return false
    const warning = this.#open.filter(
      ({ machine, node }) => machine.run(() => node?.wiring.setAside.warnings.length) !== 0,
    )
    const places = ledger.places().filter(({ isSetAside, pod }) => isSetAside && warning.some((one) => one === pod))
    return !new KeyLaw(this.#evidence, write).missing((one) => places.some(({ has }) => has(one))).includes(write)
  }

  /** After the disks of all members are lost, the runbook has the operator restore what the removed replicas still have. */
  #awaitsSalvage(write: Operation): boolean {
    const { ledger, controller, amnesias } = this.#site
    if (!amnesias.some(({ fromMs }) => fromMs >= write.endedAtMs)) return false
    const places = ledger.places().filter(({ pod }) => controller.retired.has(pod.slot))
    return !new KeyLaw(this.#evidence, write).missing((one) => places.some(({ has }) => has(one))).includes(write)
  }

  async #finish(): Promise<void> {
    const site = this.#site
    const audit = await this.#attend()
    if (audit.returned !== undefined) site.report(audit.returned)
    for (const map of audit.unread) {
      if (site.hasBlindCluster || this.#mayStayUnread(map)) site.excuse(site.hasBlindCluster ? 'blind' : 'unavailable')
      else site.report({ kind: 'recovers/dead', what: `keys of ${map} cannot be read, whatever an operator does` })
    }
    const places = site.ledger.places()
    for (const write of audit.missing) {
      if (this.#awaitsRestore(write) || this.#awaitsSalvage(write)) {
        site.excuse('amnesia')
        continue
      }
      const holding = places.filter(({ has }) => has(write))
      const isWeak = !strengthOf(site.plan.maps[write.map] as MapPlan, write).writes
      if (isWeak && holding.length > 0 && holding.every(({ pod }) => site.controller.retired.has(pod.slot))) {
        site.excuse('removed')
        continue
      }
      const where = holding.map(({ disk, isSetAside }) => (isSetAside ? `${disk} (set aside)` : disk))
      const what = `${audit.missing.length} acknowledged writes are missing. ${textOf(write)} is on ${where.join(', ') || 'no disk'}`
      site.report({ kind: where.length === 0 ? 'kept/erased' : 'kept/stranded', what })
    }
  }

  /** After the events that hide a cluster, all pods end in the one that has the data. */
  async #checkDataWins(): Promise<void> {
    const site = this.#site
    const { pods, plan } = site
    if (!plan.steps.some(({ kind }) => isAmong(STARTS, kind)) || site.amnesias.length > 0) return
    const isElsewhere = (pod: Pod): boolean => pod.node !== undefined && !site.isInFirstCluster(pod)
    await this.#until(() => !pods.live.some(isElsewhere) && this.#isAtRest(), STUCK_MS)
    const elsewhere = pods.live.find(isElsewhere)
    if (elsewhere !== undefined)
      return site.report({ kind: 'one/empty', what: `${elsewhere.name} stays in a cluster without the data` })
    const [pod] = this.#open
    const isFirst = ({ kind, outcome, cluster, key }: Operation): boolean =>
      kind === 'set' && outcome === 'ok' && cluster === 0 && key.includes('first')
    for (const write of this.calls.operations.filter(isFirst)) {
      const [read] = pod === undefined ? [] : await this.#read(pod, write.map, [write.key])
      if (read?.seen?.includes(write.value as string) === false)
        site.report({ kind: 'one/empty', what: `${textOf(write)} is absent after the start` })
    }
  }

  async #checkStuck(): Promise<void> {
    const site = this.#site
    const why = (): string | undefined => this.#callers[0] && this.calls.served.whyStuck(this.#callers[0])
    if (site.hasBlindCluster || (await this.#until(() => why() === undefined, STUCK_MS))) return
    site.report({ kind: 'served/stuck', what: why() ?? '' })
  }

  /** Orderly starts and stops need no operator, and leave no old data behind. */
  async #checkUnattended(): Promise<void> {
    const site = this.#site
    const { setting } = site.plan
    if (site.disturbances.length > 0 || site.hasBlindCluster || setting.hasIds === true || !this.#isAtRest()) return
    const warnings = (): readonly string[] =>
      this.#open.flatMap(({ machine, node }) => machine.run(() => node?.wiring.setAside.warnings ?? []))
    if (!(await this.#until(() => warnings().length === 0, DELIVERY_MS)))
      site.report({ kind: 'recovers/operator', what: `after orderly stops and starts, ${warnings()[0]}` })
  }

  #judgeHistory(): void {
    const site = this.#site
    const { plan, tenures } = site
    const { operations } = this.calls
    const byKey = new Map<string, Operation[]>()
    for (const operation of operations) append(byKey, operation.key, operation)
    for (const calls of byKey.values()) {
      this.#judgeReads(calls)
      const map = plan.maps[(calls[0] as Operation).map] as MapPlan
      const judged = map.mode === 'cp' ? calls : isDefaultMap(map) ? strictCallsOf(calls) : undefined
      if (judged !== undefined) this.#judgeRegister(calls, judged, map)
    }
    for (const { fromMs, toMs, cluster } of this.#histories) {
      const isWithin = (one: Tenure): boolean =>
        one.cluster === cluster && one.beganAtMs >= fromMs && one.beganAtMs < toMs
      const finding = judgeLock(tenures.filter(isWithin))
      if (finding !== undefined) site.report(finding)
    }
  }

  /** Takes the calls on one key. */
  #judgeReads(calls: readonly Operation[]): void {
    const site = this.#site
    const about = calls[0] as Operation
    const law = new KeyLaw(this.#evidence, about, calls)
    const merciless = new KeyLaw({ ...this.#evidence, exceptions: undefined }, about, calls)
    for (const read of calls.filter(({ seen }) => seen !== undefined)) {
      const finding = law.judge(read)
      if (finding !== undefined) site.report(finding)
      else if (merciless.judge(read) !== undefined) site.excusedCalls++
    }
  }

  /** Each cluster has a history of its own before, between and after the times of amnesia. */
  get #histories(): readonly (Period & { readonly cluster: number })[] {
    const { amnesias, tenures } = this.#site
    const clusters = new Set([...this.calls.operations, ...tenures].map(({ cluster }) => cluster))
    const periods = [0, ...amnesias.map(({ toMs }) => toMs)].map((fromMs, at) => ({
      fromMs,
      toMs: amnesias[at]?.fromMs ?? Infinity,
    }))
    return [...clusters].flatMap((cluster) => periods.map((period) => ({ ...period, cluster })))
  }

  /** Takes the calls on one key. Its history also ends where the run destroys a value, or rolls a delete back. */
  #judgeRegister(all: readonly Operation[], calls: readonly Operation[], { mode }: MapPlan): void {
    const site = this.#site
    const destroyedAtMs = (one: Operation): number => {
      const {
        destroyedAtMs: atMs = Infinity,
        outvotedAtMs = Infinity,
        isRolledBack = false,
      } = site.ledger.fates.get(one) ?? {}
      if (mode === 'ap') return Math.min(atMs, outvotedAtMs)
      return one.value !== null ? atMs : isRolledBack ? Math.max(atMs, outvotedAtMs) : Infinity
    }
    let judged = 0
    for (const { fromMs, toMs, cluster } of this.#histories) {
      const own = calls.filter((one) => one.cluster === cluster)
      const ends = all.filter((one) => one.cluster === cluster).map(destroyedAtMs)
      const untilMs = Math.min(toMs, ...ends.filter((atMs) => atMs >= fromMs))
      const history = historyFrom(own, fromMs)
      const finding = judgeRegister(history, untilMs)
      if (finding !== undefined && mode === 'ap' && this.#isOnlyReread(history, untilMs)) site.excuse('reread', 1)
      else if (finding !== undefined) site.report(finding)
      judged += own.filter(({ beganAtMs }) => beganAtMs >= fromMs && beganAtMs < untilMs).length
    }
    site.excuse(site.amnesias.length > 0 ? 'amnesia' : 'destroyed', calls.length - judged)
  }

  /** Whether the writes alone have an order, and a fault has met a set or a delete among them. */
  #isOnlyReread(history: readonly Operation[], untilMs: number): boolean {
    const writes = history.filter(({ value }) => value !== undefined)
    const isMet = ({ kind, beganAtMs: fromMs, endedAtMs: toMs }: Operation): boolean =>
      kind !== 'update' && this.#site.isDisturbed({ fromMs, toMs })
    return writes.some(isMet) && judgeRegister(writes, untilMs) === undefined
  }
}
